/* Waits until a node requests a range of a chunk from another one. It then corrupts the first byte of that range on the
 * holder's disk, or kills the holder. */
#include <inttypes.h>

#include "node/chunks/inspect.h"
#include "simnet/faults/faults_internal.h"
#include "simnet/swarm/copies.h"
#include "simnet/world/sim.h"

#define LOOK_EVERY_US SIM_MS

static struct requested_range find_range(struct plan *p) {
    struct requested_range range = {0};
    for (uint32_t host = 1; host <= p->swarm->count && range.node == 0; host++) {
        const struct node *node = swarm_node(p->swarm, host)->node;
        if (sim_host_up(plan_host(p, host)) && node && node_chunks(node)) {
            range = chunks_requested_range(node_chunks(node));
        }
    }
    return range;
}

/* Returns false if the holder has no whole copy, or one that the swarm cannot spare. */
static bool corrupt_holder(struct plan_fault *f, const struct requested_range *range) {
    struct swarm *w = f->plan->swarm;
    if (!copies_is_expendable(w, f->host, &range->digest)) {
        return false;
    }
    if (!sim_disk_rot_byte(plan_host(f->plan, f->host), &range->digest, range->start)) {
        return false;
    }
    swarm_note_corrupt(w, f->host, &range->digest);
    plan_describe(f, "byte %zu of a chunk of node %" PRIu32 " is corrupt", range->start, f->host);
    f->until_us = 0;
    return true;
}

static void look_for_range(struct plan_fault *f) {
    const struct requested_range range = find_range(f->plan);
    f->host = range.node == 0 ? 0 : copies_host(f->plan->swarm, range.node);
    if (f->host == 0) {
        fault_step_after(f, look_for_range, LOOK_EVERY_US);
        return;
    }
    sim_at(fault_sim(f), &f->undo, sim_now_us(fault_sim(f)) + 1); /* This frees the slot for another fault. */
    const bool corrupts = prng_chance(&f->prng, PRNG_MILLION / 3 * 2);
    const enum sim_crash how = prng_chance(&f->prng, PRNG_MILLION / 2) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS;
    if (!corrupts || !corrupt_holder(f, &range)) {
        plan_crash(f, f->host, how, plan_lasting(f));
    }
    plan_publish(f);
}

void begin_range_holder(struct plan_fault *f) {
    plan_describe(f, "waits for a range");
    fault_step_after(f, look_for_range, LOOK_EVERY_US);
}
