/* The installed utf8proc accepts exactly the sequences of RFC 3629 §4. Otherwise replicas could judge a name
 * differently, or a stored name could become invalid. */
#include "crypto/count_of.h"
#include "node/base/utf8.h"
#include "tests/unit/test.h"

#define POINTS 0x110000
#define SURROGATES 0x800

static size_t encode(uint32_t point, uint8_t out[4]) {
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    const size_t size = 1u + (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    for (size_t i = size - 1; i > 0; i--, point >>= 6) {
        out[i] = (uint8_t)(0x80 | (point & 0x3f));
    }
    out[0] = (uint8_t)(leads[size] | point);
    return size;
}

static bool is_surrogate(uint32_t point) {
    return point >= 0xd800 && point < 0xd800 + SURROGATES;
}

TEST(every_character_is_valid_only_when_whole) {
    for (uint32_t point = 0; point < POINTS; point++) {
        uint8_t bytes[4];
        uint32_t decoded = point;
        const size_t size = encode(point, bytes);
        assert_int_equal(utf8_decode(bytes, size, &decoded), is_surrogate(point) ? 0 : size);
        assert_int_equal(decoded, point);
        assert_int_equal(utf8_size(bytes, size - 1), 0);
    }
}

static void expect_canonical(const uint8_t bytes[4]) {
    uint8_t canonical[4];
    uint32_t point = 0;
    const size_t size = utf8_decode(bytes, 4, &point);
    if (size > 0) {
        assert_true(point < POINTS && !is_surrogate(point));
        assert_int_equal(encode(point, canonical), size);
        assert_memory_equal(canonical, bytes, size);
    }
}

TEST(nothing_else_is_valid) {
    static const uint8_t edges[] = {0, 0x7f, 0x80, 0xbf, 0xc0, 0xff};
    for (uint32_t start = 0; start <= UINT16_MAX; start++) {
        for (size_t end = 0; end < COUNT_OF(edges) * COUNT_OF(edges); end++) {
            expect_canonical((uint8_t[]){(uint8_t)(start >> 8), (uint8_t)start, edges[end / COUNT_OF(edges)],
                                         edges[end % COUNT_OF(edges)]});
        }
    }
}

TEST(a_text_is_valid_up_to_its_end) {
    assert_true(utf8_is_valid(NULL, 0));
    assert_true(utf8_is_valid("a\0\xc3\xa9", 4));
    assert_false(utf8_is_valid("a\0\xc3\xa9", 3));
    assert_false(utf8_is_valid("a\xa9z", 3));
}
