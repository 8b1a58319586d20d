/*
 * Spreads the preferred leaders: orders each list by a hash, then swaps first positions until the nodes are balanced.
 */
#include "dht/leaders_internal.h"

#include <stdbool.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/mix_internal.h"

/* Moving leadership moves no data, so its slack is small: a tenth of a node's part, or one arc if that is more. */
#define SLACK_DIVISOR 10
#define PASSES_MAX 16

/* In units of 1/length arcs: the arcs that a node leads minus those that it should, and the allowed deviation. */
struct balance {
    int64_t ahead;
    int64_t slack;
};

static uint64_t preference(uint64_t seed, uint32_t arc) {
    /* This hash differs from the one that chose the replicas, so that their order is independent of that choice. */
    return mix64(mix64(seed) ^ ~(uint64_t)arc);
}

static void sort_list(const uint64_t *seeds, uint32_t arc, unsigned length, uint32_t *list) {
    CHECK(length > 0);
    for (unsigned k = 1; k < length; k++) {
        uint32_t node = list[k];
        uint64_t own = preference(seeds[node], arc);
        unsigned at = k;
        for (; at > 0; at--) {
            uint64_t before = preference(seeds[list[at - 1]], arc);
            if (before < own || (before == own && list[at - 1] < node)) {
                break;
            }
            list[at] = list[at - 1];
        }
        list[at] = node;
    }
}

static void count_leaders(struct balance *balances, uint32_t count, uint32_t arcs, unsigned length,
                          const uint32_t *lists) {
    for (uint32_t arc = 0; arc < arcs; arc++) {
        const uint32_t *list = lists + (size_t)arc * length;
        balances[list[0]].ahead += length;
        for (unsigned k = 0; k < length; k++) {
            CHECK(list[k] < count);
            balances[list[k]].ahead -= 1;
            balances[list[k]].slack += 1;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        int64_t part = balances[i].slack / SLACK_DIVISOR;
        balances[i].slack = MAX(part, length);
    }
}

/*
 * Moves one arc's leadership to the node of its list that is furthest behind, if either node is out of bounds and the
 * move narrows their gap. Each move reduces the sum of the squares of `ahead`, so the passes cannot cycle.
 */
static bool hand_over(struct balance *balances, unsigned length, uint32_t *list) {
    unsigned best = 0;
    for (unsigned k = 1; k < length; k++) {
        if (balances[list[k]].ahead < balances[list[best]].ahead) {
            best = k;
        }
    }

    struct balance *from = &balances[list[0]];
    struct balance *to = &balances[list[best]];
    if (best == 0 || to->ahead + length >= from->ahead) {
        return false;
    }
    if (from->ahead <= from->slack && to->ahead >= -to->slack) {
        return false;
    }

    from->ahead -= length;
    to->ahead += length;
    uint32_t node = list[best];
    list[best] = list[0];
    list[0] = node;
    return true;
}

int leaders_spread(const uint64_t *seeds, uint32_t count, uint32_t arcs, unsigned length, uint32_t *lists) {
    CHECK(length > 0 && length <= count);
    CHECK(arcs > 0);
    struct balance *balances = calloc(count, sizeof(*balances));
    if (!balances) {
        return ERR_NOMEM;
    }

    for (uint32_t arc = 0; arc < arcs; arc++) {
        sort_list(seeds, arc, length, lists + (size_t)arc * length);
    }

    count_leaders(balances, count, arcs, length, lists);
    bool changed = true;
    for (unsigned pass = 0; changed && pass < PASSES_MAX; pass++) {
        changed = false;
        for (uint32_t arc = 0; arc < arcs; arc++) {
            if (hand_over(balances, length, lists + (size_t)arc * length)) {
                changed = true;
            }
        }
    }
    free(balances);
    return 0;
}
