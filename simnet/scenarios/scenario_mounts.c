/* Situations of a mount (cli/lib/mount) that the workload of swarm/mounts.h seldom reaches. */
#include <errno.h>

#include "crypto/check.h"
#include "cli/lib/core/files.h"
#include "cli/lib/mount/mount.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"

#define NODES 3
#define BUCKET "tree"
#define CALL_MS 300000
#define SLOW_BLOCKS 200
#define SLOW_BLOCK_BYTES (40 * 1024)
#define SLOW_BYTES_PER_MS 400
#define SETTLE_MS 6000 /* One round of stores takes less time, and all of them much more. */

/* A mount through one node, with one open file. */
struct mounted {
    struct sim_fixture *d;
    struct sim_driver *driver;
    struct client_op *mount;
    struct shoal_fs_handle *handle;
};

static void ignore_progress(void *ctx, struct client_op *op) {
    (void)ctx;
    (void)op;
}

static bool has_ended(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

/* The result has no pointers other than the handle. Its error is ETIMEDOUT if the call does not end. */
static struct shoal_fs_result call(struct mounted *m, struct shoal_fs_call c) {
    (void)sim_driver_client(m->driver);
    c.handle = m->handle;
    struct client_op *op = mount_call(m->mount, &c);
    CHECK(op);
    const struct shoal_fs_result r = fixture_run_until(m->d, CALL_MS, has_ended, op)
                                         ? *mount_result(op)
                                         : (struct shoal_fs_result){.error = ETIMEDOUT};
    client_op_free(op);
    return r;
}

static struct mounted mount_through(struct sim_fixture *d, uint32_t node, bool waits) {
    const struct sim_driver_params p = {.hosts = &node, .host_count = 1, .ready = ignore_progress};
    struct mounted m = {.d = d, .driver = sim_driver_new(d->stage.swarm.sim, &p)};
    m.mount = mount_new(sim_driver_client(m.driver), BUCKET, &(const struct shoal_fs_options){.waits = waits});
    CHECK(m.mount);
    return m;
}

/* Creates the bucket and a file, and returns its inode. */
static uint64_t create_file(struct mounted *m) {
    const struct client_message request = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of(BUCKET), .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS}}};
    struct client_op *op = client_file_request(sim_driver_client(m->driver), NULL, &request, NULL);
    CHECK(op);
    (void)fixture_run_until(m->d, CALL_MS, has_ended, op);
    const struct shoal_fs_result r =
        call(m, (struct shoal_fs_call){.kind = SHOAL_FS_CREATE, .inode = SHOAL_FS_ROOT, .name = "file"});
    script_require(m->d->script, r.error == 0, "a file is created");
    m->handle = r.handle;
    return r.stat.inode;
}

static void open_file(struct mounted *m, uint64_t inode) {
    m->handle = call(m, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .flags = SHOAL_FS_WRITES, .inode = inode}).handle;
}

static int write_byte(struct mounted *m) {
    (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .data = "x", .data_size = 1});
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}).error;
}

static int lock_byte(struct mounted *m, uint64_t offset) {
    const struct shoal_fs_lock lock = {.first = offset, .last = offset, .mode = SHOAL_FS_EXCLUSIVE};
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_LOCK, .lock = lock}).error;
}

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
    const struct client_message quota = {
        .kind = CLIENT_BUCKET_SET,
        .u.bucket = {.bucket = client_text_of(BUCKET), .settings = {.changed_ms = 1, .bytes_max = 1}}};
    struct client_op *op = client_file_request(sim_driver_client(m.driver), NULL, &quota, NULL);
    CHECK(op);
    (void)fixture_run_until(d, CALL_MS, has_ended, op);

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
