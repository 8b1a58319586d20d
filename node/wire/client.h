/*
 * The client protocol. Each frame holds one CBOR array, [kind, fields...]. A connection begins with MULTIPLEX, and
 * then carries many requests at a time (multiplex.h). The second column of a request names its response.
 */
#ifndef SHOAL_CLIENT_H
#define SHOAL_CLIENT_H

#include <stdbool.h>

#include "crypto/ticket.h"
#include "dht/members.h"
#include "dht/placement.h"
#include "dht/routes.h"
#include "node/base/corruption.h"
#include "node/base/disk_state.h"
#include "node/base/schema.h"
#include "node/wire/access.h"
#include "node/wire/attributes.h"
#include "node/wire/bucket.h"
#include "node/wire/changed.h"
#include "node/wire/facts.h"
#include "node/wire/feed.h"
#include "node/wire/frame.h"
#include "node/wire/fs.h"
#include "node/wire/listing.h"
#include "node/wire/loss.h"
#include "node/wire/multiplex.h"
#include "node/wire/pieces.h"
#include "node/wire/protocol.h"
#include "node/wire/scrubbed.h"
#include "node/wire/space.h"
#include "node/wire/telemetry.h"

#define CLIENT_NAME_MAX 1088
#define CLIENT_DATA_MAX (1024 * 1024)
#define CLIENT_SIZE_UNKNOWN UINT64_MAX
#define CLIENT_NEVER UINT64_MAX
#define CLIENT_BANDWIDTH_MIN ((uint64_t)64 * 1024)
#define CLIENT_MESSAGE_MAX 512
#define CLIENT_TEXT_MAX (256 * 1024)
#define CLIENT_METRICS_FIRST 1 /* the `series` of the first page */
#define CLIENT_LIST_MAX 500
#define CLIENT_ABANDON_MAX 128 /* members that one rescue gives up */
#define CLIENT_FIELDS_MAX 32   /* of a message */
#define CLIENT_ADDR_SIZE MEMBER_ADDR_SIZE

/*
 * X(id, response kind, description, schema...). A message that is not a request has the response NOTHING. The schema is
 * the initializer of a struct schema: FIELDS(x) and ROWS(x, most) refer to x_fields and x_schema in client_schema.c.
 * The position is the number on the wire, so add new rows at the end and never reuse one.
 */
#define CLIENT_MESSAGES(X)                                                                                             \
    X(PUT, RESULT, "followed by DATA and END; a RESULT before END is a failure, and the rest is discarded",            \
      FIELDS(put), .later = 5)                                                                                         \
    X(DATA, NOTHING, "at most 1 MiB", FIELDS(data))                                                                    \
    X(END, NOTHING, "system: replaces the summary and the details of a PUT", FIELDS(end), .later = 1)                  \
    X(GET, HEAD, "followed by DATA and END; a RESULT at any point is a failure", FIELDS(get), .later = 1)              \
    X(HEAD, NOTHING, "digest: of the whole content, for the client to verify", FIELDS(head), .later = 1)               \
    X(RM, RESULT, "", FIELDS(rm), .later = 3, .valid = rm_valid)                                                       \
    X(LS, LIST, "one page; continue with its last name as `after`. ENTRIES and LS_TIMES replace it", FIELDS(ls))       \
    X(LIST, NOTHING, "more: further names follow", FIELDS(list), ROWS(entry, CLIENT_LIST_MAX))                         \
    X(STAT, STAT_REPLY, "", FIELDS(version), .later = 2)                                                               \
    X(STAT_REPLY, NOTHING, "", FIELDS(stat_reply), .later = 1, .valid = stat_reply_valid)                              \
    X(STATUS, STATUS_REPLY, "", NO_FIELDS)                                                                             \
    X(STATUS_REPLY, NOTHING, "", FIELDS(status), ROWS(member, MEMBERS_MAX))                                            \
    X(INVITE, TEXT, "a ticket", FIELDS(invite))                                                                        \
    X(TEXT, NOTHING, "", FIELDS(text))                                                                                 \
    X(RESULT, NOTHING, "also the response to any failed request; the message of a success is a warning",               \
      FIELDS(result), .later = 1)                                                                                      \
    X(MEMBER, RESULT, "sent when the change is committed; STATUS_REPLY shows its progress", FIELDS(change),            \
      .later = 1)                                                                                                      \
    X(RETIRED_16, NOTHING, "", NO_FIELDS)                                                                              \
    X(RETIRED_17, NOTHING, "", NO_FIELDS)                                                                              \
    X(REVOKE, RESULT, "", FIELDS(revoke))                                                                              \
    X(SCRUB, RESULT, "rate: 0 is automatic, 2^64-1 is unchanged; STATUS_REPLY shows the progress", FIELDS(scrub))      \
    X(METRICS, METRICS_PAGE, "one page of the node's metrics; series: 1 at first", FIELDS(metrics), .later = 1)        \
    X(RETIRED_21, NOTHING, "", NO_FIELDS)                                                                              \
    X(RETIRED_22, NOTHING, "", NO_FIELDS)                                                                              \
    X(COPY, RESULT, "copies a file to another name; moves: also removes the old name", FIELDS(copy), .later = 2)       \
    X(RESTORE, RESULT, "restores an old version; without a version, the latest", FIELDS(restore))                      \
    X(BUCKETS, BUCKETS_REPLY, "one page, or one bucket; continue with its last name as `after`", FIELDS(buckets),      \
      .later = 1)                                                                                                      \
    X(BUCKETS_REPLY, NOTHING, "", FIELDS(list), ROWS(bucket, CLIENT_LIST_MAX))                                         \
    X(BUCKET_SET, RESULT, "changed_ms: 0 resets the bucket to the default settings", FIELDS(bucket_set))               \
    X(COMPOSE, RESULT, "like PUT, but DATA lists the files to concatenate, one name per line", FIELDS(compose),        \
      .later = 2)                                                                                                      \
    X(TRANSACT, SPACE_REPLY, "followed by DATA with the steps (space_steps_encode), and END", FIELDS(transact),        \
      .later = 1)                                                                                                      \
    X(SPACE_REPLY, NOTHING, "", FIELDS(answer), ROWS(space_row, SPACE_ROWS_MAX))                                       \
    X(KEYS, SPACE_PAGE, "one page; continue with its last key as `after`, and its revision", FIELDS(keys), .later = 1) \
    X(WATCH, CHANGES, "a stream until the client disconnects: held responses list the keys, the others list changes",  \
      FIELDS(watch))                                                                                                   \
    X(CHANGES, NOTHING, "without rows: no change up to this revision. UNAVAILABLE: the leader is unreachable",         \
      FIELDS(answer), ROWS(space_row, SPACE_ROWS_MAX))                                                                 \
    X(RENEW, RESULT, "renews a lease; EXPIRED: the lease and its keys are gone", FIELDS(renew))                        \
    X(SPACES, SPACES_REPLY, "one page; continue with its last id", FIELDS(spaces))                                     \
    X(SPACES_REPLY, NOTHING, "", FIELDS(list), ROWS(space, CLIENT_LIST_MAX))                                           \
    X(GUARD, RESULT, "refuses later writes to this name that have a lower token", FIELDS(guard))                       \
    X(SPACE_SET, RESULT, "removes: deletes the space if it is empty", FIELDS(space_set), .later = 2)                   \
    X(COMMIT, SPACE_REPLY,                                                                                             \
      "followed by DATA with the parts (client_parts_encode), and END; one response per space, then a RESULT",         \
      FIELDS(commit), .later = 1)                                                                                      \
    X(RETIRED_40, NOTHING, "", NO_FIELDS)                                                                              \
    X(RETIRED_41, NOTHING, "", NO_FIELDS)                                                                              \
    X(UPGRADE, UPGRADE_REPLY, "shows, holds, resumes or finalizes an upgrade", FIELDS(upgrade))                        \
    X(UPGRADE_REPLY, NOTHING, "the versions of the responding node, and a row for each member", FIELDS(upgrade_reply), \
      ROWS(member_versions, MEMBERS_MAX))                                                                              \
    X(LS_TIMES, TIMES_LIST, "as LS, and kept versions have the time at which they ended", FIELDS(ls))                  \
    X(TIMES_LIST, NOTHING, "as LIST; ended_ms is 0 for a current version", FIELDS(list),                               \
      ROWS(timed_entry, CLIENT_LIST_MAX))                                                                              \
    X(MULTIPLEX, RESULT, "precedes the requests of a connection (multiplex.h)", FIELDS(multiplex), .later = 1)         \
    X(OPEN, NOTHING, "begins a request and selects it", FIELDS(open), .later = 8)                                      \
    X(SELECT, NOTHING, "the following frames belong to this request", FIELDS(select))                                  \
    X(CANCEL, NOTHING, "the client abandons a request", FIELDS(select))                                                \
    X(CREDIT, NOTHING, "the receiver may send this many more bytes of a request", FIELDS(credit))                      \
    X(PING, NOTHING, "the client checks that the node is alive", FIELDS(ping), .later = 1)                             \
    X(PONG, NOTHING, "the response to PING, with its id; also sent during a remote upload", FIELDS(ping), .later = 1)  \
    X(STATUS_DETAILS, STATUS_DETAILS_REPLY, "facts that explain the last STATUS_REPLY", NO_FIELDS)                     \
    X(STATUS_DETAILS_REPLY, NOTHING, "the kinds are in facts.h; a client ignores unknown kinds",                       \
      ROWS(fact, FACTS_MAX))                                                                                           \
    X(VOUCH, RESULT, "confirms that the original of this copied data directory will never run again", NO_FIELDS)       \
    X(REPLICAS_SET, REPLICAS_REPLY, "changes the replica count; STATUS_DETAILS shows the progress",                    \
      FIELDS(replicas_set))                                                                                            \
    X(REPLICAS_REPLY, NOTHING, "the previous count, and estimates for the whole swarm", FIELDS(forecast))              \
    X(PEER_PATHS, PEER_PATHS_REPLY, "one page; continue with its last node as `after`", FIELDS(peers))                 \
    X(PEER_PATHS_REPLY, NOTHING, "the connection to each member; path: 0 none, 1 direct, 2 callback, 3 relayed",       \
      FIELDS(list), ROWS(peer_path, CLIENT_LIST_MAX))                                                                  \
    X(ACCESS, NOTHING, "admits or disconnects a remote client, and lists members (access.h)", FIELDS(access),          \
      ROWS(access_node, ACCESS_NODES_MAX))                                                                             \
    X(INVITE_CLIENT, TEXT, "a ticket for a remote client", FIELDS(grant))                                              \
    X(INVITES, INVITES_REPLY, "one page of tickets; continue with its last id", FIELDS(tickets))                       \
    X(INVITES_REPLY, NOTHING, "over: the ticket can no longer be used", FIELDS(list),                                  \
      ROWS(granting_ticket, CLIENT_LIST_MAX))                                                                          \
    X(RECORDS, RECORDS_REPLY, "one page of remote clients; continue with its last key", FIELDS(records), .later = 1)   \
    X(RECORDS_REPLY, NOTHING, "", FIELDS(list), ROWS(access_record, ACCESS_PAGE_MAX))                                  \
    X(REVOKE_CLIENT, RESULT, "revokes a remote client by name", FIELDS(revoke_client))                                 \
    X(LOGOUT, RESULT, "revokes the remote client that sends it", NO_FIELDS)                                            \
    X(SPACES_CURRENT, SPACES_REPLY, "as SPACES, but read from the leaders, so that no new space is missing",           \
      FIELDS(spaces))                                                                                                  \
    X(FENCES, FENCES_REPLY, "one page of the fences of all names; continue with its last id", FIELDS(fences))          \
    X(FENCES_REPLY, NOTHING, "", FIELDS(list), ROWS(fence_entry, CLIENT_LIST_MAX))                                     \
    X(FENCE_LOAD, RESULT, "as GUARD, for the name with this id from FENCES_REPLY", FIELDS(fence_load))                 \
    X(ERA, ERA_REPLY, "raises the era of every arc to at least this one; 0 only reads", FIELDS(era))                   \
    X(ERA_REPLY, NOTHING, "the highest era of any arc", FIELDS(era_reply))                                             \
    X(UPDATE, RESULT, "changes the attributes or the lock of a version in place", FIELDS(update))                      \
    X(BUCKET_CHANGE, RESULT, "creates, updates or deletes the record of a bucket", FIELDS(bucket_change), .later = 4)  \
    X(ENTRIES, ENTRIES_REPLY, "one page of a listing (listing.h); continue with its last key, version and part",       \
      FIELDS(entries), .later = 1, .valid = entries_valid)                                                             \
    X(ENTRIES_REPLY, NOTHING, "kind: 0 current, 1 old, 2 folder", FIELDS(list), ROWS(listed, LISTING_PAGE_MAX))        \
    X(COMPOSE_PIECES, RESULT, "like COMPOSE, with pieces (pieces.h); upload: stores that part, or completes it",       \
      FIELDS(pieces))                                                                                                  \
    X(UPLOAD_BEGIN, RESULT, "begins a multipart upload; the version of the RESULT is its id", FIELDS(upload_begin))    \
    X(UPLOAD_ABORT, RESULT, "", FIELDS(upload_abort))                                                                  \
    X(LAYOUT, LAYOUT_REPLY, "as GET, but returns the lists of chunks above the byte at `offset`", FIELDS(layout))      \
    X(LAYOUT_REPLY, NOTHING, "a path of file_layout.h, with which a client verifies a composed file", FIELDS(data))    \
    X(ATTEST, TEXT, "an attestation of the caller (crypto/attestation.h)", FIELDS(attest))                             \
    X(VERIFY, TEXT, "the same attestation, if a member has signed it for this purpose and it has not expired",         \
      FIELDS(verify))                                                                                                  \
    X(WHOAMI, RECORDS_REPLY, "the key, the name and the rights with which the node serves this connection", NO_FIELDS) \
    X(ARCS, ARCS_REPLY, "one page of the ring, from the arc `first` on", FIELDS(arcs))                                 \
    X(ARCS_REPLY, NOTHING, "", FIELDS(list), ROWS(arc_view, TELEMETRY_ARCS_MAX))                                       \
    X(ACTIVITY, ACTIVITY_REPLY, "the counters of any member, and its events since an earlier response",                \
      FIELDS(activity))                                                                                                \
    X(ACTIVITY_REPLY, NOTHING, "", FIELDS(activity_reply), ROWS(activity_event, TELEMETRY_EVENTS_MAX))                 \
    X(NODE_METRICS, METRICS_PAGE, "as METRICS, for any member", FIELDS(node_metrics), .later = 1)                      \
    X(BUCKET_STORAGE, BUCKET_STORAGE_REPLY, "reads the storage policy of a bucket", FIELDS(bucket_storage))            \
    X(BUCKET_STORAGE_REPLY, NOTHING, "class: 0 replicated, 1 coded; compression: 0 none, 1 zstd",                      \
      FIELDS(storage_reply))                                                                                           \
    X(BUCKET_STORAGE_SET, RESULT, "", FIELDS(storage_set))                                                             \
    X(CHUNK, NOTHING, "in a GET: the following DATA of this size is unverified, and has this digest (multiplex.h)",    \
      FIELDS(chunk))                                                                                                   \
    X(STORED_SIZE, STORED_SIZE_REPLY, "the bytes that a version takes on the disks of its replicas",                   \
      FIELDS(stored_size))                                                                                             \
    X(STORED_SIZE_REPLY, NOTHING, "partial: a replica did not respond", FIELDS(stored_reply))                          \
    X(LOST, LOST_REPLY, "one page of the references to any member's lost chunks; continue after its last row",         \
      FIELDS(lost))                                                                                                    \
    X(LOST_REPLY, NOTHING, "incomplete: the member has more lost chunks than it can track", FIELDS(lost_reply),        \
      ROWS(lost_row, LOST_ROWS_MAX))                                                                                   \
    X(FEED, FEED_REPLY, "action: 0 reads a page, 1 trims, 2 starts, 3 stops the feed of a bucket (feed.h)",            \
      FIELDS(feed), .later = 1)                                                                                        \
    X(FEED_REPLY, NOTHING, "blank except after a read", FIELDS(feed_reply), ROWS(feed_change, FEED_PAGE_MAX))          \
    X(FS_QUERY, FS_REPLY, "a query, FS_READ or FS_POLL in a bucket with the layout fs (fs.h)", FIELDS(fs), .later = 2) \
    X(FS_CHANGE, FS_REPLY, "a change or FS_RENEW; followed by DATA with its `data`, and END", FIELDS(fs), .later = 2)  \
    X(FS_STORE, FS_REPLY, "stores a block as a chunk; followed by DATA with its patches, and END", FIELDS(fs),         \
      .later = 2)                                                                                                      \
    X(FS_REPLY, NOTHING, "", FIELDS(fs_reply))                                                                         \
    X(BUCKET_KEY, BUCKET_KEY_REPLY, "reads the id of a bucket's key; partition 16: from all", FIELDS(bucket_key))      \
    X(BUCKET_KEY_REPLY, NOTHING, "zeros: the bucket has no key. sse: 0 off, 1 default, 2 required", FIELDS(key_reply), \
      .later = 2)                                                                                                      \
    X(OFFER, RESULT, "size: that of the chunk if a PUT may skip it (offer.h), or else 0", FIELDS(offer))               \
    X(BANDWIDTH, BANDWIDTH_REPLY, "the node's limits in bytes per second; 0 is none, 2^64-1 is unchanged",             \
      FIELDS(bandwidth))                                                                                               \
    X(BANDWIDTH_REPLY, NOTHING, "", FIELDS(bandwidth))                                                                 \
    X(SET_CLIENT, RESULT, "replaces the rights of a remote client", FIELDS(set_client))                                \
    X(SHARED_DATA, NOTHING, "as DATA, with the content in a slot of shared memory (multiplex.h)", FIELDS(shared_data)) \
    X(FREE_SLOTS, NOTHING, "the node may write to the slots in this mask", FIELDS(free_slots))                         \
    X(STALE_AGE, NOTHING, "the next response is from a state of at most this age; 2^64-1: unknown", FIELDS(stale_age)) \
    X(CHANGED, CHANGED_REPLY, "the names that have changed since a cursor (changed.h)", FIELDS(changed), .later = 1)   \
    X(CHANGED_REPLY, NOTHING, "lost: list everything again", FIELDS(changed_reply))                                    \
    X(SPACE_PAGE, NOTHING, "continue after its cursor", FIELDS(space_page), ROWS(space_row, SPACE_ROWS_MAX))           \
    X(SPACE_CHANGES, SPACE_PAGE, "one page of the changes after a revision", FIELDS(space_changes), .later = 2)        \
    X(LEASE, SPACE_PAGE, "the time that a lease has left; counts: without its keys", FIELDS(lease))                    \
    X(SPACE_STAT, SPACES_REPLY, "one space, read from the leader", FIELDS(space_stat))                                 \
    X(SPACE_COMPACT, RESULT, "drops the changes up to a revision", FIELDS(space_compact))                              \
    X(ABANDON, TEXT, "gives up members, and rescues the groups that they leave without a quorum", FIELDS(abandon))     \
    X(CHUNK_RETURN, RESULT, "supplies a lost chunk; DATA holds the chunk, or `shards` of its shards",                  \
      FIELDS(chunk_return))                                                                                            \
    X(PRIORITY, PRIORITY_REPLY, "the node's work that goes first; 0: unchanged, 1: clients, 2: background",            \
      FIELDS(priority))                                                                                                \
    X(PRIORITY_REPLY, NOTHING, "", FIELDS(priority))                                                                   \
    X(SPACE_RAISE, RESULT, "later revisions of the space's arc exceed 2^40", FIELDS(space_stat))                       \
    X(SPACE_TERM, SPACE_TERM_REPLY, "the Raft term of the space's group, as far as the node knows",                    \
      FIELDS(space_stat))                                                                                              \
    X(SPACE_TERM_REPLY, NOTHING, "0: unknown", FIELDS(term))                                                           \
    X(YIELD, RESULT, "makes this side read-only, so that another history of the swarm continues", FIELDS(yield))       \
    X(LOSSES, LOSSES_REPLY, "a page of the record of loss (loss.h), or the pending events of a bucket",                \
      FIELDS(losses))                                                                                                  \
    X(LOSSES_REPLY, NOTHING, "", FIELDS(losses_reply))                                                                 \
    X(LOSS_ACCEPT, RESULT, "accepts all pending losses", NO_FIELDS)                                                    \
    X(BOOKMARK, BOOKMARK_REPLY, "action: 0 checks a bookmark, 1 also moves it, 2 reports a rollback",                  \
      FIELDS(bookmark))                                                                                                \
    X(BOOKMARK_REPLY, NOTHING, "", FIELDS(bookmark_reply))                                                             \
    X(STOP_WATCH, STOP_NOTICE, "while it is open, a stopping node still serves the connection (multiplex.h)",          \
      NO_FIELDS)                                                                                                       \
    X(STOP_NOTICE, NOTHING, "sent at once, and again when the node begins to stop", FIELDS(stop_notice))               \
    X(SWARM_ID, SWARM_ID_REPLY, "only before MULTIPLEX, which may follow without a wait", NO_FIELDS)                   \
    X(SWARM_ID_REPLY, NOTHING, "", FIELDS(swarm_id))                                                                   \
    X(PUT_OUTCOME, RESULT, "retries a PUT without its content: succeeds only if an earlier attempt has", FIELDS(put))  \
    X(CHUNK_USED, RESULT, "NOT_FOUND unless a version references the chunk", FIELDS(chunk_used))                       \
    X(CHUNK_FIND, CHUNK_FOUND, "reads a chunk, even without a reference; DATA holds `shards` further shards",          \
      FIELDS(chunk_find))                                                                                              \
    X(CHUNK_FOUND, NOTHING, "the chunk with its header", FIELDS(chunk_found))                                          \
    X(METRICS_PAGE, NOTHING, "in the Prometheus text format; continue with `next` as `series`, unless it is 0",        \
      FIELDS(metrics_page))                                                                                            \
    X(HEALTH, RESULT, "the node responds at once, with a warning if the swarm has a lasting problem", NO_FIELDS)       \
    X(JOB_OWNER, RECORDS_REPLY, "for an agent of this pool: the present rights of a client; no row if it has none",    \
      FIELDS(job_owner))

enum client_kind {
#define CLIENT_KIND_ENUM(id, ...) CLIENT_##id,
    CLIENT_MESSAGES(CLIENT_KIND_ENUM)
#undef CLIENT_KIND_ENUM
        CLIENT_KINDS,
    CLIENT_NOTHING = CLIENT_KINDS
};

enum client_condition { CLIENT_ANY, CLIENT_ABSENT, CLIENT_MATCH };

enum client_priority { CLIENT_PRIORITY_SAME, CLIENT_PRIORITY_CLIENTS, CLIENT_PRIORITY_BACKGROUND, CLIENT_PRIORITIES };

enum client_removal {
    CLIENT_RM_KEPT,    /* keep the old version as the bucket's settings specify */
    CLIENT_RM_NOW,     /* also remove all old versions of the name */
    CLIENT_RM_VERSION, /* remove the old version `match` */
    CLIENT_REMOVALS
};

enum client_action {
    CLIENT_DRAIN,         /* move the member's data away, then remove it */
    CLIENT_DRAIN_STOP,    /* cancel a drain */
    CLIENT_DISMISS,       /* remove the member at once, abandoning its data */
    CLIENT_MAY_STOP,      /* dry run: can its node be stopped for a while? */
    CLIENT_MAY_DRAIN,     /* dry run: would DRAIN succeed? */
    CLIENT_SET,           /* change the member's settings */
    CLIENT_MAY_DISMISS,   /* dry run: would DISMISS succeed? */
    CLIENT_MAY_STOP_HOST, /* as MAY_STOP, for all members of its host together */
    CLIENT_MAY_STOP_ZONE, /* the same for its zone */
    CLIENT_ACTIONS
};

enum client_upgrade_action {
    CLIENT_UPGRADE_SHOW,
    CLIENT_UPGRADE_HOLD,
    CLIENT_UPGRADE_RESUME,
    CLIENT_UPGRADE_FINALIZE,
    CLIENT_UPGRADE_ACTIONS
};

struct client_member_versions {
    uint32_t node;
    char name[MEMBER_NAME_SIZE];
    bool reachable;
    struct node_versions versions; /* all 0 when it is unreachable */
};

struct client_text { /* not terminated */
    const char *bytes;
    size_t size;
};

struct client_member {
    uint32_t node;
    char name[MEMBER_NAME_SIZE]; /* "": none yet */
    uint8_t id[32];
    char addr[MEMBER_ADDR_SIZE];
    char zone[MEMBER_ZONE_SIZE];
    uint8_t state; /* enum member_state */
    bool alive;
    enum disk_state disk;
    uint64_t capacity, used;
    uint32_t leaders;  /* arcs led */
    uint32_t replicas; /* groups with a replica on it, including the root, as known to the responding node */
    int64_t clock_ms;  /* how far its clock is ahead of the majority's; 0 if unreachable */
    bool clock_off;    /* its clock is too far off to be used */
    struct corruption_tally damage; /* of all kinds since its start; 0 if unreachable */
    struct scrubbed scrub;          /* 0 if unreachable */
    uint64_t silent_ms;             /* time since the last contact or the responding node's start; 0 if alive */
    uint64_t away_ms;               /* remaining maintenance time, or 0 */
    uint64_t out_ms;                /* least time until it is marked out; CLIENT_NEVER: no timeout is running */
    enum member_role role;          /* not on the wire: a client takes it from the facts */
};

/* The effect of a change of the replica count. */
struct client_replicas_forecast {
    uint32_t count_before;
    uint32_t host_limit;                /* the most replicas of an arc that one host will have */
    uint64_t bytes_before, bytes_after; /* used by all nodes together */
};

enum client_way { CLIENT_AWAY, CLIENT_DIALLED, CLIENT_CONNECTED, CLIENT_APART, CLIENT_WAYS };
enum client_path { CLIENT_PATH_NONE, CLIENT_PATH_DIRECT, CLIENT_PATH_CALLBACK, CLIENT_PATH_RELAYED, CLIENT_PATHS };

struct client_peer {
    uint32_t node;
    char name[MEMBER_NAME_SIZE];
    uint8_t way;                     /* enum client_way: the responding node's connection to it */
    bool heard;                      /* the responding node receives messages from it */
    uint64_t silent_ms;              /* time since its last message, or CLIENT_NEVER */
    char tried[CLIENT_ADDR_SIZE];    /* the last address dialled, or "" */
    char listed[CLIENT_ADDR_SIZE];   /* its address in the member table */
    char said[CLIENT_ADDR_SIZE];     /* the last address that it announced, or "" */
    char known[4][CLIENT_ADDR_SIZE]; /* addresses to try, likeliest first; "" ends the list */
    uint8_t path;                    /* enum client_path; NONE unless it is connected */
    uint32_t relay;                  /* the relaying member, or 0 */
};

struct client_message {
    enum client_kind kind;
    union {
        struct {
            struct client_text name;
            uint8_t condition; /* enum client_condition */
            uint8_t match[16];
            uint64_t size;                /* PUT: CLIENT_SIZE_UNKNOWN when it is not known ahead */
            struct attributes attributes; /* PUT, COMPOSE */
            uint8_t removal;              /* RM: enum client_removal */
            struct fence fence;           /* PUT, RM, GUARD */
            bool as_object;               /* PUT, RM, COMPOSE: see node/machine/files/OBJECTS.md */
            uint8_t version[16];          /* RM: removes only this one, current or not */
            bool bypass_governance;       /* RM */
            struct upload_ref upload;     /* PUT, COMPOSE_PIECES, UPLOAD_ABORT */
            bool offered;                 /* PUT: its body is a series of records (offer.h) */
            bool protects_sse;            /* PUT: it fails if it would replace an SSE object (multiplex.h) */
            struct digest digest;         /* OFFER */
        } put;                            /* PUT, RM, COMPOSE; GUARD: name */
        struct {
            struct system_part system;
        } end;
        struct {
            struct client_text name;
            uint8_t version[16]; /* zeros: the current one */
            bool as_object;
            struct attributes_update change;
        } update;
        struct {
            const uint8_t *bytes;
            size_t size; /* <= CLIENT_DATA_MAX; a PUT normally sends full blocks, but need not */
        } data;
        struct {
            uint8_t digest[32]; /* of the chunk's header and content */
            uint32_t size;      /* of the content */
        } chunk;
        struct {
            uint32_t slot, size; /* SHARED_DATA */
            uint32_t slots;      /* FREE_SLOTS */
        } shared;
        struct {
            struct client_text name;
            uint64_t offset, length;  /* length CLIENT_SIZE_UNKNOWN: to the end */
            uint8_t version[16];      /* zeros: the current version */
            bool if_gone;             /* RESTORE: only if the name has no current version */
            bool as_object;           /* GET, STAT */
            struct upload_ref upload; /* STAT */
        } get;                        /* GET; STAT, RESTORE: name and version */
        struct {
            uint64_t size; /* of the whole file */
            uint64_t modified_ms;
            uint8_t version[16];
            uint8_t digest[32]; /* of the whole content, for the client to verify (file_digest.h) */
            bool composed;      /* the digest covers the chunk tree, not just the bytes (file_layout.h) */
            struct attributes attributes;
        } head;
        struct {
            struct client_text prefix, after; /* names as users write them */
            uint32_t limit;
            bool past;                 /* list the old versions */
            uint8_t after_version[16]; /* with `past`: continue after this version of `after` */
            /* ENTRIES, whose `after` is a key, and whose prefix for LISTING_PARTS is a name: */
            enum listing_scope scope;
            struct key_bytes delimiter;
            uint32_t after_part;
            bool contents; /* with LISTING_FILES: of small files */
            /* CHANGED, which otherwise has only a prefix: */
            struct space_bytes cursor;
            uint32_t wait_ms; /* for the first change */
        } ls;
        struct {
            struct space_bytes cursor;
            struct changed_rows rows;
        } changed;
        struct {
            struct client_text bucket; /* BUCKETS: list after this one, or only this one if `one` */
            bool one;
            struct bucket_settings settings; /* BUCKET_SET */
            bool record_only;                /* BUCKETS of one: reads a single partition, and no counts */
            struct bucket_change change;     /* BUCKET_CHANGE; BUCKET_KEY_REPLY: kind */
            uint8_t partition;               /* BUCKET_KEY */
            struct storage_policy storage;   /* BUCKET_STORAGE_REPLY, BUCKET_STORAGE_SET */
            struct client_loss_request {
                struct loss_cursor cursor; /* LOSSES, as is the next */
                uint8_t last_kind;         /* enum loss_kind */
                struct bookmark bookmark;  /* BOOKMARK, as is the next */
                uint8_t action;            /* enum bookmark_action */
            } loss;
        } bucket;
        struct loss_page losses;
        struct {
            struct bookmark next;
            bool is_rolled_back;
        } bookmark;
        struct {
            struct client_text from, to;
            bool moves;
            uint8_t condition; /* enum client_condition for the new name; not MATCH */
            struct fence fence;
            uint8_t version[16];     /* with a seal: the version that the source must have */
            struct space_bytes seal; /* in an encrypted bucket: replaces the summary */
        } copy;
        struct {
            bool more;
            bool incomplete; /* LOST_REPLY */
        } list;              /* LIST, INVITES_REPLY, PEER_PATHS_REPLY */
        struct {
            struct client_text name;
            uint64_t size, modified_ms;
            uint8_t version[16];
            uint8_t digest[32]; /* as in HEAD */
            bool composed;
            struct attributes attributes;
            uint32_t chunks; /* a lower bound for a large composed file */
            bool is_inline;
            uint32_t arc;
            uint32_t leader;       /* node, 0 unknown */
            uint8_t replica_count; /* of the name's group */
            uint32_t replicas[ROUTE_NODES_MAX];
            uint8_t chunk_replicas_min; /* fewest voters of any chunk's group; = replica_count when inline */
        } stat_reply;
        struct {
            uint8_t swarm[32];
            uint32_t self; /* number of the responding node */
            uint64_t epoch;
            uint32_t replicas;
            uint32_t arcs_total, arcs_healthy, arcs_under, arcs_leaderless;
            uint64_t clocks_differ_ms; /* spread of the clocks if no majority agrees; else 0 */
            struct corruption_tally damage[CORRUPTION_KINDS_COUNT]; /* of the responding node, since its start */
            uint64_t leaderless_ms; /* how long some arc has had no leader; 0: all have one */
            /*
             * copies[k] is the number of arcs with k readable replicas, as known to the responding node. The last
             * element also counts those with more.
             */
            uint32_t copies[PLACEMENT_REPLICAS_MAX + 1];
            uint8_t copies_count;
        } status_reply;
        struct {
            uint64_t expires_ms; /* from now */
            uint32_t uses;
        } invite;
        struct {
            uint8_t action;                  /* enum client_action */
            uint32_t node;                   /* 0: the node that receives the request */
            bool force;                      /* DISMISS: even if it is alive, or has the only copy of some data */
            bool keep_tickets;               /* DISMISS: the tickets that it issued stay valid */
            struct member_settings settings; /* SET */
        } member;
        struct {
            bool from_start;
            uint8_t id[TICKET_ID_SIZE]; /* INVITES: strictly after it; REVOKE: this one */
        } tickets;
        struct {
            uint32_t after;
        } peers;
        struct {
            bool now;            /* start a pass now */
            uint64_t rate_bytes; /* per second; 0: automatic; CLIENT_SIZE_UNKNOWN: unchanged */
        } scrub;
        struct client_bandwidth {
            uint64_t upload, background;
        } bandwidth;
        enum client_priority priority;
        struct {
            struct space_text name;
            struct space_keys keys;  /* KEYS, WATCH, SPACE_CHANGES */
            struct space_text after; /* KEYS: strictly after this one */
            uint64_t revision;       /* KEYS: read at this revision, 0: now; WATCH: start after it, 0: list first */
            uint64_t incarnation;    /* WATCH: the space incarnation of `revision`; 0: any */
            uint32_t limit;          /* KEYS */
            bool stale;              /* KEYS, SPACE_CHANGES: the node's own replica may respond */
            struct space_options options; /* KEYS, SPACE_CHANGES, LEASE */
            uint64_t lease;               /* RENEW, LEASE */
            uint64_t bytes_max;           /* SPACE_SET, as are the next three; see struct space_set */
            bool removes, trims;
            struct space_history history;
            uint64_t once;     /* TRANSACT: idempotency key; a retry within a day returns the first result; 0: none */
            bool large;        /* TRANSACT: see SPACE_LARGE_STEPS_MAX */
            uint32_t position; /* SPACE_CHANGES: see struct space_summary */
            uint8_t owner[ACCESS_KEY_SIZE]; /* JOB_OWNER */
        } space;
        struct space_response answer; /* SPACE_REPLY, CHANGES, SPACE_PAGE */
        struct client_after {
            bool from_start;
            struct digest id; /* strictly after it */
        } spaces;
        struct {
            struct node_versions node;
        } versions; /* UPGRADE_REPLY */
        struct {
            uint8_t action; /* enum client_upgrade_action */
        } upgrade;
        struct {
            uint32_t count;
            bool dry_run;
        } replicas_set;
        struct client_abandon {
            bool confirms; /* otherwise a dry run, in which no nodes stand for all that are unreachable */
            uint32_t count;
            uint32_t nodes[CLIENT_ABANDON_MAX];
        } abandon;
        struct {
            bool cancels;
        } yield;
        struct {
            struct lost_cursor chunk;
            uint8_t shards;
        } chunk_return;
        struct client_replicas_forecast forecast; /* REPLICAS_REPLY */
        struct {
            uint8_t session[MULTIPLEX_SESSION_SIZE]; /* random; the same on all connections of a client */
            /*
             * Unless it is zeros, an admin's connection acts for the client with this key. It has that client's rights,
             * and closes when that client loses its access.
             */
            uint8_t acts_for[ACCESS_KEY_SIZE];
        } multiplex;
        struct {
            struct digest purpose;
            uint64_t lifetime_ms;    /* ATTEST */
            struct client_text text; /* VERIFY */
        } attestation;
        struct {
            uint32_t first;
        } arcs;
        struct {
            uint32_t node;
            uint64_t started_ms, after_event; /* ACTIVITY: of the previous response */
            struct lost_cursor after;         /* LOST */
            uint32_t series;                  /* METRICS, NODE_METRICS */
        } telemetry;                          /* ACTIVITY, METRICS, NODE_METRICS, LOST */
        struct client_metrics_page {
            struct client_text text; /* at most CLIENT_TEXT_MAX */
            uint32_t next;
            uint32_t node;
            uint64_t started_ms;
        } metrics_page;
        struct activity activity;
        struct {
            int status; /* not 0: the connection ends, and `message` gives the reason */
            struct client_text message;
            struct client_text name;
            uint8_t access; /* enum access_class */
            struct client_text prefixes;
            uint64_t expires_ms; /* since 1970; 0: never */
        } access;
        struct {
            uint64_t expires_ms; /* of the ticket, from now */
            uint32_t uses;
            struct client_text name; /* as in struct access_grant */
            uint8_t access;
            struct client_text prefixes;
            uint64_t lifetime_ms;
        } grant; /* INVITE_CLIENT; REVOKE_CLIENT: name; SET_CLIENT: name, access, prefixes */
        struct {
            bool from_start;
            uint8_t key[ACCESS_KEY_SIZE]; /* strictly after it */
            bool with_times;              /* always set; the rows have `connected_ms` */
        } records;
        struct fence_entry fence; /* FENCE_LOAD; FENCES: strictly after its id, which is empty at first */
        struct {
            uint32_t number;
            uint8_t swarm[32]; /* ERA_REPLY */
        } era;
        uint64_t term;
        struct {
            uint64_t bytes;
            bool partial;
        } stored;
        struct feed_request feed;
        struct feed_state feed_state;
        struct {
            struct client_text bucket;
            struct fs_request request; /* without `data` */
        } fs;
        struct fs_response fs_response;
        bool is_stopping; /* STOP_NOTICE */
        uint8_t swarm_id[SWARM_ID_SIZE];
        struct multiplex_open open;
        struct {
            uint64_t age_ms;
        } stale;
        struct {
            bool has_sse; /* A part has a record. */
        } commit;
        struct {
            uint64_t id;
            uint64_t bytes;      /* CREDIT */
        } control;               /* SELECT, CANCEL, CREDIT */
        struct client_text text; /* at most CLIENT_TEXT_MAX */
        struct {
            int status;                 /* of errors.h */
            struct client_text message; /* one line for the user; "" if status is 0 */
            uint8_t version[16];
            uint64_t size, modified_ms;
            uint64_t before; /* PUT: bytes that were already stored (deduplicated) */
            uint8_t flags;   /* with as_object: those of the version's system part */
            uint64_t sent;   /* PUT: content that the client has sent in all attempts; it is not on the wire */
        } result;
    } u;
};

struct client_entry {
    struct client_text name;
    uint64_t size, modified_ms;
    uint8_t version[16];
    uint8_t digest[32];
    struct attributes attributes; /* without the user metadata */
    uint64_t ended_ms;            /* TIMES_LIST only: when an old version was replaced or removed, since 1970 */
    bool is_history;              /* likewise: it has the automatic time of history */
    enum entry_kind kind;         /* ENTRIES_REPLY only, as are the next */
    uint32_t part;
    bool has_content; /* the attributes are then complete too */
    const uint8_t *content;
    size_t content_size;
};

struct client_bucket {
    struct client_text name;
    struct bucket_settings settings;
    uint64_t names, bytes;
    uint64_t past, past_bytes; /* number and size of the old versions */
    struct bucket_record record;
    uint64_t retained; /* those of `past` that versioning keeps */
    /* The swarm's automatic retention, for a client with SOCKET_HISTORY: */
    bool drops_undo;     /* space is too low for the hour of a program's version */
    bool has_history;    /* the swarm has FEATURE_HISTORY */
    uint64_t history_ms; /* its present time */
};

struct client_space {
    struct digest id;
    struct space_text name;
    struct space_state state; /* without `compacted` */
    uint32_t watchers;        /* on the responding node */
};

/* One part of a COMMIT: an action on one space or one file. All parts are applied atomically. */
enum client_part_kind {
    CLIENT_PART_SPACE,  /* `bytes` holds the steps, without ELSE; a failed IF aborts the commit */
    CLIENT_PART_CHECK,  /* only checks the condition on the file */
    CLIENT_PART_PUT,    /* stores `bytes` as an inline file */
    CLIENT_PART_REMOVE, /* removes the file; the condition must not be ABSENT */
    CLIENT_PART_KINDS
};
struct client_part {
    uint8_t kind;
    struct client_text name;
    uint8_t condition; /* enum client_condition */
    uint8_t match[16];
    struct space_bytes bytes;
    struct space_bytes summary, details; /* the S3 record of a PUT with server-side encryption; otherwise empty */
};
#define CLIENT_PARTS_MAX 128
void client_parts_encode(const struct client_part *parts, uint32_t count, struct buf *out);
int client_parts_decode(struct space_bytes encoded, struct client_part out[CLIENT_PARTS_MAX], uint32_t *ret_count);

struct client_ticket {
    uint8_t id[TICKET_ID_SIZE];
    uint32_t by;                    /* the member that issued it */
    char by_name[MEMBER_NAME_SIZE]; /* that member's name */
    uint64_t made_ms, expires_ms;   /* since 1970; the swarm's own time decides the expiry */
    uint32_t uses;                  /* remaining */
    bool over;                      /* it can no longer be used, as far as this node knows */
    bool for_client;                /* it then has a `grant` */
    struct access_grant grant;
};

/*
 * Appends a whole frame. Kinds with rows need client_encode_rows(). The row types include struct client_entry for LIST,
 * client_ticket for INVITES_REPLY, client_member for STATUS_REPLY, client_peer for PEER_PATHS_REPLY, client_bucket for
 * BUCKETS_REPLY, space_row for SPACE_REPLY and CHANGES, client_space for SPACES_REPLY, and client_member_versions for
 * UPGRADE_REPLY.
 */
void client_encode(const struct client_message *m, struct buf *out);
/* A DATA frame without its `size` bytes of content, which the caller sends next. */
void client_encode_data_head(size_t size, struct buf *out);
void client_encode_rows(const struct client_message *m, const void *rows, uint32_t count, struct buf *out);
/*
 * Returns 0 or ERR_PROTOCOL. Texts and bytes point into the frame. ret_rows, unless NULL, is set for kinds with rows.
 */
int client_decode(const uint8_t *frame, size_t size, struct client_message *out, struct rows_reader *ret_rows);
/* Whether the frame begins like a request of a later release: its kind is unknown, or it has additional fields. */
bool client_frame_is_newer(const uint8_t *frame, size_t size);
struct client_text client_text_of(const char *text);

const struct schema *client_schema(enum client_kind kind);
const char *client_kind_name(enum client_kind kind);
enum client_kind client_response_kind(enum client_kind request); /* NOTHING if it is not a request */
/* Whether a node applies this request at most once for each key (multiplex.h). */
bool client_kind_is_keyed(enum client_kind kind);
bool client_request_is_keyed(const struct client_message *m); /* also a COPY that is not a move */

#endif
