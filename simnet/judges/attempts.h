/* The processes that agents have run for the jobs of a pool, and the rules that they must obey. It sees only starts and
 * deaths, and shares no code with the scheduler. */
#ifndef SHOAL_JUDGES_ATTEMPTS_H
#define SHOAL_JUDGES_ATTEMPTS_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stdint.h>

struct judged_attempt {
    uint64_t task, token, generation, tick_ms, state_token;
    uint32_t agent;
    uint64_t started_us, ended_us;
    bool alive, ready;
    bool signalled; /* It was signalled before it exited by itself. */
    bool succeeded;
    SLIST_ENTRY(judged_attempt) link;
};

struct judged_job {
    bool is_periodic;
    bool may_overlap; /* A service that is not exclusive. */
    bool at_most_once;
    SLIST_HEAD(, judged_attempt) attempts; /* Newest first. */
};

/* Records a live copy of the attempt. *ret_violation is the rule that this start breaks, or NULL. */
struct judged_attempt *judged_job_start(struct judged_job *job, const struct judged_attempt *attempt,
                                        const char **ret_violation);
void judged_job_release(struct judged_job *job);

/* The newest attempt of the task, or NULL. */
const struct judged_attempt *judged_job_last(const struct judged_job *job, uint64_t task);
/* The rule that is broken if the task's output was written by the attempt with this token, or NULL. */
const char *judged_job_output(const struct judged_job *job, uint64_t task, uint64_t token);

struct judged_counts {
    uint32_t started, alive, ready;
};
/* Counts the attempts of this generation, or with 0 of all. */
struct judged_counts judged_job_count(const struct judged_job *job, uint64_t generation);

#endif
