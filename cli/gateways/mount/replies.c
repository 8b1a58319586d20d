/* Converts the results of calls to the kernel's replies. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/mount/internal.h"

#define NS 1000000000
#define IO_SIZE (128 * 1024) /* programs size their buffers by it */
#define SECTOR 512
#define STATFS_BLOCK 4096
#define UNKNOWN_FREE_BYTES ((uint64_t)1 << 50) /* a client with prefixes may not see the swarm's usage */

static struct timespec time_of(int64_t ns) {
    const int64_t rest = ns % NS;
    return (struct timespec){.tv_sec = ns / NS - (rest < 0), .tv_nsec = rest < 0 ? rest + NS : rest};
}

static struct fuse_entry_param entry_of(const struct shoal_fs_stat *s) {
    return (struct fuse_entry_param){.ino = s->inode,
                                     .attr = {.st_ino = s->inode,
                                              .st_mode = s->mode,
                                              .st_nlink = s->links,
                                              .st_uid = s->uid,
                                              .st_gid = s->gid,
                                              .st_rdev = s->device,
                                              .st_size = (off_t)s->size,
                                              .st_blksize = IO_SIZE,
                                              .st_blocks = (blkcnt_t)((s->stored + SECTOR - 1) / SECTOR),
                                              .st_atim = time_of(s->accessed_ns),
                                              .st_mtim = time_of(s->modified_ns),
                                              .st_ctim = time_of(s->changed_ns)},
                                     .attr_timeout = s->valid_ms / 1000.0,
                                     .entry_timeout = s->name_valid_ms / 1000.0};
}

void reply_entry(struct kernel_request *r, const struct shoal_fs_result *result) {
    const struct fuse_entry_param e = entry_of(&result->stat);
    r->adapter->fuse.reply_entry(r->req, &e);
}

void reply_attr(struct kernel_request *r, const struct shoal_fs_result *result) {
    const struct fuse_entry_param e = entry_of(&result->stat);
    r->adapter->fuse.reply_attr(r->req, &e.attr, e.attr_timeout);
}

/* The invalidator has dropped the pages if that was needed. A reply fails if the kernel no longer waits for it. */
void reply_open(struct kernel_request *r, const struct shoal_fs_result *result) {
    const struct fuse_entry_param e = entry_of(&result->stat);
    const struct libfuse *fuse = &r->adapter->fuse;
    r->file.fh = (uintptr_t)result->handle;
    r->file.keep_cache = r->kind != SHOAL_FS_OPENDIR;
    if ((r->kind == SHOAL_FS_CREATE ? fuse->reply_create(r->req, &e, &r->file) : fuse->reply_open(r->req, &r->file)) !=
        0) {
        request_release_handle(r->adapter, result->handle);
    }
}

void reply_data(struct kernel_request *r, const struct shoal_fs_result *result) {
    r->adapter->fuse.reply_buf(r->req, result->data, result->data_size);
}

void reply_write(struct kernel_request *r, const struct shoal_fs_result *result) {
    r->adapter->fuse.reply_write(r->req, r->kind == SHOAL_FS_COPY ? result->number : r->size);
}

void reply_offset(struct kernel_request *r, const struct shoal_fs_result *result) {
    r->adapter->fuse.reply_lseek(r->req, (off_t)result->number);
}

void reply_xattr(struct kernel_request *r, const struct shoal_fs_result *result) {
    if (r->size == 0) {
        r->adapter->fuse.reply_xattr(r->req, result->data_size);
    } else if (r->size < result->data_size) {
        r->adapter->fuse.reply_err(r->req, ERANGE);
    } else {
        reply_data(r, result);
    }
}

bool xattr_is_reserved(const char *name) {
    return strncmp(name, "shoal.", strlen("shoal.")) == 0;
}

void reply_xattr_names(struct kernel_request *r, const struct shoal_fs_result *result) {
    const char *all = (const char *)result->data;
    char *names = malloc(result->data_size + 1);
    struct shoal_fs_result shown = {.data = (const void *)names};
    if (!names) {
        r->adapter->fuse.reply_err(r->req, ENOMEM);
        return;
    }
    for (size_t at = 0, size; at < result->data_size; at += size) {
        size = strnlen(all + at, result->data_size - at) + 1;
        if (size <= result->data_size - at && !xattr_is_reserved(all + at)) {
            memcpy(names + shown.data_size, all + at, size);
            shown.data_size += size;
        }
    }
    reply_xattr(r, &shown);
    free(names);
}

void reply_directory(struct kernel_request *r, const struct shoal_fs_result *result) {
    const struct libfuse *fuse = &r->adapter->fuse;
    char *out = malloc(r->size);
    size_t used = 0;
    for (uint64_t i = 0; out && i < result->number; i++) {
        const struct shoal_fs_entry *entry = &result->entries[i];
        struct fuse_entry_param e = entry_of(&entry->stat);
        const off_t next = (off_t)(r->offset + i + 1);
        e.ino = entry->stat.name_valid_ms > 0 ? e.ino : 0; /* the kernel then takes only the name, type and number */
        const size_t size = r->with_attributes
                                ? fuse->add_direntry_plus(r->req, out + used, r->size - used, entry->name, &e, next)
                                : fuse->add_direntry(r->req, out + used, r->size - used, entry->name, &e.attr, next);
        if (size > r->size - used) {
            break;
        }
        used += size;
    }
    (void)(out ? fuse->reply_buf(r->req, out, used) : fuse->reply_err(r->req, ENOMEM));
    free(out);
}

void reply_lock(struct kernel_request *r, const struct shoal_fs_result *result) {
    const struct shoal_fs_lock *l = &result->lock;
    const struct flock lock = {.l_type = l->mode == SHOAL_FS_EXCLUSIVE ? F_WRLCK
                                         : l->mode == SHOAL_FS_SHARED  ? F_RDLCK
                                                                       : F_UNLCK,
                               .l_whence = SEEK_SET,
                               .l_start = (off_t)l->first,
                               .l_len = l->last >= INT64_MAX ? 0 : (off_t)(l->last - l->first + 1),
                               .l_pid = (pid_t)l->pid};
    r->adapter->fuse.reply_lock(r->req, &lock);
}

static uint64_t left_of(uint64_t most, uint64_t used, uint64_t otherwise) {
    const uint64_t left = most > used ? most - used : 0;
    return most > 0 && left < otherwise ? left : otherwise;
}

/* Removed files still take space, so a full file system keeps its size. df would hide one of size 0. */
static uint64_t size_blocks(uint64_t last_blocks, uint64_t used_bytes, uint64_t free_blocks) {
    const uint64_t blocks = (used_bytes + STATFS_BLOCK - 1) / STATFS_BLOCK + free_blocks;
    if (free_blocks > 0 || blocks > last_blocks) {
        return blocks;
    }
    return last_blocks > 0 ? last_blocks : 1;
}

void reply_statfs(struct kernel_request *r, const struct shoal_fs_result *result) {
    const uint64_t usable =
        r->adapter->usable.bytes == SHOAL_USABLE_UNKNOWN ? UNKNOWN_FREE_BYTES : r->adapter->usable.bytes;
    const uint64_t free_blocks = left_of(result->usage.bytes_max, result->usage.bytes, usable) / STATFS_BLOCK;
    const uint64_t inodes = result->usage.inodes;
    const uint64_t free_inodes =
        left_of(result->usage.inodes_max, inodes, left_of(SHOAL_FS_INODES_MAX, inodes, UINT64_MAX));
    r->adapter->size_blocks = size_blocks(usable == 0 ? r->adapter->size_blocks : 0, result->usage.bytes, free_blocks);
    const struct statvfs s = {.f_bsize = STATFS_BLOCK,
                              .f_frsize = STATFS_BLOCK,
                              .f_blocks = r->adapter->size_blocks,
                              .f_bfree = free_blocks,
                              .f_bavail = free_blocks,
                              .f_files = inodes + free_inodes,
                              .f_ffree = free_inodes,
                              .f_namemax = SHOAL_FS_NAME_MAX};
    r->adapter->fuse.reply_statfs(r->req, &s);
}
