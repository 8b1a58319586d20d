/* Notices that the path of a backup leads to another disk than before, as it does while that disk is not mounted.
 * `node_dir` is the data directory of the command's node, or "". */
#ifndef SHOAL_BACKUP_PLACE_H
#define SHOAL_BACKUP_PLACE_H

#include <stdint.h>

/* Remembers the disk of a new snapshot, and its time. It ignores failures, because the snapshot is stored. */
void place_remember(const char *path, const char *node_dir, uint64_t began_ms);
/* Before the first write: refuses a path whose disk is not mounted. The path need not exist. Returns an exit code. */
int place_check_target(const char *path, const char *node_dir);
/* Warns in a container, where the directory may be empty because the host lacks a disk that no note knows yet. */
void place_note_first_backup(const char *path);
/* Warns of a disk that is not mounted, and of snapshots that were written to this path but are elsewhere now.
 * `newest_ms` is the time of the directory's newest snapshot, 0 without one, or UINT64_MAX if it is unknown. */
void place_check_source(const char *path, uint64_t newest_ms);

#endif
