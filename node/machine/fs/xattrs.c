/* Extended attributes. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define LIST_ROWS_MAX 65536 /* a snapshot's list skips the attributes that were added later */

static uint32_t cost_of(const struct fs_request *q, size_t value_size) {
    return (uint32_t)(FS_XATTR_OVERHEAD + q->name.size + value_size);
}

/* Reads the inode and the attribute. A missing attribute has a value without bytes. */
static int xattr_get(struct fs_tree *x, struct row_key *ret_key, struct slice *ret_value) {
    const struct space_bytes name = x->q->name;
    *ret_value = (struct slice){0};
    if (name.size == 0 || name.size > FS_NAME_MAX || memchr(name.bytes, 0, name.size)) {
        return fs_refuse(x, FS_INVALID);
    }
    fs_key_of(x, FS_TAG_XATTR, x->q->inode, ret_key);
    fs_key_add(ret_key, name.bytes, name.size);
    int rc = fs_inode_get(x, x->q->inode, &x->response.inode);
    rc = fs_stops(x, rc) ? rc : fs_row_get(x, ret_key, ret_value);
    *ret_value = rc == 0 ? *ret_value : (struct slice){0};
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int fs_getxattr(struct fs_tree *x) {
    struct row_key key;
    struct slice value;
    int rc = xattr_get(x, &key, &value);
    x->response.data = (struct space_bytes){value.bytes, value.size};
    return rc == 0 && !value.bytes ? fs_refuse(x, FS_NO_XATTR) : rc;
}

int fs_listxattr(struct fs_tree *x) {
    struct row_key at;
    struct slice value;
    int rc = fs_inode_get(x, x->q->inode, &x->response.inode);
    fs_key_of(x, FS_TAG_XATTR, x->q->inode, &at);
    const size_t prefix = at.size;
    for (uint32_t rows = 0; !fs_stops(x, rc); rows++) {
        fs_key_add(&at, "\1", 1); /* the least later name */
        rc = rows < LIST_ROWS_MAX ? fs_row_seek(x, prefix, &at) : fs_refuse(x, FS_TOO_LARGE);
        if (fs_stops(x, rc) || at.size - prefix > FS_NAME_MAX) {
            return rc == ERR_NOT_FOUND ? 0 : fs_stops(x, rc) ? rc : ERR_CORRUPT;
        }
        rc = fs_row_get(x, &at, &value);
        if (rc == 0) {
            buf_append(&x->data, at.bytes + prefix, at.size - prefix);
            buf_append(&x->data, "", 1);
        }
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

static uint32_t bytes_without(const struct fs_tree *x, struct slice value) {
    const uint32_t bytes = x->response.inode.xattr_bytes, cost = value.bytes ? cost_of(x->q, value.size) : 0;
    return bytes > cost ? bytes - cost : 0;
}

int fs_setxattr(struct fs_tree *x) {
    const struct fs_request *q = x->q;
    struct row_key key;
    struct slice old;
    int rc = xattr_get(x, &key, &old);
    if (fs_stops(x, rc) || (q->flags & (old.bytes ? FS_NO_REPLACE : FS_MUST_EXIST))) {
        return rc ? rc : fs_refuse(x, old.bytes ? FS_EXISTS : FS_NO_XATTR);
    }
    const uint64_t bytes = (uint64_t)bytes_without(x, old) + cost_of(q, q->data.size);
    if (q->data.size > FS_XATTR_VALUE_MAX || bytes > FS_XATTR_BYTES_MAX) {
        return fs_refuse(x, FS_NO_SPACE);
    }
    rc = fs_row_retire(x, &key, NULL);
    if (rc != 0) {
        return rc;
    }
    buf_append(fs_row_begin(x), q->data.bytes, q->data.size);
    rc = apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
    x->response.inode.xattr_bytes = (uint32_t)bytes;
    return rc ? rc : fs_inode_changed(x, &x->response.inode);
}

int fs_removexattr(struct fs_tree *x) {
    struct row_key key;
    struct slice old;
    int rc = xattr_get(x, &key, &old);
    if (fs_stops(x, rc) || !old.bytes) {
        return rc ? rc : fs_refuse(x, FS_NO_XATTR);
    }
    x->response.inode.xattr_bytes = bytes_without(x, old);
    rc = fs_row_delete(x, &key);
    return rc ? rc : fs_inode_changed(x, &x->response.inode);
}
