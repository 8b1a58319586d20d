/* How a chunk lies in the CHUNKS table: as pieces that fill LMDB pages exactly. Key: digest (32 bytes) and a piece
 * number (1 byte). Piece 0 holds the length and the first CHUNK_HEAD bytes, each following piece CHUNK_PIECE bytes
 * (16 pages less LMDB's 16-byte header of an overflow run and the row's checksum). */
#ifndef SHOAL_CHUNKS_H
#define SHOAL_CHUNKS_H

#include "crypto/digest.h"
#include "node/base/chunk_header.h"
#include "node/store/txn.h"

#define CHUNK_PIECE (16 * 4096 - 16 - TXN_SUM_SIZE)

/* stored is the header and the content, and must match the digest. Storing what is there already writes nothing; a
 * copy that differs is damaged, and is replaced. */
int chunk_put(struct txn *t, const struct digest *d, const uint8_t *stored, size_t size);
int chunk_has(struct txn *t, const struct digest *d); /* 0, whatever state it is in; ERR_NOT_FOUND */
/* Copies the stored bytes to out (CHUNK_STORED_MAX is always enough; ERR_TOO_LARGE when capacity is not).
 * ERR_NOT_FOUND; ERR_CORRUPT for a damaged copy: pieces are missing, of the wrong length, not what was written, or
 * cannot be read. The digest is not checked here. */
int chunk_get(struct txn *t, const struct digest *d, uint8_t *out, size_t capacity, size_t *ret_size);
int chunk_del(struct txn *t, const struct digest *d); /* ERR_NOT_FOUND */
/* The first chunk whose digest is > *after (NULL: the first one). ERR_NOT_FOUND at the end. */
int chunk_next(struct txn *t, const struct digest *after, struct digest *ret_digest);

#endif
