/* Situations of appends from several mounts that the workload of swarm/appenders.c seldom reaches. */
#include <string.h>

#include "crypto/minmax.h"
#include "simnet/scenarios/mounted_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"

#define LARGE_SIZE 300000
#define SLOW_SIZE (16 * FS_BLOCK)
#define SLOW_BYTES_PER_MS 400
#define SETTLE_MS 6000
#define RIVAL_RECORDS_MAX 2000

static const struct shoal_fs_call sync_call = {.kind = SHOAL_FS_FSYNC};

static struct shoal_fs_call appending(const void *bytes, size_t size, uint32_t flags) {
    return (struct shoal_fs_call){
        .kind = SHOAL_FS_WRITE, .flags = SHOAL_FS_APPEND | flags, .data = bytes, .data_size = size, .thread = 1};
}

static int append_text(struct mounted *m, const char *text, uint32_t flags) {
    return call(m, appending(text, strlen(text), flags)).error;
}

static uint64_t size_of(struct mounted *m) {
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR}).stat.size;
}

static bool reads(struct mounted *m, uint64_t offset, const void *bytes, size_t size) {
    struct client_op *op =
        start_call(m, (struct shoal_fs_call){.kind = SHOAL_FS_READ, .offset = offset, .length = size});
    const bool has_size = fixture_run_until(m->d, CALL_MS, has_ended, op) && mount_result(op)->data_size == size;
    const bool is_equal = has_size && memcmp(mount_result(op)->data, bytes, size) == 0;
    client_op_free(op);
    return is_equal;
}

static bool ends_with(struct mounted *m, const char *text) {
    return reads(m, size_of(m) - strlen(text), text, strlen(text));
}

static void check_fragments(struct mounted *a, struct mounted *b) {
    struct script *s = a->d->script;
    (void)append_text(a, "first ", SHOAL_FS_FRAGMENT);
    struct client_op *close = start_call(a, (struct shoal_fs_call){.kind = SHOAL_FS_CLOSE, .thread = 2});
    fixture_run_for(a->d, 100);
    (void)append_text(b, "between;", SHOAL_FS_DURABLE);
    (void)append_text(a, "second;", SHOAL_FS_DURABLE);
    script_expect(s, ends_with(b, "between;first second;"), "the close of another thread splits a record");
    client_op_free(close);

    (void)append_text(a, "alone;", SHOAL_FS_FRAGMENT);
    (void)call(a, (struct shoal_fs_call){.kind = SHOAL_FS_CLOSE, .thread = 2});
    script_expect(s, ends_with(b, "alone;"), "a record that only seems to be a fragment is not committed");
}

/* A learns of B's record and loads the block, while its own commit is under way. */
static void read_during_commit(struct mounted *a, struct mounted *b) {
    (void)size_of(a);
    (void)append_text(a, "a4;", 0);
    (void)append_text(b, "b4;", SHOAL_FS_DURABLE);
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_hang_one(a->d, node, DISK_LOG, 100);
    }
    const struct client_op *sync = start_call(a, sync_call);
    (void)size_of(a);
    script_require(a->d->script, reads(a, 0, "A", 1) && !has_ended(sync), "a read overtakes a commit");
    (void)fixture_run_until(a->d, CALL_MS, has_ended, sync);
    script_expect(a->d->script, ends_with(a, "b4;a4;"), "a cached block gets an append at its old place");
}

static int overwrite_at_once(struct mounted *m, uint64_t offset, const char *text) {
    return call_cached(
        m, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .offset = offset, .data = text, .data_size = strlen(text)});
}

/* A appends and updates a header, while B sets the size of the file. Returns with A's writes committed. */
static void append_with_header(struct mounted *a, struct mounted *b, const char *name, uint64_t size) {
    struct script *s = a->d->script;
    a->handle = b->handle = NULL;
    const struct shoal_fs_result created = call(a, on_name(SHOAL_FS_CREATE, name));
    a->handle = created.handle;
    open_file(b, created.stat.inode);
    (void)append_text(a, "0....;", SHOAL_FS_DURABLE);
    (void)append_text(a, "a1;", 0);
    script_expect(s, overwrite_at_once(a, 0, "1") == 0, "an overwrite waits for the commit of an append");
    script_expect(s, call_cached(a, appending("a2;", 3, 0)) == 0, "an append waits for the commit of an overwrite");
    script_expect(s, overwrite_at_once(a, 2, "234:") == 0, "a second overwrite waits");
    (void)call(b, (struct shoal_fs_call){
                      .kind = SHOAL_FS_SETATTR, .inode = created.stat.inode, .parts = SHOAL_FS_SIZE, .to.size = size});
    script_expect(s, call(a, sync_call).error == 0 && size_of(b) == size + 6, "a header changes the size of appends");
}

static void check_headers(struct mounted *a, struct mounted *b) {
    struct script *s = a->d->script;
    append_with_header(a, b, "same", 6);
    script_expect(s, ends_with(b, "1.234:a1;a2;"), "a header is lost among appends");
    append_with_header(a, b, "longer", FS_BLOCK - 2);
    script_expect(s, reads(b, 0, "1.234:\0", 7) && ends_with(b, "a1;a2;"), "a header moves with the appends");
    append_with_header(a, b, "shorter", 3);
    script_expect(s, ends_with(b, "1.2a1;a2;"), "a header tears the appends after a truncation");

    append_with_header(a, b, "inside", 6);
    (void)append_text(a, "a3;", 0);
    (void)append_text(b, "b1;", SHOAL_FS_DURABLE);
    (void)call(a, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .offset = 12, .data = "B", .data_size = 1});
    (void)call(a, sync_call);
    script_expect(s, ends_with(b, "a2;B1;a3;"), "a write at the guessed place of an append moves with it");
}

static void check_unfinished_upgrade(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .protocol_cap = PROTOCOL_OLDEST});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    const uint64_t inode = create_file(&a);
    (void)append_text(&a, "a1;", SHOAL_FS_DURABLE);
    open_file(&b, inode);
    (void)append_text(&b, "b1;", SHOAL_FS_DURABLE);
    script_expect(s, ends_with(&a, "a1;b1;"), "a swarm of the previous version loses appends that follow each other");
    (void)append_text(&a, "a2;", 0);
    (void)append_text(&b, "b2;", SHOAL_FS_DURABLE);
    (void)call(&a, sync_call);
    script_expect(s, ends_with(&b, "b1;a2;"), "a node moves an append before all replicas would");
    fixture_end(d);
}

void scenario_mount_appends(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    const uint64_t inode = create_file(&a);
    open_file(&b, inode);
    (void)append_text(&a, "a0;", SHOAL_FS_DURABLE);
    script_require(s, ends_with(&a, "a0;") && ends_with(&b, "a0;"), "both mounts have the block");
    (void)append_text(&a, "a1;", 0);
    (void)append_text(&b, "b1;", SHOAL_FS_DURABLE);
    sim_driver_cut(a.driver, PRNG_MILLION, 1);
    script_expect(s, call(&a, sync_call).error == 0, "an append fails after a lost response");
    script_expect(s, ends_with(&a, "a0;b1;a1;"), "an append is lost, repeated or cached at its old place");

    (void)append_text(&a, "a2;", 0);
    (void)append_text(&b, "b2;", SHOAL_FS_DURABLE);
    script_expect(s, reads(&a, strlen("a0;b1;a1;"), "b2;a2;", strlen("b2;a2;")), "a follower misses a record");

    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .data = "A", .data_size = 1});
    (void)append_text(&a, "a3;", 0);
    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_WRITE, .offset = 1, .data = "!", .data_size = 1});
    (void)append_text(&b, "b3;", SHOAL_FS_DURABLE);
    (void)call(&a, sync_call);
    script_expect(s, size_of(&b) == strlen("A!;b1;a1;b2;a2;a3;b3;") && reads(&b, 0, "A!;", 3),
                  "a write at an offset moves with the appends");
    check_fragments(&a, &b);
    read_during_commit(&a, &b);

    (void)append_text(&a, "across;", 0);
    (void)call(&b, (struct shoal_fs_call){
                       .kind = SHOAL_FS_SETATTR, .inode = inode, .parts = SHOAL_FS_SIZE, .to.size = FS_BLOCK - 3});
    (void)call(&a, sync_call);
    script_expect(s, size_of(&b) == FS_BLOCK + 4 && ends_with(&b, "across;"),
                  "the end of a block tears a moved append");
    check_headers(&a, &b);
    fixture_end(d);
    check_unfinished_upgrade(s);
}

/* Returns the number of one-byte records that the mount commits until the other call ends. */
static uint32_t append_beside(struct mounted *m, const struct client_op *other, uint64_t pause_ms) {
    uint32_t count = 0;
    for (; !has_ended(other) && count < RIVAL_RECORDS_MAX; count++) {
        script_expect(m->d->script, append_text(m, ".", SHOAL_FS_DURABLE) == 0, "a small append fails");
        fixture_run_for(m->d, pause_ms);
    }
    return count;
}

static bool has_record(struct mounted *m, const uint8_t *record, size_t size) {
    uint64_t offset = 0;
    (void)size_of(m);
    while (reads(m, offset, ".", 1)) {
        offset++;
    }
    return reads(m, offset, record, size);
}

static uint8_t *new_record(struct sim_fixture *d, size_t size) {
    uint8_t *record = fixture_alloc(d, size);
    content_fill(1, 0, record, size);
    return record;
}

/* Appends small records until one has to wait, and returns its call. */
static struct client_op *find_blocked_append(struct mounted *m) {
    for (int i = 0; i < RIVAL_RECORDS_MAX; i++) {
        struct client_op *op = start_call(m, appending(".", 1, SHOAL_FS_DURABLE));
        if (!fixture_run_until(m->d, 100, has_ended, op)) {
            return op;
        }
        client_op_free(op);
    }
    return NULL;
}

static void limit_uplink(struct sim_fixture *d, uint32_t node, uint32_t bytes_per_ms) {
    for (uint32_t to = 1; to <= NODES; to++) {
        struct sim_link link;
        sim_link_get(d->stage.swarm.sim, node, to, &link);
        link.bytes_per_ms = bytes_per_ms;
        if (to != node) {
            sim_link_set(d->stage.swarm.sim, node, to, &link);
        }
    }
}

void scenario_mount_append_lock(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const uint32_t leader = fixture_leader(d, create_tree(d)), far = fixture_other(d, leader, 0);
    struct mounted a = mount_through(d, far, true), b = mount_through(d, leader, true);
    const uint64_t inode = call(&a, on_name(SHOAL_FS_LOOKUP, "file")).stat.inode;
    uint8_t *record = new_record(d, LARGE_SIZE);
    (void)call(&a, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    open_file(&a, inode);
    open_file(&b, inode);
    script_require(s, lock_byte(&b, 0) == 0, "a program locks the file");
    struct client_op *large = start_call(&a, appending(record, LARGE_SIZE, SHOAL_FS_DURABLE));
    const uint32_t count = append_beside(&b, large, 0);
    script_expect(s, has_ended(large) && mount_result(large)->error == 0, "a large append starves");
    script_expect(s, size_of(&b) == LARGE_SIZE + count && has_record(&b, record, LARGE_SIZE), "a moved record is torn");
    const uint64_t since_ms = now_ms(d);
    (void)append_text(&b, ".", SHOAL_FS_DURABLE);
    script_expect(s, now_ms(d) - since_ms < FS_LEASE_MS / 4, "the append lock outlasts its batch");

    limit_uplink(d, far, 2 * SLOW_BYTES_PER_MS);
    content_fill(2, 0, record, LARGE_SIZE);
    large = start_call(&a, appending(record, LARGE_SIZE, SHOAL_FS_DURABLE));
    struct client_op *blocked = find_blocked_append(&b);
    script_require(s, blocked && !has_ended(large), "a mount has the append lock");
    sim_driver_free(a.driver);
    limit_uplink(d, far, 0);
    script_expect(s, blocked && fixture_run_until(d, 3 * FS_LEASE_MS, has_ended, blocked),
                  "the append lock outlasts its mount");
    fixture_end(d);
}

/* The batch takes several commits, because storing all of its chunks outlasts their references. */
void scenario_mount_slow_append(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .settle_ms = SETTLE_MS});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    uint8_t *record = new_record(d, SLOW_SIZE);
    open_file(&b, create_file(&a));
    struct client_op *slow = start_call(&a, appending(record, SLOW_SIZE, SHOAL_FS_DURABLE));
    limit_uplink(d, 1, SLOW_BYTES_PER_MS);
    uint64_t size = 0;
    for (int i = 0; i < RIVAL_RECORDS_MAX && size == 0; i++) {
        fixture_run_for(d, 100);
        size = size_of(&b);
    }
    script_require(s, size > 0 && size < SLOW_SIZE, "a part of the record is committed");
    (void)append_text(&b, ".", SHOAL_FS_DURABLE);
    script_expect(s, fixture_run_until(d, CALL_MS, has_ended, slow) && mount_result(slow)->error == 0,
                  "a slow append fails beside another");
    limit_uplink(d, 1, 0);
    script_expect(s, has_record(&b, record, SLOW_SIZE) && ends_with(&b, "."), "a record comes between two commits");
    fixture_end(d);
}
