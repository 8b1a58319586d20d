/* Guarded updates of services (cli/jobs/scheduler/update.c). */
#include <inttypes.h>
#include <string.h>

#include "simnet/scenarios/job_fixture.h"
#include "simnet/scenarios/scenarios.h"

#define HEALTHY_MS 15000
#define UPDATE_MS 60000 /* An update of three instances has ended after this time. */

struct update_outcome {
    const char *version; /* That the service has afterwards. */
    uint32_t starts_max; /* Of processes, during the update. */
    uint32_t ready_min;
};

static struct sim_job *add_service(struct job_fixture *j, struct sim_job service) {
    service.kind = JOBS_SERVICE;
    service.version = "first";
    service.bad_version = "bad";
    service.healthy_ms = HEALTHY_MS;
    struct sim_job *added = job_fixture_add(j, &service);
    job_fixture_serves(j, added, added->count);
    fixture_run_for(j->sim_fixture, 1000);
    return added;
}

static void update(struct job_fixture *j, struct sim_job *service, const char *version, struct update_outcome wanted) {
    const uint32_t before = judged_job_count(&service->judged, 0).started;
    service->version = version;
    service->ready_min = service->count;
    job_fixture_update(j, service);
    fixture_run_for(j->sim_fixture, UPDATE_MS);
    const struct jobs_job *job = job_fixture_job(j, service);
    const struct judged_counts counts = judged_job_count(&service->judged, 0);
    script_expect(j->script,
                  jobs_strings_contain(job->job.spec.environment, wanted.version) && !jobs_is_updating(job) &&
                      jobs_was_rolled_back(job) == (strcmp(version, wanted.version) != 0),
                  "the update of %s to %s does not end with %s", service->name, version, wanted.version);
    script_expect(j->script,
                  counts.started - before <= wanted.starts_max && service->ready_min == wanted.ready_min &&
                      counts.alive == service->count && counts.ready == service->count,
                  "the update of %s to %s starts %" PRIu32 " processes, keeps %" PRIu32 " ready and leaves %" PRIu32,
                  service->name, version, counts.started - before, service->ready_min, counts.alive);
    for (uint32_t i = 0; i < service->count; i++) {
        script_expect(j->script, job_fixture_task(j, service, i)->generation == job->job.spec.generation,
                      "an instance of %s stays outdated", service->name);
    }
}

static void update_on_one_agent(struct job_fixture *j) {
    struct sim_job *typo = add_service(j, (struct sim_job){.name = "typo", .count = 1, .bad_status = 127});
    update(j, typo, "bad", (struct update_outcome){"first", 1, 1});
    update(j, typo, "first", (struct update_outcome){"first", 0, 1});
    update(j, typo, "second", (struct update_outcome){"second", 1, 1});

    struct sim_job *late = add_service(
        j, (struct sim_job){.name = "late", .count = 1, .setting = "port=http", .bad_status = 1, .bad_ms = 12000});
    update(j, late, "bad", (struct update_outcome){"first", 1, 1});

    struct sim_job *locked = add_service(j, (struct sim_job){.name = "locked", .count = 1, .needs_lock = true});
    update(j, locked, "second", (struct update_outcome){"second", 2, 0});

    struct sim_job *fixed =
        add_service(j, (struct sim_job){.name = "fixed", .count = 1, .setting = "port=http:80", .needs_lock = true});
    update(j, fixed, "second", (struct update_outcome){"second", 1, 0});
    update(j, fixed, "bad", (struct update_outcome){"second", 2, 0});
}

void scenario_jobs_update(struct script *s) {
    struct job_fixture *j = job_fixture_new(s, 2, 1);
    update_on_one_agent(j);
    job_fixture_join(j, 2);
    struct sim_job *lone =
        add_service(j, (struct sim_job){.name = "lone", .count = 1, .bad_status = 1, .bad_ms = 6000});
    update(j, lone, "bad", (struct update_outcome){"first", 1, 1});
    /* An exclusive instance ends before its successor starts, even if that is not exclusive. */
    struct sim_job *single = add_service(j, (struct sim_job){.name = "single", .count = 1, .exclusive = true});
    single->exclusive = false;
    update(j, single, "second", (struct update_outcome){"second", 1, 0});
    struct sim_job *web = add_service(j, (struct sim_job){.name = "web", .count = 3, .bad_status = 1, .bad_ms = 6000});
    update(j, web, "bad", (struct update_outcome){"first", 2, 2});
    update(j, web, "second", (struct update_outcome){"second", 3, 2});

    /* The fallback of an update that overtakes another is the version before both. */
    web->version = "third";
    job_fixture_update(j, web);
    fixture_run_for(j->sim_fixture, HEALTHY_MS / 3);
    update(j, web, "bad", (struct update_outcome){"second", 3, 2});
    job_fixture_end(j);
}
