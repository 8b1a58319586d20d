/* The rules of a two-way sync that its seeds do not judge: holds, the order of a move, modes and names. Each file is
 * one letter; a capital one has the content of the small one. A digit is clutter. */
#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/sync/base_file.h"
#include "cli/sync/twoway/internal.h"
#include "cli/sync/twoway/status_internal.h"
#include "node/base/codec.h"
#include "tests/unit/test.h"

#define HOUR_MS 3600000

struct merge_case {
    struct sync_base base;
    struct tree_entries listings[SIDES];
    struct merge merge;
    struct loss_memory memory[SIDES];
    struct confirmations confirmed;
    struct key_set busy_sizes;
    uint64_t now_ms;
    uint32_t modes[SIDES];
    char failing; /* the file whose copy fails */
    char deleted[32];
};

static void list(struct merge_case *c, enum side side, const char *letters) {
    entries_release(&c->listings[side]);
    for (; *letters != '\0'; letters++) {
        char path[16];
        (void)snprintf(path, sizeof(path), isdigit(*letters) ? "._%c" : "%c", *letters);
        struct tree_entry *entry = entries_add(&c->listings[side], path, false);
        entry->metadata.mode = S_IFREG | c->modes[side];
        entry->size = entry->digest.bytes[0] = (uint8_t)tolower(*letters);
        entry->has_digest = true;
    }
    entries_finish(&c->listings[side]);
}

static void apply(struct merge_case *c, bool deletes) {
    size_t count = 0;
    for (struct merge_item *item = c->merge.items; item < c->merge.items + c->merge.count; item++) {
        if (!merge_is_due(item, deletes)) {
            continue;
        }
        item->state = item_entry(item)->path[0] == c->failing ? ITEM_FAILED : ITEM_APPLIED;
        if (step_deletes(item->step)) {
            c->deleted[count++] = item_entry(item)->path[0];
        }
    }
    c->deleted[count] = '\0';
    (void)merge_record(&c->merge, true);
}

static void list_both(struct merge_case *c, const char *local, const char *stored) {
    struct tree_scope scope;
    merge_release(&c->merge);
    list(c, SIDE_LOCAL, local);
    list(c, SIDE_STORED, stored);
    scope_init(&scope, NULL, 0);
    c->merge.confirmed = &c->confirmed;
    merge_begin(&c->merge, (struct tree_entries *[]){&c->listings[0], &c->listings[1]}, &scope, &(struct filter){0});
    scope_release(&scope);
}

/* Returns the deleted files. */
static const char *run(struct merge_case *c, const char *local, const char *stored) {
    list_both(c, local, stored);
    assert_false(merge_admit(&c->merge, (struct batch_limits){UINT64_MAX, UINT64_MAX}));
    merge_plan_files(&c->merge);
    apply(c, false);
    merge_judge(&c->merge, c->memory, &c->busy_sizes, c->now_ms);
    apply(c, true);
    return c->deleted;
}

static void begin(struct merge_case *c, const char *files) {
    *c = (struct merge_case){.now_ms = 1, .modes = {0644, 0644}};
    base_init(&c->base);
    c->merge = (struct merge){.base = &c->base, .options = {.holds = true, .max_delete = UINT64_MAX}};
    assert_string_equal(run(c, files, files), "");
}

static void end(struct merge_case *c) {
    merge_release(&c->merge);
    entries_release(&c->listings[SIDE_LOCAL]);
    entries_release(&c->listings[SIDE_STORED]);
    base_release(&c->base);
}

TEST(a_hold_lasts_while_the_files_return_and_spares_later_deletions) {
    struct merge_case c;
    begin(&c, "abcdefgh");
    assert_string_equal(run(&c, "abcdefgh", "abc"), "");
    c.now_ms += HOUR_MS;
    assert_string_equal(run(&c, "abcdefgh", "bcdefg"), "a");
    end(&c);
}

TEST(a_slow_loss_counts_as_one_but_temporary_files_do_not) {
    struct merge_case c;
    begin(&c, "abcdefgh");
    assert_string_equal(run(&c, "abcde", "abcdefgh"), "fgh");
    assert_string_equal(run(&c, "abc", "abcde"), "");
    end(&c);

    begin(&c, "ab");
    for (int i = 0; i < 10; i++) {
        assert_string_equal(run(&c, "abx", "ab"), "");
        assert_string_equal(run(&c, "ab", "abx"), "x");
    }
    end(&c);
}

TEST(the_rest_of_a_held_loss_is_held_until_it_pauses) {
    struct merge_case c;
    begin(&c, "abcdefghijklmnopqrstuvwxyz");
    assert_string_equal(run(&c, "abcdefghijkl", "abcdefghijklmnopqrstuvwxyz"), "");
    assert_string_equal(run(&c, "abcdefgh", "abcdefghijklmnopqrstuvwxyz"), "");
    accident_note_pause(&c.memory[SIDE_STORED], c.now_ms + HOUR_MS);
    assert_string_equal(run(&c, "abcdefg", "abcdefghijklmnopqrstuvwxyz"), "h");
    end(&c);
}

TEST(the_deletions_of_one_side_are_no_part_of_a_loss_on_the_other) {
    struct merge_case c;
    begin(&c, "abcdefghij");
    assert_string_equal(run(&c, "abcdefghi", "abcdefghij"), "j");
    assert_string_equal(run(&c, "abcdefghi", "abcde"), "fghi");
    assert_string_equal(run(&c, "abcd", "abcde"), "e");
    end(&c);
}

TEST(clutter_neither_prevents_nor_causes_a_hold) {
    struct merge_case c;
    begin(&c, "abcdef0123456789");
    assert_string_equal(run(&c, "abcde", "abcdef0123456789"), "..........f");
    end(&c);
    begin(&c, "abcdef0123456789");
    assert_string_equal(run(&c, "a0123456789", "abcdef0123456789"), "");
    end(&c);
}

TEST(other_content_in_place_of_all_files_is_a_loss_and_a_move_is_none) {
    struct merge_case c;
    begin(&c, "abcd");
    assert_string_equal(run(&c, "uvwxyz", "abcd"), "");
    end(&c);

    begin(&c, "abcd");
    c.merge.options.max_delete = 0;
    assert_string_equal(run(&c, "ABCD", "abcd"), "abcd");
    end(&c);
}

TEST(a_moved_file_stays_until_its_new_path_is_stored) {
    struct merge_case c;
    begin(&c, "abcd");
    c.failing = 'A';
    assert_string_equal(run(&c, "Abc", "abcd"), "d");
    c.failing = '\0';
    assert_string_equal(run(&c, "Abc", "abc"), "a");
    end(&c);
}

TEST(one_change_of_a_mode_travels_and_two_give_their_common_bits) {
    struct merge_case c;
    begin(&c, "a");
    c.modes[SIDE_LOCAL] = 0664;
    (void)run(&c, "a", "a");
    assert_int_equal(c.merge.items[1].step, STEP_PUT);
    assert_int_equal(c.merge.items[1].mode, 0664);
    c.modes[SIDE_LOCAL] = 0660;
    c.modes[SIDE_STORED] = 0644;
    (void)run(&c, "a", "a");
    assert_int_equal(c.merge.items[1].step, STEP_ADJUST);
    assert_int_equal(c.merge.items[1].mode, 0640);
    end(&c);
}

static void assert_name(const char *name, struct conflict_naming naming, const char *expected) {
    char out[NAME_MAX + 1];
    conflict_name(name, &naming, out);
    assert_string_equal(out, expected);
    assert_true(conflict_is_name(out));
}

TEST(a_conflict_name_keeps_its_extension_fits_and_never_nests) {
    const struct conflict_naming usual = {"anna's.local", {{0xab, 0xcd, 0xef, 0x01}}, 0, NAME_MAX};
    struct conflict_naming other = usual;
    assert_name("budget.csv", usual, "budget.conflict-anna-s-abcdef01.csv");
    assert_name(".profile", usual, ".profile.conflict-anna-s-abcdef01");
    assert_name("a.conflict-my-pc-12345678-2.csv", usual, "a.conflict-anna-s-abcdef01-3.csv");
    assert_false(conflict_is_name("a.conflict-notes.csv"));
    other.attempt = 1;
    assert_name("a", other, "a.conflict-anna-s-abcdef01-2");
    other = (struct conflict_naming){"", usual.digest, 0, 30};
    assert_name("ääää.txt", other, "ä.conflict-host-abcdef01.txt");
}

TEST(a_conflict_name_of_any_machine_shows_its_file_and_content) {
    const struct digest digest = {{0xab, 0xcd, 0xef, 0x01}};
    assert_true(conflict_is_name_for("a.conflict-ben-abcdef01.csv", "a.csv", &digest));
    assert_true(conflict_is_name_for("a.conflict-ben-abcdef01-2.csv", "a.conflict-anna-12345678.csv", &digest));
    assert_false(conflict_is_name_for("a.conflict-ben-abcdef01.csv", "a.conflict-anna-12345678.csv", &digest));
    assert_false(conflict_is_name_for("a.conflict-ben-12345678.csv", "a.csv", &digest));
    assert_false(conflict_is_name_for("a.conflict-ben-abcdef01.txt", "a.csv", &digest));
    assert_false(conflict_is_name_for("ab.conflict-ben-abcdef01.csv", "a.csv", &digest));
}

TEST(the_census_follows_each_change_of_the_rows) {
    enum { PATHS = 500 };
    struct agreed_row rows[PATHS] = {0}; /* of size 0 if it is absent */
    struct sync_base base;
    unsigned seed = 1;
    base_init(&base);
    for (int step = 0; step < 5000; step++) {
        const int i = rand_r(&seed) % PATHS;
        char name[16];
        (void)snprintf(name, sizeof(name), "%d", i);
        const struct row_path path = {name, false};
        const uint64_t old_content = census_content_key(&rows[i].digest);
        rows[i] = (struct agreed_row){.size = (uint64_t)rand_r(&seed) % 4, .is_held = rand_r(&seed) % 4 == 0};
        put_u64(rows[i].digest.bytes, (uint64_t)(rand_r(&seed) % 1000));
        if (rows[i].size > 0) {
            rows_put(&base, path, &rows[i]);
        } else {
            base_drop(&base, BASE_AGREED, rows_key(path));
        }

        uint64_t held = 0, files = 0, alike = 0;
        for (const struct agreed_row *row = rows; row < rows + PATHS; row++) {
            const bool is_counted = row->size > 0 && !row->is_held;
            held += row->size > 0 && row->is_held;
            files += is_counted;
            alike += is_counted && census_content_key(&row->digest) == old_content;
        }
        if (step >= 100) {
            assert_int_equal(census_count(&base).held, held);
            assert_int_equal(census_count(&base).files, files);
            assert_int_equal(census_count_content(&base, old_content), alike);
        }
    }
    base_release(&base);
}

/* Release 0.8.0 ignores a row that does not end with its path. */
TEST(a_bulk_lets_no_part_of_an_accident_through) {
    struct merge_case c;
    begin(&c, "abcdefg");
    for (const char *size = "abcd"; *size != '\0'; size++) {
        key_set_add(&c.busy_sizes, (uint64_t)*size);
    }
    assert_string_equal(run(&c, "g", "abcdefg"), "");
    assert_int_equal(census_count(&c.base).held, 0);
    key_set_clear(&c.busy_sizes);
    assert_string_equal(run(&c, "g", "abcdefg"), "");
    assert_int_equal(census_count(&c.base).held, 6);
    end(&c);
}

TEST(a_confirmation_ends_no_hold_of_stored_files) {
    struct merge_case c;
    begin(&c, "abcdef");
    assert_string_equal(run(&c, "f", "abcdef"), "");
    for (const struct merge_item *item = merge_first(&c.merge); item != merge_end(&c.merge); item++) {
        struct agreed_row row;
        assert_true(rows_get(&c.base, item->key, item_entry(item)->path, &row));
        key_set_add(&c.confirmed.keys, confirmed_key(item->key, &row));
    }
    confirmed_release(&c.merge);
    assert_int_equal(census_count(&c.base).held, 5);
    assert_string_equal(run(&c, "f", "abcdef"), "");
    key_set_clear(&c.confirmed.keys);
    end(&c);
}

TEST(a_torn_scan_causes_no_conflict) {
    struct merge_case c;
    struct tree_scope scope;
    begin(&c, "");
    merge_release(&c.merge);
    list(&c, SIDE_LOCAL, "d");
    entries_add(&c.listings[SIDE_LOCAL], "d", true)->metadata.mode = S_IFDIR | 0755;
    entries_finish(&c.listings[SIDE_LOCAL]);
    scope_init(&scope, NULL, 0);
    merge_begin(&c.merge, (struct tree_entries *[]){&c.listings[0], &c.listings[1]}, &scope, &(struct filter){0});
    scope_release(&scope);
    assert_false(merge_admit(&c.merge, (struct batch_limits){UINT64_MAX, UINT64_MAX}));
    merge_plan_files(&c.merge);
    merge_plan_directories(&c.merge);
    assert_int_equal(merge_first(&c.merge)->state, ITEM_STALE);
    end(&c);
}

/* A letter's file has as many bytes as its code. Returns the files that are not left to the background. */
static const char *admit_small(struct merge_case *c, const char *local, const char *stored,
                               struct batch_limits limits) {
    size_t count = 0;
    list_both(c, local, stored);
    (void)merge_admit_small(&c->merge, limits);
    for (const struct merge_item *item = merge_first(&c->merge); item != merge_end(&c->merge); item++) {
        if (item->state == ITEM_OPEN) {
            c->deleted[count++] = item_entry(item)->path[0];
        }
    }
    c->deleted[count] = '\0';
    return c->deleted;
}

TEST(a_bulk_takes_neither_smaller_files_nor_edits_along) {
    struct merge_case c;
    begin(&c, "");
    assert_string_equal(admit_small(&c, "+abc", "", (struct batch_limits){4, 1000}), "+abc");
    assert_string_equal(admit_small(&c, "+abc", "", (struct batch_limits){3, 1000}), "+");
    assert_string_equal(admit_small(&c, "+abc", "", (struct batch_limits){4, 200}), "+");
    assert_string_equal(admit_small(&c, "abcd", "cefg", (struct batch_limits){3, 1000}), "c");
    end(&c);
}

TEST(only_a_marked_row_has_a_byte_after_its_path) {
    const struct row_path path = {"file", false};
    struct sync_base base;
    struct agreed_row row;
    size_t size;
    base_init(&base);
    rows_put(&base, path, &(const struct agreed_row){.size = 7});
    const uint8_t *value = base_value(&base, BASE_AGREED, rows_key(path), &size);
    assert_memory_equal(value + size - 5, "file", 5);
    rows_mark(&base, rows_key(path), ROW_COPIED);
    rows_mark(&base, rows_key(path), ROW_UNSEEN);
    value = base_value(&base, BASE_AGREED, rows_key(path), &size);
    assert_memory_equal(value + size - 6, "file\0\2", 6);
    assert_true(rows_get(&base, rows_key(path), path.path, &row) && row.mark == ROW_COPIED && row.size == 7);
    base_release(&base);
}

TEST(a_base_of_format_1_keeps_the_keys_of_its_folder) {
    const uint64_t stamp = 0x4584dca9eb52e1bd;
    struct two_way sync = {0};
    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1/base", &sync.base));
    assert_false(home_has_refused_empty(&sync));
    assert_false(home_ignores_confirmation(&sync, stamp));
    base_release(&sync.base);

    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1-keys/base", &sync.base));
    assert_true(home_has_refused_empty(&sync));
    assert_true(home_ignores_confirmation(&sync, stamp));
    assert_false(home_ignores_confirmation(&sync, stamp + 1));
    base_release(&sync.base);
}

TEST(a_base_of_format_1_keeps_the_places_of_ignored_paths) {
    const uint64_t inode = 0x98829d, key = base_path_key("house/Private");
    struct sync_base base;
    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1-places/base", &base));
    assert_string_equal(base_text(&base, BASE_DIRECTORY_PATH, inode), "house");
    assert_string_equal(base_text(&base, BASE_IGNORED_PATH, key), "house/Private");
    assert_true(base_has(&base, BASE_RULE_NOTICE, 0) && base_has(&base, BASE_RULE_NOTICE, key));
    assert_true(base_has(&base, BASE_ALL_PRESENT, 0));
    base_release(&base);
}

TEST(a_base_of_format_1_keeps_its_identities) {
    const struct row_path file = {"letter", false};
    struct sync_base base;
    struct agreed_row row;
    size_t size = 0;
    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1-identities/base", &base));
    assert_true(rows_get(&base, rows_key(file), file.path, &row) && row.identity != 0);
    const uint8_t *gone = base_value(&base, BASE_IGNORED_ENTRY, base_path_key("Private"), &size);
    assert_int_equal(size, sizeof("Private") + sizeof(uint64_t));
    assert_string_equal((const char *)gone, "Private");
    base_release(&base);
}

TEST(a_base_of_format_1_keeps_the_mark_of_its_upgrade) {
    struct two_way sync = {0};
    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1-places/base", &sync.base));
    assert_false(notice_is_upgraded(&sync));
    base_release(&sync.base);

    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1-identities/base", &sync.base));
    assert_true(notice_is_upgraded(&sync));
    base_release(&sync.base);
}

TEST(a_row_of_an_earlier_release_gets_an_item_for_its_identity) {
    const struct row_path file = {"file", false};
    struct sync_base base;
    struct tree_entries both = {0};
    struct tree_entry *local = entries_add(&both, file.path, false), *stored = entries_add(&both, file.path, false);
    const struct merge merge = {.base = &base};
    struct agreed_row row = {
        .stamp = {stamp_of_entry(&merge.volume, local), stamp_of_stored(stamp_of_version(&stored->version))}};
    base_init(&base);
    rows_put(&base, file, &row);
    assert_false(merge_is_unchanged(&merge, local, stored));
    row.identity = 1;
    rows_put(&base, file, &row);
    assert_true(merge_is_unchanged(&merge, local, stored));
    entries_release(&both);
    base_release(&base);
}

TEST(a_base_of_format_1_keeps_its_rows) {
    const struct row_path file = {"file", false}, held = {"lost/1", false}, refused = {"refused", false};
    struct sync_base base;
    struct agreed_row row;
    struct intent_row intent;
    assert_true(base_file_read(AT_FDCWD, SOURCE_TOP "/tests/compat/sync-base-1/base", &base));
    assert_string_equal(base_text(&base, BASE_FOLDER, 0), "docs/family/");
    assert_int_equal(base_count(&base, BASE_AGREED), 7);
    assert_true(rows_get(&base, rows_key(file), file.path, &row));
    assert_true(row.mode == 0640 && row.size == 7 && row.time_ns[SIDE_STORED] == 1700000000000000000 && !row.is_held);
    assert_true(rows_get(&base, rows_key((struct row_path){"link", false}), "link", &row) && row.is_link);
    assert_true(rows_get(&base, rows_key((struct row_path){"lost", true}), "lost", &row) && row.mode == 0755);
    assert_true(rows_get(&base, rows_key(held), held.path, &row) && row.is_held);
    assert_true(rows_get_intent(&base, rows_key(refused), refused.path, &intent));
    assert_true(intent.target == SIDE_STORED && !intent.deletes && intent.stamp == 0 && intent.result.size == 5000);
    base_release(&base);
}
