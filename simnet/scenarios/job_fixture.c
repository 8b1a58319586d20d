#include "simnet/scenarios/job_fixture.h"

#include <inttypes.h>

#include "crypto/check.h"
#include "simnet/world/driver.h"

#define NODES 3
#define WAIT_MS 600000

struct job_wait {
    const struct job_fixture *sim_fixture;
    const struct sim_job *job;
    uint64_t number;
};

static void operator_ready(void *ctx, struct client_op *op) {
    struct job_fixture *j = ctx;
    if (op == j->watch && jobs_watch_update(op) < 0) {
        script_fail(j->script, RUN_SPACES, "the watch fails: %s", client_op_error(op));
    }
}

struct client *job_fixture_client(struct job_fixture *j) {
    return sim_driver_client(j->client);
}

static bool has_joined(const void *agent) {
    return ((const struct sim_agent *)agent)->joined;
}

static void await_join(struct job_fixture *j, uint32_t agent) {
    script_expect(j->script, fixture_run_until(j->sim_fixture, WAIT_MS, has_joined, &j->pool.agents[agent - 1]),
                  "agent %" PRIu32 " does not join", agent);
}

void job_fixture_join(struct job_fixture *j, uint32_t agent) {
    sim_agent_start(&j->pool.agents[agent - 1]);
    await_join(j, agent);
}

struct job_fixture *job_fixture_new(struct script *s, uint32_t agents, uint32_t started) {
    static const uint32_t hosts[NODES] = {3, 2, 1};
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct job_fixture *j = fixture_alloc(d, sizeof(*j));
    const struct sim_driver_params p = {
        .hosts = hosts, .host_count = NODES, .retry_ms = WAIT_MS, .ready = operator_ready, .ctx = j};
    j->script = s;
    j->sim_fixture = d;
    sim_pool_init(&j->pool, &d->stage.swarm, agents);
    j->client = sim_driver_new(d->stage.swarm.sim, &p);
    j->watch = jobs_watch(job_fixture_client(j), NULL, SIM_POOL);
    CHECK(j->watch);
    j->view = jobs_watch_pool(j->watch);
    for (uint32_t i = 0; i < started; i++) {
        sim_agent_start(&j->pool.agents[i]);
    }
    for (uint32_t i = 0; i < started; i++) {
        await_join(j, i + 1);
    }
    return j;
}

void job_fixture_end(struct job_fixture *j) {
    sim_pool_release(&j->pool);
    sim_driver_free(j->client);
    fixture_end(j->sim_fixture);
}

static bool has_ended(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

int job_fixture_run(struct job_fixture *j, struct client_op *op) {
    CHECK(op);
    client_op_free(j->last);
    j->last = op;
    script_expect(j->script, fixture_run_until(j->sim_fixture, WAIT_MS, has_ended, op), "an operation does not end");
    return op->status;
}

static void must_succeed(struct job_fixture *j, struct client_op *op) {
    const int status = job_fixture_run(j, op);
    script_expect(j->script, status == 0, "an operation fails: %s", client_op_error(op));
}

static bool view_has_revision(const void *ctx) {
    const struct job_wait *w = ctx;
    return w->sim_fixture->view->complete && w->sim_fixture->view->revision >= w->number;
}

void job_fixture_update(struct job_fixture *j, const struct sim_job *job) {
    must_succeed(j, sim_pool_submit(&j->pool, job_fixture_client(j), job, NULL));
    const struct job_wait w = {j, job, jobs_submission(j->last) ? jobs_submission(j->last)->revision : 0};
    script_expect(j->script, fixture_run_until(j->sim_fixture, WAIT_MS, view_has_revision, &w), "the view lacks %s",
                  job->name);
}

struct sim_job *job_fixture_add(struct job_fixture *j, const struct sim_job *job) {
    struct sim_job *added = sim_pool_add(&j->pool, job);
    job_fixture_update(j, added);
    return added;
}

void job_fixture_control(struct job_fixture *j, struct jobs_control_params params) {
    params.pool = SIM_POOL;
    must_succeed(j, jobs_control(job_fixture_client(j), NULL, &params));
}

const struct jobs_job *job_fixture_job(const struct job_fixture *j, const struct sim_job *job) {
    static const struct jobs_job none;
    const struct jobs_job *found = j->view->complete ? jobs_find_job(j->view, job->name) : NULL;
    return found ? found : &none;
}

const struct jobs_task_record *job_fixture_task(const struct job_fixture *j, const struct sim_job *job, uint64_t task) {
    static const struct jobs_task_record none;
    const struct jobs_task *found = jobs_find_task(job_fixture_job(j, job), task);
    return found ? &found->record : &none;
}

struct sim_agent *job_fixture_agent(struct job_fixture *j, const struct sim_job *job, uint64_t task) {
    const struct judged_attempt *last = judged_job_last(&job->judged, task);
    script_require(j->script, last != NULL, "task %" PRIu64 " of %s starts", task, job->name);
    return &j->pool.agents[last ? last->agent - 1 : 0];
}

static bool has_finished(const void *ctx) {
    const struct job_wait *w = ctx;
    return job_fixture_job(w->sim_fixture, w->job)->finished;
}

void job_fixture_finishes(struct job_fixture *j, const struct sim_job *job, enum jobs_phase phase) {
    const bool finishes = fixture_run_until(j->sim_fixture, WAIT_MS, has_finished, &(const struct job_wait){j, job, 0});
    const enum jobs_phase actual = jobs_job_phase(job_fixture_job(j, job));
    script_expect(j->script, finishes && actual == phase, "%s is in phase %d, not %d", job->name, actual, phase);
}

static bool has_started(const void *ctx) {
    const struct job_wait *w = ctx;
    return judged_job_count(&w->job->judged, 0).started >= w->number;
}

void job_fixture_starts(struct job_fixture *j, const struct sim_job *job, uint32_t count) {
    script_expect(j->script,
                  fixture_run_until(j->sim_fixture, WAIT_MS, has_started, &(const struct job_wait){j, job, count}),
                  "%s does not start %" PRIu32 " attempts", job->name, count);
}

static bool is_serving(const void *ctx) {
    const struct job_wait *w = ctx;
    const struct jobs_job *job = job_fixture_job(w->sim_fixture, w->job);
    return judged_job_count(&w->job->judged, job->job.spec.generation).ready == w->number &&
           judged_job_count(&w->job->judged, 0).alive == w->number && job->counts[JOBS_RUNNING] == w->number;
}

void job_fixture_serves(struct job_fixture *j, const struct sim_job *job, uint32_t count) {
    script_expect(j->script,
                  fixture_run_until(j->sim_fixture, WAIT_MS, is_serving, &(const struct job_wait){j, job, count}),
                  "%s does not reach %" PRIu32 " ready instances", job->name, count);
}
