/* The state of an agent. Each step compares the view with that state, and sends the writes that are missing. Every
 * write is conditional on the revisions that it was derived from, and only the view reports its effect. A write with
 * an unknown outcome therefore needs no special handling. */
#ifndef SHOAL_JOBS_AGENT_INTERNAL_H
#define SHOAL_JOBS_AGENT_INTERNAL_H

#include "cli/jobs/scheduler/agent.h"
#include "cli/jobs/scheduler/marks_internal.h"
#include "cli/jobs/scheduler/txn_internal.h"

#define JOBS_RETRY_MS 250        /* before a failed request is sent again */
#define JOBS_ERASURES_MAX 32     /* of old batches at a time, to keep up with as many submitters */
#define JOBS_RESUMING UINT64_MAX /* as `resumed_revision`: the swarm has not confirmed the earlier run's lease yet */

/* One request at a time. The next may follow when the view includes its effect. */
struct jobs_slot {
    struct client_op *op;
    bool is_txn;
    uint64_t revision, retry_at_ms;
};

/*   CLAIMING ──the view shows the claim──▶ STARTING ──event──▶ RUNNING ──driver──▶ ENDED
 *
 * An attempt that is stopped or refused before its start goes straight to ENDED. An attempt without a process is freed
 * as soon as the view no longer shows its claim. */
enum attempt_state { ATTEMPT_CLAIMING, ATTEMPT_STARTING, ATTEMPT_RUNNING, ATTEMPT_ENDED };

struct jobs_attempt {
    struct jobs_start start;
    enum attempt_state state;
    struct buf bytes; /* its checkpoint, to which `start` points */
    char job[JOBS_NAME_SIZE];
    struct jobs_resources reserves; /* until the view shows its claim */
    struct jobs_slot slot;
    bool ready;
    char health[JOBS_MESSAGE_SIZE]; /* its message while it fails its check, or "" */
    enum jobs_stop stop;
    bool stop_is_due, is_killed;
    uint64_t started_ms, ended_ms;
    struct jobs_result result;
    char message[JOBS_MESSAGE_SIZE];
    bool exceeds_rights;    /* of its job's owner; it must stop, and publish nothing */
    struct client_op *move; /* the claim of the output `claimed`, or after all claims the move of `published` */
    uint32_t claimed, published;
    bool may_have_moved; /* that output may have been published by an earlier request */
    bool has_next;       /* its result was sent together with a claim of the task `next` */
    uint64_t next;
    TAILQ_ENTRY(jobs_attempt) link;
};

struct jobs_agent {
    struct client_op op;
    struct jobs_pool pool;
    char name[JOBS_NAME_SIZE];
    struct jobs_agent_record record;
    struct buf strings; /* to which the record points */
    uint64_t ttl_ms, balance_ms;
    uint64_t now_ms, wake_ms;
    uint64_t watch_at_ms;

    /* registration.c */
    uint8_t swarm[SWARM_ID_SIZE];
    bool knows_swarm;
    struct client_op *status, *keeper;
    struct jobs_slot registration;
    uint64_t lease;
    uint64_t deadline_ms, reported_deadline_ms; /* fenced attempts must be dead by then */
    struct jobs_member *self;                   /* NULL unless the view is complete and shows its lease */
    uint64_t resumed_revision;                  /* an older view may show claims that an earlier run has completed */
    char fault[JOBS_MESSAGE_SIZE];
    bool joined, join_is_due;
    bool keys_unpublished; /* the view does not show the keys of the last jobs_agent_trust yet */
    uint64_t evict_at_ms;  /* while it is leaving */
    uint64_t idle_ms;      /* since when no process has run */

    TAILQ_HEAD(, jobs_attempt) attempts;
    struct jobs_marks marks;
    struct buf notices, event; /* terminated messages; the bytes of the last event */
    uint64_t last_notice;      /* its hash */

    /* admission.c */
    struct client_op *download;
    struct buf list;
    struct digest list_digest;
    uint64_t download_at_ms;
    struct jobs_slot refusal;

    /* owners.c */
    struct client_op *owner_request;
    struct jobs_slot disowning;

    /* update.c */
    struct jobs_slot update;
    bool may_not_roll_back;

    /* pool_tasks.c */
    struct jobs_slot task, erasures[JOBS_ERASURES_MAX];
    struct client_op *clock;
    uint64_t wall_offset_ms, swarm_offset_ms; /* from the client's clock, modulo 2^64 */
    bool knows_time;
    uint64_t clock_at_ms, clock_sent_ms;
    uint64_t clock_read_ms; /* when the last successful reading was requested */
};

/* ---- agent_state.c ---- */

/* Fails the agent and returns NULL if memory runs out. */
struct jobs_attempt *jobs_attempt_new(struct jobs_agent *a, const struct jobs_job *job, struct jobs_task *task);
void jobs_attempt_free(struct jobs_agent *a, struct jobs_attempt *attempt);
/* Whether this time has come. If not, the agent will step again then. */
bool jobs_is_due(struct jobs_agent *a, uint64_t at_ms);
/* Queues a message for the driver's log, unless it repeats the last one. */
void jobs_notice(struct jobs_agent *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports the failure of a request. Fails the agent if a retry cannot succeed. */
void jobs_report_failure(struct jobs_agent *a, const struct client_op *request);
bool jobs_slot_is_free(struct jobs_agent *a, struct jobs_slot *slot);
void jobs_slot_send(struct jobs_agent *a, struct jobs_slot *slot, struct jobs_txn *txn);
/* Begins a transaction that writes a task under the agent's lease, if the task is still as in the view. A NULL record
 * removes it. */
void jobs_txn_task(struct jobs_txn *txn, const struct jobs_agent *a, const struct jobs_job *job,
                   const struct jobs_task *task, const struct jobs_task_record *record);
/* Removes files in the background. A failure leaves them until the job is removed. */
void jobs_discard(struct jobs_agent *a, struct jobs_path prefix, const char *before);
/* Since 1970: by the swarm's clock if that is known, and the later of that and the machine's own time. */
uint64_t jobs_swarm_time_ms(const struct jobs_agent *a);
uint64_t jobs_latest_time_ms(const struct jobs_agent *a);

/* ---- the parts of a step ---- */

void jobs_step_registration(struct jobs_agent *a);
void jobs_step_admission(struct jobs_agent *a);
void jobs_step_owners(struct jobs_agent *a);
void jobs_step_attempts(struct jobs_agent *a);
void jobs_step_claims(struct jobs_agent *a);
void jobs_step_pool_tasks(struct jobs_agent *a);
void jobs_step_updates(struct jobs_agent *a);

/* ---- admission.c ---- */

/* Whether the agent has verified the job and its task list. */
static inline bool jobs_is_admitted(const struct jobs_job *job) {
    return job->admission.list && !job->admission.refusal;
}
/* Discards the verdicts that the keys of this new record change. */
void jobs_review_trust(struct jobs_agent *a, const struct jobs_agent_record *record);
bool jobs_has_expired(const struct jobs_agent *a, const struct jobs_spec *spec); /* by either clock */
/* Records that an admitted task starts. Returns NULL, or the reason why it must not. */
const char *jobs_admit_start(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task);
/* Undoes that for an attempt whose command has not run. */
void jobs_retract_start(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_start *start);

/* ---- owners.c ---- */

/* Whether the job may start an attempt or publish an output now. */
bool jobs_is_within_rights(const struct jobs_agent *a, const struct jobs_job *job);
static inline bool jobs_awaits_disowning(const struct jobs_job *job) {
    return job->owner_check.excess[0] != '\0' && !job->has_stop;
}

/* ---- runs.c; `tick_ms` is 0 for a run outside the schedule ---- */

/* The revision of the job's last authorized request for a run or a restart, or 0. */
uint64_t jobs_requested_at(const struct jobs_agent *a, const struct jobs_job *job);
/* Brings the marks of an admitted periodic job up to date. */
void jobs_review_runs(struct jobs_agent *a, const struct jobs_job *job, struct jobs_mark *ticks);
/* Why a run must not start here, or NULL. */
const char *jobs_run_refusal(const struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms);
struct jobs_mark *jobs_run_mark(const struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms);
uint64_t jobs_run_serial(const struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms);

/* ---- pool_tasks.c ---- */

/* Whether the agent has read the swarm's clock since this time. If not, it will. */
bool jobs_has_read_clock_since(struct jobs_agent *a, uint64_t since_ms);

/* ---- checkpoint.c ---- */

/* Fills in `start` with copies, because the view may drop the job at any time. Returns false if memory runs out. */
bool jobs_attempt_copy(const struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                       const struct jobs_task_record *claim);

/* ---- claims.c ---- */

/* May add a claim of another task of the list to the transaction that commits this attempt's success. */
void jobs_claim_next(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                     struct jobs_txn *txn);

/* ---- result.c ---- */

/* Commits the result of an attempt that holds its claim, and publishes its outputs. */
void jobs_commit(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                 const struct jobs_task *task);

/* ---- update.c ---- */

/* When a ready instance has been ready for long enough to replace another. */
uint64_t jobs_healthy_at_ms(const struct jobs_job *job, const struct jobs_task *task);
/* Whether the instances that the service wants, except `task`, are ready, and with `updated` also of its last
 * generation. An instance that no agent could start does not count, because it would block the others for ever. */
bool jobs_others_are_ready(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task,
                           bool updated);
/* Whether the attempt would be the same if it started now. */
bool jobs_is_current(const struct jobs_attempt *attempt, const struct jobs_job *job);
/* Whether this only instance of a service may have its successor beside it, on the same agent. */
bool jobs_may_overlap(const struct jobs_attempt *attempt, const struct jobs_job *job);
/* Whether such a successor may have failed because of the old instance, and gets another attempt without it. */
bool jobs_may_have_collided(const struct jobs_job *job, const struct jobs_task *task);

/* ---- moves.c ---- */

/* Why a running attempt that holds its claim must stop now. */
enum jobs_stop jobs_stop_reason(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task);
/* Begins or cancels an update or a move of such an attempt, if it is time for that. */
void jobs_consider_move(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                        const struct jobs_task *task);

#endif
