/* The scheduler of jobs (cli/jobs/scheduler) in particular situations. Random faults are in swarm/submitters.c. */
#include <inttypes.h>

#include "crypto/errors.h"
#include "simnet/scenarios/job_fixture.h"
#include "simnet/scenarios/scenarios.h"

#define LEASE_END_MS 12000 /* An agent's lease has expired after this time. */

static uint32_t started(const struct sim_job *job) {
    return judged_job_count(&job->judged, 0).started;
}

static void drain(struct job_fixture *j, const struct sim_agent *a, enum jobs_drain kind) {
    const struct jobs_path name = jobs_path("a%" PRIu32, a->number);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_DRAIN, .name = name.text, .drain = kind});
}

/* ---- batches ---------------------------------------------------------------------------------------------------- */

struct output_read {
    struct job_fixture *sim_fixture;
    struct client_op *op;
    const struct sim_job *job;
    uint64_t task;
};

static bool has_read(const void *ctx) {
    const struct output_read *r = ctx;
    return sim_output_check(&r->sim_fixture->pool, r->op, r->job, r->task) != CLIENT_PENDING;
}

static int read_output(struct job_fixture *j, const struct sim_job *job, uint64_t task) {
    const struct output_read r = {j, sim_output_read(job_fixture_client(j), job, task), job, task};
    (void)fixture_run_until(j->sim_fixture, LEASE_END_MS, has_read, &r);
    return job_fixture_run(j, r.op);
}

struct task_wait {
    const struct job_fixture *sim_fixture;
    const struct sim_job *job;
};

static bool is_publishing(const void *ctx) {
    const struct task_wait *w = ctx;
    return job_fixture_task(w->sim_fixture, w->job, 0)->phase == JOBS_PUBLISHING;
}

/* An agent that was suspended beyond its lease returns with a result, and another dies after it has committed one. */
static void lose_claims(struct job_fixture *j) {
    const struct sim_job *late = job_fixture_add(
        j, &(const struct sim_job){.name = "late", .count = 1, .tries = 2, .has_output = true, .run_ms = 1000});
    job_fixture_starts(j, late, 1);
    sim_agent_suspend(job_fixture_agent(j, late, 0), LEASE_END_MS);
    job_fixture_finishes(j, late, JOBS_SUCCEEDED);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    script_expect(j->script, started(late) == 2 && read_output(j, late, 0) == 0, "a lost task is not run once more");

    const struct sim_job *half =
        job_fixture_add(j, &(const struct sim_job){.name = "half", .count = 1, .has_output = true, .run_ms = 1000});
    script_require(j->script,
                   fixture_run_until(j->sim_fixture, LEASE_END_MS, is_publishing, &(const struct task_wait){j, half}),
                   "a result is committed");
    struct sim_agent *publisher = job_fixture_agent(j, half, 0);
    sim_agent_crash(publisher);
    job_fixture_finishes(j, half, JOBS_SUCCEEDED);
    script_expect(j->script, read_output(j, half, 0) == 0, "no agent completes a publication");
    job_fixture_join(j, publisher->number);

    const struct sim_job *once =
        job_fixture_add(j, &(const struct sim_job){.name = "once", .count = 1, .has_output = true, .run_ms = 1000});
    job_fixture_starts(j, once, 1);
    sim_agent_suspend(job_fixture_agent(j, once, 0), LEASE_END_MS);
    job_fixture_finishes(j, once, JOBS_LOST);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    job_fixture_finishes(j, once, JOBS_LOST);
    script_expect(j->script, read_output(j, once, 0) == ERR_NOT_FOUND, "an attempt without a claim has published");

    const struct sim_job *endless = job_fixture_add(j, &(const struct sim_job){.name = "endless", .tries = 2});
    job_fixture_starts(j, endless, 1);
    sim_agent_suspend(job_fixture_agent(j, endless, 0), LEASE_END_MS);
    job_fixture_starts(j, endless, 2);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_STOP, .name = endless->name});
    job_fixture_finishes(j, endless, JOBS_STOPPED);
}

/* A claim takes longer to commit than the next agent waits for it, so both send one. */
static void race_claims(struct job_fixture *j) {
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_add_latency(j->sim_fixture, node, true);
    }
    const struct sim_job *raced =
        job_fixture_add(j, &(const struct sim_job){.name = "raced", .count = 3, .run_ms = 1000});
    job_fixture_finishes(j, raced, JOBS_SUCCEEDED);
    script_expect(j->script, started(raced) == raced->count, "two agents have claimed one task");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_add_latency(j->sim_fixture, node, false);
    }
}

struct limit_watch {
    const struct job_fixture *sim_fixture;
    const struct sim_job *job;
    uint32_t *alive_max;
};

static bool has_finished_within_limit(const void *ctx) {
    const struct limit_watch *w = ctx;
    const uint32_t alive = judged_job_count(&w->job->judged, 0).alive;
    *w->alive_max = alive > *w->alive_max ? alive : *w->alive_max;
    return job_fixture_job(w->sim_fixture, w->job)->finished;
}

static void limit_and_halt(struct job_fixture *j) {
    uint32_t alive_max = 0;
    const struct sim_job *limited =
        job_fixture_add(j, &(const struct sim_job){.name = "limited", .count = 20, .setting = "jobs=2", .run_ms = 200});
    (void)fixture_run_until(j->sim_fixture, 60000, has_finished_within_limit,
                            &(const struct limit_watch){j, limited, &alive_max});
    job_fixture_finishes(j, limited, JOBS_SUCCEEDED);
    script_expect(j->script, alive_max == 2, "%" PRIu32 " tasks have run at once, not 2", alive_max);
    const struct sim_job *halted = job_fixture_add(
        j, &(const struct sim_job){.name = "halted", .count = 20, .setting = "halt=yes", .failures = 1});
    job_fixture_finishes(j, halted, JOBS_FAILED);
    script_expect(j->script, started(halted) <= 6, "a task has started after the first failure");
}

void scenario_jobs_claims(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 3, 3);
    lose_claims(j);
    race_claims(j);
    limit_and_halt(j);
    job_fixture_end(j);
}

static void evict_twice(struct job_fixture *j) {
    const struct sim_job *job =
        job_fixture_add(j, &(const struct sim_job){.name = "evicted", .tries = 2, .run_ms = 8000});
    for (uint32_t attempt = 1; attempt <= 2; attempt++) {
        job_fixture_starts(j, job, attempt);
        const struct sim_agent *a = job_fixture_agent(j, job, 0);
        drain(j, a, JOBS_DRAIN_EVICT);
        job_fixture_starts(j, job, attempt + 1);
        drain(j, a, JOBS_DRAIN_NONE);
    }
    job_fixture_finishes(j, job, JOBS_SUCCEEDED);
    script_expect(j->script, job_fixture_task(j, job, 0)->failures == 0, "an eviction has used a try");
}

void scenario_jobs_tries(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 3, 2);
    const struct sim_job *bad =
        job_fixture_add(j, &(const struct sim_job){.name = "bad", .tries = 3, .failures = UINT32_MAX});
    job_fixture_finishes(j, bad, JOBS_FAILED);
    const struct sim_job *everywhere =
        job_fixture_add(j, &(const struct sim_job){.name = "everywhere", .all = true, .run_ms = 1});
    job_fixture_finishes(j, everywhere, JOBS_SUCCEEDED);
    script_expect(s,
                  job_fixture_agent(j, everywhere, 0)->number == 1 && job_fixture_agent(j, everywhere, 1)->number == 2,
                  "a job for all agents has not run on each");
    evict_twice(j);
    const struct sim_job *done =
        job_fixture_add(j, &(const struct sim_job){.name = "done", .count = 260, .has_output = true, .run_ms = 1});
    job_fixture_finishes(j, done, JOBS_SUCCEEDED);
    script_expect(s, read_output(j, done, 0) == 0 && read_output(j, done, done->count - 1) == 0,
                  "an output is missing");

    const struct sim_job *cut = job_fixture_add(j, &(const struct sim_job){.name = "cut", .run_ms = 60000});
    job_fixture_starts(j, cut, 1);
    sim_agent_leave(&j->pool.agents[0], 0);
    sim_agent_leave(&j->pool.agents[1], 0);
    job_fixture_finishes(j, cut, JOBS_LOST);
    job_fixture_join(j, 3);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    script_expect(s, !j->pool.agents[0].driver && !j->pool.agents[1].driver, "an agent does not leave");
    script_expect(s, started(done) == done->count && started(bad) == bad->tries, "a finished task has run again");
    job_fixture_end(j);
}

static bool has_submitted(const void *op) {
    return jobs_submission(op) != NULL;
}

void scenario_jobs_history(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    const struct sim_job *tied = sim_pool_add(&j->pool, &(const struct sim_job){.name = "tied", .attached = true});
    struct client_op *submit = sim_pool_submit(&j->pool, job_fixture_client(j), tied, NULL);
    script_require(s, fixture_run_until(j->sim_fixture, LEASE_END_MS, has_submitted, submit),
                   "an attached job is stored");
    fixture_run_for(j->sim_fixture, (uint64_t)3 * JOBS_OWNER_TTL_MS);
    script_expect(s, judged_job_count(&tied->judged, 0).alive == 1, "an attached job does not keep running");
    client_op_free(submit);
    job_fixture_finishes(j, tied, JOBS_STOPPED);

    for (uint32_t i = 0; i < 105; i++) {
        struct sim_job job = {.run_ms = 1};
        jobs_copy_text(job.name, sizeof(job.name), jobs_path("run%" PRIu32, i).text);
        job_fixture_finishes(j, job_fixture_add(j, &job), JOBS_SUCCEEDED);
    }
    fixture_run_for(j->sim_fixture, 65000);
    script_expect(s, j->view->jobs.count == 100 && !jobs_find_job(j->view, "run4") && jobs_find_job(j->view, "run5"),
                  "the pool has %zu jobs, and not the newest 100", j->view->jobs.count);

    const struct sim_job *large =
        job_fixture_add(j, &(const struct sim_job){.name = "large", .count = 260, .failures = 1});
    job_fixture_finishes(j, large, JOBS_FAILED);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = large->name});
    job_fixture_end(j);
}

/* Above 1,000 finished batches, each further one causes a removal at once. The removals must keep up. */
void scenario_jobs_history_burst(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 1, 1);
    for (uint32_t i = 0; i < SIM_JOBS_MAX; i++) {
        struct sim_job job = {.run_ms = 1};
        jobs_copy_text(job.name, sizeof(job.name), jobs_path("run%" PRIu32, i).text);
        job_fixture_finishes(j, job_fixture_add(j, &job), JOBS_SUCCEEDED);
    }
    fixture_run_for(j->sim_fixture, 2000);
    script_expect(s, j->view->jobs.count == 1000, "the pool has %zu jobs after a burst", j->view->jobs.count);

    /* The view of one job has no other, and shows the loss of its agent like any view. */
    const struct sim_job *last = &j->pool.jobs[SIM_JOBS_MAX - 1];
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = last->name});
    client_op_free(j->watch);
    j->watch = jobs_watch_job(job_fixture_client(j), NULL, SIM_POOL, last->name);
    j->view = jobs_watch_pool(j->watch);
    j->pool.jobs[SIM_JOBS_MAX - 1].run_ms = 0;
    j->pool.jobs[SIM_JOBS_MAX - 1].judged.at_most_once = false;
    job_fixture_update(j, last);
    job_fixture_starts(j, last, 2);
    sim_agent_crash(&j->pool.agents[0]);
    job_fixture_finishes(j, last, JOBS_LOST);
    script_expect(s, j->view->jobs.count == 1, "the view of one job has %zu", j->view->jobs.count);
    job_fixture_end(j);
}

/* ---- services --------------------------------------------------------------------------------------------------- */

static void update_in_turn(struct job_fixture *j, struct sim_job *web) {
    web->ready_min = web->count;
    job_fixture_update(j, web);
    job_fixture_serves(j, web, web->count);
    web->is_broken = true;
    job_fixture_update(j, web);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    web->is_broken = false;
    job_fixture_update(j, web);
    job_fixture_serves(j, web, web->count);
    script_expect(j->script, web->ready_min == web->count - 1, "an update has left %" PRIu32 " instances",
                  web->ready_min);
}

static void restart_in_turn(struct job_fixture *j, struct sim_job *web) {
    const uint32_t before = started(web);
    web->ready_min = web->count;
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_RESTART, .name = web->name});
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    job_fixture_serves(j, web, web->count);
    script_expect(j->script, started(web) == before + web->count && web->ready_min == web->count - 1,
                  "a restart does not replace each instance once, and one at a time");
}

static void isolate_agents(struct job_fixture *j, const struct sim_job *web) {
    const struct sim_job *single =
        job_fixture_add(j, &(const struct sim_job){.name = "single", .kind = JOBS_SERVICE, .exclusive = true});
    job_fixture_serves(j, single, 1);
    const uint32_t before = started(web);
    fixture_isolate(j->sim_fixture, 1, true);
    fixture_isolate(j->sim_fixture, 2, true);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    script_expect(j->script,
                  judged_job_count(&web->judged, 0).ready == web->count &&
                      judged_job_count(&single->judged, 0).alive == 0,
                  "without a quorum, a plain service has stopped or an exclusive one runs");
    fixture_isolate(j->sim_fixture, 1, false);
    fixture_isolate(j->sim_fixture, 2, false);
    job_fixture_serves(j, single, 1);
    job_fixture_serves(j, web, web->count);
    script_log(j->script, "%" PRIu32 " instances have restarted after the outage", started(web) - before);
}

void scenario_jobs_service(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 3, 3);
    struct sim_job *web = job_fixture_add(j, &(const struct sim_job){.name = "web", .kind = JOBS_SERVICE, .count = 3});
    job_fixture_serves(j, web, 3);
    for (uint32_t i = 0; i < 3; i++) {
        script_expect(s, j->pool.agents[i].started == 1, "the instances are not spread over the agents");
    }
    update_in_turn(j, web);
    restart_in_turn(j, web);
    isolate_agents(j, web);
    sim_agent_crash(&j->pool.agents[0]);
    job_fixture_serves(j, web, 3);
    job_fixture_join(j, 1);
    web->count = web->ready_min = 1;
    for (int update = 0; update < 2; update++) {
        job_fixture_update(j, web);
        job_fixture_serves(j, web, 1);
    }
    script_expect(s, web->ready_min == 1, "a lower count, or an update of the only instance, has left none");
    web->is_broken = true;
    sim_agent_suspend(job_fixture_agent(j, web, 0), LEASE_END_MS);
    fixture_run_for(j->sim_fixture, LEASE_END_MS + 5000);
    script_expect(s, web->ready_min == 1, "an instance has stopped for a successor that is not ready");
    web->is_broken = false;
    job_fixture_update(j, web);
    job_fixture_serves(j, web, 1);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = web->name});
    script_expect(s, judged_job_count(&web->judged, 0).alive == 0, "an instance outlives its job");

    struct sim_job *picky =
        job_fixture_add(j, &(const struct sim_job){.name = "picky", .kind = JOBS_SERVICE, .exclusive = true});
    job_fixture_serves(j, picky, 1);
    picky->fails_on = job_fixture_agent(j, picky, 0)->number;
    job_fixture_update(j, picky);
    job_fixture_serves(j, picky, 1);
    script_expect(s, started(picky) == 5, "an instance does not move after three quick failures");
    const struct sim_job *crashing =
        job_fixture_add(j, &(const struct sim_job){.name = "crashing", .kind = JOBS_SERVICE, .failures = UINT32_MAX});
    fixture_run_for(j->sim_fixture, 120000);
    script_expect(s, started(crashing) >= 8 && started(crashing) <= 12, "%" PRIu32 " restarts in two minutes",
                  started(crashing));
    job_fixture_end(j);
}

static void drain_in_turn(struct job_fixture *j) {
    struct sim_job *lone = job_fixture_add(j, &(const struct sim_job){.name = "lone", .kind = JOBS_SERVICE});
    struct sim_job *pair = job_fixture_add(
        j, &(const struct sim_job){.name = "pair", .kind = JOBS_SERVICE, .count = 2, .exclusive = true});
    job_fixture_serves(j, lone, 1);
    job_fixture_serves(j, pair, 2);
    lone->ready_min = 1;
    pair->ready_min = 2;
    drain(j, &j->pool.agents[0], JOBS_DRAIN_EVICT);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    script_expect(j->script, pair->ready_min == 2, "a drain has stopped an instance that had nowhere to go");
    job_fixture_join(j, 2);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    script_expect(j->script, LIST_EMPTY(&j->pool.agents[0].processes), "a drained agent still has processes");
    script_expect(j->script, lone->ready_min == 1 && pair->ready_min == 1,
                  "a drain has left a service without an instance");
    drain(j, &j->pool.agents[0], JOBS_DRAIN_NONE);
    fixture_run_for(j->sim_fixture, 1000);
    sim_agent_leave(&j->pool.agents[1], CLIENT_NEVER);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    script_expect(j->script, !j->pool.agents[1].driver && lone->ready_min == 1 && pair->ready_min == 1,
                  "an agent does not leave, or has left a service without an instance");
}

void scenario_jobs_drain(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 1);
    drain_in_turn(j);
    job_fixture_end(j);
}

void scenario_jobs_move(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 3, 1);
    const struct sim_job *many =
        job_fixture_add(j, &(const struct sim_job){.name = "many", .kind = JOBS_SERVICE, .count = 6, .movable = true});
    job_fixture_serves(j, many, 6);
    job_fixture_join(j, 2);
    fixture_run_for(j->sim_fixture, 60000);
    script_expect(s, j->pool.agents[0].started == 6 && j->pool.agents[1].started == 3,
                  "a new agent gets %" PRIu32 " of 6 instances, or they move back", j->pool.agents[1].started);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = many->name});

    job_fixture_join(j, 3);
    const struct sim_job *counter = job_fixture_add(j, &(const struct sim_job){.name = "counter", .movable = true});
    job_fixture_starts(j, counter, 1);
    for (uint32_t move = 1; move <= 5 && !s->failed; move++) {
        const struct judged_attempt *before = judged_job_last(&counter->judged, 0);
        const uint32_t to = before->agent % 3 + 1;
        const struct jobs_path name = jobs_path("a%" PRIu32, to);
        job_fixture_control(j,
                            (struct jobs_control_params){.action = JOBS_MOVE, .name = counter->name, .to = name.text});
        job_fixture_starts(j, counter, move + 1);
        const struct judged_attempt *after = judged_job_last(&counter->judged, 0);
        script_expect(s, after->agent == to && after->state_token == before->token,
                      "move %" PRIu32 " ends on another agent, or without the last state", move);
    }
    job_fixture_end(j);
}

/* ---- periodic jobs ---------------------------------------------------------------------------------------------- */

#define MINUTE_MS ((uint64_t)60000)
#define CLOCK_ERROR_MS 2000 /* Clock error of the simulated nodes. */

static uint64_t true_time_ms(const struct job_fixture *j) {
    return SIM_WALL_START_MS + sim_now_us(j->sim_fixture->stage.swarm.sim) / SIM_MS;
}

static void pass_until_second(struct job_fixture *j, uint64_t second) {
    fixture_run_for(j->sim_fixture, (MINUTE_MS + second * 1000 - true_time_ms(j) % MINUTE_MS) % MINUTE_MS);
}

void scenario_jobs_periodic(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 0);
    j->pool.agents[0].wall_off_ms = j->pool.agents[1].wall_off_ms = 200000;
    job_fixture_join(j, 1);
    job_fixture_join(j, 2);
    pass_until_second(j, 10);
    struct sim_job *tick = job_fixture_add(
        j, &(const struct sim_job){.name = "tick", .kind = JOBS_PERIODIC, .schedule = "* * * * *", .run_ms = 1000});
    const struct sim_job *slow = job_fixture_add(
        j, &(const struct sim_job){.name = "slow", .kind = JOBS_PERIODIC, .schedule = "@every 5s", .run_ms = 12000});
    const struct sim_job *unfit = job_fixture_add(
        j, &(const struct sim_job){.name = "unfit", .kind = JOBS_PERIODIC, .schedule = "@every 5s", .label = "gpu"});
    fixture_run_for(j->sim_fixture, 2 * MINUTE_MS);
    const struct judged_attempt *second = judged_job_last(&tick->judged, 1);
    script_expect(s,
                  started(tick) == 2 && second &&
                      second->tick_ms <= SIM_WALL_START_MS + second->started_us / SIM_MS + CLOCK_ERROR_MS,
                  "two ticks give %" PRIu32 " runs, or a run follows an agent's clock", started(tick));
    script_expect(s, job_fixture_job(j, slow)->progress.skipped > 0 && job_fixture_job(j, unfit)->tasks.count == 1,
                  "runs pile up");

    sim_agent_crash(&j->pool.agents[0]);
    sim_agent_crash(&j->pool.agents[1]);
    fixture_run_for(j->sim_fixture, 4 * MINUTE_MS);
    job_fixture_join(j, 1);
    job_fixture_join(j, 2);
    pass_until_second(j, 30);
    script_expect(s, started(tick) == 3, "an outage is followed by %" PRIu32 " runs, not by one", started(tick) - 2);
    const struct judged_attempt *third = judged_job_last(&tick->judged, 2);
    script_expect(s, third && third->tick_ms + MINUTE_MS > true_time_ms(j),
                  "the run after an outage is not for the latest tick");

    tick->schedule = "@every 20s";
    job_fixture_update(j, tick);
    pass_until_second(j, 36);
    script_expect(s, started(tick) == 3, "an edit of the schedule has fired it");
    pass_until_second(j, 46);
    script_expect(s, started(tick) == 4, "an edited schedule does not fire");
    script_expect(s, job_fixture_job(j, slow)->tasks.count == JOBS_RUNS_KEPT, "old runs are kept");
    job_fixture_end(j);
}

static void set_clocks(struct job_fixture *j, int64_t off_ms) {
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_set_clock(j->sim_fixture, node, off_ms);
    }
    j->pool.agents[0].wall_off_ms = j->pool.agents[1].wall_off_ms = off_ms;
}

static void run_outside_schedule(struct job_fixture *j) {
    const struct sim_job *rare = job_fixture_add(
        j, &(const struct sim_job){.name = "rare", .kind = JOBS_PERIODIC, .schedule = "@yearly", .run_ms = 2000});
    const struct jobs_control_params run = {.action = JOBS_RUN_NOW, .pool = SIM_POOL, .name = rare->name};
    for (uint32_t count = 1; count <= JOBS_RUNS_KEPT + 2; count++) {
        job_fixture_control(j, run);
        job_fixture_starts(j, rare, count);
        script_expect(j->script,
                      job_fixture_run(j, jobs_control(job_fixture_client(j), NULL, &run)) == ERR_PRECONDITION,
                      "a run is accepted while the last one is unfinished");
        fixture_run_for(j->sim_fixture, 4000);
    }
    script_expect(j->script, job_fixture_job(j, rare)->counts[JOBS_SUCCEEDED] == JOBS_RUNS_KEPT,
                  "runs outside the schedule fail, or old ones are kept");
}

/* The clocks reach the same tick twice. The judge of attempts refuses a second run. */
static void jump_back_and_forth(struct job_fixture *j) {
    const struct sim_job *yearly = job_fixture_add(
        j, &(const struct sim_job){.name = "yearly", .kind = JOBS_PERIODIC, .schedule = "@yearly", .run_ms = 1});
    for (uint32_t step = 0; step < 4; step++) {
        const bool is_ahead = step % 2 == 1;
        set_clocks(j, is_ahead ? (int64_t)MINUTE_MS * 60 * 24 * 400 : 0);
        job_fixture_join(j, 1);
        job_fixture_join(j, 2);
        fixture_run_for(j->sim_fixture, 20000);
        const bool is_served_ahead = job_fixture_job(j, yearly)->progress.tick_ms > true_time_ms(j) + MINUTE_MS;
        script_require(j->script, is_served_ahead == is_ahead, "the schedule follows the clocks");
    }
    script_expect(j->script, started(yearly) == 1, "one tick has %" PRIu32 " runs", started(yearly));
}

void scenario_jobs_clocks(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    const struct sim_job *tick = job_fixture_add(
        j,
        &(const struct sim_job){
            .name = "tick", .kind = JOBS_PERIODIC, .schedule = "@every 5s", .run_ms = 1, .ahead_ms = 15 * MINUTE_MS});
    job_fixture_starts(j, tick, 1);
    script_expect(s, job_fixture_job(j, tick)->counts[JOBS_FAILED] == 0, "the submitter's clock makes ticks fail");
    set_clocks(j, (int64_t)MINUTE_MS * 60 * 24 * 365);
    job_fixture_join(j, 1);
    job_fixture_join(j, 2);
    fixture_run_for(j->sim_fixture, 20000);
    script_require(s, job_fixture_job(j, tick)->progress.tick_ms > true_time_ms(j) + MINUTE_MS,
                   "a tick follows the wrong clock");
    set_clocks(j, 0);
    const uint32_t before = started(tick);
    fixture_run_for(j->sim_fixture, MINUTE_MS + 10000);
    const struct jobs_job *job = job_fixture_job(j, tick);
    script_expect(s,
                  started(tick) - before >= 10 && started(tick) - before <= 15 && job->counts[JOBS_FAILED] == 0 &&
                      job->progress.tick_ms < true_time_ms(j) + MINUTE_MS,
                  "%" PRIu32 " runs after the clocks were corrected, or the schedule is still ahead",
                  started(tick) - before);
    run_outside_schedule(j);
    jump_back_and_forth(j);
    job_fixture_end(j);
}
