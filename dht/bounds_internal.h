/* The limits within which a node's load may differ from its share. */
#ifndef SHOAL_BOUNDS_H
#define SHOAL_BOUNDS_H

#include <stdbool.h>
#include <stdint.h>

/* In arcs; low <= fair <= high. */
struct bounds {
    uint32_t low;  /* below this, the node receives more arcs */
    uint32_t fair; /* exchanges for other nodes move its load past this only as a last resort */
    uint32_t high; /* above this, the node gives up arcs */
};

/* Returns the bounds of a node that should hold `share` (see shares_internal.h) of 2^bits arcs. */
struct bounds bounds_of(uint64_t share, unsigned bits, uint64_t seed, bool tight);
/* Lowers the bounds to the whole arcs within the share. */
void bounds_cap(struct bounds *b, uint64_t share, unsigned bits);

#endif
