/* Notices that the path of a backup leads to another disk than before, as it does while that disk is not mounted. */
#ifndef SHOAL_BACKUP_PLACE_H
#define SHOAL_BACKUP_PLACE_H

#include <stdbool.h>
#include <stdint.h>

/* Remembers the time of a new snapshot in this directory. It ignores failures, which only cost a later warning. */
void place_remember(const char *path, uint64_t began_ms);
/* Warns of a disk that is not mounted, and of snapshots that were written to this path but are elsewhere now.
 * `newest_ms` is the time of the directory's newest snapshot, 0 without one, or UINT64_MAX to ignore it. */
void place_check(const char *path, uint64_t newest_ms);
/* The same before a backup in a container, which has neither the notes nor the host's /etc/fstab. */
void place_check_container(const char *path, bool is_new);

#endif
