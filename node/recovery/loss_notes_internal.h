/* Collects the names that an offline rescue reports, and stores them in the record of loss (LOSSES.md). */
#ifndef SHOAL_RECOVERY_LOSS_NOTES_H
#define SHOAL_RECOVERY_LOSS_NOTES_H

#include "node/machine/losses.h"
#include "node/machine/salvage.h"
#include "node/recovery/state_repair.h"

struct loss_notes {
    struct buf rows; /* each a struct loss_row with its position as `first`. With an error, it lacks some. */
    size_t stored_size;
};

struct machine_arc loss_arc_at(uint64_t position, unsigned bits);

void loss_notes_init(struct loss_notes *notes);
void loss_notes_release(struct loss_notes *notes);
/* `scope` has the arcs that have lost rows, or is NULL for all. */
void loss_notes_add(struct loss_notes *notes, const struct salvage_scope *scope, enum file_loss kind,
                    const struct name *name);
void loss_notes_add_buckets(struct loss_notes *notes, const struct repair_report *report);
/* Stores the next note. Returns ERR_NOT_FOUND after the last one, and then begins again. */
int loss_notes_store(struct loss_notes *notes, struct txn *txn, unsigned bits);

#endif
