/* The pure parts of cli/tree besides the planner: patterns, escaped names, stored metadata and hard links. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/meta_args.h"
#include "crypto/count_of.h"
#include "node/base/name_escape.h"
#include "cli/tree/plan/filter.h"
#include "cli/tree/list/filter_file.h"
#include "cli/tree/plan/hard_links.h"
#include "node/wire/name.h"
#include "tests/unit/test.h"

TEST(patterns_follow_gitignore) {
    static const struct {
        const char *pattern, *path;
        bool is_directory, excluded;
    } cases[] = {{"*.o", "a/b/c.o", false, true},
                 {"build", "a/build/c", false, true},
                 {"build", "builder/c", false, false},
                 {"/build", "a/build", true, false},
                 {"./build", "build/c", false, true},
                 {"src/*/tmp", "src/x/y/tmp", false, false},
                 {"src/*/tmp", "src/x/tmp/a", false, true},
                 {"cache/", "a/cache", false, false},
                 {"cache/", "a/cache", true, true},
                 {"cache/", "cache/a", false, true},
                 {"**/*.env", ".env", false, true},
                 {"**/*.env", "a/b/c.env", false, true},
                 {"a/**/z", "a/z", false, true},
                 {"a/**/z", "a/b/c/z", false, true},
                 {"a/**", "a", true, false},
                 {"a/**", "a/b/c", false, true},
                 {"*", "", true, false}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct filter f = {0};
        assert_int_equal(filter_add(&f, FILTER_EXCLUDE, cases[i].pattern, NULL), 0);
        if ((filter_judge(&f, cases[i].path, cases[i].is_directory) == FILTER_EXCLUDED) != cases[i].excluded) {
            fail_msg("pattern %s, path %s", cases[i].pattern, cases[i].path);
        }
        filter_release(&f);
    }
}

TEST(an_earlier_include_reaches_into_an_excluded_directory) {
    struct filter f = {0};
    (void)state;
    assert_int_equal(filter_add(&f, FILTER_INCLUDE, "build/keep.o", NULL), 0);
    assert_int_equal(filter_add(&f, FILTER_EXCLUDE, "build", NULL), 0);
    assert_int_equal(filter_judge(&f, "build/keep.o", false), FILTER_TAKEN);
    assert_int_equal(filter_judge(&f, "build/other.o", false), FILTER_EXCLUDED);
    assert_true(filter_descends(&f, "build"));
    assert_false(filter_descends(&f, "src/build"));
    filter_release(&f);
}

TEST(in_a_pattern_file_the_last_line_wins) {
    static const char file[] = "ignore";
    struct filter f = {0};
    (void)state;
    assert_int_equal(filter_add(&f, FILTER_EXCLUDE, "*", file), 0);
    assert_int_equal(filter_add(&f, FILTER_INCLUDE, "*/", file), 0);
    assert_int_equal(filter_add(&f, FILTER_INCLUDE, "*.jpg", file), 0);
    assert_int_equal(filter_add(&f, FILTER_EXCLUDE, "/tmp", file), 0);
    assert_int_equal(filter_judge(&f, "a/b.jpg", false), FILTER_TAKEN);
    assert_int_equal(filter_judge(&f, "a/b.txt", false), FILTER_EXCLUDED);
    assert_int_equal(filter_judge(&f, "tmp/b.jpg", false), FILTER_EXCLUDED);
    assert_null(filter_unreachable_include(&f));
    filter_release(&f);
}

TEST(filter_files_follow_gitignore_or_rsync) {
    static const struct {
        const char *text, *excluded, *taken;
    } cases[] = {{"a/b", "a/b", "x/a/b"},
                 {"- a/b", "x/a/b", "a/c"},
                 {"- /a", "a", "x/a"},
                 {"+ keep.o\n- *.o", "a.o", "keep.o"},
                 {"- *.o\n+ keep.o", "keep.o", "a.c"},
                 {"- *.o\n!keep.o", "a.o", "keep.o"},
                 {"+ */\n+ *.jpg\n- *", "a/b.txt", "a/b.jpg"},
                 {"+ /a/***\n- *", "b/c", "a/b/c"},
                 {"- /a**z", "a/b/z", "a/b/y"},
                 {"- /a/**.log", "a/b.log", "b/a/b.log"},
                 {"*.{a,b}{1,2}", "x.b1", "x.c1"},
                 {"- a", "- a", "-"},
                 {"+ a", "+ a", "a"},
                 {"Track #1.mp3", "Track #1.mp3", "Track"},
                 {"C # notes", "C # notes", "notes"},
                 {"\"a # b\" # c", "a # b", "a"},
                 {"a\\ ", "a ", "a/b"},
                 {"a\\*", "a*", "a/b"},
                 {"\\#a", "#a", "a"},
                 {"K?ln", "Ko\u0308ln", "Koeln"},
                 {"[\u00e4\u00f6]", "\u00f6", "\u00fc"},
                 {"K\xf6ln/\u00e9", "K\xf6ln/e\u0301", "K\xf6ln/e"}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct filter f = {0};
        struct filter_file_error error;
        char text[64];
        (void)snprintf(text, sizeof(text), "%s", cases[i].text);
        if (!filter_file_add(&f, "file", text, &error) ||
            filter_judge(&f, cases[i].excluded, false) != FILTER_EXCLUDED ||
            filter_judge(&f, cases[i].taken, false) != FILTER_TAKEN) {
            fail_msg("misread: %s", cases[i].text);
        }
        filter_release(&f);
    }
}

TEST(every_name_escapes_to_a_valid_key_and_back) {
    static const char *const starts[] = {"b/", "b/\xee", "b/\xee\xbf", "b/\xed", "b/\xf4\x90"};
    char path[16], stored[64];
    struct name parsed;
    (void)state;
    for (size_t i = 0; i < COUNT_OF(starts); i++) {
        for (unsigned pair = 0x100; pair <= UINT16_MAX; pair++) {
            (void)snprintf(path, sizeof(path), "%s%c%c", starts[i], (char)(pair >> 8), (char)pair);
            assert_true(name_escape(path, stored, sizeof(stored)));
            assert_int_equal(name_parse(stored, strlen(stored), &parsed), 0);
            assert_true(name_has_escapes(stored) || strcmp(stored, path) == 0);
            name_unescape(stored);
            assert_string_equal(stored, path);
        }
    }
}

TEST(unescaping_makes_no_slash_dot_or_nul) {
    static const char forged[] = "\xee\xbc\xae\xee\xbc\xae\xee\xbc\xaf\xee\xbc\x80";
    char name[sizeof(forged)];
    (void)state;
    memcpy(name, forged, sizeof(forged));
    name_unescape(name);
    assert_string_equal(name, forged);
}

TEST(a_record_is_hidden_from_the_pairs_and_useless_when_cut) {
    static const uint8_t pairs[] = {0x82, 0x61, 'k', 0x61, 'v'};
    uint8_t xattrs[] = "user.a\0\0\1x";
    const struct metadata_policy trusting = {.owners = true, .xattrs = true, .setuid = true};
    struct file_metadata read, m = {.mode = S_IFREG | 06755, .flags = METADATA_OWNER, .uid = 7, .gid = 8};
    struct shoal_attributes a;
    struct buf space;
    struct cbor_reader reader;
    size_t size;
    (void)state;
    m.xattrs = xattrs;
    m.xattrs_size = sizeof(xattrs) - 1;
    buf_init(&space, SHOAL_ATTRIBUTES_MAX);
    assert_int_equal(
        metadata_encode(&m, &(struct shoal_attributes){.user = pairs, .user_size = sizeof(pairs)}, &space, &a), 0);
    cbor_reader_init(&reader, a.user, a.user_size);
    assert_int_equal(cbor_get_array(&reader, 2), 2);
    assert_non_null(cbor_get_text(&reader, SHOAL_ATTRIBUTES_MAX, &size));
    assert_non_null(cbor_get_text(&reader, SHOAL_ATTRIBUTES_MAX, &size));
    assert_int_equal(reader.error, 0);
    metadata_decode(&a, &read);
    assert_true(read.uid == 7 && read.gid == 8 && metadata_has_xattr(&read, "user.a"));
    metadata_release(&read);
    while (a.user_size-- > 0) {
        metadata_decode(&a, &read);
        (void)metadata_restrict(&read, false, &trusting);
        assert_int_equal(read.mode, S_IFREG | 0755);
        assert_false(read.flags & METADATA_OWNER);
        metadata_release(&read);
    }
    buf_release(&space);
}

TEST(a_file_that_claims_to_be_a_directory_gets_no_setuid) {
    struct file_metadata m = {.mode = S_IFDIR | 04755, .flags = METADATA_OWNER};
    (void)state;
    assert_true(metadata_restrict(&m, false, &(const struct metadata_policy){.owners = true}));
    assert_int_equal(m.mode, S_IFREG | 0755);
}

TEST(a_forged_record_links_to_no_file_of_another_owner) {
    static const char *const paths[] = {"a", "b", "c"};
    struct tree_entries l = {0};
    struct tree_entry *e[3];
    (void)state;
    for (int i = 0; i < 3; i++) {
        e[i] = entries_add(&l, paths[i], false);
        e[i]->plan.taken = true;
        e[i]->metadata = (struct file_metadata){.flags = METADATA_LINKED, .link.depth = UINT32_MAX, .uid = i == 1};
    }
    entries_finish(&l);
    hard_links_resolve(&l);
    assert_null(e[1]->link_target);
    assert_ptr_equal(e[2]->link_target, e[0]);
    entries_release(&l);
}
