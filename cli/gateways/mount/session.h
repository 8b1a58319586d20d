/* Mounts a bucket through FUSE, and serves the kernel's requests with the calls of shoal_fs.h. */
#ifndef SHOAL_MOUNT_SESSION_H
#define SHOAL_MOUNT_SESSION_H

#include "cli/lib/shoal.h"

struct mount_params {
    struct shoal *shoal; /* opened with `no_thread` */
    const char *bucket, *directory;
    const char *subdirectory; /* of the bucket, or NULL */
    uint64_t top;             /* the inode of the mounted directory */
    uint64_t snapshot;
    const char *options;        /* further ones for the kernel, separated by commas; may be NULL */
    const char *metrics_listen; /* HOST:PORT, or NULL */
    const char *notice;         /* printed and logged once it is mounted; may be NULL */
    bool is_flat, read_only, foreground, no_acls;
    bool is_reader; /* it is read-only, and takes its locks in the swarm */
};

/* Returns an exit code when the file system has been unmounted. Unless `foreground` is set, the process exits once it
 * is mounted, and a child continues. */
int session_run(const struct mount_params *params);

#endif
