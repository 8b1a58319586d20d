/* Four BLAKE2b lanes in 256-bit registers. */
#include "crypto/digest_kernel_internal.h"

#ifdef __x86_64__
#define LANES 4
#define LANES_TARGET __attribute__((target("avx2")))
#define LANES_SHUFFLE 1
#include "crypto/cpu_internal.h"
#include "crypto/digest_compress_internal.h"

static bool supported(void) {
    return CPU_HAS(AVX2, "avx2");
}

const struct digest_kernel digest_kernel_avx2 = {"avx2", LANES, compress, supported, &digest_kernel_libsodium};
#endif
