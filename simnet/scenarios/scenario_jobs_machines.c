/* Jobs under the everyday events of their machines: restarts, full disks, long runs and a full pool. */
#include <inttypes.h>

#include "simnet/scenarios/job_fixture.h"
#include "simnet/scenarios/scenarios.h"

#define LEASE_END_MS 12000 /* An agent's lease has expired after this time. */
#define RESTARTS 40

static uint32_t started(const struct sim_job *job) {
    return judged_job_count(&job->judged, 0).started;
}

static uint32_t alive(const struct sim_job *job) {
    return judged_job_count(&job->judged, 0).alive;
}

static void lose_quorum(struct job_fixture *j, uint64_t ms) {
    fixture_isolate(j->sim_fixture, 1, true);
    fixture_isolate(j->sim_fixture, 2, true);
    fixture_run_for(j->sim_fixture, ms);
    fixture_isolate(j->sim_fixture, 1, false);
    fixture_isolate(j->sim_fixture, 2, false);
}

/* The restarts meet claims, results and publications that are in flight. */
static void restart_agents(struct job_fixture *j) {
    const struct sim_job *list =
        job_fixture_add(j, &(const struct sim_job){.name = "list", .count = 120, .has_output = true, .run_ms = 20});
    for (uint32_t i = 0; i < RESTARTS; i++) {
        fixture_run_for(j->sim_fixture, 1 + prng_below(&j->pool.prng, 200));
        sim_agent_restart(&j->pool.agents[prng_below(&j->pool.prng, j->pool.agent_count)]);
    }
    job_fixture_finishes(j, list, JOBS_SUCCEEDED);
    script_expect(j->script, started(list) == list->count, "%" PRIu32 " tasks have started", started(list));
}

void scenario_jobs_restart(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 3, 0);
    for (uint32_t i = 0; i < 3; i++) {
        j->pool.agents[i].ttl_ms = 30000;
        j->pool.agents[i].cpu_milli = 3000;
        job_fixture_join(j, i + 1);
    }
    const struct sim_job *web =
        job_fixture_add(j, &(const struct sim_job){.name = "web", .kind = JOBS_SERVICE, .count = 3});
    const struct sim_job *single =
        job_fixture_add(j, &(const struct sim_job){.name = "single", .kind = JOBS_SERVICE, .exclusive = true});
    const struct sim_job *plain = job_fixture_add(j, &(const struct sim_job){.name = "plain"});
    job_fixture_serves(j, web, 3);
    job_fixture_serves(j, single, 1);
    restart_agents(j);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_isolate(j->sim_fixture, node, true);
        fixture_run_for(j->sim_fixture, 15000);
        fixture_isolate(j->sim_fixture, node, false);
        fixture_run_for(j->sim_fixture, 15000);
    }
    script_expect(s, started(web) == 3 && started(single) == 1 && alive(single) == 1 && alive(plain) == 1,
                  "a restart or a short outage has stopped a process");
    lose_quorum(j, 35000);
    script_expect(s, alive(plain) == 1 && alive(single) == 0,
                  "without a quorum, a plain job has stopped or an exclusive service runs");
    job_fixture_serves(j, single, 1);
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    sim_agent_suspend(job_fixture_agent(j, plain, 0), 40000);
    job_fixture_finishes(j, plain, JOBS_LOST);
    fixture_run_for(j->sim_fixture, LEASE_END_MS + 10000);
    script_expect(s, alive(plain) == 0, "a lost task runs on although its agent is back");
    job_fixture_end(j);
}

void scenario_jobs_broken(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    struct sim_agent *full = &j->pool.agents[0];
    full->is_full = true;
    const struct sim_job *list =
        job_fixture_add(j, &(const struct sim_job){.name = "list", .count = 60, .run_ms = 200});
    job_fixture_finishes(j, list, JOBS_SUCCEEDED);
    uint32_t attempts = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        attempts += job_fixture_task(j, list, i)->attempts;
    }
    script_expect(s, attempts > list->count && attempts <= list->count + 2, "the list has needed %" PRIu32 " attempts",
                  attempts);
    script_expect(s, jobs_find_member(j->view, "a1")->fault[0] != '\0', "the pool does not show the fault");
    sim_agent_repair(full);
    const struct sim_job *again =
        job_fixture_add(j, &(const struct sim_job){.name = "again", .all = true, .run_ms = 1});
    job_fixture_finishes(j, again, JOBS_SUCCEEDED);

    full->is_full = true;
    const struct sim_job *once =
        job_fixture_add(j, &(const struct sim_job){.name = "once", .label = "a1", .run_ms = 1});
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    sim_agent_repair(full);
    job_fixture_finishes(j, once, JOBS_SUCCEEDED);
    job_fixture_end(j);
}

void scenario_jobs_expiry(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 3, 2);
    const struct sim_job *counter =
        job_fixture_add(j, &(const struct sim_job){.name = "counter", .movable = true, .lifetime_ms = 8000});
    const struct sim_job *list = job_fixture_add(j, &(const struct sim_job){.name = "list",
                                                                            .label = "a1",
                                                                            .cpu_milli = 1500,
                                                                            .count = 3,
                                                                            .tries = 2,
                                                                            .failures = 1,
                                                                            .run_ms = 15000,
                                                                            .lifetime_ms = 8000});
    fixture_run_for(j->sim_fixture, LEASE_END_MS);
    job_fixture_finishes(j, list, JOBS_FAILED);
    script_expect(s, started(list) == 2 && job_fixture_job(j, list)->counts[JOBS_SUCCEEDED] == 1,
                  "after the expiry, a task is not tried again, or has its first start");
    job_fixture_join(j, 3);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_MOVE, .name = counter->name});
    job_fixture_starts(j, counter, 2);
    job_fixture_control(
        j, (struct jobs_control_params){.action = JOBS_DRAIN,
                                        .name = job_fixture_agent(j, counter, 0)->number == 1 ? "a1" : "a2",
                                        .drain = JOBS_DRAIN_EVICT});
    job_fixture_starts(j, counter, 3);
    script_expect(s, jobs_table_find(&job_fixture_job(j, counter)->refusals, "a3") && j->pool.agents[2].started == 0,
                  "an agent accepts a movable job that had expired before it joined");
    job_fixture_end(j);
}

void scenario_jobs_starved(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 1, 1);
    const struct sim_job *list =
        job_fixture_add(j, &(const struct sim_job){.name = "list", .count = 200, .run_ms = 500});
    job_fixture_starts(j, list, 20);
    job_fixture_finishes(j, job_fixture_add(j, &(const struct sim_job){.name = "short", .run_ms = 1}), JOBS_SUCCEEDED);
    job_fixture_serves(
        j, job_fixture_add(j, &(const struct sim_job){.name = "web", .kind = JOBS_SERVICE, .cpu_milli = 2000}), 1);
    script_expect(s, started(list) < 40, "other jobs have waited for %" PRIu32 " tasks of the list", started(list));
    job_fixture_end(j);
}
