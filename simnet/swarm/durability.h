/* Checks on the disks that the chunks of acknowledged files have the required redundancy. */
#ifndef SHOAL_DURABILITY_H
#define SHOAL_DURABILITY_H

#include "simnet/judges/history.h"
#include "simnet/swarm/swarm.h"

#define DURABILITY_CHUNKS_MAX 16 /* Per file. */

struct acked_chunk {
    struct digest digest;
    uint64_t checked_us; /* Initially the start of the put. */
    bool degraded;       /* A fault may have destroyed a shard, and full redundancy has not been seen since. */
    uint32_t excused;    /* The node that was out when the chunk was coded, while it lacks its shard; or 0. */
};

struct acked_put { /* The last acknowledged put of a name. */
    uint64_t since_us;
    uint32_t count;
    struct acked_chunk chunks[DURABILITY_CHUNKS_MAX];
};

struct durability_checker {
    struct swarm *swarm;
    const struct history *history;
    struct acked_put list[HISTORY_NAMES_MAX];
};

/* Also registers with the swarm's invariant checker, to learn of configuration changes. */
void durability_init(struct durability_checker *p, struct swarm *w, const struct history *h);
/*
 * Records and checks an acknowledged put (see history_acknowledge). Unless the file may already have been replaced,
 * each chunk needs full copies on a majority of its group's voters, or copies and shards that survive the loss of any
 * minority. If it was coded while a voter was out, that is a minority of the others, until the voter has its shard.
 * After a fault has destroyed a disk, or the page of this chunk, k shards suffice until the repair. A
 * violation calls swarm_fail.
 */
void durability_acknowledged(struct durability_checker *p, uint32_t name, uint64_t content, uint64_t size);
/* The same check for one chunk of the file with this name. */
void durability_check_chunk(struct swarm *w, const char *name, struct acked_chunk *chunk);
/* Repeats the check for one name, chosen in rotation by the current time. */
void durability_sample(struct durability_checker *p);
void durability_check_all(struct durability_checker *p);

#endif
