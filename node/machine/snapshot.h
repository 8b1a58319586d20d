/* Stages only the differences between a snapshot and the local state, so that a replica needs no space for a second
 * copy. The job MACHINE_MOVE installs them. The state must not change from the first piece until then. */
#ifndef SHOAL_MACHINE_SNAPSHOT_H
#define SHOAL_MACHINE_SNAPSHOT_H

#include "node/machine/machine.h"

/* The progress of the comparison. It starts as zeros. */
struct machine_diff {
    struct machine_cursor last; /* The last row received. */
    bool has_rows[TABLE_COUNT];
    uint64_t equal_bytes; /* Of the rows that were not staged. */
};

/* Like machine_stage. Also returns ERR_PROTOCOL for rows out of order, and ERR_DAMAGED or ERR_CORRUPT for a corrupt
 * local row. */
int machine_diff_stage(struct txn *txn, uint32_t group, const struct machine_arc *arc, struct machine_diff *diff,
                       const uint8_t *piece, size_t size);
/* Completes the stage after the last piece. */
int machine_diff_finish(struct txn *txn, uint32_t group, const struct machine_arc *arc,
                        const struct machine_diff *diff);

#endif
