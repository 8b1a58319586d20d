/* Which agent should run a task. These are functions of the view, so agents agree without exchanging messages. */
#ifndef SHOAL_JOBS_PLACEMENT_H
#define SHOAL_JOBS_PLACEMENT_H

#include "cli/jobs/scheduler/pool.h"

#define JOBS_REASON_SIZE 256
#define JOBS_RANK_WAIT_MS 500 /* for each agent that ranks higher and has not acted */

bool jobs_is_selected(const struct jobs_spec *spec, const char *name, const struct jobs_agent_record *agent);
bool jobs_is_trusted(const struct jobs_agent_record *agent, const uint8_t key[IDENTITY_PUBLIC_SIZE]);
/* Whether the agent could run the job if it were idle, and whether it can take a further task now. Otherwise they
 * write the reason, unless that is NULL. */
bool jobs_is_eligible(const struct jobs_job *job, const struct jobs_member *member, char reason[JOBS_REASON_SIZE]);
bool jobs_fits(const struct jobs_job *job, const struct jobs_member *member, char reason[JOBS_REASON_SIZE]);
/* Whether an agent other than the task's holder fits, or with `may_stay` the holder once the task has stopped. */
bool jobs_has_destination(const struct jobs_pool *pool, const struct jobs_job *job, const struct jobs_task *task,
                          bool may_stay);

struct jobs_plan {
    struct jobs_member *self;
    struct jobs_resources claiming; /* by its claims that the view does not show yet */
    uint64_t now_ms;
    uint64_t wake_ms; /* jobs_plan lowers it to the time at which its result changes */
    void (*claim)(void *ctx, struct jobs_job *job, struct jobs_task *task);
    void *ctx;
};
/* Assigns each claimable task to the best agent that still fits, and calls `claim` for the tasks of `self`. Those
 * include the tasks that better agents have left unclaimed for too long. */
void jobs_plan(struct jobs_pool *pool, struct jobs_plan *plan);
/* Whether the plan could give a free slot of the agent to another job before it gives it to this list. */
bool jobs_is_outranked(const struct jobs_pool *pool, const struct jobs_job *list, const struct jobs_member *member);
/* The time before which a task is not claimed, because its last attempt has failed. */
uint64_t jobs_retry_at_ms(const struct jobs_job *job, const struct jobs_task *task);

/* An agent that would be much less loaded with this running task than its holder is now, or NULL. */
const struct jobs_member *jobs_balance_target(struct jobs_pool *pool, const struct jobs_job *job,
                                              const struct jobs_task *task);
/* How long an agent leaves the bookkeeping of a job to others. */
uint64_t jobs_task_wait_ms(const struct jobs_pool *pool, const struct jobs_job *job, const struct jobs_member *self);

#endif
