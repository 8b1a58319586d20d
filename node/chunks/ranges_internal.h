/* The response to an OP_CHUNK_GET with a range: a magic number that no form of a chunk begins with, then those bytes.
 *
 * No digest covers it. Its sender verified the digest before it stored the copy, and the rows' checksums when it read
 * them (I8). No such argument holds for a shard, which its holder cannot verify. */
#ifndef SHOAL_CHUNKS_RANGES_INTERNAL_H
#define SHOAL_CHUNKS_RANGES_INTERNAL_H

#include "node/store/chunk_files/chunks.h"
#include "node/wire/peer.h"

/* Reads the response to a valid request into `out`, which holds CHUNK_STORED_MAX bytes. Runs inside a disk operation.
 * ERR_NOT_FOUND if the disk has no uncompressed whole copy; ERR_CORRUPT, also if the request states the wrong size. */
int range_response_read(struct txn *t, const struct chunk_get_request *request, uint8_t *out, size_t *ret_size);
/* Returns the bytes of the range in `body`, or NULL if it is no response with a range of that length. */
const uint8_t *range_response_bytes(struct chunk_range range, const uint8_t *body, size_t size);

#endif
