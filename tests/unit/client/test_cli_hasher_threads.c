/* The threaded hasher computes the same file digest as a single reader. */
#include <string.h>

#include "cli/lib/shoal.h"
#include "node/base/buf.h"
#include "node/base/file_digest.h"
#include "tests/unit/test.h"

static void assert_same_digest(uint64_t size) {
    uint8_t piece[10007] = {0};
    struct shoal_hasher *threads = shoal_hasher_new();
    struct shoal_digest result;
    struct file_digester alone;
    struct digest digest;
    file_digester_init(&alone, size);
    for (uint64_t at = 0; at < size; at += sizeof(piece)) {
        size_t take = size - at < sizeof(piece) ? size - at : sizeof(piece);
        put_u64(piece, at);
        shoal_hasher_add(threads, piece, take);
        file_digester_add(&alone, piece, take);
    }
    assert_int_equal(shoal_hasher_finish(threads, &result), 0);
    memcpy(digest.bytes, result.bytes, sizeof(digest.bytes));
    assert_true(file_digester_matches(&alone, &digest));
}

TEST(small_files_agree) {
    assert_same_digest(0);
    assert_same_digest(INLINE_MAX);
    assert_same_digest(INLINE_MAX + 1);
}

TEST(chunks_stay_in_order_whichever_batch_is_last) {
    for (uint64_t chunks = 1; chunks <= 2 * digest_kernel_lanes() + 3; chunks++) {
        assert_same_digest(chunks * CHUNK_PLAIN_MAX - 1);
        assert_same_digest(chunks * CHUNK_PLAIN_MAX);
        assert_same_digest(chunks * CHUNK_PLAIN_MAX + 1);
    }
}
