/* The report of `shoal rescue --alone`, made in a world of its own from a copy of the node's disk. */
#include <inttypes.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/recovery/file_audit.h"
#include "node/recovery/rescue.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"

#define SURVIVOR 1
#define CAPACITY_BYTES ((uint64_t)1 << 32)
#define SOON_MS 20000

struct alone_run {
    struct script *script;
    struct sim *sim;
    struct sim_ports ports;
    bool is_step_done;
    uint64_t readable, unreadable, short_chunks;
};

static void host_booted(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    ((struct alone_run *)ctx)->ports = *ports;
    sim_disk_make(h);
}

static void host_died(void *ctx, struct sim_host *h) {
    (void)ctx;
    sim_host_abandon_ops(h);
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    (void)name;
    ((struct alone_run *)ctx)->unreadable += kind == FILE_UNREADABLE;
}

static bool progress_made(void *ctx, uint64_t size_bytes) {
    (void)ctx;
    (void)size_bytes;
    return true;
}

static void step_done(void *ctx, int status) {
    struct alone_run *run = ctx;
    script_expect(run->script, status == 0, "a step of the rescue ends with %s", err_name(status));
    run->is_step_done = true;
}

static void await_step(struct alone_run *run) {
    for (run->is_step_done = false; !run->is_step_done;) {
        CHECK(sim_step(run->sim, SIM_FOREVER));
    }
}

static void audit_files(struct alone_run *run, enum file_audit_mode mode, struct overlay *replayed) {
    const struct file_audit_params params = {
        .disk = run->ports.disk,
        .mode = mode,
        .replayed = replayed,
        .lost_arcs = &(const bool){false},
        .events = {.lost = file_lost, .progress = progress_made, .done = step_done, .ctx = run}};
    struct file_audit *audit;
    run->unreadable = 0;
    CHECK(file_audit_new(&params, &audit) == 0);
    await_step(run);
    run->readable = file_audit_readable(audit);
    run->short_chunks = file_audit_shortage(audit).chunks;
    file_audit_free(audit);
}

static void expect_report(const struct alone_run *run, const char *which) {
    script_expect(run->script, run->readable == 2 && run->unreadable == 1 && run->short_chunks == 1,
                  "%s has %" PRIu64 " readable and %" PRIu64 " unreadable files, and %" PRIu64 " short chunks", which,
                  run->readable, run->unreadable, run->short_chunks);
}

static void run_steps(struct alone_run *run, uint64_t now_ms) {
    const struct rescue_params params = {
        .disk = run->ports.disk, .random = run->ports.random, .done = step_done, .ctx = run};
    struct rescue *rescue;
    CHECK(rescue_new(&params, &rescue) == 0);
    await_step(run);
    CHECK(rescue_replay(rescue) == 0);
    await_step(run);
    audit_files(run, AUDIT_INSPECT, rescue_replayed(rescue));
    expect_report(run, "the report");

    CHECK(rescue_alone(rescue, now_ms) == 0);
    await_step(run);
    rescue_store_replay(rescue);
    await_step(run);
    audit_files(run, AUDIT_RECORD, NULL);
    expect_report(run, "the stored list");
    rescue_stop(rescue);
    sim_host_crash(sim_host(run->sim, 1), SIM_CRASH_POWER);
    rescue_free(rescue);
}

static void rescue_survivor(struct sim_fixture *d) {
    struct alone_run run = {.script = d->script};
    const struct sim_options options = {.seed = 1, .hosts = 1, .capacity_bytes = CAPACITY_BYTES};
    run.sim = sim_new(&options, &(const struct sim_program){.boot = host_booted, .dead = host_died, .ctx = &run});
    struct sim_host *host = sim_host(run.sim, 1);
    struct sim_copy *copy = sim_disk_copy(fixture_host(d, SURVIVOR));
    sim_disk_restore(host, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    sim_host_start(host);
    run_steps(&run, SIM_WALL_START_MS + sim_now_us(d->stage.swarm.sim) / SIM_MS);

    copy = sim_disk_copy(host);
    sim_disk_restore(fixture_host(d, SURVIVOR), copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    sim_free(run.sim);
}

/* The crash takes the survivor's state back to before a removal, two replicated files and a coded one. */
void scenario_rescued_report(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    script_require(s, fixture_put(d, SURVIVOR, "docs/removed", 100) == 0, "a file is stored");
    fixture_run_for(d, 1000);
    struct sim_copy *before = fixture_copy(d, SURVIVOR);
    script_require(s, fixture_remove_kept(d, SURVIVOR, "docs/removed") == 0, "it is removed");
    script_require(s, fixture_put(d, SURVIVOR, "docs/small", 100) == 0, "a small file is stored");
    script_require(s, fixture_put(d, SURVIVOR, "docs/large", CODED_FILE_SIZE) == 0, "a large file is stored");
    coded_set_class(d, STORAGE_CODED, 0);
    struct raw_client *c = raw_connect(d, SURVIVOR, 1); /* The checkers would report the loss of a tracked file. */
    const int rc = raw_status(raw_put(c, CODED_BUCKET "/coded", CLIENT_ANY, 1, CODED_FILE_SIZE));
    script_require(s, rc == 0 && coded_metrics(d).chunks_coded_written == 1, "a coded file is stored");
    raw_close(c);
    fixture_run_for(d, 1000);
    for (uint32_t host = 1; host <= 3; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }
    fixture_roll_back(d, SURVIVOR, before, 1u << DISK_META);
    sim_copy_free(before);
    if (!s->failed) {
        rescue_survivor(d);
    }
    fixture_start_alone(d, SURVIVOR);
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_fact(d, FACT_UNREADABLE_FILES, 0).value == 1, "the status omits the coded file");
    script_expect(s, fixture_get(d, SURVIVOR, "docs/large") == 0, "the newest file is unreadable");
    fixture_abandon(d);
}
