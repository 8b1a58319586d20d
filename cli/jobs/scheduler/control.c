/* Stops, removes, moves, restarts, runs and adopts jobs, and drains agents. Each action decides on a view of the pool,
 * and decides again on a newer one if the conditions of its transaction have failed. */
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
    struct client_op *request, *whoami;
    struct access_record client; /* JOBS_ADOPT: the caller */
    uint64_t revision;           /* of the last response; an older view is of no use */
    uint64_t resumes;            /* the instance with which a restart continues after the request, or 0 */
    bool erases;                 /* the request is the removal itself */
};

static void send_txn(struct jobs_control *c, struct jobs_txn *txn) {
    (void)client_op_replace(&c->op, &c->request, jobs_txn_send(txn, &c->op, c->pool.space.text));
}

static void request_stop(struct jobs_control *c, const struct jobs_job *job) {
    struct jobs_txn txn;
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_put_empty(&txn, jobs_key(job->name, "stop"), 0);
    send_txn(c, &txn);
}

static void remove_job(struct jobs_control *c, const struct jobs_job *job) {
    if (job->finished) {
        c->erases = true;
        (void)client_op_replace(&c->op, &c->request, jobs_erase(&c->op, &c->pool, job));
    } else if (!job->stopped) {
        request_stop(c, job);
    }
}

static const char *move_refusal(const struct jobs_control *c, const struct jobs_job *job, const struct jobs_task *task,
                                char reason[JOBS_REASON_SIZE]) {
    const struct jobs_member *to = jobs_find_member(&c->pool, c->to);
    if (task->phase != JOBS_RUNNING || job->stopped) {
        return "it is not running";
    }

    const bool runs_once = !job->job.spec.movable && !jobs_may_repeat(&job->job.spec);
    if (job->job.spec.targets.size > 0 || runs_once) {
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
    if (!jobs_has_destination(&c->pool, job, task, /*may_stay=*/false)) {
        return "no other agent fits; see 'shoal job show'";
    }
    return NULL;
}

static void request_move(struct jobs_control *c, const struct jobs_job *job) {
    const struct jobs_task *task = jobs_find_task(job, c->task);
    char reason[JOBS_REASON_SIZE];
    if (!task) {
        client_op_fail(&c->op, ERR_NOT_FOUND, "job %s has no open task %" PRIu64, c->name, c->task);
        return;
    }
    if (c->to[0] != '\0' && !jobs_find_member(&c->pool, c->to)) {
        client_op_fail(&c->op, ERR_NOT_FOUND, "pool %s has no agent %s; see 'shoal agent ls'", c->pool.name, c->to);
        return;
    }

    const char *refusal = move_refusal(c, job, task, reason);
    if (refusal) {
        client_op_fail(&c->op, ERR_PRECONDITION, "cannot move task %" PRIu64 " of job %s%s%s: %s", c->task, c->name,
                       c->to[0] != '\0' ? " to agent " : "", c->to, refusal);
        return;
    }

    struct jobs_task_record record = task->record;
    struct jobs_txn txn;
    record.move = JOBS_MOVE_REQUESTED;
    memcpy(record.preferred, c->to, sizeof(record.preferred));
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_task_key(c->name, c->task), task->revision);
    jobs_txn_put(&txn, jobs_task_key(c->name, c->task), &jobs_task_schema, &record, 0);
    send_txn(c, &txn);
}

/* Whether every agent that would accept the job accepts the signer's request too. */
static bool has_trusted_signer(const struct jobs_control *c, const struct jobs_job *job) {
    if (!c->has_signer) {
        return false;
    }

    bool is_known = memcmp(c->signer.public_key, job->job.key, sizeof(job->job.key)) == 0;
    JOBS_EACH(struct jobs_member, member, c->pool.members) {
        if (!jobs_is_trusted(&member->record, job->job.key) ||
            !jobs_is_selected(&job->job.spec, member->name, &member->record)) {
            continue;
        }
        if (!jobs_is_trusted(&member->record, c->signer.public_key)) {
            return false;
        }
        is_known = true;
    }
    return is_known;
}

/* Agents act on a request if a trusted key has signed it, or if the job allows any request. Otherwise it is written as
 * an approval, which the node accepts only from an admin. */
static void put_request(const struct jobs_control *c, const struct jobs_job *job, struct jobs_txn *txn) {
    struct jobs_request_record record = {.restarts = c->action == JOBS_RESTART};
    const char *leaf = JOBS_REQUEST_LEAF;
    if (has_trusted_signer(c, job)) {
        jobs_request_sign(&record, &job->job, c->pool.revision + 1, &c->signer);
    } else if (!jobs_allows_any_request(&job->job.spec)) {
        leaf = JOBS_APPROVAL_LEAF;
    }
    jobs_txn_put(txn, jobs_key(c->name, leaf), &jobs_request_schema, &record, 0);
}

/* Opens a run of a periodic job outside its schedule. */
static void request_run(struct jobs_control *c, const struct jobs_job *job) {
    const struct jobs_task_record run = {.generation = job->job.spec.generation, .exit_status = -1};
    struct jobs_progress progress = job->progress;
    bool has_agent = false;
    struct jobs_txn txn;

    JOBS_EACH(struct jobs_member, member, c->pool.members) {
        has_agent |= jobs_is_eligible(job, member, NULL);
    }
    if (job->open > 0 || !has_agent) {
        const char *cause = job->open > 0 ? "its last run has not finished" : "no agent fits";
        client_op_fail(&c->op, ERR_PRECONDITION, "cannot run job %s now: %s; see 'shoal job show %s'", c->name, cause,
                       c->name);
        return;
    }

    jobs_txn_init(&txn);
    jobs_txn_if_job(&txn, job);
    jobs_txn_put(&txn, jobs_task_key(c->name, progress.opened), &jobs_task_schema, &run, 0);
    progress.opened++;
    jobs_txn_put(&txn, jobs_key(c->name, "progress"), &jobs_progress_schema, &progress, 0);
    put_request(c, job, &txn);
    send_txn(c, &txn);
}

/* Agents replace outdated instances one at a time. A restart therefore only gives each instance generation 0, which no
 * specification has. A large service takes several transactions. */
static void request_restart(struct jobs_control *c, const struct jobs_job *job) {
    struct jobs_txn txn;
    uint32_t count = 0;

    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(c->name, "spec"), job->revision);
    c->resumes = 0;
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        struct jobs_task_record record = task->record;
        if (task->number < c->task || task->number >= job->job.spec.count) {
            continue;
        }
        if (count == RESTARTS_PER_TXN) {
            c->resumes = task->number;
            break;
        }
        count++;
        record.generation = 0;
        jobs_txn_if(&txn, jobs_task_key(c->name, task->number), task->revision);
        jobs_txn_put(&txn, jobs_task_key(c->name, task->number), &jobs_task_schema, &record, 0);
    }
    put_request(c, job, &txn);
    send_txn(c, &txn);
}

static void request_start(struct jobs_control *c, const struct jobs_job *job) {
    const bool restarts = c->action == JOBS_RESTART;
    if (restarts && job->job.spec.kind != JOBS_SERVICE) {
        client_op_fail(&c->op, ERR_PRECONDITION, "job %s is no service, so it cannot be restarted", c->name);
    } else if (!restarts && job->job.spec.kind != JOBS_PERIODIC) {
        client_op_fail(&c->op, ERR_PRECONDITION, "job %s has no schedule, so it cannot be run", c->name);
    } else if (jobs_is_disowned(job)) {
        client_op_fail(&c->op, ERR_PRECONDITION, "job %s is stopped: %s; resume it with 'shoal job adopt'", c->name,
                       job->stop_reason);
    } else if (job->stopped) {
        client_op_fail(&c->op, ERR_PRECONDITION, "job %s is stopped; resume it with 'shoal job add'", c->name);
    } else if (restarts) {
        request_restart(c, job);
    } else {
        request_run(c, job);
    }
}

/* A task of a batch that has stopped stays so, and the job therefore cannot resume. */
static void request_adoption(struct jobs_control *c, const struct jobs_job *job) {
    const struct jobs_excess excess = jobs_find_excess(&job->job.spec, &c->client.grant.rights);
    struct jobs_txn txn;
    if (job->job.spec.kind == JOBS_BATCH && (job->stopped || job->finished)) {
        client_op_fail(&c->op, ERR_PRECONDITION, "job %s has ended; submit it again with 'shoal run'", c->name);
        return;
    }
    if (excess.use != JOBS_USE_NONE) {
        client_op_fail(&c->op, ERR_DENIED,
                       "job %s: permission denied: it uses '%.200s', which is outside this client's rights; let an "
                       "admin adopt it",
                       c->name, excess.name);
        return;
    }

    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(c->name, "spec"), job->revision);
    jobs_txn_if(&txn, jobs_key(c->name, "stop"), job->stop_revision);
    jobs_txn_adopt(&txn, &c->client, job);
    if (jobs_is_disowned(job)) {
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_key(c->name, "stop"), NULL);
    }
    send_txn(c, &txn);
}

static void request_drain(struct jobs_control *c) {
    struct jobs_txn txn;
    if (!jobs_table_find(&c->pool.members, c->name)) {
        client_op_fail(&c->op, ERR_NOT_FOUND, "pool %s has no agent %s; see 'shoal agent ls'", c->pool.name, c->name);
        return;
    }
    jobs_txn_init(&txn);
    if (c->drain.drain == JOBS_DRAIN_NONE) {
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_path("drain/%s", c->name), NULL);
    } else {
        jobs_txn_put(&txn, jobs_path("drain/%s", c->name), &jobs_drain_schema, &c->drain, 0);
    }
    send_txn(c, &txn);
}

static void decide(struct jobs_control *c) {
    const struct jobs_job *job = jobs_table_find(&c->pool.jobs, c->name);
    if (c->action == JOBS_DRAIN) {
        request_drain(c);
    } else if (c->action == JOBS_REMOVE && job) {
        remove_job(c, job);
    } else if (c->action == JOBS_REMOVE && c->revision != 0) {
        client_op_finish(&c->op);
    } else if (!job || !job->readable) {
        client_op_fail(&c->op, ERR_NOT_FOUND, "pool %s has no job %s; see 'shoal job ls'", c->pool.name, c->name);
    } else if (c->action == JOBS_STOP) {
        request_stop(c, job);
    } else if (c->action == JOBS_MOVE) {
        request_move(c, job);
    } else if (c->action == JOBS_ADOPT) {
        request_adoption(c, job);
    } else {
        request_start(c, job);
    }
}

/* Returns whether the request has ended, and the action must be decided again. */
static bool take_response(struct jobs_control *c) {
    if (c->erases && c->request->status == ERR_PRECONDITION) {
        /* The job has changed. Wait for a view that is newer than the one on which the removal was decided. */
        c->revision++;
        return true;
    }
    if (!client_op_await(&c->op, c->request)) {
        return false;
    }
    if (c->erases) {
        client_op_finish(&c->op);
        return false;
    }

    const struct space_response *response = client_txn_response(c->request, NULL);
    if (c->action != JOBS_REMOVE && response->held && c->resumes == 0) {
        client_op_finish(&c->op);
        return false;
    }
    if (response->held) {
        c->task = c->resumes;
    }
    c->revision = response->revision;
    return true;
}

static void control_step(struct client_op *op) {
    struct jobs_control *c = (struct jobs_control *)op;
    const int rc = jobs_pool_update(&c->pool, op);
    if (rc < 0) {
        client_op_fail_as(op, rc == ERR_NOMEM ? NULL : c->pool.watch);
        return;
    }

    if (!jobs_await_client(op, &c->whoami, &c->client)) {
        return;
    }
    if (c->request) {
        if (!take_response(c)) {
            return;
        }
    }
    client_op_free(c->request);
    c->request = NULL;
    c->erases = false;
    if (c->pool.complete && c->pool.revision >= c->revision) {
        decide(c);
        if (c->request) {
            c->revision = c->pool.revision;
        }
    }
}

static void control_release(struct client_op *op) {
    struct jobs_control *c = (struct jobs_control *)op;
    identity_release(&c->signer);
    jobs_pool_release(&c->pool);
}

struct client_op *jobs_control(struct client *client, struct client_op *parent,
                               const struct jobs_control_params *params) {
    static const struct client_op_type type = {.step = control_step, .release = control_release};
    struct jobs_control *c = client_op_new(client, parent, &type, sizeof(*c));
    if (!c) {
        return NULL;
    }
    if (!jobs_pool_init(&c->pool, &c->op, params->pool)) {
        return &c->op;
    }

    if (!jobs_name_is_valid(params->name) || (params->to && !jobs_name_is_valid(params->to))) {
        client_op_fail(&c->op, ERR_INVALID, "invalid name of a job or an agent: " JOBS_NAME_RULE);
    } else if ((unsigned)params->drain >= JOBS_DRAINS) {
        client_op_fail(&c->op, ERR_INVALID, "agent %s: the kind of drain is unknown", params->name);
    }
    if (params->signer) {
        c->signer = *params->signer;
        c->has_signer = true;
    }

    if (params->action == JOBS_ADOPT) {
        (void)client_op_replace(&c->op, &c->whoami, jobs_whoami(&c->op));
    }

    c->action = params->action;
    jobs_copy_text(c->name, sizeof(c->name), params->name);
    jobs_copy_text(c->to, sizeof(c->to), params->to);
    c->task = params->action == JOBS_MOVE ? params->task : 0;
    c->drain.drain = (uint8_t)params->drain;
    return &c->op;
}
