/* Marks: the chunks of an arc that replicas may hold as shards. node/chunks/CODING.md gives the rules. */
#ifndef SHOAL_MACHINE_MARKS_H
#define SHOAL_MACHINE_MARKS_H

#include "node/base/shard.h"
#include "node/machine/machine.h"

struct chunk_mark {
    uint8_t k; /* Number of shards that rebuild the chunk; 0 if it has no mark. */
    /* Without a mark: the highest `coded_index` of its references, or 0 if it has none or one needs whole copies. */
    uint64_t since;
};

/* The marked chunks of one arc and their content bytes, by k. */
struct mark_counts {
    uint64_t chunks[SHARD_K_MAX + 1];
    uint64_t bytes[SHARD_K_MAX + 1];
};

/* These read a transaction of DISK_META, and return only storage errors. */
int machine_chunk_mark(struct txn *txn, const struct digest *digest, uint8_t *ret_k);
int machine_marks(struct txn *txn, const struct machine_arc *arc, struct mark_counts *out);

/* These decode the responses to QUERY_MARK and QUERY_MARKS: 0 or ERR_PROTOCOL. */
int machine_mark_response(const uint8_t *bytes, size_t size, struct chunk_mark *out);
int machine_marks_response(const uint8_t *bytes, size_t size, struct mark_counts *out);

/* Returns the highest k of any mark, or 0 if the arc has none. */
uint8_t mark_counts_k_max(const struct mark_counts *counts);

#endif
