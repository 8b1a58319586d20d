/* An agent: it registers in a pool, claims tasks, and tells its driver which attempts to start and to stop. The driver
 * runs the processes. cli/lib/shoal_jobs.h has the contract of each event. */
#ifndef SHOAL_JOBS_AGENT_H
#define SHOAL_JOBS_AGENT_H

#include "cli/jobs/scheduler/pool.h"

struct jobs_agent_params {
    const char *pool, *name;
    struct jobs_agent_record record;
    struct space_bytes marks;
    uint64_t ttl_ms, balance_ms;
    uint64_t wall_ms;            /* the time of the agent's own machine, since 1970 */
    uint64_t lease, deadline_ms; /* of an earlier run that this one continues, or 0 */
};

/* It is valid from JOBS_EVENT_START until jobs_attempt_ended. */
struct jobs_start {
    struct jobs_signed job;
    uint64_t task, token;
    uint32_t number;
    uint64_t tick_ms, state_token;
    const char *item;    /* NULL without items */
    const uint8_t *pins; /* JOBS_PIN_SIZE bytes for each input */
    bool fenced;
    struct space_bytes checkpoint; /* for jobs_agent_adopt */
    void *driver;                  /* the driver's own state */
};

enum jobs_event_kind {
    JOBS_EVENT_NONE,
    JOBS_EVENT_START,
    JOBS_EVENT_STOP,
    JOBS_EVENT_DEADLINE,
    JOBS_EVENT_SAVE,
    JOBS_EVENT_JOINED,
    JOBS_EVENT_NOTICE
};

enum jobs_stop {
    JOBS_STOP_NONE,
    JOBS_STOP_REQUESTED,
    JOBS_STOP_MOVE,
    JOBS_STOP_UPDATE,
    JOBS_STOP_EVICT,
    JOBS_STOP_REPLACED,
    JOBS_STOP_LOST,
    JOBS_STOPS
};
const char *jobs_stop_text(enum jobs_stop reason);

struct jobs_event { /* `bytes` and `message` are valid until the next call of jobs_agent_next */
    enum jobs_event_kind kind;
    struct jobs_start *attempt;
    enum jobs_stop reason;
    uint64_t grace_ms, deadline_ms, lease;
    struct space_bytes bytes;
    bool replace;
    const char *message;
};

struct jobs_result {
    int exit_status, signal;
    bool failed, not_started, permanent, unsignalled, state_stored, lost;
    const char *message; /* may be NULL */
    uint64_t log_size;
};

/* Copies its arguments, and returns NULL if memory runs out. It finishes after jobs_agent_leave. */
struct client_op *jobs_agent(struct client *client, struct client_op *parent, const struct jobs_agent_params *params);
/* Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. `wall_ms` is the machine's current time. */
int jobs_agent_next(struct client_op *op, uint64_t wall_ms, struct jobs_event *out);
/* Continues an attempt of an earlier run, before the operation's first step. ERR_INVALID if the checkpoint is
 * unreadable or of another pool; ERR_NOMEM. */
int jobs_agent_adopt(struct client_op *op, struct space_bytes checkpoint, enum jobs_stop stop,
                     struct jobs_start **ret_attempt);
/* Whether the attempt with this token runs, or has a result that may still be committed. */
bool jobs_agent_holds(const struct client_op *op, uint64_t token);
/* Stops claims and publishes the reason. NULL ends that. */
void jobs_agent_set_fault(struct client_op *op, const char *reason);
void jobs_attempt_ready(struct client_op *op, struct jobs_start *attempt, bool ready);
void jobs_attempt_unhealthy(struct client_op *op, struct jobs_start *attempt, const char *reason);
void jobs_attempt_ended(struct client_op *op, struct jobs_start *attempt, const struct jobs_result *result);
/* Replaces record.keys with a copy of at most JOBS_KEYS_MAX keys. ERR_TOO_LARGE and ERR_NOMEM change nothing. */
int jobs_agent_trust(struct client_op *op, struct space_bytes keys);
void jobs_agent_leave(struct client_op *op, uint64_t wait_ms);

#endif
