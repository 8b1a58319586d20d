/* The second reading that a pattern has on Windows. */
#include <stdlib.h>

#include "cli/tree/plan/filter.h"
#include "crypto/errors.h"
#include "tests/unit/test.h"

static bool selects(const struct filter *shape, const char *pattern, const char *path) {
    struct filter f = *shape;
    assert_int_equal(filter_add(&f, FILTER_ONLY, pattern, NULL), 0);
    const bool is_taken = filter_judge(&f, path, false) == FILTER_TAKEN;
    filter_release(&f);
    return is_taken;
}

TEST(only_windows_ignores_case_and_takes_backslashes) {
    static const struct {
        const char *pattern, *path;
        bool on_windows, elsewhere;
    } rows[] = {
        {"*.jpg", "a/IMG_2.JPG", true, false},
        {"IMG_[0-9].jpg", "img_2.JPG", true, false},
        {"\u00c4RGER", "\u00e4rger/a", true, false},
        {"*.jpg", "a.png", false, false},
        {"tax\\2026", "Tax/2026/a", true, false},
        {"tax\\2026", "tax2026", false, true},
        {"tax\\2026", "old/tax/2026/a", false, false},
        {"tax\\\\2026", "tax/2026/a", true, false},
        {"tax\\\\2026", "tax\\2026", true, true},
        {"tax/2026\\q1", "tax/2026/q1", true, false},
        {".\\tax\\", "tax/a", true, false},
        {"tax\\", "tax", false, false},
        {"\\tax", "a/tax", false, true},
        {"tax\\*", "tax/a", true, false},
        {"**\\*.tmp", "a/b/c.TMP", true, false},
        {"*\\.env", "prod.env", true, true},
        {"\\[draft\\].txt", "[draft].txt", true, true},
        {"a\\b\\[draft\\].txt", "a/B[Draft].txt", true, false},
        {"'*.tmp'", "a.tmp", true, false},
        {"*.*", "Makefile", true, false},
        {"bad\xff*", "BAD\xff.txt", true, false},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const bool on_windows = selects(&(struct filter){.reads_as_windows = true}, rows[i].pattern, rows[i].path);
        const bool elsewhere = selects(&(struct filter){0}, rows[i].pattern, rows[i].path);
        if (on_windows != rows[i].on_windows || elsewhere != rows[i].elsewhere) {
            fail_msg("%s and %s: %d on Windows, %d elsewhere", rows[i].pattern, rows[i].path, on_windows, elsewhere);
        }
    }
}

TEST(a_path_outside_the_tree_is_refused) {
    static const char *const patterns[] = {"C:\\Users\\me\\tax", "c:/tax", "\\\\nas\\tax", "..\\tax"};
    struct filter f = {.reads_as_windows = true};
    for (size_t i = 0; i < COUNT_OF(patterns); i++) {
        assert_int_equal(filter_add(&f, FILTER_EXCLUDE, patterns[i], NULL), ERR_INVALID);
    }
    filter_release(&f);
}

TEST(a_walk_follows_the_second_reading_and_a_review_can_omit_it) {
    struct filter f = {.reads_as_windows = true};
    assert_int_equal(filter_add(&f, FILTER_ONLY, "tax\\2026", NULL), 0);
    assert_true(filter_descends(&f, "TAX"));
    assert_false(filter_descends(&f, "other"));
    struct filter plain = filter_without_windows(&f);
    assert_int_equal(filter_judge(&plain, "tax/2026/a", false), FILTER_UNSELECTED);
    assert_int_equal(filter_judge(&plain, "tax2026", false), FILTER_TAKEN);
    free(plain.rules);
    filter_release(&f);
}
