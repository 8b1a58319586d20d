/* A member without the submitter's key writes the space of a pool. No agent may run what it writes, and every agent
 * must publish its reason. */
#include <inttypes.h>

#include "crypto/check.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/core/spaces/spaces.h"
#include "cli/jobs/scheduler/placement.h"
#include "simnet/scenarios/job_fixture.h"
#include "simnet/scenarios/scenarios.h"

#define SETTLE_MS 5000

static void write_key(struct job_fixture *j, struct jobs_path key, const struct buf *value) {
    const struct space_step step = {.when = SPACE_THEN,
                                    .kind = SPACE_PUT,
                                    .keys.key = space_text_from(key.text),
                                    .value = {value->bytes, value->size}};
    const struct client_txn_params p = {.space = j->view->space.text, .steps = &step, .count = 1};
    script_require(j->script, job_fixture_run(j, client_txn(job_fixture_client(j), NULL, &p)) == 0,
                   "a member writes %s", key.text);
}

static void write_record(struct job_fixture *j, struct jobs_path key, const struct schema *schema, const void *record) {
    struct buf value;
    buf_init(&value, SIZE_MAX);
    jobs_record_encode(schema, record, &value);
    write_key(j, key, &value);
    buf_release(&value);
}

/* Makes task 0 look new, as if it had just been submitted. */
static void reopen(struct job_fixture *j, const struct sim_job *job) {
    write_record(j, jobs_key(job->name, "progress"), &jobs_progress_schema, &(const struct jobs_progress){.opened = 1});
    write_record(j, jobs_task_key(job->name, 0), &jobs_task_schema, &(const struct jobs_task_record){0});
}

static struct buf copy_spec(const struct job_fixture *j, const struct sim_job *job) {
    struct buf copy;
    buf_init(&copy, SIZE_MAX);
    buf_append(&copy, job_fixture_job(j, job)->bytes, job_fixture_job(j, job)->size);
    return copy;
}

static void expect_refusal(struct job_fixture *j, const struct sim_job *job, uint32_t started, const char *words) {
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    script_expect(j->script, judged_job_count(&job->judged, 0).started == started, "%s has run, although: %s",
                  job->name, words);
    script_require(j->script, job_fixture_job(j, job)->readable && j->view->members.count > 0,
                   "the pool has %s and agents", job->name);
    JOBS_EACH(struct jobs_member, m, j->view->members) {
        char reason[JOBS_REASON_SIZE] = "it fits";
        (void)jobs_fits(job_fixture_job(j, job), m, reason);
        script_expect(j->script, strstr(reason, words) != NULL, "the reason of %s for %s lacks '%s': %s", m->name,
                      job->name, words, reason);
    }
}

static void restart_agents(struct job_fixture *j) {
    for (uint32_t i = 1; i <= j->pool.agent_count; i++) {
        job_fixture_join(j, i);
    }
}

static void stop_agents(struct job_fixture *j) {
    for (uint32_t i = 0; i < j->pool.agent_count; i++) {
        sim_agent_crash(&j->pool.agents[i]);
    }
}

static void replay(struct job_fixture *j) {
    const struct sim_job *done = job_fixture_add(j, &(const struct sim_job){.name = "done", .tries = 2, .run_ms = 1});
    job_fixture_finishes(j, done, JOBS_SUCCEEDED);
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    restart_agents(j);
    reopen(j, done);
    expect_refusal(j, done, 1, "has finished");

    struct sim_job *web = job_fixture_add(j, &(const struct sim_job){.name = "web", .kind = JOBS_SERVICE});
    job_fixture_serves(j, web, 1);
    struct buf old = copy_spec(j, web);
    job_fixture_update(j, web);
    job_fixture_serves(j, web, 1);
    struct buf spec = copy_spec(j, web);
    stop_agents(j);
    write_key(j, jobs_key(web->name, "spec"), &old);
    restart_agents(j);
    expect_refusal(j, web, 2, "older generation");
    write_key(j, jobs_key(web->name, "spec"), &spec);
    expect_refusal(j, web, 2, "earlier submission");
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = web->name});
    job_fixture_update(j, web);
    job_fixture_serves(j, web, 1);
    buf_release(&old);
    buf_release(&spec);
}

/*
 * The member alters a signed job that no agent has seen, substitutes a job of another swarm, and replaces a task list.
 */
static void alter(struct job_fixture *j) {
    stop_agents(j);
    const struct sim_job *altered = job_fixture_add(j, &(const struct sim_job){.name = "altered"});
    const struct sim_job *foreign = job_fixture_add(j, &(const struct sim_job){.name = "foreign"});
    const struct sim_job *listed = job_fixture_add(j, &(const struct sim_job){.name = "listed", .count = 300});
    if (j->script->failed) {
        return;
    }
    struct buf spec = copy_spec(j, altered);
    spec.bytes[job_fixture_job(j, altered)->job.spec.command.bytes - job_fixture_job(j, altered)->bytes] ^= 1;
    struct jobs_spec other = job_fixture_job(j, foreign)->job.spec;
    struct buf other_spec, list;
    other.swarm[0] ^= 1;
    buf_init(&other_spec, SIZE_MAX);
    jobs_spec_sign(&other, &j->pool.signer, &other_spec);
    buf_init(&list, SIZE_MAX);
    for (uint32_t i = 0; i < listed->count; i++) {
        placeholder_expand(jobs_path("+%019" PRIu32, i).text, NULL, false, &list);
    }
    const struct jobs_path name = jobs_list_file(&job_fixture_job(j, listed)->job.spec);
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = client_text_of(name.text), .size = list.size}};
    script_require(j->script, job_fixture_run(j, client_file_request(job_fixture_client(j), NULL, &put, &list)) == 0,
                   "a list is replaced");
    write_key(j, jobs_key(altered->name, "spec"), &spec);
    write_key(j, jobs_key(foreign->name, "spec"), &other_spec);
    restart_agents(j);
    expect_refusal(j, altered, 0, "signature is invalid");
    expect_refusal(j, foreign, 0, "another swarm");
    expect_refusal(j, listed, 0, "task list");
    buf_release(&spec);
    buf_release(&other_spec);
    buf_release(&list);
}

/* The member signs with its own key, and also writes the claim for an agent. */
static void forge_claim(struct job_fixture *j) {
    const struct sim_job *job = sim_pool_add(&j->pool, &(const struct sim_job){.name = "untrusted"});
    struct identity outsider;
    CHECK(identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){1}, &outsider) == 0);
    script_require(j->script, job_fixture_run(j, sim_pool_submit(&j->pool, job_fixture_client(j), job, &outsider)) == 0,
                   "an untrusted key submits a job");
    expect_refusal(j, job, 0, "does not trust");
    const struct jobs_member *m = jobs_find_member(j->view, "a1");
    const struct jobs_task_record claim = {.phase = JOBS_RUNNING,
                                           .agent = "a1",
                                           .lease = m ? m->lease : 0,
                                           .generation = job_fixture_job(j, job)->job.spec.generation};
    write_record(j, jobs_task_key(job->name, 0), &jobs_task_schema, &claim);
    expect_refusal(j, job, 0, "does not trust");
}

/* The member claims all tasks of a signed batch for one agent, and invents a run of a periodic job. */
static void forge_tasks(struct job_fixture *j) {
    const struct sim_job *flood = job_fixture_add(j, &(const struct sim_job){.name = "flood", .count = 20});
    job_fixture_starts(j, flood, 2);
    const struct jobs_member *m = jobs_find_member(j->view, "a1");
    const struct jobs_task_record claim = {.phase = JOBS_RUNNING,
                                           .agent = "a1",
                                           .lease = m ? m->lease : 0,
                                           .generation = job_fixture_job(j, flood)->job.spec.generation};
    for (uint32_t task = flood->count / 2; task < flood->count; task++) {
        write_record(j, jobs_task_key(flood->name, task), &jobs_task_schema, &claim);
    }
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    script_expect(j->script, judged_job_count(&flood->judged, 0).alive <= 7, "forged claims overload an agent");
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = flood->name});

    const struct sim_job *yearly =
        job_fixture_add(j, &(const struct sim_job){.name = "yearly", .kind = JOBS_PERIODIC, .schedule = "@yearly"});
    const struct jobs_spec *spec = &job_fixture_job(j, yearly)->job.spec;
    const struct jobs_task_record run = {.generation = spec->generation, .tick_ms = spec->submitted_ms + 1};
    write_record(j, jobs_task_key(yearly->name, 0), &jobs_task_schema, &run);
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    script_expect(j->script,
                  job_fixture_task(j, yearly, 0)->phase == JOBS_FAILED &&
                      judged_job_count(&yearly->judged, 0).started == 0,
                  "a forged tick is not refused");
}

static void expire(struct job_fixture *j) {
    stop_agents(j);
    const struct sim_job *job = job_fixture_add(j, &(const struct sim_job){.name = "expired", .lifetime_ms = 1000});
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    restart_agents(j);
    job_fixture_finishes(j, job, JOBS_FAILED);
    script_expect(j->script, judged_job_count(&job->judged, 0).started == 0, "an expired job has run");
}

void scenario_jobs_trust(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    replay(j);
    alter(j);
    forge_claim(j);
    forge_tasks(j);
    expire(j);
    expect_refusal(j, job_fixture_add(j, &(const struct sim_job){.name = "gpu", .label = "gpu"}), 0,
                   "no name or label 'gpu'");
    expect_refusal(j, job_fixture_add(j, &(const struct sim_job){.name = "large", .cpu_milli = 2500}), 0,
                   "needs 2.5 CPUs");
    job_fixture_end(j);
}

/* ---- runs and restarts ------------------------------------------------------------------------------------------ */

static void expect_started(struct job_fixture *j, const struct sim_job *job, uint32_t count, const char *after) {
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    const uint32_t started = judged_job_count(&job->judged, 0).started;
    script_expect(j->script, started == count, "%s has started %" PRIu32 " times after %s", job->name, started, after);
}

/* Rewrites task 0 as a new run. */
static void write_run(struct job_fixture *j, const struct sim_job *job, uint64_t tick_ms) {
    const struct jobs_task_record run = {.generation = job_fixture_job(j, job)->job.spec.generation,
                                         .tick_ms = tick_ms};
    write_record(j, jobs_task_key(job->name, 0), &jobs_task_schema, &run);
}

static void expect_refused_run(struct job_fixture *j, const struct sim_job *job, const char *words) {
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    const struct jobs_task_record *r = job_fixture_task(j, job, 0);
    script_expect(j->script, r->phase == JOBS_FAILED && strstr(r->message, words),
                  "a run of %s is not refused as '%s': %s", job->name, words, r->message);
}

static void forge_run(struct job_fixture *j, const struct sim_job *job, const struct jobs_request_record *request,
                      const char *words) {
    write_record(j, jobs_key(job->name, JOBS_REQUEST_LEAF), &jobs_request_schema, request);
    write_run(j, job, 0);
    expect_refused_run(j, job, words);
}

static void forge_requests(struct job_fixture *j) {
    struct sim_job model = {.name = "pay", .kind = JOBS_PERIODIC, .schedule = "@yearly", .tries = 2, .run_ms = 1};
    const struct sim_job *pay = job_fixture_add(j, &model);
    struct jobs_request_record request = {0};
    struct identity outsider;
    CHECK(identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){1}, &outsider) == 0);
    job_fixture_control(j,
                        (struct jobs_control_params){.action = JOBS_RUN_NOW, .name = "pay", .signer = &j->pool.signer});
    expect_started(j, pay, 1, "a signed request");
    struct jobs_request_record used = job_fixture_job(j, pay)->request.record;
    forge_run(j, pay, &used, "replay");
    used.revision = j->view->revision + 1;
    forge_run(j, pay, &used, "needs admin");
    forge_run(j, pay, &request, "needs admin");
    jobs_request_sign(&request, &job_fixture_job(j, pay)->job, j->view->revision + 1, &outsider);
    forge_run(j, pay, &request, "needs admin");

    jobs_copy_text(model.name, sizeof(model.name), "open");
    model.setting = "allow-run=yes";
    const struct sim_job *open = job_fixture_add(j, &model);
    jobs_request_sign(&request, &job_fixture_job(j, open)->job, j->view->revision + 1, &j->pool.signer);
    forge_run(j, pay, &request, "needs admin");
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_RUN_NOW, .name = "open"});
    expect_started(j, open, 1, "a request with its consent");

    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_RUN_NOW, .name = "pay"});
    expect_started(j, pay, 2, "an admin's approval");
    stop_agents(j);
    write_run(j, pay, 0);
    restart_agents(j);
    expect_refused_run(j, pay, "replay");
}

static void forge_ticks(struct job_fixture *j) {
    const uint64_t period_ms = 60000;
    stop_agents(j);
    const struct sim_job *old =
        job_fixture_add(j, &(const struct sim_job){.name = "old", .kind = JOBS_PERIODIC, .schedule = "@yearly"});
    write_run(j, old, (uint64_t)365 * 24 * 3600 * 1000);
    restart_agents(j);
    expect_refused_run(j, old, "replay");

    const struct sim_job *tick = job_fixture_add(
        j, &(const struct sim_job){
               .name = "tick", .kind = JOBS_PERIODIC, .schedule = "@every 1m", .tries = 2, .run_ms = 1});
    const struct sim_job *slow = job_fixture_add(
        j, &(const struct sim_job){.name = "slow", .kind = JOBS_PERIODIC, .schedule = "@every 1m", .label = "a1"});
    job_fixture_starts(j, slow, 1);
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    const uint64_t tick_ms = job_fixture_task(j, slow, 0)->tick_ms;
    write_run(j, tick, tick_ms);
    expect_refused_run(j, tick, "this run is over");
    write_run(j, tick, tick_ms + period_ms);
    expect_refused_run(j, tick, "not a current tick");
    write_run(j, slow, tick_ms);
    expect_refused_run(j, slow, "has started it before");
}

/* Marks the only instance as outdated. */
static void write_restart(struct job_fixture *j, const struct sim_job *job) {
    const struct jobs_path task = jobs_task_key(job->name, 0);
    struct jobs_task_record record = *job_fixture_task(j, job, 0);
    struct buf value;
    record.generation = 0;
    buf_init(&value, SIZE_MAX);
    jobs_record_encode(&jobs_task_schema, &record, &value);
    const struct space_step step = {
        .when = SPACE_THEN, .keys.key = space_text_from(task.text), .value = {value.bytes, value.size}};
    const struct client_txn_params p = {.space = j->view->space.text, .steps = &step, .count = 1};
    script_require(j->script, job_fixture_run(j, client_txn(job_fixture_client(j), NULL, &p)) == 0,
                   "a restart is written");
    buf_release(&value);
}

static void forge_restarts(struct job_fixture *j) {
    const struct sim_job *web = job_fixture_add(j, &(const struct sim_job){.name = "web", .kind = JOBS_SERVICE});
    expect_started(j, web, 1, "its submission");
    write_restart(j, web);
    expect_started(j, web, 1, "a restart without a request");
    job_fixture_control(j,
                        (struct jobs_control_params){.action = JOBS_RESTART, .name = "web", .signer = &j->pool.signer});
    expect_started(j, web, 2, "a signed restart");
    write_restart(j, web);
    expect_started(j, web, 2, "a replayed restart");
}

void scenario_jobs_runs(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    forge_requests(j);
    forge_restarts(j);
    forge_ticks(j);
    job_fixture_end(j);
}
