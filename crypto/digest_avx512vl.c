/* Four BLAKE2b lanes in 256-bit registers, with the rotations and the 32 registers of AVX-512. */
#include "crypto/digest_kernel_internal.h"

#ifdef __x86_64__
#define LANES 4
#define LANES_TARGET __attribute__((target("avx512f,avx512vl")))
#define LANES_SHUFFLE 0
#include "crypto/cpu_internal.h"
#include "crypto/digest_compress_internal.h"

static bool supported(void) {
    /* AVX512VL is bit 31 of its register, and glibc 2.36 would test it with an overflowing shift of an int. */
    return CPU_HAS(AVX512F, "avx512f") && __builtin_cpu_supports("avx512vl");
}

const struct digest_kernel digest_kernel_avx512vl = {"avx512vl", LANES, compress, supported, &digest_kernel_avx2};
#endif
