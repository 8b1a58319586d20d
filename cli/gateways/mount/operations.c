/* Converts the kernel's requests to calls. */
#include <errno.h>
#include <linux/falloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "cli/gateways/mount/internal.h"
#include "node/base/time_units.h"
#include "node/system/libc.h"

#define ENTRY_SIZE_MIN 32 /* in a reply, without attributes */
#define ENTRY_PLUS_SIZE_MIN 160
#define BACKGROUND_REQUESTS_MAX 64
#define SETTABLE_PARTS (2 * SHOAL_FS_MODIFIED - 1)
#define USABLE_VALID_MS 2000
#define USABLE_TIMEOUT_MS 1000

/* Starts a call with these members. */
#define CALL(request, function, ...)                                                              \
    request_start(adapter, &(const struct kernel_request){.req = (request), .reply = (function)}, \
                  &(struct shoal_fs_call){__VA_ARGS__})

/* A callback gets its context only through a function of the library, which is itself loaded into that context. */
static _Thread_local struct fuse_adapter *adapter;

static struct shoal_fs_handle *handle_of(const struct fuse_file_info *file) {
    const uintptr_t address = file ? (uintptr_t)(file->fh & ~HANDLE_IS_DIRECT) : 0;
    return (struct shoal_fs_handle *)address; // NOLINT(performance-no-int-to-ptr)
}

static void fail(fuse_req_t req, int error) {
    adapter->fuse.reply_err(req, error);
}

/* The mount itself decides when the kernel's pages are stale, and the kernel clears the set-user-ID bits. An open with
 * O_TRUNC would hold the inode while it waits for the invalidator. */
static void on_init(void *ctx, struct fuse_conn_info *conn) {
    adapter = ctx;
    conn->want &= ~(unsigned)(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_ATOMIC_O_TRUNC);
    conn->want |= conn->capable & (FUSE_CAP_CACHE_SYMLINKS | FUSE_CAP_DONT_MASK);
    adapter->has_acls = (conn->capable & FUSE_CAP_POSIX_ACL) && !adapter->params->no_acls && !adapter->params->is_flat;
    if (adapter->has_acls) {
        conn->want |= FUSE_CAP_POSIX_ACL;
    }
    if (adapter_has_leases(adapter)) { /* The kernel may then cache nothing of a listing. */
        conn->want &= ~(unsigned)(FUSE_CAP_READDIRPLUS | FUSE_CAP_READDIRPLUS_AUTO);
    }
    conn->max_write = SHOAL_FS_BLOCK;
    conn->max_background = BACKGROUND_REQUESTS_MAX;
    conn->time_gran = 1;
}

/* ---- names ---- */

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name) {
    CALL(req, reply_entry, .kind = SHOAL_FS_LOOKUP, .flags = SHOAL_FS_UNMOVED, .inode = parent, .name = name);
}

static struct shoal_fs_stat of_caller(fuse_req_t req, mode_t mode, dev_t device) {
    const struct fuse_ctx *caller = adapter->fuse.req_ctx(req);
    return (struct shoal_fs_stat){.mode = mode, .uid = caller->uid, .gid = caller->gid, .device = device};
}

static void on_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t device) {
    CALL(req, reply_entry, .kind = SHOAL_FS_MAKE, .inode = parent, .name = name, .to = of_caller(req, mode, device));
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode) {
    on_mknod(req, parent, name, mode | S_IFDIR, 0);
}

static void on_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name) {
    CALL(req, reply_entry, .kind = SHOAL_FS_MAKE, .inode = parent, .name = name, .data = target,
         .data_size = strlen(target), .to = of_caller(req, S_IFLNK | 0777, 0));
}

static uint32_t access_of(const struct fuse_file_info *file) {
    if ((file->flags & O_ACCMODE) == O_RDONLY) {
        return 0;
    }
    return (file->flags & O_ACCMODE) == O_WRONLY ? SHOAL_FS_WRITES | SHOAL_FS_WRITE_ONLY : SHOAL_FS_WRITES;
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *file) {
    struct shoal_fs_call call = {.kind = SHOAL_FS_CREATE, .inode = parent, .name = name, .to = of_caller(req, mode, 0)};
    call.flags = access_of(file);
    if (!(file->flags & O_EXCL)) {
        call.flags |= SHOAL_FS_OR_OPEN | (file->flags & O_TRUNC ? SHOAL_FS_TRUNCATES : 0);
    }
    request_start(adapter, &(const struct kernel_request){.req = req, .reply = reply_open, .file = *file}, &call);
}

static void on_link(fuse_req_t req, fuse_ino_t inode, fuse_ino_t parent, const char *name) {
    CALL(req, reply_entry, .kind = SHOAL_FS_LINK, .inode = parent, .name = name, .to_inode = inode);
}

static void on_unlink(fuse_req_t req, fuse_ino_t parent, const char *name) {
    CALL(req, NULL, .kind = SHOAL_FS_UNLINK, .inode = parent, .name = name);
}

static void on_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name) {
    CALL(req, NULL, .kind = SHOAL_FS_RMDIR, .inode = parent, .name = name);
}

static void on_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t to_parent, const char *to_name,
                      unsigned flags) {
    if (flags & ~(unsigned)(RENAME_NOREPLACE | RENAME_EXCHANGE)) {
        fail(req, EINVAL);
        return;
    }
    uint32_t call_flags = 0;
    if (flags & RENAME_NOREPLACE) {
        call_flags |= SHOAL_FS_NO_REPLACE;
    }
    if (flags & RENAME_EXCHANGE) {
        call_flags |= SHOAL_FS_EXCHANGE;
    }
    CALL(req, NULL, .kind = SHOAL_FS_RENAME, .inode = parent, .name = name, .to_inode = to_parent, .to_name = to_name,
         .flags = call_flags);
}

static void on_opendir(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file) {
    request_start(adapter, &(const struct kernel_request){.req = req, .reply = reply_open, .file = *file},
                  &(struct shoal_fs_call){.kind = SHOAL_FS_OPENDIR, .inode = inode});
}

static void read_directory(fuse_req_t req, size_t size, off_t offset, struct fuse_file_info *file, bool plus) {
    const struct kernel_request request = {
        .req = req, .reply = reply_directory, .size = size, .offset = (uint64_t)offset, .with_attributes = plus};
    request_start(adapter, &request,
                  &(struct shoal_fs_call){.kind = SHOAL_FS_READDIR,
                                          .handle = handle_of(file),
                                          .offset = request.offset,
                                          .length = 1 + size / (plus ? ENTRY_PLUS_SIZE_MIN : ENTRY_SIZE_MIN)});
}

static void on_readdir(fuse_req_t req, fuse_ino_t inode, size_t size, off_t offset, struct fuse_file_info *file) {
    (void)inode;
    read_directory(req, size, offset, file, false);
}

static void on_readdirplus(fuse_req_t req, fuse_ino_t inode, size_t size, off_t offset, struct fuse_file_info *file) {
    (void)inode;
    read_directory(req, size, offset, file, true);
}

/* ---- attributes ---- */

static void reply_top(struct kernel_request *request, const struct shoal_fs_result *result) {
    adapter->top = result->stat.inode;
    reply_attr(request, result);
}

/* Another directory may have taken the mounted path. The kernel reads the attributes of its root for each path that it
 * resolves, so no other request needs this check. */
static void on_getattr(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file) {
    (void)file;
    if (inode == FUSE_ROOT_ID && adapter->params->subdirectory) {
        CALL(req, reply_top, .kind = SHOAL_FS_ATTACH);
    } else {
        CALL(req, reply_attr, .kind = SHOAL_FS_GETATTR, .inode = inode);
    }
}

/* Times are limited to the years 1678 to 2262. */
static int64_t ns_of(struct timespec t) {
    if (t.tv_sec >= INT64_MAX / NS_PER_SECOND) {
        return INT64_MAX;
    }
    if (t.tv_sec <= INT64_MIN / NS_PER_SECOND) {
        return INT64_MIN;
    }
    return t.tv_sec * NS_PER_SECOND + t.tv_nsec;
}

static void on_setattr(fuse_req_t req, fuse_ino_t inode, struct stat *to, int parts, struct fuse_file_info *file) {
    _Static_assert(FUSE_SET_ATTR_MODE == SHOAL_FS_MODE && FUSE_SET_ATTR_UID == SHOAL_FS_UID &&
                       FUSE_SET_ATTR_GID == SHOAL_FS_GID && FUSE_SET_ATTR_SIZE == SHOAL_FS_SIZE &&
                       FUSE_SET_ATTR_ATIME == SHOAL_FS_ACCESSED && FUSE_SET_ATTR_MTIME == SHOAL_FS_MODIFIED,
                   "the parts have the kernel's numbers");

    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    CALL(req, reply_attr, .kind = SHOAL_FS_SETATTR, .inode = inode, .handle = handle_of(file), .now_ns = ns_of(now),
         .parts = (uint32_t)parts & SETTABLE_PARTS,
         .to = {.mode = to->st_mode,
                .uid = to->st_uid,
                .gid = to->st_gid,
                .size = (uint64_t)to->st_size,
                .accessed_ns = ns_of(parts & FUSE_SET_ATTR_ATIME_NOW ? now : to->st_atim),
                .modified_ns = ns_of(parts & FUSE_SET_ATTR_MTIME_NOW ? now : to->st_mtim)});
}

static void on_readlink(fuse_req_t req, fuse_ino_t inode) {
    CALL(req, reply_data, .kind = SHOAL_FS_READLINK, .inode = inode);
}

/* Replies with EOPNOTSUPP and returns true for a hidden name. */
static bool refuses_xattr(fuse_req_t req, const char *name) {
    const bool is_refused = xattr_is_hidden(adapter, name);
    if (is_refused) {
        fail(req, EOPNOTSUPP);
    }
    return is_refused;
}

static void on_getxattr(fuse_req_t req, fuse_ino_t inode, const char *name, size_t size) {
    if (refuses_xattr(req, name)) {
        return;
    }
    request_start(adapter, &(const struct kernel_request){.req = req, .reply = reply_xattr, .size = size},
                  &(struct shoal_fs_call){.kind = SHOAL_FS_GETXATTR, .inode = inode, .name = name});
}

static void on_listxattr(fuse_req_t req, fuse_ino_t inode, size_t size) {
    request_start(adapter, &(const struct kernel_request){.req = req, .reply = reply_xattr_names, .size = size},
                  &(struct shoal_fs_call){.kind = SHOAL_FS_LISTXATTR, .inode = inode});
}

static void on_setxattr(fuse_req_t req, fuse_ino_t inode, const char *name, const char *value, size_t size, int flags) {
    if (refuses_xattr(req, name)) {
        return;
    }
    uint32_t call_flags = 0;
    if (flags & XATTR_CREATE) {
        call_flags |= SHOAL_FS_NO_REPLACE;
    }
    if (flags & XATTR_REPLACE) {
        call_flags |= SHOAL_FS_MUST_EXIST;
    }
    CALL(req, NULL, .kind = SHOAL_FS_SETXATTR, .inode = inode, .name = name, .data = value, .data_size = size,
         .to = of_caller(req, 0, 0), .flags = call_flags);
}

static void on_removexattr(fuse_req_t req, fuse_ino_t inode, const char *name) {
    if (!refuses_xattr(req, name)) {
        CALL(req, NULL, .kind = SHOAL_FS_REMOVEXATTR, .inode = inode, .name = name);
    }
}

/* ---- content ---- */

static void on_open(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file) {
    request_start(adapter, &(const struct kernel_request){.req = req, .reply = reply_open, .file = *file},
                  &(struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .inode = inode, .flags = access_of(file)});
}

static void on_read(fuse_req_t req, fuse_ino_t inode, size_t size, off_t offset, struct fuse_file_info *file) {
    adapter->was_read[inode % APPENDED_FILES] = true;
    CALL(req, reply_data, .kind = SHOAL_FS_READ, .handle = handle_of(file), .offset = (uint64_t)offset, .length = size);
}

/* The kernel sends a write that begins inside a page which it has not read in two parts: to that page's end, and the
 * rest. */
static bool may_be_fragment(const struct fuse_file_info *file, uint64_t offset, size_t size) {
    const uint64_t page = (uint64_t)getpagesize();
    const bool uses_pages = !(file->fh & HANDLE_IS_DIRECT) && !(file->flags & O_DIRECT);
    return uses_pages && offset % page != 0 && (offset + size) % page == 0;
}

/* The offset of an append is the kernel's cached size, which can be stale even after an open or a lock. So the call
 * carries SHOAL_FS_APPEND, and the library chooses the offset. */
static void on_write(fuse_req_t req, fuse_ino_t inode, const char *bytes, size_t size, off_t offset,
                     struct fuse_file_info *file) {
    struct kernel_request request = {.req = req, .reply = reply_write, .size = size};
    uint32_t flags = 0;
    if ((file->flags & O_APPEND) && !file->writepage) {
        flags |= SHOAL_FS_APPEND | (may_be_fragment(file, (uint64_t)offset, size) ? SHOAL_FS_FRAGMENT : 0);
    }
    /* For a direct handle, the kernel removes no privileges, and older kernels drop no pages. */
    if (file->fh & HANDLE_IS_DIRECT) {
        flags |= SHOAL_FS_DROPS_CAPABILITY | (adapter->fuse.req_ctx(req)->uid != 0 ? SHOAL_FS_DROPS_SET_IDS : 0);
        request.bypassed = (struct page_range){inode, (uint64_t)offset, size};
    } else if (flags & SHOAL_FS_APPEND) {
        request.guessed = (struct page_range){inode, (uint64_t)offset, size};
    }
    /* The kernel sends no fsync after a write of a direct handle, or an asynchronous one with O_DIRECT. O_SYNC includes
     * the bit of O_DSYNC. */
    if ((file->flags & O_DSYNC) && ((file->flags & O_DIRECT) || (file->fh & HANDLE_IS_DIRECT))) {
        flags |= SHOAL_FS_DURABLE;
    }
    /* A drop writes dirty pages back one at a time, so a commit for each would block the invalidator for minutes. */
    if (file->writepage) {
        flags |= invalidator_is_dropping(&adapter->invalidator, inode) ? SHOAL_FS_STARTS_COMMIT : SHOAL_FS_MAPPED;
    }
    request_start(adapter, &request,
                  &(struct shoal_fs_call){.kind = SHOAL_FS_WRITE,
                                          .flags = flags,
                                          .handle = handle_of(file),
                                          .offset = (uint64_t)offset,
                                          .data = bytes,
                                          .data_size = size});
}

static void on_flush(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file) {
    (void)inode;
    CALL(req, NULL, .kind = SHOAL_FS_CLOSE, .handle = handle_of(file), .lock.owner = file->lock_owner);
}

static void on_fsync(fuse_req_t req, fuse_ino_t inode, int data_only, struct fuse_file_info *file) {
    (void)inode;
    (void)data_only;
    CALL(req, NULL, .kind = SHOAL_FS_FSYNC, .handle = handle_of(file));
}

/* Replies at once: the kernel ignores the outcome, and counts a pending release against its limit on read-ahead. */
static void on_release(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file) {
    (void)inode;
    request_release_handle(adapter, handle_of(file));
    fail(req, 0);
}

static void on_fallocate(fuse_req_t req, fuse_ino_t inode, int mode, off_t offset, off_t length,
                         struct fuse_file_info *file) {
    (void)inode;
    if (mode != 0 && mode != (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)) {
        fail(req, mode == FALLOC_FL_KEEP_SIZE ? 0 : EOPNOTSUPP);
        return;
    }
    CALL(req, NULL, .kind = mode == 0 ? SHOAL_FS_ALLOCATE : SHOAL_FS_PUNCH, .handle = handle_of(file),
         .offset = (uint64_t)offset, .length = (uint64_t)length);
}

static void on_copy(fuse_req_t req, fuse_ino_t inode, off_t offset, struct fuse_file_info *file, fuse_ino_t to_inode,
                    off_t to_offset, struct fuse_file_info *to_file, size_t length, int flags) {
    (void)inode;
    (void)to_inode;
    (void)flags;
    CALL(req, reply_write, .kind = SHOAL_FS_COPY, .handle = handle_of(file), .offset = (uint64_t)offset,
         .to_handle = handle_of(to_file), .to_offset = (uint64_t)to_offset, .length = length);
}

static void on_lseek(fuse_req_t req, fuse_ino_t inode, off_t offset, int whence, struct fuse_file_info *file) {
    (void)inode;
    CALL(req, reply_offset, .kind = SHOAL_FS_SEEK, .handle = handle_of(file), .offset = (uint64_t)offset,
         .flags = whence == SEEK_HOLE ? SHOAL_FS_TO_HOLE : 0);
}

/* ---- locks ---- */

static struct shoal_fs_lock lock_of(const struct flock *range, const struct fuse_file_info *file) {
    struct shoal_fs_lock lock = {.owner = file->lock_owner,
                                 .first = (uint64_t)range->l_start,
                                 .last = INT64_MAX,
                                 .pid = (uint32_t)range->l_pid,
                                 .mode = SHOAL_FS_UNLOCKED};

    if (range->l_len != 0) {
        lock.last = lock.first + (uint64_t)range->l_len - 1;
    }
    if (range->l_type == F_WRLCK) {
        lock.mode = SHOAL_FS_EXCLUSIVE;
    } else if (range->l_type == F_RDLCK) {
        lock.mode = SHOAL_FS_SHARED;
    }
    return lock;
}

static void on_getlk(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file, struct flock *lock) {
    (void)inode;
    CALL(req, reply_lock, .kind = SHOAL_FS_TEST_LOCK, .handle = handle_of(file), .lock = lock_of(lock, file));
}

static void on_setlk(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file, struct flock *lock, int waits) {
    (void)inode;
    CALL(req, NULL, .kind = SHOAL_FS_LOCK, .handle = handle_of(file), .lock = lock_of(lock, file),
         .flags = waits ? SHOAL_FS_WAIT : 0);
}

static void on_flock(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file, int operation) {
    struct flock whole = {.l_type = F_UNLCK};
    if (operation & LOCK_EX) {
        whole.l_type = F_WRLCK;
    } else if (operation & LOCK_SH) {
        whole.l_type = F_RDLCK;
    }
    struct shoal_fs_lock lock = lock_of(&whole, file);
    (void)inode;
    lock.is_flock = true;
    CALL(req, NULL, .kind = SHOAL_FS_LOCK, .handle = handle_of(file), .lock = lock,
         .flags = operation & LOCK_NB ? 0 : SHOAL_FS_WAIT);
}

/* ---- free space ---- */

static void status_arrived(struct shoal_op *op, void *req) {
    const struct shoal_swarm *swarm = NULL;
    int rc = shoal_status_result(op, &swarm);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc == 0) {
        adapter->usable.bytes = swarm->usable;
    }
    adapter->usable.read_ms = shoal_now_ms();
    adapter->usable.op = NULL;
    shoal_op_free(op);
    CALL(req, reply_statfs, .kind = SHOAL_FS_USAGE);
}

static void on_statfs(fuse_req_t req, fuse_ino_t inode) {
    (void)inode;
    if (!adapter->usable.op && shoal_now_ms() >= adapter->usable.read_ms + USABLE_VALID_MS) {
        adapter->usable.op = shoal_op_set_timeout(shoal_status_get(adapter->params->shoal, true), USABLE_TIMEOUT_MS);
        if (shoal_op_notify(adapter->usable.op, status_arrived, req)) {
            return;
        }
    }
    CALL(req, reply_statfs, .kind = SHOAL_FS_USAGE);
}

void operations_get(struct fuse_lowlevel_ops *out, bool with_locks) {
    *out = (struct fuse_lowlevel_ops){.init = on_init,
                                      .lookup = on_lookup,
                                      .getattr = on_getattr,
                                      .setattr = on_setattr,
                                      .readlink = on_readlink,
                                      .mknod = on_mknod,
                                      .mkdir = on_mkdir,
                                      .unlink = on_unlink,
                                      .rmdir = on_rmdir,
                                      .symlink = on_symlink,
                                      .rename = on_rename,
                                      .link = on_link,
                                      .open = on_open,
                                      .read = on_read,
                                      .write = on_write,
                                      .flush = on_flush,
                                      .release = on_release,
                                      .fsync = on_fsync,
                                      .opendir = on_opendir,
                                      .readdir = on_readdir,
                                      .readdirplus = on_readdirplus,
                                      .releasedir = on_release,
                                      .statfs = on_statfs,
                                      .setxattr = on_setxattr,
                                      .getxattr = on_getxattr,
                                      .listxattr = on_listxattr,
                                      .removexattr = on_removexattr,
                                      .create = on_create,
                                      .fallocate = on_fallocate,
                                      .copy_file_range = on_copy,
                                      .lseek = on_lseek};

    if (with_locks) {
        out->getlk = on_getlk;
        out->setlk = on_setlk;
        out->flock = on_flock;
    }
}
