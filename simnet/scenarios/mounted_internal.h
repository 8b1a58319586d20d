/* Calls on a mount (cli/lib/mount), for the scenarios. */
#ifndef SHOAL_SIM_MOUNTED_INTERNAL_H
#define SHOAL_SIM_MOUNTED_INTERNAL_H

#include <errno.h>
#include <inttypes.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/mount/mount.h"
#include "crypto/check.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/world/driver.h"

#define NODES 3
#define BUCKET "tree"
#define CALL_MS 300000

/* A mount through one node, with one open file. */
struct mounted {
    struct sim_fixture *d;
    struct sim_driver *driver;
    struct client_op *mount;
    struct shoal_fs_handle *handle;
};

static inline void ignore_progress(void *ctx, struct client_op *op) {
    (void)ctx;
    (void)op;
}

static inline bool has_ended(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

static inline struct client_op *start_call(struct mounted *m, struct shoal_fs_call c) {
    (void)sim_driver_client(m->driver);
    c.handle = m->handle;
    struct client_op *op = mount_call(m->mount, &c);
    CHECK(op);
    return op;
}

/* The result has no pointers other than the handle. Its error is ETIMEDOUT if the call does not end. */
static inline struct shoal_fs_result call(struct mounted *m, struct shoal_fs_call c) {
    struct client_op *op = start_call(m, c);
    const struct shoal_fs_result r = fixture_run_until(m->d, CALL_MS, has_ended, op)
                                         ? *mount_result(op)
                                         : (struct shoal_fs_result){.error = ETIMEDOUT};
    client_op_free(op);
    return r;
}

static inline struct mounted mount_bucket(struct sim_fixture *d, struct sim_driver *driver, const char *bucket,
                                          bool waits) {
    struct mounted m = {.d = d, .driver = driver};
    m.mount =
        mount_new(sim_driver_client(driver), bucket, &(const struct shoal_fs_options){.waits = waits, .caches = true});
    CHECK(m.mount);
    return m;
}

static inline struct mounted mount_with(struct sim_fixture *d, uint32_t node, struct shoal_fs_options options) {
    const struct sim_driver_params p = {.hosts = &node, .host_count = 1, .ready = ignore_progress};
    struct mounted m = {.d = d, .driver = sim_driver_new(d->stage.swarm.sim, &p)};
    options.waits = options.caches = true;
    m.mount = mount_new(sim_driver_client(m.driver), BUCKET, &options);
    CHECK(m.mount);
    return m;
}

static inline struct mounted mount_through(struct sim_fixture *d, uint32_t node, bool waits) {
    const struct sim_driver_params p = {.hosts = &node, .host_count = 1, .ready = ignore_progress};
    return mount_bucket(d, sim_driver_new(d->stage.swarm.sim, &p), BUCKET, waits);
}

static inline void change_bucket(struct mounted *m, const char *bucket, enum bucket_action action) {
    struct client_message request = {.kind = CLIENT_BUCKET_CHANGE,
                                     .u.bucket = {.bucket = client_text_of(bucket), .change.action = (uint8_t)action}};
    if (action == BUCKET_CREATE) {
        request.u.bucket.change.kind.layout = LAYOUT_FS;
    }
    struct client_op *op = client_file_request(sim_driver_client(m->driver), NULL, &request, NULL);
    CHECK(op);
    (void)fixture_run_until(m->d, CALL_MS, has_ended, op);
}

static inline void set_bucket(struct mounted *m, struct bucket_settings settings) {
    const struct client_message request = {.kind = CLIENT_BUCKET_SET,
                                           .u.bucket = {.bucket = client_text_of(BUCKET), .settings = settings}};
    struct client_op *op = client_file_request(sim_driver_client(m->driver), NULL, &request, NULL);
    CHECK(op);
    (void)fixture_run_until(m->d, CALL_MS, has_ended, op);
}

/* Creates the bucket and a file, and returns its inode. */
static inline uint64_t create_file(struct mounted *m) {
    change_bucket(m, BUCKET, BUCKET_CREATE);
    const struct shoal_fs_result r =
        call(m, (struct shoal_fs_call){.kind = SHOAL_FS_CREATE, .inode = SHOAL_FS_ROOT, .name = "file"});
    script_require(m->d->script, r.error == 0, "a file is created");
    m->handle = r.handle;
    return r.stat.inode;
}

static inline void open_file(struct mounted *m, uint64_t inode) {
    m->handle = call(m, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .flags = SHOAL_FS_WRITES, .inode = inode}).handle;
}

static inline int write_byte(struct mounted *m) {
    (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .data = "x", .data_size = 1});
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}).error;
}

static inline int lock_byte(struct mounted *m, uint64_t offset) {
    const struct shoal_fs_lock lock = {.first = offset, .last = offset, .mode = SHOAL_FS_EXCLUSIVE};
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_LOCK, .lock = lock}).error;
}

static inline struct shoal_fs_call on_name(enum shoal_fs_kind kind, const char *name) {
    return (struct shoal_fs_call){.kind = kind, .inode = SHOAL_FS_ROOT, .name = name, .to.mode = FS_FILE};
}

/* Returns the error of a call that needs no request, and otherwise EINPROGRESS. */
static inline int call_cached(struct mounted *m, struct shoal_fs_call c) {
    struct client_op *op = start_call(m, c);
    const int error = has_ended(op) ? mount_result(op)->error : EINPROGRESS;
    client_op_free(op);
    return error;
}

static inline void suspend(struct mounted *m, uint64_t ms) {
    sim_driver_suspend(m->driver, sim_now_us(m->d->stage.swarm.sim) + ms * SIM_MS);
}

/* Creates the bucket, and returns the group of its tree. */
static inline uint32_t create_tree(struct sim_fixture *d) {
    struct mounted m = mount_through(d, 1, true);
    (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    (void)create_file(&m);
    sim_driver_free(m.driver);
    fixture_run_for(d, 2 * FS_LEASE_MS); /* A new swarm moves its leaders, which recalls all leases. */
    return fixture_group(d, BUCKET "/(blocks)");
}

static inline uint64_t now_ms(const struct sim_fixture *d) {
    return sim_now_us(d->stage.swarm.sim) / SIM_MS;
}

static inline uint64_t make_directory(struct mounted *m, uint64_t parent, const char *name) {
    const struct shoal_fs_result r =
        call(m, (struct shoal_fs_call){.kind = SHOAL_FS_MAKE, .inode = parent, .name = name, .to.mode = FS_DIRECTORY});
    script_require(m->d->script, r.error == 0, "a directory is created");
    return r.stat.inode;
}

static inline struct shoal_fs_call renaming(uint64_t from, const char *name, uint64_t to, const char *to_name) {
    return (struct shoal_fs_call){
        .kind = SHOAL_FS_RENAME, .inode = from, .name = name, .to_inode = to, .to_name = to_name};
}

/* Repeats the call until the mount has a term, and caches its result. */
static inline void cache_result(struct mounted *m, struct shoal_fs_call c) {
    for (int round = 0; round < 3; round++) {
        fixture_run_for(m->d, FS_POLL_MS);
        (void)call(m, c);
    }
    script_expect(m->d->script, call_cached(m, c) != EINPROGRESS, "call %" PRIu32 " is not cached", c.kind);
}

#endif
