/* The commands that a group replicates, the queries that read its state, their results, and their CBOR codecs.
 *
 * Decoders never allocate memory. Decoded pointers point into the input, except for chunk lists, which go into an array
 * that the caller supplies. */
#ifndef SHOAL_COMMAND_H
#define SHOAL_COMMAND_H

#include <stdbool.h>

#include "crypto/digest.h"
#include "crypto/ticket.h"
#include "dht/members.h"
#include "node/base/buf.h"
#include "node/base/file_digest.h"
#include "node/wire/name.h"
#include "node/wire/access.h"
#include "node/wire/attributes.h"
#include "node/wire/bucket.h"
#include "node/wire/changed.h"
#include "node/wire/feed.h"
#include "node/wire/fs.h"
#include "node/wire/listing.h"
#include "node/wire/loss.h"
#include "node/wire/protocol.h"
#include "node/wire/space.h"

#define VERSION_SIZE 16         /* A version id is random; all zeros means none. */
#define COMMAND_CHUNKS_MAX 1024 /* Entries in one chunk list. */
#define LIST_ENTRIES_MAX 1000
#define REFS_PAGE_MAX 1024
#define REFS_SCAN_MAX 16384 /* Rows scanned for one page of pending references. */
#define OUTBOX_PAGE_MAX 16
#define TICKETS_PAGE_MAX 500
#define JOIN_HASH_SIZE 32
#define VERSION_KEEP_MAX_MS ((uint64_t)24 * 3600 * 1000)
/* A put that has not confirmed its version for this long is refused. */
#define VERSION_LATE_MS ((uint64_t)24 * 3600 * 1000)
/* An abort is remembered for this long, which must exceed VERSION_LATE_MS. */
#define VERSION_ABORTED_MS ((uint64_t)72 * 3600 * 1000)
#define OLD_VERSIONS_SCAN_MAX 4096 /* Rows that one command or query scans for expired versions. */
#define UNDO_BRIEF_MS 5000         /* A version replaced within this time is not kept for undo if an older one is. */
#define HISTORY_BRIEF_MS 1000      /* The same for a command with `keeps_history`. */
/* A multipart upload without a new part for this long is aborted. */
#define UPLOAD_IDLE_MS ((uint64_t)7 * 24 * 3600 * 1000)
#define UPLOAD_RESULT_MS ((uint64_t)24 * 3600 * 1000) /* A completion can be retried for this long. */
#define PIN_LASTS_MAX_MS ((uint64_t)3600 * 1000)
#define BUCKETS_PAGE_MAX 500
#define SPACES_PAGE_MAX 500
#define FENCES_PAGE_MAX 500
#define LEASES_PAGE_MAX 1000
#define TXNS_PAGE_MAX 64

struct version {
    uint8_t bytes[VERSION_SIZE];
};
bool version_is_zero(const struct version *version);
bool version_equal(const struct version *a, const struct version *b);
/* In a command or a query of the object view, an id of all ones selects S3's `null` version. */
#define VERSION_NULL \
    ((const struct version){{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}})
#define PURGE_VERSIONS_MAX 256 /* The retained versions that one REMOVAL_NOW can purge. */

struct upload_completion {
    struct version upload; /* The upload's id; zeros if none. */
    struct digest pieces;  /* Digest of the request's body, which identifies a retry. */
};

/* A completion that has stored its file in a tree, and that file. */
struct upload_result {
    struct digest pieces;
    struct version version; /* Zeros if there is none. */
    uint64_t size, modified_ms;
};

enum name_condition { CONDITION_ANY, CONDITION_ABSENT, CONDITION_MATCH };

enum name_removal {
    REMOVAL_KEEPS,     /* Keep the version for undo, as the bucket's settings allow. */
    REMOVAL_NOW,       /* Purge the version, and all old versions of the name. */
    REMOVAL_LOW_SPACE, /* Space is low: with automatic retention, keep only the history that the name has already. */
    REMOVAL_MOVED      /* Keep only the older versions; release 0.1.0 logged this for a move. */
};

/* The treatment of a partition's undo versions by the deletion of its bucket. */
enum deletion_undo {
    DELETION_IGNORES_UNDO, /* Only before protocol 16. */
    DELETION_NEEDS_NO_UNDO,
    DELETION_ERASES_UNDO /* It only erases some, if nothing else would refuse the deletion. */
};

/* The commands, in the order of their numbers. Numbers are sent to peers and stored in logs, so add new commands at the
 * end and never reuse one. Each command's row (command_row_internal.h) is in the file of its family. */
#define COMMANDS(X)                                                                                                    \
    X(NAME_PUT, name_put)                                                                                              \
    X(NAME_RM, name_rm)                                                                                                \
    X(REF_ADD, ref_add)               /* references chunks for a version; idempotent */                                \
    X(REF_DEL, ref_del)               /* drops those references; idempotent */                                         \
    X(REF_CONFIRM, ref_confirm)       /* marks the references of a live version as settled; idempotent */              \
    X(OUTBOX_DONE, outbox_done)       /* all REF_DELs of a version have succeeded; idempotent */                       \
    X(VERSION_SETTLE, version_settle) /* reports whether a version is live, and aborts it if not */                    \
    X(ROOT_INIT, root_init)           /* a swarm's first command: its settings and founder */                          \
    X(TICKET_ADD, ticket_add)                                                                                          \
    X(MEMBER_JOIN, member_join)                 /* admits a node with a ticket */                                      \
    X(MEMBER_SET, member_set)                   /* a member's own address, capacity, startup and first settings */     \
    X(MEMBER_STATE, member_state)               /* changes a member's state to up, draining, out or gone */            \
    X(TICKET_DEL, ticket_del)                   /* revokes a ticket */                                                 \
    X(JOIN_EXPIRE, join_expire)                 /* removes a member that was admitted but never came up */             \
    X(MEMBER_SETTINGS, member_settings)         /* sets a member's name, zone, allowance or maintenance */             \
    X(ROOT_RESCUE, root_rescue)                 /* one member continues alone, as a new swarm */                       \
    X(VERSION_KEEP, version_keep)               /* postpones the settling of a version that is being written */        \
    X(NAME_RESTORE, name_restore)               /* makes an old version current again */                               \
    X(OLD_VERSION_DROP, old_version_drop)       /* deletes an old version */                                           \
    X(OLD_VERSIONS_EXPIRE, old_versions_expire) /* deletes the expired undo versions in a range of names */            \
    X(BUCKET_SET, bucket_set)                   /* sets one partition's copy of a bucket's settings */                 \
    X(SPACE_TXN, space_txn)                     /* compares, reads and changes keys of a space */                      \
    X(LEASES, leases)                           /* records the leader's verdict on leases */                           \
    X(NAME_FENCE, name_fence)                   /* records a fencing token for a name */                               \
    X(SPACE_SET, space_set)                     /* changes a space's settings, or removes the space */                 \
    X(NAME_CHECK, name_check)                   /* tests a name's version, for a cross-group transaction */            \
    X(TXN_PREPARE, txn_prepare)                 /* validates an embedded command, and stores it as an intent */        \
    X(TXN_DECIDE, txn_decide)                   /* applies the deciding command, which commits the transaction */      \
    X(TXN_RESOLVE, txn_resolve)                 /* applies or discards an intent */                                    \
    X(TXN_PUSH, txn_push)                       /* reports whether it committed, and aborts it if not */               \
    X(TXN_FORGET, txn_forget)                   /* deletes a decision that no participant needs any more */            \
    X(SPACE_ERA, space_era)                     /* after a rescue, raises revisions above all earlier ones */          \
    X(ROOT_UPGRADE, root_upgrade)               /* raises the active protocol version */                               \
    X(ROOT_REPLICAS, root_replicas)             /* changes the replica count */                                        \
    X(CLIENT_LOGIN, client_login)               /* registers a remote client with a ticket */                          \
    X(CLIENT_REVOKE, client_revoke)             /* deletes the record of a remote client */                            \
    X(ERA_RAISE, era_raise)                     /* after a restore, revisions continue above those of the old swarm */ \
    X(FENCE_LOAD, fence_load)                   /* like NAME_FENCE, for a fence from a backup */                       \
    X(NAME_UPDATE, name_update)                 /* changes the attributes or the lock of a version in place */         \
    X(BUCKET_CHANGE, bucket_change)             /* changes a partition's copy of a bucket record, in a transaction */  \
    X(UPLOAD_END, upload_end)                   /* aborts a multipart upload, or releases one that has ended */        \
    X(VERSION_PIN, version_pin)                 /* keeps the chunks of a version that a node is reading */             \
    X(REF_CLASS, ref_class)                     /* sets whether references need whole copies; idempotent */            \
    X(CHUNK_MARK, chunk_mark)         /* lets replicas replace their copies of a chunk with shards; idempotent */      \
    X(BUCKET_STORAGE, bucket_storage) /* sets one partition's copy of a bucket's storage policy */                     \
    X(FEED, feed)                     /* starts, trims or stops one partition's part of a feed; idempotent */          \
    X(FS, fs)                         /* changes the tree of a bucket with the layout fs */                            \
    X(CLIENT_SET, client_set)         /* replaces the rights of a remote client */                                     \
    X(CLIENT_SEEN, client_seen)       /* notes that a remote client is connected; idempotent */                        \
    X(WITHDRAW, withdraw)             /* refuses the command with the same client and seq, unless it was applied */    \
    X(SPACE_COMPACT, space_compact)   /* drops the history of a space up to a revision */                              \
    X(ROOT_ABANDON, root_abandon)     /* removes lost members, and begins a rescue in place */                         \
    X(ROOT_RESCUED, root_rescued)     /* ends that rescue; idempotent */                                               \
    X(ARC_RESCUE, arc_rescue)         /* the first command of an arc's heir */                                         \
    X(PUTS_VOID, puts_void)           /* refuses the puts whose references a rescue may have lost */                   \
    X(SPACE_RAISE, space_raise)       /* moves an arc from era 0 to era 1, and keeps its history; idempotent */        \
    X(LOSS_ADD, loss_add)             /* adds a row to the record of loss */                                           \
    X(LOSS_ACCEPT, loss_accept)       /* accepts the arc's losses, and releases the chunks that it keeps */            \
    X(REF_KEEP, ref_keep)             /* like REF_DEL, but keeps the chunks until LOSS_ACCEPT; idempotent */           \
    X(BOOKMARK, bookmark)             /* raises the counter of a bookmark; idempotent */

enum command_kind {
#define COMMAND_ENUM(id, name) COMMAND_##id,
    COMMANDS(COMMAND_ENUM)
#undef COMMAND_ENUM
        COMMAND_KINDS
};

enum leases_verdict { LEASES_ENDED, LEASES_DOUBTED, LEASES_TRUSTED, LEASES_ENDED_LATE, LEASES_VERDICTS };

struct swarm_settings {
    uint8_t swarm[32];
    uint32_t bits;     /* The ring has 2^bits arcs. */
    uint32_t replicas; /* Desired number of replicas of every group. */
    uint32_t protocol; /* Active protocol version; 0 means PROTOCOL_BASE. It is encoded separately. */
};

/* A cross-group transaction (txns.c) is identified by the client and sequence number of its deciding command. */
struct txn_id {
    uint64_t client, seq;
};
/* One prepared command of a transaction: its ring position, and its number within the transaction. */
struct txn_part {
    uint64_t position;
    uint32_t number;
};
struct txn_intent {
    struct txn_id id;
    struct txn_part part;
    uint64_t home;   /* Ring position of the deciding command. */
    uint64_t age_ms; /* Wall time of the first attempt. The older transaction wins a conflict. */
};
#define TXN_PARTS_MAX 128
void txn_parts_encode(const struct txn_part *parts, uint32_t count, struct buf *out);
int txn_parts_decode(struct space_bytes encoded, struct txn_part out[TXN_PARTS_MAX], uint32_t *ret_count);
int txn_intent_decode(struct space_bytes encoded, struct txn_intent *out);

/* A nonzero `client` requests exactly-once execution: a repeat of (client, seq) gets the first result. The client
 * guarantees never to retry a seq below ack_below, and such a command is refused with ERR_STALE.
 *
 * Nodes use odd client ids. An even id (command_is_once) is for a short-lived client, whose commands any node may
 * repeat and which sweeps more idle clients (clients.c). */
struct command {
    uint64_t client, seq, ack_below;
    enum command_kind kind;
    bool counts_return; /* NAME_RESTORE, NAME_RM and OLD_VERSION_DROP: see SYSTEM_RETURN_STEP */
    bool keeps_history; /* NAME_PUT, NAME_RM and NAME_RESTORE: the version that it ends becomes history. */
    union {
        struct {
            struct name name;
            struct version version; /* Id of the new version, chosen by the coordinating node. */
            uint64_t size;
            struct digest digest; /* Digest of the content (file_digest.h). */
            enum name_condition condition;
            struct version match;
            bool is_inline;
            const uint8_t *bytes; /* If inline: `size` bytes. */
            uint32_t chunk_count; /* If not inline. */
            struct chunk_ref *chunks;
            struct attributes attributes;
            /* Wall time, from an earlier result, at which a version with chunks was known not to be aborted; 0 if
             * unknown. */
            uint64_t since_ms;
            struct fence fence;
            bool as_object; /* See OBJECTS.md. */
            struct upload_completion completes;
            bool needs_key; /* The bucket must have the key of the file's seal. */
        } put;              /* With the name of an upload's record or part, it stores that row. */
        struct {
            struct name name;            /* The name of the upload's record. */
            bool aborts;                 /* If false, an open upload ends only if it is idle. */
            struct upload_result result; /* It ends as completed. */
        } upload;
        struct {
            struct name name;
            struct version version;
            uint64_t reader;
            uint64_t lasts_ms; /* Counted from this command's stamp; 0 releases the pin. */
        } pin;
        struct {
            struct name name;
            enum name_condition condition; /* ANY or MATCH; NAME_CHECK also accepts ABSENT. */
            struct version match;
            enum name_removal removal;
            struct fence fence;
            bool as_object;
            struct version version; /* If nonzero, removes only this version or marker. */
            bool bypass_governance;
            bool in_steps; /* REMOVAL_NOW may purge only a part, and request a repetition. */
        } rm;
        struct {
            struct name name;
            struct version version; /* Zeros select the current version. */
            bool as_object;
            struct attributes_update change;
            bool may_be_undo; /* The version may be one that is kept only for undo. */
        } update;
        struct {
            struct name name;
            struct fence fence;
        } fence; /* NAME_FENCE */
        struct {
            struct version version;
            struct name name; /* REF_ADD only: the name whose group knows whether the version is live. */
            uint32_t chunk_count;
            struct chunk_ref *chunks; /* Sizes are 0 except in REF_ADD. */
            bool coded;               /* REF_ADD, REF_CLASS: the references need no whole copies. */
        } refs;                       /* REF_ADD, REF_DEL, REF_CONFIRM, REF_CLASS */
        struct {
            struct digest digest;
            uint8_t k;
            uint64_t config_index; /* Index of the configuration whose voters all hold the chunk. */
            uint64_t since;        /* The highest `coded_index` of its references before the voters confirmed that. */
        } mark;
        struct {
            struct name name; /* Determines the ring position. */
            struct version version;
            /* VERSION_KEEP: counted from this command's stamp; 0 means that the writer has stopped. */
            uint64_t lasts_ms;
            bool if_gone; /* NAME_RESTORE: only if the name has no current version. */
            /* OUTBOX_DONE, VERSION_SETTLE, VERSION_KEEP, OLD_VERSION_DROP, and NAME_RESTORE, where zeros select the
             * newest version. */
        } version;
        struct {
            struct name first, last; /* In table order. */
            bool no_room;            /* Space is low: with automatic retention, only history stays. */
            uint64_t shortened_ms;   /* History stays for this much less than HISTORY_MS. */
        } old_versions;
        struct {
            struct name bucket; /* Its key is unused. */
            unsigned partition;
            struct bucket_settings settings; /* A changed_ms of 0 restores the defaults. */
            struct bucket_change change;     /* For BUCKET_CHANGE only. */
            struct storage_policy storage;   /* For BUCKET_STORAGE only. */
            uint8_t undo;                    /* For BUCKET_DELETE only: an enum deletion_undo. */
        } bucket;
        struct {
            struct space_text name;
            struct space_bytes steps; /* Encoded. */
            bool large;               /* See SPACE_LARGE_STEPS_MAX. */
        } space;
        struct space_set space_set;
        struct {
            struct space_text name;
            uint64_t revision; /* 0 only deletes more of the rows that are already trimmed. */
        } compact;
        struct space_text raised;  /* SPACE_RAISE: the name of the space. */
        uint32_t withdrawn;        /* WITHDRAW: the kind of the other command, for readers of the log. */
        uint32_t era;              /* SPACE_ERA and ERA_RAISE. For SPACE_ERA it must exceed all earlier eras. */
        struct fence_entry loaded; /* FENCE_LOAD */
        struct feed_request feed;
        struct {
            struct name name; /* See fs_name_of. */
            struct fs_request request;
            bool starts_history;   /* false only in entries from before protocol 11 */
            bool has_records;      /* false only in entries from before protocol 12 */
            bool is_part;          /* of a cross-group transaction */
            bool saves_space;      /* A rollback takes small steps, and shares its rows. */
            uint64_t shortened_ms; /* FS_REAP: as in OLD_VERSIONS_EXPIRE. */
            bool has_mount_rules;  /* Its proposer has FEATURE_MOUNT_RULES. */
        } fs;
        struct {
            enum leases_verdict verdict;
            uint64_t term;             /* The term in which the proposer led and reached the verdict. */
            struct space_bytes leases; /* Encoded. */
        } leases;
        struct command_txn {
            struct txn_intent intent;   /* RESOLVE uses id and part; PUSH and FORGET use id and home. */
            bool commits;               /* RESOLVE: the transaction committed. */
            struct space_bytes command; /* PREPARE, DECIDE: the embedded command, encoded. */
            /* DECIDE: the encoded list of the other parts that write; empty if none does. */
            struct space_bytes waiting;
        } txn;
        struct {
            struct swarm_settings settings;
            struct member founder;
        } init;
        struct {
            uint8_t id[TICKET_ID_SIZE];
            uint8_t key[TICKET_KEY_SIZE];
            uint32_t by;       /* The member that created it. */
            uint64_t lasts_ms; /* Counted from this command's stamp. */
            uint32_t uses;
            uint8_t creator[ACCESS_KEY_SIZE]; /* As in struct ticket_value. */
            bool for_client;
            struct access_grant grant;
        } ticket; /* TICKET_ADD; TICKET_DEL uses only the id. */
        struct access_hello login;
        struct {
            char name[ACCESS_NAME_SIZE]; /* If empty, the client with `key` logs out. */
            uint8_t key[ACCESS_KEY_SIZE];
            struct access_rights rights;
        } revoke; /* CLIENT_REVOKE: name, key. CLIENT_SET: name, rights. CLIENT_SEEN: key. */
        struct {
            uint8_t ticket[TICKET_ID_SIZE];
            uint8_t handshake[JOIN_HASH_SIZE];
            uint8_t proof[TICKET_PROOF_SIZE];
            struct member row;        /* Its node, state and changed are ignored. */
            uint32_t protocol_newest; /* Newest version that the joining node supports; 0 means PROTOCOL_BASE. */
        } join;
        struct {
            uint32_t protocol;
            uint64_t epoch; /* Epoch of the member table whose members all require that version. */
        } upgrade;
        struct {
            uint32_t node; /* The member whose row stores the change. */
            uint32_t count;
        } replicas;
        struct member member; /* Unless its `changed` is 0, it applies only to the table of that epoch. */
        struct {
            uint32_t node;
            uint64_t seen; /* `changed` of the row on which the request is based. */
            enum member_state to;
            bool revokes; /* With MEMBER_GONE: also revoke the member's tickets. */
        } state;
        struct {
            uint32_t node;
            uint64_t lasts_ms; /* Minimum time since its admission, by stamps. */
        } expire;
        struct {
            uint32_t node;
            uint64_t seen; /* As in `state`; 0 skips the check. */
            struct member_settings change;
        } settings;
        struct {
            struct swarm_settings settings; /* Includes the new swarm id. */
            uint64_t epoch;                 /* The member table's epoch is raised above this. */
            uint32_t next_node;             /* Lower member numbers may have been assigned. */
            struct member self;             /* The member that continues. */
        } rescue;
        struct {
            struct swarm_settings settings;
            uint32_t node;            /* The member whose row records the rescue. */
            uint32_t era;             /* The lowest that it may have; 0 only repeats the walks. */
            struct space_bytes lost;  /* Their numbers (4). */
            struct space_bytes table; /* For the root group's own heir: the newest members_delta since 0. */
        } abandon;                    /* ROOT_RESCUED uses only the node and the era. */
        uint64_t void_ms;             /* PUTS_VOID: the wall time before which those references were added. */
        struct {
            uint32_t era;
            uint64_t time_ms, kept_ms; /* As in struct loss_row. Below STORED_LOSSES both are 0. */
        } heir;                        /* ARC_RESCUE */
        struct loss_row loss;
        struct bookmark bookmark; /* Only its slot and its serial. */
    } u;
};
static inline bool command_is_once(const struct command *command) {
    return command->client != 0 && command->client % 2 == 0;
}

/* command_decode reads chunk lists into the caller's `space`, which holds COMMAND_CHUNKS_MAX entries. */
void command_encode(const struct command *command, struct buf *out);
int command_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct command *out);

/* Returns false if the command cannot be part of a cross-group transaction. Otherwise reports its ring position, and
 * whether it writes. */
bool txn_part_of(const struct command *command, uint64_t *ret_position, bool *ret_changes);

/* Traits: the properties of a command that matter to code that routes it without interpreting it. */
#define COMMAND_ADDS_BYTES 1u /* It stores data, so it is refused when the disk is nearly full. */
#define COMMAND_DEFERRABLE 2u /* Only its proposer waits for it, and can be answered at commit. */
#define COMMAND_OFFLINE 4u    /* It cannot be proposed; a rescue writes it directly into the log. */
#define COMMAND_OF_TXN 8u     /* An ERR_BUSY result goes to its proposer, and is not retried automatically. */
/* It changes nothing that a rule of a small put reads (node/groups/requests/early.c). */
#define COMMAND_KEEPS_PRECEDENTS 16u
#define COMMAND_KEEPS_BYTES 32u /* It may keep an old version, so it must leave the last free space to purges. */
#define COMMAND_OF_KEYS 64u     /* It changes a space, so a small one continues after files have filled the disk. */
/* It may rewrite SPACE_LARGE_REMOVE_BYTES of the state, however small it is. */
#define COMMAND_REMOVES_MANY 128u
unsigned command_traits(const uint8_t *bytes, size_t size); /* Returns 0 for bytes that are no command. */
/* Whether it is a COMMAND_FS, or decides or withdraws one. The first two set *ret_tree to its tree's position. */
bool command_is_of_tree(const uint8_t *bytes, size_t size, uint64_t *ret_tree);
/* Returns the date of the oldest chunk reference on which the command relies, or 0 if it has none. */
uint64_t command_since_ms(const uint8_t *bytes, size_t size);
/* Whether the command may make an old version current again. */
bool command_may_return_version(const uint8_t *bytes, size_t size);

/* The result of a command. All results have one encoding, which does not name the command. Each union is one item of
 * it, so its members must have the same type. */
struct command_result {
    int status; /* 0, or the reason for the refusal (see README.md). */
    /* NAME_PUT: the version now under the name, also after a refusal. NAME_RM: the removed version. */
    struct version version;
    uint8_t flags; /* With as_object: the flags of that version's system part. */
    union {
        uint64_t modified_ms; /* The date of that version. */
        uint64_t wall_ms;     /* REF_ADD, VERSION_KEEP, PUTS_VOID: the wall time of the command. */
        uint64_t created_ms;  /* BUCKET_CHANGE: the date of the bucket's previous record; 0 if it had none. */
    };
    union {
        uint32_t node;     /* Root commands: the member that it concerns. MEMBER_JOIN assigns the number. */
        uint32_t marked_k; /* Coded REF_ADD: the k of its last chunk's mark, or 0. */
        uint32_t losses;   /* VERSION_SETTLE of a dead version: a bit for each cause of a pending loss in the arc. */
    };
    union {
        uint64_t epoch;       /* Root commands: the epoch afterwards. */
        uint64_t coded_index; /* Coded REF_ADD: that of its last reference. */
    };
    union {
        bool must_repeat;   /* A command that works in steps has left rows. FS: its `more`. */
        bool backs_off;     /* FS with ERR_BUSY: a rollback blocks the tree, so the proposer retries less often. */
        bool is_stored;     /* VERSION_SETTLE: the version is live. */
        bool was_kept;      /* REF_KEEP: a reference still existed. */
        bool has_committed; /* TXN_PUSH: the transaction has committed. */
        bool was_pushed;    /* TXN_DECIDE with ERR_ABORTED: a TXN_PUSH has aborted it, so a new attempt may succeed. */
        bool was_applied;   /* TXN_RESOLVE: the intent still existed, and the other fields are its command's result. */
    };
    union {                          /* These point into the input. */
        struct space_bytes response; /* SPACE_TXN: for space_response_decode. FS: an fs_response. */
        struct space_bytes holder;   /* ERR_BUSY: the txn_intent of the prepared transaction that conflicts, if any. */
    };
};
void command_result_encode(const struct command_result *result, struct buf *out);
int command_result_decode(const uint8_t *bytes, size_t size, struct command_result *out);

/* ---- queries ---------------------------------------------------------------------------------------------------- */

/* The numbers are sent to peers, so add new queries at the end. Each has a row in query.c.
 * An arrow names the decoder of the response. */
enum query_kind {
    QUERY_NAME, /* -> struct name_row */
    QUERY_LIST, /* -> page_list_next: the names in one bucket partition */
    /* -> page_ref_next: unconfirmed references older than before_ms. A page that hits the scan limit ends with an
     * arbitrary row as the place to resume, so check each row's `pending` and stamp. */
    QUERY_PENDING,
    QUERY_REFS,         /* -> page_ref_next: all references */
    QUERY_REF,          /* Status 0 if the version references the digest, else ERR_NOT_FOUND. */
    QUERY_USED,         /* Status 0 if any version references the digest, else ERR_NOT_FOUND. */
    QUERY_OUTBOX,       /* -> page_outbox_next */
    QUERY_ROOT,         /* -> struct swarm_settings and every member row (root group only) */
    QUERY_TICKET,       /* -> page_ticket_next: the ticket with this id, or none */
    QUERY_TICKETS,      /* -> page_ticket_next: all tickets, in the order of their ids */
    QUERY_VERSION,      /* Like QUERY_NAME, for a given current or old version. */
    QUERY_OLD_VERSIONS, /* -> page_list_next: the old versions in one bucket partition, each name's newest first */
    /* -> page_old_version_next: names with expired versions. A page that hits the scan limit ends with an arbitrary
     * name as the place to resume, so check each row's `over`. */
    QUERY_EXPIRED,
    QUERY_BUCKET,        /* -> page_bucket_next: one bucket partition, or nothing */
    QUERY_BUCKETS,       /* -> page_bucket_next: all bucket partitions in the arc */
    QUERY_SPACE,         /* -> space_response_decode: keys of a space */
    QUERY_CHANGES,       /* -> space_response_decode: a space's changes since a revision, in whole revisions */
    QUERY_SPACES,        /* -> page_space_next: the spaces of the arc, in the order of their digests */
    QUERY_LEASES,        /* -> page_lease_next: all leases of the arc */
    QUERY_RENEW,         /* -> leases_decode: those of the given leases that exist. The leader also renews them. */
    QUERY_TXNS,          /* -> page_txn_next: intents and decisions */
    QUERY_VERSION_TIMES, /* Like QUERY_OLD_VERSIONS, with each row's ended_ms. */
    QUERY_CLIENT,  /* -> page_number_next: the revision of the last revocation; page_access_next: one record or none */
    QUERY_CLIENTS, /* Like QUERY_CLIENT, with a page of records in the order of their keys. */
    QUERY_FENCES,  /* -> page_fence_next: the fences of the arc, in the order of their ids */
    QUERY_ERA,     /* -> page_number_next: the era of the arc */
    /* Like QUERY_NAME or QUERY_VERSION in the object view, which adds markers and ERR_NO_BUCKET. */
    QUERY_OBJECT,
    QUERY_ENTRIES,         /* -> page_entry_next: a listing of one bucket partition */
    QUERY_PARTS,           /* -> page_entry_next: the parts of an open upload after name.part */
    QUERY_UPLOADS_EXPIRED, /* Like QUERY_EXPIRED, for uploads that need an UPLOAD_END. Only for a local replica. */
    QUERY_MARK,            /* -> machine_mark_response: the mark of one chunk */
    QUERY_MARKS,           /* -> machine_marks_response: the counts of the arc's marks */
    QUERY_FEED,            /* -> page_feed_state, then page_feed_next */
    QUERY_FS,              /* -> struct fs_response; fails with ERR_LAYOUT or ERR_NO_BUCKET */
    QUERY_FS_DUE,          /* Like QUERY_EXPIRED, for all trees of the arc. `over` means that FS_REAP has work. */
    QUERY_CONTENTS,        /* Like QUERY_ENTRIES of files, with small contents. */
    QUERY_FS_LEASED,       /* Like QUERY_FS, with a holder or a scope. */
    QUERY_FS_POLL,         /* Like QUERY_RENEW; node/fs turns the response into that of FS_POLL. */
    QUERY_CHANGED,         /* Like QUERY_ERA; node/groups turns the response into a changed_page. */
    /* The next three have the response of QUERY_SPACE, with a summary. */
    QUERY_SPACE_PAGE,   /* Like QUERY_SPACE, with `options`. */
    QUERY_CHANGES_PAGE, /* Like QUERY_CHANGES, with `options`; node/spaces holds the response for their `wait_ms`. */
    QUERY_LEASE,        /* One lease and, unless `options.counts`, its keys; node/spaces adds the remaining time. */
    QUERY_SPACE_STATE,  /* -> page_space_next: one space, or none */
    /* Has no response. It fails if the name's bucket refuses `operation` or is a tree, and with ERR_EXISTS if the name
     * has an SSE object. */
    QUERY_PUT_GUARD,
    QUERY_LOSSES,   /* -> struct loss_page */
    QUERY_BOOKMARK, /* -> struct bookmark, without a scope */
    QUERY_KINDS
};

/* A query uses at most one member of `u`, and those of the fields before it that list its kind. */
struct query {
    enum query_kind kind;
    /* NAME, VERSION, OBJECT, PUT_GUARD: the file. PARTS: the upload. FS, FS_LEASED, FS_POLL: the tree (fs_name_of).
     * BUCKET, ENTRIES, CONTENTS: the bucket. LIST, OLD_VERSIONS, VERSION_TIMES, CHANGED: the bucket and a prefix. */
    struct name name;
    unsigned partition; /* Where `name` is a bucket: the partition to read. */
    bool skips_corrupt; /* Corrupt rows count as absent. */
    bool plain_only;    /* A read of a bucket's names fails with ERR_ENCRYPTED if it has a key id. */
    uint32_t limit;     /* Paged queries: the maximum number of rows; 0 means as many as fit. */
    bool from_start;    /* Pages of a whole arc or of the root group: ignore the place in `u` to start after. */
    /* REFS, PENDING, EXPIRED: read only the reference or the name at that place, instead of those after it. A version
     * of zeros selects the chunk's first reference. Only for a local replica. */
    bool is_single;
    struct space_bytes leases; /* RENEW, FS_POLL: the leases to renew, encoded. */
    union {
        struct {
            struct name after;
            uint64_t now_ms;       /* The group's current stamp. */
            bool no_room;          /* As in OLD_VERSIONS_EXPIRE. */
            uint64_t shortened_ms; /* Likewise. Only for a local replica. */
            uint64_t before_ms;    /* EXPIRED also lists the names that expire before it. Only for a local replica. */
        } due; /* EXPIRED, UPLOADS_EXPIRED, FS_DUE. It is first because it is the largest, so {0} clears all of `u`. */
        struct version version; /* VERSION, OBJECT */
        uint8_t operation;      /* PUT_GUARD: enum bucket_operation */
        struct {
            char after[NAME_KEY_MAX + 1]; /* A key. */
            size_t after_size;
            struct version after_version; /* Not in LIST. Zeros skip all versions of that key. */
        } list;                           /* LIST, OLD_VERSIONS, VERSION_TIMES */
        struct {
            enum listing_scope scope;
            struct key_filter filter;
            struct key_bytes from;        /* The first key. */
            struct version after_version; /* If nonzero, the rows of that key start after this version. */
        } entries;                        /* ENTRIES, CONTENTS */
        struct {
            struct name after; /* Its key is unused. */
            unsigned after_partition;
            bool finds_snapshots; /* Only for a local replica. */
        } buckets;                /* BUCKETS */
        struct {
            struct digest digest;
            struct version version; /* Only in REF. */
        } chunk;                    /* REF, USED, MARK */
        struct {
            struct digest after_digest;
            struct version after_version;
            uint64_t before_ms; /* PENDING returns only references with an earlier stamp. */
        } refs;                 /* REFS, PENDING */
        struct {
            uint64_t after_position;
            struct version after_version;
        } outbox; /* OUTBOX */
        struct {
            struct txn_intent after;
            bool after_decision; /* That row is a decision, not an intent. */
        } txns;                  /* TXNS */
        struct {
            struct space_text name; /* Like the keys, it points into the input. */
            struct space_keys keys;
            struct space_text after_key;
            uint64_t revision;            /* Keys are read as of it, where 0 means now. Changes are read after it. */
            struct space_options options; /* In SPACE_PAGE and CHANGES_PAGE; LEASE has only `counts`. */
            bool ignores_intents;         /* CHANGES_PAGE does not wait for prepared cross-group transactions. */
            uint32_t position;            /* Only in CHANGES_PAGE; see struct space_summary. */
            uint64_t lease;               /* Only in LEASE. */
        } space; /* SPACE, CHANGES, SPACE_PAGE, CHANGES_PAGE; LEASE and SPACE_STATE without keys or a revision */
        struct {
            struct space_text bucket; /* Unless it is empty, events that do not concern it are left out. */
            uint8_t from[LOSS_ID_SIZE];
            uint8_t last_kind;              /* enum loss_kind */
        } losses;                           /* LOSSES */
        uint64_t bookmark_slot;             /* BOOKMARK */
        struct digest after_space;          /* SPACES */
        struct lease_name after_lease;      /* LEASES */
        struct space_bytes after_fence;     /* FENCES: an id; empty for the first page */
        struct changed_place changed_after; /* CHANGED */
        struct feed_request feed;           /* FEED */
        struct fs_request fs;               /* FS, FS_LEASED, FS_POLL */
        uint8_t ticket[TICKET_ID_SIZE];     /* TICKET; TICKETS starts after it */
        uint8_t client[ACCESS_KEY_SIZE];    /* CLIENT; CLIENTS starts after it */
    } u;
};
void query_encode(const struct query *query, struct buf *out);
int query_decode(const uint8_t *bytes, size_t size, struct query *out);
bool query_renews(const uint8_t *bytes, size_t size, struct space_bytes *ret_leases); /* Whether it renews leases. */
/* Returns whether the query concerns the tree of a file system, and decodes it if so. */
bool query_of_tree(const uint8_t *bytes, size_t size, struct query *out);
bool query_of_changed(const uint8_t *bytes, size_t size, struct query *out); /* The same for QUERY_CHANGED. */
/* The same for a query whose response node/spaces must hold or complete. */
bool query_of_spaces(const uint8_t *bytes, size_t size, struct query *out);
/* Returns whether a lock or a deletion may depend on the result. The leader's read lease, which trusts clocks, must not
 * serve such a query. */
bool query_needs_quorum(const uint8_t *bytes, size_t size);

/* A live version. */
struct name_row {
    char key[NAME_KEY_MAX + 1];
    size_t key_size;
    struct version version;
    uint64_t size;
    uint64_t modified_ms;
    struct digest digest; /* Digest of the content (file_digest.h). */
    bool is_inline;
    const uint8_t *bytes; /* If inline; points into the input. */
    uint32_t chunk_count;
    struct chunk_ref *chunks; /* Points into the caller's array. */
    struct attributes attributes;
    bool is_history; /* An undo version that a command with `keeps_history` has ended. */
};
void name_row_encode(const struct name_row *row, struct buf *out);
int name_row_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out);

/* The content of the row UPLOAD_STATE_PART (upload_internal.h). */
enum upload_phase { UPLOAD_OPEN, UPLOAD_ABORTED, UPLOAD_COMPLETED };
struct upload_state {
    enum upload_phase phase;
    uint64_t deadline_ms; /* A stamp. */
    /* The request that completed the upload, and its result. */
    struct digest pieces;
    struct version version;
    uint64_t size, modified_ms;
    uint8_t flags;
};
int upload_state_of(const struct name_row *row, struct upload_state *out); /* ERR_PROTOCOL */
bool upload_is_completed_by(const struct upload_state *state, const struct digest *pieces);

struct list_entry {
    char key[NAME_KEY_MAX + 1];
    size_t key_size;
    struct version version;
    uint64_t size, modified_ms;
    struct digest digest;
    struct attributes attributes; /* Without the user's attributes. */
    uint64_t ended_ms;            /* QUERY_VERSION_TIMES: the wall time of its replacement or removal. Otherwise 0. */
    bool is_history;              /* QUERY_VERSION_TIMES: it is history, and its bucket has automatic retention. */
    enum entry_kind kind;         /* A folder has only a key; ENTRY_RESUME has a key, a version and a part. */
    uint32_t part;
    const uint8_t *content; /* QUERY_CONTENTS: `size` bytes, or NULL. With them, the attributes are complete. */
};
/* A page is the CBOR array [status, more, count, rows...]. It is written and read row by row, so it never has to be
 * held as an array of structs. */
struct page_reader {
    const uint8_t *bytes;
    size_t size, offset;
    uint64_t left; /* Rows not yet read. */
    bool more;     /* More rows follow this page. */
    int status;
};
/* Returns ERR_PROTOCOL, or the page's status. */
int page_open(const uint8_t *bytes, size_t size, struct page_reader *out);
int page_list_next(struct page_reader *page, struct list_entry *out); /* ERR_NOT_FOUND at the end */
int page_entry_next(struct page_reader *page, struct list_entry *out);

struct ref_row {
    struct digest digest;
    struct version version;
    uint32_t size;
    bool pending;
    uint64_t stamp_ms; /* Stamp at which it was added. */
    struct name name;
    bool coded; /* It needs no whole copies. */
    uint8_t k;  /* The k of the chunk's mark; 0 if it has none. */
};
int page_ref_next(struct page_reader *page, struct ref_row *out);

struct outbox_row {
    uint64_t position;
    struct name name;
    struct version version;
    uint32_t chunk_count;
    struct chunk_ref *chunks; /* Points into the caller's array of COMMAND_CHUNKS_MAX entries. */
    uint64_t pinned_until_ms; /* A stamp; 0 if it has no pin. */
};
int page_outbox_next(struct page_reader *page, struct chunk_ref *space, struct outbox_row *out);

struct old_version_row {
    struct name name;
    bool over;
    uint64_t expires_ms; /* The stamp at which its next version, upload or orphan expires by age; 0 for none. */
};
int page_old_version_next(struct page_reader *page, struct old_version_row *out);

/* The usage of one bucket partition. */
struct bucket_count {
    uint64_t names, bytes;
    uint64_t old_versions, old_bytes;  /* All old versions. */
    uint64_t retained, retained_bytes; /* The subset that versioning retains, including markers. */
};
/* Returns whether the quota allows `bytes` more, and another name if `one_more` is set. */
bool bucket_within_quota(const struct bucket_settings *settings, const struct bucket_count *held, bool one_more,
                         uint64_t bytes);
struct bucket_row {
    char bucket[NAME_BUCKET_MAX + 1];
    size_t bucket_size;
    unsigned partition;
    struct bucket_settings settings;
    struct bucket_count count;
    struct bucket_record record;
    struct storage_policy storage;
    struct bucket_kind kind; /* Only the response to QUERY_BUCKET has the layout. */
    bool has_snapshots;      /* Only with `finds_snapshots`. */
};
int page_bucket_next(struct page_reader *page, struct bucket_row *out);

struct space_entry {
    char name[SPACE_NAME_MAX + 1];
    size_t name_size;
    struct space_state state;
};
int page_space_next(struct page_reader *page, struct space_entry *out);

struct lease_entry {
    struct lease_name name;
    uint64_t lasts_ms;
    uint64_t doubted_ms; /* Stamp since which no renewal is known; 0 if the leader tracks the renewals. */
};
int page_lease_next(struct page_reader *page, struct lease_entry *out);

/* A row of TXNS. A page omits the command and the claims. */
struct txn_row {
    struct txn_intent intent; /* A decision has no part. */
    uint64_t stamp_ms;
    bool decided;
    struct space_bytes waiting; /* For a decision: the parts that need it. Points into the input. */
    struct space_bytes command; /* For an intent: the prepared command. */
    struct space_bytes claims;  /* For an intent: the encoded claims. */
};
int page_txn_next(struct page_reader *page, struct txn_row *out);

/* The page of QUERY_ROOT has the settings as its first row, followed by the members. */
int page_root_settings(struct page_reader *page, struct swarm_settings *out, uint64_t *ret_epoch);
int page_member_next(struct page_reader *page, struct member *out);

/* A ticket's row. */
struct ticket_value {
    uint8_t key[TICKET_KEY_SIZE];
    uint32_t by;         /* The member that created it. */
    uint64_t made_ms;    /* Wall time of its creation, for display. */
    uint64_t lasts_ms;   /* Its lifetime, for display. */
    uint64_t expires_ms; /* The stamp at which it expires. */
    uint32_t uses;       /* Remaining uses. */
    /* The remaining fields are omitted while they are zero. */
    uint8_t creator[ACCESS_KEY_SIZE]; /* The remote client that requested it. */
    bool for_client;                  /* It admits remote clients with `grant`, instead of nodes. */
    struct access_grant grant;
};
/* Whether it is a client ticket and the hello proves its secret. */
bool ticket_admits_client(const struct ticket_value *ticket, const struct access_hello *hello);
struct ticket_row {
    uint8_t id[TICKET_ID_SIZE];
    struct ticket_value value;
};
int page_ticket_next(struct page_reader *page, struct ticket_row *out);

/* The QUERY_FENCES whose page begins with the fence of this name, if it has one. The query points into `after`. */
struct query query_fence_of(const struct name *name, uint8_t after[FENCE_ID_MAX]);
bool page_has_fence_of(struct page_reader *page, const struct name *name);
int page_fence_next(struct page_reader *page, struct fence_entry *out); /* The id points into the input. */
int page_feed_state(struct page_reader *page, struct feed_state *out);
int page_feed_next(struct page_reader *page, struct feed_change *out); /* It points into the input. */
int page_number_next(struct page_reader *page, uint64_t *ret_number);
int page_access_next(struct page_reader *page, struct access_record *out);

#endif
