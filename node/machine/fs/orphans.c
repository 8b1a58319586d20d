/* Inodes without links. They stay for as long as the bucket keeps removed files, and while a mount has them open. Their
 * rows are ordered by time, in three queues, so only the first of each can be due. */
#include <string.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/machine/fs/fs_internal.h"
#include "crypto/check.h"

#define DISCARDED (UINT64_C(1) << 63)  /* in `orphaned_ms`: the bucket's retention does not apply */
#define OF_HISTORY (UINT64_C(1) << 62) /* likewise: automatic retention gives it the time of history */
#define QUEUE_FLAGS (DISCARDED | OF_HISTORY)
#define KEPT_FOR_EVER UINT64_MAX

static void orphan_key(const struct fs_tree *tree, const struct fs_inode *inode, struct row_key *out) {
    CHECK(inode->links == 0);
    fs_key_of(tree, FS_TAG_ORPHAN, inode->orphaned_ms, out);
    fs_key_add_number(out, inode->number);
}

int fs_orphan_add(struct fs_tree *tree, struct fs_inode *inode, uint64_t directory, struct space_bytes name) {
    struct bucket_count *count = &tree->partition.value.count;
    struct fs_orphan orphan = {.directory = directory, .name = name};
    struct row_key key, old;

    machine_count_subtract(&count->names, 1);
    machine_count_subtract(&count->bytes, inode->stored);
    count->old_versions++;
    count->old_bytes += inode->stored;
    tree->head.orphanings++;
    inode->links = 0;
    inode->orphaned_ms = tree->context->stamp_ms | (tree->keeps_history ? OF_HISTORY : 0);
    orphan_key(tree, inode, &key);
    TRY(fs_old_add(tree, inode, directory, name, &old));
    if (tree->keeps_history && inode->stored > 0) { /* A put through another replica's node then waits for the space. */
        TRY(machine_old_versions_announce(tree->context, tree->context->stamp_ms + HISTORY_MS));
    }
    if (old.size > 0) {
        orphan.old = (struct space_bytes){old.bytes + tree->base.size + 1, old.size - tree->base.size - 1};
    }
    return fs_plain_put(tree, &key, &fs_orphan_schema, &orphan);
}

/* Deletes the row that makes the orphan with this key an old version. */
static int forget_path(struct fs_tree *tree, const struct row_key *key) {
    struct fs_orphan orphan;
    struct row_key old;
    int rc = fs_plain_get(tree, key, &fs_orphan_schema, &orphan);
    if (rc != 0) {
        return apply_ignore_corruption(tree->context, ignore_not_found(rc));
    }
    if (orphan.old.size == 0) {
        return 0;
    }
    fs_key(tree, FS_TAG_OLD, &old);
    fs_key_add(&old, orphan.old.bytes, orphan.old.size);
    return fs_old_remove(tree, &old);
}

static int dequeue(struct fs_tree *tree, const struct fs_inode *inode) {
    struct row_key key;
    orphan_key(tree, inode, &key);
    TRY(forget_path(tree, &key));
    return apply_del_row(tree->context, TABLE_FS_IN_HARD, &key);
}

int fs_orphan_discard(struct fs_tree *tree, struct fs_inode *inode) {
    struct row_key key;
    TRY(dequeue(tree, inode));
    inode->orphaned_ms = (inode->orphaned_ms & ~QUEUE_FLAGS) | DISCARDED;
    orphan_key(tree, inode, &key);
    TRY(fs_plain_put(tree, &key, &fs_orphan_schema, &(const struct fs_orphan){0}));
    return fs_inode_put(tree, inode);
}

int fs_orphan_create(struct fs_tree *tree, uint32_t mode, struct fs_inode *out) {
    *out = (struct fs_inode){
        .number = tree->head.next_inode, .mode = mode, .content = 1, .orphaned_ms = tree->context->stamp_ms};
    tree->head.next_inode++;
    tree->partition.value.count.old_versions++;
    return fs_orphan_discard(tree, out);
}

bool fs_orphan_is_discarded(const struct fs_inode *inode) {
    return inode->orphaned_ms & DISCARDED;
}

int fs_orphan_get(const struct fs_tree *tree, const struct fs_inode *inode, struct fs_orphan *out) {
    struct row_key key;
    orphan_key(tree, inode, &key);
    return fs_plain_get(tree, &key, &fs_orphan_schema, out);
}

int fs_orphan_ancestor(const struct fs_tree *tree, const struct fs_inode *inode, uint32_t levels,
                       struct fs_inode *out) {
    struct fs_orphan orphan;
    TRY(fs_orphan_get(tree, inode, &orphan));
    TRY(fs_inode_find(tree, orphan.directory, out));
    for (uint32_t level = 1; level < levels; level++) {
        TRY(fs_inode_find(tree, out->parent, out));
    }
    if (out->number == FS_ROOT) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

int fs_orphan_adopt(struct fs_tree *tree, struct fs_inode *inode) {
    struct bucket_count *count = &tree->partition.value.count;
    TRY(dequeue(tree, inode));
    machine_count_subtract(&count->old_versions, 1);
    machine_count_subtract(&count->old_bytes, inode->stored);
    count->names++;
    count->bytes += inode->stored;
    inode->links = 1;
    inode->orphaned_ms = 0;
    return 0;
}

/* Restarts the time of an open orphan, and counts it in the response. Any other inode stays as it is. */
static int renew(struct fs_tree *tree, uint64_t number) {
    struct fs_inode inode;
    struct row_key key;
    struct slice value;
    TRY(fs_inode_find(tree, number, &inode));
    if (inode.links > 0 || number < tree->head.first_inode) {
        return 0;
    }
    TRY(fs_scope_keep(tree, &inode));
    tree->response.number++;

    orphan_key(tree, &inode, &key);
    const int rc = txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
    }
    buf_append(&tree->context->row, value.bytes, value.size);
    TRY(apply_del_row(tree->context, TABLE_FS_IN_HARD, &key));
    inode.orphaned_ms = tree->context->stamp_ms | (inode.orphaned_ms & QUEUE_FLAGS);
    orphan_key(tree, &inode, &key);
    TRY(apply_put_row(tree->context, TABLE_FS_IN_HARD, &key));
    return fs_inode_put(tree, &inode);
}

int fs_keep(struct fs_tree *tree) {
    const struct space_bytes list = tree->request->data;
    if (list.size % sizeof(uint64_t) != 0) {
        return ERR_FS_INVALID;
    }
    TRY(fs_scope_resolve(tree));
    for (size_t at = 0; at < list.size; at += sizeof(uint64_t)) {
        const int rc = renew(tree, get_u64(list.bytes + at));
        TRY(apply_ignore_corruption(tree->context, ignore_not_found(rc)));
    }
    return 0;
}

/* ---- deleting ---- */

static uint64_t later_by(uint64_t stamp_ms, uint64_t duration_ms) {
    return stamp_ms + MIN(duration_ms, KEPT_FOR_EVER - stamp_ms);
}

/* Returns the last stamp at which an orphan is kept. */
static uint64_t kept_until_ms(const struct fs_tree *tree, uint64_t orphaned_ms) {
    const struct bucket_settings *settings = &tree->partition.value.settings;
    const uint64_t since_ms = orphaned_ms & ~QUEUE_FLAGS;
    /* No mount can renew its orphans during a rollback. */
    const uint64_t least_ms = later_by(MAX(since_ms, tree->head.rolled_back_ms), FS_ORPHAN_MS);
    if ((orphaned_ms & DISCARDED) || settings->versions == 0) {
        return least_ms;
    }
    if ((orphaned_ms & OF_HISTORY) && bucket_is_automatic(settings)) {
        return MAX(least_ms, later_by(since_ms, saturating_sub(HISTORY_MS, tree->shortened_ms)));
    }
    if ((tree->request->flags & FS_LOW_SPACE) && bucket_is_automatic(settings)) {
        return least_ms;
    }
    if (settings->lasts_ms == 0) {
        return KEPT_FOR_EVER;
    }
    const uint64_t retained_ms = later_by(since_ms, settings->lasts_ms);
    return MAX(least_ms, retained_ms);
}

struct due_orphan {
    struct row_key key;
    uint64_t inode;
    uint64_t kept_until_ms; /* the earliest among the orphans that are not due */
};

/* Finds the oldest orphan of a queue, if its time is over. ERR_NOT_FOUND, which still lowers due->kept_until_ms. */
static int find_due_in(const struct fs_tree *tree, uint64_t queue, uint64_t stamp_ms, struct due_orphan *due) {
    const size_t prefix = tree->base.size + 1;
    CHECK(tree->request->op == FS_REAP);
    fs_key_of(tree, FS_TAG_ORPHAN, queue, &due->key);
    TRY(fs_plain_seek(tree, prefix, &due->key, NULL));
    if (due->key.size != prefix + 2 * sizeof(uint64_t)) {
        return ERR_CORRUPT;
    }
    due->inode = get_u64(due->key.bytes + prefix + sizeof(uint64_t));
    const bool is_of_deleted_bucket = due->inode < tree->head.first_inode;
    const uint64_t until_ms = kept_until_ms(tree, get_u64(due->key.bytes + prefix));
    if (!is_of_deleted_bucket && stamp_ms <= until_ms) {
        due->kept_until_ms = MIN(due->kept_until_ms, until_ms);
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int find_due(const struct fs_tree *tree, uint64_t stamp_ms, struct due_orphan *due) {
    due->kept_until_ms = KEPT_FOR_EVER;
    int rc = find_due_in(tree, 0, stamp_ms, due);
    if (rc == ERR_NOT_FOUND) {
        rc = find_due_in(tree, OF_HISTORY, stamp_ms, due);
    }
    if (rc == ERR_NOT_FOUND) {
        rc = find_due_in(tree, DISCARDED, stamp_ms, due);
    }
    return rc;
}

int fs_reap_is_due(struct fs_tree *tree, uint64_t stamp_ms, bool *ret_due, uint64_t *ret_next_ms) {
    struct due_orphan due;
    struct row_key sweep;
    int rc = find_due(tree, stamp_ms, &due);
    if (rc == ERR_NOT_FOUND) {
        fs_key(tree, FS_TAG_SWEEP, &sweep);
        rc = txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&sweep), NULL);
    }
    *ret_due = rc == 0 || fs_is_rolling_back(tree);
    *ret_next_ms = due.kept_until_ms == KEPT_FOR_EVER ? 0 : due.kept_until_ms + 1;
    return ignore_not_found(rc);
}

/* The inode goes first, so that no request sees a file with only some of its blocks. */
static int delete_inode(struct fs_tree *tree, uint64_t number) {
    struct bucket_count *count = &tree->partition.value.count;
    struct fs_inode inode;
    struct row_key key;
    const int rc = fs_inode_find(tree, number, &inode);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    if (rc != 0) {
        TRY(apply_ignore_corruption(tree->context, rc));
        inode.stored = 0;
    }
    if (number >= tree->head.first_inode) {
        machine_count_subtract(&count->old_versions, 1);
        machine_count_subtract(&count->old_bytes, inode.stored);
    }
    fs_key_of(tree, FS_TAG_LOCKS, number, &key);
    TRY(apply_del_row(tree->context, TABLE_FS_IN_HARD, &key));
    fs_key_of(tree, FS_TAG_NAME, number, &key);
    TRY(apply_del_row(tree->context, TABLE_FS_IN_HARD, &key));
    TRY(fs_inode_report(tree, number));
    fs_key_of(tree, FS_TAG_INODE, number, &key);
    return fs_row_delete(tree, &key);
}

int fs_orphan_delete(struct fs_tree *tree, struct fs_inode *inode) {
    TRY(fs_orphan_discard(tree, inode));
    return delete_inode(tree, inode->number);
}

/* Deletes one block or extended attribute of a deleted inode. ERR_NOT_FOUND if none is left. */
static int delete_part(struct fs_tree *tree, uint64_t number) {
    struct row_key at;
    uint64_t index = 0;
    int rc = fs_block_next(tree, number, &index);
    if (rc == 0) {
        return fs_block_set(tree, &(struct fs_inode){.number = number}, index, &(const struct fs_block){0});
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    fs_key_of(tree, FS_TAG_XATTR, number, &at);
    TRY(fs_row_seek(tree, at.size, &at));
    return fs_row_delete(tree, &at);
}

/* Deletes one part of an orphan. ERR_NOT_FOUND if none is left, or if a rollback has restored the inode after its
 * deletion had begun. */
static int reap_part(struct fs_tree *tree, const struct row_key *key, uint64_t number) {
    struct fs_inode inode;
    TRY(forget_path(tree, key));
    if (tree->head.rollbacks > 0) {
        const int rc = fs_inode_find(tree, number, &inode);
        TRY(apply_ignore_corruption(tree->context, ignore_not_found(rc)));
        if (rc == 0 && inode.orphaned_ms != get_u64(key->bytes + tree->base.size + 1)) {
            return ERR_NOT_FOUND;
        }
    }
    TRY(delete_inode(tree, number));
    return delete_part(tree, number);
}

/* Frees the space that a rollback may need, and then requests its steps. Orphans stay, because it may adopt them. */
static int reap_in_rollback(struct fs_tree *tree) {
    TRY(fs_sweep(tree));
    if (!tree->response.more && (tree->request->flags & FS_LOW_SPACE)) {
        TRY(fs_rollback_shed(tree));
    }
    if (!tree->response.more && tree->saves_space) {
        TRY(fs_rollback_share(tree));
    }
    tree->response = (struct fs_response){.more = true, .number = !tree->response.more};
    return 0;
}

int fs_reap(struct fs_tree *tree) {
    if (fs_is_rolling_back(tree)) {
        return reap_in_rollback(tree);
    }
    for (uint32_t rows = 0; rows < FS_PAGE_MAX; rows++) {
        struct due_orphan due;
        int rc = find_due(tree, tree->context->stamp_ms, &due);
        if (rc == ERR_NOT_FOUND) {
            return fs_sweep(tree);
        }
        if (rc != 0) {
            return rc;
        }
        /* Each round deletes one part. The orphan's row goes last, so the next round or command finds it again. */
        rc = reap_part(tree, &due.key, due.inode);
        if (rc == ERR_NOT_FOUND) {
            rc = apply_del_row(tree->context, TABLE_FS_IN_HARD, &due.key);
        }
        if (rc != 0) {
            return rc;
        }
    }
    tree->response.more = true;
    return 0;
}
