/* What a group replicates: commands, the queries that read its state, and their results; with their CBOR codecs.
 * Decoders never allocate by what the bytes claim; decoded pointers (bytes, chunks lists excepted) lie in the input. */
#ifndef SHOAL_COMMAND_H
#define SHOAL_COMMAND_H

#include <stdbool.h>

#include "crypto/digest.h"
#include "crypto/ticket.h"
#include "dht/members.h"
#include "node/base/buf.h"
#include "node/wire/file_digest.h"
#include "node/wire/name.h"
#include "node/wire/access.h"
#include "node/wire/attributes.h"
#include "node/wire/bucket.h"
#include "node/wire/listing.h"
#include "node/wire/protocol.h"
#include "node/wire/space.h"

#define VERSION_SIZE 16         /* random; all zero: no version */
#define COMMAND_CHUNKS_MAX 1024 /* in one list of them */
#define LIST_ENTRIES_MAX 1000
#define REFS_PAGE_MAX 1024
#define REFS_SCAN_MAX 16384 /* rows looked at for one page of pending ones */
#define OUTBOX_PAGE_MAX 16
#define TICKETS_PAGE_MAX 500
#define JOIN_HASH_SIZE 32
#define VERSION_KEEP_MAX_MS ((uint64_t)24 * 3600 * 1000)
#define VERSION_LATE_MS ((uint64_t)24 * 3600 * 1000)    /* a version that was under way for longer may not come, so */
#define VERSION_ABORTED_MS ((uint64_t)72 * 3600 * 1000) /* that it was aborted is remembered no longer than this */
#define PAST_SCAN_MAX 4096 /* rows looked at by one command or one query that looks for what is over */
#define PAST_BRIEF_MS 5000 /* what was replaced sooner need not be kept, if one before it is */
#define UPLOAD_IDLE_MS ((uint64_t)7 * 24 * 3600 * 1000) /* without a new part, a multipart upload is aborted */
#define UPLOAD_RESULT_MS ((uint64_t)24 * 3600 * 1000)   /* its completion can be repeated */
#define PIN_LASTS_MAX_MS ((uint64_t)3600 * 1000)
#define BUCKETS_PAGE_MAX 500
#define SPACES_PAGE_MAX 500
#define FENCES_PAGE_MAX 500
#define LEASES_PAGE_MAX 1000
#define TXNS_PAGE_MAX 64

struct version {
    uint8_t bytes[VERSION_SIZE];
};
/* In a command or a query of the object view, an id of all ones selects S3's `null` version. */
#define VERSION_NULL \
    ((const struct version){{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}})
#define PURGE_VERSIONS_MAX 256 /* retained versions that one REMOVAL_NOW removes; with more it is refused */

struct upload_completion {
    struct version upload; /* its id; zeros: none */
    struct digest pieces;  /* of the request's body, by which a repetition is recognized */
};

enum name_condition { CONDITION_ANY, CONDITION_ABSENT, CONDITION_MATCH };

enum name_removal {
    REMOVAL_KEEPS,   /* what there was, for as long as the bucket says */
    REMOVAL_NOW,     /* nothing of it, nor what was kept of it before */
    REMOVAL_NO_ROOM, /* nothing that nobody asked to keep */
    REMOVAL_MOVED    /* only the older versions; sent for a move by release 0.1.0 */
};

/* By their numbers, which travel and lie in logs: new ones come at the end, and none is used again. The row of each
 * (command_row_internal.h) is in the file of its family. */
#define COMMANDS(X)                                                                                                    \
    X(NAME_PUT, name_put)                                                                                              \
    X(NAME_RM, name_rm)                                                                                                \
    X(REF_ADD, ref_add)               /* version needs chunks; idempotent */                                           \
    X(REF_DEL, ref_del)               /* version needs them no more; idempotent */                                     \
    X(REF_CONFIRM, ref_confirm)       /* version is live: its references need no more settling; idempotent */          \
    X(OUTBOX_DONE, outbox_done)       /* every ref_del of version was acknowledged; idempotent */                      \
    X(VERSION_SETTLE, version_settle) /* is version live under name? if not, it never will be */                       \
    X(ROOT_INIT, root_init)           /* first entry of a swarm: settings and the founder */                           \
    X(TICKET_ADD, ticket_add)                                                                                          \
    X(MEMBER_JOIN, member_join)   /* admission by ticket */                                                            \
    X(MEMBER_SET, member_set)     /* a member of itself: address, capacity, that it came up; once its settings, too */ \
    X(MEMBER_STATE, member_state) /* a member drains, is out, is back, is gone */                                      \
    X(TICKET_DEL, ticket_del)     /* a ticket is revoked */                                                            \
    X(JOIN_EXPIRE, join_expire)   /* a member that was admitted and never came up is gone */                           \
    X(MEMBER_SETTINGS, member_settings) /* anybody of a member: its name, zone, what it is allowed, maintenance */     \
    X(ROOT_RESCUE, root_rescue)         /* one member goes on without all others, as another swarm */                  \
    X(VERSION_KEEP, version_keep)       /* version is still being written: not to be settled for so long */            \
    X(NAME_RESTORE, name_restore)       /* a version that was replaced or removed is under the name again */           \
    X(PAST_DROP, past_drop)             /* such a version is kept no more */                                           \
    X(PAST_EXPIRE, past_expire)         /* those of a range of names that were kept long enough are not any more */    \
    X(BUCKET_SET, bucket_set)           /* settings of a bucket, in one of its shards */                               \
    X(SPACE_TXN, space_txn)             /* keys of a space are compared, read and changed */                           \
    X(LEASES, leases)                   /* what the leader knows of leases */                                          \
    X(NAME_FENCE, name_fence)           /* a name has seen a token: writers with a lower one are refused */            \
    X(SPACE_SET, space_set)             /* how much a space may hold, or that it is removed */                         \
    X(NAME_CHECK, name_check)           /* what lies under a name: for transactions over several groups */             \
    X(TXN_PREPARE, txn_prepare)         /* a command of one could be carried out, and waits for the decision */        \
    X(TXN_DECIDE, txn_decide)           /* the last command of one is carried out: with it, all are decided */         \
    X(TXN_RESOLVE, txn_resolve)         /* one that waited is carried out, or given up */                              \
    X(TXN_PUSH, txn_push)               /* whether it was decided: if not, it never will be */                         \
    X(TXN_FORGET, txn_forget)           /* nobody waits for the decision any more */                                   \
    X(SPACE_ERA, space_era)             /* after a rescue, revisions go on above all that were given out */            \
    X(ROOT_UPGRADE, root_upgrade)       /* raises the active protocol version */                                       \
    X(ROOT_REPLICAS, root_replicas)     /* changes the replica count */                                                \
    X(CLIENT_LOGIN, client_login)       /* registers a remote client with a ticket */                                  \
    X(CLIENT_REVOKE, client_revoke)     /* deletes the record of a remote client */                                    \
    X(ERA_RAISE, era_raise)             /* after a restore, revisions continue above those of the old swarm */         \
    X(FENCE_LOAD, fence_load)           /* as NAME_FENCE, for a fence from a backup */                                 \
    X(NAME_UPDATE, name_update)         /* changes the attributes or the lock of a version in place */                 \
    X(BUCKET_CHANGE, bucket_change)     /* changes one shard's copy of a bucket record, within a transaction */        \
    X(UPLOAD_END, upload_end)           /* aborts a multipart upload, or releases one that has ended */                \
    X(VERSION_PIN, version_pin)         /* a node reads the version, so its chunks must stay */                        \
    X(REF_CLASS, ref_class)             /* sets whether references need whole copies; idempotent */                    \
    X(CHUNK_MARK, chunk_mark)           /* lets replicas replace their copies of a chunk with shards; idempotent */    \
    X(BUCKET_STORAGE, bucket_storage)   /* sets one shard's copy of a bucket's storage policy */

enum command_kind {
#define COMMAND_ENUM(id, name) COMMAND_##id,
    COMMANDS(COMMAND_ENUM)
#undef COMMAND_ENUM
        COMMAND_KINDS
};

enum leases_verdict { LEASES_ENDED, LEASES_DOUBTED, LEASES_TRUSTED, LEASES_ENDED_LATE, LEASES_VERDICTS };

struct swarm_settings {
    uint8_t swarm[32];
    uint32_t bits;     /* arcs = 2^bits */
    uint32_t replicas; /* wanted for every group */
    uint32_t protocol; /* version; 0: PROTOCOL_BASE. fields_put_settings omits it */
};

/* A transaction over several groups (txns.c) is known by the client and the number of the command that decides it. */
struct txn_id {
    uint64_t client, seq;
};
/* One of its commands that wait for the decision: where it lies on the ring, and which of them it is. */
struct txn_part {
    uint64_t position;
    uint32_t number;
};
struct txn_intent {
    struct txn_id id;
    struct txn_part part;
    uint64_t home;   /* position of the decision */
    uint64_t age_ms; /* when it was tried first, since 1970: who came first goes first */
};
#define TXN_PARTS_MAX 128
void txn_parts_encode(const struct txn_part *parts, uint32_t count, struct buf *out);
int txn_parts_decode(struct space_bytes encoded, struct txn_part out[TXN_PARTS_MAX], uint32_t *ret_count);
int txn_intent_decode(struct space_bytes encoded, struct txn_intent *out);

/* client != 0 asks for exactly-once: a repeat of (client, seq) gets the first answer. The client promises never to
 * ask again about any seq < ack_below. A seq below the recorded ack_below is refused with ERR_STALE. Nodes are odd
 * clients. An even one has a single command, which anybody may repeat (command_is_once). */
struct command {
    uint64_t client, seq, ack_below;
    enum command_kind kind;
    union {
        struct {
            struct name name;
            struct version version; /* of the new content, chosen by the coordinator */
            uint64_t size;
            struct digest digest; /* of the content, file_digest.h */
            enum name_condition condition;
            struct version match;
            bool is_inline;
            const uint8_t *bytes; /* inline: size bytes */
            uint32_t chunk_count; /* else */
            struct chunk_ref *chunks;
            struct attributes attributes;
            uint64_t since_ms; /* of chunks: when it was sure to be no aborted one, as the results say; 0: not known */
            struct fence fence;
            bool as_object; /* OBJECTS.md */
            struct upload_completion completes;
        } put; /* with the name of an upload's record or part, it stores that row */
        struct {
            struct name name; /* of its record */
            bool aborts;      /* otherwise an open upload ends only if it is idle */
        } upload;
        struct {
            struct name name;
            struct version version;
            uint64_t reader;
            uint64_t lasts_ms; /* from the stamp of this command on; 0 releases the pin */
        } pin;
        struct {
            struct name name;
            enum name_condition condition; /* ANY or MATCH */
            struct version match;
            enum name_removal removal;
            struct fence fence;
            bool as_object;
            struct version version; /* removes only this version or marker; zeros: none */
            bool bypass_governance;
        } rm;
        struct {
            struct name name;
            struct version version; /* zeros: the current one */
            bool as_object;
            struct attributes_update change;
        } update;
        struct {
            struct name name;
            struct fence fence;
        } fence; /* NAME_FENCE */
        struct {
            struct version version;
            struct name name; /* REF_ADD only: whom to ask whether version lives */
            uint32_t chunk_count;
            struct chunk_ref *chunks; /* sizes are 0 but for REF_ADD */
            bool coded;               /* REF_ADD, REF_CLASS: they need no whole copies (FEATURE_CODED_CHUNKS) */
        } refs;                       /* REF_ADD, REF_DEL, REF_CONFIRM, REF_CLASS */
        struct {
            struct digest digest;
            uint8_t k;
            uint64_t config_index; /* of the configuration whose voters all hold the chunk */
            uint64_t since;        /* the highest `coded_index` of its references before they confirmed that */
        } mark;
        struct {
            struct name name; /* for its position */
            struct version version;
            uint64_t lasts_ms; /* KEEP: from the stamp of this command on; 0: nobody writes it any more */
            bool if_gone;      /* RESTORE: only when nothing lies under the name */
        } version;             /* OUTBOX_DONE, VERSION_SETTLE, VERSION_KEEP, PAST_DROP; NAME_RESTORE: zero: the last */
        struct {
            struct name first, last; /* in the order of the table */
            bool no_room;            /* what nobody asked to keep is over at once */
        } past;
        struct {
            struct name bucket; /* its key is not used */
            unsigned shard;
            struct bucket_settings settings; /* never changed: the bucket has none any more */
            struct bucket_change change;     /* BUCKET_CHANGE, which has no settings */
            struct storage_policy storage;   /* BUCKET_STORAGE, which has neither */
        } bucket;
        struct {
            struct space_text name;
            struct space_bytes steps; /* encoded */
        } space;
        struct {
            struct space_text name;
            uint64_t bytes_max;
            bool removes; /* it is to go, when there is nothing in it */
        } space_set;
        uint32_t era;              /* SPACE_ERA: higher than any earlier one; ERA_RAISE */
        struct fence_entry loaded; /* FENCE_LOAD */
        struct {
            enum leases_verdict verdict;
            uint64_t term;             /* in which the proposer leads, and knows this */
            struct space_bytes leases; /* encoded */
        } leases;
        struct command_txn {
            struct txn_intent intent;   /* RESOLVE: id and part; PUSH, FORGET: id and home */
            bool commits;               /* RESOLVE: it was decided */
            struct space_bytes command; /* PREPARE, DECIDE: encoded */
            struct space_bytes waiting; /* DECIDE: all parts that change something, encoded; none: no bytes */
        } txn;
        struct {
            struct swarm_settings settings;
            struct member founder;
        } init;
        struct {
            uint8_t id[TICKET_ID_SIZE];
            uint8_t key[TICKET_KEY_SIZE];
            uint32_t by;       /* the member that made it */
            uint64_t lasts_ms; /* from the stamp of this command on */
            uint32_t uses;
            uint8_t creator[ACCESS_KEY_SIZE]; /* as in struct ticket_value */
            bool for_client;
            struct access_grant grant;
        } ticket; /* TICKET_ADD; of TICKET_DEL the id only */
        struct access_hello login;
        struct {
            char name[ACCESS_NAME_SIZE]; /* "": the client with this key logs out */
            uint8_t key[ACCESS_KEY_SIZE];
        } revoke; /* CLIENT_REVOKE */
        struct {
            uint8_t ticket[TICKET_ID_SIZE];
            uint8_t handshake[JOIN_HASH_SIZE];
            uint8_t proof[TICKET_PROOF_SIZE];
            struct member row;        /* node, state, changed are ignored */
            uint32_t protocol_newest; /* that the guest supports; 0: PROTOCOL_BASE */
        } join;
        struct {
            uint32_t protocol;
            uint64_t epoch; /* of the member table whose members all require that version */
        } upgrade;
        struct {
            uint32_t node; /* the member whose row stores the change */
            uint32_t count;
        } replicas;
        struct member member;
        struct {
            uint32_t node;
            uint64_t seen; /* `changed` of the row that the decision was made on */
            enum member_state to;
            bool revokes; /* to GONE: with the tickets that it made */
        } state;
        struct {
            uint32_t node;
            uint64_t lasts_ms; /* since it was admitted, by the stamps */
        } expire;
        struct {
            uint32_t node;
            uint64_t seen; /* as for a state; 0: whatever the row says by now */
            struct member_settings change;
        } settings;
        struct {
            struct swarm_settings settings; /* with the id that the swarm has from here on */
            uint64_t epoch;                 /* the table's is higher afterwards */
            uint32_t next_node;             /* lower numbers may have been given out */
            struct member self;             /* who goes on */
        } rescue;
    } u;
};
static inline bool command_is_once(const struct command *c) {
    return c->client != 0 && c->client % 2 == 0;
}

/* chunks lists are read into `space`, which holds COMMAND_CHUNKS_MAX entries and belongs to the caller. */
void command_encode(const struct command *c, struct buf *out);
int command_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct command *out);

/* Where a command lies that may be part of a transaction, and whether it changes something. False: it may not. */
bool txn_part_of(const struct command *c, uint64_t *ret_position, bool *ret_changes);

/* What those need to know who carry commands, and do not look into them. */
#define COMMAND_ADDS_BYTES 1u /* it brings something to keep: what is left of a full disk is not for it */
#define COMMAND_DEFERRABLE 2u /* nobody but its caller waits for its effects, who is told when it is committed */
#define COMMAND_OFFLINE 4u    /* nobody proposes it: a node that was rescued has it in its log from its start on */
#define COMMAND_OF_TXN 8u     /* who proposes it hears whose transaction it would have to wait for */
#define COMMAND_MAY_HOLD 16u  /* it may refuse others, or make them wait, that nothing else would */
unsigned command_traits(const uint8_t *bytes, size_t size); /* 0 of what is no command */

/* The answer to a command. */
struct command_result {
    int status;             /* 0, ERR_PRECONDITION, ERR_NOT_FOUND, ERR_ABORTED, ERR_EXPIRED, ERR_USED_UP, ERR_AUTH,
                               ERR_REFUSED, ERR_EXISTS, ERR_STALE, ERR_INVALID, ERR_IN_USE; ERR_BUSY: nothing was
                               done, for a transaction over several groups is about to: its txn_intent is the answer */
    struct version version; /* NAME_PUT: of the content now under the name (also when refused); NAME_RM: removed one */
    uint64_t modified_ms;   /* of that content; REF_ADD, VERSION_KEEP: when that was applied */
    uint32_t node;          /* MEMBER_JOIN: the number given; coded REF_ADD: the k of its last chunk's mark, or 0 */
    uint64_t epoch;         /* root commands: epoch after it; coded REF_ADD: the `coded_index` of its last reference */
    bool live;              /* VERSION_SETTLE; SPACE_SET: it is not gone yet, and is to be removed again; TXN_PUSH: it
                               was decided; TXN_DECIDE, with ERR_ABORTED: by somebody who waited for it; TXN_RESOLVE:
                               it waited still, and was carried out; UPLOAD_END: parts remain to be released */
    struct space_bytes answer; /* SPACE_TXN: space_answer_decode; in the input */
    uint8_t flags;             /* with as_object: those of the version's system part */
};
void command_result_encode(const struct command_result *r, struct buf *out);
int command_result_decode(const uint8_t *bytes, size_t size, struct command_result *out);

/* ---- queries ---------------------------------------------------------------------------------------------------- */

/* Their numbers travel: new ones come at the end. The row of each is in query.c. */
enum query_kind {
    QUERY_NAME,    /* -> struct name_row */
    QUERY_LIST,    /* -> page_list_next: names of one shard of a bucket */
    QUERY_PENDING, /* -> page_ref_next: unconfirmed references older than before_ms. A page that found few ends with a
                      row of any kind, the place to go on from: look at its `pending` and stamp */
    QUERY_REFS,    /* -> page_ref_next: references from `after` on, every version */
    QUERY_REF,     /* -> status 0 when (version, digest) is referenced, ERR_NOT_FOUND otherwise */
    QUERY_USED,    /* -> status 0 when digest is referenced by any version, ERR_NOT_FOUND otherwise */
    QUERY_OUTBOX,  /* -> page_outbox_next */
    QUERY_ROOT,    /* -> struct swarm_settings and every member row (root group only) */
    QUERY_TICKET,  /* -> page_ticket_next: the one with this id, or none */
    QUERY_TICKETS, /* -> page_ticket_next: all of them, in the order of their ids */
    QUERY_VERSION, /* as NAME, of one version: under the name, or kept */
    QUERY_PAST,    /* -> page_list_next: kept versions of the names of one shard of a bucket, the last one first */
    QUERY_OVER,    /* -> page_past_next: names with kept versions, and whether some of them are over. A page that found
                      few ends with a name of any kind, the place to go on from */
    QUERY_BUCKET,  /* -> page_bucket_next: one shard of one, or nothing */
    QUERY_BUCKETS, /* -> page_bucket_next: all shards of all buckets in the arc */
    QUERY_SPACE,   /* -> space_answer_decode: keys of a space */
    QUERY_CHANGES, /* -> space_answer_decode: what was changed in it since a revision; none of them is split */
    QUERY_SPACES,  /* -> page_space_next: the spaces of the arc, in the order of their digests */
    QUERY_LEASES,  /* -> page_lease_next: all leases of the arc */
    QUERY_RENEW,   /* -> leases_decode: which of these leases are there. Whoever leads takes it for their renewal */
    QUERY_TXNS,    /* -> page_txn_next: what waits for decisions, and decisions that are waited for */
    QUERY_PAST_TIMES, /* as PAST, and each row has its ended_ms (FEATURE_PAST_TIMES) */
    QUERY_CLIENT,  /* -> page_number_next: the revision of the last revocation; page_access_next: one record or none */
    QUERY_CLIENTS, /* as CLIENT, with a page of records in the order of their keys */
    QUERY_FENCES,  /* -> page_fence_next: the fences of the arc, in the order of their ids (FEATURE_BACKUP) */
    QUERY_ERA,     /* -> page_number_next: the era of the arc (FEATURE_BACKUP) */
    QUERY_OBJECT,  /* as NAME or VERSION, in the object view: a marker, or ERR_NO_BUCKET (FEATURE_OBJECTS) */
    QUERY_ENTRIES, /* -> page_entry_next: a listing of one shard of a bucket (FEATURE_DELIMITERS) */
    QUERY_PARTS,   /* -> page_entry_next: the parts of an open upload after name.part (FEATURE_UPLOADS) */
    QUERY_UPLOADS_OVER, /* as OVER: the uploads that need an UPLOAD_END; only for a node's own replica */
    QUERY_MARK,         /* -> machine_mark_answer: the mark of one chunk (FEATURE_CODED_CHUNKS) */
    QUERY_MARKS,        /* -> machine_marks_answer: the counts of the arc's marks (FEATURE_CODED_CHUNKS) */
    QUERY_KINDS
};

struct query {
    enum query_kind kind;
    struct name name;             /* NAME; LIST: bucket, and key = prefix */
    unsigned shard;               /* LIST, PAST, BUCKET */
    char after[NAME_KEY_MAX + 1]; /* LIST: keys strictly greater; PAST: behind `version` of this key */
    size_t after_size;
    uint32_t limit;                 /* of pages: rows; 0: as many as one holds */
    uint64_t before_ms;             /* PENDING; OVER: the group's time */
    struct digest digest;           /* REF, USED, MARK */
    struct version version;         /* REF, VERSION; OUTBOX: strictly after (position, version) */
    uint64_t position;              /* OUTBOX */
    bool no_room;                   /* OVER, as in the command */
    bool from_start;                /* PENDING, REFS, OUTBOX, TICKETS, OVER, BUCKETS: ignore the after fields. Else OVER
                                       goes on behind `name`, and BUCKETS behind the shard of its bucket */
    uint8_t ticket[TICKET_ID_SIZE]; /* TICKET; TICKETS: strictly after it */
    uint8_t client[ACCESS_KEY_SIZE]; /* CLIENT; CLIENTS: strictly after it */
    struct digest after_digest;      /* PENDING, REFS: strictly after (digest, version); SPACES: after it */
    struct version after_version;
    struct space_text space;        /* SPACE, CHANGES: its name; in the input, as are */
    struct space_keys keys;         /* those that are asked for, */
    struct space_text after_key;    /* SPACE: strictly after this one, */
    uint64_t revision;              /* and as of then, 0: now; CHANGES: strictly after it */
    struct lease_name after_lease;  /* LEASES: strictly after it */
    struct space_bytes leases;      /* RENEW: encoded */
    struct space_bytes after_fence; /* FENCES: strictly after this id; empty: from the start */
    struct txn_intent after_txn;    /* TXNS: strictly after this intent, */
    bool after_decision;            /* or this decision */
    enum listing_scope scope;       /* ENTRIES, with the bucket of `name` */
    struct key_filter filter;
    struct key_bytes from; /* the least key; of this one, only the rows after `version` unless that is zero */
};
void query_encode(const struct query *q, struct buf *out);
int query_decode(const uint8_t *bytes, size_t size, struct query *out);
bool query_renews(const uint8_t *bytes, size_t size, struct space_bytes *ret_leases); /* a QUERY_RENEW */
/* A lock or a deletion may depend on its answer, so the leader's read lease, which trusts clocks, must not serve it. */
bool query_needs_quorum(const uint8_t *bytes, size_t size);

/* A live version. */
struct name_row {
    char key[NAME_KEY_MAX + 1];
    size_t key_size;
    struct version version;
    uint64_t size;
    uint64_t modified_ms;
    struct digest digest; /* of the content, file_digest.h */
    bool is_inline;
    const uint8_t *bytes; /* inline: in the input */
    uint32_t chunk_count;
    struct chunk_ref *chunks; /* in the caller's space */
    struct attributes attributes;
};
void name_row_encode(const struct name_row *row, struct buf *out);
int name_row_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out);

/* The content of the row UPLOAD_STATE_PART (upload_internal.h). */
enum upload_phase { UPLOAD_OPEN, UPLOAD_ABORTED, UPLOAD_COMPLETED };
struct upload_state {
    enum upload_phase phase;
    uint64_t deadline_ms; /* a stamp */
    /* The request that completed it, and the result: */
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
    struct attributes attributes; /* but for the users' */
    uint64_t ended_ms;            /* QUERY_PAST_TIMES: when it was replaced or removed, since 1970; otherwise 0 */
    enum entry_kind kind;         /* a folder has only a key; ENTRY_RESUME has a key, a version and a part */
    uint32_t part;
};
/* Pages are written row by row: a page is CBOR [status, more, count, rows...]; readers walk it with a cursor so that
 * nobody needs the whole page as structs. */
struct page_reader {
    const uint8_t *bytes;
    size_t size, offset;
    uint64_t left; /* rows not yet read */
    bool more;     /* further rows exist after this page */
    int status;
};
int page_open(const uint8_t *bytes, size_t size, struct page_reader *out); /* ERR_PROTOCOL, or the status carried */
int page_list_next(struct page_reader *p, struct list_entry *out);         /* ERR_NOT_FOUND at the end */
int page_entry_next(struct page_reader *p, struct list_entry *out);

struct ref_row {
    struct digest digest;
    struct version version;
    uint32_t size;
    bool pending;
    uint64_t stamp_ms; /* when it was added */
    struct name name;
    bool coded; /* it needs no whole copies */
    uint8_t k;  /* of the chunk's mark; 0: none */
};
int page_ref_next(struct page_reader *p, struct ref_row *out);

struct outbox_row {
    uint64_t position;
    struct name name;
    struct version version;
    uint32_t chunk_count;
    struct chunk_ref *chunks; /* in the caller's space (COMMAND_CHUNKS_MAX) */
    uint64_t pinned_until_ms; /* a stamp; 0: it has no pin */
};
int page_outbox_next(struct page_reader *p, struct chunk_ref *space, struct outbox_row *out);

struct past_row {
    struct name name;
    bool over;
};
int page_past_next(struct page_reader *p, struct past_row *out);

/* What there is in one shard. */
struct bucket_count {
    uint64_t names, bytes;
    uint64_t past, past_bytes;         /* versions that are kept */
    uint64_t retained, retained_bytes; /* the part of those that versioning keeps, with its markers */
};
/* What a file adds: whether it is one more, and how many bytes. */
bool bucket_has_room(const struct bucket_settings *s, const struct bucket_count *held, bool one_more, uint64_t bytes);
struct bucket_row {
    char bucket[NAME_BUCKET_MAX + 1];
    size_t bucket_size;
    unsigned shard;
    struct bucket_settings settings;
    struct bucket_count count;
    struct bucket_record record;
    struct storage_policy storage;
};
int page_bucket_next(struct page_reader *p, struct bucket_row *out);

struct space_entry {
    char name[SPACE_NAME_MAX + 1];
    size_t name_size;
    struct space_state state;
};
int page_space_next(struct page_reader *p, struct space_entry *out);

struct lease_entry {
    struct lease_name name;
    uint64_t lasts_ms;
    uint64_t doubted_ms; /* stamp since when nobody knows of a renewal; 0: a leader does */
};
int page_lease_next(struct page_reader *p, struct lease_entry *out);

/* As it lies in the table, without the command. */
struct txn_row {
    struct txn_intent intent; /* of a decision, its part is 0 at home */
    uint64_t stamp_ms;
    bool decided;
    struct space_bytes waiting; /* of a decision; in the input */
    struct space_bytes command; /* of an intent, */
    struct space_bytes claims;  /* and what it needs for itself */
};
int page_txn_next(struct page_reader *p, struct txn_row *out);

/* QUERY_ROOT: [status, more, count, rows...] too: the settings first, then member rows. */
int page_root_settings(struct page_reader *p, struct swarm_settings *out, uint64_t *ret_epoch);
int page_member_next(struct page_reader *p, struct member *out);

/* As it lies in the table. */
struct ticket_value {
    uint8_t key[TICKET_KEY_SIZE];
    uint32_t by;         /* the member that made it */
    uint64_t made_ms;    /* since 1970, */
    uint64_t lasts_ms;   /* and for how long; what counts is */
    uint64_t expires_ms; /* by the stamps of the group */
    uint32_t uses;       /* left */
    /* These need FEATURE_REMOTE_CLIENTS, and are left out while they are zero. */
    uint8_t creator[ACCESS_KEY_SIZE]; /* the remote client that requested it */
    bool for_client;                  /* it admits remote clients with `grant`, and no node */
    struct access_grant grant;
};
/* Whether it is a client ticket and the hello proves its secret. */
bool ticket_admits_client(const struct ticket_value *ticket, const struct access_hello *hello);
struct ticket_row {
    uint8_t id[TICKET_ID_SIZE];
    struct ticket_value value;
};
int page_ticket_next(struct page_reader *p, struct ticket_row *out);

int page_fence_next(struct page_reader *p, struct fence_entry *out); /* the id lies in the input */
int page_number_next(struct page_reader *p, uint64_t *ret_number);
int page_access_next(struct page_reader *p, struct access_record *out);

#endif
