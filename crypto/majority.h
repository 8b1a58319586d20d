/* The arithmetic of majorities, for voters, peers and copies alike. With an even number, half is neither a majority nor
 * a minority. */
#ifndef SHOAL_MAJORITY_H
#define SHOAL_MAJORITY_H

#include <stdbool.h>
#include <stdint.h>

/* The smallest majority. */
static inline uint32_t majority_of(uint32_t all) {
    return all / 2 + 1;
}

/* The largest minority: the most that can fail while a majority remains. */
static inline uint32_t minority_of(uint32_t all) {
    return all == 0 ? 0 : all - majority_of(all);
}

static inline bool is_majority(uint64_t some, uint32_t all) {
    return some >= majority_of(all);
}

/* Whether all others are a majority. Otherwise every majority includes one of `some`. */
static inline bool is_minority(uint64_t some, uint32_t all) {
    return some < all && is_majority(all - some, all);
}

#endif
