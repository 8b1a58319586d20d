/* The layout of chunks in the CHUNKS table. A node holds a chunk in one of three forms, cut into pieces that fill LMDB
 * pages exactly. Key: the digest (32 bytes), then one byte with the form in its top three bits and the piece number
 * below. Piece 0 begins with the length (8 bytes), and each piece has up to CHUNK_PIECE bytes (16 pages less LMDB's
 * 16-byte header of an overflow run and the row's checksum).
 *
 * A full copy is a whole or a compressed one. The functions without a form in their signature treat a shard as an
 * absent copy, never as a corrupt one. No function here checks the digest.
 *
 * Reads return ERR_CORRUPT if pieces are missing, have the wrong length, fail their checksum or cannot be read. */
#ifndef SHOAL_CHUNKS_H
#define SHOAL_CHUNKS_H

#include "crypto/digest.h"
#include "node/base/chunk_header.h"
#include "node/store/txn.h"

#define CHUNK_PIECE (16 * 4096 - 16 - TXN_SUM_SIZE)
/* Piece 0 of a shard holds only its header, and that of a compressed copy as many bytes. It then lies in a leaf page of
 * the tree, so that finding the length is cheap. */
#define CHUNK_SHARD_HEAD 24

/* The numbers are stored and sent to peers. Every form has 1 to CHUNK_STORED_MAX bytes. Writing a form other than
 * CHUNK_WHOLE raises the store's format to STORE_FORMAT_FORMS in the same transaction. */
enum chunk_form {
    CHUNK_WHOLE, /* the stored bytes: the header and the content, which the digest covers */
    CHUNK_ZSTD,  /* the stored bytes as a frame of compress.h */
    CHUNK_SHARD, /* one erasure-coded shard, opaque to the store */
    CHUNK_FORMS
};

/* ---- full copies ---- */

/* chunk_add() of CHUNK_WHOLE. The bytes must match the digest. */
int chunk_put(struct txn *txn, const struct digest *digest, const uint8_t *stored, size_t size);
int chunk_has(struct txn *txn, const struct digest *digest); /* 0 even if the copy is corrupt; ERR_NOT_FOUND */
/* Copies or decompresses the stored bytes to `out`. ERR_NOT_FOUND, ERR_CORRUPT, ERR_NOMEM; ERR_TOO_LARGE if `capacity`
 * is too small, which CHUNK_STORED_MAX never is. */
int chunk_get(struct txn *txn, const struct digest *digest, uint8_t *out, size_t capacity, size_t *ret_size);

struct chunk_range {
    size_t start, end; /* offsets in the stored bytes */
};
/* Reads only the pieces of a CHUNK_WHOLE copy that overlap the range, each to its place among the `size` stored bytes
 * at `out`. The other bytes are undefined. ERR_CORRUPT, also if there is no such copy. */
int chunk_read_range(struct txn *txn, const struct digest *digest, struct chunk_range range, uint8_t *out, size_t size);

/* ---- any form ---- */

/* Reads only keys, so the copy may be corrupt. ERR_NOT_FOUND. */
int chunk_form_of(struct txn *txn, const struct digest *digest, enum chunk_form *ret_form);
/* Whether any piece is stored, even without the first. ERR_NOT_FOUND. */
int chunk_has_pieces(struct txn *txn, const struct digest *digest);
/* Reads the first piece. ERR_NOT_FOUND, ERR_CORRUPT. */
int chunk_held_size(struct txn *txn, const struct digest *digest, enum chunk_form *ret_form, size_t *ret_size);
/* Reads only the header of a shard, and the size of the whole shard. ERR_NOT_FOUND also for a full copy; ERR_CORRUPT.
 */
int chunk_shard_head(struct txn *txn, const struct digest *digest, uint8_t out[CHUNK_SHARD_HEAD], size_t *ret_size);
/* Starts reading the chunk into the page cache, without waiting for its content. */
void chunk_prefetch(struct txn *txn, const struct digest *digest);
/* Reads chunks into the page cache with few seeks, and returns when the last is arriving. It ignores all errors. */
void chunk_preload(struct txn *txn, const struct digest *digests, size_t count);
/* Copies the bytes as they are held. ERR_NOT_FOUND, ERR_CORRUPT, ERR_TOO_LARGE. */
int chunk_read(struct txn *txn, const struct digest *digest, uint8_t *out, size_t capacity, enum chunk_form *ret_form,
               size_t *ret_size);

/* Stores a copy unless the store has an equal or better one, in which case it writes nothing. A full copy must have
 * been verified, so it replaces a shard, and a full copy with other content. A compressed copy also replaces a whole
 * one. A shard cannot be verified, so it replaces only a copy that fails its checksums; ERR_EXISTS if another intact
 * shard is there. */
int chunk_add(struct txn *txn, const struct digest *digest, enum chunk_form form, const uint8_t *bytes, size_t size);
/* Stores a copy in place of any other. After a crash the store has the old copy or the new one. */
int chunk_replace(struct txn *txn, const struct digest *digest, enum chunk_form form, const uint8_t *bytes,
                  size_t size);

int chunk_del(struct txn *txn, const struct digest *digest); /* ERR_NOT_FOUND */
/* The first chunk whose digest is > *after (NULL: the first one). ERR_NOT_FOUND at the end. */
int chunk_next(struct txn *txn, const struct digest *after, struct digest *ret_digest);

#endif
