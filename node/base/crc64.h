/* The checksum of stored rows, journal records and shards: CRC-64/XZ. */
#ifndef SHOAL_CRC64_H
#define SHOAL_CRC64_H

#include <isa-l/crc64.h>
#include <stddef.h>
#include <stdint.h>

/* Continues `sum`, which begins as 0. ISA-L 2.30 uses PCLMULQDQ without testing for it, and some processors with SSE4,
 * including virtual ones, lack it. */
static inline uint64_t crc64_add(uint64_t sum, const uint8_t *bytes, size_t size) {
#ifdef __x86_64__
    if (!__builtin_cpu_supports("pclmul")) {
        return crc64_ecma_refl_base(sum, bytes, size);
    }
#endif
    return crc64_ecma_refl(sum, bytes, size);
}

#endif
