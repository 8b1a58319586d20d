/* Keeps revisions and fencing tokens rising across a restore (I15). Their high bits are the era. */
#ifndef SHOAL_BACKUP_ERA_H
#define SHOAL_BACKUP_ERA_H

#include "cli/backup/format/archive.h"
#include "cli/lib/shoal.h"

int era_read(struct shoal *shoal, uint32_t *ret_era, struct digest *ret_swarm);
/* Sets the members of a new snapshot from which era_after derives its result. */
int era_save(struct shoal *shoal, struct saved_snapshot *snapshot, struct digest *ret_swarm);
/* Returns an era above those of the snapshot's swarm, also if that swarm was rescued after the snapshot. */
uint32_t era_after(const struct saved_snapshot *snapshot);
/* Raises the era of a new swarm to era_after, and above that of the previous restore from this directory. */
int era_begin(struct shoal *shoal, const struct archive *archive, const struct saved_snapshot *snapshot,
              bool is_resumed, uint32_t *ret_era);

#endif
