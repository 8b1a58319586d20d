/* Reads the metadata of local files, and applies stored metadata to them. */
#include "cli/tree/disk/metadata_io.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "crypto/prefix.h"
#include "node/base/posix_acl.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define NAMES_SIZE 65536 /* the limit of listxattr(2) */

struct metadata_policy metadata_default_policy(void) {
    bool is_root = geteuid() == 0;
    return (struct metadata_policy){.owners = is_root, .xattrs = true, .privileged = is_root};
}

static ssize_t get_xattr(struct metadata_file file, const char *name, uint8_t *value, size_t size) {
    return file.fd >= 0 ? fgetxattr(file.fd, name, value, size) : lgetxattr(file.path, name, value, size);
}

/* The kernel allocates the size that it is given, and most files have no attributes. */
static ssize_t list_xattrs(struct metadata_file file, char list[NAMES_SIZE]) {
    const ssize_t size = file.fd >= 0 ? flistxattr(file.fd, NULL, 0) : llistxattr(file.path, NULL, 0);
    if (size <= 0) {
        return size;
    }
    return file.fd >= 0 ? flistxattr(file.fd, list, NAMES_SIZE) : llistxattr(file.path, list, NAMES_SIZE);
}

/* Without this, every file of a Windows profile would be stored as private. */
uint32_t metadata_mode_of(const struct stat *st) {
    if (SYS_HAS_MODES) {
        return st->st_mode;
    }
    return st->st_mode | (S_ISDIR(st->st_mode) ? 0755 : 0644);
}

uint32_t metadata_narrow_mode(struct metadata_file file, uint32_t mode) {
    uint8_t acl[FS_ACL_MAX];
    const ssize_t size = get_xattr(file, XATTR_ACCESS_ACL, acl, sizeof(acl));
    return size > 0 && fs_acl_valid(acl, (size_t)size) ? fs_acl_narrow(acl, (size_t)size, mode) : mode;
}

/* It keeps more than a record holds; metadata_fit decides. */
static int add_xattr(struct metadata_file file, const char *name, struct buf *all, uint32_t *flags) {
    uint8_t value[FS_ACL_MAX];
    const ssize_t size = get_xattr(file, name, value, sizeof(value));
    if (size < 0 && errno != ERANGE) {
        return errno == ENODATA ? 0 : errno;
    }
    if (size < 0 && strcmp(name, XATTR_ACCESS_ACL) == 0) {
        return E2BIG; /* The mode alone may grant more. */
    }
    if (size >= 0) {
        file_xattrs_set(all, &(const struct file_xattr){name, value, (size_t)size});
    } else {
        *flags |= METADATA_MORE_XATTRS;
    }
    return all->error ? ENOMEM : 0;
}

/* Without a policy, it reads only the access ACL. */
static int read_xattrs(struct metadata_file file, const struct metadata_policy *policy, struct file_metadata *m) {
    char list[NAMES_SIZE];
    const ssize_t size = list_xattrs(file, list);
    if (size <= 0) {
        if (size == 0 || errno == ENOTSUP || errno == ENOSYS) {
            return 0;
        }
        return errno;
    }

    struct buf all;
    int error = 0;
    buf_init(&all, SIZE_MAX);
    for (const char *name = list; error == 0 && name < list + size; name += strlen(name) + 1) {
        if (policy ? metadata_xattr_allowed(name, policy) : strcmp(name, XATTR_ACCESS_ACL) == 0) {
            error = add_xattr(file, name, &all, &m->flags);
        }
    }
    if (error == 0) {
        buf_detach(&all, &m->xattrs, &m->xattrs_size);
    }
    buf_release(&all);
    return error;
}

int metadata_read_acl(struct metadata_file file, struct file_metadata *m) {
    return read_xattrs(file, NULL, m);
}

int metadata_read_xattrs(struct metadata_file file, const struct metadata_policy *policy, struct file_metadata *m) {
    int error = 0;
    if (policy->xattrs) {
        error = read_xattrs(file, policy, m);
    }
    if (error != 0 || !policy->xattrs) {
        m->flags |= METADATA_NO_XATTRS;
    } else {
        m->flags &= ~(uint32_t)METADATA_NO_XATTRS;
    }
    return error;
}

int metadata_read(struct metadata_file file, const struct stat *st, const struct metadata_policy *policy,
                  struct file_metadata *out) {
    *out = (struct file_metadata){
        .mode = metadata_mode_of(st), .mtime_ns = metadata_time_of(&st->st_mtim), .uid = st->st_uid, .gid = st->st_gid};
    if (policy->owners) {
        out->flags |= METADATA_OWNER;
    }
    if (S_ISREG(st->st_mode) && st->st_blocks * STAT_BLOCK_SIZE < st->st_size) {
        out->flags |= METADATA_SPARSE;
    }
    return metadata_read_xattrs(file, policy, out);
}

/* ---- applying ---------------------------------------------------------------------------------------------------- */

/* It repeats the access time, because some FUSE drivers silently ignore a call with UTIME_OMIT. */
int metadata_set_time(int fd, const char *name, uint64_t time_ns) {
    struct stat st;
    const int rc = name ? fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) : fstat(fd, &st);
    if (rc != 0) {
        return -1;
    }
    const struct timespec times[2] = {st.st_atim, metadata_timespec(time_ns)};
    if (!name) {
        return futimens(fd, times);
    }
    return utimensat(fd, name, times, AT_SYMLINK_NOFOLLOW);
}

/* Keeps the first failure, with the current errno. */
static void note_failure(struct metadata_failure *failure, int rc, const char *what, const char *remedy) {
    if (rc != 0 && failure->error == 0) {
        *failure = (struct metadata_failure){.error = errno, .what = what, .remedy = remedy};
    }
}

static void apply_owner(int fd, const struct file_metadata *m, struct metadata_failure *failure) {
    struct stat st;
    if (!(m->flags & METADATA_OWNER)) {
        return;
    }
    if (fstat(fd, &st) != 0 || st.st_uid != m->uid || st.st_gid != m->gid) {
        note_failure(failure, sys_set_owner(fd, m->uid, m->gid), "owner", "--no-owners");
    }
}

/* An existing directory may have stale attributes, and a new file may have inherited an ACL. The security namespace
 * belongs to the local policy. */
static void remove_other_xattrs(int fd, const struct file_metadata *m, struct metadata_failure *failure) {
    const struct metadata_policy policy = metadata_default_policy();
    char list[NAMES_SIZE];
    ssize_t size = list_xattrs((struct metadata_file){.fd = fd}, list);
    const bool has_failed = size < 0 && errno != ENOTSUP && errno != ENOSYS;
    note_failure(failure, has_failed, "extended attributes", "--no-xattrs");
    for (ssize_t at = 0; at < size; at += (ssize_t)strlen(list + at) + 1) {
        const char *name = list + at;
        if (!starts_with(name, "security.") && metadata_xattr_allowed(name, &policy) && !metadata_has_xattr(m, name)) {
            note_failure(failure, fremovexattr(fd, name), "extended attributes", "--no-xattrs");
        }
    }
}

static void apply_xattrs(struct metadata_file file, const struct file_metadata *m, struct metadata_failure *failure) {
    struct file_xattr xattr;
    for (size_t at = 0; metadata_next_xattr(m, &at, &xattr);) {
        int rc;
        if (file.fd >= 0) {
            rc = fsetxattr(file.fd, xattr.name, xattr.value, xattr.size, 0);
        } else {
            rc = lsetxattr(file.path, xattr.name, xattr.value, xattr.size, 0);
        }
        note_failure(failure, rc, "extended attributes", "--no-xattrs");
    }
}

/* Even the owner needs write permission to change attributes. If it cannot be granted, the change reports the error. */
static void replace_xattrs(int fd, const struct file_metadata *m, struct metadata_failure *failure) {
    struct stat st;
    bool is_unlocked = false;
    if (fstat(fd, &st) == 0 && !(st.st_mode & S_IWUSR)) {
        is_unlocked = fchmod(fd, (st.st_mode & ALLPERMS) | S_IWUSR) == 0;
    }
    if (!(m->flags & METADATA_MORE_XATTRS)) {
        remove_other_xattrs(fd, m, failure);
    }
    apply_xattrs((struct metadata_file){.fd = fd}, m, failure);
    if (is_unlocked) {
        note_failure(failure, fchmod(fd, st.st_mode & ALLPERMS), "mode", "--no-xattrs");
    }
}

/* The order matters: chown clears set-ID bits and capabilities, and the mode may forbid writing attributes. */
struct metadata_failure metadata_apply(int fd, const struct file_metadata *m) {
    struct metadata_failure failure = {0};

    apply_owner(fd, m, &failure);
    /* If the owner could not be set, drop the set-ID bits: they would grant the rights of the wrong user. */
    mode_t permissions = m->mode & (failure.error ? ACCESSPERMS | S_ISVTX : ALLPERMS);
    if (metadata_knows_xattrs(m)) {
        replace_xattrs(fd, m, &failure);
    }
    if (failure.error != 0) {
        permissions &= metadata_mode_without_acl(m);
    }
    if (m->mode != 0) {
        note_failure(&failure, fchmod(fd, permissions), "mode", "--no-metadata");
    }
    if (m->mode != 0 || m->mtime_ns != 0) {
        note_failure(&failure, metadata_set_time(fd, NULL, m->mtime_ns), "modification time", "--no-metadata");
    }
    return failure;
}

struct metadata_failure metadata_apply_link(int parent, const char *parent_path, const char *name,
                                            const struct file_metadata *m) {
    struct metadata_failure failure = {0};
    struct stat st;

    /* The owner of the directory could have put a hard link to another user's file in the link's place. */
    int fd = openat(parent, name, SYS_OPEN_LINK | O_CLOEXEC);
    if (fd >= 0) {
        errno = ESTALE;
    }

    const bool is_link = fd >= 0 && fstat(fd, &st) == 0 && S_ISLNK(st.st_mode);
    note_failure(&failure, !is_link, "metadata", "--no-metadata");
    if (failure.error == 0) {
        apply_owner(fd, m, &failure);
        note_failure(&failure, metadata_set_time(parent, name, m->mtime_ns), "modification time", "--no-metadata");
    }
    if (failure.error == 0 && m->xattrs_size > 0) {
        char path[2 * PATH_MAX];
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", parent, name);
        if (lstat(path, &st) != 0) {
            (void)snprintf(path, sizeof(path), "%s/%s", parent_path, name);
        }
        apply_xattrs((struct metadata_file){.fd = -1, .path = path}, m, &failure);
    }
    sys_close(fd);
    return failure;
}

int metadata_report_failure(const char *path, struct metadata_failure failure) {
    if (failure.error == 0) {
        return CLI_DONE;
    }
    cli_error("%s: cannot restore the %s: %s; use %s to restore without", path, failure.what, strerror(failure.error),
              failure.remedy);
    return CLI_FAILED;
}
