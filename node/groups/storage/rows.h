/* The rows that store a replica, apart from its entries in the journal.
 *
 *   HARD     group (4)   ->  replica id, tombstone, term, vote, log base, configuration at the base
 *   LOCAL    "promises"  ->  record number (8): the count of log transactions over all incarnations of this node
 *   APPLIED  group (4)   ->  replica id, applied index, its term, last stamp and wall time, configuration at that
 *                            index, enum raft_missing
 *
 * HARD and the journal are in the log's environment, which is synced before any vote or acknowledgement is sent.
 * APPLIED changes in the same transaction as the state. Their environment may lag, and catches up by replaying the
 * log. */
#ifndef SHOAL_ROWS_H
#define SHOAL_ROWS_H

#include "node/raft/raft.h"
#include "node/store/txn.h"

struct hard_row {
    uint64_t replica;   /* 0 if there is no local replica. */
    uint64_t tombstone; /* Replica ids up to this one may never be used again on this node. */
    struct raft_hard hard;
    uint64_t base_index, base_term;
    struct raft_config config; /* At the base; count is 0 before the first snapshot. */
};
struct applied_row {
    uint64_t replica;
    uint64_t index; /* 0 if the replica was removed and its state wiped. */
    uint64_t term, stamp_ms, wall_ms;
    struct raft_config config;
    enum raft_missing missing; /* Unless RAFT_INTACT, the stored state is unusable and must be rebuilt. */
};

int hard_row_put(struct txn *txn, uint32_t group, const struct hard_row *row);
int hard_row_get(struct txn *txn, uint32_t group, struct hard_row *out); /* ERR_NOT_FOUND, ERR_CORRUPT */
int record_number_put(struct txn *txn, uint64_t count);
int record_number_get(struct txn *txn, uint64_t *ret_count); /* The count is 0 if the row is missing or corrupt. */
int applied_row_put(struct txn *txn, uint32_t group, const struct applied_row *row);
int applied_row_get(struct txn *txn, uint32_t group, struct applied_row *out);

#endif
