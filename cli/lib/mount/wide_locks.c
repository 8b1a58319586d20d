/* SQLite changes its locks nine times in a transaction. After such a series, the mount locks the whole file for the
 * next one, and only records the calls. The group delays conflicting requests until it has the true ranges.
 *
 *   none ──FS_LOCK──▶ wide, shared ──FS_LOCK──▶ wide, exclusive ──FS_NARROW──▶ none
 *
 * FS_NARROW follows the last unlock, a refusal, a call of another owner, the recall of the file's read lease, or
 * WIDE_MS. */
#include "cli/lib/mount/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define SERIES_MIN 2   /* locks; a shorter series would save no request */
#define WIDE_MS 1000   /* in case no recall arrives */
#define PAUSE_MS 10000 /* without wide locks, after one that has met a rival */
#define LAPSED_MS 250

static struct fs_lock whole_file(const struct wide_lock *wide, uint8_t mode) {
    return (struct fs_lock){.mode = mode, .lease = wide->lease, .owner = wide->owner, .last = UINT64_MAX};
}

static void give_way(struct wide_lock *wide) {
    wide->until_ms = 0;
    wide->paused_until_ms = mount_now_ms(wide->file->mount) + PAUSE_MS;
    client_op_schedule(&wide->op);
}

static void send_change(struct wide_lock *wide, uint8_t mode) {
    CHECK(!wide->request);
    const bool narrows = mode == FS_UNLOCKED;
    struct buf calls;
    buf_init(&calls, FS_DATA_MAX);
    for (uint32_t i = 0; narrows && i < wide->count; i++) {
        schema_encode(&fs_lock_schema, &wide->calls[i], &calls);
    }
    const struct fs_request request = {.op = narrows ? FS_NARROW : FS_LOCK,
                                       .lease = wide->lease,
                                       .inode = wide->file->inode.number,
                                       .lock = whole_file(wide, mode),
                                       .data = fs_bytes_of(&calls)};
    wide->sent_mode = mode;
    if (!calls.error) {
        wide->request = mount_request(wide->file->mount, &wide->op, &request);
    }
    buf_release(&calls);
    if (!wide->request) {
        give_way(wide);
        mount_lease_ended(wide->file->mount, wide->lease);
    }
    client_op_schedule(&wide->op);
}

static void widening_ended(struct wide_lock *wide, int status, const struct fs_response *response) {
    struct mount *mount = wide->file->mount;
    if (status != 0 || response->refusal != FS_OK) {
        give_way(wide);
        return;
    }
    if (wide->mode == FS_UNLOCKED) {
        const uint64_t now = mount_now_ms(mount);
        wide->until_ms = now < wide->paused_until_ms ? 0 : now + WIDE_MS; /* A recall may overtake the response. */
    }
    wide->mode = wide->sent_mode;
    wide->file->lease = wide->lease;
    (void)mount_learn(mount, &response->inode, 0);
}

/* A wide lock that stayed would block its rivals for good, so a failure ends the lease. */
static void narrowing_ended(struct wide_lock *wide, int status, const struct fs_response *response) {
    struct mount *mount = wide->file->mount;
    if (status == 0 && response->refusal == FS_LEASE_ENDED && lease_reclaim(mount, wide->lease)) {
        return;
    }
    if (status != 0 || response->refusal != FS_OK) {
        mount_lease_ended(mount, wide->lease);
        return;
    }
    wide->mode = FS_UNLOCKED;
    if (wide->count == 0) {
        const struct fs_lock all = whole_file(wide, FS_UNLOCKED);
        owner_unlocked(wide->file, &all);
    }
}

static void change_ended(struct wide_lock *wide) {
    struct mount *mount = wide->file->mount;
    const struct fs_response *response = NULL;
    const int rc = mount_response(mount, wide->request, &response);
    if (client_is_node_failure(rc) || wide->lease != mount->lease.id) {
        give_way(wide);
        mount_lease_ended(mount, wide->lease);
    } else if (wide->sent_mode == FS_UNLOCKED) {
        narrowing_ended(wide, rc, response);
    } else {
        widening_ended(wide, rc, response);
    }
    client_op_free(wide->request);
    wide->request = NULL;
}

static void wide_step(struct client_op *op) {
    struct wide_lock *wide = (struct wide_lock *)op;
    struct mount *mount = wide->file->mount;
    if (wide->request && wide->request->status == CLIENT_PENDING) {
        return;
    }
    if (wide->request) {
        change_ended(wide);
    }
    if (wide->mode != FS_UNLOCKED && mount->lease.is_lapsed) {
        client_op_schedule_at(op, mount_now_ms(mount) + LAPSED_MS);
        return;
    }
    if (wide->mode == FS_UNLOCKED) {
        mount_wake(mount);
        return;
    }
    if (mount_now_ms(mount) < wide->until_ms) {
        mount_wake(mount);
        client_op_schedule_at(op, wide->until_ms);
        return;
    }
    send_change(wide, FS_UNLOCKED);
}

/* A read lease shows that the swarm knows wide locks, and a rival recalls it. */
static bool may_widen(const struct mount_file *file, const struct fs_lock *lock) {
    if (lock->mode == FS_UNLOCKED || lock->is_flock || file->is_shared_memory || file->last_series < SERIES_MIN) {
        return false;
    }
    if (fs_is_reader_lease(lock->lease)) {
        return false; /* A writer could not preempt it. */
    }
    if (file->wide && mount_now_ms(file->mount) < file->wide->paused_until_ms) {
        return false;
    }
    return LIST_EMPTY(&file->owners) && !mount_is_locking(file->mount, file) &&
           slot_current(file->mount, file->inode.number);
}

/* Returns false if memory runs out. */
static bool begin_series(struct mount_file *file, const struct fs_lock *lock) {
    static const struct client_op_type type = {.step = wide_step};
    if (!file->wide) {
        file->wide = client_op_new(file->op.client, &file->op, &type, sizeof(*file->wide));
    }
    if (!file->wide) {
        return false;
    }
    file->wide->file = file;
    file->wide->owner = lock->owner;
    file->wide->lease = lock->lease;
    file->wide->count = 0;
    return true;
}

static uint8_t wide_mode_of(const struct fs_lock *lock) {
    return lock->mode == FS_EXCLUSIVE ? FS_WIDE_EXCLUSIVE : FS_WIDE_SHARED;
}

static void widen(struct mount_call *call, const struct fs_lock *lock) {
    struct wide_lock *wide = call->file->wide;
    const uint8_t mode = wide_mode_of(lock);
    call->has_sent_wide = true;
    send_change(wide, MAX(mode, wide->mode));
}

/* Returns false if the call must wait. Taking a lock revalidates the file, by its read lease or by a request. */
static bool record(struct mount_call *call, const struct fs_lock *lock, bool is_last) {
    struct wide_lock *wide = call->file->wide;
    const bool is_current = call->has_sent_wide || slot_current(call->mount, call->file->inode.number);
    if (mount_now_ms(call->mount) >= wide->until_ms) {
        return false;
    }
    if (lock->is_flock || lock->owner != wide->owner || lock->first > lock->last || wide->count == FS_NARROW_MAX) {
        give_way(wide);
        return false;
    }
    if (is_last) {
        wide->until_ms = wide->count = 0;
        client_op_schedule(&wide->op);
        return false;
    }
    if (lock->mode != FS_UNLOCKED && (wide->mode < wide_mode_of(lock) || !is_current)) {
        widen(call, lock);
        return false;
    }
    wide->calls[wide->count++] = *lock;
    return true;
}

static enum lock_route route(struct mount_call *call, const struct fs_lock *lock, bool is_last) {
    const struct wide_lock *wide = call->file->wide;
    if (wide && wide->request) {
        return LOCK_WAITS;
    }
    if (wide && wide->mode != FS_UNLOCKED) {
        return record(call, lock, is_last) ? LOCK_IS_RECORDED : LOCK_WAITS;
    }
    if (call->has_sent_wide || !may_widen(call->file, lock) || !begin_series(call->file, lock)) {
        return LOCK_SENDS;
    }
    widen(call, lock);
    return LOCK_WAITS;
}

enum lock_route wide_route(struct mount_call *call, const struct fs_lock *lock, bool is_last) {
    if (call->is_requesting) {
        return LOCK_SENDS;
    }
    const enum lock_route result = route(call, lock, is_last);
    call->waits = result == LOCK_WAITS;
    return result;
}

void wide_recall(struct mount_file *file) {
    if (file && file->wide) {
        give_way(file->wide);
    }
}
