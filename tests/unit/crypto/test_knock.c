/* A knock is valid only for one swarm, one key and one message. */
#include <string.h>

#include "crypto/identity.h"
#include "crypto/knock.h"
#include "tests/unit/test.h"

TEST(test_a_knock_fits) {
    uint8_t key[KNOCK_KEY_SIZE], again[KNOCK_KEY_SIZE], knock[KNOCK_SIZE], dh[32] = {1};
    (void)state;
    knock_key("shoal/1 swarm", 13, dh, key);
    knock_key("shoal/1 swarm", 13, dh, again);
    assert_memory_equal(key, again, sizeof(key));
    knock_make(key, "message", 7, knock);
    assert_true(knock_verify(again, "message", 7, knock));
}

TEST(test_any_other_does_not) {
    uint8_t key[KNOCK_KEY_SIZE], other[KNOCK_KEY_SIZE], knock[KNOCK_SIZE], dh[32] = {1};
    (void)state;
    knock_key("swarm", 5, dh, key);
    knock_make(key, "message", 7, knock);
    for (size_t i = 0; i < 8 * sizeof(knock); i++) {
        knock[i / 8] ^= (uint8_t)(1U << i % 8);
        assert_false(knock_verify(key, "message", 7, knock));
        knock[i / 8] ^= (uint8_t)(1U << i % 8);
    }
    assert_false(knock_verify(key, "messagf", 7, knock));
    assert_false(knock_verify(key, "messag", 6, knock));
    knock_key("swarn", 5, dh, other);
    assert_false(knock_verify(other, "message", 7, knock));
    dh[31] ^= 1;
    knock_key("swarm", 5, dh, other);
    assert_false(knock_verify(other, "message", 7, knock));
}
