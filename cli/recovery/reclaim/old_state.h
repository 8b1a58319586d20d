/* One state of an old swarm, in the form of a backup's snapshot. That of a data directory has no copy of the large
 * files. Its entries have further members:
 *
 *   version   "pieces": [[offset, size, chunk or "", patches]], from which old_content_resolve makes the blocks;
 *             "aside": it is an old version or a snapshot of a file system, which no merge can store
 *   key       "revision"
 *   ["intent", POSITION] stands for the changes that undecided transactions have prepared there. */
#ifndef SHOAL_RECLAIM_OLD_STATE_H
#define SHOAL_RECLAIM_OLD_STATE_H

#include "cli/backup/format/entries.h"
#include "cli/recovery/reclaim/old_disks.h"

struct old_state {
    const struct archive *archive;
    struct saved_snapshot snapshot; /* of directories: began_ms is the time of the newest change */
    struct catalog catalog;
    struct old_disk_set *disks; /* NULL for a backup */
    uint64_t superseded_ms;     /* as in fate.h */
    uint64_t next_loss_stamp;   /* of the next snapshot of a backup */
    bool records_losses;        /* its swarm is known to have had protocol 13 */
    bool is_mixed;              /* its arcs are from several disks, between which a rollback may lie */
};

/* old_catalog.c: fills the catalogue from a state without corrupt rows. Returns an error of errors.h. */
int old_catalog_read(struct txn *txn, struct old_state *state);

/* old_content.c: reads all content of a version, and completes its entry. Returns false if some is unreadable. */
bool old_content_resolve(const struct old_state *state, json_t *version);
/* The read_block of the archive of directories, whose context is their struct old_disk_set. */
char *old_content_read_block(void *disks, const json_t *id, size_t *ret_size);

#endif
