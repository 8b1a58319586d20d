#include "simnet/swarm/switches.h"

#define SWITCH_STREAM ((uint64_t)22 << 48)
#define OFF_CHANCE (PRNG_MILLION / 3)

bool switch_is_on(const struct swarm *w, enum sim_switch feature) {
    struct prng prng;
    prng_init(&prng, sim_seed(w->sim), PRNG_SCENARIO, SWITCH_STREAM + feature);
    return !w->seeded_tuning || !prng_chance(&prng, OFF_CHANCE);
}
