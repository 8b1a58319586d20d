/* The data that jobs read and write: replaced inputs, colliding outputs, and owners that lose their rights. */
#include <inttypes.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/core/spaces/spaces.h"
#include "crypto/errors.h"
#include "simnet/scenarios/job_fixture.h"
#include "simnet/scenarios/remote_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/driver.h"

#define SETTLE_MS 6000
#define WAIT_MS 120000
#define POLL_MS 100
#define CRASH_DELAY_MAX_MS 12 /* About the time of a claim and a move. */
#define OWNER "laptop"        /* The client of remote_client_new. */
#define SHARING_TASKS 4

/* ---- inputs ----------------------------------------------------------------------------------------------------- */

static void replace_input(struct job_fixture *j, struct sim_job *job) {
    const int status = job_fixture_run(j, sim_input_put(&j->pool, job_fixture_client(j), job));
    script_require(j->script, status == 0, "the input of %s is replaced", job->name);
    if (status == 0) {
        sim_input_stored(&j->pool, j->last, job);
    }
}

/* The judge checks each version. */
static void follow(struct job_fixture *j, struct sim_job model) {
    const uint32_t runs = 3;
    const struct judged_attempt *attempt;
    uint32_t reads = 0;
    model.kind = JOBS_PERIODIC;
    model.schedule = "@every 10s";
    model.tries = 3;
    model.failures = 2;
    model.run_ms = 2000;
    struct sim_job *job = sim_pool_add(&j->pool, &model);
    replace_input(j, job);
    job_fixture_update(j, job);
    for (uint32_t started = 1; started <= runs * model.tries; started++) {
        job_fixture_starts(j, job, started);
        fixture_run_for(j->sim_fixture, model.run_ms / 2);
        replace_input(j, job);
    }

    SLIST_FOREACH(attempt, &job->judged.attempts, link) {
        reads += attempt->has_input;
    }
    script_expect(j->script, reads >= runs * model.tries, "only %" PRIu32 " tries of %s got an input", reads,
                  job->name);
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_REMOVE, .name = job->name});
}

void scenario_jobs_inputs(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    follow(j, (struct sim_job){.name = "file", .input = "inputs/today"});
    follow(j, (struct sim_job){.name = "directory", .input = "inputs/days/"});
    job_fixture_end(j);
}

/* ---- outputs ---------------------------------------------------------------------------------------------------- */

/* Returns whether the job has an output under the name of task 0. It must be that of `task`. */
static bool has_output(struct job_fixture *j, const struct sim_job *job, uint64_t task) {
    struct client_op *read = sim_output_read(job_fixture_client(j), job, 0);
    int rc = CLIENT_PENDING;
    for (uint64_t waited_ms = 0; rc == CLIENT_PENDING && waited_ms < WAIT_MS; waited_ms += POLL_MS) {
        fixture_run_for(j->sim_fixture, POLL_MS);
        (void)job_fixture_client(j);
        rc = sim_output_check(&j->pool, read, job, task);
    }
    script_expect(j->script, rc == 0 || rc == ERR_NOT_FOUND, "an output of %s cannot be read", job->name);
    client_op_free(read);
    return rc == 0;
}

static void expect_one_result(struct job_fixture *j, const struct sim_job *job) {
    uint32_t succeeded = 0;
    job_fixture_finishes(j, job, JOBS_FAILED);
    for (uint64_t task = 0; task < job->count; task++) {
        const struct jobs_task_record *record = job_fixture_task(j, job, task);
        if (record->phase == JOBS_SUCCEEDED) {
            succeeded++;
            script_expect(j->script, has_output(j, job, task), "%s has no output", job->name);
        } else {
            script_expect(j->script, strstr(record->message, "put {} into its name") != NULL,
                          "a task of %s ends with: %s", job->name, record->message);
        }
    }
    script_expect(j->script, succeeded == 1, "%" PRIu32 " tasks of %s have stored one name", succeeded, job->name);
}

struct publication_wait {
    const struct job_fixture *fixture;
    const struct sim_job *job;
};

static bool is_publishing(const void *ctx) {
    const struct publication_wait *w = ctx;
    return job_fixture_task(w->fixture, w->job, 0)->phase >= JOBS_PUBLISHING;
}

void scenario_jobs_outputs(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 2);
    struct sim_job model = {
        .name = "shared", .count = SHARING_TASKS, .tries = 2, .has_output = true, .shares_output = true, .run_ms = 100};
    expect_one_result(j, job_fixture_add(j, &model));

    /* The agent that takes over must recognize the claim as that of its own task. */
    model.setting = "jobs=1";
    for (uint64_t delay_ms = 0; delay_ms < CRASH_DELAY_MAX_MS && !s->failed; delay_ms += 2) {
        jobs_copy_text(model.name, sizeof(model.name), jobs_path("crash%" PRIu64, delay_ms).text);
        const struct sim_job *job = job_fixture_add(j, &model);
        script_require(
            s, fixture_run_until(j->sim_fixture, WAIT_MS, is_publishing, &(const struct publication_wait){j, job}),
            "a task publishes");
        fixture_run_for(j->sim_fixture, delay_ms);
        job_fixture_join(j, job_fixture_agent(j, job, 0)->number);
        expect_one_result(j, job);
    }
    job_fixture_end(j);
}

/* ---- owners ----------------------------------------------------------------------------------------------------- */

static struct sim_job *add_as(struct job_fixture *j, struct sim_driver *owner, const struct sim_job *model) {
    struct sim_job *job = sim_pool_add(&j->pool, model);
    const int status = job_fixture_run(j, sim_pool_submit(&j->pool, sim_driver_client(owner), job, NULL));
    script_expect(j->script, status == 0, "the owner cannot submit %s: %s", job->name, client_op_error(j->last));
    return job;
}

static int call(struct job_fixture *j, const struct client_message *request) {
    const struct client_call_params params = {.request = request, .verb = "client", .effect = CLIENT_EFFECT_ONCE};
    return job_fixture_run(j, client_call(job_fixture_client(j), NULL, &params));
}

static void set_prefixes(struct job_fixture *j, const char *prefixes) {
    const struct client_message request = {
        .kind = CLIENT_SET_CLIENT,
        .u.grant = {.name = client_text_of(OWNER), .access = ACCESS_WRITE, .prefixes = client_text_of(prefixes)}};
    script_require(j->script, call(j, &request) == 0, "the owner gets other prefixes");
}

static void note_loss(const struct job_fixture *j, struct sim_job *job) {
    job->judged.revoked_us = sim_now_us(j->pool.swarm->sim);
}

static void expect_disowned(struct job_fixture *j, const struct sim_job *job) {
    const struct jobs_job *shown = job_fixture_job(j, job);
    script_expect(j->script, shown->finished && jobs_is_disowned(shown) && judged_job_count(&job->judged, 0).alive == 0,
                  "%s continues beyond its owner's rights", job->name);
}

static int write_as(struct job_fixture *j, struct sim_driver *client, const struct space_step *step) {
    const struct client_txn_params params = {.space = j->view->space.text, .steps = step, .count = 1};
    return job_fixture_run(j, client_txn(sim_driver_client(client), NULL, &params));
}

/* The owner tries to pass its job off as a member's, and then as one without an owner. */
static void forge_owner(struct job_fixture *j, struct sim_driver *owner) {
    const struct sim_job *job =
        add_as(j, owner, &(const struct sim_job){.name = "forged", .kind = JOBS_SERVICE, .setting = "grant=a/"});
    job_fixture_serves(j, job, 1);
    const struct jobs_path key = jobs_key(job->name, JOBS_OWNER_LEAF);
    struct jobs_owner_record record = job_fixture_job(j, job)->client;
    struct buf value;
    memset(record.key, 0, sizeof(record.key));
    buf_init(&value, SIZE_MAX);
    jobs_record_encode(&jobs_owner_schema, &record, &value);
    struct space_step step = {.when = SPACE_THEN,
                              .kind = SPACE_PUT,
                              .keys.key = space_text_from(key.text),
                              .value = {value.bytes, value.size}};
    script_expect(j->script, write_as(j, owner, &step) == ERR_DENIED, "a client names another owner");
    buf_release(&value);

    step = (struct space_step){.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = space_text_from(key.text)};
    script_require(j->script, write_as(j, owner, &step) == 0, "a client removes the owner's record");
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    expect_disowned(j, job);
}

/* No agent fits the update, so the instance of the earlier specification keeps running with its grant. */
static void narrow(struct job_fixture *j, struct sim_driver *owner, const struct sim_job *kept) {
    struct sim_job *lost =
        add_as(j, owner, &(const struct sim_job){.name = "lost", .kind = JOBS_SERVICE, .setting = "grant=b/"});
    struct sim_job *old =
        add_as(j, owner, &(const struct sim_job){.name = "old", .kind = JOBS_SERVICE, .setting = "grant=b/"});
    job_fixture_serves(j, lost, 1);
    job_fixture_serves(j, old, 1);
    old->setting = NULL;
    old->label = "nowhere";
    script_require(j->script, job_fixture_run(j, sim_pool_submit(&j->pool, sim_driver_client(owner), old, NULL)) == 0,
                   "the owner updates a service");
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    script_require(j->script, judged_job_count(&old->judged, 0).alive == 1, "an outdated instance runs");

    set_prefixes(j, "a/\njobs/" SIM_POOL "\nresults/\n");
    note_loss(j, lost);
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    expect_disowned(j, lost);
    script_expect(j->script, judged_job_count(&old->judged, 0).alive == 0, "an outdated instance keeps its grant");
    const struct judged_counts counts = judged_job_count(&kept->judged, 0);
    script_expect(j->script, counts.started == 1 && counts.alive == 1, "a job within the new rights was interrupted");

    lost->judged.revoked_us = 0;
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_ADOPT, .name = lost->name});
    job_fixture_serves(j, lost, 1);
}

static void revoke_owner(struct job_fixture *j) {
    const struct client_message request = {.kind = CLIENT_REVOKE_CLIENT, .u.grant.name = client_text_of(OWNER)};
    script_require(j->script, call(j, &request) == 0, "the owner is revoked");
}

/* A task completes while its agent is suspended, and so has not learned of the revocation. */
static void revoke_during_work(struct job_fixture *j, struct sim_driver *owner, struct sim_job *kept) {
    const struct sim_job *plain = add_as(j, owner, &(const struct sim_job){.name = "plain", .kind = JOBS_SERVICE});
    const struct sim_job *batch =
        add_as(j, owner, &(const struct sim_job){.name = "batch", .count = 1, .has_output = true, .run_ms = 2000});
    job_fixture_starts(j, batch, 1);
    sim_agent_suspend(&j->pool.agents[0], SETTLE_MS);
    revoke_owner(j);
    note_loss(j, kept);

    fixture_run_for(j->sim_fixture, 2 * SETTLE_MS);
    expect_disowned(j, kept);
    script_require(j->script, judged_job_last(&batch->judged, 0)->succeeded, "the task completes");
    script_expect(j->script, !has_output(j, batch, 0), "a revoked client's task publishes its output");
    expect_disowned(j, batch);
    script_expect(j->script, judged_job_count(&plain->judged, 0).alive == 1, "a job that needs no rights was stopped");
}

static void revoke_between_runs(struct job_fixture *j, struct sim_driver *owner) {
    struct sim_job *yearly = add_as(
        j, owner,
        &(const struct sim_job){.name = "yearly", .kind = JOBS_PERIODIC, .schedule = "@yearly", .setting = "grant=a/"});
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    revoke_owner(j);
    note_loss(j, yearly);
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    script_require(j->script, !job_fixture_job(j, yearly)->stopped, "an idle schedule is not stopped yet");
    job_fixture_control(j, (struct jobs_control_params){.action = JOBS_RUN_NOW, .name = yearly->name});
    fixture_run_for(j->sim_fixture, SETTLE_MS);
    expect_disowned(j, yearly);
}

void scenario_jobs_owners(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 1, 0);
    j->pool.agents[0].ttl_ms = 4 * SETTLE_MS;
    job_fixture_join(j, 1);
    struct sim_driver *owner = remote_client_new(j->sim_fixture, "a/\nb/\njobs/" SIM_POOL "\nresults/\n");
    struct sim_job *kept =
        add_as(j, owner, &(const struct sim_job){.name = "kept", .kind = JOBS_SERVICE, .setting = "grant=a/"});
    job_fixture_serves(j, kept, 1);
    forge_owner(j, owner);
    narrow(j, owner, kept);
    if (!s->failed) {
        revoke_during_work(j, owner, kept);
    }
    if (!s->failed) {
        revoke_between_runs(j, remote_client_new(j->sim_fixture, ""));
    }
    job_fixture_end(j);
}
