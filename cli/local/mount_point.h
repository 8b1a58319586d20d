/* Finds the mount point of a directory, and notices that its disk is not mounted. */
#ifndef SHOAL_LOCAL_MOUNT_POINT_H
#define SHOAL_LOCAL_MOUNT_POINT_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#define MOUNT_POINT_TEXT_SIZE (2 * PATH_MAX + 256)

struct mounted_path {
    char path[PATH_MAX]; /* absolute, without symbolic links */
    size_t mount_size;   /* of its start that is the mount point; 0 for the root */
};

/* The path need not exist. Returns false if it cannot be resolved. */
bool mount_point_find(const char *path, struct mounted_path *out);
/* Returns whether /etc/fstab has a disk for this path that is not mounted, and writes that as a sentence. */
bool mount_point_lacks_disk(const char *path, char out[MOUNT_POINT_TEXT_SIZE]);
/* The same for a command that is about to write there, with the remedy. */
bool mount_point_refuse(const char *path, char out[MOUNT_POINT_TEXT_SIZE]);
/* The same for the directory of a new node, whose chunks may have a disk of their own. */
bool mount_point_refuse_node(const char *dir, char out[MOUNT_POINT_TEXT_SIZE]);

#endif
