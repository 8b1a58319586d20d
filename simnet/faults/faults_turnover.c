/* One member is down while the members that it knows are drained and replaced, one after the other. */
#include <inttypes.h>

#include "simnet/faults/faults_internal.h"
#include "simnet/swarm/nat.h"
#include "simnet/swarm/roles.h"
#include "simnet/world/sim.h"

#define TURNOVER_STEP_US (500 * SIM_MS)

/* Returns a host that the absent member knows and that may drain now, or 0. */
static uint32_t next_to_drain(const struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    uint32_t staying = 0, found = 0;
    for (uint32_t host = 1; host <= w->count; host++) {
        const struct swarm_node *n = swarm_node(w, host);
        if (!swarm_present(w, host)) {
            continue;
        }
        if (n->leaving) {
            return 0;
        }
        bool known = host <= PLAN_KNOWN_MAX && n->number != 0 && n->number == f->copied_numbers[host - 1];
        found = known && host != f->host && !nat_needs(w, host) && !sim_roles_need(w, host) ? host : found;
        staying++;
    }
    return staying > w->replicas ? found : 0;
}

static void turnover_step(struct plan_fault *f) {
    struct plan *p = f->plan;
    if (sim_host_up(plan_host(p, f->host))) {
        return;
    }
    fault_step_after(f, turnover_step, TURNOVER_STEP_US);
    operator_note_epoch(&p->sim_operator, f->host);
    if (!operator_done(&p->sim_operator) || swarm_has_clones(p->swarm)) {
        return;
    }
    uint32_t joins = fault_join_vacant(p), drains = joins == 0 ? next_to_drain(f) : 0;
    if (drains != 0) {
        swarm_node(p->swarm, drains)->leaving = true;
        operator_request(&p->sim_operator, drains, CLIENT_DRAIN);
    }
    if (joins != 0 || drains != 0) {
        plan_describe(f, "node %" PRIu32 " %s", joins ? joins : drains, joins ? "joins" : "drains");
        plan_publish(f);
    }
}

void begin_turnover(struct plan_fault *f) {
    struct plan *p = f->plan;
    struct swarm_node *n = swarm_node(p->swarm, f->host);
    if (!n->ready || n->leaving || swarm_has_clones(p->swarm) || p->swarm->replicas < 3) {
        plan_describe(f, "node %" PRIu32 " cannot be spared", f->host);
        return;
    }
    for (uint32_t i = 0; i < p->swarm->count && i < PLAN_KNOWN_MAX; i++) {
        f->copied_numbers[i] = p->swarm->nodes[i].number;
    }
    f->turn = 1;
    plan_crash(f, f->host, SIM_CRASH_POWER, f->until_us - sim_now_us(fault_sim(f)));
    ticket_release(&n->ticket);
    fault_step_after(f, turnover_step, 0);
}

void fault_end_turnover(struct plan_fault *f) {
    if (f->turn != 0) {
        operator_rejoin(&f->plan->sim_operator, f->host);
    }
}
