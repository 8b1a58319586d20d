/* The fault of a compromised member: forged messages are sent with its key, in addition to its node's own. */
#include <inttypes.h>

#include "simnet/faults/faults_internal.h"
#include "simnet/faults/forge.h"
#include "simnet/swarm/forger.h"
#include "simnet/world/sim.h"

#define FORGE_PAUSE_US (30 * SIM_MS) /* Mean interval between forgeries. */
#define FORGE_TEXT 80

static void forge_step(struct plan_fault *f) {
    char text[FORGE_TEXT];
    forge_draw(f->plan->swarm, f->host, &f->prng, text, sizeof(text));
    if (text[0] != '\0') {
        sim_note(fault_sim(f), "#%" PRIu32 " node %" PRIu32 " forges: %s", f->number, f->host, text);
    }
    fault_step_after(f, forge_step, 1 + prng_exponential(&f->prng, FORGE_PAUSE_US));
}

/* Returns whether a forgery other than `but` is active. A swarm tolerates only one lying member at a time. */
bool fault_forging(const struct plan *p, const struct plan_fault *but) {
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        const struct plan_fault *other = &p->faults[i];
        if (other != but && other->active && !other->skipped && other->kind == PLAN_FORGE) {
            return true;
        }
    }
    return false;
}

void begin_forge(struct plan_fault *f) {
    if (fault_forging(f->plan, f) || swarm_has_clones(f->plan->swarm)) {
        f->until_us = 0;
        plan_describe(f, "a node already forges, or has a clone");
        return;
    }
    plan_describe(f, "node %" PRIu32, f->host);
    f->plan->swarm->forged = true;
    fault_step_after(f, forge_step, 0);
}
