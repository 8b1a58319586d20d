/* A mounted file system, without IO. shoal_fs.h describes its calls, and README.md its design. The functions that
 * return an operation return NULL if memory runs out. */
#ifndef SHOAL_MOUNT_H
#define SHOAL_MOUNT_H

#include "cli/lib/core/link/op.h"
#include "cli/lib/shoal_fs.h"

/* The operation ends only by failing, for an invalid name. */
struct client_op *mount_new(struct client *client, const char *bucket, const struct shoal_fs_options *options);
uint64_t mount_buffered(const struct client_op *mount);

/* The operation finishes with the status 0 whenever it has a result. It fails if the mount is freed first. */
struct client_op *mount_call(struct client_op *mount, const struct shoal_fs_call *call);
const struct shoal_fs_result *mount_result(const struct client_op *call);
void mount_interrupt(struct client_op *call);

#endif
