/* What users were promised, looked for on the disks. */
#ifndef SHOAL_PROMISE_H
#define SHOAL_PROMISE_H

#include "simnet/judges/history.h"
#include "simnet/swarm/swarm.h"

#define PROMISE_CHUNKS_MAX 16 /* of one file */

struct promised_chunk {
    struct digest digest;
    uint64_t checked_us; /* at first, the start of the put */
    bool degraded;       /* a fault may have taken a shard, and full redundancy has not been seen since */
};

struct promise { /* what was said to be stored last under a name */
    uint64_t since_us;
    uint32_t count;
    struct promised_chunk chunks[PROMISE_CHUNKS_MAX];
};

struct promises {
    struct swarm *swarm;
    const struct history *history;
    struct promise list[HISTORY_NAMES_MAX];
};

/* Hears of moves from the witness of the swarm. */
void promises_init(struct promises *p, struct swarm *w, const struct history *h);
/* A user just heard that this is stored under a name (history_promise). Unless somebody may have taken it away already,
 * each of its chunks has full copies on a majority of the voters of its group, or copies and shards that survive the
 * loss of any minority; otherwise swarm_fail. After a fault has destroyed a disk, k shards suffice until the repair. */
void promises_made(struct promises *p, uint32_t name, uint64_t content, uint64_t size);
/* Later, too, whatever has moved since: looks at one name after the other, by the time. */
void promises_sample(struct promises *p);
void promises_check_all(struct promises *p);

#endif
