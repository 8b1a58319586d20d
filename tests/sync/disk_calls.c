/* The file functions of the C library and of node/system, on the modelled disk. */
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/file_record.h"
#include "node/system/disk.h"
#include "node/system/file_tree.h"
#include "node/system/kernel.h"
#include "tests/sync/disk_internal.h"

#define ACL_HEAD_SIZE 4
#define ACL_ENTRY_SIZE ((size_t)8)

enum { ACL_OWNER = 1, ACL_USER = 2, ACL_OWNING_GROUP = 4, ACL_GROUP = 8, ACL_MASK = 16, ACL_OTHERS = 32 };

/* ---- calls ------------------------------------------------------------------------------------------------------- */

static int fail(int error) {
    errno = error;
    return -1;
}

static enum disk_hiding hiding_of(const struct inode *n) {
    return n == disk->hidden ? disk->hiding : HIDING_NONE;
}

static struct open_file *file_of(int fd) {
    CHECK(fd >= FIRST_FD && fd < FIRST_FD + FDS_MAX && disk->fds[fd - FIRST_FD].node);
    return &disk->fds[fd - FIRST_FD];
}

static bool begin(const struct inode *n, enum call_kind kind) {
    return model_call(n->device == SYSTEM_DISK ? CALL_OF_STATE : kind);
}

static struct place locate(int fd, const char *path, enum call_kind kind) {
    struct inode *start = path[0] == '/' || fd == AT_FDCWD ? disk->nodes : file_of(fd)->node;
    const bool is_of_data = start->device != SYSTEM_DISK || strncmp(path, "/data/", strlen("/data/")) == 0;
    if (!model_call(is_of_data ? kind : CALL_OF_STATE)) {
        return (struct place){.error = EIO};
    }
    return path[0] == '\0' ? (struct place){.error = ENOENT} : walk(start, path, true);
}

static struct inode *existing(int fd, const char *path) {
    const struct place p = locate(fd, path, CALL_PLAIN);
    errno = p.error ? p.error : ENOENT;
    return p.node;
}

static int refusal_to_write(const struct inode *n) {
    if (n->device == SYSTEM_DISK) {
        return disk_refuses_state ? EROFS : 0;
    }
    return disk_is_full ? ENOSPC : 0;
}

/* A user's removal of a directory only detaches it from its parent. */
static bool is_removed(const struct inode *directory) {
    while (directory->parent) {
        directory = directory->parent;
    }
    return directory != disk->nodes;
}

static int refusal_to_create(const struct place *p) {
    if (p->error || p->node) {
        return p->error ? p->error : EEXIST;
    }
    if (is_removed(p->directory)) {
        return ENOENT;
    }
    return permits(p->directory, S_IWOTH) ? refusal_to_write(p->directory) : EACCES;
}

static int new_fd(struct inode *n) {
    for (int i = 0; i < FDS_MAX; i++) {
        if (!disk->fds[i].node) {
            disk->fds[i] = (struct open_file){.node = n};
            return FIRST_FD + i;
        }
    }
    model_fail("the engine leaks descriptors");
}

static int open_at(int fd, const char *path, int flags, uint32_t mode) {
    const struct place p = locate(fd, path, CALL_PLAIN);
    if ((flags & O_CREAT) && (!p.node || (flags & O_EXCL))) {
        const int error = refusal_to_create(&p);
        return error ? fail(error) : new_fd(attach(p.directory, p.name, new_inode(p.directory, S_IFREG | mode)));
    }
    if (!p.node) {
        return fail(p.error ? p.error : ENOENT);
    }
    if ((flags & O_DIRECTORY) && !S_ISDIR(p.node->mode)) {
        return fail(ENOTDIR);
    }
    CHECK(!(flags & O_TRUNC));
    if (hiding_of(p.node) == HIDING_DENIED || hiding_of(p.node) == HIDING_BROKEN) {
        return fail(disk->hiding == HIDING_DENIED ? EACCES : EIO);
    }
    return (flags & O_PATH) || permits(p.node, S_IROTH) ? new_fd(p.node) : fail(EACCES);
}

REPLACE(int, openat, int fd, const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    const uint32_t mode = flags & O_CREAT ? va_arg(rest, uint32_t) : 0;
    va_end(rest);
    return open_at(fd, path, flags, mode);
}

REPLACE(int, open, const char *path, int flags, ...) {
    CHECK(!(flags & O_CREAT));
    return open_at(AT_FDCWD, path, flags, 0);
}

extern __typeof__(close) real_close __asm__("__real_close");
REPLACE(int, close, int fd) {
    if (fd < FIRST_FD) {
        return real_close(fd);
    }
    file_of(fd)->node = NULL;
    return 0;
}

static int fill_stat(const struct inode *n, struct stat *out) {
    if (!n) {
        return -1;
    }
    *out = (struct stat){.st_dev = hiding_of(n) == HIDING_MOUNT ? INNER_DISK : n->device,
                         .st_ino = (ino_t)(n - disk->nodes) + 1,
                         .st_mode = hiding_of(n) == HIDING_SOCKET ? S_IFSOCK : n->mode,
                         .st_nlink = (n->parent != NULL) + n->is_linked,
                         .st_uid = n->uid,
                         .st_gid = n->gid,
                         .st_size = (off_t)size_of(n),
                         .st_blocks = (blkcnt_t)(bytes_of(n) / BLOCK_SIZE),
                         .st_mtim = {(int64_t)n->mtime_ns / 1000000000, (int64_t)n->mtime_ns % 1000000000},
                         .st_ctim = {(int64_t)n->ctime_ns / 1000000000, (int64_t)n->ctime_ns % 1000000000}};
    return 0;
}

REPLACE(int, fstat, int fd, struct stat *out) {
    return fd >= 0 && begin(file_of(fd)->node, CALL_PLAIN) ? fill_stat(file_of(fd)->node, out) : fail(EIO);
}

REPLACE(int, fstatat, int fd, const char *path, struct stat *out, int flags) {
    return fill_stat(existing(fd, path), out);
}

REPLACE(int, stat, const char *path, struct stat *out) {
    return fill_stat(existing(AT_FDCWD, path), out);
}

REPLACE(int, lstat, const char *path, struct stat *out) {
    return fill_stat(existing(AT_FDCWD, path), out);
}

REPLACE(int, faccessat, int fd, const char *path, int mode, int flags) {
    return existing(fd, path) ? 0 : -1;
}

REPLACE(int, access, const char *path, int mode) {
    return existing(AT_FDCWD, path) ? 0 : -1;
}

REPLACE(char *, realpath, const char *path, char *out) {
    if (!walk(disk->nodes, path, false).node) {
        return NULL;
    }
    return out ? memcpy(out, path, strlen(path) + 1) : strdup(path);
}

REPLACE(ssize_t, pread, int fd, void *out, size_t size, off_t offset) {
    const struct inode *n = file_of(fd)->node;
    if (!begin(n, CALL_PLAIN) || S_ISDIR(n->mode)) {
        return fail(EIO);
    }
    size = MIN(size, saturating_sub(n->bytes.size, (size_t)offset));
    if (size > 0) {
        memcpy(out, n->bytes.bytes + offset, size);
    }
    return (ssize_t)size;
}

static int refusal_to_extend(const struct inode *n, uint64_t size) {
    const int error = begin(n, CALL_PLAIN) ? refusal_to_write(n) : EIO;
    return error ? error : refusal_to_grow(n, size_of(n), size);
}

REPLACE(int, posix_fallocate, int fd, off_t offset, off_t size) {
    struct inode *n = file_of(fd)->node;
    const int error = refusal_to_extend(n, disk->limit == LIMIT_LAZY_QUOTA ? 0 : (uint64_t)(offset + size));
    if (error == 0) {
        n->allocated = MAX(n->allocated, (uint64_t)(offset + size));
    }
    return error;
}

REPLACE(int, ftruncate, int fd, off_t size) {
    struct inode *n = file_of(fd)->node;
    if (!begin(n, CALL_PLAIN)) {
        return fail(EIO); /* A power cut may have shortened the file. */
    }
    CHECK((uint64_t)size <= size_of(n));
    n->allocated = MIN(n->allocated, (uint64_t)size);
    n->bytes.size = MIN(n->bytes.size, (size_t)size);
    return 0;
}

REPLACE(ssize_t, pwrite, int fd, const void *bytes, size_t size, off_t offset) {
    struct inode *n = file_of(fd)->node;
    const int error = refusal_to_extend(n, (uint64_t)offset + size);
    if (error) {
        return fail(error);
    }
    if (offset == 0 && is_base(n) && !is_durable(n)) {
        model_fail("the head of a base can reach the disk before its records");
    }
    const size_t growth = saturating_sub((size_t)offset + size, n->bytes.size);
    if (growth > 0) {
        memset(buf_extend(&n->bytes, growth), 0, growth);
    }
    memcpy(n->bytes.bytes + offset, bytes, size);
    touch(n, true);
    report_write(n);
    return (ssize_t)size;
}

static ssize_t advance(int fd, ssize_t size) {
    file_of(fd)->offset += (size_t)MAX(size, 0);
    return size;
}

extern __typeof__(read) real_read __asm__("__real_read");
REPLACE(ssize_t, read, int fd, void *out, size_t size) {
    return fd < FIRST_FD ? real_read(fd, out, size)
                         : advance(fd, __wrap_pread(fd, out, size, (off_t)file_of(fd)->offset));
}

extern __typeof__(write) real_write __asm__("__real_write");
REPLACE(ssize_t, write, int fd, const void *bytes, size_t size) {
    return fd < FIRST_FD ? real_write(fd, bytes, size)
                         : advance(fd, __wrap_pwrite(fd, bytes, size, (off_t)file_of(fd)->offset));
}

REPLACE(off_t, lseek, int fd, off_t offset, int whence) {
    file_of(fd)->offset = (whence == SEEK_CUR ? file_of(fd)->offset : 0) + (size_t)offset;
    return (off_t)file_of(fd)->offset;
}

REPLACE(int, fsync, int fd) {
    struct inode *n = file_of(fd)->node;
    if (!begin(n, CALL_PLAIN)) {
        return fail(EIO);
    }
    if (S_ISDIR(n->mode)) {
        flush_names();
    }
    copy_bytes(&n->durable, &n->bytes);
    disk_flushes++;
    return 0;
}

REPLACE(bool, sys_can_share_sync, int directory) {
    return disk_shared_sync != SHARED_SYNC_IGNORED;
}

REPLACE(bool, sys_join_shared_sync, int fd) {
    if (!begin(file_of(fd)->node, CALL_PLAIN)) {
        return fail(EIO) == 0;
    }
    file_of(fd)->node->has_joined = true;
    return true;
}

/* As on macOS, it covers only the files that have joined it. */
REPLACE(bool, sys_end_shared_sync, int directory) {
    if (!begin(file_of(directory)->node, CALL_PLAIN) || disk_shared_sync == SHARED_SYNC_FAILS) {
        return fail(EIO) == 0;
    }
    for (struct inode *n = disk->nodes; n < disk->nodes + disk->node_count; n++) {
        if (!n->has_joined || disk_shared_sync == SHARED_SYNC_IGNORED) {
            continue;
        }
        if (S_ISDIR(n->mode)) {
            flush_names();
        }
        copy_bytes(&n->durable, &n->bytes);
        n->has_joined = false;
    }
    disk_flushes++;
    return true;
}

REPLACE(bool, sys_sync_file_system, int fd) {
    if (!begin(file_of(fd)->node, CALL_PLAIN)) {
        return fail(EIO) == 0;
    }
    for (struct inode *n = disk->nodes; n < disk->nodes + disk->node_count; n++) {
        if (n->device == file_of(fd)->node->device) {
            copy_bytes(&n->durable, &n->bytes);
        }
    }
    return true;
}

REPLACE(int, mkdirat, int fd, const char *path, mode_t mode) {
    const struct place p = locate(fd, path, CALL_PLAIN);
    int error = refusal_to_create(&p);
    if (error == 0) {
        error = refusal_to_grow(p.directory, 0, BLOCK_SIZE);
    }
    if (error) {
        return fail(error);
    }
    (void)attach(p.directory, p.name, new_inode(p.directory, S_IFDIR | mode));
    return 0;
}

static int refusal_to_remove(const struct place *p, bool as_directory) {
    if (!p->node) {
        return p->error ? p->error : ENOENT;
    }
    if (S_ISDIR(p->node->mode) != as_directory) {
        return as_directory ? ENOTDIR : EISDIR;
    }
    if (p->node->device != p->directory->device || p->node->first) {
        return p->node->first ? ENOTEMPTY : EBUSY;
    }
    if (p->node->device == SYSTEM_DISK && disk_refuses_state) {
        return EROFS;
    }
    return permits(p->directory, S_IWOTH) ? 0 : EACCES;
}

REPLACE(int, unlinkat, int fd, const char *path, int flags) {
    const struct place p = locate(fd, path, CALL_CHECKED);
    const int error = refusal_to_remove(&p, flags & AT_REMOVEDIR);
    if (error) {
        return fail(error);
    }
    for (const struct open_file *f = disk->fds; is_part(p.node) && f < disk->fds + FDS_MAX; f++) {
        if (f->node == p.node) {
            model_fail("a running download is removed");
        }
    }
    destroy(p.node, NULL);
    return 0;
}

REPLACE(int, unlink, const char *path) {
    return __wrap_unlinkat(AT_FDCWD, path, 0);
}

/* Tells the world that the engine is about to move a file to or from this name, if it is in the tree. */
static void announce_move(int fd, const char *name) {
    struct model_file directory;
    char path[2 * MODEL_PATH_SIZE];
    if (fd >= FIRST_FD && describe(file_of(fd)->node, &directory) && !strstr(directory.path, ".shoal-") &&
        !strstr(name, ".shoal-")) {
        (void)snprintf(path, sizeof(path), "%s%s%s", directory.path, directory.path[0] ? "/" : "", name);
        model_before_move(path);
    }
}

REPLACE(int, renameat, int from_fd, const char *from_path, int to_fd, const char *to_path) {
    const bool is_inspected = to_fd >= FIRST_FD && strcmp(file_of(to_fd)->node->name, "swap") == 0;
    if (is_inspected) {
        announce_move(from_fd, from_path);
    } else if (disk->shape.has_exchange) {
        announce_move(to_fd, to_path); /* The engine could have used a condition. */
    }
    const struct place from = locate(from_fd, from_path, is_inspected ? CALL_PLAIN : CALL_CHECKED),
                       to = locate(to_fd, to_path, CALL_CHECKED);
    if (!from.node || to.error) {
        return fail(from.error ? from.error : to.error ? to.error : ENOENT);
    }
    if (from.node == to.node) {
        return 0;
    }
    if (is_removed(to.directory)) {
        return fail(ENOENT);
    }
    const int error = to.node ? refusal_to_remove(&to, S_ISDIR(from.node->mode)) : 0;
    if (error) {
        return fail(error);
    }
    if (to.node) {
        destroy(to.node, from.node);
    }
    detach(from.node);
    touch(attach(to.directory, to.name, from.node), false);
    report_write(from.node);
    return 0;
}

REPLACE(bool, sys_rename, int from_fd, const char *from_path, int to_fd, const char *to_path,
        enum sys_rename_mode mode) {
    if (!disk->shape.has_exchange) {
        return fail(ENOTSUP) == 0;
    }
    announce_move(to_fd, to_path);
    const struct place from =
        locate(from_fd, from_path, mode == SYS_RENAME_NEW && from_fd != to_fd ? CALL_PLAIN : CALL_CHECKED);
    const struct place to = locate(to_fd, to_path, mode == SYS_RENAME_NEW ? CALL_CHECKED : CALL_PLAIN);
    errno = from.error ? from.error : to.error ? to.error : ENOENT;
    if (!from.node || to.error || (mode == SYS_RENAME_EXCHANGE && !to.node) || is_removed(to.directory)) {
        return false;
    }
    if (mode == SYS_RENAME_NEW && to.node) {
        return fail(EEXIST) == 0;
    }
    struct model_file old, new;
    if (to.node && S_ISREG(to.node->mode) && describe(to.node, &old) && describe(from.node, &new)) {
        oracle_exchange(&old, &new);
    }
    detach(from.node);
    if (to.node) {
        detach(to.node);
        touch(attach(from.directory, from.name, to.node), false);
    }
    touch(attach(to.directory, to.name, from.node), false);
    report_write(from.node);
    return true;
}

bool disk_has_bytes(int directory, const char *name, const uint8_t *bytes, size_t size) {
    const struct inode *n = walk(file_of(directory)->node, name, false).node;
    return !n || (n->bytes.size == size && (size == 0 || memcmp(n->bytes.bytes, bytes, size) == 0));
}

REPLACE(bool, sys_read_birth, int fd, const char *path, struct sys_birth *out) {
    const struct inode *n = existing(fd, path);
    if (n) {
        *out = (struct sys_birth){(uint64_t)(n - disk->nodes), {(time_t)(n->birth_ns / NS_PER_SECOND), 0}};
    }
    return n != NULL;
}

REPLACE(int, fstatvfs, int fd, struct statvfs *out) {
    const bool is_small = disk->limit == LIMIT_SIZE;
    const uint64_t free_bytes = is_small ? disk_bytes_left() : LARGE_DISK_BYTES / 2;
    *out = (struct statvfs){.f_frsize = BLOCK_SIZE,
                            .f_blocks = (is_small ? MAX(disk->limit_bytes, LARGE_DISK_BYTES / 4) : LARGE_DISK_BYTES) /
                                        BLOCK_SIZE,
                            .f_bavail = disk_is_full ? 0 : free_bytes / BLOCK_SIZE};
    return 0;
}

REPLACE(int, sys_open_unnamed, int fd, mode_t mode) {
    const struct inode *directory = file_of(fd)->node;
    if (!disk->shape.has_unnamed_files || !begin(directory, CALL_PLAIN) || !permits(directory, S_IWOTH)) {
        return fail(ENOTSUP);
    }
    return new_fd(new_inode(directory, S_IFREG | mode));
}

REPLACE(bool, sys_link_unnamed, int fd, int directory, const char *name) {
    const struct place p = locate(directory, name, CALL_CHECKED);
    errno = refusal_to_create(&p);
    if (errno != 0) {
        return false;
    }
    touch(attach(p.directory, p.name, file_of(fd)->node), false);
    report_write(file_of(fd)->node);
    return true;
}

/* ---- metadata ---------------------------------------------------------------------------------------------------- */

static bool may_change(const struct inode *n) {
    errno = n && !begin(n, CALL_PLAIN) ? EIO : EPERM;
    return n && errno == EPERM && (disk->shape.user == 0 || n->uid == disk->shape.user);
}

REPLACE(int, fchmod, int fd, mode_t mode) {
    if (!may_change(file_of(fd)->node)) {
        return -1;
    }
    set_mode(file_of(fd)->node, mode);
    report_write(file_of(fd)->node);
    return 0;
}

REPLACE(int, fchown, int fd, uid_t user, gid_t group) {
    struct inode *n = file_of(fd)->node;
    const bool is_own =
        (user == (uid_t)-1 || user == disk->shape.user) && (group == disk->shape.user || group == MODEL_SHARED_GROUP);
    if (!may_change(n) || (disk->shape.user != 0 && !is_own) || is_exfat(n)) {
        return -1;
    }
    n->uid = user == (uid_t)-1 ? n->uid : user;
    n->gid = group;
    touch(n, false);
    return 0;
}

REPLACE(int, sys_set_owner, int fd, uid_t user, gid_t group) {
    return __wrap_fchown(fd, user, group);
}

static int change_time(struct inode *n, const struct timespec *time) {
    if (!may_change(n)) {
        return -1;
    }
    set_time(n, (uint64_t)(time->tv_sec * 1000000000 + time->tv_nsec));
    return 0;
}

REPLACE(int, futimens, int fd, const struct timespec times[2]) {
    return change_time(file_of(fd)->node, &times[1]);
}

REPLACE(int, utimensat, int fd, const char *path, const struct timespec times[2], int flags) {
    return change_time(existing(fd, path), &times[1]);
}

static const struct inode *node_at(const char *path) {
    return walk(disk->nodes, path, false).node;
}

static ssize_t list_acl(const struct inode *n, char *list, size_t size) {
    if (!n || !n->has_acl) {
        return 0;
    }
    if (size > 0) {
        memcpy(list, XATTR_ACCESS_ACL, sizeof(XATTR_ACCESS_ACL));
    }
    return sizeof(XATTR_ACCESS_ACL);
}

static uint8_t *put_acl_entry(uint8_t *out, uint8_t tag, uint32_t rights, uint32_t id) {
    const uint8_t entry[ACL_ENTRY_SIZE] = {tag, 0, rights & 7, 0, id & 255, id >> 8 & 255, id >> 16 & 255, id >> 24};
    memcpy(out, entry, sizeof(entry));
    return out + sizeof(entry);
}

static ssize_t get_acl(const struct inode *n, const char *name, uint8_t *out) {
    if (!n || !n->has_acl || strcmp(name, XATTR_ACCESS_ACL) != 0) {
        return fail(ENODATA);
    }
    memcpy(out, (const uint8_t[ACL_HEAD_SIZE]){2}, ACL_HEAD_SIZE);
    uint8_t *end = put_acl_entry(out + ACL_HEAD_SIZE, ACL_OWNER, n->mode >> 6, UINT32_MAX);
    end = put_acl_entry(end, ACL_USER, 6, 1001);
    end = put_acl_entry(end, ACL_OWNING_GROUP, n->acl.owning_rights, UINT32_MAX);
    if (n->acl.named != 0) {
        end = put_acl_entry(end, ACL_GROUP, n->acl.named_rights, n->acl.named);
    }
    end = put_acl_entry(end, ACL_MASK, n->mode >> 3, UINT32_MAX);
    return put_acl_entry(end, ACL_OTHERS, n->mode, UINT32_MAX) - out;
}

REPLACE(int, fsetxattr, int fd, const char *name, const void *value, size_t size, int flags) {
    struct inode *n = file_of(fd)->node;
    uint8_t rights[ACL_OTHERS + 1] = {0};
    uint32_t named = 0;
    if (is_exfat(n) || strcmp(name, XATTR_ACCESS_ACL) != 0) {
        return fail(ENOTSUP);
    }
    if (!may_change(n)) {
        return -1;
    }
    for (size_t at = ACL_HEAD_SIZE; at < size; at += ACL_ENTRY_SIZE) {
        const uint8_t *entry = (const uint8_t *)value + at;
        CHECK(entry[0] <= ACL_OTHERS);
        rights[entry[0]] = entry[2];
        named = entry[0] == ACL_GROUP ? (uint32_t)(entry[4] | entry[5] << 8) : named;
    }
    n->has_acl = true;
    n->acl = (struct model_group_entries){named, rights[ACL_GROUP], rights[ACL_OWNING_GROUP]};
    set_mode(n, (uint32_t)(rights[ACL_OWNER] << 6 | rights[ACL_MASK] << 3 | rights[ACL_OTHERS]));
    report_write(n);
    return 0;
}

REPLACE(int, fremovexattr, int fd, const char *name) {
    struct inode *n = file_of(fd)->node;
    if (!n->has_acl || !may_change(n)) {
        return n->has_acl ? -1 : fail(ENODATA);
    }
    n->has_acl = false;
    return 0;
}

REPLACE(DIR *, fdopendir, int fd) {
    return (DIR *)file_of(fd);
}

REPLACE(DIR *, opendir, const char *path) {
    const int fd = open_at(AT_FDCWD, path, O_DIRECTORY, 0);
    return fd < 0 ? NULL : __wrap_fdopendir(fd);
}

/* It takes the names by age, as tmpfs does, so none that exists all the time is missed. */
REPLACE(struct dirent *, readdir, DIR *directory) {
    struct open_file *f = (struct open_file *)directory;
    const int before = errno;
    errno = begin(f->node, CALL_PLAIN) ? before : EIO;
    struct inode *oldest = NULL;
    for (struct inode *n = f->node->first; n && errno != EIO; n = n->next) {
        if (n->position > f->offset && (!oldest || n->position < oldest->position)) {
            oldest = n;
        }
    }
    if (!oldest) {
        return NULL;
    }
    f->offset = oldest->position;
    f->entry.d_type = S_ISDIR(oldest->mode) ? DT_DIR : DT_REG;
    memcpy(f->entry.d_name, oldest->name, sizeof(oldest->name));
    return &f->entry;
}

REPLACE(int, dirfd, DIR *directory) {
    return FIRST_FD + (int)((struct open_file *)directory - disk->fds);
}

REPLACE(int, closedir, DIR *directory) {
    ((struct open_file *)directory)->node = NULL;
    return 0;
}

REPLACE(bool, sys_is_mount_point, int fd, const char *name) {
    const struct inode *n = walk(fd == AT_FDCWD ? disk->nodes : file_of(fd)->node, name, false).node;
    return n && n->parent && n->parent->device != n->device;
}

REPLACE(struct sys_volume, sys_volume_of, int fd, dev_t device) {
    return (struct sys_volume){.type = is_exfat(file_of(fd)->node) ? SYS_VOLUME_EXFAT : SYS_VOLUME_NATIVE};
}

/* clang-format off */
REPLACE(uid_t, geteuid, void) { return disk->shape.user; }
REPLACE(int, flock, int fd, int operation) { return disk_refuses_locks ? fail(ENOLCK) : 0; }
REPLACE(bool, sys_ignores_case, int fd) { return false; }
REPLACE(bool, sys_syncfs_reports_errors, void) { return true; }
REPLACE(enum file_writer, sys_find_writer, int fd) { return file_of(fd)->node->has_writer ? WRITER_PRESENT : WRITER_NONE; }
REPLACE(int, sys_open_beneath, int root, const char *path, int flags) { return fail(ENOSYS); }
REPLACE(int, symlinkat, const char *target, int fd, const char *path) { return fail(EPERM); }
REPLACE(int, linkat, int fd, const char *path, int to_fd, const char *to, int flags) { return fail(EPERM); }
REPLACE(ssize_t, flistxattr, int fd, char *list, size_t size) { return list_acl(file_of(fd)->node, list, size); }
REPLACE(ssize_t, llistxattr, const char *path, char *list, size_t size) { return list_acl(node_at(path), list, size); }
REPLACE(ssize_t, fgetxattr, int fd, const char *name, void *value, size_t size) { return get_acl(file_of(fd)->node, name, value); }
REPLACE(ssize_t, lgetxattr, const char *path, const char *name, void *value, size_t size) { return get_acl(node_at(path), name, value); }

/* With _FORTIFY_SOURCE, the product may call these instead. Further arguments are sizes, which can be ignored. */
#define FORTIFIED(name, plain) extern __typeof__(plain) fortified_##plain __asm__("__wrap_" #name) __attribute__((alias("__wrap_" #plain)));
FORTIFIED(__open_2, open)
FORTIFIED(__openat_2, openat)
FORTIFIED(__read_chk, read)
FORTIFIED(__pread_chk, pread)
FORTIFIED(__realpath_chk, realpath)
/* clang-format on */
