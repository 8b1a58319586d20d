/* MD5's compression function (RFC 1321 §3.4) in the vector extensions of GCC and Clang. It continues the contexts of
 * libcrypto, which begins and ends each digest. No library in Debian 12 hashes several messages at once. */
#include "cli/gateways/s3/body/md5_lanes.h"

#include <endian.h>
#include <openssl/md5.h>
#include <string.h>

#include "crypto/check.h"

#define BLOCK_WORDS 16
#define STEPS 64
/* GCC would reorder the additions so that more of them wait for the previous step: 10 % slower. */
#ifdef __clang__
#define MD5_FUNCTION
#else
#define MD5_FUNCTION __attribute__((optimize("no-tree-reassoc")))
#endif
#define MD5_INLINE MD5_FUNCTION __attribute__((always_inline)) static inline

/* This is one register of AVX2, or two of SSE2 or NEON, whose steps overlap. */
typedef uint32_t md5_words __attribute__((vector_size(4 * S3_MD5_LANES)));

struct md5_state {
    md5_words a, b, c, d;
};

static const uint32_t sines[STEPS] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
static const uint8_t shifts[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
/* Step i of a round takes the word first + i * stride. */
static const struct { uint8_t first, stride; } orders[4] = {{0, 1}, {1, 5}, {5, 3}, {0, 7}};

MD5_INLINE uint32_t word_at(const uint8_t *bytes) {
    uint32_t word;
    memcpy(&word, bytes, sizeof(word));
    return le32toh(word);
}

/* Each function is written so that the fewest operations wait for b, the result of the previous step. */
MD5_INLINE void add_function(unsigned round, md5_words *sum, const struct md5_state *s) {
    if (round == 0) {
        *sum += s->d ^ (s->b & (s->c ^ s->d));
    } else if (round == 1) {
        *sum = *sum + (s->c & ~s->d) + (s->b & s->d);
    } else if (round == 2) {
        *sum += s->b ^ (s->c ^ s->d);
    } else {
        *sum += s->c ^ (s->b | ~s->d);
    }
}

MD5_INLINE void compress(struct md5_state *state, const uint8_t *const bytes[S3_MD5_LANES], size_t at) {
    md5_words words[BLOCK_WORDS] = {0}; /* GCC fills a vector lane by lane, and would warn about the other lanes. */
    struct md5_state s = *state;
#pragma GCC unroll 16
    for (size_t w = 0; w < BLOCK_WORDS; w++, at += sizeof(uint32_t)) {
        words[w] =
            (md5_words){word_at(bytes[0] + at), word_at(bytes[1] + at), word_at(bytes[2] + at), word_at(bytes[3] + at),
                        word_at(bytes[4] + at), word_at(bytes[5] + at), word_at(bytes[6] + at), word_at(bytes[7] + at)};
    }
#pragma GCC unroll 64
    for (unsigned step = 0; step < STEPS; step++) {
        const unsigned round = step / BLOCK_WORDS, shift = shifts[round][step % 4];
        md5_words sum = s.a + words[(orders[round].first + step * orders[round].stride) % BLOCK_WORDS] + sines[step];
        add_function(round, &sum, &s);
        s.a = s.d;
        s.d = s.c;
        s.c = s.b;
        s.b += sum << shift | sum >> (32 - shift);
    }
    state->a += s.a;
    state->b += s.b;
    state->c += s.c;
    state->d += s.d;
}

#ifdef __x86_64__
/* SSE2 is as fast on an idle machine. It needs twice the instructions, and up to twice the time on a busy one. */
MD5_FUNCTION __attribute__((target("avx2"))) static void
compress_all_avx2(struct md5_state *state, const uint8_t *const bytes[S3_MD5_LANES], size_t size) {
    for (size_t at = 0; at < size; at += S3_MD5_BLOCK_SIZE) {
        compress(state, bytes, at);
    }
}

/* The same registers, with instructions that rotate and that combine three operands: a third less time. */
MD5_FUNCTION __attribute__((target("avx512f,avx512vl"))) static void
compress_all_avx512vl(struct md5_state *state, const uint8_t *const bytes[S3_MD5_LANES], size_t size) {
    for (size_t at = 0; at < size; at += S3_MD5_BLOCK_SIZE) {
        compress(state, bytes, at);
    }
}
#endif

MD5_FUNCTION static void compress_all(struct md5_state *state, const uint8_t *const bytes[S3_MD5_LANES], size_t size) {
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx512vl")) {
        compress_all_avx512vl(state, bytes, size);
        return;
    }
    if (__builtin_cpu_supports("avx2")) {
        compress_all_avx2(state, bytes, size);
        return;
    }
#endif
    for (size_t at = 0; at < size; at += S3_MD5_BLOCK_SIZE) {
        compress(state, bytes, at);
    }
}

void s3_md5_add_lanes(struct s3_hash *const *hashes, const uint8_t *const *bytes, size_t count, size_t size) {
    MD5_CTX contexts[S3_MD5_LANES];
    const uint8_t *inputs[S3_MD5_LANES];
    struct md5_state state = {0};
    CHECK(count > 0 && count <= S3_MD5_LANES && size % S3_MD5_BLOCK_SIZE == 0);
    if (count == 1) { /* libcrypto's scalar code is faster than one lane */
        s3_hash_add(hashes[0], bytes[0], size);
        return;
    }

    for (size_t lane = 0; lane < S3_MD5_LANES; lane++) {
        const size_t source = lane < count ? lane : 0; /* an idle lane repeats the first */
        MD5_CTX *c = memcpy(&contexts[lane], hashes[source]->state, sizeof(*c));
        CHECK(hashes[source]->algorithm == S3_MD5 && c->num == 0);
        inputs[lane] = bytes[source];
        state.a[lane] = c->A;
        state.b[lane] = c->B;
        state.c[lane] = c->C;
        state.d[lane] = c->D;
    }
    compress_all(&state, inputs, size);
    for (size_t lane = 0; lane < count; lane++) {
        const uint64_t bits = ((uint64_t)contexts[lane].Nh << 32 | contexts[lane].Nl) + 8 * (uint64_t)size;
        const MD5_CTX c = {.A = state.a[lane],
                           .B = state.b[lane],
                           .C = state.c[lane],
                           .D = state.d[lane],
                           .Nl = (uint32_t)bits,
                           .Nh = (uint32_t)(bits >> 32)};
        memcpy(hashes[lane]->state, &c, sizeof(c));
    }
}
