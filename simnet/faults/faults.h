/*
 * The interface between the fault schedule and the faults. plan.c decides the kind, time, host and duration of each
 * fault. The faults_*.c files inject it and undo it.
 */
#ifndef SHOAL_FAULTS_H
#define SHOAL_FAULTS_H

#include "simnet/faults/plan.h"

const char *fault_name(enum plan_kind kind);
uint32_t fault_weight(enum plan_kind kind);
/* Returns how long this kind of fault occupies its slot, even if it is skipped. 0 means a random duration. */
uint64_t fault_keeps_us(const struct plan_fault *f);
/*
 * Injects the fault, whose `kind`, `host` and `until_us` are set. It describes itself in f->text, and corrects
 * `until_us` if its effect ends at another time than its slot is freed. It may draw only from f->prng.
 */
void fault_begin(struct plan_fault *f);
/* Undoes a fault that is no longer active. The effects of other active faults remain. */
void fault_end(struct plan_fault *f);
/* Notifies the fault that a put of `size` bytes was just acknowledged. */
void fault_acknowledged(struct plan_fault *f, uint64_t size);

/* ---- functions of plan.c for the faults -------------------------------------------------------------------------- */

/* Appends to f->text. The text is part of the run's hash. */
void plan_describe(struct plan_fault *f, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints f->text as a line of the schedule, and clears it. A fault calls this for each step after its first. */
void plan_publish(struct plan_fault *f);
/* Draws a duration from the seed's distribution. */
uint64_t plan_lasting(struct plan_fault *f);
/* Crashes the host if it is up, and restarts it after `for_us`. */
void plan_crash(struct plan_fault *f, uint32_t number, enum sim_crash how, uint64_t for_us);
/* Returns a host that leads the group of one of the workload's names, or else `otherwise`. */
uint32_t plan_leader(struct plan *p, uint64_t random, uint32_t otherwise);
struct sim_host *plan_host(struct plan *p, uint32_t number);
size_t plan_link(const struct plan *p, uint32_t from, uint32_t to); /* Index of a directed link. */

#endif
