/* The steps that the scenarios about the two sides of a rollback share. */
#ifndef SHOAL_SIM_SIDES_STEPS_H
#define SHOAL_SIM_SIDES_STEPS_H

#include "simnet/scenarios/remedies.h"

#define CHUNKY 140000
#define SOON_MS 10000
#define OUT_AFTER_MS 20000
#define MEETING_MS 60000 /* longer than a node needs to retire its replicas, or to go out */

enum { KEEPER = 1, COPY, ABSENT };

void sides_put_files(struct sim_fixture *d, uint32_t node, const char *history);
/* The checker of chunks knows only the voters of the first history, so a second with other voters gets no chunks. */
void sides_put_inline(struct sim_fixture *d, uint32_t node, const char *history);
void sides_restart(struct sim_fixture *d, uint32_t node);
void sides_crash_all(struct sim_fixture *d);
void sides_start_copy(struct sim_fixture *d, uint32_t node, struct sim_copy *copy);
/* Leaves the keeper down with one history, and the two others running with a second. */
void sides_fork(struct sim_fixture *d, uint32_t restarts_before, uint32_t restarts_after);
/* The same, in a new swarm. */
struct sim_fixture *sides_fork_three(struct script *s, uint32_t restarts_before, uint32_t restarts_after);
void sides_expect_advice(struct sim_fixture *d, uint32_t node, enum remedy_kind remedy);
bool sides_has_pending_loss(struct sim_fixture *d, uint32_t node);

#endif
