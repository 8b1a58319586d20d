/* Recovers the kinds of buckets that an earlier release has saved as ordinary ones. The client of 0.3.0 knew neither
 * encrypted buckets nor file systems, but a node of 0.4.0 gave it their files. Only the loaded catalogue changes. */
#ifndef SHOAL_BACKUP_BUCKET_KINDS_H
#define SHOAL_BACKUP_BUCKET_KINDS_H

#include "cli/backup/format/entries.h"

/* Completes the buckets' entries in the whole catalogue of a snapshot. */
void kinds_recover(const struct saved_snapshot *snapshot, struct catalog *catalog);
/* Whether the bucket is a file system whose files were saved by path, without inodes. */
bool kinds_is_flattened(const json_t *bucket);
/* Drops the old versions of such buckets, whose paths may collide with current ones. No other backup of a file system
 * has old versions. */
void kinds_drop_old_paths(struct catalog *catalog);

#endif
