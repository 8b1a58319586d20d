/* Eight BLAKE2b lanes in 512-bit registers. */
#include "crypto/digest_kernel_internal.h"

#ifdef __x86_64__
#define LANES 8
#define LANES_TARGET __attribute__((target("avx512f")))
#define LANES_SHUFFLE 0
#include "crypto/cpu_internal.h"
#include "crypto/digest_compress_internal.h"

static bool supported(void) {
    return CPU_HAS(AVX512F, "avx512f");
}

const struct digest_kernel digest_kernel_avx512 = {"avx512", LANES, compress, supported, &digest_kernel_avx512vl};
#endif
