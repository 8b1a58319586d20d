/*
 * Scenarios about automatic retention (node/files/HISTORY.md). They judge by what a client can read, and state the
 * promised times themselves.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/groups/health/history.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/disk_space.h"

#define MIB ((uint64_t)1 << 20)
#define MINUTE_MS ((uint64_t)60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define DISK_BYTES (64 * MIB)
#define SPACE_BYTES (46 * MIB) /* of such a disk, after its reserve and its logs */
#define SERVER_BYTES (128 * MIB)
#define SMALL 40000      /* Just too large to be inline. */
#define LIVED_MS 1500    /* A version of this age is not skipped. */
#define NOTICED_MS 5000  /* Until all nodes know the disks and the counts. */
#define EXPIRED_MS 70000 /* A leader looks for expired versions once a minute. */
#define MOVED_MS 180000
#define REWRITES 130
#define VERSIONS_KEPT 100
#define REBUILT_MIB 47
#define FILES_PER_MIB 8
#define REFUSALS_MAX 100
#define NIGHTS 60
#define DUMP_BYTES (24 * MIB / 5) /* The smallest disk has space for 24 MiB. */

enum undo_author { PROGRAM, PERSON };

struct stored_file {
    char name[USER_NAME_SIZE];
    uint8_t version[16];
    uint64_t content, size;
};

static const struct fixture_options roomy = {.nodes = 3, .bits = 2};
static const struct fixture_options tight = {.nodes = 3, .bits = 2, .disk_bytes = DISK_BYTES};

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static const struct user_result *request(struct sim_fixture *d, enum undo_author writer, const char *name,
                                         struct user_request q) {
    q.keeps_history = writer == PERSON;
    (void)snprintf(q.name, sizeof(q.name), "%s", name);
    d->script->failed = d->script->failed || !stage_request(&d->stage, 1, &q, d->response);
    return d->response;
}

static void expect_done(struct sim_fixture *d, const char *name, const struct user_result *result) {
    script_expect(d->script, result->status == 0, "a request on %s fails: %.150s", name, result->message);
}

static uint64_t new_content(const struct sim_fixture *d) {
    return prng_mix(d->script->seed ^ prng_mix(sim_now_us(d->stage.swarm.sim))) & ~CONTENT_REPEATS;
}

static struct stored_file store_with(struct sim_fixture *d, enum undo_author writer, const char *name,
                                     struct user_request q) {
    struct stored_file file = {.content = new_content(d), .size = q.size};
    q.kind = USER_PUT;
    q.content = file.content;
    const struct user_result *result = request(d, writer, name, q);
    expect_done(d, name, result);
    (void)snprintf(file.name, sizeof(file.name), "%s", name);
    memcpy(file.version, result->version, sizeof(file.version));
    return file;
}

static struct stored_file store_briefly(struct sim_fixture *d, enum undo_author writer, const char *name,
                                        uint64_t size) {
    return store_with(d, writer, name, (struct user_request){.size = size});
}

static struct stored_file store(struct sim_fixture *d, enum undo_author writer, const char *name, uint64_t size) {
    const struct stored_file file = store_briefly(d, writer, name, size);
    fixture_run_for(d, LIVED_MS);
    return file;
}

/* The file takes almost no space, because all its chunks are equal. */
static void store_repeats(struct sim_fixture *d, const char *name, uint64_t size) {
    const struct user_request q = {.kind = USER_PUT, .size = size, .content = CONTENT_REPEATS};
    expect_done(d, name, request(d, PERSON, name, q));
}

static void remove_file(struct sim_fixture *d, enum undo_author writer, const char *name) {
    expect_done(d, name, request(d, writer, name, (struct user_request){.kind = USER_REMOVE}));
}

/* Returns a version that the writer has stored and removed. */
static struct stored_file leave(struct sim_fixture *d, enum undo_author writer, const char *name, uint64_t size) {
    const struct stored_file file = store_briefly(d, writer, name, size);
    remove_file(d, writer, name);
    return file;
}

static bool is_readable(struct sim_fixture *d, const struct stored_file *file) {
    struct user_request q = {.kind = USER_GET};
    memcpy(q.version, file->version, sizeof(q.version));
    const struct user_result *result = request(d, PROGRAM, file->name, q);
    script_expect(d->script, result->status == 0 || result->status == ERR_NOT_FOUND, "%s cannot be read: %.150s",
                  file->name, result->message);
    return result->status == 0 && result->content == content_identity(file->content, file->size);
}

static void expect_kept(struct sim_fixture *d, const struct stored_file *file, const char *when) {
    script_expect(d->script, is_readable(d, file), "a version of %s is gone %s", file->name, when);
}

static void expect_gone(struct sim_fixture *d, const struct stored_file *file, const char *when) {
    script_expect(d->script, !is_readable(d, file), "a version of %s is still kept %s", file->name, when);
}

static void expect_verdict_ok(struct sim_fixture *d, const char *when) {
    struct swarm_verdict *verdict = fixture_alloc(d, sizeof(*verdict));
    d->script->failed = d->script->failed || !stage_verdict(&d->stage, 1, verdict);
    for (const struct verdict_reason *reason = verdict->reasons; reason < verdict->reasons + verdict->count; reason++) {
        const bool is_of_layout = strcmp(reason->name, "layout") == 0 || strcmp(reason->name, "witness") == 0;
        script_expect(d->script, is_of_layout, "%s, the status reports: %.150s", when, reason->problem);
    }
}

/* Suspends all hosts, so that the time passes without their pings, and then lets the leaders look. */
static void let_pass(struct sim_fixture *d, uint64_t ms) {
    struct sim *s = d->stage.swarm.sim;
    if (d->script->failed) {
        return;
    }
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        if (sim_host_up(fixture_host(d, node))) {
            sim_host_set_rate(fixture_host(d, node), 0); /* The clocks would drift apart. */
            fixture_pause_one(d, node, ms);
        }
    }
    sim_run_until(s, sim_now_us(s) + ms * SIM_MS);
    fixture_run_for(d, EXPIRED_MS);
}

/* Lets another program take all space that the node could still use. */
static void crowd(struct sim_fixture *d, uint32_t node) {
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, node), sim_disk_size_bytes(fixture_host(d, node)) / 5);
}

static void expect_no_limit(struct sim_fixture *d, uint32_t node) {
    const struct member *row = members_find(node_members(swarm_node(&d->stage.swarm, 1)->node), node);
    script_expect(d->script, !row || !row->fit.is_limited, "node %" PRIu32 " declines a part of its share", node);
}

static void change_bucket(struct sim_fixture *d, const char *bucket, struct bucket_change change) {
    const struct client_message m = {.kind = CLIENT_BUCKET_CHANGE,
                                     .u.bucket = {.bucket = client_text_of(bucket), .change = change}};
    (void)fixture_exchange(d, 1, &m);
}

static void create_bucket(struct sim_fixture *d, const char *bucket, enum bucket_layout layout) {
    change_bucket(d, bucket, (struct bucket_change){.action = BUCKET_CREATE, .kind.layout = layout});
}

static void set_policy(struct sim_fixture *d, const char *bucket, struct storage_policy policy) {
    script_expect(d->script, fixture_storage(d, 1, bucket, &policy) == 0, "the policy of %s cannot be set", bucket);
}

/* ---- the times --------------------------------------------------------------------------------------------------- */

void scenario_undo_month(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &roomy);
    const struct stored_file good = store(d, PROGRAM, "undo/a", SMALL);
    const struct stored_file brief = store_briefly(d, PERSON, "undo/a", SMALL);
    const struct stored_file bad = store(d, PERSON, "undo/a", SMALL);
    const struct stored_file worse = store(d, PERSON, "undo/a", SMALL);
    remove_file(d, PERSON, "undo/a");
    const struct stored_file first = store(d, PROGRAM, "undo/a", SMALL);
    fixture_run_for(d, NOTICED_MS);
    const struct stored_file second = store(d, PROGRAM, "undo/a", SMALL);
    remove_file(d, PROGRAM, "undo/a");
    expect_gone(d, &brief, "although it lived for under a second");
    expect_gone(d, &first, "after two changes by a program");
    expect_kept(d, &second, "in the hour after a program's removal");
    const struct stored_file overwritten = store(d, PERSON, "undo/b", SMALL);
    (void)store(d, PROGRAM, "undo/b", SMALL);
    remove_file(d, PERSON, "undo/b");
    expect_kept(d, &overwritten, "after a program's write and a person's removal");

    let_pass(d, HOUR_MS);
    expect_gone(d, &second, "an hour after a program's removal");
    let_pass(d, 30 * DAY_MS - 3 * HOUR_MS);
    expect_kept(d, &good, "before the 30th day");
    expect_kept(d, &bad, "before the 30th day");
    expect_kept(d, &worse, "before the 30th day");
    let_pass(d, 3 * HOUR_MS);
    expect_gone(d, &good, "after 30 days");
    expect_gone(d, &worse, "after 30 days");
    fixture_end(d);
}

static void transfer(struct sim_fixture *d, enum user_kind kind, const char *from, const char *to) {
    struct user_request q = {.kind = kind};
    (void)snprintf(q.after, sizeof(q.after), "%s", to);
    expect_done(d, from, request(d, PERSON, from, q));
}

static void restore(struct sim_fixture *d, const struct stored_file *file) {
    struct user_request q = {.kind = USER_RESTORE};
    memcpy(q.match, file->version, sizeof(q.match));
    expect_done(d, file->name, request(d, PERSON, file->name, q));
}

enum { BY_MOVE, BY_COPY, BY_COMPOSE, BY_RESTORE, BY_REMOVAL, AFTER_RESTORE, ENDINGS };

/* All but the last are ended by a person. */
static void end_in_every_way(struct sim_fixture *d, const char *bucket, struct stored_file files[ENDINGS]) {
    char names[ENDINGS][USER_NAME_SIZE];
    for (int i = 0; i < ENDINGS; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "%s/%d", bucket, i);
        files[i] = store(d, PROGRAM, names[i], SMALL);
    }
    transfer(d, USER_COPY, names[BY_REMOVAL], names[BY_COPY]);
    transfer(d, USER_MOVE, names[BY_COPY], names[BY_MOVE]);
    (void)store_with(d, PERSON, names[BY_COMPOSE], (struct user_request){.size = SMALL, .pieces = 2});
    remove_file(d, PERSON, names[BY_REMOVAL]);

    files[BY_RESTORE] = store(d, PERSON, names[AFTER_RESTORE], SMALL);
    restore(d, &files[AFTER_RESTORE]);
    remove_file(d, PROGRAM, names[AFTER_RESTORE]);
}

void scenario_undo_kinds(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &roomy);
    struct stored_file flat[ENDINGS], tree[ENDINGS];
    create_bucket(d, "tree", LAYOUT_FS);
    end_in_every_way(d, "flat", flat);
    end_in_every_way(d, "tree", tree);
    const struct stored_file moved = store(d, PROGRAM, "flat/moved", SMALL);
    transfer(d, USER_MOVE, moved.name, "tree/moved");

    let_pass(d, 29 * DAY_MS);
    expect_gone(d, &flat[AFTER_RESTORE], "although a program has removed it after its return");
    expect_gone(d, &tree[AFTER_RESTORE], "although a program has removed it after its return");
    expect_kept(d, &moved, "under its old name");
    for (int i = 0; i < AFTER_RESTORE; i++) {
        expect_kept(d, &flat[i], "before the 30th day");
        expect_kept(d, &tree[i], "before the 30th day");
    }
    let_pass(d, 31 * DAY_MS); /* A read restarts the time of a version in a tree. */
    expect_gone(d, &tree[BY_REMOVAL], "after 30 days");
    fixture_end(d);
}

static size_t count_old_versions(struct sim_fixture *d) {
    fixture_run_for(d, NOTICED_MS);
    return fixture_rows(d, 1, DISK_META, TABLE_OLD_VERSIONS);
}

void scenario_undo_thinned(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &roomy);
    const struct stored_file first = store(d, PERSON, "undo/a", SMALL);
    for (uint32_t i = 0; i < REWRITES; i++) {
        (void)store(d, PERSON, "undo/a", i % 3 == 0 ? SMALL : 100);
    }
    script_expect(s, count_old_versions(d) == VERSIONS_KEPT, "a person's rewrites do not leave 100 versions");
    for (uint32_t i = 0; i < REWRITES; i++) {
        (void)leave(d, PROGRAM, "undo/a", 100);
    }
    script_expect(s, count_old_versions(d) == VERSIONS_KEPT + 1, "a program's rewrites do not add one version");
    expect_kept(d, &first, "after a burst of writes");
    fixture_end(d);
}

/* ---- erasing ----------------------------------------------------------------------------------------------------- */

/* Returns the version under the new name. */
static struct stored_file move(struct sim_fixture *d, struct stored_file file, const char *to) {
    transfer(d, USER_MOVE, file.name, to);
    (void)snprintf(file.name, sizeof(file.name), "%s", to);
    memcpy(file.version, d->response->version, sizeof(file.version));
    fixture_run_for(d, LIVED_MS);
    return file;
}

void scenario_undo_bucket_deleted(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &roomy);
    create_bucket(d, "undo", LAYOUT_FLAT);
    const struct stored_file files[] = {leave(d, PERSON, "undo/a", SMALL), leave(d, PERSON, "undo/b", 100),
                                        leave(d, PROGRAM, "undo/c", SMALL)};
    const struct stored_file other = leave(d, PERSON, "undo2/a", SMALL);
    change_bucket(d, "undo", (struct bucket_change){.action = BUCKET_DELETE});
    create_bucket(d, "undo", LAYOUT_FLAT);
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        expect_gone(d, &files[i], "in the next bucket of its name");
    }
    expect_kept(d, &other, "after the deletion of another bucket");
    fixture_end(d);
}

/* ---- full disks -------------------------------------------------------------------------------------------------- */

/* At 83% the time is about ten hours. The newer version survives only if the older one makes room first. */
void scenario_undo_oldest_first(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    const struct stored_file older = leave(d, PERSON, "undo/older", SPACE_BYTES / 4);
    let_pass(d, 20 * DAY_MS);
    const struct stored_file newer = leave(d, PERSON, "undo/newer", SPACE_BYTES / 4);
    (void)store(d, PROGRAM, "undo/some", SPACE_BYTES / 8);
    let_pass(d, 2 * HOUR_MS);
    expect_kept(d, &older, "although the disks are under 70% full");

    (void)store(d, PROGRAM, "undo/more", SPACE_BYTES / 5);
    fixture_run_for(d, EXPIRED_MS);
    expect_gone(d, &older, "although the disks were over 80% full");
    expect_kept(d, &newer, "although an older one could make room");

    (void)store(d, PROGRAM, "undo/most", SPACE_BYTES / 100 * 38);
    fixture_run_for(d, NOTICED_MS);
    expect_gone(d, &newer, "although the disks were nearly full");
    fixture_end(d);
}

void scenario_undo_put_waits(struct script *s) {
    const uint32_t replicas = 1 + s->seed % 3;
    struct sim_fixture *d = sim_fixture_new(
        s,
        &(const struct fixture_options){.nodes = replicas, .replicas = replicas, .bits = 2, .disk_bytes = DISK_BYTES});
    for (enum undo_author writer = PROGRAM; writer <= PERSON; writer++) {
        (void)leave(d, writer, "undo/a", SPACE_BYTES / 3 * 2);
        (void)leave(d, writer, "undo/b", SPACE_BYTES / 3 * 2);
        fixture_run_for(d, MINUTE_MS); /* The next put relies on the counts alone. */
    }
    (void)store(d, PROGRAM, "undo/c", SPACE_BYTES / 3 * 2);
    script_require(s, s->failed || node_metrics(swarm_node(&d->stage.swarm, 1)->node)->disk_refusals[DISK_CHUNKS] > 0,
                   "a chunk is refused");
    fixture_end(d);
}

/* The put goes through another node than the removal, and may take longer than other requests. */
static struct fixture_untracked *begin_long_put(struct sim_fixture *d, const char *name, uint64_t size) {
    struct fixture_untracked *put = fixture_alloc(d, sizeof(*put));
    struct user_request q = {
        .kind = USER_PUT, .size = size, .content = new_content(d), .timeout_us = 2 * MINUTE_MS * SIM_MS};
    (void)snprintf(q.name, sizeof(q.name), "%s", name);
    if (!d->script->failed) {
        fixture_untracked(d, d->stage.swarm.count, &q, put);
    }
    return put;
}

void scenario_undo_tree_put_waits(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    create_bucket(d, "tree", LAYOUT_FS);
    (void)leave(d, PERSON, "tree/a", SPACE_BYTES / 3 * 2);
    const struct fixture_untracked *put =
        begin_long_put(d, s->seed % 2 == 0 ? "undo/b" : "tree/b", SPACE_BYTES / 3 * 2);
    fixture_run_for(d, 2 * MINUTE_MS);
    script_expect(s, put->received && put->result.status == 0, "the put fails: %.150s", put->result.message);
    const uint64_t refusals =
        s->failed ? 0 : node_metrics(swarm_node(&d->stage.swarm, 1)->node)->disk_refusals[DISK_CHUNKS];
    script_expect(s, refusals < REFUSALS_MAX, "the waiting put keeps sending to a full disk");
    fixture_end(d);
}

/* At 88% the space is low, but the time is still two hours. */
void scenario_undo_hour_last(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    const struct stored_file file = leave(d, PROGRAM, "undo/a", SMALL);
    const struct disk *disk = swarm_node(&d->stage.swarm, 1)->ports.disk;
    for (uint32_t i = 0; !s->failed && !disk_space_low(disk); i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "live/%" PRIu32, i);
        (void)store_briefly(d, PROGRAM, name, MIB / 2);
    }
    fixture_run_for(d, EXPIRED_MS);
    expect_kept(d, &file, "in its hour, while older history would stay");
    fixture_end(d);
}

void scenario_undo_full_verdict(struct script *s) {
    const uint32_t nodes = s->seed % 2 == 0 ? 1 : 3;
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = nodes, .replicas = nodes, .bits = 2, .disk_bytes = DISK_BYTES});
    create_bucket(d, "tree", LAYOUT_FS); /* Its old versions keep the disk full for a minute. */
    set_policy(d, "zeros", (struct storage_policy){.compression = COMPRESSION_ZSTD});
    store_repeats(d, "zeros/a", SPACE_BYTES);
    (void)leave(d, PERSON, "tree/a", SPACE_BYTES / 3 * 2);
    fixture_run_for(d, NOTICED_MS);
    const struct fixture_untracked *put = begin_long_put(d, "undo/b", SPACE_BYTES / 2);
    for (uint32_t i = 0; i < 20; i++) {
        fixture_run_for(d, 1000);
        expect_verdict_ok(d, "while old versions are about to expire");
    }
    script_require(s, s->failed || !put->received, "the put waits");
    fixture_run_for(d, 2 * MINUTE_MS);
    fixture_end(d);
}

void scenario_undo_chosen_stays(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    const struct bucket_settings week = {.changed_ms = 1, .versions = 1, .lasts_ms = 7 * DAY_MS};
    script_expect(s, fixture_bucket(d, 1, "chosen/", &week) == 0, "a bucket's settings cannot be changed");
    const struct stored_file displaced = leave(d, PERSON, "chosen/a", SMALL);
    const struct stored_file file = leave(d, PERSON, "chosen/a", SPACE_BYTES / 3 * 2);
    expect_gone(d, &displaced, "beyond the chosen count");

    const struct user_request q = {.kind = USER_PUT, .size = SPACE_BYTES / 3 * 2, .content = new_content(d)};
    script_expect(s, request(d, PERSON, "undo/b", q)->status == ERR_NO_SPACE, "a put that cannot fit is not refused");
    fixture_run_for(d, EXPIRED_MS);
    expect_kept(d, &file, "before its chosen time");
    let_pass(d, 7 * DAY_MS);
    expect_gone(d, &file, "after its chosen time");
    fixture_end(d);
}

/* ---- one disk ---------------------------------------------------------------------------------------------------- */

void scenario_undo_lone_disk(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    const struct stored_file older = leave(d, PERSON, "undo/older", SMALL);
    let_pass(d, DAY_MS);
    const struct stored_file newer = leave(d, PERSON, "undo/newer", SMALL);
    crowd(d, 1);
    (void)leave(d, PROGRAM, "undo/newer", SMALL);
    fixture_run_for(d, 4 * MINUTE_MS);
    expect_kept(d, &older, "after one disk was full for a few minutes");
    fixture_run_for(d, 8 * MINUTE_MS);
    expect_gone(d, &older, "although one disk stays full");
    expect_kept(d, &newer, "within its first hour, because of one disk");

    crowd(d, 2);
    fixture_run_for(d, NOTICED_MS);
    expect_gone(d, &newer, "although two disks are full");
    sim_disk_fill(fixture_host(d, 1), SIM_DISK_EMPTY);
    sim_disk_fill(fixture_host(d, 2), SIM_DISK_EMPTY);
    fixture_end(d);
}

void scenario_undo_idle_disks(struct script *s) {
    for (int is_witness = 0; is_witness < 2; is_witness++) {
        struct fixture_options options = tight;
        options.witnesses = is_witness ? 1u << 3 : 0;
        struct sim_fixture *d = sim_fixture_new(s, &options);
        const struct stored_file file = leave(d, PERSON, "undo/a", SMALL);
        let_pass(d, DAY_MS);
        crowd(d, 3);
        fixture_run_for(d, NOTICED_MS);
        if (!is_witness) {
            fixture_crash(d, 3, SIM_CRASH_POWER);
            fixture_run_for(d, NOTICED_MS);
        }
        crowd(d, 2);
        fixture_run_for(d, 2 * MINUTE_MS);
        expect_kept(d, &file, "although only one full disk counts");
        sim_disk_fill(fixture_host(d, 2), SIM_DISK_EMPTY);
        sim_disk_fill(fixture_host(d, 3), SIM_DISK_EMPTY);
        fixture_end(d);
    }
}

/* Every arc has node 2, and `other`, which crashes unless it is a witness with a full disk. */
static void need_one_disk(struct script *s, const struct fixture_options *options, uint32_t other) {
    struct sim_fixture *d = sim_fixture_new(s, options);
    const struct stored_file file = leave(d, PERSON, "undo/a", SPACE_BYTES / 4);
    fixture_run_for(d, NOTICED_MS);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, 2), DISK_BYTES / 4); /* Only its reserve is left. */
    if (options->witnesses != 0) {
        sim_disk_fill(fixture_host(d, other), DISK_BYTES / 4);
    } else {
        fixture_crash(d, other, SIM_CRASH_POWER);
    }
    fixture_run_for(d, MINUTE_MS);
    expect_kept(d, &file, "although no put has needed its space");
    (void)store(d, PROGRAM, "undo/b", SPACE_BYTES / 8);
    expect_gone(d, &file, "although a put has needed its space");
    sim_disk_fill(fixture_host(d, 2), SIM_DISK_EMPTY);
    sim_disk_fill(fixture_host(d, other), SIM_DISK_EMPTY);
    fixture_end(d);
}

void scenario_undo_needed_disk(struct script *s) {
    const struct fixture_options two_hosts = {
        .nodes = 4, .bits = 2, .disk_bytes = DISK_BYTES, .layout = "abac", .witnesses = 1u << 4};
    need_one_disk(s, &tight, 3);
    need_one_disk(s, &two_hosts, 4);
}

void scenario_undo_small_disk(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .small_disks = 1});
    for (uint32_t i = 0; i < 12; i++) {
        (void)store(d, PERSON, "undo/a", 4 * MIB);
        fixture_run_for(d, 3 * NOTICED_MS);
        expect_verdict_ok(d, "with old versions on a small disk");
    }
    expect_no_limit(d, 1);
    fixture_end(d);
}

void scenario_undo_half_own_disk(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .disk_bytes = 2 * DISK_BYTES});
    (void)store(d, PERSON, "undo/a", DISK_BYTES + MIB);
    const struct stored_file file = leave(d, PERSON, "undo/b", SMALL);
    fixture_run_for(d, NOTICED_MS);
    crowd(d, 3);
    fixture_run_for(d, 2 * MINUTE_MS);
    expect_kept(d, &file, "because another program has briefly filled a disk that was half full");
    sim_disk_fill(fixture_host(d, 3), SIM_DISK_EMPTY);
    fixture_end(d);
}

void scenario_undo_wrong_capacity(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &roomy);
    (void)store(d, PERSON, "undo/a", 25 * MIB);
    const struct stored_file file = leave(d, PERSON, "undo/b", SMALL);
    d->stage.swarm.low_on_disk = true;
    const struct member_settings mistake = {.which = SETTING_ALLOWED, .allowed = 20 * MIB};
    const struct user_request q = {
        .kind = USER_MEMBER, .action = CLIENT_SET, .member = 3, .settings = mistake, .force = true};
    script_require(s, request(d, PERSON, "", q)->status == 0, "the capacity is set");
    fixture_run_for(d, 12 * MINUTE_MS); /* For up to ten of these, its space also counts as just shrunk. */
    expect_kept(d, &file, "because one node has got too small a capacity");
    fixture_abandon(d);
}

/* ---- moves ------------------------------------------------------------------------------------------------------- */

/* Stores small files, which spread evenly over the arcs, and returns the first one. */
static struct stored_file store_many(struct sim_fixture *d, const char *folder, uint32_t mib, bool removes) {
    const uint64_t size = MIB / FILES_PER_MIB;
    struct stored_file first = {0};
    for (uint32_t i = 0; i < mib * FILES_PER_MIB; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s/%" PRIu32, folder, i);
        const struct stored_file file = store_briefly(d, PERSON, name, size);
        if (removes) {
            remove_file(d, PERSON, name);
        }
        if (i == 0) {
            first = file;
        }
    }
    return first;
}

static void join_small(struct sim_fixture *d, uint32_t node) {
    sim_disk_resize(fixture_host(d, node), 32 * MIB);
    fixture_join(d, node, 1);
    script_expect(d->script, fixture_ready(d, node, MINUTE_MS), "node %" PRIu32 " does not join", node);
}

/* Two servers and a witness vote. The desktop, node 4, has space for 23 MiB and keeps the third copy of every arc.
 * The servers' logs count as a part of its share, and take 8 MiB of a default disk. */
static struct sim_fixture *new_with_desktop(struct script *s, uint64_t server_bytes) {
    const struct fixture_options options = {
        .nodes = 4, .founders = 3, .bits = 2, .witnesses = 1u << 3, .part_time = 1u << 4, .disk_bytes = server_bytes};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    join_small(d, 4);
    fixture_wait_healthy(d);
    return d;
}

void scenario_undo_small_learner(struct script *s) {
    struct sim_fixture *d = new_with_desktop(s, 0);
    const struct stored_file first = store(d, PERSON, "undo/a", 4 * MIB);
    for (uint32_t i = 0; i < 12; i++) {
        (void)store(d, PERSON, "undo/a", 4 * MIB);
    }
    fixture_run_for(d, 35 * MINUTE_MS);
    expect_kept(d, &first, "in its first hour, although the servers have space");
    let_pass(d, HOUR_MS);
    fixture_run_for(d, MOVED_MS);
    expect_verdict_ok(d, "with old versions on a small desktop");
    fixture_end(d);
}

/* The current files take over half of its capacity, and fit into it, but not into the 8 MiB that another program has
 * left. After ten minutes its space no longer counts as just shrunk. */
void scenario_undo_crowded_learner(struct script *s) {
    struct sim_fixture *d = new_with_desktop(s, SERVER_BYTES);
    const struct stored_file file = leave(d, PERSON, "undo/b", SMALL);
    let_pass(d, 29 * DAY_MS);
    sim_disk_fill(fixture_host(d, 4), sim_disk_size_bytes(fixture_host(d, 4)) / 2);
    (void)store(d, PERSON, "undo/a", 18 * MIB);
    fixture_run_for(d, 12 * MINUTE_MS);
    expect_kept(d, &file, "because of a desktop that no expiry can help");
    fixture_abandon(d);
}

/* The desktop returns, and is full before the first review. It needs the space of only the older version. */
void scenario_undo_learner_order(struct script *s) {
    struct sim_fixture *d = new_with_desktop(s, SERVER_BYTES);
    const struct stored_file older = leave(d, PERSON, "undo/older", 12 * MIB);
    let_pass(d, 20 * DAY_MS);
    const struct stored_file newer = leave(d, PERSON, "undo/newer", SMALL);
    let_pass(d, 2 * DAY_MS);
    fixture_stop(d, 4);
    (void)store(d, PERSON, "undo/a", 13 * MIB);
    fixture_start(d, 4);
    fixture_run_for(d, MOVED_MS);
    expect_gone(d, &older, "although the desktop is full");
    expect_kept(d, &newer, "although an older one could make room for the desktop");
    expect_verdict_ok(d, "after the desktop has returned");
    fixture_end(d);
}

/* Each expiry frees the desktop's disk for a moment, until it has fetched the next version. */
void scenario_undo_learner_days(struct script *s) {
    struct sim_fixture *d = new_with_desktop(s, SERVER_BYTES);
    sim_host_set_rate(fixture_host(d, 4), 0); /* as let_pass does for the others */
    fixture_stop(d, 4);
    for (uint32_t day = 0; day < 8; day++) {
        (void)store(d, PERSON, "undo/a", 8 * MIB);
        let_pass(d, DAY_MS);
    }
    fixture_start(d, 4);
    fixture_run_for(d, 14 * MINUTE_MS);
    expect_verdict_ok(d, "a quarter of an hour after the desktop has returned");
    fixture_end(d);
}

/* Leaves a version of 29 days, which the least shortening erases, and fills the desktop with current files. */
static struct stored_file overfill_desktop(struct sim_fixture *d, uint32_t mib) {
    fixture_stop(d, 4);
    (void)store_many(d, "live", mib, false);
    const struct stored_file file = leave(d, PERSON, "undo/a", SMALL);
    let_pass(d, 29 * DAY_MS);
    fixture_start(d, 4);
    fixture_run_for(d, MINUTE_MS);
    return file;
}

static bool server_shortens(const void *ctx) {
    struct sim_fixture *const *d = ctx;
    for (uint32_t server = 1; server <= 2; server++) {
        struct node *node = swarm_node(&(*d)->stage.swarm, server)->node;
        if (node && node_groups(node) && history_shortened_ms(node_groups(node)) > 0) {
            return true;
        }
    }
    return false;
}

/* A fall of a second erases a version only if a scan meets it, so this check reads the servers' time itself. */
static void expect_minute_unshortened(struct sim_fixture *d) {
    const bool has_shortened = fixture_run_until(d, MINUTE_MS, server_shortens, &d);
    script_expect(d->script, !has_shortened, "a server shortens the time for a desktop that is too small");
}

/* The old names of moved files take no space. They seem to, while the sums miss the arcs of a leader that has left. */
void scenario_undo_learner_moved(struct script *s) {
    struct sim_fixture *d = new_with_desktop(s, SERVER_BYTES);
    const struct stored_file file = overfill_desktop(d, 26);
    for (uint32_t i = 0; i < 26 * FILES_PER_MIB; i++) {
        char from[USER_NAME_SIZE], to[USER_NAME_SIZE];
        (void)snprintf(from, sizeof(from), "live/%" PRIu32, i);
        (void)snprintf(to, sizeof(to), "live/moved-%" PRIu32, i);
        transfer(d, USER_MOVE, from, to);
    }
    fixture_run_for(d, MINUTE_MS);
    expect_kept(d, &file, "after a move, because of a desktop that is too small");
    for (uint32_t i = 0; i < 4; i++) {
        fixture_stop(d, 1 + i % 2);
        fixture_start(d, 1 + i % 2);
        expect_minute_unshortened(d);
    }
    expect_kept(d, &file, "after the servers have restarted, because of a desktop that is too small");
    fixture_abandon(d);
}

/* A server leads while it misses chunks. It uses so little space that the files seem to fit the desktop. */
void scenario_undo_learner_behind(struct script *s) {
    struct sim_fixture *d = new_with_desktop(s, SERVER_BYTES);
    (void)store_many(d, "first", 15, false);
    fixture_run_for(d, NOTICED_MS);
    fixture_stop(d, 2);
    const struct stored_file file = overfill_desktop(d, 30);
    fixture_add_latency(d, 2, true);
    fixture_start(d, 2);
    fixture_run_for(d, 2000);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    expect_minute_unshortened(d);
    fixture_start(d, 1);
    expect_minute_unshortened(d);
    expect_kept(d, &file, "under a leader that misses chunks, because of a desktop that is too small");
    fixture_abandon(d);
}

/* The third node gets every arc, and has space for about 22 MiB. */
void scenario_undo_join(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .founders = 2, .bits = 3});
    (void)store_many(d, "gone", 24 + s->seed % 16, true);
    (void)store_many(d, "live", 4 + s->seed % 10, false);
    fixture_run_for(d, NOTICED_MS);
    join_small(d, 3);
    for (uint64_t ms = 0; ms < MINUTE_MS; ms += 1000) {
        fixture_run_for(d, 1000);
        expect_no_limit(d, 3);
    }
    script_expect(s, s->failed || fixture_count_votes(d, 3) == 8, "the new node does not vote in every arc");
    expect_verdict_ok(d, "after the join");
    fixture_end(d);
}

void scenario_undo_tiny_join(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .founders = 2, .bits = 3});
    const struct stored_file file = store_many(d, "gone", 10, true);
    (void)store_many(d, "live", 40, false);
    let_pass(d, 10 * DAY_MS);
    join_small(d, 3);
    fixture_run_for(d, 12 * MINUTE_MS);
    expect_kept(d, &file, "because of a node that is too small in any case");
    fixture_abandon(d);
}

static bool is_never_paused(struct sim_fixture *d, uint64_t for_ms) {
    for (uint64_t ms = 0; ms < for_ms && !d->script->failed; ms += 1000) {
        const struct user_result *status = request(d, PROGRAM, "", (struct user_request){.kind = USER_STATUS_DETAILS});
        if (status->fact_kinds & UINT64_C(1) << FACT_REBUILD_PAUSED % 64) {
            return false;
        }
        fixture_run_for(d, 1000);
    }
    return true;
}

/* Four disks are about 80% full, so three cannot hold everything. */
static void lose_fourth_node(struct script *s, bool drains) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 5, .disk_bytes = DISK_BYTES, .out_after_ms = 20000});
    const uint32_t live = 10 + s->seed % 20;
    (void)store_many(d, "live", live, false);
    const struct stored_file oldest = store_many(d, "gone", REBUILT_MIB - live, true);
    fixture_run_for(d, NOTICED_MS);
    script_require(s, s->failed || is_readable(d, &oldest), "the four disks keep all old versions");
    expect_verdict_ok(d, "with old versions on four disks");
    if (drains) {
        script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 4, false) == 0, "old versions prevent a drain");
        swarm_node(&d->stage.swarm, 4)->leaving = true;
    } else {
        fixture_crash(d, 4, SIM_CRASH_POWER);
    }
    script_expect(s, is_never_paused(d, MOVED_MS), "the status reports a paused rebuild");
    for (uint32_t node = 1; node <= 3; node++) {
        expect_no_limit(d, node);
        script_expect(s, s->failed || fixture_count_votes(d, node) == 32, "node %" PRIu32 " lacks an arc", node);
    }
    fixture_end(d);
}

void scenario_undo_rebuild(struct script *s) {
    lose_fourth_node(s, true);
    lose_fourth_node(s, false);
}

/* The old versions have two ages, and the rebuild needs the space of only the older ones. */
void scenario_undo_rebuild_order(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 5, .disk_bytes = DISK_BYTES, .out_after_ms = 20000});
    (void)store_many(d, "live", 10, false);
    const struct stored_file older = store_many(d, "older", REBUILT_MIB - 11, true);
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_run_for(d, 17000);
    const struct stored_file newer = leave(d, PERSON, "undo/newer", SMALL);
    fixture_run_for(d, MOVED_MS);
    script_require(s, s->failed || !is_readable(d, &older), "the rebuild needs the space of old versions");
    expect_kept(d, &newer, "although older ones could make room for the rebuild");
    script_expect(s, s->failed || fixture_count_votes(d, 1) == 32, "the rebuild does not end");
    fixture_end(d);
}

enum undo_neighbour { BESIDE_COMPRESSED, BESIDE_DUPLICATES, BESIDE_OWN_COPY, NEIGHBOURS };

/* One disk has no space for all content. After a move, old versions take none, so the drain must still be refused. */
static void drain_beside(struct script *s, enum undo_neighbour neighbour) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 2, .replicas = 1, .bits = 4, .disk_bytes = DISK_BYTES});
    const struct stored_file file = store(d, PERSON, "undo/a", 52 * MIB);
    if (neighbour == BESIDE_OWN_COPY) {
        (void)move(d, file, "undo/b");
        fixture_run_for(d, 4 * NOTICED_MS);
        script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 2, false) != 0, "a drain that cannot fit is accepted");
        fixture_end(d);
        return;
    }
    remove_file(d, PERSON, file.name);
    if (neighbour == BESIDE_COMPRESSED) {
        set_policy(d, "small", (struct storage_policy){.compression = COMPRESSION_ZSTD});
    }
    store_repeats(d, "small/a", (neighbour == BESIDE_COMPRESSED ? 50 : 70) * MIB);
    fixture_run_for(d, 4 * NOTICED_MS);
    script_require(s, s->failed || is_readable(d, &file), "the two disks keep the old version");
    d->stage.swarm.low_on_disk = true;
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 2, false) == 0, "old versions prevent a drain");
    swarm_node(&d->stage.swarm, 2)->leaving = true;
    fixture_run_for(d, MINUTE_MS);
    script_expect(s, s->failed || fixture_count_votes(d, 1) == 16, "old versions stall a drain");
    fixture_abandon(d);
}

void scenario_undo_drain_beside(struct script *s) {
    for (enum undo_neighbour neighbour = 0; neighbour < NEIGHBOURS; neighbour++) {
        drain_beside(s, neighbour);
    }
}

enum undo_decoding { FOR_CLASS, FOR_REPLICAS, FOR_DRAIN, DECODINGS };

/* The shards fill three fifths of each disk, so full copies of the old versions do not fit. */
static void decode_with_history(struct script *s, enum undo_decoding reason) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    set_policy(d, "coded", (struct storage_policy){.storage_class = STORAGE_CODED});
    (void)leave(d, PERSON, "coded/old", 48 * MIB);
    const struct stored_file live = store(d, PERSON, "coded/live", 8 * MIB);
    let_pass(d, DAY_MS);
    d->stage.swarm.low_on_disk = true;
    if (reason == FOR_CLASS) {
        set_policy(d, "coded", (struct storage_policy){.storage_class = STORAGE_REPLICATED});
    } else if (reason == FOR_REPLICAS) {
        script_expect(s, fixture_replicas(d, 1, 1) == 0, "old versions prevent a change of the replica count");
    } else {
        script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 3, true) == 0, "old versions prevent a drain");
        swarm_node(&d->stage.swarm, 3)->leaving = true;
    }
    fixture_run_for(d, MOVED_MS);
    const struct user_result *status = request(d, PROGRAM, "", (struct user_request){.kind = USER_STATUS_DETAILS});
    script_expect(s, status->coded_chunks == 0, "old versions stall the decoding for reason %d", reason);
    expect_kept(d, &live, "after the decoding");
    fixture_abandon(d);
}

void scenario_undo_decoding(struct script *s) {
    for (enum undo_decoding reason = 0; reason < DECODINGS; reason++) {
        decode_with_history(s, reason);
    }
}

/* Two nodes remain, and full copies of the current files will never fit on their half-empty disks. */
void scenario_undo_stalled_decoding(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &tight);
    set_policy(d, "coded", (struct storage_policy){.storage_class = STORAGE_CODED});
    (void)store(d, PERSON, "coded/live", 54 * MIB);
    d->stage.swarm.low_on_disk = true;
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, NOTICED_MS);
    script_require(s, fixture_member(d, 1, CLIENT_DISMISS, 3, true) == 0, "the third node is removed");
    const struct stored_file persons = leave(d, PERSON, "undo/a", MIB), programs = leave(d, PROGRAM, "undo/b", MIB);
    fixture_run_for(d, MOVED_MS);
    expect_kept(d, &persons, "in its first hour");
    expect_kept(d, &programs, "in its hour");
    let_pass(d, HOUR_MS);
    script_require(s, s->failed || !is_readable(d, &persons), "the decoding lacks space");
    fixture_abandon(d);
}

/* The node that drains leads the arc of the name, or soon hands it over. */
void scenario_undo_drain_to_one(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 2, .replicas = 1, .bits = 4, .disk_bytes = DISK_BYTES});
    const struct stored_file file = leave(d, PERSON, "undo/a", 54 * MIB);
    const uint32_t drained = fixture_leader(d, fixture_group(d, file.name));
    fixture_run_for(d, NOTICED_MS);
    script_require(s, s->failed || is_readable(d, &file), "the two disks keep the old version");
    d->stage.swarm.low_on_disk = true;
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, drained, false) == 0, "old versions prevent a drain");
    swarm_node(&d->stage.swarm, MAX(drained, 1))->leaving = true;
    fixture_run_for(d, MINUTE_MS);
    script_expect(s, s->failed || fixture_count_votes(d, 3 - drained) == 16, "old versions stall a drain");
    fixture_abandon(d);
}

/* ---- long runs --------------------------------------------------------------------------------------------------- */

void scenario_undo_nights(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .small_disks = 3});
    struct stored_file last = store(d, PERSON, "undo/dump", DUMP_BYTES);
    for (uint32_t night = 1; night < NIGHTS && !s->failed; night++) {
        const struct stored_file before = last;
        last = store(d, PERSON, "undo/dump", DUMP_BYTES);
        fixture_run_for(d, EXPIRED_MS);
        let_pass(d, DAY_MS - 2 * EXPIRED_MS);
        expect_kept(d, &before, "on the next night");
        expect_verdict_ok(d, "between two nights");
    }
    fixture_end(d);
}

static void upgrade_node(struct sim_fixture *d, uint32_t node) {
    fixture_crash(d, node, SIM_CRASH_PROCESS);
    swarm_node(&d->stage.swarm, node)->protocol_cap = 0;
    fixture_start(d, node);
    script_expect(d->script, fixture_ready(d, node, MINUTE_MS), "node %" PRIu32 " does not start", node);
}

void scenario_undo_upgrade(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .protocol_cap = PROTOCOL_OLDEST});
    const struct bucket_settings week = {.changed_ms = 1, .versions = 2, .lasts_ms = 7 * DAY_MS};
    script_expect(s, fixture_bucket(d, 1, "chosen/", &week) == 0, "a bucket's settings cannot be changed");
    const struct stored_file chosen = leave(d, PERSON, "chosen/a", SMALL),
                             before = leave(d, PERSON, "undo/before", SMALL);
    upgrade_node(d, 1);
    const struct stored_file during = leave(d, PERSON, "undo/during", SMALL);
    upgrade_node(d, 2);
    upgrade_node(d, 3);
    fixture_run_for(d, MINUTE_MS);
    const struct stored_file after = leave(d, PERSON, "undo/after", SMALL);

    let_pass(d, HOUR_MS - 5 * MINUTE_MS);
    expect_kept(d, &before, "within its hour");
    expect_kept(d, &during, "within its hour");
    let_pass(d, 6 * DAY_MS);
    expect_gone(d, &during, "for longer than the old release can read");
    expect_kept(d, &chosen, "before its chosen time");
    expect_kept(d, &after, "before the 30th day");
    fixture_end(d);
}
