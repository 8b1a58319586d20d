/* Faults of one host's disk or links that do not heal by themselves. */
#ifndef SHOAL_SIM_LASTING_H
#define SHOAL_SIM_LASTING_H

#include "simnet/swarm/swarm.h"

#define LASTING_STEP_US (250 * SIM_MS)

enum lasting_effect {
    LASTING_STOPS,   /* The node runs, but cannot do some of its work. */
    LASTING_SLOWS,   /* It does all of its work, and must keep its replicas. */
    LASTING_DISTURBS /* It may catch up now and then, or seem to be down. */
};

/* X(id, name, effect) */
#define LASTING_KINDS(X)                                               \
    X(HUNG_DISK, "a hung disk", STOPS)                                 \
    X(HUNG_STORE, "one hung store", STOPS)                             \
    X(FROZEN_CHUNKS, "hung writes of chunks", STOPS)                   \
    X(HUNG_READS, "hung reads of chunks", STOPS)                       \
    X(CRAWLING_DISK, "syncs of over ten seconds", STOPS)               \
    X(FAILING_COMMITS, "failing commits under a supervisor", DISTURBS) \
    X(MISREADS, "misdirected reads", SLOWS)                            \
    X(SLOW_DISK, "a slow disk", SLOWS)                                 \
    X(MTU, "lost large packets", STOPS)                                \
    X(MTU_ONE_WAY, "lost large packets in one direction", STOPS)       \
    X(MTU_PAIR, "lost large packets to one peer", DISTURBS)            \
    X(ONE_WAY, "a one-way link", DISTURBS)                             \
    X(FLAPPING, "a flapping link", DISTURBS)                           \
    X(BIT_FLIPS, "flipped bits", DISTURBS)                             \
    X(RESETS, "reset connections", DISTURBS)                           \
    X(NARROW, "a narrow and lossy link", SLOWS)                        \
    X(POWER_OFF, "no power", DISTURBS)

enum lasting_kind {
#define LASTING_ENUM(id, name, effect) LASTING_##id,
    LASTING_KINDS(LASTING_ENUM)
#undef LASTING_ENUM
        LASTING_KINDS_COUNT
};

struct lasting_fault {
    struct swarm *swarm;
    enum lasting_kind kind;
    uint32_t host, peer;
    uint64_t random; /* selects the store, the direction and the severity */
    uint64_t steps;
    struct sim_link usual;
};

const char *lasting_name(enum lasting_kind kind);
enum lasting_effect lasting_effect(enum lasting_kind kind);
/* Begins or continues the fault. Call it every LASTING_STEP_US, outside the hosts' events. */
void lasting_step(struct lasting_fault *f);
void lasting_end(struct lasting_fault *f);

#endif
