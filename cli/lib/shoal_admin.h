/* libshoal: backup support and administration. Include shoal.h, which has the conventions. */
#ifndef LIBSHOAL_ADMIN_H
#define LIBSHOAL_ADMIN_H

#include "shoal_files.h"
#include "shoal_spaces.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- backup and restore ----------------------------------------------------------------------------------------- */

/* As shoal_space_list, which may miss the newest spaces. This one misses none, but needs a quorum of every arc. */
struct shoal_op *shoal_space_list_current(struct shoal *s);

struct shoal_fence {   /* its layout never changes */
    const uint8_t *id; /* opaque; it identifies the guarded name in any swarm */
    size_t id_size;
    struct shoal_digest lock;
    uint64_t token;
};
/* Lists the fences of all names, with or without a file. These and the following requests need admin access. */
struct shoal_op *shoal_fence_list(struct shoal *s);
int shoal_fence_next(struct shoal_op *op, const struct shoal_fence **ret_fence);     /* or SHOAL_DONE */
struct shoal_op *shoal_fence_load(struct shoal *s, const struct shoal_fence *fence); /* as shoal_guard */

/* The era is the high part of revisions and tokens. Those of an era lie above SHOAL_ERA_START of it. */
#define SHOAL_ERA_START(era) ((uint64_t)(era) << 40)
/* Raises the swarm's era to `at_least`, which may be 0. shoal_era_result returns the era and the swarm's id. */
struct shoal_op *shoal_era(struct shoal *s, uint32_t at_least);
int shoal_era_result(struct shoal_op *op, uint32_t *ret_era, struct shoal_digest *ret_swarm);

/* ---- administration --------------------------------------------------------------------------------------------- */

enum shoal_health { SHOAL_HEALTHY, SHOAL_DEGRADED, SHOAL_UNAVAILABLE };
const char *shoal_health_name(int health); /* "ok", "degraded" or "unavailable" */
/* The node responds from memory, to any client. If the swarm has not been healthy for 15 minutes, shoal_op_warning then
 * has a line for the user. */
struct shoal_op *shoal_health_check(struct shoal *s);
enum shoal_node_state { SHOAL_NODE_JOINING, SHOAL_NODE_UP, SHOAL_NODE_DRAINING, SHOAL_NODE_OUT, SHOAL_NODE_GONE };

struct shoal_reason { /* its layout never changes */
    const char *name; /* one word, as in 'shoal status --json' */
    int health;       /* SHOAL_HEALTHY: only a note */
    const char *text, *remedy;
};
struct shoal_corruption { /* its layout never changes */
    const char *kind;
    uint64_t found, repaired;
};
#define SHOAL_USABLE_UNKNOWN UINT64_MAX /* without `with_health`, or from an unreachable node */
struct shoal_node {
    uint32_t number;
    uint8_t id[32];
    const char *name, *address, *zone;
    const char *host; /* NULL if unknown, and without `with_health` */
    int state;
    const char *state_name;
    bool reachable;
    uint64_t capacity;
    uint32_t leaders, replicas;            /* the arcs that it leads, and the groups that it serves */
    uint64_t maintenance_ms;               /* that remain; 0: it is not in maintenance */
    uint64_t unreachable_ms, out_after_ms; /* so far; until others rebuild its replicas, or SHOAL_FOREVER */
    /* While it is reachable: */
    const char *disk; /* "works", "full", "hung" or "lost" */
    uint64_t used;
    int64_t clock_offset_ms; /* ahead of the majority */
    bool clock_ignored;
    uint64_t corruption_found, corruption_repaired; /* since it started */
    bool scrubbing;
    uint32_t scrub_permille;
    uint64_t scrub_rows, scrub_chunks, scrub_corrupt; /* of the current pass, or else of the last one */
    uint64_t scrubbed_ms;                             /* the end of the last pass, since 1970; 0: none */
    uint64_t usable;  /* the bytes of file data that still fit on it, or SHOAL_USABLE_UNKNOWN */
    const char *role; /* "steady", "part-time" or "witness"; NULL without `with_health` */
    bool is_needed;   /* the swarm would not survive its loss */
    /* The file system of its logs and names, in bytes. Both are 0 if that is unknown, or also holds its chunks. */
    uint64_t metadata_size, metadata_free;
};
struct shoal_swarm { /* as the responding node sees it */
    int health;
    const struct shoal_reason *reasons; /* the worst first */
    size_t reason_count;
    uint8_t id[32];
    uint32_t self;  /* the responding node */
    uint64_t epoch; /* of the member table */
    uint32_t replicas, arcs, arcs_healthy, arcs_under_replicated, arcs_leaderless;
    const uint32_t *copies; /* copies[k] arcs have k readable replicas */
    size_t copies_count;
    uint64_t clocks_differ_ms;                 /* 0 while a majority of the clocks agree */
    const struct shoal_corruption *corruption; /* on the responding node, since it started */
    size_t corruption_count;
    const struct shoal_node *const *nodes; /* also those that are gone */
    size_t node_count;
    uint64_t coded_chunks, coded_bytes; /* erasure-coded chunks in arcs with a leader, and their content */
    uint64_t usable;                    /* the bytes of replicated files that still fit, or SHOAL_USABLE_UNKNOWN */
    uint32_t first_full;                /* the node that is full then */
    /* One line on the failures that the swarm survives now, and the step that would help or "". Both are NULL without
     * `with_health`. */
    const char *tolerance, *tolerance_remedy;
    uint32_t spare_nodes; /* any so many more may fail */
    /* One line on the loss of a whole host. NULL without `with_health`. */
    const char *host_tolerance;
    bool has_spare_host; /* any one may fail */
    /* Estimates for repair and rebalancing. The rate and the time are 0 while they are unknown. */
    uint64_t repair_left_bytes, repair_bytes_per_second, repair_left_ms;
    /* One line on the limit of that rate, and the setting that changes it. NULL while the time is unknown. */
    const char *repair_limit;
};
/* `with_health` takes a second request, and fills in the health, its reasons, the hosts, the coded chunks and the
 * usable space. */
struct shoal_op *shoal_status_get(struct shoal *s, bool with_health);
int shoal_status_result(struct shoal_op *op, const struct shoal_swarm **ret_swarm);

/* A chunk is lost when all its replicas have responded, and none can supply it. */
struct shoal_lost {
    const char *name;
    struct shoal_version version; /* that needs the chunk */
    uint32_t part;                /* of a multipart upload to that name, or 0 */
    struct shoal_digest chunk;
    uint32_t size; /* of the chunk */
};
/* Lists the lost chunks that one member has found, once for each version that needs them. Other members may list them
 * too. It fails with SHOAL_ERR_REFUSED if the member does not respond, and ends with SHOAL_ERR_TOO_LARGE if the member
 * has more lost chunks than it can track. */
struct shoal_op *shoal_lost_list(struct shoal *s, uint32_t node);
int shoal_lost_next(struct shoal_op *op, const struct shoal_lost **ret_lost); /* or SHOAL_DONE */
/* Supplies a lost chunk in the form that a node has stored: whole with its header, or as `shards` shards in a row. It
 * fails with SHOAL_ERR_NOT_FOUND if these and the replicas' shards are too few. */
struct shoal_op *shoal_lost_return(struct shoal *s, const struct shoal_lost *lost, const void *bytes, size_t size,
                                   uint8_t shards);
/* Reads a chunk with its header, even if no version needs it any more. `bytes` hold `shards` further shards, or
 * nothing. SHOAL_ERR_NOT_FOUND. This and shoal_chunk_used need admin access. */
struct shoal_op *shoal_chunk_find(struct shoal *s, const struct shoal_digest *chunk, const void *bytes, size_t size,
                                  uint8_t shards);
int shoal_chunk_find_result(struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size);
/* Fails with SHOAL_ERR_NOT_FOUND unless some version needs the chunk. */
struct shoal_op *shoal_chunk_used(struct shoal *s, const struct shoal_digest *chunk);

#define SHOAL_MAINTENANCE_MAX_MS 86400000
enum shoal_node_action {
    SHOAL_NODE_DRAIN = 1, /* the node leaves once other nodes have its data; the status shows the progress */
    SHOAL_NODE_CANCEL_DRAIN,
    SHOAL_NODE_REMOVE,     /* at once, for a node that will not come back */
    SHOAL_NODE_CHECK_STOP, /* these two change nothing, and fail if the step would be unsafe */
    SHOAL_NODE_CHECK_DRAIN,
    SHOAL_NODE_SET,
    SHOAL_NODE_CHECK_STOP_HOST, /* as CHECK_STOP, for all nodes of the node's host or zone */
    SHOAL_NODE_CHECK_STOP_ZONE
};
struct shoal_node_options {
    size_t size;
    bool force;              /* remove: even if the node is running, or has the only copy of some data */
    bool keep_tickets;       /* remove: do not revoke the tickets that it has created */
    const char *name, *zone; /* set; NULL leaves them unchanged */
    bool set_capacity, set_maintenance;
    uint64_t capacity;       /* bytes; 0: the whole disk */
    uint64_t maintenance_ms; /* from now; 0 ends the maintenance */
    const char *role;        /* set: as in shoal_node; NULL leaves it unchanged */
};
/* With a local handle, node 0 is the node that responds. */
struct shoal_op *shoal_node_change(struct shoal *s, uint32_t node, int action,
                                   const struct shoal_node_options *options);

#define SHOAL_REPLICAS_MAX 7
struct shoal_replica_forecast {
    uint32_t count_before;
    uint32_t host_limit;                /* the most replicas of an arc that one host will have */
    uint64_t bytes_before, bytes_after; /* on all nodes together */
};
struct shoal_op *shoal_replicas_set(struct shoal *s, uint32_t count, bool dry_run);
int shoal_replicas_set_result(struct shoal_op *op, const struct shoal_replica_forecast **ret_forecast);

/* Gives up members that are permanently lost, and rescues the groups that have no quorum without them. Unless
 * `confirms` is set, it changes nothing, and no nodes stand for all that are unreachable. The result is a report for
 * people. */
#define SHOAL_ABANDON_MAX 128
struct shoal_op *shoal_abandon(struct shoal *s, const uint32_t *nodes, size_t count, bool confirms);
int shoal_abandon_result(struct shoal_op *op, const char **ret_report);
/* If nodes that were given up run again, the swarm has two histories. This makes the side of the responding node
 * read-only, so that the other continues; or it cancels that. It needs a handle with the node's data directory. */
struct shoal_op *shoal_yield(struct shoal *s, bool cancels);

enum shoal_upgrade_action { SHOAL_UPGRADE_SHOW, SHOAL_UPGRADE_HOLD, SHOAL_UPGRADE_RESUME, SHOAL_UPGRADE_FINALIZE };
struct shoal_node_release {
    uint32_t number;
    const char *name, *release;
    bool reachable, can_roll_back;
    uint32_t oldest, newest; /* the protocol versions that it supports; 0 if it is unreachable */
};
struct shoal_upgrade {
    uint32_t active; /* the swarm's protocol version */
    bool held;
    const struct shoal_node_release *const *nodes;
    size_t node_count;
};
struct shoal_op *shoal_upgrade(struct shoal *s, int action);
int shoal_upgrade_result(struct shoal_op *op, const struct shoal_upgrade **ret_upgrade);

/* The rest of this section concerns only the node that responds. */
struct shoal_peer {
    uint32_t number;
    const char *name;
    const char *state, *path; /* the `way` and the `path` of 'shoal peers --json'; `path` may be NULL */
    uint32_t relay;           /* the node in between, or 0 */
    bool reachable;
    uint64_t silent_ms;                                           /* since its last message, or SHOAL_FOREVER */
    const char *last_address, *listed_address, *reported_address; /* dialled last, in the member table, by itself */
    const char *const *addresses;                                 /* all that are tried */
    size_t address_count;
};
struct shoal_op *shoal_peer_list(struct shoal *s);
int shoal_peer_next(struct shoal_op *op, const struct shoal_peer **ret_peer);
struct shoal_op *shoal_metrics(struct shoal *s);
int shoal_metrics_result(struct shoal_op *op, const char **ret_text); /* in the text format of Prometheus */
#define SHOAL_SCRUB_SAME_RATE UINT64_MAX
struct shoal_op *shoal_scrub(struct shoal *s, bool start, uint64_t bytes_per_second /* 0: automatic */);
/* Sets the node's limits, in bytes per second, on all that it sends and on its background work. 0 is no limit. */
#define SHOAL_BANDWIDTH_SAME UINT64_MAX
struct shoal_op *shoal_bandwidth(struct shoal *s, uint64_t upload, uint64_t background);
struct shoal_bandwidth_limits {
    uint64_t upload, background;
};
int shoal_bandwidth_result(struct shoal_op *op, const struct shoal_bandwidth_limits **ret_limits);
/* Sets whether the node's repair and rebalancing slow down for clients, as they do by default. The limits apply to
 * both. */
enum shoal_priority { SHOAL_PRIORITY_SAME, SHOAL_PRIORITY_CLIENTS, SHOAL_PRIORITY_BACKGROUND };
struct shoal_op *shoal_priority(struct shoal *s, enum shoal_priority priority);
int shoal_priority_result(struct shoal_op *op, enum shoal_priority *ret_priority);
/* Confirms that the original of this copied data directory will never run again. */
struct shoal_op *shoal_vouch(struct shoal *s);

/* ---- the record of loss ----------------------------------------------------------------------------------------- */

/* After a rescue or a rollback, the swarm records what it may have lost. While an event is pending, a program should
 * delete no copy that it made earlier. */
enum shoal_loss_kind { SHOAL_LOSS_PENDING, SHOAL_LOSS_ACCEPTED, SHOAL_LOSS_BUCKET, SHOAL_LOSS_SPACE, SHOAL_LOSS_FILE };
enum shoal_loss_cause {
    SHOAL_LOSS_BY_ABANDON,
    SHOAL_LOSS_BY_RESCUE,
    SHOAL_LOSS_BY_REPAIR,
    SHOAL_LOSS_BY_ROLLBACK,
    SHOAL_LOSS_BY_YIELD
};
struct shoal_loss {
    int kind;
    /* The first two kinds are events in one arc: */
    int cause;
    bool is_whole;        /* it concerns everything in the arc, and not only the names in the record */
    uint64_t first, last; /* the positions of the arc */
    uint64_t kept_ms;     /* the date of its last surviving change; 0: none, or unknown */
    uint64_t time_ms;
    uint64_t repeats; /* further events of this cause that it stands for */
    /* The others are names that are known to have lost something: */
    const char *name;
    uint64_t missing; /* of a bucket: the files that are known to be gone */
};
struct shoal_loss_cursor { /* all zeros at first */
    uint8_t bytes[40];
};
struct shoal_loss_page {
    bool more;
    struct shoal_loss_cursor cursor;
};
/* Reads a page of the rows up to `last_kind`, in the order of the arcs. With a bucket, it reads only the pending events
 * that concern it, and a client with a prefix there may do so. */
struct shoal_op *shoal_losses(struct shoal *s, const char *bucket, int last_kind,
                              const struct shoal_loss_cursor *cursor);
/* Reads the last accepted event of each cause in the bucket's arcs, for a reader that was absent while they were
 * pending. */
struct shoal_op *shoal_losses_accepted(struct shoal *s, const char *bucket);
int shoal_losses_result(struct shoal_op *op, const struct shoal_loss_page **ret_page);
int shoal_loss_next(struct shoal_op *op, const struct shoal_loss **ret_loss);
/* Writes up to SHOAL_POSITIONS_MAX positions of a SHOAL_LOSS_BUCKET or SHOAL_LOSS_SPACE, and returns their number. */
#define SHOAL_POSITIONS_MAX 16
size_t shoal_loss_positions(int kind, const char *name, uint64_t *out);
/* Accepts all pending events, forgets their names, and frees the chunks of the lost files. */
struct shoal_op *shoal_losses_accept(struct shoal *s);

/* A swarm cannot notice that all its nodes were put back to an earlier state, but a reader with a bookmark can. Move
 * the bookmark after each reading, and store the new token with the copy. `bucket` is NULL for the whole swarm. */
enum shoal_bookmark_action {
    SHOAL_BOOKMARK_CHECK, /* changes nothing */
    SHOAL_BOOKMARK_MOVE,  /* also records a rollback; the token changes unless the swarm cannot store that */
    SHOAL_BOOKMARK_REPORT /* the same, for a rollback of which the caller has other evidence */
};
struct shoal_bookmark_token { /* all zeros at first */
    uint8_t bytes[32];
};
struct shoal_bookmark_check {
    bool is_rolled_back;
    struct shoal_bookmark_token token;
};
struct shoal_op *shoal_bookmark(struct shoal *s, const char *bucket, const struct shoal_bookmark_token *token,
                                int action);
int shoal_bookmark_result(struct shoal_op *op, const struct shoal_bookmark_check **ret_check);

#ifdef __cplusplus
}
#endif

#endif
