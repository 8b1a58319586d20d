/* Converts the results of calls to the kernel's replies. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/mount/internal.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"

#define IO_SIZE (128 * 1024) /* programs size their buffers by it */
#define SECTOR 512
#define STATFS_BLOCK 4096
#define UNKNOWN_FREE_BYTES ((uint64_t)1 << 50) /* a client with prefixes may not see the swarm's usage */

static struct timespec time_of(int64_t ns) {
    struct timespec result = {.tv_sec = ns / NS_PER_SECOND, .tv_nsec = ns % NS_PER_SECOND};

    /* Division rounds a time before 1970 upwards. */
    if (result.tv_nsec < 0) {
        result.tv_sec--;
        result.tv_nsec += NS_PER_SECOND;
    }
    return result;
}

static struct fuse_entry_param entry_of(const struct shoal_fs_stat *stat) {
    return (struct fuse_entry_param){.ino = stat->inode,
                                     .attr = {.st_ino = stat->inode,
                                              .st_mode = stat->mode,
                                              .st_nlink = stat->links,
                                              .st_uid = stat->uid,
                                              .st_gid = stat->gid,
                                              .st_rdev = stat->device,
                                              .st_size = (off_t)stat->size,
                                              .st_blksize = IO_SIZE,
                                              .st_blocks = (blkcnt_t)((stat->stored + SECTOR - 1) / SECTOR),
                                              .st_atim = time_of(stat->accessed_ns),
                                              .st_mtim = time_of(stat->modified_ns),
                                              .st_ctim = time_of(stat->changed_ns)},
                                     .attr_timeout = stat->valid_ms / 1000.0,
                                     .entry_timeout = stat->name_valid_ms / 1000.0};
}

void reply_entry(struct kernel_request *request, const struct shoal_fs_result *result) {
    const struct fuse_entry_param entry = entry_of(&result->stat);
    send_timed_entry(request, &entry);
}

void reply_attr(struct kernel_request *request, const struct shoal_fs_result *result) {
    const struct fuse_entry_param entry = entry_of(&result->stat);
    send_timed_attr(request, &entry);
}

/* The kernel may keep a file's cached pages, because the invalidator has already dropped stale ones. If the reply
 * fails, the kernel has stopped waiting and will never release the handle, so it is released here. */
void reply_open(struct kernel_request *request, const struct shoal_fs_result *result) {
    const struct fuse_entry_param entry = entry_of(&result->stat);
    const struct libfuse *fuse = &request->adapter->fuse;
    /* Through its pages, the kernel splits a record. A handle that reads keeps them, because mmap needs them. */
    request->file.direct_io = (request->file.flags & (O_APPEND | O_ACCMODE)) == (O_APPEND | O_WRONLY);
    request->file.fh = (uintptr_t)result->handle | (request->file.direct_io ? HANDLE_IS_DIRECT : 0);
    request->file.keep_cache = request->kind != SHOAL_FS_OPENDIR;
    int rc;
    if (request->kind == SHOAL_FS_CREATE) {
        rc = fuse->reply_create(request->req, &entry, &request->file);
    } else {
        rc = fuse->reply_open(request->req, &request->file);
    }
    if (rc != 0) {
        request_release_handle(request->adapter, result->handle);
    }
}

void reply_data(struct kernel_request *request, const struct shoal_fs_result *result) {
    request->adapter->fuse.reply_buf(request->req, result->data, result->data_size);
}

void reply_write(struct kernel_request *request, const struct shoal_fs_result *result) {
    request->adapter->fuse.reply_write(request->req, request->kind == SHOAL_FS_COPY ? result->number : request->size);
}

void reply_offset(struct kernel_request *request, const struct shoal_fs_result *result) {
    request->adapter->fuse.reply_lseek(request->req, (off_t)result->number);
}

void reply_xattr(struct kernel_request *request, const struct shoal_fs_result *result) {
    if (request->size == 0) {
        request->adapter->fuse.reply_xattr(request->req, result->data_size);
    } else if (request->size < result->data_size) {
        request->adapter->fuse.reply_err(request->req, ERANGE);
    } else {
        reply_data(request, result);
    }
}

bool xattr_is_hidden(const struct fuse_adapter *adapter, const char *name) {
    if (strncmp(name, "system.", strlen("system.")) == 0) {
        const bool is_acl =
            strcmp(name, "system.posix_acl_access") == 0 || strcmp(name, "system.posix_acl_default") == 0;
        return !is_acl || !adapter->has_acls;
    }
    return strncmp(name, "shoal.", strlen("shoal.")) == 0;
}

void reply_xattr_names(struct kernel_request *request, const struct shoal_fs_result *result) {
    const char *all = (const char *)result->data;
    char *names = malloc(result->data_size + 1);
    struct shoal_fs_result shown = {.data = (const void *)names};
    if (!names) {
        request->adapter->fuse.reply_err(request->req, ENOMEM);
        return;
    }

    for (size_t at = 0, size; at < result->data_size; at += size) {
        size = strnlen(all + at, result->data_size - at) + 1;
        if (size <= result->data_size - at && !xattr_is_hidden(request->adapter, all + at)) {
            memcpy(names + shown.data_size, all + at, size);
            shown.data_size += size;
        }
    }
    reply_xattr(request, &shown);
    free(names);
}

void reply_directory(struct kernel_request *request, const struct shoal_fs_result *result) {
    const struct libfuse *fuse = &request->adapter->fuse;
    char *out = malloc(request->size);
    if (!out) {
        fuse->reply_err(request->req, ENOMEM);
        return;
    }

    size_t used = 0;
    for (uint64_t i = 0; i < result->number; i++) {
        const struct shoal_fs_entry *entry = &result->entries[i];
        struct fuse_entry_param e = entry_of(&entry->stat);
        const off_t next = (off_t)(request->offset + i + 1);
        if (entry->stat.name_valid_ms == 0) {
            e.ino = 0; /* the kernel then takes only the name, type and number */
        }
        size_t size;
        if (request->with_attributes) {
            size = fuse->add_direntry_plus(request->req, out + used, request->size - used, entry->name, &e, next);
        } else {
            size = fuse->add_direntry(request->req, out + used, request->size - used, entry->name, &e.attr, next);
        }
        if (size > request->size - used) {
            break;
        }
        used += size;
    }
    fuse->reply_buf(request->req, out, used);
    free(out);
}

void reply_lock(struct kernel_request *request, const struct shoal_fs_result *result) {
    const struct shoal_fs_lock *l = &result->lock;
    struct flock lock = {.l_type = F_UNLCK, .l_whence = SEEK_SET, .l_start = (off_t)l->first, .l_pid = (pid_t)l->pid};
    if (l->mode == SHOAL_FS_EXCLUSIVE) {
        lock.l_type = F_WRLCK;
    } else if (l->mode == SHOAL_FS_SHARED) {
        lock.l_type = F_RDLCK;
    }
    if (l->last < INT64_MAX) {
        lock.l_len = (off_t)(l->last - l->first + 1);
    }
    request->adapter->fuse.reply_lock(request->req, &lock);
}

/* Returns the unused part of the limit `most` (0: no limit), but no more than `otherwise`. */
static uint64_t left_of(uint64_t most, uint64_t used, uint64_t otherwise) {
    if (most == 0) {
        return otherwise;
    }
    if (used >= most) {
        return 0;
    }
    return MIN(most - used, otherwise);
}

/* Returns the total size for statfs: used plus free blocks. Without free space it does not fall below `last_blocks`,
 * because removed files still take space. It is never 0, because df would hide the mount. */
static uint64_t size_blocks(uint64_t last_blocks, uint64_t used_bytes, uint64_t free_blocks) {
    const uint64_t blocks = (used_bytes + STATFS_BLOCK - 1) / STATFS_BLOCK + free_blocks;
    if (free_blocks > 0 || blocks > last_blocks) {
        return blocks;
    }
    return MAX(last_blocks, 1);
}

void reply_statfs(struct kernel_request *request, const struct shoal_fs_result *result) {
    uint64_t usable = request->adapter->usable.bytes;
    if (usable == SHOAL_USABLE_UNKNOWN) {
        usable = UNKNOWN_FREE_BYTES;
    }
    const uint64_t free_blocks = left_of(result->usage.bytes_max, result->usage.bytes, usable) / STATFS_BLOCK;
    const uint64_t inodes = result->usage.inodes;
    const uint64_t free_inodes =
        left_of(result->usage.inodes_max, inodes, left_of(SHOAL_FS_INODES_MAX, inodes, UINT64_MAX));
    request->adapter->size_blocks =
        size_blocks(usable == 0 ? request->adapter->size_blocks : 0, result->usage.bytes, free_blocks);

    const struct statvfs usage = {.f_bsize = STATFS_BLOCK,
                                  .f_frsize = STATFS_BLOCK,
                                  .f_blocks = request->adapter->size_blocks,
                                  .f_bfree = free_blocks,
                                  .f_bavail = free_blocks,
                                  .f_files = inodes + free_inodes,
                                  .f_ffree = free_inodes,
                                  .f_namemax = SHOAL_FS_NAME_MAX};
    request->adapter->fuse.reply_statfs(request->req, &usage);
}
