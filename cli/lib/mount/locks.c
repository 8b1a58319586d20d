/* File locks, and the lease under which the mount holds them. As in NFS, taking a lock revalidates the file, and any
 * change of a lock first commits its writes. */
#include <stdlib.h>

#include "cli/lib/core/spaces/lease.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"

#define LEASE_IDLE_MS 60000 /* a lease without locks is then left to expire */
#define RENEW_AGAIN_MS 250
#define POLL_LEAST_MS 4 /* a waiter tests the lock again after this time, which doubles */
#define POLL_DOUBLINGS 6
#define READERS_MS 30000         /* for which their locks may refuse a writer */
#define STARVATION_MAX_MS 600000 /* after which a writer that has not tried again counts as gone */

/* ---- the lease ---- */

static bool has_locks(const struct mount *mount) {
    const struct mount_file *file = LIST_FIRST(&mount->files);
    while (file && file->lease == 0) {
        file = LIST_NEXT(file, link);
    }
    return file != NULL;
}

bool lease_reclaim(struct mount *mount, uint64_t lease) {
    if (lease == 0 || lease != mount->lease.id) {
        return false;
    }
    if (!mount->lease.is_lapsed) {
        client_op_free(mount->lease.request);
        mount->lease.request = NULL;
        mount->lease.is_lapsed = true;
        client_op_schedule(&mount->op);
    }
    return true;
}

static bool is_locking(const struct mount_call *call) {
    return call->is_requesting && (call->sent.op == FS_LOCK || call->sent.op == FS_PREEMPT);
}

bool mount_is_locking(const struct mount *mount, const struct mount_file *file) {
    const struct mount_call *call;
    LIST_FOREACH(call, &mount->calls, link) {
        const bool counts = file ? call->file == file : !call->is_unsent;
        if (counts && is_locking(call)) {
            return true;
        }
    }
    return false;
}

static bool has_wide_request(const struct mount *mount) {
    const struct mount_file *file = LIST_FIRST(&mount->files);
    while (file && !(file->wide && file->wide->request)) {
        file = LIST_NEXT(file, link);
    }
    return file != NULL;
}

/* The request must list every locked file, so it waits for the locks that are under way. Returns true at its end. */
static bool reclaim_step(struct mount *mount) {
    const struct fs_response *response = NULL;
    struct mount_file *file;
    if (!mount->lease.request) {
        if (mount_is_locking(mount, NULL) || has_wide_request(mount)) {
            return false;
        }
        const struct fs_request request = {.op = mount->options.is_reader ? FS_READER_RECLAIM : FS_RECLAIM,
                                           .offset = mount->lease.group_id};
        mount->lease.request = mount_request_on_files(mount, request, true);
    }
    if (mount->lease.request && mount->lease.request->status == CLIENT_PENDING) {
        return false;
    }
    if (mount_take_response(mount, mount->lease.request, &response) != 0 || response->refusal != FS_OK) {
        mount_lease_ended(mount, mount->lease.id);
    } else {
        mount->lease.group_id = response->number;
    }
    client_op_free(mount->lease.request);
    mount->lease.request = NULL;
    mount->lease.is_lapsed = false;
    mount_wake(mount);
    LIST_FOREACH(file, &mount->files, link) {
        client_op_schedule(&file->op);
    }
    return true;
}

static void lease_responded(struct mount *mount) {
    const struct fs_response *response = NULL;
    int rc = mount_response(mount, mount->lease.request, &response);

    if (mount->lease.is_wanted) {
        mount->lease.is_wanted = false;
        mount->lease.id = mount->lease.group_id = rc == 0 ? response->number : 0;
        if (mount->lease.id == 0) {
            mount->lease.failures++;
        }
        mount->lease.status = rc;
        mount_wake(mount);
    } else if (rc != 0) {
        mount->lease.due_ms = mount_now_ms(mount) + RENEW_AGAIN_MS;
    } else if (response->refusal != FS_OK) {
        (void)lease_reclaim(mount, mount->lease.id);
    }
    client_op_free(mount->lease.request);
    mount->lease.request = NULL;
}

uint64_t lease_step(struct mount *mount) {
    const uint64_t now = mount_now_ms(mount);
    if (!mount->lease.is_lapsed && mount->lease.request && mount->lease.request->status != CLIENT_PENDING) {
        lease_responded(mount);
    }
    if (mount->lease.is_lapsed && !reclaim_step(mount)) {
        return now + RENEW_AGAIN_MS;
    }
    if (mount->lease.request) {
        return CLIENT_NEVER;
    }
    if (!mount->lease.is_wanted && mount->lease.id == 0) {
        return CLIENT_NEVER;
    }
    if (!mount->lease.is_wanted && now < mount->lease.due_ms) {
        return mount->lease.due_ms;
    }

    if (has_locks(mount)) {
        mount->lease.used_ms = now;
    }
    if (!mount->lease.is_wanted && now > mount->lease.used_ms + LEASE_IDLE_MS) {
        mount->lease.id = 0;
        return CLIENT_NEVER;
    }

    const uint8_t session = mount->options.is_reader ? FS_READER_SESSION : FS_SESSION;
    const struct fs_request request = {.op = mount->lease.is_wanted ? session : FS_RENEW, .lease = mount->lease.id};
    mount->lease.due_ms = client_lease_due_ms(now, FS_LEASE_MS);
    mount->lease.request = mount_request(mount, &mount->op, &request);
    if (!mount->lease.request || mount->lease.request->status != CLIENT_PENDING) {
        lease_responded(mount);
        return mount->lease.due_ms;
    }
    return CLIENT_NEVER;
}

/* Returns true if the mount has a lease. Otherwise it requests one, and the call waits or fails with ENOLCK. */
static bool await_lease(struct mount_call *call) {
    struct mount *mount = call->mount;
    mount->lease.used_ms = mount_now_ms(mount);
    if (mount->lease.is_lapsed) {
        call->waits = true;
        return false;
    }
    if (mount->lease.id != 0) {
        return true;
    }

    /* A call that waits keeps the count of failures plus one in `done`, and ends with the next failure. */
    if (call->done != 0 && call->done != 1 + mount->lease.failures) {
        call->result.status = mount->lease.status;
        call_finish(call, ENOLCK);
        return false;
    }

    if (!mount->lease.is_wanted) {
        client_op_free(mount->lease.request); /* the renewal of a lease that has ended */
        mount->lease.request = NULL;
        mount->lease.is_wanted = true;
        client_op_schedule(&mount->op);
    }
    call->done = 1 + mount->lease.failures;
    call->waits = true;
    return false;
}

/* ---- owners ---- */

static struct lock_owner *owner_find(const struct mount_file *file, uint64_t owner, bool is_flock) {
    struct lock_owner *entry = LIST_FIRST(&file->owners);
    while (entry && (entry->owner != owner || entry->is_flock != is_flock)) {
        entry = LIST_NEXT(entry, link);
    }
    return entry;
}

static bool covers(const struct fs_lock *range, const struct lock_owner *owner) {
    return owner && range->first <= owner->first && range->last >= MIN(owner->last, (uint64_t)INT64_MAX);
}

void owner_unlocked(struct mount_file *file, const struct fs_lock *range) {
    struct lock_owner *owner = owner_find(file, range->owner, range->is_flock);
    if (covers(range, owner)) {
        LIST_REMOVE(owner, link);
        free(owner);
    }
    if (LIST_EMPTY(&file->owners)) {
        file->lease = 0;
        file->last_series = file->series;
        file->series = 0;
    }
}

/* A lock that the mount cannot record could never be released, so it gives up the lease instead. */
static int owner_add(struct mount_call *call, const struct fs_lock *lock) {
    struct mount_file *file = call->file;
    struct lock_owner *owner = owner_find(file, lock->owner, lock->is_flock);

    if (!owner) {
        owner = calloc(1, sizeof(*owner));
        if (!owner) {
            mount_lease_ended(call->mount, lock->lease);
            return ENOLCK;
        }
        LIST_INSERT_HEAD(&file->owners, owner, link);
        owner->first = lock->first;
    }
    owner->first = MIN(owner->first, lock->first);
    owner->last = MAX(owner->last, lock->last);
    owner->owner = lock->owner;
    owner->is_flock = lock->is_flock;
    owner->handle = call->in.handle;
    file->lease = lock->lease;
    file->series++;
    return 0;
}

/* The kernel does not wait for a release, and may give the number of its owner to the next open file. So a file's locks
 * and releases take turns, or the release could end the new lock. Returns false until mount_wake. */
static bool has_turn(struct mount_call *call) {
    const struct mount_call *other;
    LIST_FOREACH(other, &call->mount->calls, link) {
        const bool releases = other->in.kind == SHOAL_FS_RELEASE && other->in.handle->calls == 1;
        const bool locks = other->in.kind == SHOAL_FS_LOCK && is_locking(other);
        const bool conflicts = call->in.kind == SHOAL_FS_LOCK ? releases : locks;
        if (other->file == call->file && conflicts) {
            call->waits = true;
            return false;
        }
    }
    return true;
}

/* ---- the locks of readers ---- */

/* Notes the conflict in the call's response. Returns true if it is with readers, and they have had their time. The
 * slot outlasts the call and the open file, because programs such as SQLite only try their locks. */
static bool is_starved(const struct mount_call *call) {
    struct mount *mount = call->mount;
    const struct fs_lock *held = &call->response->lock;
    if (!fs_is_reader_lease(held->lease) || mount->options.is_reader) {
        return false;
    }
    (void)mount_learn(mount, &call->response->inode, 0);
    struct mount_slot *slot = slot_find(mount, call->in.inode);
    if (!slot) {
        return false;
    }
    const uint64_t now_ms = mount_now_ms(mount);
    if (slot->refused_ms == 0 || now_ms > slot->refused_ms + STARVATION_MAX_MS) {
        slot->refused_ms = now_ms;
        slot->refused_byte = MAX(held->first, call->in.lock.first);
    }
    return now_ms >= slot->refused_ms + READERS_MS;
}

static void end_starvation(const struct mount_call *call, const struct fs_lock *lock) {
    struct mount_slot *slot = slot_find(call->mount, call->in.inode);
    if (slot && lock->mode == FS_EXCLUSIVE && lock->first <= slot->refused_byte && slot->refused_byte <= lock->last) {
        slot->refused_ms = 0;
    }
}

bool call_confirm_locks(struct mount_call *call) {
    struct mount_file *file = call->file;
    if (!call->is_requesting) {
        if (!fs_is_reader_lease(file->lease) || file->inode.content <= file->locked_content) {
            return true;
        }
        call->done = file->inode.content;
    }
    if (!call_get(call, &(const struct fs_request){.op = FS_RENEW, .lease = file->lease})) {
        return false;
    }
    file->locked_content = MAX(file->locked_content, call->done);
    return true;
}

/* ---- locking ---- */

static struct fs_request lock_request(const struct mount_call *call, enum fs_op op, const struct shoal_fs_lock *lock) {
    const uint64_t lease = call->mount->lease.id;
    /* Without a lease, the group could not tell that a test comes from a reader. */
    const bool is_reader_test = op == FS_TEST_LOCK && call->mount->options.is_reader;
    return (struct fs_request){.op = (uint8_t)op,
                               .flags = call->file->is_shared_memory && !is_reader_test ? FS_ONE_MOUNT : 0,
                               .lease = op == FS_TEST_LOCK ? 0 : lease,
                               .inode = call->file->inode.number,
                               .lock = {.mode = (uint8_t)lock->mode,
                                        .is_flock = lock->is_flock != 0,
                                        .lease = lease,
                                        .owner = lock->owner,
                                        .first = lock->first,
                                        .last = lock->last,
                                        .pid = lock->pid}};
}

void test_lock_step(struct mount_call *call) {
    const struct fs_request request = lock_request(call, FS_TEST_LOCK, &call->in.lock);
    if (call_get(call, &request)) {
        const struct fs_lock *lock = &call->response->lock;
        call->result.lock = (struct shoal_fs_lock){.first = lock->first,
                                                   .last = lock->last,
                                                   .pid = lock->lease == call->mount->lease.group_id ? lock->pid : 0,
                                                   .mode = shared_memory_is_foreign(call) ? FS_EXCLUSIVE : lock->mode,
                                                   .is_flock = lock->is_flock};
        call_finish(call, 0);
    }
}

/* Returns true when the range is unlocked, also because the lease has ended. */
static bool unlock(struct mount_call *call, const struct shoal_fs_lock *lock) {
    struct mount_file *file = call->file;
    const struct fs_request request = lock_request(call, FS_LOCK, lock);

    if (!call->is_requesting && !owner_find(file, lock->owner, lock->is_flock)) {
        return true;
    }
    if (!call_sync(call, file)) {
        return false;
    }
    if (!call->is_requesting && file->lease == 0) {
        return true;
    }
    const bool is_last = covers(&request.lock, owner_find(file, lock->owner, lock->is_flock));
    if (is_last && file->is_shared_memory && !call->is_requesting && !shared_memory_may_leave(call)) {
        return false;
    }
    const enum lock_route route = wide_route(call, &request.lock, is_last);
    if (route != LOCK_SENDS) {
        return route == LOCK_IS_RECORDED;
    }
    if (!call_send(call, &request)) {
        return false;
    }
    if (call->response->refusal == FS_LEASE_ENDED) {
        mount_lease_ended(call->mount, call->sent.lease);
    } else if (call->response->refusal != FS_OK && call->response->refusal != FS_NO_INODE) {
        call_finish(call, mount_errno(0, call->response->refusal));
        return false;
    } else {
        owner_unlocked(file, &call->sent.lock);
    }
    return true;
}

static void pause_waiter(struct mount_call *call) {
    call->resume_ms = mount_now_ms(call->mount) + backoff_doubled_ms(POLL_LEAST_MS, call->stage, POLL_DOUBLINGS);
    call->stage++;
    client_op_schedule(&call->op);
}

static void lock_taken(struct mount_call *call, const struct fs_lock *lock) {
    end_starvation(call, lock);
    if (call->file->is_shared_memory && LIST_EMPTY(&call->file->owners)) {
        shared_memory_taken(call->file);
    }
    call_describe(call, &call->file->inode);
    const int error = owner_add(call, lock);
    call_finish(call, error);
}

static bool may_wait(const struct mount_call *call) {
    const bool shares_range = call->in.lock.mode == SHOAL_FS_SHARED && !call->in.lock.is_flock;
    return (call->in.flags & SHOAL_FS_WAIT) && !(shares_range && shared_memory_is_foreign(call));
}

static void lock_responded(struct mount_call *call) {
    const struct fs_response *response = call->response;
    const bool has_ended = response->refusal == FS_LEASE_ENDED || call->sent.lease != call->mount->lease.id;

    if (has_ended) {
        mount_lease_ended(call->mount, call->sent.lease);
        call->done = 0;
        client_op_schedule(&call->op);
    } else if (response->refusal == FS_LOCKED && is_starved(call)) {
        call->preempts = true;
        client_op_schedule(&call->op);
    } else if (response->refusal == FS_LOCKED && may_wait(call)) {
        pause_waiter(call);
    } else if (response->refusal == FS_LOCKED && shared_memory_is_foreign(call)) {
        shared_memory_refuse(call);
    } else if (response->refusal != FS_OK) {
        call_finish(call, mount_errno(0, response->refusal));
    } else {
        (void)mount_learn(call->mount, &response->inode, 0);
        call->file->locked_content = MAX(call->file->locked_content, response->inode.content);
        lock_taken(call, &call->sent.lock);
    }
}

/* As in flock(2), a conversion that must wait first releases the old lock. Two upgrades would otherwise deadlock. */
static bool release_before_wait(struct mount_call *call) {
    const struct shoal_fs_lock all = {.owner = call->in.lock.owner, .last = UINT64_MAX, .is_flock = true};
    const bool is_polling = call->stage > 1 || (call->is_requesting && call->sent.op == FS_TEST_LOCK);
    if (!call->in.lock.is_flock || is_polling) {
        return true;
    }
    const bool was_releasing = call->is_requesting;
    if (!unlock(call, &all)) {
        return false;
    }
    if (was_releasing) {
        mount_wake(call->mount); /* see has_turn */
    }
    return true;
}

/* A waiter polls with queries, and sends the change only when the lock is free. Returns true then. */
static bool wait_for_lock(struct mount_call *call) {
    const struct fs_request request = lock_request(call, FS_TEST_LOCK, &call->in.lock);
    if (call->is_interrupted) {
        call_finish(call, EINTR);
    } else if (mount_now_ms(call->mount) < call->resume_ms) {
        client_op_schedule_at(&call->op, call->resume_ms);
    } else if (call_get(call, &request)) {
        call->resume_ms = 0;
        if (call->response->lock.mode != FS_UNLOCKED && !is_starved(call)) {
            pause_waiter(call);
        }
    }
    return call->resume_ms == 0;
}

/* Returns false while it waits, and after a failure. */
static bool prepare_lock(struct mount_call *call) {
    if (call->in.handle->has_lost_locks) {
        call_finish(call, EIO);
        return false;
    }
    if (!call_sync(call, call->file)) {
        return false;
    }
    if (!has_turn(call)) {
        return false;
    }
    return await_lease(call);
}

void lock_step(struct mount_call *call) {
    shared_memory_note_lock(call->file, &call->in.lock);
    if (call->in.lock.mode == SHOAL_FS_UNLOCKED) {
        if (unlock(call, &call->in.lock)) {
            call_finish(call, call->in.handle->has_lost_locks ? EIO : 0);
        }
        return;
    }

    if (call->resume_ms != 0) {
        if (!release_before_wait(call)) {
            return;
        }
        if (!wait_for_lock(call)) {
            return;
        }
    }
    if (!call->is_requesting) {
        if (!prepare_lock(call)) {
            return;
        }
    }

    const struct fs_request request = lock_request(call, call->preempts ? FS_PREEMPT : FS_LOCK, &call->in.lock);
    const enum lock_route route = wide_route(call, &request.lock, false);
    if (route == LOCK_IS_RECORDED) {
        lock_taken(call, &request.lock);
    } else if (route == LOCK_SENDS && call_send(call, &request)) {
        mount_wake(call->mount);
        lock_responded(call);
    }
}

/* ---- closing ---- */

void close_step(struct mount_call *call) {
    enum { UNLOCKING, SYNCING };
    const struct shoal_fs_lock all = {.owner = call->in.lock.owner, .last = UINT64_MAX};
    call->in.handle->was_closed = true;
    if (call->stage == UNLOCKING) {
        if (!unlock(call, &all)) {
            return;
        }
    }
    call->stage = SYNCING;
    if (call->in.handle->writes) {
        fsync_step(call);
    } else {
        call_finish(call, 0);
    }
}

static const struct lock_owner *owner_of_handle(const struct shoal_fs_handle *handle) {
    const struct lock_owner *owner = LIST_FIRST(&handle->file->owners);
    while (owner && owner->handle != handle) {
        owner = LIST_NEXT(owner, link);
    }
    return owner;
}

/* Commits the handle's writes and releases its locks. Returns false while it waits, and after a failure. */
static bool prepare_release(struct mount_call *call) {
    const struct shoal_fs_handle *handle = call->in.handle;
    if (handle->writes) {
        if (!call_sync(call, handle->file)) {
            return false;
        }
    }
    if (!call->is_requesting) {
        if (!has_turn(call)) {
            return false;
        }
    }

    for (;;) {
        if (!call->is_requesting) {
            const struct lock_owner *owner = owner_of_handle(handle);
            if (!owner) {
                return true;
            }
            call->in.lock =
                (struct shoal_fs_lock){.owner = owner->owner, .last = UINT64_MAX, .is_flock = owner->is_flock};
        }
        if (!unlock(call, &call->in.lock)) {
            return false;
        }
    }
}

/* Locks of flock(2) and of an open file description end here, and no call names their owner. If they cannot be
 * released, the handle stays. */
void release_step(struct mount_call *call) {
    struct shoal_fs_handle *handle = call->in.handle;
    struct mount_file *file = handle->file;
    call->waits = handle->calls > 1;
    if (call->waits) {
        return;
    }

    if (file) {
        if (!prepare_release(call)) {
            return;
        }
    }
    const int error = handle->error;
    if (file && error != 0) {
        call->mount->incomplete[file->inode.number % MOUNT_SLOTS] =
            (struct incomplete_file){.number = file->inode.number, .content = file->inode.content, .error = error};
    }
    call->result.status = handle->status;
    call->in.handle = NULL;
    handle_free(handle);
    if (file) {
        file_put(file);
    }
    call_finish(call, error);
}
