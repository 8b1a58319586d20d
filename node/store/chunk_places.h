/* Where chunks lie in a store of many files (CHUNK_FILES.md). These functions let background work avoid a seek for each
 * chunk. They need a read transaction. Any other store counts as one file, with the number 0 and no index. */
#ifndef SHOAL_CHUNK_PLACES_H
#define SHOAL_CHUNK_PLACES_H

#include "node/store/chunks.h"

/* As chunk_next(), without opening an indexed file. After a crash, it may also return chunks that were deleted. */
int chunk_next_listed(struct txn *txn, const struct digest *after, struct digest *ret_digest);

/* Returns the file that the index names for a chunk, or else 0. */
uint32_t chunk_file_of(struct txn *txn, const struct digest *digest);

struct chunk_summary {
    enum chunk_form form;
    uint32_t shard_size; /* these two as from chunk_shard_head(), only for CHUNK_SHARD */
    uint8_t shard_head[CHUNK_SHARD_HEAD];
};
/* Returns whether the index proves that the chunk is stored, and if so its summary. False proves nothing. This opens
 * each file once, and cannot detect corruption inside it. */
bool chunk_is_indexed(struct txn *txn, const struct digest *digest, struct chunk_summary *out);

#endif
