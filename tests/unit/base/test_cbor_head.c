/* The plain coder of CBOR heads agrees with libcbor. The build gives its functions other names. */
#include <string.h>

#include "node/base/cbor_head_internal.h"
#include "tests/unit/test.h"

#define INPUT_MAX 300

__typeof__(cbor_head_encode) plain_encode;
__typeof__(cbor_head_decode) plain_decode;

static void compare_encodings(enum item_kind kind, uint64_t argument) {
    uint8_t expected[CBOR_HEAD_MAX], actual[CBOR_HEAD_MAX];
    const size_t size = cbor_head_encode(kind, argument, expected);
    assert_int_equal(plain_encode(kind, argument, actual), size);
    assert_memory_equal(actual, expected, size);
}

TEST(both_write_the_same_heads) {
    for (enum item_kind kind = ITEM_UINT; kind <= ITEM_ARRAY; kind++) {
        for (unsigned bit = 0; bit < 64; bit++) {
            for (int64_t distance = -32; distance <= 32; distance++) {
                compare_encodings(kind, (UINT64_C(1) << bit) + (uint64_t)distance);
            }
        }
    }
    compare_encodings(ITEM_BOOL, 0);
    compare_encodings(ITEM_BOOL, 1);
}

/* Returns the number of prefixes that hold an item. */
static size_t compare_prefixes(const uint8_t bytes[INPUT_MAX]) {
    size_t accepted = 0;
    for (size_t size = 1; size <= INPUT_MAX; size++) {
        struct cbor_head expected, actual;
        const size_t read = cbor_head_decode(bytes, size, &expected);
        assert_int_equal(plain_decode(bytes, size, &actual), read);
        assert_int_equal(actual.kind, expected.kind);
        assert_int_equal(actual.argument, expected.argument);
        assert_ptr_equal(actual.bytes, expected.bytes);
        accepted += read > 0;
    }
    return accepted;
}

/* The inputs include heads that are cut off, longer than necessary, or announce nearly 2^64 bytes. */
TEST(both_accept_and_refuse_the_same_items) {
    static const uint8_t values[] = {0, 1, 20, 23, 24, 0x80, 0xff};
    uint8_t bytes[INPUT_MAX];
    size_t accepted = 0;
    for (unsigned first = 0; first <= UINT8_MAX; first++) {
        for (size_t at = 1; at < CBOR_HEAD_MAX; at++) {
            for (size_t i = 0; i < 2 * COUNT_OF(values); i++) {
                memset(bytes, i % 2 ? 0xff : 0, sizeof(bytes));
                bytes[0] = (uint8_t)first;
                bytes[at] = values[i / 2];
                accepted += compare_prefixes(bytes);
            }
        }
    }
    assert_true(accepted > 0);
}
