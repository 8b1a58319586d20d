/* libshoal: jobs. The conventions are those of shoal.h.
 *
 * A POOL is a set of agents and jobs, in the space jobs/POOL. A JOB is a signed specification. It has numbered TASKS:
 * the items of a batch, the instances of a service, or the runs of a periodic job. An ATTEMPT is one execution of a
 * task on one agent, and its TOKEN is the revision of its claim. A NULL pool is the pool "default".
 *
 * The files of a job lie under jobs/POOL/NAME/ID/, and are removed with it:
 *
 *     tasks.DIGEST           a long task list
 *     from/DIGEST/INPUT      a copy of an input of a service or a periodic job; it needs the right to read INPUT
 *     in/DIGEST              the same, as older jobs name it; a client with prefixes cannot read it
 *     claim/DIGEST           the task that may store the output with this name
 *     task/TASK/input.DIGEST the versions of an input with which a periodic run began
 *     stdin/...              standard input, in segments that shoal_job_sign_input has signed
 *     task/TASK/TOKEN/log/   the output of an attempt; at least the last SHOAL_ATTEMPTS_KEPT of a task are kept
 *     task/TASK/TOKEN/out/N  its output files, until they are published; those of a directory are below out/N/
 *     state/TASK/TOKEN/      the state directory that it has stored
 *
 * TASK is decimal, and TOKEN has 16 hexadecimal digits. */
#ifndef SHOAL_JOBS_H
#define SHOAL_JOBS_H

#include "shoal.h"

#ifdef __cplusplus
extern "C" {
#endif

#define SHOAL_JOB_NAME_MAX 63 /* bytes of the name of a pool, a job or an agent: letters, digits, '.', '_' and '-' */
#define SHOAL_JOB_TASKS_MAX 1000000
#define SHOAL_JOB_INSTANCES_MAX 1000
#define SHOAL_JOB_FILES_MAX 64      /* inputs of a task, and also outputs */
#define SHOAL_JOB_FAILURES_MAX 1000 /* a batch with this many failed tasks opens no further ones */
#define SHOAL_ATTEMPTS_KEPT 4

/* A list of strings that ends with NULL. In arguments, NULL is an empty list. */
typedef const char *const *shoal_strings;

/* ---- keys ------------------------------------------------------------------------------------------------------- */

struct shoal_job_secret { /* an Ed25519 seed */
    uint8_t bytes[32];
};
struct shoal_job_key { /* an Ed25519 public key */
    uint8_t bytes[32];
};
struct shoal_job_signature {
    uint8_t bytes[64];
};
int shoal_job_secret_new(struct shoal_job_secret *out);
int shoal_job_key_of(const struct shoal_job_secret *secret, struct shoal_job_key *out);

/* Standard input can be code, so the submitter signs each segment. `files` is the job's prefix, followed by a nonce
 * from its settings, and `sequence` counts the segments. An empty segment marks the end. */
int shoal_job_sign_input(const struct shoal_job_secret *secret, const char *files, uint64_t sequence, const void *bytes,
                         size_t size, struct shoal_job_signature *out);
bool shoal_job_verify_input(const struct shoal_job_key *key, const char *files, uint64_t sequence, const void *bytes,
                            size_t size, const struct shoal_job_signature *signature);

/* ---- submitting and controlling jobs ---------------------------------------------------------------------------- */

enum shoal_job_kind { SHOAL_BATCH, SHOAL_SERVICE, SHOAL_PERIODIC };

/* An input of a periodic job whose pin is all zeros FOLLOWS its name: each run reads the versions of its start. */
struct shoal_job_pin {            /* the content of one input; its layout never changes */
    struct shoal_version version; /* all zeros: the current one */
    struct shoal_digest digest;   /* as shoal_hasher computes it, also for a composed file; all zeros: not pinned */
};

/* The signature covers every member. Without its items and pins, a specification has at most 24 KiB. */
struct shoal_job_spec {
    size_t size;
    const char *name;
    int kind;
    shoal_strings command;
    shoal_strings environment;     /* NAME=VALUE; a client that may not write the pool reads only NAME */
    shoal_strings settings;        /* NAME=VALUE, which only the agent interprets: ports, checks, limits, the sandbox */
    shoal_strings needs;           /* features that the agent must have, so that no limit is ignored */
    shoal_strings selector;        /* each is the agent's name or one of its labels */
    shoal_strings inputs, outputs; /* names of stored files */
    uint32_t cpu_milli;            /* reserved; the default is 1000 with `items`, and otherwise 100 */
    uint64_t memory_bytes;         /* reserved */
    uint64_t grace_ms;             /* between the signal and the kill; the default is 10 seconds */
    /* Batch and periodic jobs. With 0 or 1, a task is never started twice, unless it is moved. With more, a failure
     * uses a try, and an eviction or a lost agent does not. */
    uint32_t tries;
    bool movable; /* it has a state directory; drains and load balancing move it, and stop it before it starts again */

    /* Batch: one task for each item, which replaces "{}" in `command`, `inputs` and `outputs`; or one task. */
    const char *const *items;
    size_t item_count;
    const struct shoal_job_pin *pins; /* any kind: one for each input, for each item in turn; NULL: none is pinned */
    bool all;                         /* instead of items: one task on each selected agent that is not draining */
    bool attached;                    /* the job stops 15 seconds after the submitting operation is freed or cut off */
    uint64_t lifetime_ms; /* no task has its first start later; the default is a day, and a week with `items` */

    uint32_t count; /* service: instances; the default is 1 */
    bool exclusive; /* service: an instance stops when its agent loses the swarm, and never overlaps its successor */

    const char *schedule;   /* periodic: as in crontab(5) */
    const char *zone;       /* its name, for display */
    const char *zone_rules; /* its offsets from UTC, in seconds: "OFFSET SINCE:OFFSET ..."; the default is UTC */

    /* Service: guards this update, unless it is 0, and is not signed. Each new instance must stay ready for this long
     * before the next is replaced. If one ends, the agents return to the last good version that this key has signed. */
    uint64_t healthy_ms;
};

struct shoal_submission {
    uint64_t id, generation; /* an update keeps the id; generations rise, but not in steps of one */
    uint64_t revision;       /* a view of the pool with this revision includes the job */
    uint64_t task_count;
    const char *files; /* "jobs/POOL/NAME/ID/" */
    bool updated;
    bool unchanged;  /* the job was there already, and nothing restarts */
    bool guarded;    /* by `healthy_ms`; that needs a service that has worked */
    bool rolls_back; /* the guarded update has a version to return to */
};
/* Adds a job, or updates and resumes a service or a periodic job. The error is SHOAL_ERR_EXISTS if the name belongs to
 * a batch or to a job of another kind, and SHOAL_ERR_NOT_FOUND if `all` matches no agent. */
struct shoal_op *shoal_job_submit(struct shoal *s, const char *pool, const struct shoal_job_spec *spec,
                                  const struct shoal_job_secret *secret);
/* Waits until the job is stored. An operation with `attached` continues after that. */
int shoal_job_submission(struct shoal_op *op, const struct shoal_submission **ret_submission);

/* These and shoal_agent_drain fail with SHOAL_ERR_NOT_FOUND if there is no such job, task or agent. */
/* Ends when the request is stored. The job has stopped when its state is SHOAL_STATE_STOPPED. */
struct shoal_op *shoal_job_stop(struct shoal *s, const char *pool, const char *name);
/* Stops the job, waits until no attempt runs, and removes its records and files. */
struct shoal_op *shoal_job_remove(struct shoal *s, const char *pool, const char *name);
/* Ends when the request is stored. The task has moved when it runs with a higher token. `to` is an agent, or NULL for
 * any other. The error is SHOAL_ERR_PRECONDITION, with the reason, if the task is not running or no such agent fits. */
struct shoal_op *shoal_job_move(struct shoal *s, const char *pool, const char *name, uint64_t task, const char *to);
/* Adds a run of a periodic job, outside its schedule. The error is SHOAL_ERR_PRECONDITION, with the reason, if the job
 * has no schedule, is stopped or has an unfinished run, or if no agent fits. */
struct shoal_op *shoal_job_run(struct shoal *s, const char *pool, const char *name);
/* Marks all instances of a service as outdated, so that the agents replace them one at a time. The error is
 * SHOAL_ERR_PRECONDITION if the job is no service, or is stopped. */
struct shoal_op *shoal_job_restart(struct shoal *s, const char *pool, const char *name);
/* Those two fail with SHOAL_ERR_DENIED unless the client is an admin, or the job has the setting "allow-run=yes". These
 * also accept a key that the job's agents trust. `secret` may be NULL. */
struct shoal_op *shoal_job_run_signed(struct shoal *s, const char *pool, const char *name,
                                      const struct shoal_job_secret *secret);
struct shoal_op *shoal_job_restart_signed(struct shoal *s, const char *pool, const char *name,
                                          const struct shoal_job_secret *secret);

/* The OWNER of a job is the client that has submitted or adopted it. A job is stopped when its inputs, outputs, grants
 * or service name exceed the present rights of its owner. This makes the caller the owner, and resumes a service or a
 * periodic job that was stopped for that reason. The error is SHOAL_ERR_DENIED if the job exceeds the caller's rights,
 * and SHOAL_ERR_PRECONDITION for a batch that has ended. */
struct shoal_op *shoal_job_adopt(struct shoal *s, const char *pool, const char *name);

struct shoal_job_finding {
    const char *pool, *name;
    int kind;
    const char *reason; /* how it exceeds the rights; NULL for a job without a known owner, which continues */
};
/* Call it after shoal_client_revoke or shoal_client_set, as an admin. It stops the jobs of all pools that exceed the
 * present rights of that client, as agents would within seconds, and lists them. It also lists the unfinished jobs of
 * release 0.9.0 that need rights. With a NULL client, it only lists the caller's jobs that a logout would stop. */
struct shoal_op *shoal_job_review(struct shoal *s, const char *client);
int shoal_job_finding_next(struct shoal_op *op, const struct shoal_job_finding **ret_finding);

enum shoal_drain {
    SHOAL_DRAIN_NONE,  /* cancels a drain */
    SHOAL_DRAIN_MOVE,  /* claim nothing; move services and movable tasks where another agent fits; let others finish */
    SHOAL_DRAIN_EVICT, /* also stop the other tasks */
};
/* Ends when the request is stored. It outlasts a restart of the agent. The drain is complete when `attempts` is 0. */
struct shoal_op *shoal_agent_drain(struct shoal *s, const char *pool, const char *agent, int drain);

/* The first time after `after_ms` at which a schedule fires. Both are since 1970. shoal_error explains a failure. */
int shoal_schedule_next(const char *schedule, const char *zone_rules, uint64_t after_ms, uint64_t *ret_ms);

/* ---- observing a pool ------------------------------------------------------------------------------------------- */

enum shoal_job_state {
    SHOAL_STATE_PENDING,
    SHOAL_STATE_RUNNING,
    SHOAL_STATE_SUCCEEDED, /* this state and the following ones are final, except that an update resumes a job */
    SHOAL_STATE_FAILED,
    SHOAL_STATE_LOST, /* its agent was lost or has evicted it, and it may not be retried; of a job: none failed */
    SHOAL_STATE_STOPPED
};
const char *shoal_job_state_name(int state); /* "pending", "running" and so on */

struct shoal_job_info {
    const struct shoal_job_spec *spec; /* with its defaults, and without `items` and their `pins` */
    int state;
    uint64_t id, generation;
    const char *files;
    struct shoal_job_key key;
    uint64_t submitted_ms, expires_ms;                                         /* since 1970; 0: it does not expire */
    uint64_t tasks, pending, running, ready, succeeded, failed, lost, stopped; /* periodic: of the recent runs */
    uint64_t outdated;          /* running tasks of an older generation */
    uint64_t next_ms, skipped;  /* periodic: the next tick, or 0; the ticks that found the previous run unfinished */
    const char *obstacle;       /* why no agent could start a task even if it were idle, or NULL */
    bool updating;              /* a guarded update has not yet replaced all instances with healthy ones */
    bool rolled_back;           /* the last update has failed, and `spec` is the version before it */
    const char *update_failure; /* why the last update has failed, or NULL */
    uint64_t opened;            /* batch: a task below this number has succeeded unless it is listed */
    /* Batch: each terminated item is followed by its pins. `list` is NULL if they are in the file. Neither is verified.
     */
    const void *list;
    size_t list_size;
    const char *list_file;
    const char *owner; /* a client's name; "" for a client of a node's socket; NULL if it is unknown or not needed */
    bool needs_rights; /* it has inputs, outputs, grants or a name in service discovery */
    bool disowned;     /* it was stopped because it exceeds its owner's rights, as `obstacle` explains */
};
struct shoal_task_info {
    uint64_t task;
    int state;
    bool ready, moving;
    /* Of the current or the last attempt: */
    const char *agent; /* "" before the first */
    uint64_t token, generation;
    const char *files; /* "jobs/POOL/NAME/ID/task/TASK/TOKEN/" */
    uint64_t started_ms, ended_ms;
    /* Of the last attempt that has ended: */
    int exit_status, signal; /* -1 and 0 if the process has no result */
    const char *message;
    uint64_t log_size;
    uint32_t attempts, failures, evictions;
    uint64_t tick_ms;     /* periodic; 0 for a run outside the schedule */
    uint64_t state_token; /* of the last attempt that has stored its state directory, or 0 */
    bool unhealthy;       /* a running instance fails its check, and `message` has the reason */
};
struct shoal_agent_info {
    const char *name, *host, *zone;
    shoal_strings labels, features;
    uint32_t cpu_milli, cpu_milli_reserved;
    uint64_t memory_bytes, memory_bytes_reserved;
    uint32_t attempts;
    int drain;
    const char *reason; /* why a further task of the given job does not fit; NULL if it does, or without a job */
    bool is_selected;   /* by the selector of the given job */
    const char *fault;  /* why it takes no tasks although it runs, or NULL */
};

/* Follows a pool with one watch. shoal_pool_next waits for the first complete view, and afterwards for a changed one.
 * `ret_revision` may be NULL. The view changes only in that function, and the other three read it without waiting. */
struct shoal_op *shoal_pool_watch(struct shoal *s, const char *pool);
/* The same for the agents and one job, without the cost of reading the others. Their tasks are missing from the agents'
 * `attempts` and reservations, so `reason` is NULL for an agent that is only busy. */
struct shoal_op *shoal_job_watch(struct shoal *s, const char *pool, const char *name);
int shoal_pool_next(struct shoal_op *op, uint64_t *ret_revision);
/* These return SHOAL_DONE if `index` is past the last one, and SHOAL_ERR_NOT_FOUND if there is no job with that name.
 * Jobs and agents are in the order of their names. With a name, shoal_pool_job ignores `index`. A batch of more than
 * 256 tasks lists only open and unsuccessful tasks, and a periodic job lists its last 10 runs. */
int shoal_pool_job(struct shoal_op *op, const char *name, size_t index, const struct shoal_job_info **ret_job);
int shoal_pool_task(struct shoal_op *op, const char *name, size_t index, const struct shoal_task_info **ret_task);
int shoal_pool_agent(struct shoal_op *op, const char *job, size_t index, const struct shoal_agent_info **ret_agent);

/* ---- being an agent --------------------------------------------------------------------------------------------- */

struct shoal_agent_options {
    size_t size;
    const char *name, *host, *zone; /* the default host is the name */
    shoal_strings labels, features;
    uint32_t cpu_milli;    /* the default is 1000 */
    uint64_t memory_bytes; /* 0: no task that reserves memory fits */
    const struct shoal_job_key *trusted;
    size_t trusted_count; /* at most 256 */
    const void *marks;    /* the bytes that SHOAL_AGENT_SAVE has accumulated; an incomplete end is ignored */
    size_t marks_size;
    uint64_t ttl_ms;     /* of its lease; the default is 10 seconds */
    uint64_t balance_ms; /* between moves for load balancing; the default is 30 seconds */
    /* To continue an earlier run with the same name and `ttl_ms`: its last `lease` and `deadline_at_ms`. That run must
     * have exited, and the caller must adopt each of its attempts for which shoal_agent_holds was still true. */
    uint64_t lease, deadline_at_ms;
};

/* It is valid from SHOAL_AGENT_START until shoal_attempt_ended. Its signature has been verified. */
struct shoal_attempt {
    const struct shoal_job_spec *spec; /* with its defaults; "{}" is replaced, and `pins` are those of this task */
    const char *pool, *item;           /* `item` is "" without items */
    uint64_t id, generation;
    uint64_t task, task_count; /* the rank and the count; 0 is the count of a periodic job */
    uint64_t token;
    uint32_t number;  /* of this attempt of the task, from 1 */
    uint64_t tick_ms; /* periodic */
    bool fenced;      /* its processes must be dead by the latest `deadline_at_ms`, even if the agent is suspended */
    struct shoal_job_key key;
    const char *job_files;  /* "jobs/POOL/NAME/ID/" */
    const char *files;      /* "jobs/POOL/NAME/ID/task/TASK/TOKEN/": store logs in log/, and output N as out/N */
    const char *state_from; /* the prefix of the state directory to restore, or NULL */
    const char *state_to;   /* the prefix under which to store it */
    void *user;             /* the caller's; NULL at first */
    const void *checkpoint; /* for shoal_agent_adopt */
    size_t checkpoint_size;
};

enum shoal_agent_event_kind {
    SHOAL_AGENT_START = 1, /* `attempt` */
    SHOAL_AGENT_STOP,      /* `attempt`, `reason`, `grace_ms`; it may be repeated with a grace of 0 */
    SHOAL_AGENT_DEADLINE,  /* `deadline_at_ms`; after each renewal of the lease, and before the first start */
    SHOAL_AGENT_SAVE,      /* `bytes`: append them to the marks, or `replace` those; sync before the next start */
    SHOAL_AGENT_JOINED,    /* `lease`; the agent is registered and has a view of the pool; also after an outage */
    SHOAL_AGENT_NOTICE     /* `message`, for the log: a refused job, a lost lease, a name that is in use */
};
enum shoal_stop_reason {
    SHOAL_STOP_REQUESTED = 1, /* the job was stopped or removed, or has fewer instances now */
    SHOAL_STOP_MOVE,          /* a move, a drain or load balancing */
    SHOAL_STOP_UPDATE,
    SHOAL_STOP_EVICT,    /* the agent is leaving */
    SHOAL_STOP_REPLACED, /* another attempt of this instance is ready */
    SHOAL_STOP_LOST      /* the lease is no longer certain */
};
const char *shoal_stop_reason_text(int reason);
struct shoal_agent_event {
    int kind;
    struct shoal_attempt *attempt;
    int reason;
    uint64_t grace_ms, deadline_at_ms;
    const void *bytes;
    size_t size;
    bool replace;
    const char *message;
    uint64_t lease;
};

struct shoal_attempt_result {
    size_t size;
    int exit_status, signal; /* it has succeeded if both are 0, `failed` is false, and it was not stopped */
    bool failed;             /* the start, a limit, a health check or an output has failed; see `message` */
    bool not_started;        /* never executed, and `failed`: the status is 126, 127 or -1, which uses no try */
    bool permanent;          /* another try cannot succeed, as with an input that does not match its digest */
    bool unsignalled;        /* it had ended by itself before a stop took effect, so its result counts */
    bool state_stored;       /* the state directory is complete under `state_to` */
    const char *message;     /* at most 200 bytes are kept */
    uint64_t log_size;       /* in bytes; it tells a reader when the log is complete */
    bool lost;               /* the caller has stopped it by itself, because the lease was about to end */
    uint8_t padding[7];
};

/* Registers an agent and claims tasks for it. It outlasts any outage of the swarm, and waits while its name is in use.
 * The caller must first have ended the processes of an earlier run, or adopt them. */
struct shoal_op *shoal_agent_join(struct shoal *s, const char *pool, const struct shoal_agent_options *options);
/* Returns SHOAL_DONE once the agent has left. */
int shoal_agent_next(struct shoal_op *op, const struct shoal_agent_event **ret_event);
/* The following functions do not wait. An instance of a service is ready while it passes its check and is listed. */
int shoal_attempt_ready(struct shoal_op *op, struct shoal_attempt *attempt, bool ready);
/* Reports that it is not ready because it fails its check. Each new reason is a write to the pool. */
int shoal_attempt_unhealthy(struct shoal_op *op, struct shoal_attempt *attempt, const char *reason);
/* Call it once for each start, when all processes are dead and the log and, after a success, all outputs are stored.
 * The library commits the result if the attempt still holds the claim, and then moves the outputs to their names. */
int shoal_attempt_ended(struct shoal_op *op, struct shoal_attempt *attempt, const struct shoal_attempt_result *result);
struct shoal_input_file {
    const char *path; /* below the input, if that is a directory, and otherwise ""; a subdirectory ends with a slash */
    struct shoal_version version;
    uint32_t mode; /* this and the next two are set only below a directory */
    uint64_t size, mtime_ns;
};
/* Lists the files of an input that follows its name, with the versions that they had at the first such call for the
 * attempt's run. Any handle will do. The error is SHOAL_ERR_NOT_FOUND if the input had no file then, and
 * SHOAL_ERR_STALE if a version in a directory is no longer kept. */
struct shoal_op *shoal_attempt_input(struct shoal *s, const struct shoal_attempt *attempt, const char *name);
int shoal_input_file_next(struct shoal_op *op, const struct shoal_input_file **ret_file);
/* Continues an attempt of an earlier run, as if SHOAL_AGENT_START had reported it. Use a handle with `no_thread`, and
 * call this before the handle runs again. `stop_reason` is that of the attempt's last SHOAL_AGENT_STOP, or 0. Fails
 * with SHOAL_ERR_INVALID if the checkpoint is unreadable, or belongs to another pool. */
int shoal_agent_adopt(struct shoal_op *op, const void *checkpoint, size_t size, int stop_reason,
                      struct shoal_attempt **ret_attempt);
/* Whether the attempt with this token runs, or has a result that may still be committed. */
bool shoal_agent_holds(struct shoal_op *op, uint64_t token);
/* Makes the agent claim nothing, and shows the reason to observers. Its attempts continue. NULL ends that. */
int shoal_agent_set_fault(struct shoal_op *op, const char *reason);
/* Replaces the trusted keys. The agent evicts the attempts of jobs whose key is no longer among them.
 * Fails with SHOAL_ERR_INVALID for more than 256 keys, or after the agent has left. */
int shoal_agent_trust(struct shoal_op *op, const struct shoal_job_key *trusted, size_t trusted_count);
/* Drains the agent for at most `wait_ms`, then stops the remaining attempts, commits their results and unregisters.
 * An instance that no other agent can take is stopped without that wait. A further call can shorten the wait. */
int shoal_agent_leave(struct shoal_op *op, uint64_t wait_ms);

#ifdef __cplusplus
}
#endif

#endif
