/* Kernels run BLAKE2b's compression function (RFC 7693 §3.2) on several independent messages, one in each vector lane.
 * digest_many.c assigns inputs to lanes, pads them and chooses the kernel. */
#ifndef SHOAL_DIGEST_KERNEL_H
#define SHOAL_DIGEST_KERNEL_H

#include <stdbool.h>

#include "crypto/digest.h"

#define DIGEST_BLOCK_SIZE 128
#define DIGEST_STATE_WORDS 8
#define DIGEST_LANES_MAX DIGEST_BATCH

/* The initialization vector (RFC 7693 §2.6). */
static const uint64_t digest_iv[DIGEST_STATE_WORDS] = {0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b,
                                                       0xa54ff53a5f1d36f1, 0x510e527fade682d1, 0x9b05688c2b3e6c1f,
                                                       0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};

/* The last index of each array is the lane. */
struct digest_lanes {
    uint64_t state[DIGEST_STATE_WORDS][DIGEST_LANES_MAX];
    uint64_t offset[DIGEST_LANES_MAX];       /* message bytes up to the end of the first block of this call */
    uint64_t last[DIGEST_LANES_MAX];         /* all ones if the block is the message's last, else zero */
    const uint8_t *blocks[DIGEST_LANES_MAX]; /* consecutive blocks, at any alignment */
};

struct digest_kernel {
    const char *name;
    size_t lanes;
    /* Compresses `count` blocks in every lane and updates only l->state. NULL if libsodium hashes each input. */
    void (*compress)(struct digest_lanes *l, size_t count);
    bool (*supported)(void);              /* whether this processor can run it */
    const struct digest_kernel *narrower; /* used if it has fewer lanes that suffice, or if this kernel is unusable */
};

extern const struct digest_kernel digest_kernel_libsodium;
#ifdef __x86_64__
extern const struct digest_kernel digest_kernel_avx2, digest_kernel_avx512vl, digest_kernel_avx512;
#define DIGEST_KERNEL_WIDEST (&digest_kernel_avx512)
#else
#define DIGEST_KERNEL_WIDEST (&digest_kernel_libsodium)
#endif

/* Returns the widest kernel, from `widest` down, that is supported and agrees with libsodium on a sample. */
const struct digest_kernel *digest_kernel_choose(const struct digest_kernel *widest);
/* digest_many with this kernel and the narrower ones. */
void digest_many_with(const struct digest_kernel *k, const struct digest_input *inputs, size_t count,
                      struct digest *out);
/* Hashes 1 to k->lanes inputs in the lanes of `k`, even where libsodium would be faster. */
void digest_in_lanes(const struct digest_kernel *k, const struct digest_input *inputs, size_t count,
                     struct digest *out);

#endif
