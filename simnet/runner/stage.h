/*
 * The phases that seeded runs and scenarios share: forming a swarm, running it with periodic invariant checks, and the
 * final checks of a healed swarm. A function that returns bool returns false if the run has failed. The first failure
 * is kept as the reason.
 */
#ifndef SHOAL_STAGE_H
#define SHOAL_STAGE_H

#include "node/verdict/verdict.h"
#include "simnet/faults/plan.h"
#include "simnet/runner/run.h"
#include "simnet/swarm/space_load.h"
#include "simnet/swarm/workload.h"

#define STAGE_CALL_US (60 * SIM_SECOND)

struct stage {
    struct run_result *result;
    enum run_checker checking; /* The checker to which the next failure is attributed. */
    struct swarm swarm;
    uint32_t founders; /* Hosts that form the initial swarm. */
    struct history history;
    struct workload load;
    const struct plan *plan; /* NULL in scenarios. */
};

/* Fails the run, unless it has already failed. Always returns false. */
bool stage_fail(struct stage *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Records the run's progress in the result, where it survives the death of the process. */
void stage_record_progress(struct stage *t);
/* Runs until done(ctx), or for `limit_us`. `done` may be NULL. Reaching the limit is not a failure. */
bool stage_run_until(struct stage *t, uint64_t limit_us, bool (*done)(const void *ctx), const void *ctx);
/* Sends a request and waits for the response. An error status in the response does not fail the run. */
bool stage_request(struct stage *t, uint32_t number, struct user_request *request, struct user_result *ret_result);
/* Runs `shoal status`. The remedies lose their `text`. */
bool stage_verdict(struct stage *t, uint32_t number, struct swarm_verdict *out);

/* Returns the first host after `number` that has joined and has not left, or 0. */
uint32_t stage_next(struct stage *t, uint32_t number);
/* Returns the host that leads the group in the highest term, or 0. */
uint32_t stage_leader(struct stage *t, uint32_t group);
/* Returns the group of a name, or 0 while no node is ready. */
uint32_t stage_group_of(struct stage *t, const char *text);

/* Gets a ticket from node 1. */
bool stage_invite(struct stage *t, struct user_result *response, struct ticket *out);
bool stage_start_node(struct stage *t, uint32_t number);
/* Starts the founders one after another, so that they form a swarm. */
bool stage_form_swarm(struct stage *t, struct user_result *response);

/* Waits until every node reports all arcs as healthy and all members as reachable. */
bool stage_wait_healthy(struct stage *t, struct user_result *response);
/* In a run with storage policies, gives each bucket a random one. The last ones override all earlier requests. */
bool stage_draw_policies(struct stage *t, bool last, struct user_result *response);
/* Stores a small and a large file through every node. Each put must succeed at the first attempt. */
bool stage_write_all(struct stage *t, struct user_result *response);
/* Reads every name through every node, and checks that they agree. */
bool stage_read_all_back(struct stage *t, struct user_result *first, struct user_result *response);
/* Checks that a ticket can still be created. */
bool stage_check_invite(struct stage *t, struct user_result *response);
/* Checks that every node lists exactly the files that stage_read_all_back has found. */
bool stage_list_all(struct stage *t, struct user_result *response);
bool stage_check_history(struct stage *t);
/* Waits until the stopped workloads have settled, and runs their final checks. */
bool stage_check_spaces(struct stage *t, struct space_load *load);
/* Waits until the background work is done and the disks pass the audit (audit.h). */
bool stage_wait_audit(struct stage *t);
/* Waits until the nodes send little to each other. Without clients they must, whether or not the swarm is healthy. */
bool stage_wait_idle(struct stage *t);

#endif
