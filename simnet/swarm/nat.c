#include "simnet/swarm/nat.h"

#include "simnet/swarm/tuning.h"

#define NAT_STREAM 29
#define NAT_RUNS (PRNG_MILLION / 3)
#define HOST_BEHIND_NAT (PRNG_MILLION / 4 * 3)
#define HOST_ADVERTISES_NONE (PRNG_MILLION / 3) /* The others detect NAT when they join. */

static void put_behind(struct swarm_node *n, uint32_t router) {
    n->router = router;
    sim_host_set_router(n->host, router);
}

static void draw_routers(struct swarm *w, struct prng *prng) {
    for (uint32_t host = 2; host <= w->count; host++) {
        struct swarm_node *n = swarm_node(w, host);
        if (prng_chance(prng, HOST_BEHIND_NAT)) {
            put_behind(n, 1 + (uint32_t)prng_below(prng, NAT_ROUTERS));
            n->advertise = prng_chance(prng, HOST_ADVERTISES_NONE) ? MEMBER_ADDR_NONE : NULL;
        }
    }
}

void nat_init(struct swarm *w, const struct swarm_options *options) {
    struct prng prng;
    prng_init(&prng, options->seed, PRNG_SCENARIO, NAT_STREAM);
    w->no_detours = options->no_detours;
    if (options->seeded_tuning && prng_chance(&prng, NAT_RUNS)) {
        draw_routers(w, &prng);
        return;
    }
    uint32_t hidden = options->seeded_tuning ? tuning_hidden(options->seed, w->count) : options->hidden;
    if (hidden > 0) {
        sim_host_hide(swarm_node(w, hidden)->host);
        swarm_node(w, hidden)->advertise = MEMBER_ADDR_NONE;
    }
    for (uint32_t host = 2; host <= w->count && host < 64; host++) {
        if (options->behind_nat >> host & 1) {
            put_behind(swarm_node(w, host), host);
        }
    }
}

bool nat_needs(const struct swarm *w, uint32_t host) {
    bool any_behind_nat = false;
    for (uint32_t i = 0; i < w->count; i++) {
        any_behind_nat = any_behind_nat || w->nodes[i].router != 0;
    }
    return host == 1 && any_behind_nat;
}
