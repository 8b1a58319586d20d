/* The locks of flock(2) and fcntl(2). One row lists those of an inode. A lock holds only while its lease exists, so the
 * end of a lease needs no change here. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/spaces/space_internal.h"

int fs_lease_exists(const struct fs_tree *x, uint64_t lease, bool *ret_exists) {
    struct digest space;
    struct row_key key;
    fs_lease_space(x->name, &space);
    lease_key_of(&space, lease, &key);
    int rc = txn_get(x->t, TABLE_LEASES, row_key_slice(&key), NULL);
    *ret_exists = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int fs_session(struct fs_tree *x) {
    struct digest space;
    fs_lease_space(x->name, &space);
    int rc = space_revision_load(x->a);
    x->response.number = x->a->revision;
    return rc ? rc : lease_grant(x->a, &space, FS_LEASE_MS);
}

static struct rows_reader locks_of(struct slice value) {
    return fs_rows(&fs_lock_schema, (struct space_bytes){value.bytes, value.size}, FS_LOCKS_MAX);
}

int fs_locks_check(struct slice value) {
    struct rows_reader rows = locks_of(value);
    int rc = 0;
    for (struct fs_lock l; rc == 0 && rows.offset < rows.size;) {
        rc = rows_next(&rows, &l);
    }
    return rc;
}

static void add_lock(struct fs_tree *x, struct fs_lock l, uint64_t first, uint64_t last, uint32_t *count) {
    l.first = first;
    l.last = last;
    schema_encode(&fs_lock_schema, &l, &x->data);
    ++*count;
}

/* Adds to x->data what remains of a lock beside the wanted one, which absorbs the holder's ranges of its own mode. */
static void place_beside(struct fs_tree *x, const struct fs_lock *held, struct fs_lock *wanted, uint32_t *count) {
    const struct fs_lock *asked = &x->q->lock;
    const bool is_own = held->lease == asked->lease && held->owner == asked->owner;
    const bool overlaps = held->first <= asked->last && asked->first <= held->last;
    const bool touches =
        overlaps || (held->last < asked->first ? asked->first - held->last : held->first - asked->last) == 1;
    if (held->is_flock != asked->is_flock || !(is_own && held->mode == asked->mode ? touches : overlaps)) {
        add_lock(x, *held, held->first, held->last, count);
    } else if (!is_own) {
        add_lock(x, *held, held->first, held->last, count);
        if (asked->mode != FS_UNLOCKED && (held->mode == FS_EXCLUSIVE || asked->mode == FS_EXCLUSIVE)) {
            x->response.lock = *held;
        }
    } else if (held->mode == asked->mode) {
        wanted->first = held->first < wanted->first ? held->first : wanted->first;
        wanted->last = held->last > wanted->last ? held->last : wanted->last;
    } else {
        if (held->first < asked->first) {
            add_lock(x, *held, held->first, asked->first - 1, count);
        }
        if (held->last > asked->last) {
            add_lock(x, *held, asked->last + 1, held->last, count);
        }
    }
}

/* Leaves the inode's locks after the request in x->data, and a conflict in the response. */
static int place_lock(struct fs_tree *x, struct row_key *ret_key, uint32_t *ret_count) {
    struct fs_lock wanted = x->q->lock, held;
    struct slice value = {0};
    int rc = wanted.first <= wanted.last ? fs_inode_get(x, x->q->inode, &x->response.inode) : fs_refuse(x, FS_INVALID);
    fs_key_of(x, FS_TAG_LOCKS, x->q->inode, ret_key);
    rc = fs_stops(x, rc) ? rc : txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(ret_key), &value);
    rc = rc == ERR_NOT_FOUND ? 0 : rc;
    for (struct rows_reader rows = locks_of(value); rc == 0 && rows.offset < rows.size;) {
        bool holds = false;
        rc = rows_next(&rows, &held) != 0 ? ERR_CORRUPT : fs_lease_exists(x, held.lease, &holds);
        if (holds) {
            place_beside(x, &held, &wanted, ret_count);
        }
    }
    if (wanted.mode != FS_UNLOCKED) {
        add_lock(x, wanted, wanted.first, wanted.last, ret_count);
    }
    return rc ? rc : x->data.error;
}

int fs_test_lock(struct fs_tree *x) {
    struct row_key key;
    uint32_t count = 0;
    int rc = place_lock(x, &key, &count);
    buf_clear(&x->data);
    return rc;
}

int fs_lock(struct fs_tree *x) {
    struct row_key key;
    uint32_t count = 0;
    if (x->q->lease == 0 || x->q->lock.lease != x->q->lease) {
        return fs_refuse(x, FS_INVALID);
    }
    int rc = place_lock(x, &key, &count);
    if (x->response.lock.mode != FS_UNLOCKED || count > FS_LOCKS_MAX) {
        fs_refuse(x, x->response.lock.mode != FS_UNLOCKED ? FS_LOCKED : FS_TOO_MANY_LOCKS);
    }
    if (!fs_stops(x, rc)) {
        rc = count > 0
                 ? txn_put(x->t, TABLE_FS_IN_HARD, row_key_slice(&key), (struct slice){x->data.bytes, x->data.size})
                 : apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
    }
    buf_clear(&x->data);
    return rc;
}
