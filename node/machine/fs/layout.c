/* Marks the partitions of a bucket with the layout `fs`, when it is created, and resets its tree when it is deleted. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/fs/layout_internal.h"

int fs_holds_reference(struct txn *txn, const struct name *name, const struct version *id, bool *ret_holds) {
    struct row_key key;
    row_key_bucket_of(name, &key);
    key.bytes[key.size++] = FS_TAG_HOLD;
    fs_key_add(&key, id->bytes, sizeof(id->bytes));
    return row_exists(txn, TABLE_FS_IN_HARD, &key, ret_holds);
}

int fs_has_snapshots(struct txn *txn, struct slice partition, bool *ret_has) {
    const size_t name_at = sizeof(uint64_t) + 1;
    const struct fs_request request = {0};
    struct fs_tree tree;
    struct name name;
    *ret_has = false;
    if (fs_name_of((const char *)partition.bytes + name_at, partition.size - name_at, &name) != 0) {
        return ERR_CORRUPT;
    }
    if (name_position(&name) != get_u64(partition.bytes)) {
        return 0;
    }
    const int rc = fs_tree_init(&tree, txn, &name, &request);
    *ret_has = rc == 0 && tree.head.newest_snapshot != 0;
    fs_tree_release(&tree);
    return rc;
}

/* Returns false if another partition holds the tree. */
static bool tree_name(const struct command *command, struct name *out) {
    const struct name *bucket = &command->u.bucket.bucket;
    if (fs_name_of(bucket->bucket, bucket->bucket_size, out) != 0) {
        return false;
    }
    return name_partition(out) == command->u.bucket.partition;
}

/* The partition's counts do not decide this alone, because they are lost with a corrupt row. */
static int check_deletion(struct txn *txn, const struct name *name, int *ret_status) {
    const struct fs_request request = {0};
    struct fs_tree tree;
    bool is_empty;
    TRY(fs_tree_init(&tree, txn, name, &request));
    const int rc = fs_is_empty(&tree, &(const struct fs_inode){.number = FS_ROOT}, &is_empty);
    const bool is_in_use = !is_empty || tree.head.newest_snapshot != 0;
    *ret_status = is_in_use ? ERR_IN_USE : 0;
    fs_tree_release(&tree);
    return rc;
}

int fs_layout_check(struct apply_context *context, const struct command *command,
                    const struct bucket_partition *partition, struct command_result *result) {
    struct name name;
    bool is_marked = false;
    TRY(row_exists(context->txn, TABLE_FS_IN_HARD, &partition->key, &is_marked));
    if (!is_marked || command->u.bucket.change.action != BUCKET_DELETE) {
        return 0;
    }
    if (!tree_name(command, &name)) {
        return 0;
    }
    return check_deletion(context->txn, &name, &result->status);
}

static int reset_rows(struct fs_tree *tree) {
    struct row_key key;
    size_t deleted = 0;
    tree->head.first_inode = tree->head.next_inode;
    tree->head.history_ms = 0;
    TRY(fs_inode_report(tree, FS_ALL_INODES));
    fs_key(tree, FS_TAG_HEAD, &key);
    TRY(fs_plain_put(tree, &key, &fs_head_schema, &tree->head));
    fs_key_of(tree, FS_TAG_INODE, FS_ROOT, &key);
    TRY(apply_del_row(tree->context, TABLE_FS_IN_HARD, &key));
    fs_key_of(tree, FS_TAG_LOCKS, FS_ROOT, &key);
    TRY(apply_del_row(tree->context, TABLE_FS_IN_HARD, &key));
    fs_key_of(tree, FS_TAG_XATTR, FS_ROOT, &key);
    return txn_del_range(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), row_key_slice(&key), SIZE_MAX, &deleted);
}

/* The head stays, so that a later bucket of this name reuses no inode number. FS_REAP deletes the orphans. */
static int reset_tree(struct apply_context *context, const struct name *name, struct bucket_partition *partition) {
    const struct fs_request request = {0};
    struct fs_tree tree;
    partition->value.count = (struct bucket_count){0};
    TRY(fs_tree_init(&tree, context->txn, name, &request));
    tree.context = context;
    const int rc = reset_rows(&tree);
    fs_tree_release(&tree);
    return rc;
}

int fs_layout_apply(struct apply_context *context, const struct command *command, struct bucket_partition *partition) {
    const struct bucket_change *change = &command->u.bucket.change;
    struct name name;
    bool is_marked = false;
    if (change->kind.layout == LAYOUT_FS) {
        cbor_put_uint(&context->row, change->kind.layout);
        return apply_put_row(context, TABLE_FS_IN_HARD, &partition->key);
    }
    if (change->action != BUCKET_DELETE) {
        return 0;
    }

    TRY(row_exists(context->txn, TABLE_FS_IN_HARD, &partition->key, &is_marked));
    if (!is_marked) {
        return 0;
    }
    if (tree_name(command, &name)) {
        TRY(reset_tree(context, &name, partition));
    }
    return apply_del_row(context, TABLE_FS_IN_HARD, &partition->key);
}
