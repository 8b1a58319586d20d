/*
 * BLAKE2b-256 (RFC 7693), the digest of everything that Shoal stores or names. It is unkeyed, except in digest_keyed.
 */
#ifndef SHOAL_DIGEST_H
#define SHOAL_DIGEST_H

#include <stddef.h>
#include <stdint.h>

#define DIGEST_SIZE 32

struct digest {
    uint8_t bytes[DIGEST_SIZE];
};

struct digest_part {
    const void *bytes;
    size_t size;
};

void digest_of(const void *bytes, size_t size, struct digest *out);
/* Digest of the concatenation of `count` parts, each preceded by its length (8 bytes, big-endian), so that
 * ("ab","c") and ("a","bc") differ. */
void digest_of_parts(const struct digest_part *parts, size_t count, struct digest *out);
/* Computes the same digest as digest_of incrementally: begin, add any number of times, end. */
struct digest_state {
    _Alignas(64) uint8_t opaque[384];
};
void digest_begin(struct digest_state *s);
void digest_add(struct digest_state *s, const void *bytes, size_t size);
void digest_end(struct digest_state *s, struct digest *out);

/* One input of digest_many: `head` followed by `bytes`. The head lets a caller hash a chunk's header and its data
 * without joining them. It may be empty. */
#define DIGEST_HEAD_MAX 128
struct digest_input {
    const void *bytes;
    size_t size;
    const void *head;
    size_t head_size; /* at most DIGEST_HEAD_MAX */
};
/* The number of inputs that fills the widest kernel. It is the same on every processor, so that a simulated run does
 * not depend on the machine. */
#define DIGEST_BATCH 8
/*
 * Sets out[i] to the digest_of inputs[i], for any count and any sizes, on any thread. Inputs of similar size are hashed
 * side by side in vector lanes, up to three times as fast. The others go to libsodium.
 */
void digest_many(const struct digest_input *inputs, size_t count, struct digest *out);
/* The kernel that digest_many uses: "avx512", "avx2" or "libsodium"; and its lanes: 8, 4 or 1. */
const char *digest_kernel_name(void);
size_t digest_kernel_lanes(void);

/* Keyed BLAKE2b-256 over `size` bytes: a MAC. key is 32 bytes. */
void digest_keyed(const uint8_t key[32], const void *bytes, size_t size, struct digest *out);
int digest_equal(const struct digest *a, const struct digest *b); /* constant time; 1 when equal */

#define HEX_SIZE(bytes) (2 * (bytes) + 1)
/* Lower-case hex with a terminating zero; `out` holds HEX_SIZE(size). */
void hex_encode(const uint8_t *bytes, size_t size, char *out);
/* Decodes a terminated text of exactly 2*size hex digits, in either case. Returns ERR_INVALID for any other text. */
int hex_decode(const char *text, size_t size, uint8_t *out);

#endif
