/* The digests and checksums of S3. All results are big-endian, as they are sent. */
#ifndef SHOAL_S3_HASH_H
#define SHOAL_S3_HASH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* These numbers are stored with objects. */
enum s3_algorithm {
    S3_NO_CHECKSUM,
    S3_CRC32,
    S3_CRC32C,
    S3_CRC64NVME,
    S3_SHA1,
    S3_SHA256,
    S3_MD5,
    S3_SHA512,
    S3_ALGORITHMS
};
#define S3_ALGORITHM_NAMES "CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256 or SHA512"
#define S3_HASH_MAX 64
#define S3_MD5_SIZE 16
#define S3_SHA1_SIZE 20
#define S3_SHA256_SIZE 32

struct s3_algorithm_info {
    const char *name;    /* "CRC32" */
    const char *header;  /* "x-amz-checksum-crc32" */
    const char *element; /* "ChecksumCRC32" */
    size_t size;
};
const struct s3_algorithm_info *s3_algorithm_info(enum s3_algorithm algorithm);
/* Ignores case. Returns S3_NO_CHECKSUM for an unknown name. */
enum s3_algorithm s3_checksum_named(const char *name);

struct s3_checksum {
    enum s3_algorithm algorithm;
    uint8_t bytes[S3_HASH_MAX];
};

/* A hash owns no memory, and any one thread may use it. */
struct s3_hash {
    enum s3_algorithm algorithm;
    uint64_t state[27];
};
/* The functions below need libcrypto: call libcrypto_load first. */
void s3_hash_init(struct s3_hash *h, enum s3_algorithm algorithm);
void s3_hash_add(struct s3_hash *h, const void *bytes, size_t size);
void s3_hash_finish(struct s3_hash *h, uint8_t *out);
void s3_hash_bytes(enum s3_algorithm algorithm, const void *bytes, size_t size, uint8_t *out);
/* RFC 2104, with S3_SHA1 or S3_SHA256. */
void s3_hmac(enum s3_algorithm algorithm, const void *key, size_t key_size, const void *bytes, size_t size,
             uint8_t *out);
/* Turns `crc` of some bytes into the CRC of these bytes followed by `next_size` others, whose CRC is `next`. The CRC of
 * no bytes is all zeros. */
void s3_crc_combine(enum s3_algorithm algorithm, uint8_t *crc, const uint8_t *next, uint64_t next_size);
/* Compares in constant time. */
bool s3_secrets_equal(const void *a, const void *b, size_t size);

#endif
