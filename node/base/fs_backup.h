/* The name of a backup's temporary snapshot: a fixed start, and a tag in hexadecimal. */
#ifndef SHOAL_FS_BACKUP_H
#define SHOAL_FS_BACKUP_H

#include <stdbool.h>
#include <string.h>

#define FS_SNAPSHOT_START "shoal-backup-"
#define FS_SNAPSHOT_TAG_SIZE ((size_t)8)
#define FS_SNAPSHOT_NAME_SIZE (sizeof(FS_SNAPSHOT_START) + 2 * FS_SNAPSHOT_TAG_SIZE) /* with the terminator */

static inline bool fs_snapshot_is_of_backup(const void *name, size_t length) {
    return length == FS_SNAPSHOT_NAME_SIZE - 1 && memcmp(name, FS_SNAPSHOT_START, sizeof(FS_SNAPSHOT_START) - 1) == 0;
}

#endif
