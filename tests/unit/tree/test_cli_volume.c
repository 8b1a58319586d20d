/* The rules of file systems with limits, and the local names that follow from them. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/tree/plan/local_names.h"
#include "crypto/count_of.h"
#include "node/base/time_units.h"
#include "tests/unit/test.h"

static const struct volume ext4 = {0};
static const struct volume windows = {.limits = VOLUME_IGNORES_CASE | VOLUME_FORBIDS_NAMES};
static const struct volume apfs = {.limits = VOLUME_MERGES_NAMES | VOLUME_ONLY_UTF8};

static bool is_one_file(const struct volume *v, const char *a, const char *b) {
    char *left = volume_name_key(v, a), *right = volume_name_key(v, b);
    const bool is_equal = strcmp(left, right) == 0;
    free(left);
    free(right);
    return is_equal;
}

TEST(names_collide_as_on_the_file_system) {
    static const struct {
        const char *a, *b;
        bool on_windows, on_apfs;
    } cases[] = {
        {"IMG.JPG", "img.jpg", true, true}, {"\u00c9", "\u00e9", true, true},   {"\u03c3", "\u03c2", true, true},
        {"\u00e9", "e\u0301", false, true}, {"\u00c9", "e\u0301", false, true}, {"\u00df", "ss", false, true},
        {"A\xff", "a\xff", true, true},     {"\u00e9", "e", false, false},      {"\xfe", "\xff", false, false}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_false(is_one_file(&ext4, cases[i].a, cases[i].b));
        assert_int_equal(is_one_file(&windows, cases[i].a, cases[i].b), cases[i].on_windows);
        assert_int_equal(is_one_file(&apfs, cases[i].a, cases[i].b), cases[i].on_apfs);
    }
}

TEST(each_limit_forbids_only_its_own_names) {
    static const struct {
        const char *name;
        uint32_t limit;
    } cases[] = {{"q?", VOLUME_NO_PUNCTUATION},
                 {"..\\x", VOLUME_NO_BACKSLASH},
                 {"a:b", VOLUME_NO_PUNCTUATION},
                 {"a\tb", VOLUME_NO_CONTROLS},
                 {"caf\xe9", VOLUME_ONLY_UTF8},
                 {"\xc1\xa1", VOLUME_ONLY_UTF8},
                 {"dot.", VOLUME_NO_FINAL_DOT},
                 {"space ", VOLUME_NO_FINAL_DOT},
                 {"CON", VOLUME_NO_DEVICE_NAMES},
                 {"nul .tar.gz", VOLUME_NO_DEVICE_NAMES},
                 {"Lpt\u00b2.x", VOLUME_NO_DEVICE_NAMES},
                 {"console", 0},
                 {"com10", 0},
                 {".nul", 0}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char substitute[NAME_MAX + 1];
        assert_true(volume_allows_name(&(struct volume){.limits = ~cases[i].limit}, cases[i].name));
        assert_int_equal(volume_allows_name(&windows, cases[i].name), cases[i].limit == 0);
        volume_substitute(cases[i].name, 0, substitute);
        assert_true(volume_allows_name(&windows, substitute));
    }
}

TEST(a_long_name_is_cut_between_characters) {
    const struct volume ecryptfs = {.limits = VOLUME_ONLY_UTF8, .name_max = 143};
    char name[NAME_MAX + 1] = "", substitute[NAME_MAX + 1];
    for (size_t i = 0; i < NAME_MAX; i++) {
        name[i] = "\u20ac"[i % 3];
    }
    assert_false(volume_allows_name(&ecryptfs, name));
    volume_substitute(name, 0, substitute);
    assert_true(volume_allows_name(&ecryptfs, substitute));
}

/* The tag is the start of `printf 0/NAME | b2sum -l 256`. */
TEST(substitutes_never_change) {
    char substitute[NAME_MAX + 1];
    volume_substitute("q?.txt", 0, substitute);
    assert_string_equal(substitute, "q_.txt~f2b485cb");
}

TEST(times_are_compared_within_the_unit_and_the_range) {
    const struct volume fat = {.limits = VOLUME_NARROW_TIMES, .time_unit_ns = VOLUME_COARSEST_NS};
    const int64_t time_ns = (int64_t)1700000000 * NS_PER_SECOND;
    assert_true(volume_same_time(&fat, time_ns + VOLUME_COARSEST_NS - 1, time_ns));
    assert_false(volume_same_time(&fat, time_ns, time_ns + VOLUME_COARSEST_NS));
    assert_false(volume_same_time(&fat, INT64_MIN, INT64_MAX));
    assert_false(volume_same_time(&ext4, time_ns, time_ns + 1));
    assert_true(volume_holds_time(&fat, time_ns));
    assert_false(volume_holds_time(&fat, 1));
    assert_false(volume_holds_time(&fat, INT64_MAX));
    assert_true(volume_holds_time(&ext4, -time_ns));
}

TEST(a_program_without_its_owner_loses_its_set_id_bits) {
    const struct file_metadata program = {.mode = S_IFREG | 06755, .flags = METADATA_OWNER};
    assert_int_equal(volume_reduce(&(struct volume){.limits = VOLUME_NO_OWNERS}, &program).mode, S_IFREG | 0755);
    assert_int_equal(volume_reduce(&ext4, &program).mode, program.mode);
}

#define POOL_SIZE 6

static bool always(void *ctx, const struct local_name *name, const char *existing) {
    (void)ctx;
    (void)name;
    (void)existing;
    return true;
}

/* Names the members of the pool that the bits select, and leaves only their local names in the directory. */
static void restore(struct local_directory *directory, const char *const *pool, unsigned bits, bool must_stay) {
    struct local_name names[POOL_SIZE];
    struct tree_entries written = {0};
    size_t count = 0;
    for (size_t i = 0; i < POOL_SIZE; i++) {
        if (bits & (1u << i)) {
            names[count++] = (struct local_name){.stored = pool[i], .is_directory = i == 1, .is_written = true};
        }
    }
    local_names_assign(directory, names, count);
    for (size_t i = 0; i < count; i++) {
        assert_true(volume_allows_name(&windows, names[i].local));
        for (size_t other = 0; other < i; other++) {
            assert_false(is_one_file(&windows, names[i].local, written.all[other]->path));
        }
        if (entries_find(&directory->existing, names[i].stored, false)) {
            assert_int_equal(names[i].naming, NAMING_OWN);
        }
        if (must_stay) {
            assert_non_null(entries_find(&directory->existing, names[i].local, false));
            assert_int_not_equal(names[i].naming, NAMING_OLD_SPELLING);
        }
        (void)entries_add(&written, names[i].naming == NAMING_OLD_SPELLING ? names[i].stored : names[i].local, false);
        free(names[i].local);
    }
    entries_finish(&written);
    entries_release(&directory->existing);
    directory->existing = written;
}

TEST(after_any_change_names_are_distinct_and_stable) {
    char lookalike[NAME_MAX + 1];
    volume_substitute("ab", 0, lookalike);
    const char *const pool[POOL_SIZE] = {"AB", "Ab", "ab", lookalike, "q?", "Q*"};
    for (unsigned before = 0; before < 1u << POOL_SIZE; before++) {
        for (unsigned after = 0; after < 1u << POOL_SIZE; after++) {
            struct local_directory directory = {.volume = windows, .deletes_others = true};
            restore(&directory, pool, before, false);
            restore(&directory, pool, after, false);
            restore(&directory, pool, after, true);
            entries_release(&directory.existing);
        }
    }
}

/* Returns the naming of a stored "fw.bin" in a directory with these names. `rival` is also stored, or NULL. */
static enum entry_naming name_firmware(struct local_directory directory, const char *existing, bool has_substitute,
                                       const char *rival) {
    char substitute[NAME_MAX + 1];
    struct local_name names[] = {{.stored = "fw.bin", .is_written = true}, {.stored = rival}};
    volume_substitute("fw.bin", 0, substitute);
    directory.volume = windows;
    (void)entries_add(&directory.existing, existing, false);
    if (has_substitute) {
        (void)entries_add(&directory.existing, substitute, false);
    }
    entries_finish(&directory.existing);
    local_names_assign(&directory, names, rival ? 2 : 1);
    assert_string_equal(names[0].local, names[0].naming == NAMING_SUBSTITUTE ? substitute : existing);
    free(names[0].local);
    free(names[1].local);
    entries_release(&directory.existing);
    return names[0].naming;
}

TEST(another_spelling_is_replaced_unless_it_is_another_file) {
    const struct local_directory plain = {0}, deleting = {.deletes_others = true}, reserving = {.is_reserved = always};
    assert_int_equal(name_firmware(plain, "FW.BIN", false, NULL), NAMING_OLD_SPELLING);
    assert_int_equal(name_firmware(plain, "FW.BIN", false, "FW.BIN"), NAMING_SUBSTITUTE);
    assert_int_equal(name_firmware(deleting, "FW.BIN", false, "FW.BIN"), NAMING_SUBSTITUTE);
    assert_int_equal(name_firmware(reserving, "FW.BIN", false, NULL), NAMING_SUBSTITUTE);
    assert_int_equal(name_firmware(plain, "FW.BIN", true, NULL), NAMING_SUBSTITUTE);
    assert_int_equal(name_firmware(deleting, "FW.BIN", true, NULL), NAMING_OLD_SPELLING);
}

TEST(a_short_name_of_windows_gets_a_substitute) {
    static const char *const aliases[] = {"GIT~1", "quarte~1.doc", "QU3F2~10.C", "\u00c4\u00d6\u00dcABC~1"};
    static const char *const others[] = {"a~", "a.c~1", "a~1b", "quarter~1", "a~1.docx", "~12345678"};
    char substitute[NAME_MAX + 1];
    for (size_t i = 0; i < COUNT_OF(aliases); i++) {
        assert_false(volume_allows_name(&windows, aliases[i]));
        assert_true(volume_allows_name(&(const struct volume){0}, aliases[i]));
        volume_substitute(aliases[i], 0, substitute);
        assert_true(volume_allows_name(&windows, substitute));
    }
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        assert_true(volume_allows_name(&windows, others[i]));
    }
}
