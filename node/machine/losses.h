/* An arc's part of the record of loss (node/recovery/LOSSES.md). A stopped node's state is changed directly. */
#ifndef SHOAL_MACHINE_LOSSES_H
#define SHOAL_MACHINE_LOSSES_H

#include "node/machine/machine.h"

/* A reference of this version keeps a chunk of a lost file until the loss is accepted. */
#define VERSION_KEPT \
    ((const struct version){{254, 254, 254, 254, 254, 254, 254, 254, 254, 254, 254, 254, 254, 254, 254, 254}})

/* The row for a lost version of this name. It points into `text`. */
struct loss_row loss_row_of_name(const struct name *name, char text[NAME_TEXT_MAX + 1]);

/* Adds the row, or merges it into an earlier one. A file also adds its bucket, as does an event that names one. */
int losses_add(struct txn *txn, const struct machine_arc *arc, const struct loss_row *row);
/* Sets a bit for each enum loss_cause that has a pending event. */
int losses_pending(struct txn *txn, const struct machine_arc *arc, uint32_t *ret_causes);
/* Replaces the reference by one of VERSION_KEPT. ERR_NOT_FOUND if it does not exist. */
int losses_keep_ref(struct txn *txn, const struct machine_arc *arc, const struct digest *digest,
                    const struct version *version);

/* The responses to QUERY_LOSSES and QUERY_BOOKMARK, and the check of a row from a peer. */
int losses_read(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct buf *out);
int losses_read_bookmark(struct txn *txn, const struct machine_arc *arc, uint64_t slot, struct buf *out);
int losses_check_row(struct slice key, struct slice value);

#endif
