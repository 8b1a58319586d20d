/* A fast 64-bit mixing function, for the hashes of placement. */
#ifndef SHOAL_MIX_H
#define SHOAL_MIX_H

#include <stdint.h>

/* The finalizer of SplitMix64 (Steele, Lea, Flood 2014), a bijection. */
static inline uint64_t mix64(uint64_t x) {
    x ^= x >> 30;
    x *= UINT64_C(0xbf58476d1ce4e5b9);
    x ^= x >> 27;
    x *= UINT64_C(0x94d049bb133111eb);
    x ^= x >> 31;
    return x;
}

#endif
