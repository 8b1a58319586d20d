/* The view of a pool: its records as of one revision, and the facts that follow from them. Every agent and observer
 * derives the same facts from the same revision. */
#ifndef SHOAL_JOBS_POOL_H
#define SHOAL_JOBS_POOL_H

#include <string.h>

#include "cli/lib/core/link/op.h"
#include "node/wire/job_owner.h"
#include "node/wire/job_request.h"
#include "cli/jobs/scheduler/table.h"

struct jobs_attempt;

struct jobs_member { /* an agent, or the drain request for an absent one */
    char name[JOBS_NAME_SIZE];
    uint64_t lease; /* 0: it is absent */
    struct jobs_agent_record record;
    uint8_t *bytes; /* to which the record points */
    uint8_t drain;
    char fault[JOBS_MESSAGE_SIZE]; /* why it can start nothing, or "" */
    uint64_t seen_ms;              /* when this view received the record */
    uint64_t hash, host_hash, zone_hash;
    /* Derived: */
    struct jobs_resources reserved, steady; /* by all its tasks, and by its services and movable tasks */
    uint32_t attempts;
    /* Working state of placement.c: */
    struct jobs_resources planned, held_back; /* the latter from lists, for instances that do not fit yet */
    bool eligible;
    uint32_t siblings[3]; /* instances of one service in its zone, on its host and on the agent itself */
};

struct jobs_task {
    char name[JOBS_NAME_SIZE];
    uint64_t number, revision, seen_ms;
    struct jobs_task_record record;
    /* Derived: */
    enum jobs_phase phase;      /* WAITING also if the claim has ended and the task may be claimed again */
    bool is_held;               /* it waits because of the job's `running_max` */
    struct jobs_member *holder; /* NULL unless it is RUNNING or PUBLISHING */
    /* Working state of the agent that owns the view: */
    struct jobs_attempt *attempt;
    uint64_t offered_ms; /* since when a better agent has failed to claim it; 0: not yet */
};

struct jobs_refusal {
    char name[JOBS_NAME_SIZE]; /* of the agent */
    struct jobs_refusal_record record;
};

struct jobs_request {
    uint64_t revision; /* that stored it; 0: there is none */
    struct jobs_request_record record;
    bool is_signed;
};

/* An agent's own verdict on a specification. It is cleared when the specification changes. */
struct jobs_admission {
    bool checked;
    const char *refusal; /* a constant, or NULL */
    char mark[JOBS_NAME_SIZE], request_mark[JOBS_NAME_SIZE];
    uint8_t *list;     /* the verified task list, while the agent needs it */
    uint32_t *offsets; /* of its entries */
};

/* An agent's own knowledge of the rights of a job's owner. It is cleared when the job or its owner changes. */
struct jobs_owner_check {
    bool is_pending;                /* the request in progress will decide it */
    uint64_t sent_ms;               /* of the last request; 0: there was none */
    uint64_t confirmed_until_ms;    /* attempts may start and publish until then */
    char excess[JOBS_MESSAGE_SIZE]; /* why the job must be stopped, or "" */
};

struct jobs_job {
    char name[JOBS_NAME_SIZE];
    uint64_t revision; /* of its specification; 0: there is none */
    bool readable;     /* that specification has been decoded, and bears this name */
    struct jobs_signed job;
    uint8_t *bytes; /* of the record, to which `job` points */
    size_t size;
    uint64_t hash;
    uint64_t running_max; /* only this many unfinished tasks, the first in their order, may be claimed; 0: all */
    bool halts;           /* the first failed task stops it */
    struct jobs_progress progress;
    uint64_t progress_revision;
    uint64_t next_tick_ms;    /* CLIENT_NEVER unless it is periodic and its schedule has been started */
    bool has_stop, has_owner; /* the latter: the key of its attached submitter exists */
    uint64_t stop_revision;
    char stop_reason[JOBS_MESSAGE_SIZE]; /* "" unless it was stopped because it exceeds its owner's rights */
    struct jobs_owner_record client;     /* see jobs_owner_of */
    uint64_t client_revision;
    struct jobs_update_record update;
    uint64_t update_revision;
    uint8_t *fallback; /* a signed specification */
    size_t fallback_size;
    struct jobs_request request, approval;
    struct jobs_table tasks, refusals;
    bool has_changed; /* since the facts were derived */
    /* Derived: */
    bool stopped;                 /* by request, or because its submitter is gone */
    uint64_t counts[JOBS_PHASES]; /* of all tasks, with or without a record */
    uint64_t open;                /* tasks with a record that are not final */
    uint32_t claimable, moving;
    bool finished; /* no attempt runs, and none will start without a new specification */
    uint64_t finished_ms;
    /* Working state of the agent that owns the view: */
    struct jobs_admission admission;
    struct jobs_owner_check owner_check;
    uint64_t task_ms; /* since when a pool task has been due; 0: none is */
};

struct jobs_pool {
    char name[JOBS_NAME_SIZE];
    struct jobs_path space;
    struct jobs_table members, jobs;
    uint64_t revision;
    bool complete; /* false during a listing, and while the view is older than an earlier one */
    uint64_t turn_revision, turn_ms;
    struct client_op *watch;
    uint64_t newest_revision;
    char only_job[JOBS_NAME_SIZE]; /* unless it is "", the view ignores all other jobs, and their reservations */
};

/* Fails the operation and returns false if the name is invalid. The pool must be released in either case. */
bool jobs_pool_init(struct jobs_pool *pool, struct client_op *op, const char *name);
void jobs_pool_release(struct jobs_pool *pool);
/* Starts the watch as a child of `op` if there is none, and applies its changes. Returns 0 if the view is complete and
 * has changed, CLIENT_PENDING, ERR_NOMEM or the error of `pool->watch`. Pointers to entries are invalid afterwards. */
int jobs_pool_update(struct jobs_pool *pool, struct client_op *op);
/* The two halves of an update. Applying a row may fail with ERR_NOMEM. */
int jobs_pool_apply(struct jobs_pool *pool, const struct space_row *row, uint64_t now_ms);
void jobs_pool_derive(struct jobs_pool *pool, uint64_t now_ms);

/* Returns NULL unless the agent is registered, or the job has a readable specification. */
struct jobs_member *jobs_find_member(const struct jobs_pool *pool, const char *name);
struct jobs_job *jobs_find_job(const struct jobs_pool *pool, const char *name);
struct jobs_task *jobs_find_task(const struct jobs_job *job, uint64_t number);

/* Whether a task may start again after its attempt was evicted or lost. */
static inline bool jobs_may_repeat(const struct jobs_spec *spec) {
    return spec->kind == JOBS_SERVICE || spec->tries > 1;
}
/* The expiry of a batch limits only the first start of a task. */
static inline bool jobs_outlasts_expiry(const struct jobs_spec *spec, const struct jobs_task_record *record) {
    return record->attempts > 0 && (spec->movable || jobs_may_repeat(spec));
}
/* The message of a running instance starts like this while it fails its check. */
#define JOBS_UNHEALTHY "the health check fails: "
static inline bool jobs_is_unhealthy(const struct jobs_task_record *record) {
    return strncmp(record->message, JOBS_UNHEALTHY, strlen(JOBS_UNHEALTHY)) == 0;
}
static inline bool jobs_is_draining(const struct jobs_member *member) {
    return member->drain != JOBS_DRAIN_NONE || member->record.leaving;
}
static inline bool jobs_is_claimable(const struct jobs_job *job, const struct jobs_task *task) {
    return (task->phase == JOBS_WAITING && !task->is_held) ||
           (task->phase == JOBS_RUNNING && task->record.move == JOBS_MOVE_HANDOVER && !job->stopped &&
            job->job.spec.kind == JOBS_SERVICE && task->number < job->job.spec.count);
}
/* A guarded update lasts until its instances are healthy, or until it is rolled back; see update.c. */
static inline bool jobs_is_updating(const struct jobs_job *job) {
    return job->update_revision != 0 && job->readable && !job->has_stop && job->job.spec.kind == JOBS_SERVICE &&
           job->update.generation == job->job.spec.generation;
}
static inline bool jobs_was_rolled_back(const struct jobs_job *job) {
    return job->update.failure[0] != '\0' && job->update.generation + 1 == job->job.spec.generation;
}
/* NULL if no record names the owner of this specification, as after a submission by release 0.9.0. */
const struct jobs_owner_record *jobs_owner_of(const struct jobs_job *job);
static inline bool jobs_is_disowned(const struct jobs_job *job) {
    return job->stop_reason[0] != '\0';
}
/* Whether the job has tasks that are still to get a record. */
bool jobs_has_unopened(const struct jobs_job *job);
/* The state of the job as a whole. It is never PUBLISHING. */
enum jobs_phase jobs_job_phase(const struct jobs_job *job);

/* An operation that only watches a pool. It notifies whenever jobs_watch_update may return 0. */
struct client_op *jobs_watch(struct client *client, struct client_op *parent, const char *pool);
/* The same for the agents and one job. It reads no other job, so its cost does not grow with the pool's history. */
struct client_op *jobs_watch_job(struct client *client, struct client_op *parent, const char *pool, const char *job);
int jobs_watch_update(struct client_op *op);
const struct jobs_pool *jobs_watch_pool(const struct client_op *op);

#endif
