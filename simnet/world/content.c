#include "simnet/world/content.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "simnet/world/prng.h"

#define WORD sizeof(uint64_t)
#define SMALL_MAX 32768 /* Largest file that is stored inline in its name's row. */
#define CHUNK_MAX (1u << 20)
#define CHUNK_MARK 16 /* Chunk header: "SHC1", 4 zero bytes and an 8-byte length. */
#define ENTRY 36
#define SPARSE_SHIFT 32 /* 3 bits from here count the random bytes, and the next 28 hold SPARSE_TAG */
#define SPARSE_MASK (UINT64_C(0x7fffffff) << SPARSE_SHIFT)
#define SPARSE_TAG UINT64_C(0x5a5a5a5)

uint64_t content_sparse(uint64_t number, unsigned random_bytes) {
    CHECK(random_bytes > 0 && random_bytes < WORD);
    return (number & ~SPARSE_MASK) | (SPARSE_TAG << 3 | random_bytes) << SPARSE_SHIFT;
}

static uint64_t word_at(uint64_t number, uint64_t index) {
    index = number & CONTENT_REPEATS ? index % (CHUNK_MAX / WORD) : index;
    uint64_t sparse = (number & SPARSE_MASK) >> SPARSE_SHIFT;
    uint64_t kept = sparse >> 3 == SPARSE_TAG ? (UINT64_C(1) << 8 * (sparse & 7)) - 1 : UINT64_MAX;
    return index == 0 ? number : prng_mix(number + index * 0xd1342543de82ef95u) & kept;
}

void content_fill(uint64_t number, uint64_t offset, uint8_t *out, size_t size) {
    CHECK(out || size == 0);
    while (size > 0) {
        uint64_t word = word_at(number, offset / WORD);
        size_t skip = offset % WORD;
        size_t part = WORD - skip < size ? WORD - skip : size;
        memcpy(out, (const uint8_t *)&word + skip, part);
        out += part;
        offset += part;
        size -= part;
    }
}

uint64_t content_identity(uint64_t number, uint64_t size) {
    uint64_t shown = 0;
    memcpy(&shown, &number, size < WORD ? size : WORD);
    uint64_t identity = prng_mix(shown ^ prng_mix(size));
    return identity == 0 ? 1 : identity;
}

void content_reader_init(struct content_reader *r, uint64_t size) {
    *r = (struct content_reader){.size = size};
    CHECK(r->got == 0);
}

void content_reader_add(struct content_reader *r, const uint8_t *bytes, size_t size) {
    uint8_t expected[4096];
    while (size > 0 && r->got < WORD) {
        ((uint8_t *)&r->number)[r->got++] = *bytes++;
        size--;
    }
    while (size > 0) {
        size_t part = size < sizeof(expected) ? size : sizeof(expected);
        content_fill(r->number, r->got, expected, part);
        if (!r->torn && memcmp(expected, bytes, part) != 0) {
            r->torn = true;
            r->torn_at = r->got;
        }
        r->got += part;
        bytes += part;
        size -= part;
    }
    r->torn = r->torn || r->got > r->size;
}

uint64_t content_reader_finish(struct content_reader *r) {
    r->torn = r->torn || r->got != r->size;
    return content_identity(r->number, r->size);
}

static void big_endian(uint64_t value, uint8_t *out, int size) {
    for (int i = 0; i < size; i++) {
        out[i] = (uint8_t)(value >> (8 * (size - 1 - i)));
    }
}

void content_digest(uint64_t number, uint64_t size, struct digest *out) {
    bool small = size <= SMALL_MAX;
    uint64_t count = (size + CHUNK_MAX - 1) / CHUNK_MAX;
    uint8_t *chunk = calloc(1, CHUNK_MARK + (size < CHUNK_MAX ? size : CHUNK_MAX));
    uint8_t *list = calloc(count + 1, ENTRY);
    CHECK(chunk && list);
    for (uint64_t i = 0; i < count; i++) {
        uint64_t left = size - i * CHUNK_MAX;
        uint32_t part = left < CHUNK_MAX ? (uint32_t)left : CHUNK_MAX;
        struct digest d;
        memcpy(chunk, "SHC1", 4);
        big_endian(part, chunk + 8, 8);
        content_fill(number, i * CHUNK_MAX, chunk + CHUNK_MARK, part);
        digest_of(chunk, CHUNK_MARK + part, &d);
        memcpy(list + i * ENTRY, d.bytes, sizeof(d.bytes));
        big_endian(part, list + i * ENTRY + sizeof(d.bytes), 4);
    }
    const struct digest_part parts[] = {
        {small ? "shoal file" : "shoal chunks", small ? 10 : 12},
        {small ? chunk + CHUNK_MARK : list, small ? size : count * ENTRY},
    };
    digest_of_parts(parts, 2, out);
    free(chunk);
    free(list);
}
