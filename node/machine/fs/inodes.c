/* The rows of inodes, and their part in the bucket's counts. An inode with links counts as a file, and an orphan as an
 * old version. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "crypto/check.h"

#define ROOT_MODE (FS_DIRECTORY | 01777u) /* until it is changed; a bucket has no user who could own it */

int fs_inode_find(const struct fs_tree *tree, uint64_t number, struct fs_inode *out) {
    struct row_key key;
    struct slice value;
    fs_key_of(tree, FS_TAG_INODE, number, &key);
    int rc = fs_row_get(tree, &key, &value);
    if (rc == ERR_NOT_FOUND && number == FS_ROOT) {
        *out = (struct fs_inode){.number = FS_ROOT, .mode = ROOT_MODE, .links = 2, .parent = FS_ROOT};
        out->device = tree->has_mount_rules ? FS_UNSET_ROOT : 0; /* The first change stores it. */
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    if (schema_decode(&fs_inode_schema, value.bytes, value.size, out) != 0) {
        return ERR_CORRUPT;
    }
    if (out->number != number) {
        return ERR_CORRUPT;
    }
    return 0;
}

int fs_inode_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out) {
    if (number != FS_ROOT && number < tree->head.first_inode) {
        return ERR_FS_NO_INODE;
    }
    int rc = fs_inode_find(tree, number, out);
    if (rc == 0) {
        rc = fs_scope_check(tree, out);
    }
    if (rc != 0 && fs_has_scope(tree->request)) {
        *out = (struct fs_inode){0}; /* It may be a part of the response. */
    }
    if (rc == ERR_NOT_FOUND) {
        return ERR_FS_NO_INODE;
    }
    return rc;
}

int fs_file_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out) {
    TRY(fs_inode_get(tree, number, out));
    if (fs_is_directory(out)) {
        return ERR_FS_IS_DIRECTORY;
    }
    if ((out->mode & FS_TYPE) != FS_FILE) {
        return ERR_FS_INVALID;
    }
    return 0;
}

int fs_inode_report(struct fs_tree *tree, uint64_t number) {
    const struct fs_request *request = tree->request;
    struct digest position = {0};
    struct version which = {0};
    if (number == FS_ALL_INODES) {
        fs_note_everything(tree);
    }
    if (request->op == FS_KEEP || tree->reported > FS_RECALLS_MAX) {
        return 0; /* FS_KEEP changes nothing that a mount shows. */
    }
    tree->reported++;
    put_u64(position.bytes, name_position(tree->name));
    put_u64(which.bytes, tree->reported > FS_RECALLS_MAX ? FS_ALL_INODES : number);
    /* The response to a rollback does not update its author's cache. */
    put_u64(which.bytes + sizeof(number), fs_is_rollback(request) ? 0 : request->holder);
    const bool is_new = request->op == FS_CREATE && number != request->inode;
    return apply_add_effect(tree->context, is_new ? EFFECT_INODE_CREATED : EFFECT_INODE_CHANGED, &position, &which);
}

int fs_inode_put(struct fs_tree *tree, const struct fs_inode *inode) {
    struct row_key key;
    fs_key_of(tree, FS_TAG_INODE, inode->number, &key);
    TRY(fs_inode_report(tree, inode->number));
    fs_note_inode(tree, inode);
    TRY(fs_row_retire(tree, &key, NULL));
    schema_encode(&fs_inode_schema, inode, fs_row_begin(tree));
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &key);
}

int fs_inode_changed(struct fs_tree *tree, struct fs_inode *inode) {
    inode->change++;
    inode->changed_ns = tree->request->now_ns;
    return fs_inode_put(tree, inode);
}

int fs_check_growth(const struct fs_tree *tree, const struct fs_inode *inode, uint64_t bytes) {
    const struct bucket_value *bucket = &tree->partition.value;
    CHECK(tree->context); /* Only a command loads the partition. */
    if (bytes == 0) {
        return 0;
    }
    if (inode->links == 0) { /* The bucket's count lacks the bytes of an orphan. */
        bytes += inode->stored;
    }
    if (!bucket_within_quota(&bucket->settings, &bucket->count, false, bytes)) {
        return ERR_FS_OVER_QUOTA;
    }
    return 0;
}

void fs_count_stored(struct fs_tree *tree, struct fs_inode *inode, uint64_t stored) {
    struct bucket_count *count = &tree->partition.value.count;
    uint64_t *bytes = inode->links > 0 ? &count->bytes : &count->old_bytes;
    machine_count_subtract(bytes, inode->stored);
    *bytes += stored;
    inode->stored = stored;
}
