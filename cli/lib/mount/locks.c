/* File locks, and the lease under which the mount holds them. As in NFS, taking a lock revalidates the file, and any
 * change of a lock first commits its writes. */
#include <stdlib.h>

#include "cli/lib/core/lease.h"
#include "cli/lib/mount/internal.h"

#define LEASE_IDLE_MS 60000 /* a lease without locks is then left to expire */
#define RENEW_AGAIN_MS 250
#define POLL_LEAST_MS 4 /* a waiter tests the lock again after this time, which doubles */
#define POLL_DOUBLINGS 6

/* ---- the lease ---- */

static bool has_locks(const struct mount *m) {
    const struct mount_file *f = LIST_FIRST(&m->files);
    while (f && f->lease == 0) {
        f = LIST_NEXT(f, link);
    }
    return f != NULL;
}

static void lease_responded(struct mount *m) {
    const struct fs_response *r = NULL;
    int rc = mount_response(m, m->lease.request, &r);
    if (m->lease.is_wanted) {
        m->lease.is_wanted = false;
        m->lease.id = rc == 0 ? r->number : 0;
        m->lease.failures += m->lease.id == 0;
        m->lease.status = rc;
        mount_wake(m);
    } else if (rc != 0) {
        m->lease.due_ms = mount_now_ms(m) + RENEW_AGAIN_MS;
    } else if (r->refusal != FS_OK) {
        mount_lease_ended(m, m->lease.id);
    }
    client_op_free(m->lease.request);
    m->lease.request = NULL;
}

uint64_t lease_step(struct mount *m) {
    const uint64_t now = mount_now_ms(m);
    if (m->lease.request && m->lease.request->status != CLIENT_PENDING) {
        lease_responded(m);
    }
    if (m->lease.request || (!m->lease.is_wanted && (m->lease.id == 0 || now < m->lease.due_ms))) {
        return m->lease.request || m->lease.id == 0 ? CLIENT_NEVER : m->lease.due_ms;
    }
    m->lease.used_ms = has_locks(m) ? now : m->lease.used_ms;
    if (!m->lease.is_wanted && now > m->lease.used_ms + LEASE_IDLE_MS) {
        m->lease.id = 0;
        return CLIENT_NEVER;
    }
    const struct fs_request q = {.op = m->lease.is_wanted ? FS_SESSION : FS_RENEW, .lease = m->lease.id};
    m->lease.due_ms = client_lease_due_ms(now, FS_LEASE_MS);
    m->lease.request = mount_request(m, &m->op, &q);
    if (!m->lease.request || m->lease.request->status != CLIENT_PENDING) {
        lease_responded(m);
        return m->lease.due_ms;
    }
    return CLIENT_NEVER;
}

static bool call_has_lease(struct mount_call *c) {
    struct mount *m = c->mount;
    m->lease.used_ms = mount_now_ms(m);
    if (m->lease.id != 0) {
        return true;
    }
    if (c->done != 0 && c->done != 1 + m->lease.failures) {
        c->result.status = m->lease.status;
        call_finish(c, ENOLCK);
        return false;
    }
    if (!m->lease.is_wanted) {
        client_op_free(m->lease.request); /* the renewal of a lease that has ended */
        m->lease.request = NULL;
        m->lease.is_wanted = true;
        client_op_schedule(&m->op);
    }
    c->done = 1 + m->lease.failures;
    c->waits = true;
    return false;
}

/* ---- owners ---- */

static struct lock_owner *owner_find(const struct mount_file *f, uint64_t owner, bool is_flock) {
    struct lock_owner *o = LIST_FIRST(&f->owners);
    while (o && (o->owner != owner || o->is_flock != is_flock)) {
        o = LIST_NEXT(o, link);
    }
    return o;
}

static void owner_remove(struct mount_file *f, struct lock_owner *o) {
    if (o) {
        LIST_REMOVE(o, link);
        free(o);
    }
    f->lease = LIST_EMPTY(&f->owners) ? 0 : f->lease;
}

/* A lock that the mount cannot record could never be released, so it gives up the lease instead. */
static int owner_add(struct mount_call *c) {
    const struct fs_lock *l = &c->asked.lock;
    struct mount_file *f = c->file;
    struct lock_owner *o = owner_find(f, l->owner, l->is_flock);
    if (!o && (o = calloc(1, sizeof(*o))) != NULL) {
        LIST_INSERT_HEAD(&f->owners, o, link);
    }
    if (!o) {
        mount_lease_ended(c->mount, l->lease);
        return ENOLCK;
    }
    o->owner = l->owner;
    o->is_flock = l->is_flock;
    o->handle = c->in.handle;
    f->lease = l->lease;
    return 0;
}

/* The kernel does not wait for a release, and may give the number of its owner to the next open file. So a file's locks
 * and releases take turns, or the release could end the new lock. Returns false until mount_wake. */
static bool has_turn(struct mount_call *c) {
    const struct mount_call *other;
    LIST_FOREACH(other, &c->mount->calls, link) {
        const bool releases = other->in.kind == SHOAL_FS_RELEASE && other->in.handle->calls == 1;
        const bool locks = other->in.kind == SHOAL_FS_LOCK && other->is_asking && other->asked.op == FS_LOCK;
        if (other->file == c->file && (c->in.kind == SHOAL_FS_LOCK ? releases : locks)) {
            c->waits = true;
            return false;
        }
    }
    return true;
}

/* ---- locking ---- */

static struct fs_request lock_request(const struct mount_call *c, enum fs_op op, const struct shoal_fs_lock *l) {
    const uint64_t lease = c->mount->lease.id;
    return (struct fs_request){.op = (uint8_t)op,
                               .lease = op == FS_LOCK ? lease : 0,
                               .inode = c->file->inode.number,
                               .lock = {.mode = (uint8_t)l->mode,
                                        .is_flock = l->is_flock != 0,
                                        .lease = lease,
                                        .owner = l->owner,
                                        .first = l->first,
                                        .last = l->last,
                                        .pid = l->pid}};
}

void test_lock_step(struct mount_call *c) {
    const struct fs_request q = lock_request(c, FS_TEST_LOCK, &c->in.lock);
    if (call_get(c, &q)) {
        const struct fs_lock *l = &c->response->lock;
        c->result.lock = (struct shoal_fs_lock){.first = l->first,
                                                .last = l->last,
                                                .pid = l->lease == c->asked.lock.lease ? l->pid : 0,
                                                .mode = l->mode,
                                                .is_flock = l->is_flock};
        call_finish(c, 0);
    }
}

/* Returns true when the range is unlocked, also because the lease has ended. */
static bool unlock(struct mount_call *c, const struct shoal_fs_lock *l) {
    struct mount_file *f = c->file;
    const struct fs_request q = lock_request(c, FS_LOCK, l);
    if (!c->is_asking && !owner_find(f, l->owner, l->is_flock)) {
        return true;
    }
    if (!call_sync(c, f) || (!c->is_asking && f->lease == 0) || !call_ask(c, &q)) {
        return !c->is_asking && !c->waits && c->op.status == CLIENT_PENDING;
    }
    if (c->response->refusal == FS_LEASE_ENDED) {
        mount_lease_ended(c->mount, c->asked.lease);
    } else if (c->response->refusal != FS_OK && c->response->refusal != FS_NO_INODE) {
        call_finish(c, mount_errno(0, c->response->refusal));
        return false;
    } else if (c->asked.lock.first == 0 && c->asked.lock.last >= INT64_MAX) {
        owner_remove(f, owner_find(f, c->asked.lock.owner, c->asked.lock.is_flock));
    }
    return true;
}

static void pause_waiter(struct mount_call *c) {
    const uint32_t doublings = c->stage < POLL_DOUBLINGS ? c->stage : POLL_DOUBLINGS;
    c->resume_ms = mount_now_ms(c->mount) + ((uint64_t)POLL_LEAST_MS << doublings);
    c->stage++;
    client_op_schedule(&c->op);
}

static void lock_responded(struct mount_call *c) {
    const struct fs_response *r = c->response;
    const bool has_ended = r->refusal == FS_LEASE_ENDED || c->asked.lease != c->mount->lease.id;
    if (has_ended) {
        mount_lease_ended(c->mount, c->asked.lease);
        c->done = 0;
        client_op_schedule(&c->op);
    } else if (r->refusal == FS_LOCKED && (c->in.flags & SHOAL_FS_WAIT)) {
        pause_waiter(c);
    } else if (r->refusal != FS_OK) {
        call_finish(c, mount_errno(0, r->refusal));
    } else {
        const struct fs_inode inode = mount_learn(c->mount, &r->inode, c->asked_ms, 0);
        call_describe(c, &inode, false);
        call_finish(c, owner_add(c));
    }
}

/* A waiter polls with queries, and sends the change only when the lock is free. Returns true then. */
static bool wait_for_lock(struct mount_call *c) {
    const struct fs_request q = lock_request(c, FS_TEST_LOCK, &c->in.lock);
    if (c->is_interrupted) {
        call_finish(c, EINTR);
    } else if (mount_now_ms(c->mount) < c->resume_ms) {
        client_op_schedule_at(&c->op, c->resume_ms);
    } else if (call_get(c, &q)) {
        c->resume_ms = 0;
        if (c->response->lock.mode != FS_UNLOCKED) {
            pause_waiter(c);
        }
    }
    return c->resume_ms == 0;
}

void lock_step(struct mount_call *c) {
    if (c->in.lock.mode == SHOAL_FS_UNLOCKED) {
        if (unlock(c, &c->in.lock)) {
            call_finish(c, c->in.handle->has_lost_locks ? EIO : 0);
        }
        return;
    }
    if (c->resume_ms != 0 && !wait_for_lock(c)) {
        return;
    }
    if (!c->is_asking && c->in.handle->has_lost_locks) {
        call_finish(c, EIO);
    } else if (c->is_asking || (call_sync(c, c->file) && has_turn(c) && call_has_lease(c))) {
        const struct fs_request q = lock_request(c, FS_LOCK, &c->in.lock);
        if (call_ask(c, &q)) {
            mount_wake(c->mount);
            lock_responded(c);
        }
    }
}

/* ---- closing ---- */

void close_step(struct mount_call *c) {
    const struct shoal_fs_lock all = {.owner = c->in.lock.owner, .last = UINT64_MAX};
    c->stage += c->stage == 0 && unlock(c, &all);
    if (c->stage == 1 && c->in.handle->writes) {
        fsync_step(c);
    } else if (c->stage == 1) {
        call_finish(c, 0);
    }
}

/* Locks of flock(2) and of an open file description end here, and no call names their owner. If they cannot be
 * released, the handle stays. */
void release_step(struct mount_call *c) {
    struct shoal_fs_handle *h = c->in.handle;
    struct mount_file *f = h->file;
    c->waits = h->calls > 1;
    if (c->waits || (f && h->writes && !call_sync(c, f)) || (f && !c->is_asking && !has_turn(c))) {
        return;
    }
    for (const struct lock_owner *o = f ? LIST_FIRST(&f->owners) : NULL; o || c->is_asking;) {
        if (o && o->handle != h && !c->is_asking) {
            o = LIST_NEXT(o, link);
            continue;
        }
        c->in.lock = c->is_asking
                         ? c->in.lock
                         : (struct shoal_fs_lock){.owner = o->owner, .last = UINT64_MAX, .is_flock = o->is_flock};
        if (!unlock(c, &c->in.lock)) {
            return;
        }
        o = LIST_FIRST(&c->file->owners);
    }
    const int error = h->error;
    c->result.status = h->status;
    c->in.handle = NULL;
    handle_free(h);
    if (f) {
        file_put(f);
    }
    call_finish(c, error);
}
