/* The reader of text files. */
#include <errno.h>

#include "node/text/text.h"
#include "tests/unit/test.h"

#define ASSERT_TEXT(bytes, form, expected) assert_text(bytes, sizeof(bytes) - 1, form, expected)

/* A NULL `expected` stands for EILSEQ. */
static void assert_text(const char *bytes, size_t size, enum text_form form, const char *expected) {
    struct text t;
    assert_int_equal(text_decode(bytes, size, form, &t), expected ? 0 : EILSEQ);
    if (expected) {
        assert_string_equal(t.bytes, expected);
    }
    text_release(&t);
}

TEST(wide_encodings_become_utf8) {
    ASSERT_TEXT("\xff\xfe\xf6\0\r\0\n\0", TEXT_LINES, "\u00f6\n");
    ASSERT_TEXT("\xfe\xff\xd8\x3d\xde\x00", TEXT_LINES, "\U0001f600");
    ASSERT_TEXT("\xff\xfe\0\0x\0\0\0", TEXT_LINES, "x");
    ASSERT_TEXT("x\0\n\0", TEXT_LINES, "x\n");
    ASSERT_TEXT("\0x\0\n", TEXT_LINES, "x\n");
}

TEST(line_ends_become_lf) {
    ASSERT_TEXT("", TEXT_LINES, "");
    ASSERT_TEXT("w\r\rx\r\r\n\xef\xbb\xbfy\r\nz\x1a", TEXT_LINES, "w\n\nx\ny\nz");
    ASSERT_TEXT("Icon[\r]\n", TEXT_LINES, "Icon[\r]\n");
    ASSERT_TEXT("\xef\xbb\xbfx\r\n", TEXT_EXACT, "x\r\n");
}

TEST(no_encoding_is_guessed) {
    ASSERT_TEXT("K\xf6ln\n", TEXT_LINES, "K\xf6ln\n");
    ASSERT_TEXT("x\0y\0", TEXT_LINES, NULL);
    ASSERT_TEXT("\xff\xfex\0\n\0one\n", TEXT_LINES, NULL);
    ASSERT_TEXT("one\nx\0\r\0\n\0", TEXT_LINES, NULL);
}

TEST(the_size_is_limited) {
    struct text t;
    (void)state;
    assert_int_equal(text_load("/dev/zero", 100, &t), EFBIG);
    assert_null(t.bytes);
}
