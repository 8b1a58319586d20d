/* The lock under which a batch of appends can be stored and committed before another mount moves the end. The group
 * grants it in the order of the requests. It has its own lease, and only ends starvation: if a request for it fails,
 * the batch continues without it.
 *
 *   FS_APPEND_LOCK ──▶ FS_FIRST_APPENDER until it is the first ──▶ the commit ──▶ FS_APPEND_UNLOCK */
#include "cli/lib/core/spaces/lease.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"

#define POLL_LEAST_MS 2 /* it doubles */
#define POLL_DOUBLINGS 4
#define RENEW_AGAIN_MS 250

enum append_lock_state { APPEND_LOCK_AWAITED, APPEND_LOCK_HELD, APPEND_LOCK_FAILED };

struct append_lock {
    struct client_op op;
    struct mount_file *file;
    enum append_lock_state state;
    uint64_t lease; /* 0 until the group has responded */
    struct client_op *request;
    enum fs_op sent_op;
    uint32_t polls;
    uint64_t poll_ms, renewal_ms;
};

static void end_wait(struct append_lock *lock, enum append_lock_state state) {
    if (lock->state == APPEND_LOCK_AWAITED) {
        lock->file->flushing->is_placed = false;
        client_op_schedule(&lock->file->op);
    }
    lock->state = state;
}

static void lock_responded(struct append_lock *lock) {
    struct mount *mount = lock->file->mount;
    const struct fs_response *response = NULL;
    const int rc = mount_take_response(mount, lock->request, &response);
    if (rc != 0 && lock->sent_op == FS_RENEW) {
        lock->renewal_ms = mount_now_ms(mount) + RENEW_AGAIN_MS;
        return;
    }
    if (rc != 0 || response->refusal != FS_OK) {
        end_wait(lock, APPEND_LOCK_FAILED);
        return;
    }
    if (lock->sent_op == FS_RENEW) {
        return;
    }

    if (lock->sent_op == FS_APPEND_LOCK) {
        lock->lease = response->number;
    }
    (void)mount_learn(mount, &response->inode, 0);
    if (response->number == lock->lease && !response->more) {
        end_wait(lock, APPEND_LOCK_HELD);
    }
    lock->poll_ms = mount_now_ms(mount) + backoff_doubled_ms(POLL_LEAST_MS, lock->polls++, POLL_DOUBLINGS);
}

static void send_request(struct append_lock *lock, enum fs_op op) {
    const struct fs_request request = {.op = (uint8_t)op, .inode = lock->file->inode.number, .lease = lock->lease};
    if (op != FS_FIRST_APPENDER) {
        lock->renewal_ms = client_lease_due_ms(mount_now_ms(lock->file->mount), FS_LEASE_MS);
    }
    lock->sent_op = op;
    lock->request = mount_request(lock->file->mount, &lock->op, &request);
    if (!lock->request || lock->request->status != CLIENT_PENDING) {
        end_wait(lock, APPEND_LOCK_FAILED);
    }
}

static void append_lock_step(struct client_op *op) {
    struct append_lock *lock = (struct append_lock *)op;
    const uint64_t now = mount_now_ms(lock->file->mount);
    if (lock->request && lock->request->status == CLIENT_PENDING) {
        return;
    }
    if (lock->request) {
        lock_responded(lock);
        client_op_free(lock->request);
        lock->request = NULL;
    }
    if (lock->state == APPEND_LOCK_FAILED) {
        return;
    }

    const uint64_t poll_ms = lock->state == APPEND_LOCK_AWAITED ? lock->poll_ms : CLIENT_NEVER;
    if (lock->lease == 0) {
        send_request(lock, FS_APPEND_LOCK);
    } else if (now >= lock->renewal_ms) {
        send_request(lock, FS_RENEW);
    } else if (now >= poll_ms) {
        send_request(lock, FS_FIRST_APPENDER);
    } else {
        client_op_schedule_at(op, MIN(poll_ms, lock->renewal_ms));
    }
}

void append_lock_want(struct mount_file *file) {
    static const struct client_op_type type = {.step = append_lock_step};
    if (file->append_lock && file->append_lock->state != APPEND_LOCK_FAILED) {
        return;
    }
    append_lock_release(file);
    file->append_lock = client_op_new(file->op.client, &file->op, &type, sizeof(*file->append_lock));
    if (file->append_lock) {
        file->append_lock->file = file;
        client_op_schedule(&file->append_lock->op);
    }
}

bool append_lock_is_awaited(const struct mount_file *file) {
    return file->append_lock && file->append_lock->state == APPEND_LOCK_AWAITED;
}

uint64_t append_lock_lease(const struct mount_file *file) {
    return file->append_lock ? file->append_lock->lease : 0;
}

void append_lock_release(struct mount_file *file) {
    const struct fs_request request = {
        .op = FS_APPEND_UNLOCK, .inode = file->inode.number, .lock.lease = append_lock_lease(file)};
    if (!file->append_lock) {
        return;
    }
    if (request.lock.lease != 0) {
        mount_request_detached(file->mount, &request);
    }
    client_op_free(&file->append_lock->op);
    file->append_lock = NULL;
}
