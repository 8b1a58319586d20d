#include "simnet/swarm/machines.h"

#include <inttypes.h>
#include <stdio.h>

#include "simnet/swarm/copies.h"

#define MACHINES_RUNS (PRNG_MILLION / 2)
#define MACHINES_STREAM 28

uint32_t machines_draw(uint64_t seed, uint32_t hosts) {
    struct prng prng;
    prng_init(&prng, seed, PRNG_SCENARIO, MACHINES_STREAM);
    return prng_chance(&prng, MACHINES_RUNS) ? (uint32_t)prng_range(&prng, 1, hosts) : 0;
}

static uint32_t machine_of(const struct swarm *w, uint32_t host) {
    return (host - 1) % w->machines;
}

void machines_name(const struct swarm *w, uint32_t host, char out[MEMBER_HOST_SIZE]) {
    out[0] = '\0';
    if (w->machines > 0) {
        (void)snprintf(out, MEMBER_HOST_SIZE, "machine-%" PRIu32, machine_of(w, host));
    }
}

uint32_t machines_most_voters(const struct swarm *w, const struct raft_config *c) {
    uint32_t most = 0;
    for (uint32_t machine = 0; machine < w->machines; machine++) {
        uint32_t voters = 0;
        for (uint32_t i = 0; i < c->count; i++) {
            uint32_t host = copies_host(w, c->replicas[i].node);
            voters += (c->replicas[i].flags & RAFT_VOTER) && host != 0 && machine_of(w, host) == machine;
        }
        most = voters > most ? voters : most;
    }
    return most;
}

/* The number of replicas that fit on the members with at most `limit` on each machine. */
static uint32_t count_slots(const struct swarm *w, uint32_t limit) {
    uint32_t slots = 0;
    for (uint32_t machine = 0; machine < w->machines; machine++) {
        uint32_t members = 0;
        for (uint32_t host = 1; host <= w->count; host++) {
            members += machine_of(w, host) == machine && w->nodes[host - 1].ready && !w->nodes[host - 1].left;
        }
        slots += members < limit ? members : limit;
    }
    return slots;
}

bool machines_spread(const struct swarm *w, const struct raft_config *c) {
    uint32_t most = machines_most_voters(w, c);
    return most <= 1 || count_slots(w, most - 1) < c->count;
}
