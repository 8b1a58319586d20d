/*
 * This node's chunks. The module stores them, serves them to other nodes, fetches, repairs and scrubs them, and deletes
 * those without a reference. It does not know which file a chunk belongs to.
 *
 * All calls run on the loop. A callback is never made from inside the call that causes it.
 */
#ifndef SHOAL_NODE_CHUNKS_H
#define SHOAL_NODE_CHUNKS_H

#include "node/groups/groups.h"
#include "node/store/chunk_files/chunks.h"
#include "node/wire/telemetry.h"

#define CHUNKS_PAGE_MAX 256    /* rows per page of background work */
#define CHUNKS_ATTEMPT_MS 5000 /* timeout of one attempt to transfer a chunk */

struct chunks;

struct chunks_tuning {
    uint64_t sweep_every_ms;   /* from a write to the check of its chunk; at least this between two scans */
    uint32_t sweep_keys_bytes; /* memory for the chunks that await that check */
    uint64_t grace_ms;         /* how long a replica waits for a chunk before it pulls it from a peer */
    uint32_t repair_items;     /* chunks that repair tracks at once; at least 2 */
    uint64_t scrub_period_ms;  /* every row and chunk is verified within this period */
    uint32_t page_rows;        /* rows per page of background work; at most CHUNKS_PAGE_MAX */
    uint32_t hash_lanes;       /* chunks that are hashed together: 1 to DIGEST_BATCH */
    uint32_t code_min_bytes;   /* smaller chunks are never coded; above the size of any chunk list */
    uint32_t stripe_chunks;    /* full chunks in a stripe of a long read: 1 to STRIPE_CHUNKS_MAX */
};

struct chunks_hooks {
    bool (*busy)(void *ctx); /* whether a client is waiting for this node */
    /* Checks the content of a row whose checksum is valid. Runs on a disk thread. */
    int (*judge)(enum txn_table table, struct slice value);
    void *ctx;
};

struct chunks_params {
    struct clock *clock;
    struct random *random;
    struct timers *timers;
    struct disk *disk;
    struct peers *peers;
    struct groups *groups;
    struct log *log;
    struct corruption_counts *corruption; /* counts the corruption that is found and repaired */
    struct metrics *metrics;
    struct chunks_tuning tuning;
    struct chunks_hooks hooks;
};

int chunks_new(const struct chunks_params *params, struct chunks **ret_chunks);
void chunks_free(struct chunks *c);
/*
 * Call before chunks_start if chunks may have been lost. Each replica then counts as missing chunks until an audit has
 * checked all its references.
 */
void chunks_distrust(struct chunks *c);
void chunks_start(struct chunks *c); /* call after the groups are loaded */
void chunks_stop(struct chunks *c);
void chunks_review_role(struct chunks *c); /* call when the groups have a new member table */
void chunks_measure(struct chunks *c);     /* updates this module's gauges */
/* With a thin uplink, a put sends each chunk to one replica, and the others fetch it from there. */
void chunks_set_thin_uplink(struct chunks *c, bool is_thin);
/* While this node is about to give up arcs for lack of space, its full disk makes writers retry instead of fail. */
void chunks_set_yielding(struct chunks *c, bool is_yielding);

/* Callbacks from node/groups; see struct groups_hooks. */
void chunks_applied(struct chunks *c, uint32_t group, const struct machine_effect *effects, size_t count);
void chunks_installed(struct chunks *c, uint32_t group);
void chunks_removed(struct chunks *c, uint32_t group);
/* Whether the local replica has all chunks that were referenced at `index`, apart from the lost ones. A witness
 * needs none as a learner. In a joint configuration, this call makes it fetch them all (WITNESS.md). */
bool chunks_complete(struct chunks *c, uint32_t group, uint64_t index);
/* Whether the local replica, or with GROUPS_ROOT any local replica, misses chunks. Lost chunks do not count.
 * Those of unacknowledged writes count while they wait for a pull; for one replica, only if that takes long. */
bool chunks_are_missing(const struct chunks *c, uint32_t group);
/* Serves a peer's request. Returns false if `op` does not concern chunks. */
bool chunks_request(struct chunks *c, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size);

/* The group that stores a chunk. */
uint32_t chunks_group_of(const struct chunks *c, const struct digest *digest);
/* Whether the chunk is missing here, and pulling it has failed until the backoff reached its maximum. */
bool chunks_pull_stalled(const struct chunks *c, const struct digest *digest);
bool chunks_has_stalled_pull(const struct chunks *c, uint32_t group); /* The same for any chunk of an arc. */

/* Lost chunks: this node needs them, and no replica can supply them (README.md). */
#define CHUNKS_LOST_NAMES 4
struct chunks_lost {
    uint32_t count;
    bool incomplete;                      /* there are more than the node can track */
    const char *names[CHUNKS_LOST_NAMES]; /* some affected files, fit for a message; valid until the next event */
    uint32_t name_count;
};
void chunks_lost(const struct chunks *c, struct chunks_lost *out);
bool chunks_is_lost(const struct chunks *c, const struct digest *digest);
bool chunks_may_lack(const struct chunks *c, const struct digest *digest); /* it is missing, or not checked yet */
bool chunks_has_lost(const struct chunks *c, uint32_t group);
/* Lists the references to lost chunks that follow `after`. Returns 0 or ERR_NOMEM. */
struct lost_page {
    struct lost_row rows[LOST_ROWS_MAX];
    uint32_t count;  /* a page that is not full is the last */
    bool incomplete; /* as in struct chunks_lost */
};
typedef void chunks_lost_cb(void *ctx, int status, const struct lost_page *page);
int chunks_list_lost(struct chunks *c, const struct lost_cursor *after, chunks_lost_cb *cb, void *ctx);

/* Writes the chunks of one version. The caller owns the struct, and must keep it until every write has ended. */
struct chunk_writer {
    struct chunks *chunks;
    struct command reference;     /* the COMMAND_REF_ADD for the version's chunks, without a chunk */
    struct storage_policy policy; /* of the version's bucket; set by the caller before the first chunk */
    bool always_sends;            /* set by the caller: replicas receive the bytes even if they already store them */
    bool next_is_stored;          /* set by the caller: the next chunk is a duplicate, and its client knows that */
    bool over;                    /* set by the caller: the writes are cancelled, and end one by one */
    bool begun;                   /* the write of a chunk has begun */
    bool before;                  /* the last durable chunk was a duplicate; at first, the node's last one */
    uint64_t progress_ms;         /* when a write last made progress */
    uint64_t since_ms;            /* the time in the result of the first reference; 0: none has committed */
    uint64_t whole_until_ms;      /* after a voter failed to store its shard, chunks are written whole until then */
    uint32_t unhashed, hashed;    /* chunks that have not ended */
    bool streams; /* more chunks will follow; the caller sets it, and clears it with chunk_writer_flush */
    void (*failed)(struct chunk_writer *w, int status); /* a chunk cannot become durable */
    void (*ended)(struct chunk_writer *w, struct chunk_ref *ref, size_t size, bool durable);
};
/*
 * Takes over `stored`, which holds the header and the content. Fills in `ref` once the digest is known, and does not
 * use it after `ended`.
 */
void chunk_write(struct chunk_writer *writer, struct chunk_ref *ref, uint8_t *stored, size_t size);
/* No more chunks follow soon, so none is held back to be hashed with later ones. */
void chunk_writer_flush(struct chunk_writer *writer);
/* Whether a voter with a full disk has refused a chunk that is not durable yet. */
bool chunk_writer_was_refused(const struct chunk_writer *writer);

enum fetch_purpose {
    FETCH_READ,       /* A client waits, so a slow request is hedged with one to another node. */
    FETCH_UNVERIFIED, /* The same, but the receiver of the bytes must verify the digest. */
    FETCH_REPAIR,     /* The local copy is missing or corrupt; only a local shard is used. */
    FETCH_SCRUB       /* Compares the shards with the chunk. ERR_DAMAGED: the local one is wrong. */
};
/* Reads one whole chunk from copies or shards on any nodes. The callback owns the bytes and must free() them.
 * ERR_NOT_FOUND: all replicas responded, with no copy and fewer than k shards. ERR_CORRUPT: the same, and some of their
 * data was corrupt. After any other error, a replica may still have the chunk. */
struct fetch;
typedef void fetch_cb(void *ctx, int status, uint8_t *stored, size_t size);
struct fetch *fetch_begin(struct chunks *c, const struct digest *digest, enum fetch_purpose purpose, fetch_cb *cb,
                          void *ctx);
/* As FETCH_READ, but only `range` of the result is defined. If this node has a whole copy, it reads only those pieces,
 * and relies on their checksums, because it verified the digest before it stored them. `read_size` is the length of the
 * client's whole read. If that is at most a quarter of the chunk, the whole copy of another node may serve likewise. */
struct fetch *fetch_range(struct chunks *c, const struct chunk_ref *chunk, struct chunk_range range, uint64_t read_size,
                          fetch_cb *cb, void *ctx);
void fetch_cancel(struct fetch *x); /* suppresses its callback */
/* Inside the callback of a failed fetch: whether a replica has declared the chunk lost, so that a retry is futile. */
bool fetch_reported_lost(const struct fetch *x);
/* Likewise: whether only a node that is out may still supply the chunk. */
bool fetch_is_stranded(const struct fetch *x);

/* The bytes that all replicas hold for some chunks. The struct begins as zeros, apart from its callback. */
#define CHUNKS_SIZES_MAX 512
struct chunk_sizes {
    void (*added)(struct chunk_sizes *s);
    uint64_t bytes;
    bool partial;     /* a replica did not respond */
    uint32_t pending; /* requests */
};
/* Adds at most CHUNKS_SIZES_MAX chunks. Returns false if no replica is reachable; `added` is then not called. */
bool chunk_sizes_add(struct chunks *c, struct chunk_sizes *s, const struct chunk_ref *refs, uint32_t count);

/* Checks that a majority of `config` holds full copies of at most COMMAND_CHUNKS_MAX chunks of one group. A reference
 * that needs them must have committed in that configuration. */
typedef void chunks_confirmed_cb(void *ctx, bool confirmed);
void chunks_confirm_copies(struct chunks *c, const struct raft_config *config, const struct chunk_ref *refs,
                           uint32_t count, chunks_confirmed_cb *cb, void *ctx);

/* Erasure coding in the background (CODING.md). */
bool chunks_codes_size(const struct chunks *c, uint64_t size); /* whether a chunk with so much content may be coded */
bool chunks_can_mark(const struct chunks *c, uint32_t group);  /* whether the group is settled, with all voters up */
/* Whether full copies of the group are queued to become shards. */
bool chunks_are_swapping(const struct chunks *c, uint32_t group);
/* Marks a chunk that `version` references in the local replica. ERR_IN_USE: a reference needs whole copies.
 * ERR_NOT_FOUND: a voter lacks the chunk. ERR_STALE: the references or the voters have changed meanwhile. */
typedef void chunk_marked_cb(void *ctx, int status);
void chunk_mark(struct chunks *c, const struct digest *digest, const struct version *version, chunk_marked_cb *cb,
                void *ctx);

/* The state of the scrub, which verifies this node's rows and chunks, and repairs them from other nodes. */
struct chunks_scrub {
    bool running;
    uint32_t done_permille; /* of the running pass */
    uint64_t rows, chunks;  /* read in that pass */
    uint64_t found;         /* corrupt ones in that pass, or in the last one if none is running */
    uint64_t ended_ms;      /* wall time at the end of the last complete pass; 0: none yet */
    uint64_t last_rows, last_chunks;
    uint64_t rate; /* configured bytes per second; 0: derived from the period */
};
void chunks_scrub_info(const struct chunks *c, struct chunks_scrub *out);
#define CHUNKS_SCRUB_RATE_KEEP UINT64_MAX
/*
 * Sets the rate. With `now`, also starts a pass from the beginning. ERR_UNAVAILABLE until the saved state is loaded,
 * and after chunks_stop.
 */
int chunks_scrub(struct chunks *c, bool now, uint64_t rate_bytes);

/* The page size for background work whose buffer holds `capacity` rows. */
uint32_t chunks_page_rows(const struct chunks *c, uint32_t capacity);

#endif
