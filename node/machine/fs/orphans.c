/* Inodes without links. They stay for as long as the bucket keeps removed files, and while a mount has them open. Their
 * rows are ordered by time, in two queues, so only the first of each can be due. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/fs/fs_internal.h"

#define DISCARDED (UINT64_C(1) << 63) /* in `orphaned_ms`: the bucket's retention does not apply */

static void orphan_key(const struct fs_tree *x, const struct fs_inode *inode, struct row_key *out) {
    fs_key_of(x, FS_TAG_ORPHAN, inode->orphaned_ms, out);
    fs_key_add_number(out, inode->number);
}

int fs_orphan_add(struct fs_tree *x, struct fs_inode *inode, uint64_t directory, struct space_bytes name) {
    struct bucket_count *c = &x->partition.value.count;
    struct fs_orphan orphan = {.directory = directory, .name = name};
    struct row_key key, old;
    machine_count_subtract(&c->names, 1);
    machine_count_subtract(&c->bytes, inode->stored);
    c->old_versions++;
    c->old_bytes += inode->stored;
    x->head.orphanings++;
    inode->links = 0;
    inode->orphaned_ms = x->a->stamp_ms;
    orphan_key(x, inode, &key);
    int rc = fs_old_add(x, inode, directory, name, &old);
    if (rc == 0 && old.size > 0) {
        orphan.old = (struct space_bytes){old.bytes + x->base.size + 1, old.size - x->base.size - 1};
    }
    return rc ? rc : fs_plain_put(x, &key, &fs_orphan_schema, &orphan);
}

/* Deletes the row that makes the orphan with this key an old version. */
static int forget_path(struct fs_tree *x, const struct row_key *key) {
    struct fs_orphan orphan;
    struct row_key old;
    int rc = fs_plain_get(x, key, &fs_orphan_schema, &orphan);
    if (rc != 0 || orphan.old.size == 0) {
        return rc == ERR_NOT_FOUND || apply_tolerates_corruption(x->a, rc) ? 0 : rc;
    }
    fs_key(x, FS_TAG_OLD, &old);
    fs_key_add(&old, orphan.old.bytes, orphan.old.size);
    return fs_old_remove(x, &old);
}

static int dequeue(struct fs_tree *x, const struct fs_inode *inode) {
    struct row_key key;
    orphan_key(x, inode, &key);
    int rc = forget_path(x, &key);
    return rc ? rc : apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
}

int fs_orphan_discard(struct fs_tree *x, struct fs_inode *inode) {
    struct row_key key;
    int rc = dequeue(x, inode);
    inode->orphaned_ms |= DISCARDED;
    orphan_key(x, inode, &key);
    rc = rc ? rc : fs_plain_put(x, &key, &fs_orphan_schema, &(const struct fs_orphan){0});
    return rc ? rc : fs_inode_put(x, inode);
}

int fs_orphan_create(struct fs_tree *x, uint32_t mode, struct fs_inode *out) {
    *out = (struct fs_inode){.number = x->head.next_inode++, .mode = mode, .content = 1, .orphaned_ms = x->a->stamp_ms};
    x->partition.value.count.old_versions++;
    return fs_orphan_discard(x, out);
}

bool fs_orphan_is_discarded(const struct fs_inode *inode) {
    return inode->orphaned_ms & DISCARDED;
}

int fs_orphan_ancestor(const struct fs_tree *x, const struct fs_inode *inode, uint32_t levels, struct fs_inode *out) {
    struct fs_orphan orphan;
    struct row_key key;
    orphan_key(x, inode, &key);
    TRY(fs_plain_get(x, &key, &fs_orphan_schema, &orphan));
    TRY(fs_inode_find(x, orphan.directory, out));
    for (uint32_t level = 1; level < levels; level++) {
        TRY(fs_inode_find(x, out->parent, out));
    }
    return out->number == FS_ROOT ? ERR_NOT_FOUND : 0;
}

int fs_orphan_adopt(struct fs_tree *x, struct fs_inode *inode) {
    struct bucket_count *c = &x->partition.value.count;
    int rc = dequeue(x, inode);
    machine_count_subtract(&c->old_versions, 1);
    machine_count_subtract(&c->old_bytes, inode->stored);
    c->names++;
    c->bytes += inode->stored;
    inode->links = 1;
    inode->orphaned_ms = 0;
    return rc;
}

static int renew(struct fs_tree *x, struct fs_inode *inode) {
    struct row_key key;
    struct slice value;
    orphan_key(x, inode, &key);
    int rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&key), &value);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
    }
    buf_append(&x->a->row, value.bytes, value.size);
    rc = apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
    inode->orphaned_ms = x->a->stamp_ms | (inode->orphaned_ms & DISCARDED);
    orphan_key(x, inode, &key);
    rc = rc ? rc : apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
    return rc ? rc : fs_inode_put(x, inode);
}

int fs_keep(struct fs_tree *x) {
    const struct space_bytes list = x->q->data;
    int rc = 0;
    if (list.size % sizeof(uint64_t) != 0) {
        return fs_refuse(x, FS_INVALID);
    }
    for (size_t at = 0; at < list.size && rc == 0; at += sizeof(uint64_t)) {
        struct fs_inode inode;
        rc = fs_inode_find(x, get_u64(list.bytes + at), &inode);
        if (rc == 0 && inode.links == 0 && inode.number >= x->head.first_inode) {
            x->response.number++;
            rc = renew(x, &inode);
        }
        rc = rc == ERR_NOT_FOUND || apply_tolerates_corruption(x->a, rc) ? 0 : rc;
    }
    return rc;
}

/* ---- deleting ---- */

/* Finds the oldest orphan of a queue, if its time is over. ERR_NOT_FOUND. */
static int find_due_in(const struct fs_tree *x, uint64_t queue, uint64_t stamp_ms, struct row_key *ret_key,
                       uint64_t *ret_inode) {
    const struct bucket_settings *s = &x->partition.value.settings;
    const size_t prefix = x->base.size + 1;
    fs_key_of(x, FS_TAG_ORPHAN, queue, ret_key);
    int rc = fs_plain_seek(x, prefix, ret_key, NULL);
    if (rc != 0 || ret_key->size != prefix + 2 * sizeof(uint64_t)) {
        return rc ? rc : ERR_CORRUPT;
    }
    const uint64_t order = get_u64(ret_key->bytes + prefix), since_ms = order & ~DISCARDED;
    const uint64_t age_ms = stamp_ms > since_ms ? stamp_ms - since_ms : 0;
    const bool keeps =
        !(order & DISCARDED) && s->versions > 0 && (!(x->q->flags & FS_LOW_SPACE) || undo_is_configured(s));
    *ret_inode = get_u64(ret_key->bytes + prefix + sizeof(uint64_t));
    const bool is_over = age_ms > FS_ORPHAN_MS && (!keeps || (s->lasts_ms > 0 && age_ms > s->lasts_ms));
    return is_over || *ret_inode < x->head.first_inode ? 0 : ERR_NOT_FOUND;
}

static int find_due(const struct fs_tree *x, uint64_t stamp_ms, struct row_key *ret_key, uint64_t *ret_inode) {
    int rc = find_due_in(x, 0, stamp_ms, ret_key, ret_inode);
    return rc == ERR_NOT_FOUND ? find_due_in(x, DISCARDED, stamp_ms, ret_key, ret_inode) : rc;
}

int fs_reap_is_due(struct fs_tree *x, uint64_t stamp_ms, bool *ret_due) {
    struct row_key key;
    uint64_t inode = 0;
    int rc = find_due(x, stamp_ms, &key, &inode);
    if (rc == ERR_NOT_FOUND) {
        fs_key(x, FS_TAG_SWEEP, &key);
        rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&key), NULL);
    }
    *ret_due = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* The inode goes first, so that no request sees a file with only some of its blocks. */
static int delete_inode(struct fs_tree *x, uint64_t number) {
    struct bucket_count *c = &x->partition.value.count;
    struct fs_inode inode = {0};
    struct row_key key;
    int rc = fs_inode_find(x, number, &inode);
    if (rc != 0 && !apply_tolerates_corruption(x->a, rc)) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    if (number >= x->head.first_inode) {
        machine_count_subtract(&c->old_versions, 1);
        machine_count_subtract(&c->old_bytes, rc == 0 ? inode.stored : 0);
    }
    fs_key_of(x, FS_TAG_LOCKS, number, &key);
    rc = apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
    fs_key_of(x, FS_TAG_NAME, number, &key);
    rc = rc ? rc : apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
    fs_key_of(x, FS_TAG_INODE, number, &key);
    return rc ? rc : fs_row_delete(x, &key);
}

/* Deletes one block or extended attribute of a deleted inode. ERR_NOT_FOUND if none is left. */
static int delete_part(struct fs_tree *x, uint64_t number) {
    struct row_key at;
    uint64_t index = 0;
    int rc = fs_block_next(x, number, &index);
    if (rc != ERR_NOT_FOUND) {
        return rc ? rc : fs_block_set(x, &(struct fs_inode){.number = number}, index, &(const struct fs_block){0});
    }
    fs_key_of(x, FS_TAG_XATTR, number, &at);
    rc = fs_row_seek(x, at.size, &at);
    return rc ? rc : fs_row_delete(x, &at);
}

int fs_reap(struct fs_tree *x) {
    for (uint32_t rows = 0; rows < FS_PAGE_MAX; rows++) {
        struct row_key key;
        uint64_t number = 0;
        int rc = find_due(x, x->a->stamp_ms, &key, &number);
        if (rc == ERR_NOT_FOUND) {
            return fs_sweep(x);
        }
        rc = rc ? rc : forget_path(x, &key);
        rc = rc ? rc : delete_inode(x, number);
        rc = rc ? rc : delete_part(x, number);
        rc = rc == ERR_NOT_FOUND ? apply_del_row(x->a, TABLE_FS_IN_HARD, &key) : rc;
        if (rc != 0) {
            return rc;
        }
    }
    x->response.more = true;
    return 0;
}
