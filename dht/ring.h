/* The ring: a 64-bit circle of positions, cut into 2^bits equal arcs. */
#ifndef SHOAL_RING_H
#define SHOAL_RING_H

#include <stdint.h>

#include "crypto/digest.h"

#define RING_BITS_MAX 20 /* at most 1,048,576 arcs */
#define RING_BITS_DEFAULT 10

/* Returns the digest's first 8 bytes as a big-endian number. */
uint64_t ring_position(const struct digest *digest);
/* Returns the arc that contains a position. With bits = 0, there is one arc. */
uint32_t ring_arc(uint64_t position, unsigned bits);
/* First and last position of an arc, both inclusive. */
void ring_arc_range(uint32_t arc, unsigned bits, uint64_t *ret_first, uint64_t *ret_last);
/* log2 of `arcs`, or ERR_INVALID when it is not a power of two within the limit. */
int ring_bits_of(uint64_t arcs, unsigned *ret_bits);

#endif
