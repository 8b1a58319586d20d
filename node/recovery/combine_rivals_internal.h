/* The files of an arc that `rescue --from` leaves behind. Old copies of a majority of its voters can accept writes, so
 * two copies of an arc may have different histories, and their terms and indexes do not show that. Each unused copy is
 * therefore a rival, unless the chosen log continues it. */
#ifndef SHOAL_COMBINE_RIVALS_H
#define SHOAL_COMBINE_RIVALS_H

#include "node/groups/storage/stopped.h"
#include "node/recovery/combine.h"
#include "node/recovery/loss_notes_internal.h"

struct rival_files {
    struct rival_file *by_version;
    uint32_t source;  /* the rival that is being added */
    uint64_t sources; /* a bit for each rival so far */
    bool with_old_versions;
};

/* Whether `other` may have committed changes that `chosen` never had. */
bool rivals_may_diverge(const struct groups_row *chosen, const struct groups_row *other);
/* Adds the current files and keys of the arc, while `txn` holds a rival's state. */
int rivals_add(struct rival_files *files, uint32_t source, struct txn *txn, const struct machine_arc *arc);
/* Removes the current and the old versions of the arc, while `txn` holds the chosen state. */
int rivals_subtract(struct rival_files *files, struct txn *txn, const struct machine_arc *arc);
/* Reports each as FILE_LEFT_BEHIND or SPACE_KEY_LEFT_BEHIND. Also reports SPACE_S3_ROW_DIFFERS for each S3 key or
 * rule that not all copies have, because either side may have revoked access. */
void rivals_report(const struct rival_files *files, const struct combine_params *params, struct loss_notes *notes);
void rivals_clear(struct rival_files *files);

#endif
