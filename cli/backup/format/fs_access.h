/* Blocking calls on a bucket with the layout fs. Threads may share one access. */
#ifndef SHOAL_BACKUP_FS_ACCESS_H
#define SHOAL_BACKUP_FS_ACCESS_H

#include "cli/backup/format/blocks.h"
#include "cli/lib/shoal_fs.h"
#include "cli/term/progress.h"
#include "node/system/threads.h"

#define ACCESS_WORKERS 24

struct fs_access {
    struct shoal *shoal;
    struct shoal_op *fs;
    const char *bucket;
    struct sys_semaphore large_reads; /* the digest of a large file needs large buffers */
};
void access_open(struct fs_access *a, struct shoal *shoal, const char *bucket, uint64_t snapshot /* or 0 */);
void access_close(struct fs_access *a);

struct fs_reply { /* all zeros at first; the caller frees the last `op` */
    struct shoal_op *op;
    struct shoal_fs_result r;
};
/* Replaces the reply, and returns its value of errno. Neither of these prints anything. */
int access_call(struct fs_access *a, struct shoal_fs_call call, struct fs_reply *reply);
void access_release(struct fs_access *a, struct shoal_fs_handle *handle);
/* Prints the error of a reply, if it has one. */
int access_report(const struct fs_reply *reply, const char *name);
/* Makes a call whose result is not needed. */
int access_do(struct fs_access *a, struct shoal_fs_call call, const char *name);

/* Visits the root and everything below it, under the names of inodes.h. */
typedef void access_visitor(void *ctx, const char *name, const struct shoal_fs_stat *stat);
int access_walk(struct fs_access *a, access_visitor *visit, void *ctx);

struct content_read {
    const char *name;
    const struct shoal_fs_stat *stat;
    json_t *extents;             /* unless NULL: skips the holes, and the zeros next to them, and lists the rest here */
    struct block_writer *writer; /* may be NULL */
    struct progress *progress;
    /* Results: */
    uint64_t size;
    struct digest digest; /* of the bytes that were not skipped */
    bool is_lost;         /* the swarm cannot supply some of them, which is no failure */
};
/* Reads a file or the target of a link. Other inodes are empty. */
int access_read(struct fs_access *a, struct content_read *content);
/* Narrows a range of the block at `offset` by the zeros at both its ends, and lists the rest. */
void access_add_extent(json_t *extents, uint64_t offset, const uint8_t *bytes, size_t *first, size_t *end);

#endif
