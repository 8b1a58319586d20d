/* The header of a stored chunk: a magic, flags, and the size of its plain content. */
#include "node/base/chunk_header.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"

#define CHUNK_MAGIC "SHC1"
#define CHUNK_MAGIC_SIZE 4
#define FLAGS_OFFSET 4
#define PLAIN_SIZE_OFFSET 8

void chunk_header_encode(uint8_t out[CHUNK_HEADER_SIZE], uint32_t flags, uint64_t plain_size) {
    CHECK(plain_size <= CHUNK_PLAIN_MAX);
    memcpy(out, CHUNK_MAGIC, CHUNK_MAGIC_SIZE);
    put_u32(out + FLAGS_OFFSET, flags);
    put_u64(out + PLAIN_SIZE_OFFSET, plain_size);
}

int chunk_header_decode(const uint8_t *stored, size_t stored_size, uint32_t *ret_flags, uint64_t *ret_plain_size) {
    if (stored_size < CHUNK_HEADER_SIZE || stored_size > CHUNK_STORED_MAX) {
        return ERR_CORRUPT;
    }
    if (memcmp(stored, CHUNK_MAGIC, CHUNK_MAGIC_SIZE) != 0) {
        return ERR_CORRUPT;
    }

    uint32_t flags = get_u32(stored + FLAGS_OFFSET);
    uint64_t plain_size = get_u64(stored + PLAIN_SIZE_OFFSET);
    if (plain_size > CHUNK_PLAIN_MAX) {
        return ERR_CORRUPT;
    }
    if (flags == 0 && plain_size != stored_size - CHUNK_HEADER_SIZE) {
        return ERR_CORRUPT;
    }
    *ret_flags = flags;
    *ret_plain_size = plain_size;
    return 0;
}
