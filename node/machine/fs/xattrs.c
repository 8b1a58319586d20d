/* Extended attributes. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "node/wire/fs_acl.h"
#include "crypto/check.h"

#define LIST_ROWS_MAX 65536 /* a snapshot's list skips the attributes that were added later */

static uint32_t cost_of(struct space_bytes name, size_t value_size) {
    return (uint32_t)(FS_XATTR_OVERHEAD + name.size + value_size);
}

static void xattr_key(const struct fs_tree *tree, uint64_t inode, struct space_bytes name, struct row_key *out) {
    fs_key_of(tree, FS_TAG_XATTR, inode, out);
    fs_key_add(out, name.bytes, name.size);
}

int fs_xattr_get(const struct fs_tree *tree, const struct fs_inode *inode, struct space_bytes name, struct slice *out) {
    struct row_key key;
    xattr_key(tree, inode->number, name, &key);
    const int rc = fs_row_get(tree, &key, out);
    if (rc != 0) {
        *out = (struct slice){0};
        return ignore_not_found(rc);
    }
    CHECK(out->bytes); /* Even an empty value must differ from a missing one. */
    return 0;
}

/* A corrupt attribute stays counted. */
static int count_others(const struct fs_tree *tree, const struct fs_inode *inode, struct space_bytes name,
                        uint32_t *ret_bytes) {
    struct slice old;
    TRY(apply_ignore_corruption(tree->context, fs_xattr_get(tree, inode, name, &old)));
    *ret_bytes = (uint32_t)saturating_sub(inode->xattr_bytes & ~FS_ACL_FLAGS, old.bytes ? cost_of(name, old.size) : 0);
    return 0;
}

int fs_xattr_put(struct fs_tree *tree, struct fs_inode *inode, struct space_bytes name, struct space_bytes value) {
    struct row_key key;
    uint32_t bytes;
    TRY(count_others(tree, inode, name, &bytes));
    bytes += cost_of(name, value.size);
    if (value.size > FS_XATTR_VALUE_MAX || bytes > FS_XATTR_BYTES_MAX) {
        return ERR_FS_NO_SPACE;
    }
    inode->xattr_bytes = (inode->xattr_bytes & FS_ACL_FLAGS) | bytes;
    xattr_key(tree, inode->number, name, &key);
    TRY(fs_row_retire(tree, &key, NULL));
    buf_append(fs_row_begin(tree), value.bytes, value.size);
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &key);
}

int fs_xattr_delete(struct fs_tree *tree, struct fs_inode *inode, struct space_bytes name) {
    struct row_key key;
    uint32_t bytes;
    TRY(count_others(tree, inode, name, &bytes));
    inode->xattr_bytes = (inode->xattr_bytes & FS_ACL_FLAGS) | bytes;
    xattr_key(tree, inode->number, name, &key);
    return fs_row_delete(tree, &key);
}

/* ---- requests ---- */

/* Reads the request's inode and attribute. */
static int requested_get(struct fs_tree *tree, struct slice *ret_value) {
    const struct space_bytes name = tree->request->name;
    if (name.size == 0 || name.size > FS_NAME_MAX || memchr(name.bytes, 0, name.size)) {
        return ERR_FS_INVALID;
    }
    TRY(fs_inode_get(tree, tree->request->inode, &tree->response.inode));
    return fs_xattr_get(tree, &tree->response.inode, name, ret_value);
}

int fs_getxattr(struct fs_tree *tree) {
    struct slice value;
    TRY(requested_get(tree, &value));
    if (fs_acl_kind(tree->request->name) == FS_ACCESS_ACL && (tree->response.inode.xattr_bytes & FS_ACCESS_ACL)) {
        return fs_get_access_acl(tree);
    }
    if (!value.bytes) {
        return ERR_FS_NO_XATTR;
    }
    tree->response.data = (struct space_bytes){value.bytes, value.size};
    return 0;
}

int fs_xattr_names(const struct fs_tree *tree, uint64_t inode, struct buf *out) {
    struct row_key at;
    struct slice value;
    fs_key_of(tree, FS_TAG_XATTR, inode, &at);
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
        buf_append(out, at.bytes + prefix, at.size - prefix);
        buf_append(out, "", 1);
        TRY(out->error);
    }
    return ERR_FS_TOO_LARGE;
}

int fs_listxattr(struct fs_tree *tree) {
    TRY(fs_inode_get(tree, tree->request->inode, &tree->response.inode));
    return fs_xattr_names(tree, tree->request->inode, &tree->data);
}

/* A client of release 0.4.0 takes an ACL for an ordinary attribute, as do the replicas before protocol 11. */
static bool changes_acl(const struct fs_tree *tree) {
    return fs_has_history(tree) && fs_acl_kind(tree->request->name) != 0;
}

int fs_setxattr(struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    struct slice old;
    if (changes_acl(tree)) {
        return fs_set_acl(tree);
    }
    TRY(requested_get(tree, &old));
    if (old.bytes && (request->flags & FS_NO_REPLACE)) {
        return ERR_FS_EXISTS;
    }
    if (!old.bytes && (request->flags & FS_MUST_EXIST)) {
        return ERR_FS_NO_XATTR;
    }
    TRY(fs_xattr_put(tree, &tree->response.inode, request->name, request->data));
    return fs_inode_changed(tree, &tree->response.inode);
}

int fs_removexattr(struct fs_tree *tree) {
    struct slice old;
    if (changes_acl(tree)) {
        return fs_set_acl(tree);
    }
    TRY(requested_get(tree, &old));
    if (!old.bytes) {
        return ERR_FS_NO_XATTR;
    }
    TRY(fs_xattr_delete(tree, &tree->response.inode, tree->request->name));
    return fs_inode_changed(tree, &tree->response.inode);
}
