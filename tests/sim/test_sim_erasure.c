/* The simulator's erasure code agrees with the node's, and its count of survivable losses is right. */
#include <string.h>

#include "crypto/identity.h"
#include "node/base/shard.h"
#include "simnet/judges/erasure.h"
#include "simnet/world/content.h"
#include "tests/unit/test.h"

#define CHUNK_SIZE 1001 /* every k pads it */
#define INDEXES 7

static const unsigned indexes[INDEXES] = {255, 0, 3, 1, 6, 2, 100};

struct cut_chunk {
    uint8_t chunk[CHUNK_SIZE];
    uint8_t bytes[INDEXES][CHUNK_SIZE];
    struct erasure_shard shards[INDEXES];
};

static void cut(unsigned k, struct cut_chunk *out) {
    struct digest digest;
    content_fill(k, 0, out->chunk, CHUNK_SIZE);
    digest_of(out->chunk, CHUNK_SIZE, &digest);
    for (unsigned i = 0; i < INDEXES; i++) {
        size_t size = shard_cut(&digest, out->chunk, CHUNK_SIZE, k, indexes[i], out->bytes[i]);
        assert_false(erasure_parse(out->bytes[i], size - 1, &out->shards[i]));
        assert_true(erasure_parse(out->bytes[i], size, &out->shards[i]));
    }
}

TEST(only_the_right_shard_matches) {
    struct cut_chunk c;
    (void)state;
    for (unsigned k = 2; k <= ERASURE_K_MAX; k++) {
        cut(k, &c);
        for (unsigned i = 0; i < INDEXES; i++) {
            struct erasure_shard other_index = c.shards[i];
            other_index.index ^= 1;
            assert_true(erasure_matches(&c.shards[i], c.chunk, CHUNK_SIZE));
            assert_false(erasure_matches(&other_index, c.chunk, CHUNK_SIZE));
            c.bytes[i][shard_size(k, CHUNK_SIZE) - 1] ^= 1;
            assert_false(erasure_matches(&c.shards[i], c.chunk, CHUNK_SIZE));
        }
    }
}

TEST(any_k_shards_decode) {
    struct cut_chunk c;
    (void)state;
    for (unsigned set = 0; set < 1u << INDEXES; set++) {
        struct erasure_shard chosen[INDEXES];
        uint8_t decoded[CHUNK_SIZE];
        unsigned k = (unsigned)__builtin_popcount(set), count = 0;
        if (k < 2 || k > ERASURE_K_MAX) {
            continue;
        }
        cut(k, &c);
        for (unsigned i = 0; i < INDEXES; i++) {
            chosen[count] = c.shards[i];
            count += set >> i & 1;
        }
        erasure_decode(chosen, decoded);
        assert_memory_equal(decoded, c.chunk, CHUNK_SIZE);
    }
}

TEST(losses_count_distinct_shards_of_one_code) {
    struct erasure_tally t = {0};
    (void)state;
    erasure_count(&t, 2, 0);
    erasure_count(&t, 2, 0);
    erasure_count(&t, 3, 1);
    assert_int_equal(erasure_losses_to_destroy(&t), 0);
    erasure_count(&t, 2, 5);
    assert_int_equal(erasure_losses_to_destroy(&t), 1);
    erasure_count(&t, 2, 1);
    assert_int_equal(erasure_losses_to_destroy(&t), 2);
    t.full = 1;
    assert_int_equal(erasure_losses_to_destroy(&t), 3);
}
