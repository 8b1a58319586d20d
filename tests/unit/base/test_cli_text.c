/* The reader of text files. */
#include <errno.h>
#include <string.h>

#include "node/text/text.h"
#include "tests/unit/test.h"

#define ASSERT_TEXT(bytes, form, expected) assert_text(bytes, sizeof(bytes) - 1, form, expected)
#define ASSERT_REFUSED(bytes, form, cause) assert_refused(bytes, sizeof(bytes) - 1, form, cause)

static void assert_text(const char *bytes, size_t size, enum text_form form, const char *expected) {
    struct text t;
    assert_int_equal(text_decode(bytes, size, form, &t), 0);
    assert_string_equal(t.bytes, expected);
    text_release(&t);
}

static void assert_refused(const char *bytes, size_t size, enum text_form form, const char *cause) {
    struct text t;
    assert_int_equal(text_decode(bytes, size, form, &t), EILSEQ);
    assert_null(t.bytes);
    assert_memory_equal(text_strerror(&t, EILSEQ), cause, strlen(cause));
    assert_non_null(strstr(text_strerror(&t, EILSEQ), "save the file as UTF-8"));
}

TEST(wide_encodings_become_utf8) {
    ASSERT_TEXT("\xff\xfe\xf6\0\r\0\n\0", TEXT_LINES, "\u00f6\n");
    ASSERT_TEXT("\xfe\xff\xd8\x3d\xde\x00", TEXT_LINES, "\U0001f600");
    ASSERT_TEXT("\xff\xfe\0\0x\0\0\0", TEXT_LINES, "x");
    ASSERT_TEXT("\0\0\xfe\xff\0\0\0x\0\0\0\n", TEXT_LINES, "x\n");
    ASSERT_TEXT("\xff\xfe\xac\x20\xac\x20", TEXT_LINES, "\u20ac\u20ac");
    ASSERT_TEXT("\xff\xfe", TEXT_LINES, "");
}

TEST(line_ends_become_lf) {
    ASSERT_TEXT("", TEXT_LINES, "");
    ASSERT_TEXT("w\r\rx\r\r\n\xef\xbb\xbfy\r\nz\x1a", TEXT_LINES, "w\n\nx\ny\nz");
    ASSERT_TEXT("Icon[\r]\n", TEXT_LINES, "Icon[\r]\n");
    ASSERT_TEXT("\xef\xbb\xbfx\r\n", TEXT_EXACT, "x\r\n");
}

TEST(no_encoding_is_guessed) {
    ASSERT_REFUSED("one\rtwo\r\nK\xf6ln\n", TEXT_LINES, "line 3 is not UTF-8");
    ASSERT_REFUSED("\xef\xbb\xbfx\n\xc3", TEXT_EXACT, "line 2 is not UTF-8");
    ASSERT_REFUSED("x\0\n\0", TEXT_LINES, "line 1 has a zero byte");
    ASSERT_REFUSED("\0x\0\n", TEXT_EXACT, "line 1 has a zero byte");
    ASSERT_REFUSED("\xff\xfex\0\n\0\x3d\xd8y\0", TEXT_LINES, "line 2 is not in the encoding");
}

TEST(a_line_that_was_appended_in_another_encoding_is_refused) {
    ASSERT_REFUSED("one\nx\0\r\0\n\0", TEXT_LINES, "line 2 has a zero byte");
    ASSERT_REFUSED("one\n\xff\xfex\0\r\0\n\0", TEXT_LINES, "line 2 is not UTF-8");
    ASSERT_REFUSED("\xff\xfex\0\n\0one\n", TEXT_LINES, "line 2 is not in the encoding");
    ASSERT_REFUSED("\xff\xfex\0\n\0four\n", TEXT_LINES, "line 2 is not in the encoding");
    ASSERT_REFUSED("\xff\xfex\0\n\0four\r\ny\0\n\0", TEXT_LINES, "line 2 is not in the encoding");
}

TEST(the_raw_forms_keep_local_names) {
    ASSERT_TEXT("K\xf6ln\r\n", TEXT_RAW_LINES, "K\xf6ln\n");
    ASSERT_TEXT("K\xf6ln\r\n\0", TEXT_RAW, "K\xf6ln\r\n");
    ASSERT_REFUSED("x\0y\0", TEXT_RAW_LINES, "line 1 has a zero byte");
}

TEST(the_size_is_limited) {
    struct text t;
    (void)state;
    assert_int_equal(text_load("/dev/zero", 100, &t), EFBIG);
    assert_null(t.bytes);
}
