/* Extended attributes. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "crypto/check.h"

#define LIST_ROWS_MAX 65536 /* a snapshot's list skips the attributes that were added later */

static uint32_t cost_of(const struct fs_request *request, size_t value_size) {
    return (uint32_t)(FS_XATTR_OVERHEAD + request->name.size + value_size);
}

/* Reads the inode and the attribute. A missing attribute has a value without bytes. */
static int xattr_get(struct fs_tree *tree, struct row_key *ret_key, struct slice *ret_value) {
    const struct space_bytes name = tree->request->name;
    if (name.size == 0 || name.size > FS_NAME_MAX || memchr(name.bytes, 0, name.size)) {
        return ERR_FS_INVALID;
    }
    TRY(fs_inode_get(tree, tree->request->inode, &tree->response.inode));
    fs_key_of(tree, FS_TAG_XATTR, tree->request->inode, ret_key);
    fs_key_add(ret_key, name.bytes, name.size);
    const int rc = fs_row_get(tree, ret_key, ret_value);
    if (rc != 0) {
        *ret_value = (struct slice){0};
        return ignore_not_found(rc);
    }
    CHECK(ret_value->bytes); /* Even an empty value must differ from a missing one. */
    return 0;
}

int fs_getxattr(struct fs_tree *tree) {
    struct row_key key;
    struct slice value;
    TRY(xattr_get(tree, &key, &value));
    if (!value.bytes) {
        return ERR_FS_NO_XATTR;
    }
    tree->response.data = (struct space_bytes){value.bytes, value.size};
    return 0;
}

int fs_listxattr(struct fs_tree *tree) {
    struct row_key at;
    struct slice value;
    TRY(fs_inode_get(tree, tree->request->inode, &tree->response.inode));
    fs_key_of(tree, FS_TAG_XATTR, tree->request->inode, &at);
    const size_t prefix = at.size;
    for (uint32_t rows = 0; rows < LIST_ROWS_MAX; rows++) {
        fs_key_add(&at, "\1", 1); /* the least later name */
        int rc = fs_row_seek(tree, prefix, &at);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (at.size - prefix > FS_NAME_MAX) {
            return ERR_CORRUPT;
        }
        rc = fs_row_get(tree, &at, &value);
        if (rc == ERR_NOT_FOUND) {
            continue;
        }
        if (rc != 0) {
            return rc;
        }
        buf_append(&tree->data, at.bytes + prefix, at.size - prefix);
        buf_append(&tree->data, "", 1);
    }
    return ERR_FS_TOO_LARGE;
}

static uint32_t bytes_without(const struct fs_tree *tree, struct slice value) {
    const uint32_t bytes = tree->response.inode.xattr_bytes;
    if (!value.bytes) {
        return bytes;
    }
    return (uint32_t)saturating_sub(bytes, cost_of(tree->request, value.size));
}

int fs_setxattr(struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    struct row_key key;
    struct slice old;
    TRY(xattr_get(tree, &key, &old));
    if (old.bytes && (request->flags & FS_NO_REPLACE)) {
        return ERR_FS_EXISTS;
    }
    if (!old.bytes && (request->flags & FS_MUST_EXIST)) {
        return ERR_FS_NO_XATTR;
    }
    const uint64_t bytes = (uint64_t)bytes_without(tree, old) + cost_of(request, request->data.size);
    if (request->data.size > FS_XATTR_VALUE_MAX || bytes > FS_XATTR_BYTES_MAX) {
        return ERR_FS_NO_SPACE;
    }

    TRY(fs_row_retire(tree, &key, NULL));
    buf_append(fs_row_begin(tree), request->data.bytes, request->data.size);
    TRY(apply_put_row(tree->context, TABLE_FS_IN_HARD, &key));
    tree->response.inode.xattr_bytes = (uint32_t)bytes;
    return fs_inode_changed(tree, &tree->response.inode);
}

int fs_removexattr(struct fs_tree *tree) {
    struct row_key key;
    struct slice old;
    TRY(xattr_get(tree, &key, &old));
    if (!old.bytes) {
        return ERR_FS_NO_XATTR;
    }
    tree->response.inode.xattr_bytes = bytes_without(tree, old);
    TRY(fs_row_delete(tree, &key));
    return fs_inode_changed(tree, &tree->response.inode);
}
