/* The processes that agents have run for the jobs of a pool, and the rules that they must obey. It sees only starts and
 * deaths, and shares no code with the scheduler. */
#ifndef SHOAL_JUDGES_ATTEMPTS_H
#define SHOAL_JUDGES_ATTEMPTS_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stdint.h>

#define JUDGED_VERSION_SIZE 16
#define JUDGED_REVOCATION_US 5000000 /* The manual's time for a change of rights. */

struct judged_attempt {
    uint64_t task, token, generation, tick_ms, state_token;
    uint32_t agent;
    uint64_t started_us, ended_us;
    bool alive, ready;
    bool signalled; /* It was signalled before it exited by itself. */
    bool succeeded;
    bool has_input;
    uint8_t input[JUDGED_VERSION_SIZE]; /* The version that it was given. */
    SLIST_ENTRY(judged_attempt) link;
};

/* An acknowledged put of a job's input. One ends before the next begins. */
struct judged_input {
    uint8_t version[JUDGED_VERSION_SIZE];
    uint64_t acknowledged_us;
    SLIST_ENTRY(judged_input) link;
};

struct judged_job {
    bool is_periodic;
    bool may_overlap; /* A service that is not exclusive. */
    bool at_most_once;
    SLIST_HEAD(, judged_attempt) attempts; /* Newest first. */
    SLIST_HEAD(, judged_input) inputs;     /* Likewise. */
    uint64_t revoked_us;                   /* Since then its owner has lacked the rights, unless it is 0. */
};

/* Records a live copy of the attempt. *ret_violation is the rule that this start breaks, or NULL. */
struct judged_attempt *judged_job_start(struct judged_job *job, const struct judged_attempt *attempt,
                                        const char **ret_violation);
void judged_job_release(struct judged_job *job);

void judged_job_put_input(struct judged_job *job, const uint8_t version[JUDGED_VERSION_SIZE], uint64_t now_us);
/* Records the version that an attempt was given. Returns the rule that this breaks, or NULL. */
const char *judged_job_input(struct judged_job *job, struct judged_attempt *attempt,
                             const uint8_t version[JUDGED_VERSION_SIZE]);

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
