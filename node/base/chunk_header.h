/* The header of a stored chunk. Its digest covers the header, so clients need it too. */
#ifndef SHOAL_CHUNK_HEADER_H
#define SHOAL_CHUNK_HEADER_H

#include <stddef.h>
#include <stdint.h>

#define CHUNK_HEADER_SIZE 16                                   /* format, flags, plain length */
#define CHUNK_PLAIN_MAX 1048576                                /* content bytes of one chunk */
#define CHUNK_STORED_MAX (CHUNK_PLAIN_MAX + CHUNK_HEADER_SIZE) /* with the header; the digest covers both */

/* Header: "SHC1", flags u32 BE (0: plain), plain length u64 BE. */
void chunk_header_encode(uint8_t out[CHUNK_HEADER_SIZE], uint32_t flags, uint64_t plain_size);
/* Returns ERR_CORRUPT if the header is malformed or disagrees with stored_size. */
int chunk_header_decode(const uint8_t *stored, size_t stored_size, uint32_t *ret_flags, uint64_t *ret_plain_size);

#endif
