#include "simnet/judges/erasure.h"

#include <string.h>

#include "crypto/check.h"

#define HEADER_SIZE 24
#define POLYNOMIAL 0x11du /* x^8 + x^4 + x^3 + x^2 + 1 */
#define FIELD_SIZE 256

/* ---- GF(2^8) ----------------------------------------------------------------------------------------------------- */

static uint8_t multiply(unsigned a, unsigned b) {
    unsigned product = 0;
    for (; b != 0; b >>= 1) {
        product ^= (b & 1) != 0 ? a : 0;
        a = (a & 0x80) != 0 ? (a << 1) ^ POLYNOMIAL : a << 1;
    }
    return (uint8_t)product;
}

static uint8_t inverse(unsigned a) {
    unsigned b = 1;
    CHECK(a > 0 && a < FIELD_SIZE);
    while (multiply(a, b) != 1) {
        b++;
    }
    return (uint8_t)b;
}

static void times_table(unsigned factor, uint8_t out[FIELD_SIZE]) {
    for (unsigned value = 0; value < FIELD_SIZE; value++) {
        out[value] = multiply(value, factor);
    }
}

/* The factor of part `part` in shard `index`. */
static uint8_t coefficient(unsigned k, unsigned index, unsigned part) {
    return index < k ? index == part : inverse(index ^ part);
}

/* ---- shards ------------------------------------------------------------------------------------------------------ */

static size_t payload_size(const struct erasure_shard *s) {
    return (s->chunk_size + s->k - 1) / s->k;
}

bool erasure_parse(const uint8_t *bytes, size_t size, struct erasure_shard *out) {
    if (size < HEADER_SIZE || memcmp(bytes, "SHS1", 4) != 0 || bytes[4] < 2 || bytes[4] > ERASURE_K_MAX) {
        return false;
    }
    *out = (struct erasure_shard){.k = bytes[4], .index = bytes[5], .payload = bytes + HEADER_SIZE};
    for (size_t i = 8; i < 16; i++) {
        out->chunk_size = out->chunk_size << 8 | bytes[i];
    }
    return size - HEADER_SIZE == payload_size(out);
}

bool erasure_matches(const struct erasure_shard *shard, const uint8_t *chunk, size_t chunk_size) {
    uint8_t times[ERASURE_K_MAX][FIELD_SIZE];
    size_t size = payload_size(shard);
    bool same = shard->chunk_size == chunk_size;
    CHECK(shard->k <= ERASURE_K_MAX);
    for (unsigned part = 0; part < shard->k; part++) {
        times_table(coefficient(shard->k, shard->index, part), times[part]);
    }
    for (size_t i = 0; i < size && same; i++) {
        uint8_t sum = 0;
        for (unsigned part = 0; part < shard->k && part * size + i < chunk_size; part++) {
            sum ^= times[part][chunk[part * size + i]];
        }
        same = sum == shard->payload[i];
    }
    return same;
}

/* Gauss-Jordan elimination: turns the left half into the identity, and so the right half into the inverse. */
static void invert(unsigned k, uint8_t rows[ERASURE_K_MAX][2 * ERASURE_K_MAX]) {
    for (unsigned column = 0; column < k; column++) {
        for (unsigned other = column + 1; rows[column][column] == 0; other++) {
            CHECK(other < k); /* Any k different rows are independent. */
            for (unsigned i = 0; i < 2 * k; i++) {
                rows[column][i] ^= rows[other][i];
            }
        }
        uint8_t scale = inverse(rows[column][column]);
        for (unsigned i = 0; i < 2 * k; i++) {
            rows[column][i] = multiply(rows[column][i], scale);
        }
        for (unsigned row = 0; row < k; row++) {
            uint8_t factor = row == column ? 0 : rows[row][column];
            for (unsigned i = 0; i < 2 * k; i++) {
                rows[row][i] ^= multiply(rows[column][i], factor);
            }
        }
    }
}

void erasure_decode(const struct erasure_shard *shards, uint8_t *out) {
    uint8_t rows[ERASURE_K_MAX][2 * ERASURE_K_MAX] = {0}, times[FIELD_SIZE];
    unsigned k = shards[0].k;
    size_t size = payload_size(&shards[0]), chunk_size = shards[0].chunk_size;
    CHECK(k <= ERASURE_K_MAX);
    for (unsigned row = 0; row < k; row++) {
        CHECK(shards[row].k == k && shards[row].chunk_size == chunk_size);
        for (unsigned part = 0; part < k; part++) {
            rows[row][part] = coefficient(k, shards[row].index, part);
        }
        rows[row][k + row] = 1;
    }
    invert(k, rows);
    memset(out, 0, chunk_size);
    for (unsigned part = 0; part < k; part++) {
        for (unsigned source = 0; source < k; source++) {
            times_table(rows[part][k + source], times);
            for (size_t i = 0; i < size && part * size + i < chunk_size; i++) {
                out[part * size + i] ^= times[shards[source].payload[i]];
            }
        }
    }
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

void erasure_count(struct erasure_tally *t, unsigned k, unsigned index) {
    CHECK(k >= 2 && k <= ERASURE_K_MAX && index <= UINT8_MAX);
    t->shards[k] += !t->seen[k][index];
    t->seen[k][index] = true;
}

uint32_t erasure_holders(const struct erasure_tally *t, unsigned *ret_k) {
    unsigned best = 0;
    for (unsigned k = 2; k <= ERASURE_K_MAX; k++) {
        best = t->shards[k] > t->shards[best] ? k : best;
    }
    *ret_k = best;
    return t->full + t->shards[best];
}

/* Every full copy must go, and all but k - 1 shards of each code. */
uint32_t erasure_losses_to_destroy(const struct erasure_tally *t) {
    unsigned best = 0;
    uint32_t losses = t->full;
    (void)erasure_holders(t, &best);
    best = best == 0 ? 2 : best;
    for (unsigned k = 2; k <= ERASURE_K_MAX; k++) {
        uint32_t shards = t->shards[k] + (k == best ? t->unknown : 0);
        losses += shards >= k ? shards - k + 1 : 0;
    }
    return losses;
}
