/* One interface to the hashes of libcrypto, the CRCs of ISA-L, and CRC64NVME. */
#include "cli/gateways/s3/body/hash.h"

#include <endian.h>
#include <isa-l/crc.h>
#include <sodium.h>
#include <string.h>
#include <strings.h>
#ifdef __x86_64__
#include <wmmintrin.h>
#endif

#include "crypto/check.h"
#include "crypto/libcrypto.h"

#define HMAC_BLOCK_SIZE 64
#define HMAC_INNER_PAD 0x36
#define HMAC_OUTER_PAD 0x5c
#define CRC_STEP_MAX ((size_t)1 << 30) /* ISA-L takes an int */

_Static_assert(sizeof(SHA512_CTX) <= sizeof(((struct s3_hash *)0)->state), "the largest context fits");

static const struct s3_algorithm_info algorithms[S3_ALGORITHMS] = {
    [S3_NO_CHECKSUM] = {"", "", "", 0},
    [S3_CRC32] = {"CRC32", "x-amz-checksum-crc32", "ChecksumCRC32", 4},
    [S3_CRC32C] = {"CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C", 4},
    [S3_CRC64NVME] = {"CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8},
    [S3_SHA1] = {"SHA1", "x-amz-checksum-sha1", "ChecksumSHA1", S3_SHA1_SIZE},
    [S3_SHA256] = {"SHA256", "x-amz-checksum-sha256", "ChecksumSHA256", S3_SHA256_SIZE},
    [S3_MD5] = {"MD5", "x-amz-checksum-md5", "ChecksumMD5", S3_MD5_SIZE},
    [S3_SHA512] = {"SHA512", "x-amz-checksum-sha512", "ChecksumSHA512", SHA512_DIGEST_LENGTH},
};

/* Bit-reflected, as the CRCs are. */
static const uint64_t polynomials[] = {
    [S3_CRC32] = 0xedb88320, [S3_CRC32C] = 0x82f63b78, [S3_CRC64NVME] = 0x9a6c9329ac4bc9b5};

const struct s3_algorithm_info *s3_algorithm_info(enum s3_algorithm algorithm) {
    CHECK(algorithm < S3_ALGORITHMS);
    return &algorithms[algorithm];
}

enum s3_algorithm s3_checksum_named(const char *name) {
    for (enum s3_algorithm a = S3_CRC32; a < S3_ALGORITHMS; a++) {
        if (strcasecmp(name, algorithms[a].name) == 0) {
            return a;
        }
    }
    return S3_NO_CHECKSUM;
}

/* ---- CRCs ------------------------------------------------------------------------------------------------------- */

/* ISA-L has CRC64NVME only from version 2.31, which Debian 12 lacks. These are the tables of slicing-by-8. */
static _Thread_local uint64_t crc64_tables[8][256];

static uint64_t times_x(uint64_t value, uint64_t polynomial) {
    return (value >> 1) ^ (value & 1 ? polynomial : 0);
}

static void fill_crc64_tables(void) {
    for (unsigned byte = 0; byte < 256; byte++) {
        uint64_t value = byte;
        for (unsigned bit = 0; bit < 64; bit++) {
            value = times_x(value, polynomials[S3_CRC64NVME]);
            crc64_tables[bit / 8][byte] = value;
        }
    }
}

/* Takes and returns the register, which is the inverted CRC. */
static uint64_t crc64_by_tables(uint64_t crc, const uint8_t *bytes, size_t size) {
    uint64_t(*t)[256] = crc64_tables;
    if (t[0][1] == 0) {
        fill_crc64_tables();
    }
    for (; size >= 8; size -= 8, bytes += 8) {
        uint64_t v;
        memcpy(&v, bytes, sizeof(v));
        v = le64toh(v) ^ crc;
        crc = t[7][v & 255] ^ t[6][v >> 8 & 255] ^ t[5][v >> 16 & 255] ^ t[4][v >> 24 & 255] ^ t[3][v >> 32 & 255] ^
              t[2][v >> 40 & 255] ^ t[1][v >> 48 & 255] ^ t[0][v >> 56];
    }
    for (; size > 0; size--) {
        crc = t[0][(crc ^ *bytes++) & 255] ^ crc >> 8;
    }
    return crc;
}

#ifdef __x86_64__
#define FOLDED_BLOCKS 4 /* independent sums hide the latency of the multiplication */
#define FOLDED_SIZE (FOLDED_BLOCKS * sizeof(__m128i))

/* Folds a multiple of 64 bytes into 64 with the same remainder (Gopal et al., "Fast CRC Computation for Generic
 * Polynomials Using PCLMULQDQ Instruction"). The factors are x^575 and x^511 modulo the polynomial. */
__attribute__((target("pclmul"))) static uint64_t crc64_by_folding(uint64_t crc, const uint8_t *bytes, size_t size) {
    static const uint64_t powers[2] = {0x0c32cdb31e18a84a, 0x62242240ace5045a};
    __m128i factors, sums[FOLDED_BLOCKS], block;
    memcpy(&factors, powers, sizeof(factors));
    memcpy(sums, bytes, sizeof(sums));
    sums[0] = _mm_xor_si128(sums[0], _mm_cvtsi64_si128((long long)crc));
    for (size_t at = sizeof(sums); at < size; at += sizeof(sums)) {
#pragma GCC unroll 4
        for (size_t i = 0; i < FOLDED_BLOCKS; i++) {
            memcpy(&block, bytes + at + i * sizeof(block), sizeof(block));
            block = _mm_xor_si128(block, _mm_clmulepi64_si128(sums[i], factors, 0x00));
            sums[i] = _mm_xor_si128(block, _mm_clmulepi64_si128(sums[i], factors, 0x11));
        }
    }
    uint8_t folded[FOLDED_SIZE];
    memcpy(folded, sums, sizeof(folded));
    return crc64_by_tables(0, folded, sizeof(folded));
}
#endif

static uint64_t crc64_nvme(uint64_t crc, const uint8_t *bytes, size_t size) {
    size_t folded = 0;
    crc = ~crc;
#ifdef __x86_64__
    if (size >= FOLDED_SIZE && __builtin_cpu_supports("pclmul")) {
        folded = size - size % FOLDED_SIZE;
        crc = crc64_by_folding(crc, bytes, folded);
    }
#endif
    return ~crc64_by_tables(crc, bytes + folded, size - folded);
}

static uint32_t crc32c(uint32_t crc, const uint8_t *bytes, size_t size) {
    CHECK(size <= CRC_STEP_MAX);
    union {
        const uint8_t *constant;
        uint8_t *declared; /* ISA-L only reads it */
    } input = {bytes};
    return ~crc32_iscsi(input.declared, (int)size, ~crc);
}

static uint64_t load_crc(const uint8_t *bytes, size_t size) {
    uint64_t crc = 0;
    for (size_t i = 0; i < size; i++) {
        crc = crc << 8 | bytes[i];
    }
    return crc;
}

static void store_crc(uint64_t crc, size_t size, uint8_t *out) {
    for (size_t i = 0; i < size; i++) {
        out[i] = (uint8_t)(crc >> 8 * (size - 1 - i));
    }
}

/* Multiplies two polynomials modulo the CRC's. `one` is the bit that stands for 1. */
static uint64_t multiply(uint64_t a, uint64_t b, uint64_t one, uint64_t polynomial) {
    uint64_t product = 0;
    for (uint64_t bit = one; bit != 0; bit >>= 1) {
        if (a & bit) {
            product ^= b;
        }
        b = times_x(b, polynomial);
    }
    return product;
}

/* CRC(A B) = CRC(A) * x^(8 * size of B) + CRC(B), because the initial and the final inversion cancel out. */
void s3_crc_combine(enum s3_algorithm algorithm, uint8_t *crc, const uint8_t *next, uint64_t next_size) {
    CHECK(algorithm >= S3_CRC32 && algorithm <= S3_CRC64NVME);
    size_t size = algorithms[algorithm].size;
    const uint64_t one = (uint64_t)1 << (8 * size - 1);
    uint64_t value = load_crc(crc, size);
    uint64_t power = one >> 8; /* x^8, which is squared for each bit of the size */
    for (; next_size > 0; next_size >>= 1) {
        if (next_size & 1) {
            value = multiply(value, power, one, polynomials[algorithm]);
        }
        power = multiply(power, power, one, polynomials[algorithm]);
    }
    store_crc(value ^ load_crc(next, size), size, crc);
}

/* ---- hashes ----------------------------------------------------------------------------------------------------- */

void s3_hash_init(struct s3_hash *h, enum s3_algorithm algorithm) {
    void *state = h->state;
    h->algorithm = algorithm;
    h->state[0] = 0;
    if (algorithm == S3_MD5) {
        (void)libcrypto()->MD5_Init(state);
    } else if (algorithm == S3_SHA1) {
        (void)libcrypto()->SHA1_Init(state);
    } else if (algorithm == S3_SHA256) {
        (void)libcrypto()->SHA256_Init(state);
    } else if (algorithm == S3_SHA512) {
        (void)libcrypto()->SHA512_Init(state);
    }
}

void s3_hash_add(struct s3_hash *h, const void *bytes, size_t size) {
    void *state = h->state;
    if (size == 0) {
        return;
    }
    switch (h->algorithm) {
    case S3_CRC32:
        h->state[0] = crc32_gzip_refl((uint32_t)h->state[0], bytes, size);
        break;
    case S3_CRC32C:
        h->state[0] = crc32c((uint32_t)h->state[0], bytes, size);
        break;
    case S3_CRC64NVME:
        h->state[0] = crc64_nvme(h->state[0], bytes, size);
        break;
    case S3_SHA1:
        (void)libcrypto()->SHA1_Update(state, bytes, size);
        break;
    case S3_SHA256:
        (void)libcrypto()->SHA256_Update(state, bytes, size);
        break;
    case S3_SHA512:
        (void)libcrypto()->SHA512_Update(state, bytes, size);
        break;
    case S3_MD5:
        (void)libcrypto()->MD5_Update(state, bytes, size);
        break;
    default:
        break;
    }
}

void s3_hash_finish(struct s3_hash *h, uint8_t *out) {
    void *state = h->state;
    if (h->algorithm == S3_MD5) {
        (void)libcrypto()->MD5_Final(out, state);
    } else if (h->algorithm == S3_SHA1) {
        (void)libcrypto()->SHA1_Final(out, state);
    } else if (h->algorithm == S3_SHA256) {
        (void)libcrypto()->SHA256_Final(out, state);
    } else if (h->algorithm == S3_SHA512) {
        (void)libcrypto()->SHA512_Final(out, state);
    } else {
        store_crc(h->state[0], algorithms[h->algorithm].size, out);
    }
}

void s3_hash_bytes(enum s3_algorithm algorithm, const void *bytes, size_t size, uint8_t *out) {
    struct s3_hash h;
    s3_hash_init(&h, algorithm);
    s3_hash_add(&h, bytes, size);
    s3_hash_finish(&h, out);
}

static void hash_padded(enum s3_algorithm algorithm, const uint8_t key[HMAC_BLOCK_SIZE], uint8_t pad, const void *bytes,
                        size_t size, uint8_t *out) {
    uint8_t block[HMAC_BLOCK_SIZE];
    struct s3_hash h;
    for (size_t i = 0; i < sizeof(block); i++) {
        block[i] = key[i] ^ pad;
    }
    s3_hash_init(&h, algorithm);
    s3_hash_add(&h, block, sizeof(block));
    s3_hash_add(&h, bytes, size);
    s3_hash_finish(&h, out);
}

void s3_hmac(enum s3_algorithm algorithm, const void *key, size_t key_size, const void *bytes, size_t size,
             uint8_t *out) {
    uint8_t padded[HMAC_BLOCK_SIZE] = {0}, inner[S3_HASH_MAX];
    CHECK(algorithm == S3_SHA1 || algorithm == S3_SHA256);
    if (key_size > sizeof(padded)) {
        s3_hash_bytes(algorithm, key, key_size, padded);
    } else {
        memcpy(padded, key, key_size);
    }
    hash_padded(algorithm, padded, HMAC_INNER_PAD, bytes, size, inner);
    hash_padded(algorithm, padded, HMAC_OUTER_PAD, inner, algorithms[algorithm].size, out);
}

bool s3_secrets_equal(const void *a, const void *b, size_t size) {
    return sodium_memcmp(a, b, size) == 0;
}
