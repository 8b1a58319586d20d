/* Work on a backup directory that needs no swarm. */
#ifndef SHOAL_BACKUP_MAINTAIN_H
#define SHOAL_BACKUP_MAINTAIN_H

#include "cli/backup/catalog.h"

/* The command `--verify`: reads every block of every snapshot, and prints a report. */
int maintain_verify(const char *path, bool json);
/* Removes the versions with a corrupt or missing block from a catalogue, reports them, and returns their number. */
uint64_t maintain_drop_corrupt(const struct archive *a, const struct saved_snapshot *s, struct catalog *c);
/* Removes all snapshots but the newest `keep`, and then the blocks that none of these uses. */
int maintain_prune(struct archive *a, uint64_t keep);

/* Prints a snapshot's number, time and totals: as a line without its end, or as members of a JSON object. */
void maintain_print_snapshot(const struct saved_snapshot *s, const struct catalog *c, bool json);

#endif
