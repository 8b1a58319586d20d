/* The locks of flock(2) and fcntl(2). One row lists those of an inode. A lock holds only while its lease exists, so the
 * end of a lease needs no change here. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/spaces/space_internal.h"
#include "crypto/minmax.h"
#include "crypto/check.h"

#define READER_LOCKS_MAX (FS_LOCKS_MAX / 2) /* so that readers cannot use up the ranges of an inode */

int fs_lease_exists(const struct fs_tree *tree, uint64_t lease, bool *ret_exists) {
    struct digest space;
    struct row_key key;
    fs_lease_space(tree->name, &space);
    lease_key_of(&space, lease, &key);
    return row_exists(tree->txn, TABLE_LEASES, &key, ret_exists);
}

static int lease_begin(struct fs_tree *tree, const struct digest *space, uint64_t lease) {
    const struct lease_value value = {.lasts_ms = FS_LEASE_MS};
    TRY(lease_put(tree->context, space, lease, &value));
    return lease_add_effect(tree->context, space, lease, &value);
}

int fs_session(struct fs_tree *tree) {
    const bool is_reader = tree->request->op == FS_READER_SESSION || tree->request->op == FS_READER_RECLAIM;
    struct digest space;
    fs_lease_space(tree->name, &space);
    TRY(space_revision_load(tree->context));
    tree->response.number = tree->context->revision | (is_reader ? FS_READER_LEASE : 0);
    return lease_begin(tree, &space, tree->response.number);
}

/* The mount chooses the id at random, so that no other client can acknowledge its recalls. */
int fs_register(struct fs_tree *tree) {
    struct digest space;
    if (tree->request->holder == 0) {
        return ERR_FS_INVALID;
    }
    fs_holder_space(tree->context->arc->first, &space);
    if (tree->request->flags & FS_RETURNS) {
        return lease_end(tree->context, &space, tree->request->holder);
    }
    return lease_begin(tree, &space, tree->request->holder);
}

static struct rows_reader locks_of(struct slice value) {
    return fs_rows(&fs_lock_schema, (struct space_bytes){value.bytes, value.size}, FS_LOCKS_MAX);
}

int fs_locks_check(struct slice value) {
    struct rows_reader rows = locks_of(value);
    while (rows.offset < rows.size) {
        struct fs_lock lock;
        TRY(rows_next(&rows, &lock));
    }
    return 0;
}

static void add_lock(struct fs_tree *tree, struct fs_lock lock, uint64_t first, uint64_t last, uint32_t *count) {
    lock.first = first;
    lock.last = last;
    schema_encode(&fs_lock_schema, &lock, &tree->data);
    ++*count;
}

/* An entry without a mode is no lock of a program, but a place in the wait queue for the append lock. */
static bool is_appender(const struct fs_lock *entry) {
    return entry->mode == FS_UNLOCKED;
}

static bool overlap(const struct fs_lock *one, const struct fs_lock *other) {
    return one->first <= other->last && other->first <= one->last;
}

static bool are_adjacent(const struct fs_lock *one, const struct fs_lock *other) {
    if (one->last < other->first) {
        return other->first - one->last == 1;
    }
    return one->first - other->last == 1;
}

/* flock(2) allows an exclusive lock on a file that is open for reading. */
static bool excludes(const struct fs_lock *lock, const struct fs_lock *other) {
    const bool is_exclusive = lock->mode == FS_EXCLUSIVE || lock->mode == FS_WIDE_EXCLUSIVE;
    return is_exclusive && (!fs_is_reader_lease(lock->lease) || lock->lease == other->lease);
}

/* Programs that coordinate through a mapping of the file must all run on one machine, unless they only read. */
static bool is_of_other_mount(const struct fs_tree *tree, const struct fs_lock *held, const struct fs_lock *requested) {
    const bool has_rule = tree->has_mount_rules || !tree->context;
    if (!has_rule || !(tree->request->flags & FS_ONE_MOUNT) || held->lease == requested->lease) {
        return false;
    }
    return !fs_is_reader_lease(held->lease) || !fs_is_reader_lease(requested->lease);
}

/* Adds to tree->data the remainder of a held lock. The wanted lock absorbs its owner's ranges of the same mode. */
static void place_beside(struct fs_tree *tree, const struct fs_lock *held, const struct fs_lock *requested,
                         struct fs_lock *wanted, uint32_t *count) {
    const bool is_same_kind = held->is_flock == requested->is_flock;
    const bool is_own = is_same_kind && held->lease == requested->lease && held->owner == requested->owner;
    const bool overlaps = is_same_kind && overlap(held, requested);
    CHECK(wanted->first <= requested->first && wanted->last >= requested->last);
    if (is_own && held->mode == requested->mode && (overlaps || are_adjacent(held, requested))) {
        wanted->first = MIN(wanted->first, held->first);
        wanted->last = MAX(wanted->last, held->last);
        return;
    }
    if (is_own && overlaps) {
        if (held->first < requested->first) {
            add_lock(tree, *held, held->first, requested->first - 1, count);
        }
        if (held->last > requested->last) {
            add_lock(tree, *held, requested->last + 1, held->last, count);
        }
        return;
    }

    add_lock(tree, *held, held->first, held->last, count);
    if ((fs_lock_is_wide(held) || fs_is_reader_lease(held->lease)) && tree->response.lock.mode != FS_UNLOCKED) {
        return; /* A certain conflict needs no retry, and no preemption. */
    }
    const bool collides = overlaps && (excludes(held, requested) || excludes(requested, held));
    if ((collides || is_of_other_mount(tree, held, requested)) && requested->mode != FS_UNLOCKED) {
        tree->response.lock = *held;
    }
}

/* Leaves the locks after the requested change in tree->data, and a conflict in the response. */
static int place_lock(struct fs_tree *tree, struct slice value, const struct fs_lock *requested, uint32_t *ret_count) {
    struct fs_lock wanted = *requested;
    CHECK(tree->data.size == 0 && *ret_count == 0);
    CHECK(wanted.first <= wanted.last);
    struct rows_reader rows = locks_of(value);
    while (rows.offset < rows.size) {
        struct fs_lock held;
        bool holds;
        if (rows_next(&rows, &held) != 0) {
            return ERR_CORRUPT;
        }
        TRY(fs_lease_exists(tree, held.lease, &holds));
        if (holds && is_appender(&held)) {
            add_lock(tree, held, 0, 0, ret_count);
        } else if (holds) {
            place_beside(tree, &held, requested, &wanted, ret_count);
        }
    }

    if (fs_is_reader_lease(tree->response.lock.lease)) {
        tree->response.lock.owner = 0; /* Another reader could release the lock with it. */
    }
    if (wanted.mode != FS_UNLOCKED) {
        add_lock(tree, wanted, wanted.first, wanted.last, ret_count);
    }
    if (fs_lock_is_wide(&tree->response.lock) && !fs_lock_is_wide(requested)) {
        return ERR_BUSY;
    }
    return tree->data.error;
}

static int locks_get(struct fs_tree *tree, struct row_key *ret_key, struct slice *ret_value) {
    if (tree->request->lock.first > tree->request->lock.last) {
        return ERR_FS_INVALID;
    }
    TRY(fs_inode_get(tree, tree->request->inode, &tree->response.inode));
    fs_key_of(tree, FS_TAG_LOCKS, tree->request->inode, ret_key);
    return ignore_not_found(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(ret_key), ret_value));
}

int fs_test_lock(struct fs_tree *tree) {
    struct row_key key;
    struct slice value = {0};
    uint32_t count = 0;
    TRY(locks_get(tree, &key, &value));
    const int rc = place_lock(tree, value, &tree->request->lock, &count);
    buf_clear(&tree->data);
    return rc;
}

static uint32_t count_of_readers(const struct buf *locks) {
    struct rows_reader rows = locks_of((struct slice){locks->bytes, locks->size});
    struct fs_lock lock;
    uint32_t count = 0;
    while (rows.offset < rows.size && rows_next(&rows, &lock) == 0) {
        count += fs_is_reader_lease(lock.lease);
    }
    return count;
}

static int change_lock(struct fs_tree *tree, struct slice value, const struct fs_lock *requested) {
    uint32_t count = 0;
    TRY(place_lock(tree, value, requested, &count));
    CHECK((count == 0) == (tree->data.size == 0));
    if (tree->response.lock.mode != FS_UNLOCKED) {
        return ERR_FS_LOCKED;
    }
    if (fs_is_reader_lease(requested->lease) && count_of_readers(&tree->data) > READER_LOCKS_MAX) {
        return ERR_FS_TOO_MANY_LOCKS;
    }
    /* A wide lock leaves space for its calls, each of which may split a range. */
    const uint32_t reserved = fs_lock_is_wide(requested) ? 2 * FS_NARROW_MAX : 0;
    return count + reserved > FS_LOCKS_MAX ? ERR_FS_TOO_MANY_LOCKS : 0;
}

/* Applies the calls of FS_NARROW to the locks in tree->data. */
static int replay_calls(struct fs_tree *tree) {
    struct rows_reader calls = fs_rows(&fs_lock_schema, tree->request->data, FS_NARROW_MAX);
    while (calls.offset < calls.size) {
        struct fs_lock call;
        if (rows_next(&calls, &call) != 0 || call.first > call.last) {
            return ERR_FS_INVALID;
        }
        call.lease = tree->request->lease;
        struct buf before = tree->data;
        buf_init(&tree->data, before.limit);
        const int rc = change_lock(tree, (struct slice){before.bytes, before.size}, &call);
        buf_release(&before);
        TRY(rc);
    }
    return 0;
}

/* Stores tree->data. */
static int locks_put(struct fs_tree *tree, const struct row_key *key) {
    TRY(tree->data.error);
    if (tree->data.size == 0) {
        return apply_del_row(tree->context, TABLE_FS_IN_HARD, key);
    }
    return txn_put(tree->txn, TABLE_FS_IN_HARD, row_key_slice(key), (struct slice){tree->data.bytes, tree->data.size});
}

static int store_lock(struct fs_tree *tree) {
    struct fs_lock lock = tree->request->lock;
    struct row_key key;
    struct slice value = {0};
    const bool narrows = tree->request->op == FS_NARROW;
    if (narrows) {
        lock.mode = FS_UNLOCKED;
    }
    TRY(locks_get(tree, &key, &value));
    TRY(change_lock(tree, value, &lock));
    if (narrows) {
        TRY(replay_calls(tree));
    }
    return locks_put(tree, &key);
}

/* If a writer's lock refuses the request after all, the row is unchanged, and so the readers can reclaim their locks.
 */
static int preempt_readers(struct fs_tree *tree) {
    struct digest space;
    fs_lease_space(tree->name, &space);
    int rc = store_lock(tree);
    while (rc == ERR_FS_LOCKED && fs_is_reader_lease(tree->response.lock.lease)) {
        TRY(lease_end(tree->context, &space, tree->response.lock.lease));
        tree->response.lock = (struct fs_lock){0};
        buf_clear(&tree->data);
        rc = store_lock(tree);
    }
    return rc;
}

int fs_lock(struct fs_tree *tree) {
    if (tree->request->lease == 0 || tree->request->lock.lease != tree->request->lease) {
        return ERR_FS_INVALID;
    }
    const int rc = tree->request->op == FS_PREEMPT ? preempt_readers(tree) : store_lock(tree);
    buf_clear(&tree->data);
    if (rc == ERR_BUSY) { /* The recall of its read lease makes the other mount narrow its lock. */
        TRY(fs_inode_report(tree, tree->request->inode));
    }
    return rc;
}

int fs_locks_break(struct fs_tree *tree, uint64_t inode, uint32_t *count) {
    uint64_t leases[FS_LOCKS_MAX];
    struct row_key key;
    struct slice value = {0};
    struct fs_lock held;
    struct digest space;
    fs_key_of(tree, FS_TAG_LOCKS, inode, &key);
    TRY(ignore_not_found(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value)));
    struct rows_reader rows = locks_of(value);
    for (*count = 0; rows.offset < rows.size && rows_next(&rows, &held) == 0; ++*count) {
        leases[*count] = held.lease;
    }

    fs_lease_space(tree->name, &space);
    for (uint32_t i = 0; i < *count; i++) {
        bool exists;
        TRY(fs_lease_exists(tree, leases[i], &exists));
        if (exists) {
            TRY(lease_end(tree->context, &space, leases[i]));
        }
    }
    return apply_del_row(tree->context, TABLE_FS_IN_HARD, &key);
}

/* Any change of an inode's locks removes those of ended leases, so one that remains shows that there was none. */
static int check_untaken(struct fs_tree *tree, uint64_t inode, uint64_t lease) {
    struct row_key key;
    struct slice value = {0};
    struct fs_lock held;
    if (fs_has_scope(tree->request)) {
        TRY(fs_inode_get(tree, inode, &(struct fs_inode){0}));
    }
    fs_key_of(tree, FS_TAG_LOCKS, inode, &key);
    TRY(ignore_not_found(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value)));
    struct rows_reader rows = locks_of(value);
    while (rows.offset < rows.size && rows_next(&rows, &held) == 0) {
        if (held.lease == lease) {
            return 0;
        }
    }
    return ERR_FS_LEASE_ENDED;
}

static int move_locks(struct fs_tree *tree, uint64_t inode, uint64_t from, uint64_t to) {
    struct row_key key;
    struct slice value;
    struct fs_lock held;
    fs_key_of(tree, FS_TAG_LOCKS, inode, &key);
    TRY(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value));
    struct rows_reader rows = locks_of(value);
    while (rows.offset < rows.size) {
        if (rows_next(&rows, &held) != 0) {
            return ERR_CORRUPT;
        }
        held.lease = held.lease == from ? to : held.lease;
        schema_encode(&fs_lock_schema, &held, &tree->context->row);
    }
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &key);
}

/* The locks get a new lease, because the expiry of the old one may be applied again. */
int fs_reclaim(struct fs_tree *tree) {
    const struct space_bytes inodes = tree->request->data;
    const uint64_t lease = tree->request->offset;
    bool exists;
    if (inodes.size > FS_PAGE_MAX * sizeof(uint64_t) || inodes.size % sizeof(uint64_t) != 0) {
        return ERR_FS_INVALID;
    }
    TRY(fs_lease_exists(tree, lease, &exists));
    if (exists) {
        tree->response.number = lease;
        return 0;
    }
    for (size_t at = 0; at < inodes.size; at += sizeof(uint64_t)) {
        TRY(check_untaken(tree, get_u64(inodes.bytes + at), lease));
    }
    TRY(fs_session(tree));
    for (size_t at = 0; at < inodes.size; at += sizeof(uint64_t)) {
        TRY(move_locks(tree, get_u64(inodes.bytes + at), lease, tree->response.number));
    }
    return 0;
}

/* ---- the append lock ---- */

int fs_appender_get(const struct fs_tree *tree, uint64_t *ret_lease) {
    struct row_key key;
    struct slice value = {0};
    struct fs_lock entry;
    *ret_lease = 0;
    fs_key_of(tree, FS_TAG_LOCKS, tree->request->inode, &key);
    TRY(ignore_not_found(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value)));
    struct rows_reader rows = locks_of(value);
    while (*ret_lease == 0 && rows.offset < rows.size && rows_next(&rows, &entry) == 0) {
        bool waits = false;
        if (is_appender(&entry)) {
            TRY(fs_lease_exists(tree, entry.lease, &waits));
        }
        *ret_lease = waits ? entry.lease : 0;
    }
    return 0;
}

int fs_first_appender(struct fs_tree *tree) {
    TRY(fs_file_get(tree, tree->request->inode, &tree->response.inode));
    return fs_appender_get(tree, &tree->response.number);
}

/* Copies the row to tree->data, without the appenders whose leases have ended. It ends the lease `leaving` if that is
 * one of them. The locks of ended leases stay, so that their mounts can reclaim them. */
static int copy_entries(struct fs_tree *tree, struct slice value, uint64_t leaving, uint32_t *ret_count) {
    struct rows_reader rows = locks_of(value);
    struct digest space;
    bool is_leaving = false;
    while (rows.offset < rows.size) {
        struct fs_lock entry;
        bool stays = true;
        if (rows_next(&rows, &entry) != 0) {
            return ERR_CORRUPT;
        }
        if (is_appender(&entry)) {
            TRY(fs_lease_exists(tree, entry.lease, &stays));
        }
        if (stays && is_appender(&entry) && entry.lease == leaving) {
            is_leaving = true;
        } else if (stays) {
            add_lock(tree, entry, entry.first, entry.last, ret_count);
        }
    }
    if (!is_leaving) {
        return 0;
    }
    fs_lease_space(tree->name, &space);
    return lease_end(tree->context, &space, leaving);
}

static int join_appenders(struct fs_tree *tree) {
    struct row_key key;
    struct slice value = {0};
    uint64_t first;
    uint32_t count = 0;
    TRY(locks_get(tree, &key, &value));
    TRY(fs_appender_get(tree, &first));
    TRY(copy_entries(tree, value, 0, &count));
    if (count + 2 * FS_NARROW_MAX >= FS_LOCKS_MAX) { /* A wide lock may have reserved those. */
        return ERR_FS_TOO_MANY_LOCKS;
    }
    TRY(fs_session(tree));
    tree->response.more = first != 0;
    add_lock(tree, (struct fs_lock){.lease = tree->response.number}, 0, 0, &count);
    return locks_put(tree, &key);
}

int fs_append_lock(struct fs_tree *tree) {
    const int rc = join_appenders(tree);
    buf_clear(&tree->data);
    return rc;
}

static int leave_appenders(struct fs_tree *tree) {
    struct row_key key;
    struct slice value = {0};
    uint32_t count = 0;
    TRY(locks_get(tree, &key, &value));
    TRY(copy_entries(tree, value, tree->request->lock.lease, &count));
    return locks_put(tree, &key);
}

int fs_append_unlock(struct fs_tree *tree) {
    const int rc = leave_appenders(tree);
    buf_clear(&tree->data);
    return rc;
}
