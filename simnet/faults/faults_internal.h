/* Functions shared by the faults_*.c files: the start of each kind of fault, and the helpers that undo them. */
#ifndef SHOAL_FAULTS_INTERNAL_H
#define SHOAL_FAULTS_INTERNAL_H

#include "simnet/faults/faults.h"

#define FAULT_BEGIN(id, function, name, weight) void begin_##function(struct plan_fault *f);
PLAN_FAULTS(FAULT_BEGIN)
#undef FAULT_BEGIN

bool fault_forging(const struct plan *p, const struct plan_fault *but);
struct sim *fault_sim(const struct plan_fault *f);
uint32_t fault_any_host(struct plan_fault *f);
/* A host that has never joined, or has left, begins to join. Returns its number, or 0 if there is none. */
uint32_t fault_join_vacant(struct plan *p);
/* Calls `step` after `after_us`, unless the fault ends first. */
void fault_step_after(struct plan_fault *f, void (*step)(struct plan_fault *f), uint64_t after_us);

/* ---- undoing a fault; the effects of other active faults remain -------------------------------------------------- */

void fault_unblock(struct plan_fault *f);
void fault_end_nat(struct plan_fault *f);
void fault_set_links(struct plan *p);
void fault_set_pace(struct plan *p);
void fault_set_syncs(struct plan *p);
void fault_set_speed(struct plan *p);
void fault_end_shrink(struct plan_fault *f);
void fault_end_full(struct plan_fault *f);
void fault_set_misreads(struct plan *p, uint32_t host);
void fault_end_parts(struct plan_fault *f);
void fault_end_clock_boot(struct plan_fault *f);
void fault_end_turnover(struct plan_fault *f);
void fault_end_stop(struct plan_fault *f);

#endif
