/* BLAKE2b's compression function (RFC 7693 §3.2), written once for any lane count in the vector extensions of GCC and
 * Clang. It needs a little-endian processor. A file defines these macros, includes this header, and gets `compress`:
 *
 *   LANES           4 or 8
 *   LANES_TARGET    the function attribute that selects the instruction set; may be empty
 *   LANES_SHUFFLE   1 to rotate by whole bytes with a byte shuffle, where the instruction set has no rotation */
#ifndef SHOAL_DIGEST_COMPRESS_H
#define SHOAL_DIGEST_COMPRESS_H

#include <string.h>

#include "crypto/digest_kernel_internal.h"

#define BLOCK_WORDS 16
#define ROUNDS 12
/* Without its first scheduling pass, which is off on x86, GCC runs the four G one after another: 30 % slower. */
#ifdef __clang__
#define LANES_FUNCTION LANES_TARGET
#else
#define LANES_FUNCTION LANES_TARGET __attribute__((optimize("schedule-insns", "sched-pressure")))
#endif
#define LANES_INLINE LANES_FUNCTION __attribute__((always_inline)) static inline

typedef uint64_t lane_words __attribute__((vector_size(8 * LANES)));
typedef uint8_t lane_bytes __attribute__((vector_size(8 * LANES)));

#if LANES == 4
#define EACH_LANE(f, x) f(0, x), f(1, x), f(2, x), f(3, x)
#else
#define EACH_LANE(f, x) f(0, x), f(1, x), f(2, x), f(3, x), f(4, x), f(5, x), f(6, x), f(7, x)
#endif

#ifdef __clang__
#define SHUFFLE(type, a, b, ...) __builtin_shufflevector((type)(a), (type)(b), __VA_ARGS__)
#else
#define SHUFFLE(type, a, b, ...) __builtin_shuffle((type)(a), (type)(b), (type){__VA_ARGS__})
#endif

#define ROTATE(x, bits) ((x) >> (bits) | (x) << (64 - (bits)))
#if LANES_SHUFFLE
#define BYTE_AT(lane, i) (8 * (lane) + (i) % 8)
#define ROTATED_BYTES(lane, n)                                                                                        \
    BYTE_AT(lane, n), BYTE_AT(lane, (n) + 1), BYTE_AT(lane, (n) + 2), BYTE_AT(lane, (n) + 3), BYTE_AT(lane, (n) + 4), \
        BYTE_AT(lane, (n) + 5), BYTE_AT(lane, (n) + 6), BYTE_AT(lane, (n) + 7)
#define ROTATE_BYTES(x, n) ((lane_words)SHUFFLE(lane_bytes, x, x, EACH_LANE(ROTATED_BYTES, n)))
#else
#define ROTATE_BYTES(x, n) ROTATE(x, 8 * (n))
#endif

/* One stage of a transposition: rows `step` apart exchange their off-diagonal runs of `step` words. */
#define UPPER_ROW(i, step) ((i) & (step) ? LANES + (i) - (step) : (i))
#define LOWER_ROW(i, step) ((i) & (step) ? LANES + (i) : (i) + (step))
#define EXCHANGE(rows, step)                                                                      \
    _Pragma("GCC unroll 8") for (unsigned row = 0; row < LANES; row++) {                          \
        if ((row & (step)) == 0) {                                                                \
            const lane_words upper = (rows)[row], lower = (rows)[row + (step)];                   \
            (rows)[row] = SHUFFLE(lane_words, upper, lower, EACH_LANE(UPPER_ROW, step));          \
            (rows)[row + (step)] = SHUFFLE(lane_words, upper, lower, EACH_LANE(LOWER_ROW, step)); \
        }                                                                                         \
    }

/* The message schedule (RFC 7693 §2.7). */
static const uint8_t sigma[10][BLOCK_WORDS] = {
    {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}, {14, 10, 4, 8, 9, 15, 13, 6, 1, 12, 0, 2, 11, 7, 5, 3},
    {11, 8, 12, 0, 5, 2, 15, 13, 10, 14, 3, 6, 7, 1, 9, 4}, {7, 9, 3, 1, 13, 12, 11, 14, 2, 6, 5, 10, 4, 0, 15, 8},
    {9, 0, 5, 7, 2, 4, 10, 15, 14, 1, 11, 12, 6, 8, 3, 13}, {2, 12, 6, 10, 0, 11, 8, 3, 4, 13, 7, 5, 15, 14, 1, 9},
    {12, 5, 1, 15, 14, 13, 4, 10, 0, 7, 6, 3, 9, 2, 8, 11}, {13, 11, 7, 14, 12, 1, 3, 9, 5, 0, 15, 4, 8, 6, 2, 10},
    {6, 15, 14, 9, 11, 3, 0, 8, 12, 2, 13, 7, 1, 4, 10, 5}, {10, 2, 8, 4, 7, 6, 1, 5, 15, 11, 9, 14, 3, 12, 13, 0}};

/* Sets out[w] to word w of each lane's LANES words at byte `at`. */
LANES_INLINE void load_words(const struct digest_lanes *l, size_t at, lane_words out[LANES]) {
    lane_words rows[LANES];
#pragma GCC unroll 8
    for (unsigned lane = 0; lane < LANES; lane++) {
        lane_words row;
        memcpy(&row, l->blocks[lane] + at, sizeof(row));
        rows[lane] = row;
    }
    EXCHANGE(rows, 1)
    EXCHANGE(rows, 2)
#if LANES == 8
    EXCHANGE(rows, 4)
#endif
#pragma GCC unroll 8
    for (unsigned w = 0; w < LANES; w++) {
        out[w] = rows[w];
    }
}

/* The mixing function G (RFC 7693 §3.1) on the four columns (slant 0) or the four diagonals (slant 1). Each step runs
 * on all four before the next one starts, so that neighbouring instructions are independent. */
LANES_INLINE void mix(lane_words v[BLOCK_WORDS], const lane_words m[BLOCK_WORDS], const uint8_t *order,
                      unsigned slant) {
#define EACH_G(step)                                           \
    _Pragma("GCC unroll 4") for (unsigned g = 0; g < 4; g++) { \
        step;                                                  \
    }
#define A v[g]
#define B v[4 + (g + slant) % 4]
#define C v[8 + (g + 2 * slant) % 4]
#define D v[12 + (g + 3 * slant) % 4]
    EACH_G(A += m[order[(size_t)2 * g]]; A += B)
    EACH_G(D ^= A; D = ROTATE_BYTES(D, 4))
    EACH_G(C += D)
    EACH_G(B ^= C; B = ROTATE_BYTES(B, 3))
    EACH_G(A += m[order[2 * g + 1]]; A += B)
    EACH_G(D ^= A; D = ROTATE_BYTES(D, 2))
    EACH_G(C += D)
    EACH_G(B ^= C; B = B >> 63 | (B + B))
#undef A
#undef B
#undef C
#undef D
}

LANES_FUNCTION static void compress(struct digest_lanes *l, size_t count) {
    lane_words h[DIGEST_STATE_WORDS], offset, last;
    for (unsigned i = 0; i < DIGEST_STATE_WORDS; i++) {
        memcpy(&h[i], l->state[i], sizeof(h[i]));
    }
    memcpy(&offset, l->offset, sizeof(offset));
    memcpy(&last, l->last, sizeof(last));
    for (size_t block = 0; block < count; block++) {
        lane_words m[BLOCK_WORDS], v[BLOCK_WORDS];
#pragma GCC unroll 4
        for (size_t w = 0; w < BLOCK_WORDS; w += LANES) {
            load_words(l, block * DIGEST_BLOCK_SIZE + 8 * w, &m[w]);
        }
#pragma GCC unroll 8
        for (unsigned i = 0; i < DIGEST_STATE_WORDS; i++) {
            v[i] = h[i];
            v[DIGEST_STATE_WORDS + i] = (lane_words){0} + digest_iv[i];
        }
        v[12] ^= offset;
        v[14] ^= last;
#pragma GCC unroll 12
        for (unsigned round = 0; round < ROUNDS; round++) {
            mix(v, m, sigma[round % 10], 0);
            mix(v, m, sigma[round % 10] + 8, 1);
        }
#pragma GCC unroll 8
        for (unsigned i = 0; i < DIGEST_STATE_WORDS; i++) {
            h[i] ^= v[i] ^ v[DIGEST_STATE_WORDS + i];
        }
        offset += DIGEST_BLOCK_SIZE;
    }
    for (unsigned i = 0; i < DIGEST_STATE_WORDS; i++) {
        memcpy(l->state[i], &h[i], sizeof(h[i]));
    }
}

#endif
