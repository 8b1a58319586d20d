/* The rows of LOCAL that a start reads. node/recovery writes them while the node is stopped. */
#ifndef SHOAL_LOCAL_ROWS_H
#define SHOAL_LOCAL_ROWS_H

#include "crypto/ticket.h"
#include "node/port/random.h"
#include "node/runtime/parts.h"

/* A pending rescue: from its next start on, this node continues without the other members. */
struct rescue_row {
    bool found;
    uint8_t swarm[SWARM_ID_SIZE]; /* id of the swarm before the rescue */
    uint32_t others;              /* number of members abandoned */
    uint32_t arcs;                /* number of arcs without a surviving replica; they start empty */
    uint32_t next_node;           /* lowest member number that was never assigned */
    uint64_t lost_ms;             /* the date for the record of loss; 0 in the row of an earlier release */
};

/* The progress of state_repair.h, in DISK_META. The next start deletes the row. */
struct repair_row {
    enum { REPAIR_ROW_ABSENT, REPAIR_ROW_BEGUN, REPAIR_ROW_DONE } phase;
    uint32_t tables; /* a bit for each enum txn_table that has lost rows */
};

/* POSSIBLE: this start has found it, and the node may still learn that its groups have other voters. */
enum journal_loss { JOURNAL_LOSS_NONE, JOURNAL_LOSS_POSSIBLE, JOURNAL_LOSS_STANDS };

uint64_t generation_draw(struct random *random); /* for a part_row */
int part_row_put(struct txn *txn, const struct part_row *row);
int rescue_row_put(struct txn *txn, const struct rescue_row *row);
/* An absent row is no error, and leaves out->found false. ERR_DAMAGED, ERR_CORRUPT, ERR_VERSION. */
int rescue_row_get(struct txn *txn, struct rescue_row *out);
int rescue_row_del(struct txn *txn);
int repair_row_put(struct txn *txn, struct repair_row row); /* REPAIR_ROW_ABSENT deletes it */
int repair_row_get(struct txn *txn, struct repair_row *out);
int journal_loss_get(struct txn *txn, enum journal_loss *out); /* from DISK_LOG */

#endif
