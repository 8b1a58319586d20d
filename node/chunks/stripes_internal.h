/* The state of striped reads, and the calls between their files. */
#ifndef SHOAL_CHUNKS_STRIPES_INTERNAL_H
#define SHOAL_CHUNKS_STRIPES_INTERNAL_H

#include <bsd/sys/queue.h>

#include "node/base/shard.h"
#include "node/chunks/stripes.h"

#define STRIPE_RANGE_MIN (CHUNK_PLAIN_MAX / 2) /* A stripe would load a whole chunk for each shorter range. */
#define LONG_READS_MAX 32
#define STRIPE_PLANS_MAX 256

/* The requests that read one region of a file, together or one after another. */
struct long_read {
    uint64_t until_ms; /* The slot is free from then on. */
    uint64_t file;
    uint64_t start, fetched_end, announced_end;
    uint64_t read_bytes;
    uint32_t sources;       /* the fewest that a chunk has needed since the last stripe; 0: none has arrived */
    struct disk_speed disk; /* from the last sample; zeros: the local disk is not the limit */
    struct disk_sample {
        uint64_t began_ms, busy_before_us;
        uint64_t disk_us, disk_bytes; /* of the chunks that have waited for the local disk */
        uint32_t chunks;
    } sample;
};

/* The nodes that preload one chunk. */
struct stripe_plan {
    struct digest digest;
    uint32_t nodes[SHARD_K_MAX];
    uint32_t count;
    uint32_t loading; /* those that have not finished */
    uint64_t late_ms; /* the time after which a fetch turns to another replica */
    uint64_t until_ms;
};

struct stripes {
    /* long_reads.c */
    struct long_read reads[LONG_READS_MAX];
    uint64_t disk_busy_us, disk_busy_until_us;

    /* stripes.c */
    struct stripe_plan plans[STRIPE_PLANS_MAX]; /* a ring */
    uint64_t plan_count;
    LIST_HEAD(, stripe_part) parts;

    /* stripe_sources.c */
    struct stripe_source *sources; /* by node */
    uint64_t turns;

    /* preload.c */
    TAILQ_HEAD(, preload) preloads; /* The first is running. */
    uint32_t preload_count;
};

/* fetch.c */
struct fetch_cost {
    uint64_t disk_us, disk_bytes; /* of the local disk; `disk_us` is 0 if its page cache had the chunk */
    uint32_t sources;
};
struct fetch_cost fetch_cost(const struct fetch *x);
void fetch_resume_planned(struct chunks *c); /* after a preload has ended */

/* long_reads.c: counts a read that has just ended. Returns the part of its wait that no earlier read has shared. */
uint64_t long_reads_count_wait(struct chunks *c, const struct disk_op *op);
void long_reads_measure_again(struct chunks *c, uint64_t file);

/* stripes.c */
const struct stripe_plan *stripe_plan_find(const struct chunks *c, const struct digest *digest); /* NULL: none */
bool stripe_plan_has(const struct stripe_plan *plan, uint32_t node);
void stripes_release(struct chunks *c);

/* stripe_sources.c */
/* Whether a replica of the chunk may get a part of the stripe. An unmeasured one is measured for later stripes. */
bool stripe_source_admit(struct chunks *c, uint32_t node, const struct stripe *stripe, const struct digest *chunk);
/* The remaining functions take only nodes that were once admitted. */
bool stripe_source_precedes(const struct chunks *c, uint32_t node, uint32_t other);
void stripe_source_begins(struct chunks *c, uint32_t node);
void stripe_source_ends(struct chunks *c, uint32_t node);
void stripe_source_suspend(struct chunks *c, uint32_t node, uint64_t wasted_ms);
bool stripe_source_is_suspended(const struct chunks *c, uint32_t node);
void stripe_sources_release(struct chunks *c);

/* preload.c */
void preload_request(struct chunks *c, uint32_t node, const struct digest *chunks, uint32_t count, uint64_t timeout_ms,
                     peers_reply_cb *cb, void *ctx);
void serve_chunk_preload(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size);
void preload_release(struct chunks *c);

#endif
