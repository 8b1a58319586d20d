/* The threaded hasher computes the same file digest as a single reader. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "cli/lib/shoal.h"
#include "node/base/buf.h"
#include "node/wire/file_digest.h"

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

static void small_files_agree(void **state) {
    (void)state;
    assert_same_digest(0);
    assert_same_digest(INLINE_MAX);
    assert_same_digest(INLINE_MAX + 1);
}

static void chunks_stay_in_order_whichever_batch_is_last(void **state) {
    (void)state;
    for (uint64_t chunks = 1; chunks <= 2 * digest_kernel_lanes() + 3; chunks++) {
        assert_same_digest(chunks * CHUNK_PLAIN_MAX - 1);
        assert_same_digest(chunks * CHUNK_PLAIN_MAX);
        assert_same_digest(chunks * CHUNK_PLAIN_MAX + 1);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_files_agree),
        cmocka_unit_test(chunks_stay_in_order_whichever_batch_is_last),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
