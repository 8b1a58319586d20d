/* The rows of inodes, and their part in the bucket's counts. An inode with links counts as a file, and an orphan as an
 * old version. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define ROOT_MODE (FS_DIRECTORY | 01777u) /* until it is changed; a bucket has no user who could own it */

int fs_inode_find(const struct fs_tree *x, uint64_t number, struct fs_inode *out) {
    struct row_key key;
    struct slice value;
    fs_key_of(x, FS_TAG_INODE, number, &key);
    int rc = fs_row_get(x, &key, &value);
    if (rc == ERR_NOT_FOUND && number == FS_ROOT) {
        *out = (struct fs_inode){.number = FS_ROOT, .mode = ROOT_MODE, .links = 2, .parent = FS_ROOT};
        return 0;
    }
    return rc == 0 && (schema_decode(&fs_inode_schema, value.bytes, value.size, out) != 0 || out->number != number)
               ? ERR_CORRUPT
               : rc;
}

int fs_inode_get(struct fs_tree *x, uint64_t number, struct fs_inode *out) {
    int rc = number == FS_ROOT || number >= x->head.first_inode ? fs_inode_find(x, number, out) : ERR_NOT_FOUND;
    return rc == ERR_NOT_FOUND ? fs_refuse(x, FS_NO_INODE) : rc;
}

int fs_file_get(struct fs_tree *x, uint64_t number, struct fs_inode *out) {
    int rc = fs_inode_get(x, number, out);
    if (fs_stops(x, rc) || (out->mode & FS_TYPE) == FS_FILE) {
        return rc;
    }
    return fs_refuse(x, fs_is_directory(out) ? FS_IS_DIRECTORY : FS_INVALID);
}

int fs_inode_put(struct fs_tree *x, const struct fs_inode *inode) {
    struct row_key key;
    fs_key_of(x, FS_TAG_INODE, inode->number, &key);
    int rc = fs_row_retire(x, &key, NULL);
    if (rc != 0) {
        return rc;
    }
    schema_encode(&fs_inode_schema, inode, fs_row_begin(x));
    return apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
}

int fs_inode_changed(struct fs_tree *x, struct fs_inode *inode) {
    inode->change++;
    inode->changed_ns = x->q->now_ns;
    return fs_inode_put(x, inode);
}

void fs_check_growth(struct fs_tree *x, const struct fs_inode *inode, uint64_t bytes) {
    const struct bucket_value *v = &x->partition.value;
    if (bytes > 0 && !bucket_within_quota(&v->settings, &v->count, false, bytes + (inode->links ? 0 : inode->stored))) {
        fs_refuse(x, FS_OVER_QUOTA);
    }
}

void fs_count_stored(struct fs_tree *x, struct fs_inode *inode, uint64_t stored) {
    struct bucket_count *c = &x->partition.value.count;
    uint64_t *bytes = inode->links > 0 ? &c->bytes : &c->old_bytes;
    machine_count_subtract(bytes, inode->stored);
    *bytes += stored;
    inode->stored = stored;
}
