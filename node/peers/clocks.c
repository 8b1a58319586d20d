/* Computes the agreed time from the members' clocks; see clocks.h. */
#include "node/peers/clocks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/majority.h"
#include "crypto/check.h"

static int by_size(const void *a, const void *b) {
    const int64_t x = *(const int64_t *)a;
    const int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static bool is_near(int64_t a_ms, int64_t b_ms) {
    return a_ms - b_ms <= CLOCKS_NEAR_MS && b_ms - a_ms <= CLOCKS_NEAR_MS;
}

void clocks_update(struct clocks *c, int64_t own_ms, int64_t *clocks_ms, uint32_t count, uint32_t members) {
    CHECK(count > 0);
    qsort(clocks_ms, count, sizeof(clocks_ms[0]), by_size);
    int64_t median_ms = clocks_ms[(count - 1) / 2];
    uint32_t near = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (is_near(clocks_ms[i], median_ms)) {
            near++;
        }
    }

    c->own_ms = own_ms;
    c->spread_ms = clocks_ms[count - 1] - clocks_ms[0];
    c->count = count;
    c->near = near;
    c->members = members;
    c->sure = is_majority(near, members);
    if (c->sure || !c->was_sure) {
        c->agreed_ms = median_ms;
    }
    if (c->sure) {
        c->was_sure = true;
    }
}

bool clocks_off(const struct clocks *c, int64_t clock_ms) {
    return c->sure && !is_near(clock_ms, c->agreed_ms);
}
