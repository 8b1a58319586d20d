/* Network faults: partitions, bad links, broken connections, NAT and address changes. */
#include <inttypes.h>

#include "crypto/minmax.h"
#include "simnet/faults/faults_internal.h"
#include "simnet/swarm/nat.h"
#include "simnet/world/sim.h"

#define FAULT_GARBLING 200000 /* Chance, in millionths, that a lossy link also flips bits. */
#define FAULT_FLAP_US (700 * SIM_MS)
#define FAULT_MOVED_MAX 64
#define FAULT_ONLY_OUTER 750000 /* Chance that a host in a home stays, and its router moves. */

/* ---- partitions -------------------------------------------------------------------------------------------------- */

static void block(struct plan_fault *f, uint32_t from, uint32_t to) {
    if (from != to) {
        f->blocked[plan_link(f->plan, from, to)] = true;
        sim_link_block(fault_sim(f), from, to, true);
    }
}

/* Splits the hosts into two random parts. With `bridge`, f->host stays connected to both. */
static void block_parts(struct plan_fault *f, bool bridge) {
    uint32_t count = f->plan->swarm->count;
    uint64_t sides = prng_u64(&f->prng);
    plan_describe(f, "between nodes");
    for (uint32_t a = 1; a <= count; a++) {
        if ((sides >> (a % 64) & 1) != 0) {
            plan_describe(f, " %" PRIu32, a);
        }
        for (uint32_t b = a + 1; b <= count; b++) {
            bool apart = (sides >> (a % 64) & 1) != (sides >> (b % 64) & 1);
            if (apart && !(bridge && (a == f->host || b == f->host))) {
                block(f, a, b);
                block(f, b, a);
            }
        }
    }
    plan_describe(f, " and the others");
}

void begin_halves(struct plan_fault *f) {
    block_parts(f, false);
}

void begin_bridge(struct plan_fault *f) {
    block_parts(f, true);
    plan_describe(f, ", but for node %" PRIu32, f->host);
}

static void block_one(struct plan_fault *f, bool inward, bool outward) {
    for (uint32_t other = 1; other <= f->plan->swarm->count; other++) {
        if (inward) {
            block(f, other, f->host);
        }
        if (outward) {
            block(f, f->host, other);
        }
    }
    plan_describe(f, "node %" PRIu32, f->host);
}

void begin_isolate(struct plan_fault *f) {
    block_one(f, true, true);
}

void begin_deaf(struct plan_fault *f) {
    block_one(f, true, false);
}

void begin_mute(struct plan_fault *f) {
    block_one(f, false, true);
}

void begin_one_way(struct plan_fault *f) {
    uint32_t to = fault_any_host(f);
    block(f, f->host, to);
    plan_describe(f, "nothing from node %" PRIu32 " to node %" PRIu32, f->host, to);
}

/* Each host reaches only its two neighbours, so no two hosts of a larger swarm reach the same set. */
void begin_ring(struct plan_fault *f) {
    uint32_t count = f->plan->swarm->count;
    for (uint32_t a = 1; a <= count; a++) {
        for (uint32_t b = a + 2; b <= count; b++) {
            if (a != 1 || b != count) {
                block(f, a, b);
                block(f, b, a);
            }
        }
    }
    plan_describe(f, "each node reaches only its neighbours");
}

static void unblock(struct plan_fault *f, uint32_t from, uint32_t to) {
    size_t link = plan_link(f->plan, from, to);
    bool still = false;
    f->blocked[link] = false;
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        still = still || f->plan->faults[i].blocked[link];
    }
    sim_link_block(fault_sim(f), from, to, still);
}

static void flap_step(struct plan_fault *f) {
    if (f->turn++ % 2 == 0) {
        block(f, f->host, f->other);
        block(f, f->other, f->host);
    } else if (f->host != f->other) {
        unblock(f, f->host, f->other);
        unblock(f, f->other, f->host);
    }
    fault_step_after(f, flap_step, 1 + prng_exponential(&f->prng, FAULT_FLAP_US));
}

void begin_flap(struct plan_fault *f) {
    uint32_t count = f->plan->swarm->count;
    f->other = 1 + (f->host + (uint32_t)prng_below(&f->prng, count > 1 ? count - 1 : 1)) % count;
    plan_describe(f, "between nodes %" PRIu32 " and %" PRIu32, f->host, f->other);
    flap_step(f);
}

/* Unblocks the fault's links, unless another fault blocks them too. */
void fault_unblock(struct plan_fault *f) {
    struct plan *p = f->plan;
    for (uint32_t from = 1; from <= p->swarm->count; from++) {
        for (uint32_t to = 1; to <= p->swarm->count; to++) {
            size_t link = plan_link(p, from, to);
            if (f->blocked[link]) {
                unblock(f, from, to);
            }
        }
    }
}

/* ---- link quality and connections -------------------------------------------------------------------------------- */

/* Holds back the host's traffic to a random set of hosts, each for its own duration. */
void begin_clog(struct plan_fault *f) {
    uint64_t now_us = sim_now_us(fault_sim(f));
    plan_describe(f, "node %" PRIu32 " to", f->host);
    f->until_us = 0;
    for (uint32_t to = 1; to <= f->plan->swarm->count; to++) {
        if (prng_chance(&f->prng, 500000)) {
            uint64_t until = now_us + plan_lasting(f);
            sim_link_clog(fault_sim(f), f->host, to, until);
            plan_describe(f, " %" PRIu32, to);
            f->until_us = until > f->until_us ? until : f->until_us;
        }
    }
    f->plan->clogged_until_us = MAX(f->plan->clogged_until_us, f->until_us);
}

/* Gives each link the settings of the newest active fault on it, or else its original settings. */
void fault_set_links(struct plan *p) {
    for (uint32_t from = 1; from <= p->swarm->count; from++) {
        for (uint32_t to = 1; to <= p->swarm->count; to++) {
            const struct sim_link *link = &p->links[plan_link(p, from, to)];
            uint32_t youngest = 0;
            for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
                const struct plan_fault *f = &p->faults[i];
                bool on_it = f->everywhere || f->host == from || f->host == to;
                if (f->active && f->linked && on_it && f->number > youngest) {
                    link = &f->link;
                    youngest = f->number;
                }
            }
            if (from != to) {
                sim_link_set(p->swarm->sim, from, to, link);
            }
        }
    }
}

static void describe_links(struct plan_fault *f) {
    if (f->everywhere) {
        plan_describe(f, "all links");
    } else {
        plan_describe(f, "links of node %" PRIu32, f->host);
    }
    plan_describe(f, ", delay %.1f ms, jitter %.1f ms, loss %.2f %%, resets %.2f %%, garbled %.2f %%",
                  f->link.delay_us / 1e3, f->link.jitter_us / 1e3, f->link.loss_millionths / 1e4,
                  f->link.reset_millionths / 1e4, f->link.garble_millionths / 1e4);
    if (f->link.bytes_per_ms > 0) {
        plan_describe(f, ", %" PRIu32 " kB/s", f->link.bytes_per_ms);
    }
}

void begin_lossy(struct plan_fault *f) {
    f->link.delay_us = (uint32_t)prng_range(&f->prng, 100, 20000);
    f->link.jitter_us = (uint32_t)prng_range(&f->prng, 100, 100000);
    f->link.loss_millionths = (uint32_t)prng_below(&f->prng, 100000);
    f->link.reset_millionths = (uint32_t)prng_below(&f->prng, 2000);
    f->link.garble_millionths = prng_chance(&f->prng, FAULT_GARBLING) ? (uint32_t)prng_below(&f->prng, 5000) : 0;
    f->everywhere = prng_chance(&f->prng, 300000);
    f->linked = true;
    fault_set_links(f->plan);
    describe_links(f);
}

/* A distant host: high latency without loss. Half of such links also have little bandwidth. */
void begin_far(struct plan_fault *f) {
    f->link = (struct sim_link){.delay_us = (uint32_t)prng_range(&f->prng, 50 * SIM_MS, 500 * SIM_MS),
                                .jitter_us = (uint32_t)prng_range(&f->prng, 1 * SIM_MS, 50 * SIM_MS)};
    f->link.bytes_per_ms = prng_chance(&f->prng, PRNG_MILLION / 2) ? (uint32_t)prng_range(&f->prng, 100, 2000) : 0;
    f->everywhere = false;
    f->linked = true;
    fault_set_links(f->plan);
    describe_links(f);
}

/* Unlike a far host's, these links work well, and last long enough for the leaders to move. */
void begin_off_site(struct plan_fault *f) {
    f->link =
        (struct sim_link){.delay_us = (uint32_t)prng_range(&f->prng, 4 * SIM_MS, 40 * SIM_MS), .jitter_us = SIM_MS};
    f->link.bytes_per_ms = (uint32_t)prng_range(&f->prng, 2500, 12500);
    f->linked = true;
    fault_set_links(f->plan);
    describe_links(f);
}

void begin_resets(struct plan_fault *f) {
    sim_host_reset(plan_host(f->plan, f->host));
    plan_describe(f, "all connections of node %" PRIu32, f->host);
    f->until_us = 0;
}

/* Silently drops connections, as a router does after an idle timeout or a reboot. */
void begin_forget(struct plan_fault *f) {
    uint32_t share = prng_chance(&f->prng, 300000) ? PRNG_MILLION : (uint32_t)prng_range(&f->prng, 100000, 900000);
    uint32_t count = sim_host_forget(plan_host(f->plan, f->host), share);
    plan_describe(f, "%" PRIu32 " connections of node %" PRIu32 " carry nothing any more", count, f->host);
    f->until_us = 0;
}

/* Closes a host's port. A new router drops its connections too, and a firewall does not. */
void begin_nat(struct plan_fault *f) {
    const uint32_t router = 1 + (uint32_t)prng_below(&f->prng, NAT_ROUTERS);
    const bool keeps_sessions = prng_chance(&f->prng, PRNG_MILLION / 2);
    nat_set_closed(f->plan->swarm, f->host, router);
    if (!keeps_sessions) {
        (void)sim_host_forget(plan_host(f->plan, f->host), PRNG_MILLION);
    }
    plan_describe(f, "node %" PRIu32 " is behind router %" PRIu32 "%s", f->host, router,
                  keeps_sessions ? ", and keeps its sessions" : "");
}

void fault_end_nat(struct plan_fault *f) {
    if (!f->skipped) {
        nat_set_closed(f->plan->swarm, f->host, 0);
    }
}

/* ---- addresses --------------------------------------------------------------------------------------------------- */

/*
 * One host must keep its address, or the nodes could not find each other. This is host 1, so others may move only while
 * it keeps its identity, stays a member, and no clone runs.
 */
static bool may_readdress(struct plan *p, uint32_t number) {
    const struct swarm_node *first = swarm_node(p->swarm, 1);
    return number != 1 && !swarm_has_clones(p->swarm) && swarm_present(p->swarm, 1) && first->number != 0 &&
           first->wipe_count == 0 && !first->leaving && !first->unfit && swarm_present(p->swarm, number) &&
           swarm_node(p->swarm, number)->number != 0;
}

static void readdress(struct plan_fault *f, uint32_t number, uint32_t place, uint16_t port) {
    struct sim_host *h = plan_host(f->plan, number);
    sim_host_readdress(h, place, sim_host_up(h) ? 0 : port);
    plan_describe(f, ", node %" PRIu32 " is at %s", number, sim_host_addr(h));
}

static void readdress_router(struct plan_fault *f, uint32_t number) {
    struct sim_host *h = plan_host(f->plan, number);
    struct sim_home home = sim_host_home(h);
    home.outer = f->plan->swarm->count + ++f->plan->places;
    sim_host_set_home(h, home);
    plan_describe(f, ", the router of node %" PRIu32 " has the address %" PRIu32, number, home.outer);
}

/* Moves one host or several, while they are down or running. Several hosts may swap their addresses. */
void begin_readdress(struct plan_fault *f) {
    struct plan *p = f->plan;
    uint32_t moved[FAULT_MOVED_MAX], places[FAULT_MOVED_MAX], count = 0;
    bool several = prng_chance(&f->prng, 400000), exchange = prng_chance(&f->prng, 500000);
    bool down = prng_chance(&f->prng, 500000);
    uint16_t port = (uint16_t)(SIM_PORT + prng_below(&f->prng, 2));
    uint64_t chosen = several ? prng_u64(&f->prng) : 0;
    chosen |= several ? prng_u64(&f->prng) : 0;
    for (uint32_t number = 2; number <= p->swarm->count && count < FAULT_MOVED_MAX; number++) {
        if (!may_readdress(p, number) || (number != f->host && (chosen >> number % 64 & 1) == 0)) {
            continue;
        }
        if (down) {
            plan_crash(f, number, SIM_CRASH_POWER, plan_lasting(f));
        }
        if (sim_host_home(plan_host(p, number)).outer != 0 && prng_chance(&f->prng, FAULT_ONLY_OUTER)) {
            readdress_router(f, number);
            continue;
        }
        places[count] = sim_host_place(plan_host(p, number));
        moved[count++] = number;
        readdress(f, number, p->swarm->count + ++p->places, port);
    }
    for (uint32_t i = 0; exchange && count > 1 && i < count; i++) {
        readdress(f, moved[i], places[(i + 1) % count], port);
    }
    if (f->text[0] == '\0') {
        plan_describe(f, "no node may move");
    }
    f->until_us = 0;
}
