/* Erasure coding: cuts a chunk into shards of a systematic Reed-Solomon code, and rebuilds it from any k of them. */
#include "node/base/shard.h"

#include <string.h>

#include <isa-l/erasure_code.h>

#include "crypto/majority.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/crc64.h"
#include "node/base/buf.h"

#define SHARD_MAGIC "SHS1"
#define SHARD_MAGIC_SIZE 4
#define K_OFFSET 4
#define INDEX_OFFSET 5
#define RESERVED_OFFSET 6
#define CHUNK_SIZE_OFFSET 8
#define CHECKSUM_OFFSET 16
#define TABLE_SIZE 32   /* bytes that ISA-L expands one coefficient into */
#define DECODES_MAX 128 /* in one shard_rebuild; seven shards have 35 subsets of four */

unsigned shard_k(unsigned n) {
    if (n < SHARD_N_MIN || n > SHARD_N_MAX) {
        return 0;
    }
    return majority_of(n);
}

static size_t payload_size(unsigned k, size_t chunk_size) {
    CHECK(k >= SHARD_K_MIN && k <= SHARD_K_MAX);
    CHECK(chunk_size >= CHUNK_HEADER_SIZE && chunk_size <= CHUNK_STORED_MAX);
    return (chunk_size + k - 1) / k;
}

size_t shard_size(unsigned k, size_t chunk_size) {
    return SHARD_HEADER_SIZE + payload_size(k, chunk_size);
}

/* ---- the header -------------------------------------------------------------------------------------------------- */

bool shard_is(const uint8_t *bytes, size_t size) {
    return size >= SHARD_MAGIC_SIZE && memcmp(bytes, SHARD_MAGIC, SHARD_MAGIC_SIZE) == 0;
}

int shard_parse(const uint8_t *bytes, size_t size, struct shard_info *out) {
    if (size < SHARD_HEADER_SIZE || !shard_is(bytes, size)) {
        return ERR_CORRUPT;
    }

    uint8_t k = bytes[K_OFFSET], index = bytes[INDEX_OFFSET];
    uint64_t chunk_size = get_u64(bytes + CHUNK_SIZE_OFFSET);
    if (k < SHARD_K_MIN || k > SHARD_K_MAX || get_u16(bytes + RESERVED_OFFSET) != 0) {
        return ERR_CORRUPT;
    }
    if (chunk_size < CHUNK_HEADER_SIZE || chunk_size > CHUNK_STORED_MAX) {
        return ERR_CORRUPT;
    }
    if (size != shard_size(k, chunk_size)) {
        return ERR_CORRUPT;
    }
    *out = (struct shard_info){.k = k, .index = index, .chunk_size = (uint32_t)chunk_size};
    return 0;
}

static uint64_t checksum(const struct digest *digest, const uint8_t *bytes, size_t size) {
    CHECK(size > SHARD_HEADER_SIZE);
    uint64_t sum = crc64_add(0, digest->bytes, DIGEST_SIZE);
    sum = crc64_add(sum, bytes, CHECKSUM_OFFSET);
    return crc64_add(sum, bytes + SHARD_HEADER_SIZE, size - SHARD_HEADER_SIZE);
}

int shard_check(const struct digest *digest, const uint8_t *bytes, size_t size, struct shard_info *out) {
    TRY(shard_parse(bytes, size, out));
    if (shard_checksum(bytes) != checksum(digest, bytes, size)) {
        return ERR_CORRUPT;
    }
    return 0;
}

uint64_t shard_checksum(const uint8_t bytes[SHARD_HEADER_SIZE]) {
    return get_u64(bytes + CHECKSUM_OFFSET);
}

/* ---- the code ---------------------------------------------------------------------------------------------------- */

/* One row of the generator matrix, as in ISA-L's gf_gen_cauchy1_matrix. */
static void generator_row(unsigned k, unsigned index, uint8_t *out) {
    CHECK(index < SHARD_INDEXES);
    for (unsigned j = 0; j < k; j++) {
        if (index < k) {
            out[j] = index == j;
        } else {
            out[j] = gf_inv((uint8_t)(index ^ j));
        }
    }
}

/* Writes `size` bytes of the sum of sources[j] times row[j]. */
static void combine(unsigned k, uint8_t *row, const uint8_t *const *sources, size_t size, uint8_t *out) {
    uint8_t tables[SHARD_K_MAX * TABLE_SIZE];
    uint8_t *inputs[SHARD_K_MAX]; /* ISA-L only reads them, but its prototype lacks const. */
    CHECK(k <= SHARD_K_MAX && size <= SHARD_SIZE_MAX);
    memcpy((void *)inputs, (const void *)sources, k * sizeof(inputs[0]));
    ec_init_tables((int)k, 1, row, tables);
    ec_encode_data((int)size, (int)k, 1, tables, inputs, &out);
}

/* The bytes of part `index` that lie in the chunk. Only the last part is padded, by fewer than k bytes. */
static size_t part_size(unsigned k, size_t chunk_size, unsigned index) {
    size_t payload = payload_size(k, chunk_size);
    CHECK(index < k && (k - 1) * payload < chunk_size);
    if (index + 1 < k) {
        return payload;
    }
    return chunk_size - index * payload;
}

static void cut_parity(const uint8_t *chunk, size_t chunk_size, unsigned k, unsigned index, uint8_t *out) {
    const uint8_t padding[SHARD_K_MAX] = {0};
    const uint8_t *parts[SHARD_K_MAX];
    uint8_t row[SHARD_K_MAX];
    size_t payload = payload_size(k, chunk_size);
    size_t unpadded = part_size(k, chunk_size, k - 1);
    generator_row(k, index, row);
    for (unsigned j = 0; j < k; j++) {
        parts[j] = chunk + j * payload;
    }
    combine(k, row, parts, unpadded, out);

    /* The last part ends early, so the remaining bytes take zeros in its place. */
    if (unpadded < payload) {
        for (unsigned j = 0; j < k; j++) {
            if (j + 1 < k) {
                parts[j] = parts[j] + unpadded;
            } else {
                parts[j] = padding;
            }
        }
        combine(k, row, parts, payload - unpadded, out + unpadded);
    }
}

size_t shard_cut(const struct digest *digest, const uint8_t *chunk, size_t chunk_size, unsigned k, unsigned index,
                 uint8_t *out) {
    CHECK(index < SHARD_INDEXES);
    size_t payload = payload_size(k, chunk_size);
    if (index < k) {
        size_t used = part_size(k, chunk_size, index);
        memcpy(out + SHARD_HEADER_SIZE, chunk + index * payload, used);
        memset(out + SHARD_HEADER_SIZE + used, 0, payload - used);
    } else {
        cut_parity(chunk, chunk_size, k, index, out + SHARD_HEADER_SIZE);
    }
    memcpy(out, SHARD_MAGIC, SHARD_MAGIC_SIZE);
    put_u32(out + K_OFFSET, k << 24 | index << 16);
    put_u64(out + CHUNK_SIZE_OFFSET, chunk_size);
    put_u64(out + CHECKSUM_OFFSET, checksum(digest, out, SHARD_HEADER_SIZE + payload));
    return SHARD_HEADER_SIZE + payload;
}

/* Whether the shards are exactly one decodable set. Fills in their headers. */
static bool decodable(const struct shard *shards, unsigned count, struct shard_info *out) {
    bool seen[SHARD_INDEXES] = {false};
    if (count == 0 || count > SHARD_K_MAX) {
        return false;
    }

    for (unsigned i = 0; i < count; i++) {
        if (shard_parse(shards[i].bytes, shards[i].size, &out[i]) != 0) {
            return false;
        }
        if (out[i].k != count || out[i].chunk_size != out[0].chunk_size) {
            return false;
        }
        if (seen[out[i].index]) {
            return false;
        }
        seen[out[i].index] = true;
    }
    return true;
}

int shard_join(const struct shard *shards, unsigned count, uint8_t *out, size_t *ret_size) {
    struct shard_info infos[SHARD_K_MAX];
    if (!decodable(shards, count, infos)) {
        return ERR_INVALID;
    }

    const unsigned k = count;
    const size_t chunk_size = infos[0].chunk_size;
    const size_t payload = payload_size(k, chunk_size);
    const uint8_t *payloads[SHARD_K_MAX], *parts[SHARD_K_MAX] = {NULL};
    uint8_t rows[SHARD_K_MAX * SHARD_K_MAX], inverse[SHARD_K_MAX * SHARD_K_MAX];
    for (size_t i = 0; i < k; i++) {
        payloads[i] = shards[i].bytes + SHARD_HEADER_SIZE;
        generator_row(k, infos[i].index, rows + i * k);
        if (infos[i].index < k) {
            parts[infos[i].index] = payloads[i];
        }
    }

    /* Every square submatrix of a Cauchy matrix is invertible. */
    CHECK(gf_invert_matrix(rows, inverse, (int)k) == 0);
    for (unsigned j = 0; j < k; j++) {
        if (parts[j]) {
            memcpy(out + j * payload, parts[j], part_size(k, chunk_size, j));
        } else {
            combine(k, inverse + (size_t)j * k, payloads, part_size(k, chunk_size, j), out + j * payload);
        }
    }
    *ret_size = chunk_size;
    return 0;
}

/* ---- verification ------------------------------------------------------------------------------------------------ */

/* Subsets are bit masks in rising order, so one wrong shard among the first k + 1 costs at most k further decodes. */
int shard_rebuild(const struct digest *digest, const struct shard *shards, unsigned count, uint8_t *out,
                  size_t *ret_size) {
    unsigned decodes = 0;
    CHECK(count <= SHARD_SET_MAX);
    for (uint32_t mask = 1; mask < 1u << count && decodes < DECODES_MAX; mask++) {
        struct shard subset[SHARD_SET_MAX];
        struct digest actual;
        unsigned chosen = 0;
        for (unsigned i = 0; i < count; i++) {
            if (mask & 1u << i) {
                subset[chosen++] = shards[i];
            }
        }
        if (shard_join(subset, chosen, out, ret_size) != 0) {
            continue;
        }
        decodes++;
        digest_of(out, *ret_size, &actual);
        if (digest_equal(&actual, digest)) {
            return 0;
        }
    }

    if (decodes > 0) {
        return ERR_CORRUPT;
    }
    return ERR_NOT_FOUND;
}

bool shard_matches(const struct digest *digest, const uint8_t *chunk, size_t chunk_size, struct shard shard,
                   uint8_t *scratch) {
    struct shard_info info;
    if (shard_parse(shard.bytes, shard.size, &info) != 0) {
        return false;
    }
    if (info.chunk_size != chunk_size) {
        return false;
    }
    CHECK(shard_cut(digest, chunk, chunk_size, info.k, info.index, scratch) == shard.size);
    return memcmp(scratch, shard.bytes, shard.size) == 0;
}
