#include "simnet/swarm/nat.h"

#include "simnet/swarm/tuning.h"

#define NAT_STREAM 29
#define NAT_RUNS (PRNG_MILLION / 3)
#define HOST_BEHIND_NAT (PRNG_MILLION / 4 * 3)
#define HOST_ADVERTISES_NONE (PRNG_MILLION / 3) /* The others detect NAT when they join. */
#define HOST_IN_HOME (PRNG_MILLION / 2)
#define HOME_FORWARDS (PRNG_MILLION / 3 * 2)
#define HOME_MAPS (PRNG_MILLION / 2) /* also if it does not forward */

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

static void draw_homes(struct swarm *w, struct prng *prng) {
    for (uint32_t host = 2; host <= w->count; host++) {
        struct swarm_node *n = swarm_node(w, host);
        if (n->router != 0 && prng_chance(prng, HOST_IN_HOME)) {
            n->is_forwarded = prng_chance(prng, HOME_FORWARDS);
            const bool is_mapped = prng_chance(prng, HOME_MAPS);
            sim_host_set_home(n->host, (struct sim_home){host, n->is_forwarded, is_mapped});
        }
    }
}

void nat_set_closed(struct swarm *w, uint32_t host, uint32_t router) {
    const struct swarm_node *n = swarm_node(w, host);
    struct sim_home home = sim_host_home(n->host);
    sim_host_set_router(n->host, router != 0 ? router : n->router);
    if (home.outer != 0) {
        home.is_forwarded = router == 0 && n->is_forwarded;
        sim_host_set_home(n->host, home);
    }
}

void nat_init(struct swarm *w, const struct swarm_options *options) {
    struct prng prng;
    prng_init(&prng, options->seed, PRNG_SCENARIO, NAT_STREAM);
    w->no_detours = options->no_detours;
    if (options->seeded_tuning && prng_chance(&prng, NAT_RUNS)) {
        draw_routers(w, &prng);
        draw_homes(w, &prng);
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
