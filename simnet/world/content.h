/*
 * File contents for simulated clients. A content is generated from a 64-bit number, which is also its first 8 bytes, so
 * a reader can verify every byte without a stored copy.
 */
#ifndef SHOAL_CONTENT_H
#define SHOAL_CONTENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "crypto/digest.h"

#define CONTENT_REPEATS (UINT64_C(1) << 63) /* Flag in the number: all chunks are identical. */

/* Returns a variant of `number` with compressible content: `random_bytes` (1 to 7) of every 8 bytes are nonzero. */
uint64_t content_sparse(uint64_t number, unsigned random_bytes);
/* Generates the bytes [offset, offset + size) of the content with this number. */
void content_fill(uint64_t number, uint64_t offset, uint8_t *out, size_t size);

struct content_reader {
    uint64_t size; /* Expected size. */
    uint64_t got;
    uint64_t number;  /* Taken from the first 8 bytes. */
    bool torn;        /* A byte is wrong, or the size is. */
    uint64_t torn_at; /* Offset of the block with the first wrong byte. */
};
void content_reader_init(struct content_reader *r, uint64_t size);
void content_reader_add(struct content_reader *r, const uint8_t *bytes, size_t size);
/*
 * Returns a nonzero identifier of the content that was read, and sets `torn` if bytes are missing. Different contents
 * of the same size below 8 bytes may share an identifier.
 */
uint64_t content_reader_finish(struct content_reader *r);
/* Returns the identifier that a reader of this content will compute. */
uint64_t content_identity(uint64_t number, uint64_t size);
/* Computes the file's expected digest (node/base/file_digest.h) without the node's code. */
void content_digest(uint64_t number, uint64_t size, struct digest *out);

#endif
