/* See replace.h. The group bits of a mode mean nothing by themselves: they belong to the file's group, or they are the
 * mask of its ACL. So a new file gets them only together with that group and that ACL. */
#include "cli/tree/disk/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>

#include "cli/term/command.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/disk/safe_path.h"
#include "crypto/check.h"
#include "node/base/posix_acl.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define CLASS_BITS 3

static bool is_refusal(int error) {
    return error == EPERM || error == EACCES || error == EINVAL || error == ENOTSUP || error == ENOSYS;
}

/* Reading an ACL needs no right to read the file. Returns an errno. */
static int read_old(const struct replaced_file *old, struct file_metadata *out) {
    const int fd = safe_open(old->directory, old->name, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    const struct metadata_file file = {fd, old->path};
    int error = 0;
    *out = (struct file_metadata){0};
    if (!old->keeps_xattrs || metadata_read_xattrs(file, &(const struct metadata_policy){.xattrs = true}, out) != 0) {
        error = metadata_read_acl(file, out);
    }
    sys_close(fd);
    return is_refusal(error) ? 0 : error;
}

static int set_owner(int fd, uid_t user, gid_t group) {
    return sys_set_owner(fd, user, group) == 0 ? 0 : errno;
}

/* Only root can give a file away. Other users can keep a group to which they belong. Returns an errno. */
static int take_owner(int fd, const struct stat *old) {
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return errno;
    }
    if (st.st_uid != old->st_uid) {
        const int error = set_owner(fd, old->st_uid, old->st_gid);
        if (!is_refusal(error)) {
            return error;
        }
    }
    if (st.st_gid == old->st_gid) {
        return 0;
    }
    return set_owner(fd, (uid_t)-1, old->st_gid);
}

/* In another group, the file grants only what the old group and all others had alike. */
static uint32_t mode_for_other_group(uint32_t mode, const struct file_xattr *acl) {
    const uint32_t narrow = acl->size > 0 ? fs_acl_narrow(acl->value, acl->size, mode) : mode;
    const uint32_t common = narrow & narrow >> CLASS_BITS & S_IRWXO;
    return (mode & ~(uint32_t)(S_IRWXG | S_IRWXO)) | common << CLASS_BITS | common;
}

/* The new file may have an ACL from its directory, which the old one lacks. Returns an errno. */
static int set_acl(int fd, uint32_t mode, const struct file_xattr *acl) {
    uint8_t value[FS_ACL_MAX];
    struct file_metadata own = {0};
    if (acl->size > 0) {
        memcpy(value, acl->value, acl->size);
        fs_acl_chmod(value, acl->size, mode);
        return fsetxattr(fd, XATTR_ACCESS_ACL, value, acl->size, 0) == 0 ? 0 : errno;
    }
    int error = metadata_read_acl((struct metadata_file){.fd = fd}, &own);
    if (own.xattrs_size > 0 && fremovexattr(fd, XATTR_ACCESS_ACL) != 0) {
        error = errno;
    } else if (is_refusal(error)) {
        error = 0;
    }
    metadata_release(&own);
    return error;
}

/* An entry of the ACL stands in for a group that this user cannot keep. The mode then shows the mask, and so equals the
 * stored one. Linux ignores an ACL whose mask is empty. */
static bool name_old_group(int fd, uint32_t mode, const struct file_xattr *old, gid_t group) {
    uint8_t value[FS_ACL_MAX];
    const uint32_t common = mode_for_other_group(mode, old) & S_IRWXO;
    const struct file_xattr acl = {.value = value,
                                   .size = fs_acl_name_group(old->value, old->size, mode, group, common, value)};
    return (mode & S_IRWXG) && acl.size > 0 && set_acl(fd, mode, &acl) == 0;
}

static struct file_xattr acl_of(const struct file_metadata *m) {
    struct file_xattr acl;
    const bool has_acl = file_xattrs_find(m->xattrs, m->xattrs_size, XATTR_ACCESS_ACL, &acl);
    return has_acl && fs_acl_valid(acl.value, acl.size) ? acl : (struct file_xattr){0};
}

/* Everyone may read the file, and its group has no rights of its own. */
static bool is_public(const struct stat *st, const struct file_metadata *m) {
    const struct file_xattr acl = acl_of(m);
    return acl.size == 0 && (st->st_mode & S_IROTH) && mode_for_other_group(st->st_mode, &acl) == st->st_mode;
}

void replace_leave_acl(struct file_metadata *m) {
    file_xattrs_remove(m->xattrs, &m->xattrs_size, XATTR_ACCESS_ACL);
    m->flags |= METADATA_MORE_XATTRS;
}

static int inherit(const struct replaced_file *old, const struct stat *st, const struct file_metadata *was, int fd,
                   struct file_metadata *m) {
    const bool may_narrow = !old->restores_mode || m->mode == 0;
    const bool keeps_mode = old->keeps_mode || m->mode == 0;
    const bool keeps_acl = keeps_mode || !metadata_knows_xattrs(m);
    int owner_error = 0;
    if (!(m->flags & METADATA_OWNER)) {
        owner_error = take_owner(fd, st);
    }
    if (owner_error != 0 && !is_refusal(owner_error)) {
        return owner_error;
    }
    if (owner_error == 0 && !keeps_acl) {
        return 0;
    }

    const uint32_t wanted = keeps_mode ? S_IFREG | (st->st_mode & ACCESSPERMS) : m->mode;
    struct file_xattr acl = acl_of(keeps_acl ? was : m);
    const uint32_t mode = owner_error != 0 ? mode_for_other_group(wanted, &acl) : wanted;
    if (mode != wanted && !may_narrow) {
        /* The next run would remove an ACL that differs from a stored one. */
        if (keeps_acl && name_old_group(fd, wanted, &acl, st->st_gid)) {
            replace_leave_acl(m);
            return 0;
        }
        return is_public(st, was) ? 0 : REPLACE_FOREIGN_GROUP;
    }
    if (owner_error != 0) {
        acl.size = 0;
    }
    if (mode != wanted) {
        cli_warning("%s: this user cannot keep its group, so it gets the mode %03o", old->path, mode & ACCESSPERMS);
    }
    const int error = set_acl(fd, mode, &acl);
    replace_leave_acl(m);
    if (error != 0) {
        return error;
    }
    if (m->mode != 0) {
        m->mode = mode;
        return 0;
    }
    return fchmod(fd, mode & ACCESSPERMS) == 0 ? 0 : errno;
}

int replace_inherit(const struct replaced_file *old, int fd, struct file_metadata *m) {
    struct file_metadata was;
    struct stat st;
    if (fstatat(old->directory, old->name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno == ENOENT ? 0 : errno;
    }
    if (!S_ISREG(st.st_mode)) {
        return 0;
    }
    int error = read_old(old, &was);
    if (error == 0) {
        error = inherit(old, &st, &was, fd, m);
    }
    if (error == 0 && old->keeps_xattrs) {
        CHECK(!m->xattrs);
        m->xattrs = was.xattrs;
        m->xattrs_size = was.xattrs_size;
        m->flags &= ~(uint32_t)METADATA_NO_XATTRS;
        replace_leave_acl(m);
        return 0;
    }
    metadata_release(&was);
    return error;
}
