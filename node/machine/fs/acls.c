/* POSIX ACLs and their inheritance. A mount's kernel enforces them.
 *
 * An ACL is an extended attribute, with a flag in its inode. The mode overrides three entries of an access ACL, so no
 * change of a mode needs to know about it. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "node/wire/fs_acl.h"

/* A copy, because a write ends the life of a row that was read. */
struct stored_acl {
    size_t size; /* 0: there is none */
    uint8_t bytes[FS_ACL_MAX];
};

static struct space_bytes acl_bytes(const struct stored_acl *acl) {
    return (struct space_bytes){acl->bytes, acl->size};
}

static int acl_get(const struct fs_tree *tree, const struct fs_inode *inode, uint32_t kind, struct stored_acl *out) {
    struct slice value;
    out->size = 0;
    if (!(inode->xattr_bytes & kind)) {
        return 0;
    }
    TRY(fs_xattr_get(tree, inode, fs_acl_name(kind), &value));
    if (!value.bytes || !fs_acl_valid(value.bytes, value.size)) {
        return ERR_CORRUPT;
    }
    memcpy(out->bytes, value.bytes, value.size);
    out->size = value.size;
    return 0;
}

/* An empty ACL removes the present one. */
static int acl_put(struct fs_tree *tree, struct fs_inode *inode, uint32_t kind, struct space_bytes acl) {
    if (acl.size > 0 && (kind == FS_DEFAULT_ACL || !fs_acl_is_minimal(acl.size))) {
        TRY(fs_xattr_put(tree, inode, fs_acl_name(kind), acl));
        inode->xattr_bytes |= kind;
        return 0;
    }
    if (!(inode->xattr_bytes & kind)) {
        return 0;
    }
    inode->xattr_bytes &= ~kind;
    return fs_xattr_delete(tree, inode, fs_acl_name(kind));
}

int fs_get_access_acl(struct fs_tree *tree) {
    struct stored_acl acl;
    TRY(acl_get(tree, &tree->response.inode, FS_ACCESS_ACL, &acl));
    fs_acl_chmod(acl.bytes, acl.size, tree->response.inode.mode);
    buf_append(&tree->data, acl.bytes, acl.size);
    return 0;
}

/* As with chmod(2), an owner must not make a program that runs with a foreign group. */
static void take_mode(struct fs_inode *inode, struct space_bytes acl, const struct fs_set *caller) {
    inode->mode = (inode->mode & ~FS_ACL_MODE) | fs_acl_mode(acl.bytes, acl.size);
    if (!fs_is_directory(inode) && caller->uid != 0 && caller->gid != inode->gid) {
        inode->mode &= ~FS_SET_GROUP;
    }
}

int fs_set_acl(struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    const struct space_bytes acl = request->op == FS_REMOVEXATTR ? (struct space_bytes){0} : request->data;
    const uint32_t kind = fs_acl_kind(request->name);
    struct fs_inode *inode = &tree->response.inode;
    if (kind == 0 || (acl.size > 0 && !fs_acl_valid(acl.bytes, acl.size))) {
        return ERR_FS_INVALID;
    }
    TRY(fs_inode_get(tree, request->inode, inode));
    if ((inode->mode & FS_TYPE) == FS_SYMLINK) {
        return ERR_FS_INVALID;
    }
    if (kind == FS_DEFAULT_ACL && acl.size > 0 && !fs_is_directory(inode)) {
        return ERR_FS_NOT_DIRECTORY;
    }

    TRY(acl_put(tree, inode, kind, acl));
    if (kind == FS_ACCESS_ACL && acl.size > 0) {
        take_mode(inode, acl, &request->set);
    }
    if (fs_is_directory(inode)) {
        TRY(fs_description_adopt(tree, inode));
    }
    return fs_inode_changed(tree, inode);
}

int fs_acls_inherit(struct fs_tree *tree, const struct fs_inode *directory, uint32_t masked, struct fs_inode *inode) {
    struct stored_acl acl;
    TRY(acl_get(tree, directory, FS_DEFAULT_ACL, &acl));
    if (acl.size == 0 || (inode->mode & FS_TYPE) == FS_SYMLINK) {
        return 0;
    }
    inode->mode |= masked & FS_ACL_MODE;
    inode->mode &= fs_acl_mode(acl.bytes, acl.size) | ~FS_ACL_MODE;
    if (fs_is_directory(inode)) {
        TRY(acl_put(tree, inode, FS_DEFAULT_ACL, acl_bytes(&acl)));
    }
    return acl_put(tree, inode, FS_ACCESS_ACL, acl_bytes(&acl));
}

int fs_acls_copy(struct fs_tree *tree, const struct fs_inode *from, struct fs_inode *to) {
    struct stored_acl acl;
    TRY(acl_get(tree, from, FS_ACCESS_ACL, &acl));
    TRY(acl_put(tree, to, FS_ACCESS_ACL, acl_bytes(&acl)));
    TRY(acl_get(tree, from, FS_DEFAULT_ACL, &acl));
    return acl_put(tree, to, FS_DEFAULT_ACL, acl_bytes(&acl));
}

/* ---- puts and copies ---- */

int fs_acl_keep(struct fs_tree *tree, const struct fs_inode *before, struct fs_inode *inode) {
    const uint32_t wanted = inode->mode;
    struct stored_acl acl;
    inode->uid = before->uid;
    inode->gid = before->gid;
    inode->mode = (before->mode & ~FS_ACL_OWNER) | (wanted & FS_ACL_OWNER);
    if (!(wanted & FS_ACL_OTHERS)) {
        inode->mode &= ~FS_ACL_OTHERS;
    }
    if (wanted & FS_ACL_GROUP) {
        return 0;
    }
    TRY(acl_get(tree, inode, FS_ACCESS_ACL, &acl));
    fs_acl_deny_owning_group(acl.bytes, acl.size);
    return acl_put(tree, inode, FS_ACCESS_ACL, acl_bytes(&acl));
}

int fs_acl_reset(struct fs_tree *tree, const struct fs_inode *directory, struct fs_inode *inode) {
    struct stored_acl acl;
    TRY(acl_get(tree, directory, FS_DEFAULT_ACL, &acl));
    return acl_put(tree, inode, FS_ACCESS_ACL, acl_bytes(&acl));
}

int fs_acl_impose(struct fs_tree *tree, const struct fs_inode *directory, struct space_bytes recorded,
                  struct fs_inode *inode) {
    struct stored_acl limit;
    TRY(acl_get(tree, directory, FS_DEFAULT_ACL, &limit));
    if (limit.size > 0) {
        inode->mode &= fs_acl_mode(limit.bytes, limit.size) | ~(FS_ACL_GROUP | FS_ACL_OTHERS);
    }
    if (recorded.size == 0) {
        return 0;
    }
    return acl_put(tree, inode, FS_ACCESS_ACL, recorded);
}

int fs_acl_show(const struct fs_tree *tree, const struct fs_inode *inode, struct space_bytes recorded,
                struct fs_acl_view *out) {
    struct stored_acl acl;
    const int rc = acl_get(tree, inode, FS_ACCESS_ACL, &acl);
    *out = (struct fs_acl_view){.mode = inode->mode};
    if (rc != 0) {
        out->mode &= ~(FS_ACL_GROUP | FS_ACL_OTHERS);
        return tree->context ? apply_ignore_corruption(tree->context, rc) : rc;
    }
    if (acl.size == 0) {
        return 0;
    }
    if (recorded.size == acl.size) {
        fs_acl_chmod(acl.bytes, acl.size, fs_acl_mode(recorded.bytes, recorded.size));
        out->is_recorded = memcmp(acl.bytes, recorded.bytes, acl.size) == 0;
    }
    if (!out->is_recorded) {
        out->mode = fs_acl_narrow(acl.bytes, acl.size, inode->mode);
    }
    return 0;
}
