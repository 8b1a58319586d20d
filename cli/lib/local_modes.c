/* The modes of local files and of their stored copies. With an ACL, the group bits of a mode are only its mask, so a
 * copy without the ACL gets a narrower mode. */
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cli/lib/internal.h"
#include "cli/lib/shoal_tree.h"
#include "crypto/errors.h"
#include "node/base/file_record.h"
#include "node/base/posix_acl.h"
#include "node/base/time_units.h"
#include "node/system/libc.h"

int shoal_local_attributes(const char *path, struct shoal_attributes *out) {
    uint8_t acl[FS_ACL_MAX];
    struct stat st;
    if (!path || !out) {
        return lib_set_error(ERR_INVALID, "shoal_local_attributes: an argument is NULL");
    }
    if (stat(path, &st) != 0) {
        return lib_file_failed("describe", path);
    }

    uint32_t mode = st.st_mode;
    const ssize_t size = getxattr(path, XATTR_ACCESS_ACL, acl, sizeof(acl));
    if (size > 0 && fs_acl_valid(acl, (size_t)size)) {
        mode = fs_acl_narrow(acl, (size_t)size, mode);
    }
    *out = (struct shoal_attributes){.mode = mode | METADATA_NO_XATTRS,
                                     .mtime_ns =
                                         (uint64_t)st.st_mtim.tv_sec * NS_PER_SECOND + (uint64_t)st.st_mtim.tv_nsec};
    return 0;
}

int shoal_local_permissions(const struct shoal_attributes *stored) {
    uint8_t acl[FS_ACL_MAX];
    struct file_record record;
    struct file_xattr found;
    if (!stored || (stored->mode & METADATA_MODE_BITS) == 0 || S_ISLNK(stored->mode)) {
        return -1;
    }
    const uint32_t mode = stored->mode & ACCESSPERMS;
    if (!file_record_decode(stored->mode, stored->user, stored->user_size, &record)) {
        return (int)(mode & S_IRWXU);
    }
    const bool has_acl = file_xattrs_find(record.xattrs, record.xattrs_size, XATTR_ACCESS_ACL, &found);
    if (!has_acl || !fs_acl_valid(found.value, found.size)) {
        return (int)mode;
    }
    memcpy(acl, found.value, found.size);
    fs_acl_chmod(acl, found.size, mode); /* A file system may have changed the mode since the ACL was recorded. */
    return (int)(fs_acl_narrow(acl, found.size, mode) & ACCESSPERMS);
}
