/* The rows of a backlog: committed entries that were compacted, but that another replica still needs.
 *
 *   LOG   group (4), replica (8), last index (8), previous index (8), size (4)  ->  a RAFT frame with one append
 *
 * The rows are in the state's environment, but are local to the node. They are ready to be sent as they are, and the
 * keys alone describe a backlog. A missing or corrupt row only costs a snapshot, and older releases ignore them. */
#ifndef SHOAL_BACKLOG_ROWS_INTERNAL_H
#define SHOAL_BACKLOG_ROWS_INTERNAL_H

#include "node/raft/raft.h"
#include "node/store/txn.h"

/* A group's rows hold the entries (base, last] of one replica. `bytes` is 0 if there are none. */
struct backlog_span {
    uint64_t replica;
    uint64_t base, last;
    uint64_t oldest_last; /* Last index of the oldest row. */
    uint64_t bytes;
};

int backlog_rows_load(struct txn *txn, uint32_t group, struct backlog_span *out);
/* Appends consecutive entries in rows of about `row_bytes`. `term` is that of the entry before them. */
int backlog_rows_append(struct txn *txn, uint32_t group, struct backlog_span *span, uint64_t term,
                        struct raft_entry *const *entries, size_t count, size_t row_bytes);
/* Deletes the oldest rows that hold no entry after `floor`, but only a limited number. */
int backlog_rows_trim(struct txn *txn, uint32_t group, struct backlog_span *span, uint64_t floor);
/* Appends about `max_bytes` of the rows with entries after index `after` to `out`. Returns ERR_NOT_FOUND if there are
 * none. */
int backlog_rows_read(struct txn *txn, uint32_t group, uint64_t replica, uint64_t after, size_t max_bytes,
                      struct buf *out, uint64_t *ret_last);

#endif
