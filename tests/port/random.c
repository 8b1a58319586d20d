/* The contract of node/port/random.h. */
#include "tests/port/world.h"

#define DRAWS 4096 /* spans several pools, if the port uses them */

TEST(the_requested_number_of_bytes_is_drawn, world_set_up, world_tear_down) {
    struct world *w = *state;
    uint8_t zeros[100] = {0}, last[100] = {0};
    for (size_t size = 0; size <= 64; size++) {
        uint8_t bytes[100] = {0};
        random_fill(w->random, bytes + 10, size);
        assert_memory_equal(bytes, zeros, 10);
        assert_memory_equal(bytes + 10 + size, zeros, 90 - size);
        if (size >= 16) {
            assert_memory_not_equal(bytes + 10, zeros, size);
            assert_memory_not_equal(bytes + 10, last + 10, size - 1);
        }
        memcpy(last, bytes, sizeof(last));
    }
}

static int by_value(const void *a, const void *b) {
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Neither between worlds nor across a restart. */
TEST(numbers_do_not_repeat, world_set_up, world_tear_down) {
    struct world *w = *state, *other = world_new();
    uint64_t *drawn = calloc(DRAWS, sizeof(*drawn));
    assert_non_null(drawn);
    for (size_t i = 0; i < DRAWS; i++) {
        if (i == DRAWS / 2) {
            world_reopen(w);
        }
        drawn[i] = random_u64(i % 2 == 0 ? w->random : other->random);
    }
    world_free(other);
    qsort(drawn, DRAWS, sizeof(*drawn), by_value);
    assert_true(drawn[0] != 0); /* 0 would come from a wiped part of a pool */
    for (size_t i = 1; i < DRAWS; i++) {
        assert_true(drawn[i - 1] != drawn[i]);
    }
    free(drawn);
}

WORLD_MAIN
