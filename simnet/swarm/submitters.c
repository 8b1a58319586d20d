/* Jobs on agents that crash, restart, are suspended, lose connections, leave and are drained. Beside the rules of
 * judges/attempts.h, the checks are:
 *   - Every batch finishes.
 *   - A task with retries succeeds, unless it is evicted JOBS_EVICTIONS_MAX times.
 *   - A task has an output if and only if it has succeeded.
 *   - Each service ends with the requested number of instances, all running its latest specification.
 *   - The service of a revoked client ends without an instance. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/core/link/remote.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/swarm/agents.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/driver.h"

#define AGENTS 4
#define BATCHES_MAX 12
#define TASKS_MAX 8
#define INSTANCES_MAX 3
#define SUSPEND_MAX_MS 12000
#define TICKET_MS 600000
#define CUT_CHANCE_MAX 50000
#define BATCH_LIFETIME_MS (UINT64_C(20) * 365 * 24 * 3600 * 1000) /* A batch expires by date, also by a wrong one. */

enum { PLAIN_SERVICE, EXCLUSIVE_SERVICE, PERIODIC_JOB, OWNED_SERVICE, FIRST_BATCH };

/* One client after another logs in, takes over OWNED_SERVICE, and is revoked. */
enum owner_state { OWNER_ABSENT, OWNER_SUBMITS, OWNER_HAS_JOB };

struct submitters {
    struct task_group group;
    struct sim_pool pool;
    struct task submitter, keeper, observer, auditor, supplier, revoker;
    enum owner_state owner_state;
    uint32_t owner_number;
    struct client_credentials credentials;
    struct sim_driver *owner;
    struct client_op *submission;
    uint32_t stored;     /* The jobs before this index are known to exist. */
    bool submits;        /* The current request submits the job at index `stored`. */
    const char *awaited; /* The condition that the observer waits for, or NULL. */
    enum jobs_phase phases[SIM_JOBS_MAX][TASKS_MAX];
    uint32_t audited_job, audited_task;
};

static struct submitters *submitters_of(const struct task *t) {
    return (struct submitters *)t->group;
}

/* ---- the operator ----------------------------------------------------------------------------------------------- */

static void add_batch(struct submitters *s, struct prng *p) {
    struct sim_job job = {.count = (uint32_t)prng_range(p, 1, TASKS_MAX),
                          .tries = prng_chance(p, PRNG_MILLION / 3) ? 1 : 3,
                          .has_output = true,
                          .lifetime_ms = BATCH_LIFETIME_MS,
                          .run_ms = prng_range(p, 1, 3000)};
    job.failures = job.tries > 1 ? (uint32_t)prng_below(p, job.tries) : 0;
    job.movable = job.tries > 1 && prng_chance(p, PRNG_MILLION / 3);
    (void)snprintf(job.name, sizeof(job.name), "batch%" PRIu32, s->pool.job_count);
    (void)sim_pool_add(&s->pool, &job);
}

static struct client_op *drain(struct client *c, uint32_t agent, enum jobs_drain kind) {
    const struct jobs_path name = jobs_path("a%" PRIu32, agent);
    return jobs_control(c, NULL, &(const struct jobs_control_params){JOBS_DRAIN, SIM_POOL, name.text, .drain = kind});
}

static struct client_op *change_something(struct submitters *s, struct prng *p, struct client *c) {
    struct sim_job *job = &s->pool.jobs[prng_below(p, OWNED_SERVICE)];
    const struct jobs_control_params move = {JOBS_MOVE, SIM_POOL, job->name, .task = prng_below(p, INSTANCES_MAX)};
    switch (prng_below(p, 3)) {
    case 0:
        job->count = job->kind == JOBS_SERVICE ? (uint32_t)prng_range(p, 1, INSTANCES_MAX) : 0;
        return sim_pool_submit(&s->pool, c, job, NULL);
    case 1:
        return jobs_control(c, NULL, &move);
    default: /* The last two agents are never drained, so that the work can end. */
        return drain(c, 1 + (uint32_t)prng_below(p, AGENTS - 2), (enum jobs_drain)prng_below(p, JOBS_DRAINS));
    }
}

static struct client_op *submitter_start(struct task *t, struct client *c) {
    struct submitters *s = submitters_of(t);
    if (s->group.working && s->stored == s->pool.job_count && s->stored < FIRST_BATCH + BATCHES_MAX &&
        prng_chance(&t->prng, PRNG_MILLION / 3)) {
        add_batch(s, &t->prng);
    }
    s->submits = s->stored < s->pool.job_count;
    if (s->submits) {
        return sim_pool_submit(&s->pool, c, &s->pool.jobs[s->stored], NULL);
    }
    return s->group.working ? change_something(s, &t->prng, c) : NULL;
}

static void submitter_ended(struct task *t, int status) {
    struct submitters *s = submitters_of(t);
    if (s->submits && (status == 0 || status == ERR_EXISTS)) {
        s->stored++;
    } else if (status != 0 && (s->submits || (status != ERR_NOT_FOUND && status != ERR_PRECONDITION))) {
        task_expect_fault(t, status);
    }
}

/* ---- the input of the schedule ---------------------------------------------------------------------------------- */

static struct client_op *supplier_start(struct task *t, struct client *c) {
    struct submitters *s = submitters_of(t);
    return sim_input_put(&s->pool, c, &s->pool.jobs[PERIODIC_JOB]);
}

static void supplier_ended(struct task *t, int status) {
    struct submitters *s = submitters_of(t);
    if (status == 0) {
        sim_input_stored(&s->pool, t->op, &s->pool.jobs[PERIODIC_JOB]);
    } else {
        task_expect_fault(t, status);
    }
}

/* ---- the owners of a service ------------------------------------------------------------------------------------ */

static struct jobs_path owner_name(const struct submitters *s) {
    return jobs_path("owner%" PRIu32, s->owner_number);
}

static void end_owner(struct submitters *s) {
    sim_driver_free(s->owner);
    s->owner = NULL;
}

static void begin_owner(struct submitters *s, struct client_text text) {
    struct client_endpoint endpoints[TICKET_HOSTS_MAX];
    struct sim_job *job = &s->pool.jobs[OWNED_SERVICE];
    uint8_t seed[IDENTITY_SEED_SIZE];
    struct ticket ticket;
    prng_fill(&s->revoker.prng, seed, sizeof(seed));
    s->owner_number++;
    CHECK(ticket_decode(text.bytes, text.size, &ticket) == 0);
    CHECK(client_credentials_from_ticket(&ticket, seed, owner_name(s).text, &s->credentials, endpoints) == 0);

    const struct sim_driver_params params = {.host_count = ticket.host_count,
                                             .credentials = &s->credentials,
                                             .endpoints = endpoints,
                                             .retry_ms = CLIENT_RETRY_MS};
    s->owner = sim_driver_new(s->pool.swarm->sim, &params);
    s->submission = sim_pool_submit(&s->pool, sim_driver_client(s->owner), job, NULL);
    CHECK(s->submission);
    s->owner_state = OWNER_SUBMITS;
    job->judged.revoked_us = 0;
}

/* A remote client may be unable to reach the swarm, so a failed submission only makes way for the next client. */
static struct client_op *revoker_start(struct task *t, struct client *c) {
    struct submitters *s = submitters_of(t);
    const struct jobs_path name = owner_name(s);
    struct client_message request = {
        .kind = CLIENT_INVITE_CLIENT,
        .u.grant = {.expires_ms = TICKET_MS, .uses = 1, .name = {"", 0}, .access = ACCESS_WRITE, .prefixes = {"", 0}}};
    if (s->owner_state == OWNER_SUBMITS && s->submission->status != CLIENT_PENDING) {
        s->owner_state = s->submission->status == 0 ? OWNER_HAS_JOB : OWNER_ABSENT;
        end_owner(s);
    }
    if (s->stored <= OWNED_SERVICE || s->owner_state == OWNER_SUBMITS) {
        return NULL;
    }
    if (s->owner_state == OWNER_HAS_JOB) {
        request = (struct client_message){.kind = CLIENT_REVOKE_CLIENT, .u.grant.name = client_text_of(name.text)};
    }
    return client_call(
        c, NULL,
        &(const struct client_call_params){.request = &request, .verb = "client", .effect = CLIENT_EFFECT_ONCE});
}

static void revoker_ended(struct task *t, int status) {
    struct submitters *s = submitters_of(t);
    const struct client_message *response;
    if (s->owner_state == OWNER_HAS_JOB && (status == 0 || status == ERR_NOT_FOUND)) {
        s->pool.jobs[OWNED_SERVICE].judged.revoked_us = task_now_us(t);
        s->owner_state = OWNER_ABSENT;
    } else if (status == 0 && s->group.working) {
        CHECK(client_call_next(t->op, &response, NULL) == 0);
        begin_owner(s, response->u.text);
    }
}

/* ---- the agents' machines --------------------------------------------------------------------------------------- */

static bool has_node(const struct sim_agent *a) {
    return a->host_count > 0 && swarm_present(a->pool->swarm, a->hosts[0]);
}

static void start_agent(struct submitters *s, struct sim_agent *a, struct prng *p) {
    a->host_count = (uint32_t)prng_range(p, 1, 3);
    for (uint32_t i = 0; i < a->host_count; i++) {
        a->hosts[i] = 1 + (uint32_t)prng_below(p, a->pool->swarm->count);
    }
    a->ttl_ms = task_draw_ttl_ms(&s->keeper);
    sim_agent_start(a);
    if (s->group.working && prng_chance(p, PRNG_MILLION / 3)) {
        sim_driver_cut(a->driver, (uint32_t)prng_below(p, CUT_CHANCE_MAX), UINT32_MAX);
    }
}

/* Starts agents that are down or have lost their node, and injects agent faults until the workload stops. */
static struct client_op *keeper_start(struct task *t, struct client *c) {
    struct submitters *s = submitters_of(t);
    (void)c;
    for (struct sim_agent *a = s->pool.agents; a < s->pool.agents + s->pool.agent_count; a++) {
        const bool strikes = s->group.working && prng_below(&t->prng, s->group.pool->fault_gap_us) < SIM_SECOND / 2;
        const uint64_t fault = strikes ? prng_below(&t->prng, 4) : UINT64_MAX;
        if (!a->driver || !has_node(a)) {
            start_agent(s, a, &t->prng);
        } else if (fault == 0) {
            sim_agent_crash(a);
        } else if (fault == 1) {
            sim_agent_suspend(a, prng_below(&t->prng, SUSPEND_MAX_MS));
        } else if (fault == 2) {
            sim_agent_leave(a, prng_below(&t->prng, SUSPEND_MAX_MS));
        } else if (fault == 3) {
            sim_agent_restart(a);
        } else if (!s->group.working) {
            sim_driver_cut(a->driver, 0, 0);
        }
    }
    return NULL;
}

/* ---- the end ---------------------------------------------------------------------------------------------------- */

static void note_batch(struct submitters *s, uint32_t index, const struct jobs_job *job) {
    const struct sim_job *batch = &s->pool.jobs[index];
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        enum jobs_phase *seen = &s->phases[index][task->number];
        const bool may_be_lost = batch->tries == 1 || task->record.evictions >= JOBS_EVICTIONS_MAX;
        if ((*seen >= JOBS_SUCCEEDED && *seen != task->phase) ||
            (task->phase > JOBS_SUCCEEDED && !(task->phase == JOBS_LOST && may_be_lost))) {
            task_group_fail(&s->group, "task %" PRIu64 " of %s went from phase %d to %d: %s", task->number, batch->name,
                            *seen, task->phase, task->record.message);
        }
        *seen = task->phase;
    }
}

static struct client_op *observer_start(struct task *t, struct client *c) {
    return submitters_of(t)->awaited ? jobs_watch(c, NULL, SIM_POOL) : NULL;
}

static const char *unsettled(const struct sim_job *expected, const struct jobs_job *job) {
    if (!job || (expected->kind == JOBS_BATCH && !job->finished)) {
        return "the end of a batch";
    }
    if (expected->judged.revoked_us != 0) {
        const bool has_ended = job->finished && judged_job_count(&expected->judged, 0).alive == 0;
        return has_ended ? NULL : "the end of a revoked client's service";
    }
    if (jobs_is_disowned(job)) {
        return NULL; /* The outcome of the last revocation or submission is unknown. */
    }
    const struct judged_counts current = judged_job_count(&expected->judged, job->job.spec.generation);
    const bool is_complete = current.ready == job->job.spec.count && job->counts[JOBS_RUNNING] == current.ready &&
                             judged_job_count(&expected->judged, 0).alive == current.ready;
    return expected->kind == JOBS_SERVICE && !is_complete ? "the instances of a service" : NULL;
}

static void observer_progress(struct task *t) {
    struct submitters *s = submitters_of(t);
    const struct jobs_pool *view = jobs_watch_pool(t->op);
    if (jobs_watch_update(t->op) < 0 || !view->complete || !s->awaited) {
        return;
    }
    s->awaited = s->group.working || s->stored < s->pool.job_count ? "a submission" : NULL;
    for (uint32_t i = 0; i < s->pool.job_count; i++) {
        const struct jobs_job *job = jobs_find_job(view, s->pool.jobs[i].name);
        if (job && i >= FIRST_BATCH) {
            note_batch(s, i, job);
        }
        s->awaited = s->awaited ? s->awaited : unsettled(&s->pool.jobs[i], job);
    }
}

static struct client_op *audit_start(struct task *t, struct client *c) {
    const struct submitters *s = submitters_of(t);
    const bool is_due = !s->awaited && s->audited_job < s->pool.job_count;
    return is_due ? sim_output_read(c, &s->pool.jobs[s->audited_job], s->audited_task) : NULL;
}

static void audit_progress(struct task *t) {
    struct submitters *s = submitters_of(t);
    (void)sim_output_check(&s->pool, t->op, &s->pool.jobs[s->audited_job], s->audited_task);
}

static void audit_ended(struct task *t, int status) {
    struct submitters *s = submitters_of(t);
    const struct sim_job *job = &s->pool.jobs[s->audited_job];
    if (status != 0 && status != ERR_NOT_FOUND) {
        return;
    }
    if ((status == 0) != (s->phases[s->audited_job][s->audited_task] == JOBS_SUCCEEDED)) {
        task_group_fail(&s->group, "task %" PRIu32 " of %s %s", s->audited_task, job->name,
                        status == 0 ? "has an output without a success" : "has succeeded without an output");
    }
    s->group.completed += status == 0;
    s->audited_task = (s->audited_task + 1) % job->count;
    s->audited_job += s->audited_task == 0;
}

static void ignore_end(struct task *t, int status) {
    (void)t;
    (void)status;
}

static const char *submitters_awaited(const struct task_group *g) {
    const struct submitters *s = (const struct submitters *)g;
    return s->awaited ? s->awaited : s->audited_job < s->pool.job_count ? "the outputs" : NULL;
}

static void submitters_end(struct task_group *g) {
    end_owner((struct submitters *)g);
    sim_pool_release(&((struct submitters *)g)->pool);
}

static void submitters_init(struct task_group *g) {
    static const struct task_type submitter = {
        .start = submitter_start, .ended = submitter_ended, .pause_us = 2 * SIM_SECOND, .background = true};
    static const struct task_type keeper = {.start = keeper_start, .pause_us = SIM_SECOND, .background = true};
    static const struct task_type observer = {.start = observer_start,
                                              .progress = observer_progress,
                                              .ended = ignore_end,
                                              .pause_us = SIM_SECOND,
                                              .background = true};
    static const struct task_type auditor = {.start = audit_start,
                                             .progress = audit_progress,
                                             .ended = audit_ended,
                                             .pause_us = SIM_SECOND / 10,
                                             .background = true};
    static const struct task_type supplier = {
        .start = supplier_start, .ended = supplier_ended, .pause_us = 2 * SIM_SECOND};
    static const struct task_type revoker = {
        .start = revoker_start, .ended = revoker_ended, .pause_us = 8 * SIM_SECOND};
    static const struct sim_job jobs[FIRST_BATCH] = {
        [PLAIN_SERVICE] = {.name = "web", .kind = JOBS_SERVICE, .count = 2},
        [EXCLUSIVE_SERVICE] = {.name = "single", .kind = JOBS_SERVICE, .count = 1, .exclusive = true, .movable = true},
        [PERIODIC_JOB] = {.name = "tick", .kind = JOBS_PERIODIC, .schedule = "@every 4s", .run_ms = 3500},
        [OWNED_SERVICE] = {.name = "owned", .kind = JOBS_SERVICE, .count = 1, .setting = "grant=data/"}};
    struct submitters *s = (struct submitters *)g;
    sim_pool_init(&s->pool, g->pool->swarm, AGENTS);
    for (size_t i = 0; i < FIRST_BATCH; i++) {
        struct sim_job job = jobs[i];
        if (i == PERIODIC_JOB) {
            job.input = prng_chance(&g->prng, PRNG_MILLION / 2) ? "inputs/today" : "inputs/days/";
            job.failures = (uint32_t)prng_below(&g->prng, 2);
            job.tries = job.failures + 1;
        }
        (void)sim_pool_add(&s->pool, &job);
    }
    add_batch(s, &g->prng);
    s->awaited = "a view";
    s->audited_job = FIRST_BATCH;
    task_add(g, &s->submitter, &submitter);
    task_add(g, &s->keeper, &keeper);
    task_add(g, &s->observer, &observer);
    task_add(g, &s->auditor, &auditor);
    task_add(g, &s->supplier, &supplier);
    task_add(g, &s->revoker, &revoker);
}

const struct task_group_type submitters_type = {.name = "jobs",
                                                .size = sizeof(struct submitters),
                                                .chance = 200000,
                                                .init = submitters_init,
                                                .awaited = submitters_awaited,
                                                .check = submitters_end,
                                                .release = submitters_end};
