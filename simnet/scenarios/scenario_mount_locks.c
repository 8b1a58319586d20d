/* The locks of mounts that are not plain: wide ones, and those of readers. */
#include "simnet/scenarios/mounted_internal.h"
#include "simnet/scenarios/scenarios.h"

/* ---- wide locks -------------------------------------------------------------------------------------------------- */

static struct shoal_fs_call on_range(enum shoal_fs_lock_mode mode, uint64_t first, uint64_t last) {
    return (struct shoal_fs_call){.kind = SHOAL_FS_LOCK,
                                  .lock = {.first = first, .last = last, .mode = (uint16_t)mode}};
}

static void unlock_all(struct mounted *m) {
    script_expect(m->d->script, call(m, on_range(SHOAL_FS_UNLOCKED, 0, INT64_MAX)).error == 0, "an unlock fails");
}

/* Leaves the bytes 0 and 2 locked, under a wide lock. */
static void lock_widely(struct mounted *m, enum shoal_fs_lock_mode mode) {
    for (int round = 0; round < 2; round++) { /* After a pause, the first call only registers a new holder. */
        fixture_run_for(m->d, FS_LEASE_MS);
        (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR});
    }
    (void)call(m, on_range(mode, 0, 0));
    (void)call(m, on_range(mode, 2, 2));
    unlock_all(m);
    (void)call(m, on_range(mode, 0, 1));
    script_expect(m->d->script, call_cached(m, on_range(mode, 2, 2)) == 0, "a lock of a series needs a request");
    script_expect(m->d->script, call_cached(m, on_range(SHOAL_FS_UNLOCKED, 1, 1)) == 0, "an unlock needs a request");
}

static void expect_free_byte(struct mounted *holder, struct mounted *rival, enum shoal_fs_kind kind) {
    struct shoal_fs_call c = on_range(SHOAL_FS_EXCLUSIVE, 1, 1);
    struct script *s = rival->d->script;
    c.kind = kind;
    lock_widely(holder, SHOAL_FS_EXCLUSIVE);
    const struct client_op *op = start_call(rival, c);
    script_expect(s, fixture_run_until(rival->d, FS_POLL_MS * 3 / 4, has_ended, op), "a rival recalls no wide lock");
    const struct shoal_fs_result *r = mount_result(op);
    script_expect(s, r->error == 0 && r->lock.mode == SHOAL_FS_UNLOCKED, "a wide lock refuses a free byte");
}

void scenario_mount_wide_lock(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted a = mount_through(d, 1, true), b = mount_through(d, 2, true);
    open_file(&b, create_file(&a));
    expect_free_byte(&a, &b, SHOAL_FS_TEST_LOCK);
    expect_free_byte(&a, &b, SHOAL_FS_LOCK);
    script_expect(s, lock_byte(&b, 2) == EAGAIN, "narrowing loses a lock");
    unlock_all(&b);

    lock_widely(&a, SHOAL_FS_SHARED);
    script_expect(s, call(&b, on_range(SHOAL_FS_SHARED, 2, 2)).error == 0, "a shared lock excludes another");
    script_expect(s, lock_byte(&a, 2) == EAGAIN, "a wide shared lock grants an exclusive one");
    unlock_all(&b);

    lock_widely(&a, SHOAL_FS_EXCLUSIVE);
    struct shoal_fs_call rival = on_range(SHOAL_FS_SHARED, 2, 2);
    rival.lock.owner = 1;
    script_expect(s, call(&a, rival).error == EAGAIN, "two owners share a wide lock");

    lock_widely(&a, SHOAL_FS_SHARED);
    (void)write_byte(&b);
    script_expect(s, call(&a, on_range(SHOAL_FS_SHARED, 3, 3)).stat.size == 1, "a lock does not refresh its file");

    lock_widely(&a, SHOAL_FS_EXCLUSIVE);
    suspend(&a, 3 * FS_LEASE_MS);
    script_expect(s, write_byte(&a) == 0, "a pause loses a wide lock without a rival");
    script_expect(s, lock_byte(&b, 2) == EAGAIN, "a reclaimed wide lock does not hold");

    lock_widely(&a, SHOAL_FS_EXCLUSIVE);
    suspend(&a, 3 * FS_LEASE_MS);
    script_expect(s, lock_byte(&b, 2) == 0, "a wide lock outlasts its lease");
    script_expect(s, write_byte(&a) == EIO, "a write under a lost wide lock succeeds");
    fixture_end(d);
}

/* ---- the locks of readers ---------------------------------------------------------------------------------------- */

#define READERS_MS 30000

static struct mounted open_as_reader(struct sim_fixture *d, uint32_t node, uint64_t inode) {
    struct mounted m = mount_with(d, node, (struct shoal_fs_options){.is_reader = true});
    m.handle = call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .inode = inode}).handle;
    return m;
}

static int read_afresh(struct mounted *m) {
    (void)call(m, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR});
    return call(m, (struct shoal_fs_call){.kind = SHOAL_FS_READ, .length = 1}).error;
}

/* Like SQLite, the writer takes another lock at each try. The reader takes its lock anew in between, and briefly
 * holds the other one. */
static uint64_t try_until_granted_ms(struct mounted *writer, struct mounted *reader) {
    const uint64_t since_ms = now_ms(writer->d);
    while (lock_byte(writer, 5) == 0 && lock_byte(writer, 0) == EAGAIN && now_ms(writer->d) < since_ms + CALL_MS) {
        unlock_all(writer);
        unlock_all(reader);
        (void)call(reader, on_range(SHOAL_FS_SHARED, 0, 0));
        (void)call(reader, on_range(SHOAL_FS_SHARED, 5, 5));
        (void)lock_byte(writer, 5);
        (void)call(reader, on_range(SHOAL_FS_UNLOCKED, 5, 5));
        fixture_run_for(writer->d, FS_POLL_MS);
    }
    return now_ms(writer->d) - since_ms;
}

void scenario_mount_reader_locks(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const struct shoal_fs_call share = on_range(SHOAL_FS_SHARED, 0, 0);
    struct shoal_fs_call exclude = on_range(SHOAL_FS_EXCLUSIVE, 0, 0);
    struct mounted writer = mount_through(d, 1, true);
    const uint64_t inode = create_file(&writer);
    struct mounted reader = open_as_reader(d, 2, inode), other = open_as_reader(d, 3, inode);
    script_require(s, lock_byte(&writer, 0) == 0, "a writer locks");
    script_expect(s, call(&reader, share).error == EAGAIN, "a reader ignores the lock of a writer");
    unlock_all(&writer);
    script_expect(s, call(&other, exclude).error == 0 && call(&reader, share).error == 0, "a reader excludes another");
    exclude.lock.owner = 1;
    script_expect(s, call(&other, exclude).error == EAGAIN, "an exclusive lock does not hold on its own machine");
    script_expect(s, write_byte(&writer) == 0 && read_afresh(&reader) == 0, "a write without a lock fails a reader");

    script_expect(s, lock_byte(&writer, 0) == EAGAIN, "a writer ignores the lock of a reader");
    fixture_run_for(d, 21 * READERS_MS);
    uint64_t waited_ms = try_until_granted_ms(&writer, &reader);
    script_expect(s, waited_ms >= READERS_MS && waited_ms < 2 * READERS_MS, "readers have %" PRIu64 " ms", waited_ms);
    script_expect(s, write_byte(&writer) == 0 && read_afresh(&reader) == EIO, "a reader reads beyond its lock");
    unlock_all(&writer);

    reader = open_as_reader(d, 2, inode);
    script_require(s, call(&reader, share).error == 0, "the reader locks again");
    const uint64_t since_ms = now_ms(d);
    exclude.flags = SHOAL_FS_WAIT;
    script_expect(s, call(&writer, exclude).error == 0, "a reader blocks a waiting writer for good");
    script_expect(s, now_ms(d) - since_ms >= READERS_MS, "an earlier wait shortens the time of a reader");
    fixture_end(d);
}
