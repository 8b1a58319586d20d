/* Where chunks lie in a store of many files (CHUNK_FILES.md). These functions avoid a seek for each chunk.
 * They need a read transaction. Any other store counts as one file, with the number 0 and no index. */
#ifndef SHOAL_CHUNK_PLACES_H
#define SHOAL_CHUNK_PLACES_H

#include "node/store/chunk_files/chunks.h"

/* As chunk_next(), without opening an indexed file. After a crash, it may also return chunks that were deleted. */
int chunk_next_listed(struct txn *txn, const struct digest *after, struct digest *ret_digest);

/* Returns the file that the index names for a chunk, or else 0. */
uint32_t chunk_file_of(struct txn *txn, const struct digest *digest);

/* Call this first if a client is about to read most of a chunk. It reads a missing leaf with its neighbours, and reads
 * ahead in the file if clients are reading that in sequence. The read itself reports any error. */
void chunk_announce_read(struct txn *txn, const struct digest *digest);
/* Call this before chunk_preload(). It stops reading ahead, and requests the gathered leaves of the chunk's file. */
void chunk_announce_preload(struct txn *txn, const struct digest *first);

struct chunk_summary {
    enum chunk_form form;
    uint32_t shard_size; /* these two as from chunk_shard_head(), only for CHUNK_SHARD */
    uint8_t shard_head[CHUNK_SHARD_HEAD];
};
/* Returns whether the index proves that the chunk is stored, and if so its summary. False proves nothing. This opens
 * each file once, and cannot detect corruption inside it. */
bool chunk_is_indexed(struct txn *txn, const struct digest *digest, struct chunk_summary *out);

struct chunk_file {
    uint32_t number;
    uint32_t rank, count; /* how many files have a lower number, and how many there are */
};
/* Finds the file with the highest number up to `number_max`. File 0 always exists. ERR_NOMEM. */
int chunk_file_find(struct txn *txn, uint32_t number_max, struct chunk_file *out);

/* Takes a step of reading the keys of a file into the page cache, in the order of their offsets, so that a listing need
 * not seek. `*at_bytes` begins as 0. A file of up to `whole_bytes_max` is read with its chunks. Returns whether another
 * step follows. After the last, the writer gathers the file's leaves if they are scattered. */
bool chunk_file_warm(struct txn *txn, uint32_t file, uint64_t whole_bytes_max, uint64_t *at_bytes);

struct chunk_place {
    uint64_t offset; /* in its file; it stays while the chunk does, and is 0 for a very small one */
    struct digest digest;
    uint16_t rows;
};
/* Finds the file's first chunk after a digest. ERR_NOT_FOUND, also if the file is gone. */
int chunk_next_in_file(struct txn *txn, uint32_t file, const struct digest *after, struct chunk_place *out);
/* Looks into the file, whatever the index holds. An error counts as true. */
bool chunk_is_in_file(struct txn *txn, uint32_t file, const struct digest *digest);
/* Returns whether chunk_is_indexed() relies on more rows than a listing of the whole file has found. A corrupt page, or
 * the loss of the file, causes that. */
bool chunk_file_lacks_rows(struct txn *txn, uint32_t file, uint64_t found_rows);

#endif
