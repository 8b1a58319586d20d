/* The reader of text files. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/text/text.h"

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

static void wide_encodings_become_utf8(void **state) {
    (void)state;
    ASSERT_TEXT("\xff\xfe\xf6\0\r\0\n\0", TEXT_LINES, "\u00f6\n");
    ASSERT_TEXT("\xfe\xff\xd8\x3d\xde\x00", TEXT_LINES, "\U0001f600");
    ASSERT_TEXT("\xff\xfe\0\0x\0\0\0", TEXT_LINES, "x");
    ASSERT_TEXT("x\0\n\0", TEXT_LINES, "x\n");
    ASSERT_TEXT("\0x\0\n", TEXT_LINES, "x\n");
}

static void line_ends_become_lf(void **state) {
    (void)state;
    ASSERT_TEXT("", TEXT_LINES, "");
    ASSERT_TEXT("w\r\rx\r\r\n\xef\xbb\xbfy\r\nz\x1a", TEXT_LINES, "w\n\nx\ny\nz");
    ASSERT_TEXT("Icon[\r]\n", TEXT_LINES, "Icon[\r]\n");
    ASSERT_TEXT("\xef\xbb\xbfx\r\n", TEXT_EXACT, "x\r\n");
}

static void no_encoding_is_guessed(void **state) {
    (void)state;
    ASSERT_TEXT("K\xf6ln\n", TEXT_LINES, "K\xf6ln\n");
    ASSERT_TEXT("x\0y\0", TEXT_LINES, NULL);
    ASSERT_TEXT("\xff\xfex\0\n\0one\n", TEXT_LINES, NULL);
    ASSERT_TEXT("one\nx\0\r\0\n\0", TEXT_LINES, NULL);
}

static void the_size_is_limited(void **state) {
    struct text t;
    (void)state;
    assert_int_equal(text_load("/dev/zero", 100, &t), EFBIG);
    assert_null(t.bytes);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wide_encodings_become_utf8),
        cmocka_unit_test(line_ends_become_lf),
        cmocka_unit_test(no_encoding_is_guessed),
        cmocka_unit_test(the_size_is_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
