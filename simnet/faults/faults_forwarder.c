/* Waits until a writer sends a chunk to a replica that is to pass it on, and then kills or slows that replica.
 * At times it strikes any host instead, such as one that is to fetch the chunk. */
#include <inttypes.h>

#include "node/chunks/inspect.h"
#include "simnet/faults/faults_internal.h"
#include "simnet/world/sim.h"

#define LOOK_EVERY_US (4 * SIM_MS)
#define STRIKE_WITHIN_US (30 * SIM_MS) /* Before the replica has stored the chunk, or while others fetch it. */

static uint32_t host_of_member(struct swarm *w, uint32_t member) {
    for (uint32_t host = 1; host <= w->count; host++) {
        if (swarm_present(w, host) && swarm_node(w, host)->number == member) {
            return host;
        }
    }
    return 0;
}

static uint32_t find_forwarder(struct plan *p) {
    for (uint32_t host = 1; host <= p->swarm->count; host++) {
        const struct node *node = swarm_node(p->swarm, host)->node;
        if (!sim_host_up(plan_host(p, host)) || !node || !node_chunks(node)) {
            continue;
        }
        const uint32_t member = chunks_busy_source(node_chunks(node));
        if (member != 0) {
            return host_of_member(p->swarm, member);
        }
    }
    return 0;
}

static void strike_forwarder(struct plan_fault *f) {
    const uint64_t lasts_us = plan_lasting(f);
    f->until_us = sim_now_us(fault_sim(f)) + lasts_us;
    sim_cancel(fault_sim(f), &f->undo);
    sim_at(fault_sim(f), &f->undo, f->until_us);
    switch (prng_below(&f->prng, 4)) {
    case 0:
        plan_crash(f, f->host, SIM_CRASH_POWER, lasts_us);
        break;
    case 1:
        plan_crash(f, f->host, SIM_CRASH_PROCESS, lasts_us);
        break;
    case 2:
        f->slow_envs = 1u << DISK_CHUNKS;
        f->slow_factor = (uint32_t)prng_range(&f->prng, 50, 400);
        fault_set_pace(f->plan);
        plan_describe(f, "the chunks of node %" PRIu32 " are %" PRIu32 " times slower", f->host, f->slow_factor);
        break;
    default:
        f->link = (struct sim_link){.delay_us = 500, .bytes_per_ms = (uint32_t)prng_range(&f->prng, 100, 1000)};
        f->linked = true;
        fault_set_links(f->plan);
        plan_describe(f, "the links of node %" PRIu32 " carry %" PRIu32 " kB/s", f->host, f->link.bytes_per_ms);
    }
    plan_publish(f);
}

static void look_for_forwarder(struct plan_fault *f) {
    const uint32_t host = find_forwarder(f->plan);
    if (host == 0) {
        fault_step_after(f, look_for_forwarder, LOOK_EVERY_US);
        return;
    }
    if (prng_below(&f->prng, 3) != 0) {
        f->host = host;
    }
    fault_step_after(f, strike_forwarder, 1 + prng_below(&f->prng, STRIKE_WITHIN_US));
}

void begin_forwarder(struct plan_fault *f) {
    plan_describe(f, "waits for a large put");
    f->plan->swarm->wants_large_put = true;
    look_for_forwarder(f);
}
