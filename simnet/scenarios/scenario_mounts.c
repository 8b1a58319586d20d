/* Situations of a mount (cli/lib/mount) that the workload of swarm/mounts.h seldom reaches. */
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "simnet/scenarios/mounted_internal.h"
#include "simnet/scenarios/remote_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"
#include "simnet/world/stores.h"

#define SLOW_BLOCKS 200
#define SLOW_BLOCK_BYTES (40 * 1024)
#define SLOW_BYTES_PER_MS 400
#define SETTLE_MS 6000 /* One round of stores takes less time, and all of them much more. */

void scenario_mount_allocate(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    open_file(&b, create_file(&a));
    script_require(s, write_byte(&b) == 0, "the other mount writes");
    const struct shoal_fs_result r = call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_ALLOCATE, .length = 1});
    script_expect(s, r.error == 0 && r.is_changed, "the kernel keeps pages that another mount has changed");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

void scenario_mount_unsure_lock(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted a = mount_through(d, 1, false), b = mount_through(d, 2, true);
    open_file(&b, create_file(&a));
    script_require(s, lock_byte(&a, 0) == 0, "a lock keeps the lease in use");
    sim_driver_cut(a.driver, PRNG_MILLION, 1);
    script_require(s, lock_byte(&a, 1) == EIO && lock_byte(&b, 1) == EAGAIN, "the grant of a lock is lost");
    fixture_run_for(d, 2 * FS_LEASE_MS);
    script_expect(s, lock_byte(&b, 1) == 0, "a mount keeps a lock that it has reported as failed");
    script_expect(s, write_byte(&a) == EIO, "a mount does not report the end of its other lock");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

/* The bucket has a quota of one byte. */
static void fail_durable_writes(struct mounted *m) {
    const struct shoal_fs_call sync = {.kind = SHOAL_FS_FSYNC};
    const struct shoal_fs_call durable = {
        .kind = SHOAL_FS_WRITE, .flags = SHOAL_FS_DURABLE, .handle = m->handle, .data = "new", .data_size = 3};
    struct script *s = m->d->script;
    (void)call(m, sync);
    struct client_op *op = mount_call(m->mount, &durable);
    CHECK(op);
    script_expect(s, call(m, sync).error == EDQUOT, "a durable write hides its failure from an fsync");
    (void)fixture_run_until(m->d, CALL_MS, has_ended, op);
    script_expect(s, mount_result(op)->error == EDQUOT, "an fsync hides the failure of a durable write");
    client_op_free(op);
    script_expect(s, call(m, durable).error == EDQUOT, "a durable write does not report its failure");
    script_expect(s, write_byte(m) == 0, "a handle keeps the error of a durable write");
}

void scenario_mount_quota(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted m = mount_through(d, 1, true);
    const uint64_t inode = create_file(&m);
    set_bucket(&m, (struct bucket_settings){.changed_ms = 1, .bytes_max = 1});

    const struct shoal_fs_call too_much = {.kind = SHOAL_FS_WRITE, .data = "new", .data_size = 3};
    (void)call(&m, too_much);
    script_require(s, call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE}).error == EDQUOT, "a write is refused");
    m.handle = NULL;

    struct shoal_fs_call move = {
        .kind = SHOAL_FS_RENAME, .inode = SHOAL_FS_ROOT, .name = "file", .to_inode = SHOAL_FS_ROOT, .to_name = "good"};
    (void)call(
        &m, (struct shoal_fs_call){.kind = SHOAL_FS_MAKE, .inode = SHOAL_FS_ROOT, .name = "good", .to.mode = FS_FILE});
    script_expect(s, call(&m, move).error == EDQUOT, "an incomplete file replaces another");
    move.to_name = "unused";
    script_expect(s, call(&m, move).error == 0, "an incomplete file cannot be moved aside");
    open_file(&m, inode);
    script_expect(s, call(&m, too_much).error == EDQUOT, "a write after a refusal does not report its own");
    fail_durable_writes(&m);
    sim_driver_free(m.driver);
    fixture_end(d);
}

static struct shoal_fs_call mode_change(uint64_t inode, uint32_t mode) {
    return (struct shoal_fs_call){.kind = SHOAL_FS_SETATTR, .inode = inode, .parts = SHOAL_FS_MODE, .to.mode = mode};
}

/* The first writes of a file take several commits, or the quota refuses them. */
void scenario_mount_first_mode(struct script *s) {
    static const uint8_t patch[30000];
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    const struct shoal_fs_call stat = {.kind = SHOAL_FS_GETATTR, .inode = create_file(&a)};
    struct shoal_fs_call write = {.kind = SHOAL_FS_WRITE, .data = patch, .data_size = sizeof(patch)};
    fixture_run_for(d, 2 * FS_LEASE_MS); /* A new swarm moves its leaders, which recalls all leases. */
    cache_result(&a, stat);
    for (uint64_t block = 0; block < 20; block++) {
        write.offset = block * FS_BLOCK;
        (void)call(&a, write);
    }
    script_require(s, call_cached(&a, mode_change(stat.inode, 0666)) == 0, "the mode waits for the first writes");
    struct client_op *sync = start_call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC});
    fixture_run_for(d, 1);
    suspend(&a, FS_POLL_MS);
    fixture_run_for(d, FS_POLL_MS / 2);
    const uint64_t size = call(&b, stat).stat.size;
    script_require(s, size > 0 && size < write.offset, "a part of the writes is committed");
    (void)call(&b, mode_change(stat.inode, 0440));
    (void)fixture_run_until(d, CALL_MS, has_ended, sync);
    client_op_free(sync);
    script_expect(s, call(&b, stat).stat.mode == (FS_FILE | 0440), "the later commits repeat the mode");

    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_SETATTR, .inode = stat.inode, .parts = SHOAL_FS_SIZE});
    set_bucket(&a, (struct bucket_settings){.changed_ms = 1, .bytes_max = 2});
    cache_result(&a, stat);
    (void)call(&a, write);
    script_expect(s, call(&a, mode_change(stat.inode, 0400)).error == 0, "a change of mode fails under a writer");
    script_require(s, call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}).error == EDQUOT, "the quota is full");
    script_expect(s, call(&b, stat).stat.mode == (FS_FILE | 0400), "a refused commit gives a permission back");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

void scenario_mount_mode(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    const struct shoal_fs_call stat = {.kind = SHOAL_FS_GETATTR, .inode = create_file(&a)};
    const struct shoal_fs_call append = {.kind = SHOAL_FS_WRITE, .flags = SHOAL_FS_APPEND, .data = "x", .data_size = 1};
    struct shoal_fs_call chmod = {.kind = SHOAL_FS_SETATTR, .inode = stat.inode, .parts = SHOAL_FS_MODE};
    script_require(s, write_byte(&a) == 0, "the file has content");
    for (uint32_t mode = 0600; mode <= 0601; mode++) { /* The quota refuses the second append. */
        (void)call(&a, append);
        chmod.to.mode = mode;
        script_expect(s, call(&a, chmod).error == 0, "a change of mode fails under a writer");
        script_expect(s, call(&b, stat).stat.mode == (FS_FILE | mode), "a change of mode waits for buffered writes");
        chmod.to.mode = 0400;
        (void)call(&b, chmod);
        (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC});
        script_expect(s, call(&b, stat).stat.mode == (FS_FILE | 0400), "a commit overrides a later change of mode");
        set_bucket(&a, (struct bucket_settings){.changed_ms = 1, .bytes_max = 2});
    }
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

static void limit_uplink(struct sim_fixture *d, uint32_t bytes_per_ms) {
    for (uint32_t to = 2; to <= NODES; to++) {
        struct sim_link link;
        sim_link_get(d->stage.swarm.sim, 1, to, &link);
        link.bytes_per_ms = bytes_per_ms;
        sim_link_set(d->stage.swarm.sim, 1, to, &link);
    }
}

void scenario_mount_slow_uplink(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .settle_ms = SETTLE_MS});
    struct mounted m = mount_through(d, 1, true);
    uint8_t bytes[SLOW_BLOCK_BYTES];
    (void)create_file(&m);
    limit_uplink(d, SLOW_BYTES_PER_MS);
    for (uint64_t i = 0; i < SLOW_BLOCKS; i++) {
        content_fill(i + 1, 0, bytes, sizeof(bytes));
        (void)call(&m, (struct shoal_fs_call){
                           .kind = SHOAL_FS_WRITE, .offset = i * FS_BLOCK, .data = bytes, .data_size = sizeof(bytes)});
    }
    script_expect(s, call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}).error == 0,
                  "writes that take longer than their references last are never committed");
    limit_uplink(d, 0);
    sim_driver_free(m.driver);
    fixture_end(d);
}

/* ---- read leases ------------------------------------------------------------------------------------------------- */

static bool seems_absent(struct mounted *m, const char *name) {
    return call_cached(m, on_name(SHOAL_FS_LOOKUP, name)) == ENOENT;
}

static void cache_absence(struct mounted *m, const char *name) {
    for (int round = 0; round < 3; round++) {
        fixture_run_for(m->d, FS_POLL_MS);
        (void)call(m, on_name(SHOAL_FS_LOOKUP, name));
    }
    script_expect(m->d->script, seems_absent(m, name), "a mount does not cache an absent name");
}

/* Returns whether the creation has waited for the end of a term. */
static bool make_waits(struct mounted *m, const char *name) {
    const uint64_t since_us = sim_now_us(m->d->stage.swarm.sim);
    script_require(m->d->script, call(m, on_name(SHOAL_FS_MAKE, name)).error == 0, "a name is created");
    const uint64_t waited_ms = (sim_now_us(m->d->stage.swarm.sim) - since_us) / SIM_MS;
    script_expect(m->d->script, waited_ms < 2 * FS_TERM_MS, "a change waits for more than one term");
    return waited_ms > FS_TERM_MS / 2;
}

void scenario_mount_recall(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    cache_absence(&b, "running");
    script_expect(s, !make_waits(&a, "running"), "a running mount delays a change");
    script_expect(s, !seems_absent(&b, "running"), "a change returns before its recall");
    (void)call(&b, on_name(SHOAL_FS_LOOKUP, "other"));
    script_expect(s, !seems_absent(&b, "running"), "a new lease restores the names of an old one");

    cache_absence(&b, "lost");
    sim_driver_cut(b.driver, PRNG_MILLION, 1);
    (void)make_waits(&a, "lost");
    script_expect(s, !seems_absent(&b, "lost"), "a recall that was lost counts as acknowledged");

    cache_absence(&b, "stopped");
    suspend(&b, 2 * FS_TERM_MS);
    (void)make_waits(&a, "stopped");
    script_expect(s, !seems_absent(&b, "stopped"), "a change returns within the term of a stopped mount");
    script_expect(s, !make_waits(&a, "again"), "a stopped mount delays a second change");

    cache_absence(&b, "late");
    suspend(&b, 2 * FS_TERM_MS);
    fixture_run_for(d, FS_TERM_MS);
    (void)make_waits(&a, "late");
    fixture_pause_one(d, 2, 2 * FS_TERM_MS);
    fixture_run_for(d, FS_TERM_MS + FS_POLL_MS);
    script_expect(s, !seems_absent(&b, "late"), "the late response to a poll begins a term");

    fixture_run_for(d, 2 * FS_LEASE_MS);
    cache_absence(&b, "slow");
    (void)make_waits(&a, "new term");
    (void)call(&b, on_name(SHOAL_FS_LOOKUP, "slow"));
    suspend(&b, FS_TERM_MS - FS_POLL_MS);
    (void)make_waits(&a, "slow");
    fixture_run_for(d, FS_TERM_MS);
    (void)call(&b, on_name(SHOAL_FS_LOOKUP, "barred"));
    script_expect(s, !seems_absent(&b, "barred"), "a mount that acknowledges slowly keeps getting leases");

    fixture_run_for(d, 3 * FS_LEASE_MS);
    cache_absence(&b, "ended");
    (void)call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    sim_driver_free(b.driver);
    script_expect(s, !make_waits(&a, "ended"), "a mount that has returned its leases delays a change");
    sim_driver_free(a.driver);
    fixture_end(d);
}

void scenario_mount_new_leader(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const uint32_t group = create_tree(d);
    for (int is_cut_off = 0; is_cut_off <= 1; is_cut_off++) {
        const char *name = is_cut_off ? "cut off" : "connected";
        const uint32_t leader = fixture_leader(d, group), other = fixture_other(d, leader, 0);
        struct mounted a = mount_through(d, other, true), b = mount_through(d, is_cut_off ? leader : other, true);
        struct mounted ended = mount_through(d, other, true);
        cache_absence(&ended, name);
        (void)call(&ended, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
        sim_driver_free(ended.driver);
        cache_absence(&b, name);
        fixture_crash(d, leader, SIM_CRASH_PROCESS);
        (void)fixture_other_leader(d, group, leader, CALL_MS);
        (void)start_call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_USAGE}); /* The leader now reads its holders. */
        fixture_run_for(d, FS_POLL_MS / 8);
        const bool has_waited = make_waits(&a, name);
        script_expect(s, is_cut_off || !has_waited, "a new leader waits although every holder has responded");
        script_expect(s, !seems_absent(&b, name), "a new leader ignores the leases of the old one");
        sim_driver_free(a.driver);
        sim_driver_free(b.driver);
        fixture_start(d, leader);
        fixture_run_for(d, 3 * FS_LEASE_MS);
    }
    fixture_end(d);
}

/* A loses the response to its commit, and learns of B's later one before its retry. */
static void overtake_commit(struct mounted *a, struct mounted *b, uint64_t inode) {
    const struct shoal_fs_call stat = {.kind = SHOAL_FS_GETATTR};
    struct sim_fixture *d = a->d;
    (void)call(a, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    open_file(a, inode);
    open_file(b, inode);
    (void)call(a, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .data = "a", .data_size = 1});
    fixture_pause_one(d, 1, 20);
    const struct client_op *sync = start_call(a, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC});
    fixture_run_for(d, 10);
    suspend(a, CALL_MS);
    fixture_run_for(d, FS_POLL_MS);
    (void)write_byte(b);
    sim_driver_disconnect(a->driver);
    fixture_run_for(d, 10);
    suspend(a, 0);
    fixture_run_for(d, 1);
    script_require(d->script, call(a, stat).is_changed && !has_ended(sync), "a later commit overtakes a response");
    (void)fixture_run_until(d, CALL_MS, has_ended, sync);
    script_expect(d->script, call(a, stat).is_changed, "the kernel keeps pages with writes that were overwritten");
}

void scenario_mount_own_change(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    cache_absence(&a, "own");
    (void)make_waits(&a, "own");
    script_expect(s, call_cached(&a, on_name(SHOAL_FS_LOOKUP, "own")) == 0, "a mount does not cache its new file");
    const uint64_t inode = call(&b, on_name(SHOAL_FS_LOOKUP, "own")).stat.inode;
    (void)call(&b,
               (struct shoal_fs_call){.kind = SHOAL_FS_SETATTR, .inode = inode, .parts = SHOAL_FS_UID, .to.uid = 7});
    script_expect(s, call(&a, on_name(SHOAL_FS_LOOKUP, "own")).stat.uid == 7,
                  "the lease on a new file is not recalled");

    struct shoal_fs_call set = {.kind = SHOAL_FS_SETXATTR, .inode = inode, .name = "user.any"};
    const struct shoal_fs_call get = {.kind = SHOAL_FS_GETXATTR, .inode = inode, .name = "security.capability"};
    (void)call(&a, set);
    (void)call(&a, get);
    script_expect(s, call_cached(&a, get) == ENODATA, "each write to a file with an attribute needs a request");
    set.name = get.name;
    (void)call(&a, set);
    script_expect(s, call(&a, get).error == 0, "a new attribute stays absent");

    cache_absence(&a, "unsure");
    const struct shoal_fs_call make = on_name(SHOAL_FS_MAKE, "unsure");
    struct client_op *op = mount_call(a.mount, &make);
    script_expect(s, !seems_absent(&a, "unsure"), "a mount uses a name that it is changing");
    client_op_free(op);
    script_expect(s, !seems_absent(&a, "unsure"), "a mount uses its cache after a change without a response");
    overtake_commit(&a, &b, inode);
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

void scenario_mount_busy_inode(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const struct shoal_fs_call stat = on_name(SHOAL_FS_GETATTR, NULL);
    bool is_leased = true;
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    cache_absence(&b, "quiet");
    for (int round = 0; round < 100 && is_leased; round++) {
        (void)call(&a, on_name(SHOAL_FS_SETXATTR, "user.any"));
        (void)call(&b, stat);
        is_leased = call_cached(&b, stat) == 0;
    }
    script_expect(s, !is_leased, "an inode that changes often keeps getting leases");
    script_expect(s, call_cached(&b, on_name(SHOAL_FS_GETXATTR, "system.posix_acl_access")) == ENODATA,
                  "the absence of an ACL costs a request");
    cache_absence(&b, "quiet again");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

void scenario_mount_moved_path(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const struct shoal_fs_call attach = {.kind = SHOAL_FS_ATTACH};
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true);
    struct mounted b = mount_with(d, 2, (struct shoal_fs_options){.directory = "live/www"});
    const uint64_t live = make_directory(&a, SHOAL_FS_ROOT, "live"), old_top = make_directory(&a, live, "www");
    const uint64_t new_top = make_directory(&a, make_directory(&a, SHOAL_FS_ROOT, "next"), "www");
    cache_result(&b, attach);
    (void)make_directory(&a, live, "sibling");
    script_expect(s, call_cached(&b, attach) == 0, "a change beside a path recalls the leases below it");

    (void)call(&a, renaming(SHOAL_FS_ROOT, "live", SHOAL_FS_ROOT, "previous"));
    script_expect(s, call(&b, attach).error == ENOENT, "a mount keeps a directory that has lost its path");
    (void)call(&a, renaming(SHOAL_FS_ROOT, "next", SHOAL_FS_ROOT, "live"));
    script_expect(s, call(&b, attach).stat.inode == new_top, "a mount does not find the new directory of its path");
    script_expect(s, call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR, .inode = old_top}).error == ESTALE,
                  "a mount serves the old directory of its path");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

static void list_directory(struct mounted *m, uint64_t directory) {
    m->handle = call(m, (struct shoal_fs_call){.kind = SHOAL_FS_OPENDIR, .inode = directory}).handle;
    (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_READDIR, .length = FS_PAGE_MAX});
    (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE});
    m->handle = NULL;
}

/* Returns the number of lookups that need a request, in a directory of several pages that the mount has not listed. */
static unsigned count_missed_lookups(struct mounted *writer, struct mounted *m) {
    enum { FILES = 3 * FS_PAGE_MAX };
    char name[16];
    struct shoal_fs_call c = on_name(SHOAL_FS_MAKE, name);
    unsigned misses = 0;
    c.inode = make_directory(writer, SHOAL_FS_ROOT, "large");
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "%03d", i);
        (void)call(writer, c);
    }
    cache_absence(m, "absent");
    c.kind = SHOAL_FS_LOOKUP;
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "%03d", i);
        struct client_op *op = start_call(m, c);
        misses += !has_ended(op);
        script_expect(m->d->script, fixture_run_until(m->d, CALL_MS, has_ended, op) && mount_result(op)->error == 0,
                      "a lookup fails");
        client_op_free(op);
    }
    return misses;
}

void scenario_mount_listed_ahead(struct script *s) {
    enum { SIBLINGS = 5 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    uint64_t siblings[SIBLINGS];
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    for (int i = 0; i < SIBLINGS; i++) {
        siblings[i] = make_directory(&a, SHOAL_FS_ROOT, (const char[]){(char)('a' + i), '\0'});
    }
    struct shoal_fs_call deep = on_name(SHOAL_FS_LOOKUP, "new");
    deep.inode = make_directory(&a, siblings[SIBLINGS - 1], "deep");
    cache_absence(&b, "absent");
    list_directory(&b, SHOAL_FS_ROOT);
    for (int i = 0; i < 3; i++) {
        script_expect(s, call_cached(&b, deep) == EINPROGRESS, "a mount lists ahead after %d listings", i);
        list_directory(&b, siblings[i]);
    }
    script_expect(s, call_cached(&b, deep) == ENOENT, "the third listing fetches no later subtree");
    (void)make_directory(&a, deep.inode, deep.name);
    script_expect(s, call(&b, deep).error == 0, "a directory that was listed ahead is stale");

    const unsigned misses = count_missed_lookups(&a, &b);
    script_expect(s, misses <= 8, "%u lookups in a large directory need a request", misses);
    fixture_end(d);
}

void scenario_mount_reader_keeps(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted writer = mount_through(d, 2, true);
    const uint64_t inode = create_file(&writer);
    struct mounted reader = mount_bucket(d, remote_reader_new(d), BUCKET, true);
    set_bucket(&writer, (struct bucket_settings){.changed_ms = 1}); /* It keeps no removed files. */
    script_require(s, write_byte(&writer) == 0, "a file is written");
    reader.handle = call(&reader, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .inode = inode}).handle;
    writer.handle = NULL;
    (void)call(&writer, on_name(SHOAL_FS_UNLINK, "file"));
    sim_driver_free(writer.driver);
    script_require(s, call(&reader, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR}).error == 0, "the file is open");
    fixture_run_for(d, 4 * FS_ORPHAN_MS);
    script_expect(s, call(&reader, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR}).error == 0,
                  "a removed file is deleted while a reader has it open");
    sim_driver_free(reader.driver);
    fixture_end(d);
}

void scenario_mount_racing_create(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    const uint64_t inode = create_file(&a);
    struct shoal_fs_call create = on_name(SHOAL_FS_CREATE, "file");
    const struct shoal_fs_call chmod = {
        .kind = SHOAL_FS_SETATTR, .inode = inode, .parts = SHOAL_FS_MODE, .to.mode = 0606};
    script_require(s, write_byte(&a) == 0 && call(&a, chmod).error == 0, "the winner writes");
    script_expect(s, call(&b, create).error == EEXIST, "an exclusive creation opens a file");

    create.flags = SHOAL_FS_OR_OPEN;
    struct shoal_fs_result r = call(&b, create);
    script_expect(s, r.handle && r.stat.inode == inode && r.stat.size == 1, "the loser of a race gets no file");
    create.flags |= SHOAL_FS_TRUNCATES;
    create.to = (struct shoal_fs_stat){.uid = 7, .gid = 7};
    script_expect(s, call(&b, create).error == EEXIST, "a user opens a file that one of their groups may not");
    create.to.uid = 0;
    r = call(&b, create);
    script_expect(s, r.handle && r.stat.size == 0, "the loser of a race does not truncate");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

/* ---- the kernel's caches ----------------------------------------------------------------------------------------- */

static void note_drop(void *last_dropped, uint64_t inode) {
    *(uint64_t *)last_dropped = inode;
}

/* Returns the time for which the kernel may cache the attributes of an inode that has been quiet. */
static uint32_t cache_attributes(struct mounted *m, uint64_t inode) {
    cache_absence(m, "absent");
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR, .inode = inode}).stat.valid_ms;
}

/* The mount is cut off from its leader, and keeps answering until the end of its term. */
static void expect_grants_within_term(struct mounted *m, uint64_t inode) {
    const struct shoal_fs_call get = {.kind = SHOAL_FS_GETATTR, .inode = inode};
    uint64_t cached_until_ms = 0;
    fixture_pause_one(m->d, 2, 2 * FS_TERM_MS);
    for (; call_cached(m, get) == 0 && !m->d->script->failed; fixture_run_for(m->d, 10)) {
        const uint32_t valid_ms = call(m, get).stat.valid_ms;
        if (valid_ms > 0) {
            cached_until_ms = now_ms(m->d) + SHOAL_FS_APPLY_MS + valid_ms;
        }
    }
    script_require(m->d->script, cached_until_ms > 0, "a kernel may cache attributes early in a term");
    script_expect(m->d->script, cached_until_ms <= now_ms(m->d), "a kernel's cache outlasts the term");
}

void scenario_mount_kernel_attributes(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    uint64_t dropped = 0;
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true),
                   b = mount_with(d, 2, (struct shoal_fs_options){.drop_attributes = note_drop, .context = &dropped});
    cache_absence(&b, "absent");
    const struct shoal_fs_stat found = call(&b, on_name(SHOAL_FS_LOOKUP, "file")).stat;
    const uint64_t inode = found.inode;
    const struct shoal_fs_call set = {.kind = SHOAL_FS_SETATTR, .inode = inode, .parts = SHOAL_FS_UID};
    const struct shoal_fs_call get = {.kind = SHOAL_FS_GETATTR, .inode = inode};
    script_expect(s, found.valid_ms > 0 && found.name_valid_ms == 0, "a lookup grants a name, or no attributes");
    (void)call(&a, set);
    script_expect(s, dropped == inode, "a change returns before the kernel has dropped the attributes");
    script_expect(s, call(&b, get).stat.valid_ms == 0, "two drops can hide the size from one open");
    dropped = 0;
    b.handle = call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .inode = inode}).handle;
    script_expect(s, dropped == inode, "an open keeps the attributes of a lookup that was applied after their drop");
    (void)call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE});
    b.handle = NULL;

    dropped = 0;
    script_require(s, cache_attributes(&b, inode) > 0, "a kernel may cache attributes");
    struct client_op *op = start_call(&b, set);
    script_expect(s, dropped == inode, "a mount changes attributes that its kernel still uses");
    script_expect(s, call(&b, on_name(SHOAL_FS_GETATTR, NULL)).stat.valid_ms == 0, "a change does not block grants");
    (void)fixture_run_until(d, CALL_MS, has_ended, op);

    dropped = 0;
    script_require(s, cache_attributes(&b, inode) > 0, "a kernel may cache attributes again");
    (void)call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .flags = SHOAL_FS_WRITES, .inode = inode});
    script_expect(s, dropped == inode, "a kernel keeps the attributes of a file that is opened for writing");
    script_expect(s, cache_attributes(&b, inode) == 0, "a kernel may cache the attributes of an open file");
    expect_grants_within_term(&b, SHOAL_FS_ROOT);
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

void scenario_mount_rollback(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted a = mount_through(d, 1, true), admin = mount_through(d, 2, true);
    const struct shoal_fs_call rollback = on_name(SHOAL_FS_ROLLBACK, "empty");
    (void)create_file(&a);
    (void)call(&admin, on_name(SHOAL_FS_SNAPSHOT, "empty"));
    script_require(s, lock_byte(&a, 0) == 0 && write_byte(&a) == 0, "a file is written under a lock");
    (void)call(&admin, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});

    /* The paused node holds the request, so that its client is stopped before the response. */
    fixture_pause_one(d, 2, FS_POLL_MS);
    (void)sim_driver_client(admin.driver);
    CHECK(mount_call(admin.mount, &rollback));
    fixture_run_for(d, FS_POLL_MS / 2);
    suspend(&admin, 2 * CALL_MS);
    fixture_run_for(d, FS_LEASE_MS);
    const uint64_t since_us = sim_now_us(d->stage.swarm.sim);
    const struct shoal_fs_result r = call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR});
    const uint64_t waited_ms = (sim_now_us(d->stage.swarm.sim) - since_us) / SIM_MS;
    script_expect(s, r.error == 0 && r.stat.size == 0, "the leader does not finish a rollback");
    script_expect(s, waited_ms < FS_LEASE_MS, "the leader leaves a rollback to its next scan");
    script_expect(s, write_byte(&a) == EIO, "a lock survives the rollback of its file");
    sim_driver_free(a.driver);
    sim_driver_free(admin.driver);
    fixture_end(d);
}

/* Creates a file with the content that belongs to its number, and returns its inode. */
static uint64_t store_file(struct mounted *m, uint32_t number, size_t size) {
    char name[16];
    uint8_t *content = fixture_alloc(m->d, size);
    content_fill(number, 0, content, size);
    (void)snprintf(name, sizeof(name), "%" PRIu32, number);
    const struct shoal_fs_result r = call(m, on_name(SHOAL_FS_CREATE, name));
    m->handle = r.handle;
    (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .data = content, .data_size = size});
    const int error = call(m, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE}).error;
    script_require(m->d->script, r.error == 0 && error == 0, "a file is stored");
    m->handle = NULL;
    return r.stat.inode;
}

static int undo_removal(struct sim_fixture *d, const char *name) {
    struct user_request q = {.kind = USER_RESTORE};
    (void)snprintf(q.name, sizeof(q.name), BUCKET "/%s", name);
    d->script->failed = d->script->failed || !stage_request(&d->stage, 1, &q, d->response);
    return d->response->status;
}

void scenario_undo_mount(struct script *s) {
    const uint64_t minute_ms = 60000;
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .replicas = 1});
    struct mounted m = mount_through(d, 1, true);
    change_bucket(&m, BUCKET, BUCKET_CREATE);
    (void)store_file(&m, 0, FS_BLOCK);
    (void)store_file(&m, 1, FS_BLOCK);
    script_require(s, call(&m, on_name(SHOAL_FS_UNLINK, "0")).error == 0, "a file is removed");
    script_require(s, call(&m, on_name(SHOAL_FS_UNLINK, "1")).error == 0, "another file is removed");
    sim_driver_free(m.driver);

    fixture_run_for(d, 58 * minute_ms);
    script_expect(s, undo_removal(d, "0") == 0, "a file that a mount has removed is gone within the hour");
    fixture_run_for(d, 5 * minute_ms);
    script_expect(s, undo_removal(d, "1") == ERR_NOT_FOUND, "a file that a mount has removed stays after the hour");
    fixture_end(d);
}

/* The removal reaches a leader that rests, and nothing is applied after it. */
void scenario_idle_orphan(struct script *s) {
    const uint64_t step_ms = 3 * (uint64_t)FS_ORPHAN_MS, rarely_ms = 1000 * step_ms;
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 1, .replicas = 1, .scrub_ms = rarely_ms, .compare_ms = rarely_ms});
    struct mounted m = mount_through(d, 1, true);
    change_bucket(&m, BUCKET, BUCKET_CREATE);
    set_bucket(&m, (struct bucket_settings){.changed_ms = 1, .versions = 1, .lasts_ms = 3 * step_ms});
    (void)store_file(&m, 0, FS_BLOCK);
    fixture_run_for(d, step_ms);
    script_require(s, call(&m, on_name(SHOAL_FS_UNLINK, "0")).error == 0, "a file is removed");
    sim_driver_free(m.driver);

    fixture_run_for(d, step_ms);
    const uint64_t before = sim_disk_work(fixture_host(d, 1), DISK_META).read_bytes;
    fixture_run_for(d, step_ms);
    script_expect(s, sim_disk_work(fixture_host(d, 1), DISK_META).read_bytes == before, "an idle node reads a tree");
    script_expect(s, fixture_rows(d, 1, DISK_META, TABLE_REFS) == 1, "an orphan goes before its deadline");
    fixture_run_for(d, 2 * step_ms);
    script_expect(s, fixture_rows(d, 1, DISK_META, TABLE_REFS) == 0, "an orphan outlives its deadline");
    fixture_end(d);
}

/* The source of the space that a rollback needs. */
enum rollback_space { SPACE_OF_NEWER_FILES, SPACE_OF_OWN_ROWS, SPACE_OF_NEWER_SNAPSHOT };

static void remove_newer_snapshot(struct mounted *m) {
    struct client_op *rollback = start_call(m, on_name(SHOAL_FS_ROLLBACK, "small"));
    script_require(m->d->script, !fixture_run_until(m->d, FS_ORPHAN_MS, has_ended, rollback), "a rollback waits");
    struct mounted admin = mount_through(m->d, 2, true);
    const int error = call(&admin, on_name(SHOAL_FS_SNAPSHOT_REMOVE, "newer")).error;
    script_expect(m->d->script, error == 0, "a rollback leaves no space to remove a snapshot");
    sim_driver_free(admin.driver);
    client_op_free(rollback);
}

/* These disks refuse a new rollback at 3 MiB of free space, and its steps at 1 MiB. With a witness, a server is
 * down, and the leader accepts the rollback before it learns that the witness is full. */
static void roll_back_on_full_disks(struct script *s, bool has_witness, enum rollback_space space) {
    enum { SMALL_FILES = 150, SMALL_SIZE = 30000, LARGE_FILES = 8 };
    enum { FREE_BYTES = 4 << 20, WITNESS_FREE_BYTES = 900 << 10 };
    const struct fixture_options options = {
        .nodes = NODES, .bits = 1, .small_disks = NODES, .witnesses = has_witness ? 1 << NODES : 0};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct mounted m = mount_through(d, 1, true);
    uint64_t small[SMALL_FILES], large = 0;
    d->stage.swarm.low_on_disk = true;
    change_bucket(&m, BUCKET, BUCKET_CREATE);
    for (uint32_t i = 0; i < SMALL_FILES; i++) {
        small[i] = store_file(&m, i, SMALL_SIZE);
    }
    (void)call(&m, on_name(SHOAL_FS_SNAPSHOT, "small"));
    for (uint32_t i = 0; i < SMALL_FILES; i++) {
        (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_SETATTR, .inode = small[i], .parts = SHOAL_FS_SIZE});
    }
    if (has_witness) {
        fixture_crash(d, 2, SIM_CRASH_POWER);
    }
    for (uint32_t i = 0; space == SPACE_OF_NEWER_FILES && i < LARGE_FILES; i++) {
        large = store_file(&m, SMALL_FILES + i, FS_BLOCK);
    }
    if (space == SPACE_OF_NEWER_SNAPSHOT) {
        (void)call(&m, on_name(SHOAL_FS_SNAPSHOT, "newer"));
    }
    fixture_run_for(d, FS_ORPHAN_MS);
    for (uint32_t node = has_witness ? NODES : 1; node <= NODES; node++) {
        sim_disk_fill(fixture_host(d, node), has_witness ? WITNESS_FREE_BYTES : FREE_BYTES);
    }

    if (space == SPACE_OF_NEWER_SNAPSHOT) {
        remove_newer_snapshot(&m);
    } else {
        script_expect(s, call(&m, on_name(SHOAL_FS_ROLLBACK, "small")).error == 0, "a rollback fails on full disks");
    }
    struct shoal_fs_result r = call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR, .inode = small[0]});
    script_expect(s, r.error == 0 && r.stat.size == SMALL_SIZE, "newer files keep a rollback from ending");
    r = call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR, .inode = large});
    script_expect(s, large == 0 || r.error == ESTALE, "a file outlasts its blocks");
    for (uint32_t node = 1; node <= NODES; node++) {
        sim_disk_fill(fixture_host(d, node), SIM_DISK_EMPTY);
        fixture_start(d, node);
    }
    sim_driver_free(m.driver);
    fixture_end(d);
}

void scenario_mount_full_rollback(struct script *s) {
    roll_back_on_full_disks(s, false, SPACE_OF_NEWER_FILES);
}

void scenario_mount_full_snapshot(struct script *s) {
    roll_back_on_full_disks(s, false, SPACE_OF_OWN_ROWS);
}

void scenario_mount_full_snapshots(struct script *s) {
    roll_back_on_full_disks(s, false, SPACE_OF_NEWER_SNAPSHOT);
}

void scenario_mount_full_witness(struct script *s) {
    roll_back_on_full_disks(s, true, SPACE_OF_NEWER_FILES);
}

void scenario_mount_reclaim(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    open_file(&b, create_file(&a));
    script_require(s, lock_byte(&a, 0) == 0, "a lock is taken");
    suspend(&a, 3 * FS_LEASE_MS);
    script_expect(s, write_byte(&a) == 0, "a pause drops a write although the lock had no rival");
    suspend(&a, 3 * FS_LEASE_MS);
    script_expect(s, lock_byte(&a, 1) == 0, "a pause fails the next lock");
    script_expect(s, lock_byte(&b, 0) == EAGAIN, "a reclaimed lock does not hold");
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_run_for(d, 3 * FS_LEASE_MS);
    fixture_start(d, 1);
    script_expect(s, write_byte(&a) == 0, "a restart of the node drops a write although the lock had no rival");

    suspend(&a, 3 * FS_LEASE_MS);
    fixture_run_for(d, 2 * FS_LEASE_MS);
    script_require(s, lock_byte(&b, 0) == 0, "the rival takes the lock");
    (void)call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_CLOSE});
    script_require(s, lock_byte(&b, 2) == 0, "the rival moves on to another range");
    script_expect(s, write_byte(&a) == EIO, "a mount reclaims a lock that a rival has held");
    sim_driver_free(a.driver);
    sim_driver_free(b.driver);
    fixture_end(d);
}

void scenario_mount_other_tree(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const uint32_t group = create_tree(d);
    char bucket[32];
    unsigned number = 0;
    do {
        (void)snprintf(bucket, sizeof(bucket), "other%u/(blocks)", number++);
    } while (fixture_group(d, bucket) != group);
    bucket[strcspn(bucket, "/")] = 0;
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    struct mounted other = mount_bucket(d, mount_through(d, 3, true).driver, bucket, true);
    change_bucket(&a, bucket, BUCKET_CREATE);

    cache_absence(&b, "held");
    suspend(&b, 2 * FS_TERM_MS);
    const struct client_op *held = start_call(&a, on_name(SHOAL_FS_MAKE, "held"));
    fixture_run_for(d, FS_POLL_MS / 4);
    const struct shoal_fs_call chown = {
        .kind = SHOAL_FS_SETATTR, .inode = SHOAL_FS_ROOT, .parts = SHOAL_FS_UID, .to.uid = 7};
    script_expect(s, call(&other, chown).error == 0 && !has_ended(held), "a stopped mount delays another bucket");

    cache_absence(&other, "any");
    suspend(&other, 2 * FS_TERM_MS);
    change_bucket(&a, bucket, BUCKET_DELETE);
    script_expect(s, !seems_absent(&other, "any"), "the deletion of a bucket returns before its recall");
    change_bucket(&a, bucket, BUCKET_CREATE);
    cache_absence(&other, "any");
    script_expect(s, call(&other, on_name(SHOAL_FS_GETATTR, NULL)).stat.uid == 0, "a new bucket has the old root");
    fixture_end(d);
}

/* The caller has written the files, and reads them after it has dropped its pages. */
void scenario_mount_lost_pages(struct script *s) {
    enum { FILES = 30, SINGLE_READS_MAX = 3 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted m = mount_through(d, 1, true);
    uint64_t inodes[FILES];
    cache_absence(&m, "any");
    for (int i = 0; i < FILES; i++) {
        const char name[] = {(char)('A' + i), '\0'};
        const struct shoal_fs_result created = call(&m, on_name(SHOAL_FS_CREATE, name));
        inodes[i] = created.stat.inode;
        m.handle = created.handle;
        script_require(s, write_byte(&m) == 0, "a file is written");
        (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE});
        m.handle = NULL;
        (void)call(&m, on_name(SHOAL_FS_LOOKUP, name));
    }

    unsigned single_reads = 0;
    for (int i = 0; i < FILES && !s->failed; i++) {
        m.handle = call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .inode = inodes[i]}).handle;
        const struct client_op *read = start_call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_READ, .length = 1});
        single_reads += !has_ended(read);
        script_expect(s, fixture_run_until(d, CALL_MS, has_ended, read) && mount_result(read)->data_size == 1,
                      "a read fails");
        m.handle = NULL;
    }
    script_expect(s, single_reads <= SINGLE_READS_MAX, "%u reads need a request of their own", single_reads);
    fixture_end(d);
}

/* ---- a remote mount at 2 Mbit/s ---------------------------------------------------------------------------------- */

#define LINK_BYTES_PER_MS 250
#define LINK_DELAY_US 15000
#define PROMPT_MS 500
#define FILE_BYTES (3 * (size_t)FS_BLOCK)
#define PAGE 4096

static struct mounted open_remotely(struct sim_fixture *d, uint64_t inode) {
    struct sim_driver *driver = remote_client_new(d, BUCKET "/\n");
    for (uint32_t node = 1; node <= NODES; node++) {
        sim_client_link_set(fixture_host(d, node), LINK_DELAY_US, LINK_BYTES_PER_MS);
    }
    struct mounted m = mount_bucket(d, driver, BUCKET, true);
    open_file(&m, inode);
    return m;
}

static void write_range(struct mounted *m, uint8_t *model, size_t offset, size_t size) {
    content_fill(offset + 1, 0, model + offset, size);
    (void)call(
        m, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .offset = offset, .data = model + offset, .data_size = size});
}

static void expect_page(struct mounted *m, const uint8_t *model, size_t offset) {
    struct client_op *op =
        start_call(m, (struct shoal_fs_call){.kind = SHOAL_FS_READ, .offset = offset, .length = PAGE});
    script_expect(m->d->script, fixture_run_until(m->d, 2 * PROMPT_MS, has_ended, op), "a random read moves too much");
    const struct shoal_fs_result *r = mount_result(op);
    script_expect(m->d->script, r->data_size == PAGE && memcmp(r->data, model + offset, PAGE) == 0,
                  "wrong bytes at %zu", offset);
    client_op_free(op);
}

void scenario_mount_parts(struct script *s) {
    static const size_t edges[] = {65536, 196608, 500000, FS_BLOCK, FS_BLOCK + 100000, FS_BLOCK + 131072, 2 * FS_BLOCK};
    const struct shoal_fs_call sync = {.kind = SHOAL_FS_FSYNC};
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted a = mount_through(d, 1, true);
    uint8_t *model = fixture_alloc(d, FILE_BYTES);
    const uint64_t inode = create_file(&a);
    write_range(&a, model, 0, FS_BLOCK + 100000);
    write_range(&a, model, FILE_BYTES - 1, 1);
    (void)call(&a, sync);
    struct mounted b = open_remotely(d, inode);
    for (size_t i = 0; i < COUNT_OF(edges); i++) {
        expect_page(&b, model, edges[i]);
        expect_page(&b, model, edges[i] - PAGE / 2);
        write_range(&b, model, edges[i] - 100, 200);
        (void)call(&b, sync);
        expect_page(&b, model, edges[i]);
        expect_page(&b, model, edges[i] - PAGE);
    }
    fixture_end(d);
}

/* The chunk of each block is smaller than a part, so a random read covers all of it, and its digest must be verified.
 */
void scenario_mount_misread(struct script *s) {
    enum { BLOCKS = 16, CHUNK_BYTES = 60000 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted a = mount_through(d, 1, true);
    uint8_t *model = fixture_alloc(d, BLOCKS * (size_t)FS_BLOCK);
    const uint64_t inode = create_file(&a);
    for (size_t block = 0; block < BLOCKS; block++) {
        for (size_t at = 0; at < CHUNK_BYTES; at += CHUNK_BYTES / 100) {
            write_range(&a, model, block * FS_BLOCK + at, 16);
        }
    }
    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC});

    struct mounted b = mount_through(d, 2, true);
    open_file(&b, inode);
    d->stage.swarm.misreads = true;
    sim_disk_misread(fixture_host(d, 2), PRNG_MILLION);
    for (size_t block = 1; block < BLOCKS; block++) {
        expect_page(&b, model, block * FS_BLOCK);
    }
    sim_disk_misread(fixture_host(d, 2), 0);
    fixture_end(d);
}

static void expect_prompt_during(struct mounted *m, struct shoal_fs_call transfer) {
    const uint64_t until_ms = now_ms(m->d) + FILE_BYTES / LINK_BYTES_PER_MS * 5 / 4;
    const struct client_op *op = start_call(m, transfer);
    uint64_t longest_ms = 0;
    while (!has_ended(op) && now_ms(m->d) < until_ms && !m->d->script->failed) {
        fixture_run_for(m->d, PROMPT_MS);
        const uint64_t since_ms = now_ms(m->d);
        (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_USAGE});
        const uint64_t waited_ms = now_ms(m->d) - since_ms;
        longest_ms = MAX(longest_ms, waited_ms);
    }
    script_expect(m->d->script, longest_ms < PROMPT_MS, "a request waits %" PRIu64 " ms behind call %" PRIu32,
                  longest_ms, transfer.kind);
    script_expect(m->d->script, has_ended(op) && mount_result(op)->error == 0, "a transfer does not fill its link");
}

void scenario_mount_slow_link(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted local = mount_through(d, 1, true);
    struct mounted m = open_remotely(d, create_file(&local));
    uint8_t *bytes = fixture_alloc(d, FILE_BYTES);
    for (int round = 0; round < 5; round++) { /* The delay must not grow within a minute. */
        write_range(&m, bytes, 0, FILE_BYTES);
        expect_prompt_during(&m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC});
    }
    expect_prompt_during(&m, (struct shoal_fs_call){.kind = SHOAL_FS_READ, .length = FILE_BYTES});
    fixture_end(d);
}
