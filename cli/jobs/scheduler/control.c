/* Stops, removes, moves, restarts and runs jobs, and drains agents. Each action decides on a view of the pool, and
 * decides again on a newer one if the conditions of its transaction have failed. */
#include "cli/jobs/scheduler/control.h"

#include <inttypes.h>

#include "crypto/errors.h"
#include "cli/jobs/scheduler/placement.h"
#include "cli/jobs/scheduler/txn_internal.h"

#define RESTARTS_PER_TXN 50

struct jobs_control {
    struct client_op op;
    struct jobs_pool pool;
    enum jobs_action action;
    char name[JOBS_NAME_SIZE], to[JOBS_NAME_SIZE];
    uint64_t task;
    struct jobs_drain_record drain;
    struct identity signer;
    bool has_signer;
    struct client_op *request;
    uint64_t revision; /* of the last response; an older view is of no use */
    uint64_t resumes;  /* the instance with which a restart continues after the request, or 0 */
    bool erases;       /* the request is the removal itself */
};

static void send_txn(struct jobs_control *k, struct jobs_txn *txn) {
    jobs_replace(&k->op, &k->request, jobs_txn_send(txn, &k->op, k->pool.space.text));
}

static void request_stop(struct jobs_control *k, const struct jobs_job *job) {
    struct jobs_txn txn;
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_put(&txn, jobs_key(job->name, "stop"), NULL, NULL, 0);
    send_txn(k, &txn);
}

static void remove_job(struct jobs_control *k, const struct jobs_job *job) {
    if (job->finished) {
        k->erases = true;
        jobs_replace(&k->op, &k->request, jobs_erase(&k->op, &k->pool, job));
    } else if (!job->stopped) {
        request_stop(k, job);
    }
}

static const char *move_refusal(const struct jobs_control *k, const struct jobs_job *job, const struct jobs_task *task,
                                char reason[JOBS_REASON_SIZE]) {
    const struct jobs_member *to = jobs_find_member(&k->pool, k->to);
    if (task->phase != JOBS_RUNNING || job->stopped) {
        return "it is not running";
    }
    if (job->job.spec.targets.size > 0 || (!job->job.spec.movable && !jobs_may_repeat(&job->job.spec))) {
        return "it must not start twice, or belongs to its agent; submit it with --movable or --tries";
    }
    if (task->record.move >= JOBS_MOVE_STOPPING) {
        return "it is moving already; retry later";
    }
    if (to == task->holder) {
        return "it is running there already";
    }
    if (to) {
        return jobs_fits(job, to, reason) ? NULL : reason;
    }
    if (!jobs_has_destination(&k->pool, job, task, false)) {
        return "no other agent fits; see 'shoal job show'";
    }
    return NULL;
}

static void request_move(struct jobs_control *k, const struct jobs_job *job) {
    const struct jobs_task *task = jobs_find_task(job, k->task);
    char reason[JOBS_REASON_SIZE];
    if (!task) {
        client_op_fail(&k->op, ERR_NOT_FOUND, "job %s has no open task %" PRIu64, k->name, k->task);
        return;
    }
    if (k->to[0] != '\0' && !jobs_find_member(&k->pool, k->to)) {
        client_op_fail(&k->op, ERR_NOT_FOUND, "pool %s has no agent %s; see 'shoal agent ls'", k->pool.name, k->to);
        return;
    }

    const char *refusal = move_refusal(k, job, task, reason);
    if (refusal) {
        client_op_fail(&k->op, ERR_PRECONDITION, "cannot move task %" PRIu64 " of job %s%s%s: %s", k->task, k->name,
                       k->to[0] != '\0' ? " to agent " : "", k->to, refusal);
        return;
    }
    struct jobs_task_record record = task->record;
    struct jobs_txn txn;
    record.move = JOBS_MOVE_REQUESTED;
    memcpy(record.preferred, k->to, sizeof(record.preferred));
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_task_key(k->name, k->task), task->revision);
    jobs_txn_put(&txn, jobs_task_key(k->name, k->task), &jobs_task_schema, &record, 0);
    send_txn(k, &txn);
}

/* Whether every agent that would accept the job accepts the signer's request too. */
static bool has_trusted_signer(const struct jobs_control *k, const struct jobs_job *job) {
    if (!k->has_signer) {
        return false;
    }
    bool is_known = memcmp(k->signer.public_key, job->job.key, sizeof(job->job.key)) == 0;
    JOBS_EACH(struct jobs_member, m, k->pool.members) {
        if (!jobs_is_trusted(&m->record, job->job.key) || !jobs_is_selected(&job->job.spec, m->name, &m->record)) {
            continue;
        }
        if (!jobs_is_trusted(&m->record, k->signer.public_key)) {
            return false;
        }
        is_known = true;
    }
    return is_known;
}

/* Without a key or the job's consent, the node decides by the client's rights. */
static void put_request(const struct jobs_control *k, const struct jobs_job *job, struct jobs_txn *txn) {
    struct jobs_request_record record = {.restarts = k->action == JOBS_RESTART};
    const char *leaf = JOBS_REQUEST_LEAF;
    if (has_trusted_signer(k, job)) {
        jobs_request_sign(&record, &job->job, k->pool.revision + 1, &k->signer);
    } else if (!jobs_allows_any_request(&job->job.spec)) {
        leaf = JOBS_APPROVAL_LEAF;
    }
    jobs_txn_put(txn, jobs_key(k->name, leaf), &jobs_request_schema, &record, 0);
}

/* The run prefers an agent that accepts it, because an older one knows only runs with a tick. */
static void request_run(struct jobs_control *k, const struct jobs_job *job) {
    struct jobs_task_record run = {.generation = job->job.spec.generation, .exit_status = -1};
    struct jobs_progress progress = job->progress;
    bool has_agent = false, has_older_agent = false;
    struct jobs_txn txn;
    JOBS_EACH(struct jobs_member, m, k->pool.members) {
        const bool is_eligible = jobs_is_eligible(job, m, NULL);
        const bool accepts = is_eligible && jobs_strings_contain(m->record.features, JOBS_FEATURE_0_4);
        if (accepts && (!has_agent || jobs_fits(job, m, NULL))) {
            memcpy(run.preferred, m->name, sizeof(run.preferred));
        }
        has_agent |= accepts;
        has_older_agent |= is_eligible && !accepts;
    }
    if (job->open > 0 || !has_agent) {
        const char *cause = "no agent fits";
        if (job->open > 0) {
            cause = "its last run has not finished";
        } else if (has_older_agent) {
            cause = "that needs an agent of release 0.4.0 or later";
        }
        client_op_fail(&k->op, ERR_PRECONDITION, "cannot run job %s now: %s; see 'shoal job show %s'", k->name, cause,
                       k->name);
        return;
    }
    if (!has_older_agent) {
        run.preferred[0] = '\0';
    }

    jobs_txn_init(&txn);
    jobs_txn_if_job(&txn, job);
    jobs_txn_put(&txn, jobs_task_key(k->name, progress.opened++), &jobs_task_schema, &run, 0);
    jobs_txn_put(&txn, jobs_key(k->name, "progress"), &jobs_progress_schema, &progress, 0);
    put_request(k, job, &txn);
    send_txn(k, &txn);
}

/* Agents replace outdated instances one at a time, so a restart only has to mark them. */
static void request_restart(struct jobs_control *k, const struct jobs_job *job) {
    struct jobs_txn txn;
    uint32_t count = 0;
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(k->name, "spec"), job->revision);
    k->resumes = 0;
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        struct jobs_task_record record = task->record;
        if (task->number < k->task || task->number >= job->job.spec.count) {
            continue;
        }
        if (count++ == RESTARTS_PER_TXN) {
            k->resumes = task->number;
            break;
        }
        record.generation = 0;
        jobs_txn_if(&txn, jobs_task_key(k->name, task->number), task->revision);
        jobs_txn_put(&txn, jobs_task_key(k->name, task->number), &jobs_task_schema, &record, 0);
    }
    put_request(k, job, &txn);
    send_txn(k, &txn);
}

static void request_start(struct jobs_control *k, const struct jobs_job *job) {
    const bool restarts = k->action == JOBS_RESTART;
    if (restarts && job->job.spec.kind != JOBS_SERVICE) {
        client_op_fail(&k->op, ERR_PRECONDITION, "job %s is no service, so it cannot be restarted", k->name);
    } else if (!restarts && job->job.spec.kind != JOBS_PERIODIC) {
        client_op_fail(&k->op, ERR_PRECONDITION, "job %s has no schedule, so it cannot be run", k->name);
    } else if (job->stopped) {
        client_op_fail(&k->op, ERR_PRECONDITION, "job %s is stopped; resume it with 'shoal job add'", k->name);
    } else if (restarts) {
        request_restart(k, job);
    } else {
        request_run(k, job);
    }
}

static void request_drain(struct jobs_control *k) {
    struct jobs_txn txn;
    if (!jobs_table_find(&k->pool.members, k->name)) {
        client_op_fail(&k->op, ERR_NOT_FOUND, "pool %s has no agent %s; see 'shoal agent ls'", k->pool.name, k->name);
        return;
    }
    jobs_txn_init(&txn);
    if (k->drain.drain == JOBS_DRAIN_NONE) {
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_path("drain/%s", k->name), NULL);
    } else {
        jobs_txn_put(&txn, jobs_path("drain/%s", k->name), &jobs_drain_schema, &k->drain, 0);
    }
    send_txn(k, &txn);
}

static void decide(struct jobs_control *k) {
    const struct jobs_job *job = jobs_table_find(&k->pool.jobs, k->name);
    if (k->action == JOBS_DRAIN) {
        request_drain(k);
    } else if (k->action == JOBS_REMOVE && job) {
        remove_job(k, job);
    } else if (k->action == JOBS_REMOVE && k->revision != 0) {
        client_op_finish(&k->op);
    } else if (!job || !job->readable) {
        client_op_fail(&k->op, ERR_NOT_FOUND, "pool %s has no job %s; see 'shoal job ls'", k->pool.name, k->name);
    } else if (k->action == JOBS_STOP) {
        request_stop(k, job);
    } else if (k->action == JOBS_MOVE) {
        request_move(k, job);
    } else {
        request_start(k, job);
    }
}

/* Returns whether the request has ended, and the action must be decided again. */
static bool take_response(struct jobs_control *k) {
    if (k->erases && k->request->status == ERR_PRECONDITION) {
        k->revision++;
        return true;
    }
    if (!jobs_await(&k->op, k->request)) {
        return false;
    }
    if (k->erases) {
        client_op_finish(&k->op);
        return false;
    }

    const struct space_response *response = client_txn_response(k->request, NULL);
    if (k->action != JOBS_REMOVE && response->held && k->resumes == 0) {
        client_op_finish(&k->op);
        return false;
    }
    if (response->held) {
        k->task = k->resumes;
    }
    k->revision = response->revision;
    return true;
}

static void control_step(struct client_op *op) {
    struct jobs_control *k = (struct jobs_control *)op;
    const int rc = jobs_pool_update(&k->pool, op);
    if (rc < 0) {
        client_op_fail_as(op, rc == ERR_NOMEM ? NULL : k->pool.watch);
        return;
    }
    if (k->request && !take_response(k)) {
        return;
    }
    client_op_free(k->request);
    k->request = NULL;
    k->erases = false;
    if (k->pool.complete && k->pool.revision >= k->revision) {
        decide(k);
        if (k->request) {
            k->revision = k->pool.revision;
        }
    }
}

static void control_release(struct client_op *op) {
    struct jobs_control *k = (struct jobs_control *)op;
    identity_release(&k->signer);
    jobs_pool_release(&k->pool);
}

struct client_op *jobs_control(struct client *client, struct client_op *parent,
                               const struct jobs_control_params *params) {
    static const struct client_op_type type = {.step = control_step, .release = control_release};
    struct jobs_control *k = client_op_new(client, parent, &type, sizeof(*k));
    if (!k) {
        return NULL;
    }
    if (!jobs_pool_init(&k->pool, &k->op, params->pool)) {
        return &k->op;
    }
    if (!jobs_name_is_valid(params->name) || (params->to && !jobs_name_is_valid(params->to))) {
        client_op_fail(&k->op, ERR_INVALID, "invalid name of a job or an agent: " JOBS_NAME_RULE);
    } else if ((unsigned)params->drain >= JOBS_DRAINS) {
        client_op_fail(&k->op, ERR_INVALID, "agent %s: the kind of drain is unknown", params->name);
    }
    if (params->signer) {
        k->signer = *params->signer;
        k->has_signer = true;
    }

    k->action = params->action;
    jobs_copy_text(k->name, sizeof(k->name), params->name);
    jobs_copy_text(k->to, sizeof(k->to), params->to);
    k->task = params->action == JOBS_MOVE ? params->task : 0;
    k->drain.drain = (uint8_t)params->drain;
    return &k->op;
}
