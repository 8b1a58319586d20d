/* Programs that write, read and lock the files that are never removed; see mounts.h. */
#include <string.h>

#include "cli/lib/core/files/keyring.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/base/buf.h"
#include "simnet/swarm/mounts.h"

#define PAGE_BYTES (MOUNT_PAGE_CELLS * MOUNT_CELL_STRIDE)
#define LAPSE_CHANCE (PRNG_MILLION / 16)
#define LAPSE_US (16 * SIM_SECOND)  /* A pause that outlasts a lease. */
#define STARVE_US (35 * SIM_SECOND) /* A writer ends the lock of a reader before that. */
#define BEAT_US SIM_SECOND          /* Editors sync at its multiples, so that their commits race. */
#define LINGER_US SIM_SECOND        /* The most that a program keeps a file open after its work. */
#define SNAPSHOT_READS 3
#define SNAPSHOT_PAUSE_US (3 * SIM_SECOND)

/* ---- reading and writing through the kernel's caches ------------------------------------------------------------- */

static uint64_t offset_of(const struct program *p, uint32_t cell) {
    const uint32_t start = p->s.file == MOUNT_SHARED ? p->mounts->page_start : 0;
    return (uint64_t)p->s.page * SHOAL_FS_BLOCK + start + (uint64_t)cell * MOUNT_CELL_STRIDE;
}

static void open_file(struct program *p, uint32_t next_step, uint32_t flags) {
    program_call(p, next_step,
                 (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .flags = flags, .inode = p->mounts->files[p->s.file]},
                 0);
}

/* A long read loads the whole block. */
static void ask_page(struct program *p, uint32_t next_step) {
    const uint64_t length = prng_chance(&p->task.prng, PRNG_MILLION / 4) ? 2 * MOUNT_PART : PAGE_BYTES;
    program_call(p, next_step,
                 (struct shoal_fs_call){.kind = SHOAL_FS_READ, .offset = offset_of(p, 0), .length = length}, 0);
}

static void take_page(struct program *p, const struct shoal_fs_result *r) {
    for (size_t i = 0; i < MOUNT_PAGE_CELLS; i++) {
        const bool exists = i * MOUNT_CELL_STRIDE + sizeof(uint64_t) <= r->data_size;
        p->s.seen[i] = exists ? get_u64((const uint8_t *)r->data + i * MOUNT_CELL_STRIDE) : 0;
    }
}

/* Returns true when p->s.size and p->s.seen are those of the file and its page. Otherwise it makes a call, and must get
 * the result. */
static bool read_page(struct program *p, const struct shoal_fs_result *r, uint32_t step) {
    struct kernel_file *f = &p->kernel->files[p->s.file];
    const uint64_t now_us = task_now_us(&p->task);
    const bool may_cache = p->s.version == f->version;
    if (p->s.call.kind == SHOAL_FS_READ) {
        take_page(p, r);
        if (may_cache) {
            memcpy(f->pages[p->s.page], p->s.seen, sizeof(p->s.seen));
            f->has_page[p->s.page] = true;
        }
        return true;
    }
    if (p->s.call.kind != SHOAL_FS_GETATTR && now_us >= f->size_until_us) {
        program_call(p, step, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR}, 0);
        return false;
    }
    p->s.size = p->s.call.kind == SHOAL_FS_GETATTR ? r->stat.size : f->size;
    if (p->s.call.kind == SHOAL_FS_GETATTR && may_cache) {
        f->size = r->stat.size;
        f->size_until_us = now_us + r->stat.valid_ms * SIM_MS;
    }
    if (!f->has_page[p->s.page] && offset_of(p, 0) < p->s.size) {
        ask_page(p, step);
        return false;
    }
    for (uint32_t i = 0; i < MOUNT_PAGE_CELLS; i++) {
        p->s.seen[i] = offset_of(p, i) < p->s.size ? f->pages[p->s.page][i] : 0;
    }
    return true;
}

static void write_cell(struct program *p, uint32_t next_step, uint32_t cell, uint64_t value) {
    put_u64(p->s.content, value);
    program_call(
        p, next_step,
        (struct shoal_fs_call){
            .kind = SHOAL_FS_WRITE, .offset = offset_of(p, cell), .data = p->s.content, .data_size = sizeof(value)},
        0);
}

/* Applies the session's last call, a write or a change of the size, to the caches. */
static void cache_change(struct program *p) {
    struct kernel_file *f = &p->kernel->files[p->s.file];
    const struct shoal_fs_call *c = &p->s.call;
    const uint64_t end = c->offset + c->data_size + c->length;
    f->version++;
    f->size = c->kind == SHOAL_FS_SETATTR ? c->to.size : end > f->size ? end : f->size;
    if (c->kind == SHOAL_FS_WRITE) {
        f->pages[p->s.page][(c->offset - offset_of(p, 0)) / MOUNT_CELL_STRIDE] = get_u64(c->data);
    }
}

static void judge_page(struct program *p) {
    struct cells *cells = &p->mounts->cells;
    for (uint32_t i = 0; i < MOUNT_PAGE_CELLS; i++) {
        const char *violation =
            cells_read(cells, p->s.page * MOUNT_PAGE_CELLS + i, p->s.seen[i], p->s.as_of_us, task_now_us(&p->task));
        program_judge(p, violation);
        p->s.has_missed |=
            !violation && p->s.written[i] != 0 && !cells_may_follow(cells, p->s.seen[i], p->s.written[i]);
    }
}

/* ---- editing the shared file ------------------------------------------------------------------------------------- */

enum { EDIT_OPENED = 1, EDIT_ALLOCATED, EDIT_WRITTEN, EDIT_READ, EDIT_SYNCED };

static void editor_next(struct program *p, const struct shoal_fs_result *r) {
    if (p->s.round < p->s.count) {
        const uint32_t i = (p->s.first + p->s.round++) % MOUNT_PAGE_CELLS;
        p->s.written[i] = cells_write(&p->mounts->cells, p->s.page * MOUNT_PAGE_CELLS + i, 0, task_now_us(&p->task));
        write_cell(p, EDIT_WRITTEN, i, p->s.written[i]);
    } else if (read_page(p, r, EDIT_READ)) {
        judge_page(p);
        p->due_us = (task_now_us(&p->task) / BEAT_US + 1) * BEAT_US;
        program_call(p, EDIT_SYNCED, (struct shoal_fs_call){.kind = p->s.first % 2 ? SHOAL_FS_FSYNC : SHOAL_FS_CLOSE},
                     0);
    }
}

static void editor_run(struct program *p, const struct shoal_fs_result *r) {
    static const uint32_t counts[] = {0, 0, 1, 3, 12, 20, 34};
    struct prng *prng = &p->task.prng;
    if (p->s.step == 0) {
        p->s.page = (uint32_t)prng_below(prng, MOUNT_PAGES);
        p->s.first = (uint32_t)prng_below(prng, MOUNT_PAGE_CELLS);
        p->s.count = counts[prng_below(prng, COUNT_OF(counts))];
        p->s.as_of_us = p->s.start_us;
        open_file(p, EDIT_OPENED, p->s.count > 0 ? SHOAL_FS_WRITES : 0);
    } else if (p->s.step == EDIT_SYNCED) {
        p->due_us = task_now_us(&p->task) + prng_below(prng, LINGER_US);
        program_judge(p, p->s.has_missed ? "a read lacks an earlier write of its own handle" : NULL);
        for (uint32_t i = 0; i < MOUNT_PAGE_CELLS; i++) {
            if (p->s.written[i] != 0) {
                cells_acknowledge(&p->mounts->cells, p->s.written[i], task_now_us(&p->task));
            }
        }
    } else if (p->s.step == EDIT_OPENED && p->s.count == 1 && r->stat.size > 0) {
        program_call(p, EDIT_ALLOCATED, (struct shoal_fs_call){.kind = SHOAL_FS_ALLOCATE, .length = r->stat.size}, 0);
    } else {
        if (p->s.step == EDIT_WRITTEN || p->s.step == EDIT_ALLOCATED) {
            cache_change(p);
        }
        editor_next(p, r);
    }
}

const struct program_type editor_type = {.run = editor_run, .idle_us = 200 * SIM_MS, .opens_shared = true};

/* ---- changing a value under a lock ------------------------------------------------------------------------------- */

enum { HOLD_OPENED = 1, HOLD_LOCKED, HOLD_READ, HOLD_WRITTEN, HOLD_CHANGED, HOLD_SYNCED, HOLD_UNLOCKED };

static void set_lock(struct program *p, uint32_t next_step, enum shoal_fs_lock_mode mode) {
    const bool waits = p->s.is_last || prng_chance(&p->task.prng, PRNG_MILLION / 2);
    program_call(
        p, next_step,
        (struct shoal_fs_call){.kind = SHOAL_FS_LOCK,
                               .flags = waits ? SHOAL_FS_WAIT : 0,
                               .lock = {.owner = p->task.number,
                                        .last = mode == SHOAL_FS_UNLOCKED || p->mounts->uses_flock ? INT64_MAX : 0,
                                        .mode = (uint16_t)mode,
                                        .is_flock = p->mounts->uses_flock}},
        waits ? 0 : EAGAIN);
}

/* A series of locks makes the mount widen the next ones. No other session locks their bytes, so none may be refused. */
static void lock_series(struct program *p) {
    static const uint16_t modes[] = {SHOAL_FS_SHARED, SHOAL_FS_EXCLUSIVE, SHOAL_FS_UNLOCKED, SHOAL_FS_SHARED};
    if (p->s.round == p->s.count) {
        set_lock(p, HOLD_LOCKED, SHOAL_FS_EXCLUSIVE);
        return;
    }
    const uint64_t byte = ++p->mounts->names;
    struct shoal_fs_lock lock = {.owner = p->task.number, .first = byte, .last = byte, .mode = modes[p->s.round++]};
    if (lock.mode == SHOAL_FS_UNLOCKED) {
        lock.first = 0;
    }
    program_call(p, HOLD_OPENED, (struct shoal_fs_call){.kind = SHOAL_FS_LOCK, .lock = lock}, 0);
}

static void holder_read(struct program *p) {
    struct cells *cells = &p->mounts->cells;
    const bool is_size = p->s.file == MOUNT_LOCKED_SIZE;
    const uint32_t cell = is_size ? CELL_SIZE : CELL_LOCKED;
    const uint64_t now_us = task_now_us(&p->task);
    const uint64_t value = !is_size ? p->s.seen[0] : p->s.size > sizeof(uint64_t) ? p->s.size : 0;
    const char *violation = cells_read(cells, cell, value, p->s.as_of_us, now_us);
    program_judge(p, violation);
    if (!violation) {
        p->s.number = cells_write(cells, cell, value, now_us);
        write_cell(p, is_size ? HOLD_WRITTEN : HOLD_CHANGED, 0, p->s.number);
    }
}

static void holder_change(struct program *p) {
    cache_change(p);
    if (p->s.step == HOLD_WRITTEN) {
        program_call(p, HOLD_CHANGED,
                     (struct shoal_fs_call){.kind = SHOAL_FS_SETATTR, .parts = SHOAL_FS_SIZE, .to.size = p->s.number},
                     0);
    } else if (prng_chance(&p->task.prng, PRNG_MILLION / 2)) {
        set_lock(p, HOLD_UNLOCKED, SHOAL_FS_UNLOCKED);
    } else {
        program_call(p, HOLD_SYNCED, (struct shoal_fs_call){.kind = SHOAL_FS_CLOSE, .lock.owner = p->task.number}, 0);
    }
}

static void lock_holder_run(struct program *p, const struct shoal_fs_result *r) {
    struct cells *cells = &p->mounts->cells;
    switch (p->s.step) {
    case 0:
        p->s.file = prng_chance(&p->task.prng, PRNG_MILLION / 2) ? MOUNT_LOCKED_CELL : MOUNT_LOCKED_SIZE;
        if (!p->mounts->uses_flock && prng_chance(&p->task.prng, PRNG_MILLION / 2)) {
            p->s.count = 3 + (uint32_t)prng_below(&p->task.prng, 2);
        }
        open_file(p, HOLD_OPENED, SHOAL_FS_WRITES);
        break;
    case HOLD_OPENED:
        lock_series(p);
        break;
    case HOLD_LOCKED:
    case HOLD_READ:
        p->s.as_of_us = p->s.step == HOLD_LOCKED ? p->s.call_us : p->s.as_of_us;
        if (r->error == 0 && read_page(p, r, HOLD_READ)) {
            holder_read(p);
            if (prng_chance(&p->task.prng, LAPSE_CHANCE)) {
                task_suspend(&p->task, LAPSE_US);
            }
        }
        break;
    case HOLD_WRITTEN:
    case HOLD_CHANGED:
        holder_change(p);
        if (p->s.step == HOLD_SYNCED || p->s.step == HOLD_UNLOCKED) {
            program_judge(p, p->s.file == MOUNT_LOCKED_SIZE ? cells_chain(cells, CELL_SIZE, p->s.number) : NULL);
        }
        break;
    case HOLD_UNLOCKED:
        p->due_us = task_now_us(&p->task) + prng_below(&p->task.prng, LINGER_US);
        program_call(p, HOLD_SYNCED, (struct shoal_fs_call){.kind = SHOAL_FS_FSYNC}, 0);
        break;
    default:
        cells_acknowledge(cells, p->s.number, task_now_us(&p->task));
        program_judge(p, cells_chain(cells, p->s.file == MOUNT_LOCKED_SIZE ? CELL_SIZE : CELL_LOCKED, p->s.number));
        p->mounts->group.completed++;
    }
}

const struct program_type lock_holder_type = {
    .run = lock_holder_run, .idle_us = SIM_SECOND, .loses_locks = true, .opens_shared = true};

/* ---- reading that value twice, under the lock of a read-only mount ----------------------------------------------- */

enum { SHARE_OPENED = 1, SHARE_LOCKED, SHARE_REFRESHED, SHARE_READ };

static void lock_reader_read(struct program *p, const struct shoal_fs_result *r) {
    take_page(p, r);
    if (p->s.round++ > 0) {
        program_judge(p, p->s.seen[0] != p->s.number ? "a value changes under the lock of a reader" : NULL);
        return;
    }
    p->s.number = p->s.seen[0];
    program_judge(p, cells_read(&p->mounts->cells, CELL_LOCKED, p->s.number, p->s.as_of_us, task_now_us(&p->task)));
    const bool starves = !p->s.is_last && prng_chance(&p->task.prng, LAPSE_CHANCE);
    p->due_us = task_now_us(&p->task) + (starves ? STARVE_US : prng_below(&p->task.prng, LINGER_US));
    program_call(p, SHARE_REFRESHED, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR}, 0);
}

static void lock_reader_run(struct program *p, const struct shoal_fs_result *r) {
    switch (p->s.step) {
    case 0:
        p->s.file = MOUNT_LOCKED_CELL;
        p->s.mount = mount_new(p->s.mount->client, MOUNTS_BUCKET,
                               &(const struct shoal_fs_options){.waits = true, .is_reader = true});
        CHECK(p->s.mount);
        open_file(p, SHARE_OPENED, 0);
        break;
    case SHARE_OPENED:
        set_lock(p, SHARE_LOCKED, SHOAL_FS_SHARED);
        break;
    case SHARE_LOCKED:
    case SHARE_REFRESHED:
        p->s.as_of_us = p->s.call_us;
        if (r->error == 0) {
            ask_page(p, SHARE_READ);
        }
        break;
    default:
        lock_reader_read(p, r);
    }
}

const struct program_type lock_reader_type = {.run = lock_reader_run, .idle_us = 4 * SIM_SECOND, .loses_locks = true};

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

enum { SNAP_TAKEN = 1, SNAP_OPENED, SNAP_READ, SNAP_RELEASED, SNAP_LISTING, SNAP_LISTED, SNAP_COMPARED };

static void hash_number(struct program *p, uint64_t number) {
    p->s.hash = prng_mix(p->s.hash ^ number);
}

static void hash_entries(struct program *p, const struct shoal_fs_result *r) {
    for (const struct shoal_fs_entry *e = r->entries; e < r->entries + r->number; e++) {
        hash_number(p, e->stat.inode);
        hash_number(p, strlen(e->name));
    }
}

/* The mount has closed the file, so each round reads from the swarm again. */
static void snapshot_compare(struct program *p) {
    if (p->s.round++ > 0 && p->s.hash != p->s.number) {
        program_judge(p, "a snapshot has changed");
    }
    p->s.number = p->s.hash;
    p->s.hash = 0;
    p->due_us = task_now_us(&p->task) + prng_below(&p->task.prng, SNAPSHOT_PAUSE_US);
    if (p->s.round < SNAPSHOT_READS) {
        open_file(p, SNAP_OPENED, 0);
    } else {
        client_op_free(p->s.mount);
        p->s.mount = p->kernel->mount;
        program_call(p, 0, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOT_REMOVE, .name = p->s.name}, 0);
    }
}

static void snapshotter_run(struct program *p, const struct shoal_fs_result *r) {
    switch (p->s.step) {
    case 0:
        p->s.page = (uint32_t)prng_below(&p->task.prng, MOUNT_PAGES);
        p->s.as_of_us = p->s.start_us;
        program_call(p, SNAP_TAKEN, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOT, .name = program_new_name(p)}, 0);
        break;
    case SNAP_TAKEN:
        p->s.mount = mount_new(p->s.mount->client, MOUNTS_BUCKET,
                               &(const struct shoal_fs_options){.snapshot = r->number, .waits = true});
        CHECK(p->s.mount);
        open_file(p, SNAP_OPENED, 0);
        break;
    case SNAP_OPENED:
        hash_number(p, r->stat.size);
        ask_page(p, SNAP_READ);
        break;
    case SNAP_READ:
        take_page(p, r);
        judge_page(p);
        for (uint32_t i = 0; i < MOUNT_PAGE_CELLS; i++) {
            hash_number(p, p->s.seen[i]);
        }
        program_call(p, SNAP_RELEASED, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE}, 0);
        break;
    case SNAP_RELEASED:
        program_call(p, SNAP_LISTING,
                     (struct shoal_fs_call){.kind = SHOAL_FS_OPENDIR, .inode = p->mounts->directories[0]}, 0);
        break;
    case SNAP_LISTING:
        program_call(p, SNAP_LISTED, (struct shoal_fs_call){.kind = SHOAL_FS_READDIR, .length = FS_PAGE_MAX}, 0);
        break;
    case SNAP_LISTED:
        hash_entries(p, r);
        program_call(p, SNAP_COMPARED, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE}, 0);
        break;
    default:
        snapshot_compare(p);
    }
}

const struct program_type snapshotter_type = {.run = snapshotter_run, .idle_us = 4 * SIM_SECOND};
