/* Checks that every request succeeds on slow disks while a quorum exists (I14). */
#ifndef SHOAL_SIM_SLOWNESS_H
#define SHOAL_SIM_SLOWNESS_H

#include "simnet/runner/stage.h"

#define SLOWNESS_SYNC_US_MAX (3 * SIM_SECOND) /* See node/OPERATION.md. */

struct slowness {
    uint64_t hosts; /* Bit n % 64: host n has slow syncs. */
    uint64_t sync_us;
    uint32_t victim; /* This host dies, and later returns with a cold state; 0 for none. */
    enum sim_crash crash;
    uint64_t crash_after_us;
};

/* Runs a client on each node under the fault. The disks stay slow. */
bool slowness_check(struct stage *t, const struct slowness *fault);
/* The same with a fault that the seed draws. It then ends the fault, and waits for a healthy swarm. */
bool slowness_check_drawn(struct stage *t, struct user_result *response);

#endif
