/* Situations in which a mount could lose or hide data without an error. */
#include "cli/lib/core/link/call.h"
#include "simnet/scenarios/mounted_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"

static const struct shoal_fs_call read_call = {.kind = SHOAL_FS_READ, .length = 1};

static void count_drop(void *drops, uint64_t inode) {
    (void)inode;
    ++*(uint32_t *)drops;
}

static struct mounted mount_with_pages(struct sim_fixture *d, uint32_t node, uint32_t *drops) {
    return mount_with(d, node, (struct shoal_fs_options){.drop_pages = count_drop, .context = drops});
}

/* Leaves the mount with pages of its file, and with a lease on it. */
static void read_pages(struct mounted *m, uint32_t *drops) {
    for (int round = 0; round < 3; round++) {
        (void)call(m, read_call);
        fixture_run_for(m->d, FS_POLL_MS);
    }
    *drops = 0;
}

void scenario_mount_open_pages(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    uint32_t drops = 0;
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_with_pages(d, 2, &drops);
    const uint64_t inode = call(&a, on_name(SHOAL_FS_LOOKUP, "file")).stat.inode;
    open_file(&a, inode);
    open_file(&b, inode);
    (void)write_byte(&a);
    read_pages(&b, &drops);
    (void)write_byte(&a);
    script_expect(s, drops == 1, "a commit returns while another kernel has old pages");

    read_pages(&b, &drops);
    (void)write_byte(&b);
    fixture_run_for(d, 3 * FS_ORPHAN_MS);
    script_expect(s, drops == 0, "a mount drops pages that no other has changed");
    (void)write_byte(&a);
    script_expect(s, drops == 1, "an idle mount returns the lease of an open file");

    read_pages(&b, &drops);
    suspend(&b, 2 * FS_TERM_MS);
    (void)write_byte(&a);
    fixture_run_for(d, 3 * FS_TERM_MS);
    script_expect(s, drops == 1, "a mount keeps its pages after it has missed a recall");

    fixture_run_for(d, 6 * FS_LEASE_MS);
    read_pages(&b, &drops);
    suspend(&b, 2 * FS_TERM_MS);
    fixture_run_for(d, 3 * FS_TERM_MS);
    script_expect(s, drops == 0, "the end of a term drops the pages of an unchanged file");
    fixture_end(d);
}

/* Returns the same mount, with a handle of this file. */
static struct mounted open_named(struct mounted m, const char *name) {
    struct shoal_fs_call create = on_name(SHOAL_FS_CREATE, name);
    create.flags = SHOAL_FS_OR_OPEN;
    create.to.mode |= 0600;
    m.handle = NULL;
    m.handle = call(&m, create).handle;
    script_require(m.d->script, m.handle != NULL, "a file is opened");
    return m;
}

static struct shoal_fs_call sharing(enum shoal_fs_kind kind, uint32_t flags) {
    return (struct shoal_fs_call){.kind = kind, .flags = flags, .lock = {.owner = 1, .mode = SHOAL_FS_SHARED}};
}

void scenario_mount_shared_memory(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const struct shoal_fs_call share = sharing(SHOAL_FS_LOCK, 0);
    uint32_t drops = 0;
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_with_pages(d, 2, &drops);
    (void)call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    struct mounted a_log = open_named(a, "db-wal"), b_log = open_named(b, "db-wal");
    script_expect(s, call(&a_log, share).error == 0 && call(&b_log, share).error == 0, "mounts cannot share a lock");

    struct mounted a_lock = open_named(a, "db-lock"), b_lock = open_named(b, "db-lock");
    script_expect(s, lock_byte(&a_lock, 1) == 0 && lock_byte(&b_lock, 2) == 0, "mounts cannot share a lock file");
    a_lock = open_named(a, "lmdb-lock");
    b_lock = open_named(b, "lmdb-lock");
    script_expect(s, call(&a_lock, share).error == 0 && call(&b_lock, share).error == EAGAIN,
                  "two mounts share an LMDB database without a directory");

    a = open_named(a, "db-shm");
    b = open_named(b, "db-shm");
    script_expect(s, call(&a, share).error == 0 && lock_byte(&a, 1) == 0, "two owners cannot share one mount's memory");
    script_expect(s, call(&b, share).error == EAGAIN && lock_byte(&b, 2) == EAGAIN, "two mounts share memory");
    script_expect(s, call(&b, sharing(SHOAL_FS_LOCK, SHOAL_FS_WAIT)).error == EBUSY, "LMDB waits for stale memory");
    script_expect(s, call(&b, sharing(SHOAL_FS_TEST_LOCK, 0)).lock.mode == SHOAL_FS_EXCLUSIVE,
                  "SQLite takes the memory of another mount for its own");

    (void)call(&a_log, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .data = "row", .data_size = 3});
    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE});
    script_expect(s, call(&b, share).error == 0, "the second mount does not get its turn");
    script_expect(s, drops > 0, "the second mount keeps old pages of the log");
    script_expect(s, call(&b_log, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR}).stat.size == 3,
                  "the turn of the second mount begins before the log of the first is committed");
    fixture_end(d);
}

static struct shoal_fs_call writing(uint64_t offset, size_t size) {
    static const uint8_t zeros[FS_BLOCK];
    return (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .offset = offset, .data = zeros, .data_size = size};
}

void scenario_mount_space(struct script *s) {
    enum { QUOTA = 100000 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    struct mounted m = a;
    open_file(&m, call(&a, on_name(SHOAL_FS_LOOKUP, "file")).stat.inode);
    script_expect(s, call_cached(&m, writing(0, QUOTA / 10)) == 0, "a write waits although there is ample space");
    (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE});

    set_bucket(&a, (struct bucket_settings){.changed_ms = 1, .bytes_max = QUOTA});
    m = open_named(a, "large");
    script_expect(s, call(&m, writing(0, QUOTA)).error == EDQUOT, "only a close reports a full quota");
    m = open_named(a, "sparse");
    script_require(s, write_byte(&m) == 0, "a commit succeeds again");
    script_expect(s, call(&m, writing(QUOTA, 1)).error == EDQUOT, "only a close reports the zeros before a write");
    m = open_named(a, "record");
    script_require(s, write_byte(&m) == 0, "a commit succeeds again");
    struct shoal_fs_call fragment = writing(1, QUOTA);
    fragment.flags = SHOAL_FS_APPEND | SHOAL_FS_FRAGMENT;
    script_expect(s, call(&m, fragment).error == EDQUOT, "only a close reports a record that ends with a page");
    m = open_named(a, "small");
    script_require(s, write_byte(&m) == 0, "a commit succeeds again");
    script_expect(s, call_cached(&m, writing(0, 1)) == 0, "a write waits although it surely fits into the quota");

    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE}); /* Its polls would renew the report. */
    struct mounted filler = open_named(b, "filler");
    script_require(s, call(&filler, writing(0, QUOTA * 89 / 100)).error == 0, "another mount fills the quota");
    fixture_run_for(d, 2 * FS_POLL_MS);
    script_expect(s, call(&m, writing(1, QUOTA / 20)).error == EDQUOT, "a mount relies on an old report of space");
    fixture_end(d);
}

static void set_quota(struct mounted *m, uint64_t changed_ms, uint64_t bytes) {
    set_bucket(m, (struct bucket_settings){.changed_ms = changed_ms, .bytes_max = bytes});
}

void scenario_mount_space_after_pause(struct script *s) {
    enum { QUOTA = 256 * FS_BLOCK, SMALL_QUOTA = 100000, BRIEF_MS = 10000, LONG_MS = 200000 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true);
    struct mounted m = open_named(a, "log");
    fixture_run_for(d, LONG_MS);
    script_expect(s, call_cached(&m, writing(0, 1)) == 0, "a write to an open file waits after the polls have ended");

    set_quota(&a, 1, QUOTA);
    script_require(s, write_byte(&m) == 0, "a file is written");
    fixture_run_for(d, BRIEF_MS);
    script_expect(s, call_cached(&m, writing(0, 1)) == 0, "a write waits although the mount polls");

    /* The quota falls after the leader has read the report for a poll. */
    for (uint64_t round = 1; round <= 3; round++) {
        set_quota(&a, 2 * round, QUOTA);
        fixture_run_for(d, 2 * FS_POLL_MS + round * FS_POLL_MS / 3);
        set_quota(&a, 2 * round + 1, SMALL_QUOTA);
        script_require(s, write_byte(&m) == 0, "a file is written");
        fixture_run_for(d, FS_POLL_MS - 100);
        script_expect(s, call(&m, writing(0, SMALL_QUOTA + 1)).error == EDQUOT, "an older report replaces a newer one");
        (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC});
        script_require(s, write_byte(&m) == 0, "a commit succeeds again");
    }
    fixture_end(d);
}

static bool root_is(struct mounted *m, uint32_t mode, uint32_t uid) {
    const struct shoal_fs_stat root = call(m, on_name(SHOAL_FS_GETATTR, NULL)).stat;
    return root.mode == (FS_DIRECTORY | mode) && root.uid == uid;
}

static void check_root(struct script *s, uint32_t protocol_cap) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .protocol_cap = protocol_cap});
    struct mounted a = mount_with(d, 1, (struct shoal_fs_options){.root_mode = 0700, .root_uid = 7});
    struct mounted b = mount_with(d, 2, (struct shoal_fs_options){.root_mode = 0750, .root_uid = 8});
    struct shoal_fs_call chmod = {.kind = SHOAL_FS_SETATTR, .inode = FS_ROOT, .parts = SHOAL_FS_MODE, .to.mode = 01777};
    change_bucket(&a, BUCKET, BUCKET_CREATE);
    script_expect(s, root_is(&a, 0700, 7), "an empty root is open to all users");
    (void)make_directory(&a, FS_ROOT, "first");
    if (protocol_cap != 0) {
        script_expect(s, root_is(&a, 01777, 0), "the root of an existing file system changes");
    } else {
        script_expect(s, root_is(&a, 0700, 7) && root_is(&b, 0750, 8), "the first name opens the root to all users");
        (void)call(&a, chmod);
        script_expect(s, root_is(&a, 01777, 7) && root_is(&b, 01777, 7), "a root does not keep what a client has set");
    }
    fixture_end(d);
}

void scenario_mount_unset_root(struct script *s) {
    check_root(s, PROTOCOL_OLDEST);
    check_root(s, 0);
}

static void write_blocks(struct mounted *m, uint64_t first, uint64_t count) {
    uint8_t *bytes = fixture_alloc(m->d, FS_BLOCK);
    for (uint64_t i = first; i < first + count; i++) {
        content_fill(i + 1, 0, bytes, FS_BLOCK);
        (void)call(m, (struct shoal_fs_call){
                          .kind = SHOAL_FS_WRITE, .offset = i * FS_BLOCK, .data = bytes, .data_size = FS_BLOCK});
    }
}

static size_t count_references(struct sim_fixture *d) {
    fixture_run_for(d, 5 * FS_POLL_MS);
    return fixture_rows(d, 1, DISK_META, TABLE_REFS);
}

static struct fs_response exchange(struct mounted *m, enum client_kind kind, struct fs_request request) {
    const struct client_message message = {.kind = kind, .u.fs = {client_text_of(BUCKET), request}}, *reply = NULL;
    const struct client_call_params params = {
        .request = &message, .verb = "bucket", .body_bytes = kind == CLIENT_FS_CHANGE ? &request.data : NULL};
    struct client_op *op = client_call(sim_driver_client(m->driver), NULL, &params);
    (void)fixture_run_until(m->d, CALL_MS, has_ended, op);
    const bool has_reply = client_call_next(op, &reply, NULL) == 0;
    script_require(m->d->script, has_reply, "a node responds");
    return has_reply ? reply->u.fs_response : (struct fs_response){0};
}

/* A mount does that after a commit whose outcome it does not know. */
static void discard_first_block(struct mounted *m, uint64_t inode) {
    const struct fs_response row =
        exchange(m, CLIENT_FS_QUERY, (struct fs_request){.op = FS_BLOCK_ROW, .inode = inode});
    struct fs_block block = {0};
    struct buf extents;
    (void)schema_decode(&fs_block_schema, row.data.bytes, row.data.size, &block);
    buf_init(&extents, FS_DATA_MAX);
    schema_encode(&fs_extent_schema, &(const struct fs_extent){.chunk = block.chunk}, &extents);
    (void)exchange(m, CLIENT_FS_CHANGE, (struct fs_request){.op = FS_DISCARD, .data = {extents.bytes, extents.size}});
    buf_release(&extents);
}

/* Changes report no space in a swarm of the previous version, so a mount without polls buffers more than fits. */
static void overfill_swarm(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = NODES, .bits = 1, .near = true, .small_disks = NODES, .protocol_cap = PROTOCOL_OLDEST});
    struct mounted m = mount_through(d, 1, true);
    (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    (void)create_file(&m);
    const size_t references = count_references(d);
    write_blocks(&m, 0, 30);
    script_require(s, call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}).error == ENOSPC, "the swarm is full");
    script_expect(s, count_references(d) == references, "the chunks of a failed write keep a swarm full");
    write_blocks(&m, 30, 4);
    script_expect(s, call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}).error == 0, "the space does not return");
    fixture_end(d);
}

void scenario_mount_discard(struct script *s) {
    const struct shoal_fs_call sync = {.kind = SHOAL_FS_FSYNC};
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted m = mount_through(d, 1, false);
    const uint64_t inode = create_file(&m);
    write_blocks(&m, 0, 1);
    script_require(s, call(&m, sync).error == 0, "a block is committed");
    const size_t references = count_references(d);
    write_blocks(&m, 1, 3);
    set_bucket(&m, (struct bucket_settings){.changed_ms = 1, .bytes_max = FS_BLOCK});
    script_require(s, call(&m, sync).error == EDQUOT, "a commit is refused");
    script_expect(s, count_references(d) == references, "the chunks of a refused commit stay");
    discard_first_block(&m, inode);
    script_expect(s, count_references(d) == references, "a chunk is discarded although a block has it");
    fixture_end(d);
    overfill_swarm(s);
}
