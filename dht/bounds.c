/* Computes the bounds on a node's load. */
#include "dht/bounds_internal.h"

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "dht/mix_internal.h"
#include "dht/ring.h"
#include "dht/shares_internal.h"

/*
 * A node's load may differ from its share by the larger of a fraction of the share and a slack. The slack is
 * SLACK_ARCS, but at most SLACK_ROOT of the share's square root. Wider bounds cost balance, and narrower ones cost
 * traffic; README.md has the measurements behind these numbers.
 */
#define OVER_PART(x) ((x) / 20)    /* bounded load: 1.05 */
#define UNDER_PART(x) ((x)*2 / 25) /* 0.92 */
#define SLACK_ARCS (UINT64_C(9) << 32)
#define SLACK_ROOT(x) ((x)*5 / 4)
/*
 * Tight bounds also limit the slack above the share to the larger of these two. Only a full disk does harm, so the
 * lower bound stays wide.
 */
#define TIGHT_PART(x) ((x) / 12)
#define TIGHT_ARCS (UINT64_C(5) << 30) /* 1.25 */

/* Square root in 32.32 fixed point. It is exact to 16 binary places, which is enough for a slack. */
static uint64_t square_root(uint64_t x) {
    uint64_t r = 0;
    for (uint64_t bit = UINT64_C(1) << 31; bit > 0; bit >>= 1) {
        if ((r | bit) * (r | bit) <= x) {
            r |= bit;
        }
    }
    CHECK(r * r <= x);
    return r << 16;
}

static uint64_t slack(uint64_t fair) {
    uint64_t own = SLACK_ROOT(square_root(fair));
    return MIN(own, SLACK_ARCS);
}

static uint64_t upper(uint64_t fair, bool tight) {
    uint64_t part = OVER_PART(fair);
    uint64_t least = slack(fair);
    if (tight) {
        uint64_t limit = MAX(TIGHT_PART(fair), TIGHT_ARCS);
        least = MIN(least, limit);
    }
    return fair + MAX(part, least);
}

static uint64_t lower(uint64_t fair) {
    uint64_t part = UNDER_PART(fair);
    uint64_t least = slack(fair);
    uint64_t under = MAX(part, least);
    return fair - MIN(under, fair);
}

struct bounds bounds_of(uint64_t share, unsigned bits, uint64_t seed, bool tight) {
    CHECK(bits <= RING_BITS_MAX);
    CHECK(share <= SHARE_ONE);
    /*
     * Each node rounds all its bounds at its own pseudo-random threshold, so that one more member does not lower the
     * bounds of all nodes at once.
     */
    uint64_t own = mix64(seed + 1) >> 32;
    uint64_t fair = share << bits;
    struct bounds b = {
        .low = (uint32_t)((lower(fair) + own) >> 32),
        .fair = (uint32_t)((fair + own) >> 32),
        .high = (uint32_t)((upper(fair, tight) + own) >> 32),
    };
    CHECK(b.low <= b.fair && b.fair <= b.high);
    return b;
}

void bounds_cap(struct bounds *b, uint64_t share, unsigned bits) {
    b->high = (uint32_t)(share << bits >> 32);
    b->fair = MIN(b->fair, b->high);
    b->low = MIN(b->low, b->high);
}
