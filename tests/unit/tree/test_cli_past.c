/* The rules of a sync that tests/sync cannot reach: those of slow losses, other swarms and prefixes, and the files of
 * the base. Each file of a tree is one letter; a capital one has the content of the small one. A
 * digit is a thumbnail. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/bucket/losses.h"
#include "cli/sync/base_file.h"
#include "cli/tree/plan/only_copy.h"
#include "cli/tree/plan/past.h"
#include "node/base/time_units.h"
#include "node/system/system.h"
#include "tests/unit/scratch.h"

#define SWARM_ID "0707070707070707070707070707070707070707070707070707070707070707"
#define SWARM_KEY 0x0707070707070707u

struct sync_case {
    struct tree_past past;
    struct plan_options options;
    struct tree_entries source, target;
    struct filter filter;
    struct tree_plan plan;
    struct plan_input input;
    char deleted[32];
};

static void list(const char *letters, bool is_stored, struct tree_entries *out) {
    entries_release(out);
    for (; *letters != '\0'; letters++) {
        char path[16];
        (void)snprintf(path, sizeof(path), isdigit(*letters) ? "@eaDir/%c" : "%c", *letters);
        struct tree_entry *entry = entries_add(out, path, false);
        entry->metadata = (struct file_metadata){.mode = S_IFREG | 0644, .mtime_ns = (uint64_t)tolower(*letters)};
        entry->content = entry->metadata.mtime_ns;
        entry->has_digest = true;
        entry->name = is_stored ? strdup(entry->path) : NULL;
        entry->key = entry->name;
        entry->inode = entry->version.bytes[0] = 1;
    }
    entries_finish(out);
}

static void prepare(struct sync_case *c, const char *source, const char *target) {
    list(source, c->options.direction == PLAN_RESTORE, &c->source);
    list(target, c->options.direction == PLAN_STORE, &c->target);
    c->input = (struct plan_input){&c->source, &c->target, &c->filter, &c->options, &c->past, false};
}

static const char *deletions(struct sync_case *c) {
    size_t count = 0;
    for (size_t i = c->plan.count; i-- > 0;) {
        if (c->plan.actions[i].kind == ACTION_DELETE && !c->plan.actions[i].entry->run.is_spared) {
            c->deleted[count++] = c->plan.actions[i].entry->path[0];
        }
    }
    c->deleted[count] = '\0';
    return c->deleted;
}

static const char *decide(struct sync_case *c) {
    plan_free_actions(&c->plan);
    stamps_mark(&c->input);
    plan_make(&c->input, &c->plan);
    stamps_record(&c->input);
    pending_loss_record(&c->input);
    return deletions(c);
}

static const char *run(struct sync_case *c, const char *source, const char *target) {
    prepare(c, source, target);
    return decide(c);
}

static void begin(struct sync_case *c, enum plan_direction direction, bool holds) {
    *c =
        (struct sync_case){.past = {.is_mirror = true, .holds = holds, .has_stamps = true, .loss.time_ms = UINT64_MAX}};
    c->options =
        (struct plan_options){direction, .skip_unchanged = true, .delete_extra = true, .max_delete = PLAN_NO_LIMIT};
    base_init(&c->past.base);
}

static void end(struct sync_case *c) {
    plan_free_actions(&c->plan);
    entries_release(&c->source);
    entries_release(&c->target);
    base_release(&c->past.base);
    key_set_clear(&c->past.recent.arrived);
}

TEST(a_loss_in_parts_is_held_once_it_has_taken_most_files) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    assert_string_equal(run(&c, "abcdefghijklmnopqrst", "abcdefghijklmnopqrstuvwxyz"), "uvwxyz");
    assert_string_equal(run(&c, "abcdefghijklmn", "abcdefghijklmnopqrst"), "opqrst");
    assert_string_equal(run(&c, "abcdefghijkl", "abcdefghijklmn"), "");
    assert_string_equal(run(&c, "abcdefgh", "abcdefghijklmn"), "");
    end(&c);
}

static const char *run_once(struct sync_case *c, const char *source, const char *target) {
    end(c);
    begin(c, PLAN_STORE, true);
    c->past.is_mirror = false;
    return run(c, source, target);
}

TEST(a_single_run_holds_only_if_its_source_has_shrunk_by_half) {
    struct sync_case c = {0};
    assert_string_equal(run_once(&c, "abcde", "abcdefghi"), "fghi");
    assert_string_equal(run_once(&c, "abcd", "abcdefgh"), "");
    assert_string_equal(run_once(&c, "vwxyz", "abcdefgh"), "abcdefgh");
    assert_string_equal(run_once(&c, "wxyz", "abcdefgh"), "");
    assert_string_equal(run_once(&c, "abcd0123456789", "abcdefgh"), "");
    assert_string_equal(run_once(&c, "a", "abcd"), "bcd");
    assert_string_equal(run_once(&c, "z", "ab"), "");
    end(&c);
}

TEST(a_source_that_was_missing_is_held_if_it_returns_smaller) {
    struct sync_case c = {0};
    (void)run_once(&c, "abcdef", "abcdef");
    hold_everything(&c.past);
    assert_string_equal(run(&c, "uvwxyz", "abcdef"), "abcdef");
    assert_string_equal(run(&c, "", "uvwxyz"), "");
    assert_string_equal(run(&c, "uvwxy", "uvwxyz"), "");
    end(&c);
}

TEST(deletions_that_a_mistake_in_the_rules_has_delayed_are_no_loss) {
    struct sync_case c = {0};
    (void)run_once(&c, "abcdef", "abcdef");
    prepare(&c, "uvwxyz", "abcdef");
    for (size_t i = 1; i < c.target.count; i++) {
        c.target.all[i]->hints.is_doubted = true;
    }
    assert_string_equal(decide(&c), "");
    hold_record(&c.input);
    assert_string_equal(run(&c, "uvwxyz", "abcdefuvwxyz"), "abcdef");
    end(&c);
}

TEST(an_accepted_loss_needs_no_second_confirmation) {
    struct sync_case c = {0};
    (void)run_once(&c, "abcdef", "abcdef");
    pending_loss_follow(&c.past, 1);
    assert_string_equal(run(&c, "a", "abcdef"), "");
    assert_int_equal(c.plan.held_for_loss, 5);
    pending_loss_follow(&c.past, 0);
    assert_string_equal(run(&c, "a", "abcdef"), "bcdef");
    end(&c);
}

TEST(an_unreadable_record_of_loss_excuses_no_smaller_source) {
    struct sync_case c = {0};
    (void)run_once(&c, "abcdef", "abcdef");
    c.past.loss.is_unsure = true;
    assert_string_equal(run(&c, "a", "abcdef"), "");
    c.past.loss.is_unsure = false;
    assert_string_equal(run(&c, "a", "abcdef"), "");
    end(&c);
}

TEST(a_partial_pass_that_could_halve_the_tree_needs_the_whole_tree) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    (void)run(&c, "abcdefgh", "abcdefgh");
    prepare(&c, "", "abcd");
    assert_true(hold_needs_whole(&c.input, true));
    assert_string_equal(run(&c, "efgh", "abcdefgh"), "");
    end(&c);
}

/* The file "b" has been fetched, and is now missing in the source. */
static uint64_t count_only_copies(struct sync_case *c, uint64_t ctime_ns) {
    prepare(c, "a", "ab");
    entries_find(&c->target, "b", false)->ctime_ns = ctime_ns;
    plan_free_actions(&c->plan);
    plan_make(&c->input, &c->plan);
    assert_string_equal(deletions(c), "b");
    return only_copy_mark(&c->input, &c->plan);
}

static void fetch_at(struct sync_case *c, uint64_t ctime_ns) {
    prepare(c, "ab", "ab");
    entries_find(&c->target, "b", false)->ctime_ns = ctime_ns;
    (void)decide(c);
}

TEST(only_an_unedited_copy_needs_no_trash) {
    struct sync_case c;
    begin(&c, PLAN_RESTORE, false);
    assert_int_equal(count_only_copies(&c, NS_PER_SECOND), 1);
    fetch_at(&c, NS_PER_SECOND);
    assert_int_equal(count_only_copies(&c, NS_PER_SECOND), 0);
    assert_int_equal(count_only_copies(&c, 2 * NS_PER_SECOND), 1);
    fetch_at(&c, 'b'); /* An edit in the tick of the download has set both times. */
    assert_int_equal(count_only_copies(&c, 'b'), 1);
    end(&c);
}

TEST(the_trash_yields_to_a_full_disk) {
    assert_int_equal(only_copy_trash_days((struct trash_disk){100, 1000}), TRASH_DAYS);
    assert_int_equal(only_copy_trash_days((struct trash_disk){99, 1000}), TRASH_DAYS_MIN);
    assert_true(only_copy_fits((struct trash_disk){100, 1000}, 50));
    assert_false(only_copy_fits((struct trash_disk){100, 1000}, 51));
}

TEST(thumbnails_neither_prevent_nor_cause_a_hold) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    assert_string_equal(run(&c, "abcde", "abcdef0123456789"), "@@@@@@@@@@f");
    end(&c);
    begin(&c, PLAN_STORE, true);
    assert_string_equal(run(&c, "a0123456789", "abcdef0123456789"), "");
    end(&c);
}

TEST(thumbnails_in_a_first_copy_allow_no_further_deletions) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    (void)run(&c, "abcdef0123456789", "");
    for (size_t i = 0; i < c.source.count; i++) {
        c.source.all[i]->run.is_transferred = !c.source.all[i]->is_directory;
    }
    hold_record(&c.input);
    prepare(&c, "", "abcd");
    assert_true(hold_needs_whole(&c.input, true));
    end(&c);
}

TEST(a_partial_pass_that_could_complete_a_loss_needs_the_whole_tree) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    assert_string_equal(run(&c, "abcdefghij", "abcdefghij"), "");
    prepare(&c, "", "abc");
    assert_false(hold_needs_whole(&c.input, true));
    prepare(&c, "", "def");
    assert_true(hold_needs_whole(&c.input, true));
    assert_string_equal(run(&c, "ghij", "defghij"), "");
    end(&c);
}

TEST(a_hold_outlasts_an_unmounted_target_and_errors_on_either_side) {
    struct sync_case c;
    begin(&c, PLAN_RESTORE, true);
    assert_string_equal(run(&c, "a", "abcdef"), "");
    assert_string_equal(run(&c, "a", ""), "");
    prepare(&c, "a", "a");
    c.target.all[0]->state = ENTRY_UNREADABLE;
    assert_string_equal(decide(&c), "");
    assert_string_equal(run(&c, "abcde", "abcdef"), "");
    prepare(&c, "abcdef", "abcdef");
    entries_find(&c.source, "f", false)->state = ENTRY_UNREADABLE;
    (void)decide(&c);
    assert_string_equal(run(&c, "abcde", "abcdef"), "");
    end(&c);
}

TEST(a_source_that_is_being_restored_is_held) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    assert_string_equal(run(&c, "abcdefghij", "abcdefghij"), "");
    c.past.recent = (struct recent_passes){0};
    prepare(&c, "abcdef", "abcdefghij");
    for (size_t i = 1; i < c.source.count; i++) {
        c.source.all[i]->inode++;
    }
    assert_string_equal(decide(&c), "");
    end(&c);
}

TEST(a_snapshot_with_hard_links_hides_no_edit) {
    struct sync_case c;
    begin(&c, PLAN_STORE, false);
    (void)run(&c, "abc", "abc");
    prepare(&c, "abc", "abc");
    for (size_t i = 1; i < c.source.count; i++) {
        c.source.all[i]->link_count = 2;
        c.source.all[i]->ctime_ns++;
    }
    (void)decide(&c);
    for (size_t i = 1; i < c.source.count; i++) {
        assert_true(c.source.all[i]->hints.is_marked);
    }
    end(&c);
}

TEST(a_new_mirror_takes_no_source_for_restored) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    c.past.is_mirror = false;
    assert_string_equal(run(&c, "abcdefghij", "abcdefghij"), "");
    c.past.is_mirror = true;
    c.past.recent = (struct recent_passes){0};
    prepare(&c, "abcdef", "abcdefghij");
    for (size_t i = 1; i < c.source.count; i++) {
        c.source.all[i]->inode++;
    }
    assert_string_equal(decide(&c), "ghij");
    end(&c);
}

TEST(edits_that_an_older_mirror_has_copied_are_no_restore) {
    for (int is_copied = 0; is_copied <= 1; is_copied++) {
        struct sync_case c;
        begin(&c, PLAN_STORE, true);
        base_put(&c.past.base, BASE_COMPARED, true, &(const uint64_t){1000}, sizeof(uint64_t));
        prepare(&c, "abcdef", "abcdefghij");
        for (size_t i = 1; i < c.source.count; i++) {
            c.source.all[i]->ctime_ns = 2000000000;
            c.target.all[i]->stored_ms = is_copied ? 3000 : 500;
        }
        assert_string_equal(decide(&c), is_copied ? "ghij" : "");
        end(&c);
    }
}

TEST(the_files_of_a_missing_disk_are_held_although_its_mount_point_has_a_file) {
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    prepare(&c, "abc", "abc");
    (void)entries_add(&c.source, "disk/stray", false);
    entries_add(&c.target, "disk", true)->is_mount = true;
    (void)entries_add(&c.target, "disk/photo", false);
    entries_finish(&c.source);
    entries_finish(&c.target);
    assert_string_equal(decide(&c), "");
    end(&c);
}

TEST(a_name_outside_the_prefixes_stays) {
    struct sync_case c;
    begin(&c, PLAN_RESTORE, false);
    prepare(&c, "a", "abc");
    entries_find(&c.target, "b", false)->hints.is_unlisted = true;
    assert_string_equal(decide(&c), "c");
    end(&c);
}

TEST(only_a_listing_that_began_after_the_loss_clears_a_path) {
    struct sync_case c;
    begin(&c, PLAN_RESTORE, false);
    pending_loss_follow(&c.past, 3);
    assert_string_equal(run(&c, "abc", "abcd"), "");
    pending_loss_follow(&c.past, 3);
    assert_string_equal(run(&c, "ab", "abcd"), "");
    assert_string_equal(run(&c, "a", "abcd"), "b");
    pending_loss_follow(&c.past, 5);
    assert_string_equal(run(&c, "z", "acd"), "");
    pending_loss_follow(&c.past, 0);
    c.past.loss.is_unsure = true;
    assert_string_equal(run(&c, "z", "acd"), "");
    end(&c);
}

TEST(a_restored_swarm_replaces_no_file_although_its_dates_are_later) {
    for (int is_other = 0; is_other <= 1; is_other++) {
        struct sync_case c;
        begin(&c, PLAN_RESTORE, false);
        c.past.loss.is_unrecorded = is_other;
        pending_loss_follow(&c.past, is_other ? LOSSES_UNRECORDED : 3);
        prepare(&c, "a", "a");
        c.source.all[1]->stored_ms = c.source.all[1]->metadata.mtime_ns = 1000;
        (void)decide(&c);
        assert_int_equal(c.plan.outdated, is_other);
        end(&c);
    }
}

TEST(a_moved_file_stays_if_its_new_path_vanishes_or_does_not_fit) {
    for (int is_proven = 0; is_proven <= 1; is_proven++) {
        struct sync_case c;
        begin(&c, PLAN_STORE, false);
        prepare(&c, "Ac", "abc");
        c.source.all[1]->hints.may_have_moved = c.target.all[1]->hints.may_have_moved = !is_proven;
        c.source.all[1]->content *= (uint64_t)is_proven;
        assert_string_equal(decide(&c), "ab");
        if (is_proven) {
            c.source.all[1]->run.has_failed = true;
            assert_false(plan_make_room(&c.plan, &c.source, 1));
            c.source.all[1]->run.lacks_space = true;
            assert_true(plan_make_room(&c.plan, &c.source, 1));
            assert_string_equal(deletions(&c), "b");
            c.target.all[1]->run.is_spared = false;
        }
        c.source.all[1]->state = ENTRY_VANISHED;
        plan_spare_unreplaced(&c.plan);
        assert_string_equal(deletions(&c), "b");
        end(&c);
    }
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

static char top[SCRATCH_SIZE];

static int make_top(void **state) {
    (void)state;
    scratch_make(top);
    return 0;
}

static int remove_top(void **state) {
    (void)state;
    scratch_remove(top);
    return 0;
}

static const char *path_in(const char *name, char out[PATH_MAX]) {
    assert_true(snprintf(out, PATH_MAX, "%s/%s", top, name) < PATH_MAX);
    return out;
}

static void write_file(const char *name, const char *text) {
    char path[PATH_MAX];
    const struct sys_file file = {.bytes = text, .size = strlen(text), .mode = 0600, .no_sync = true};
    assert_true(sys_create_file(AT_FDCWD, path_in(name, path), &file));
}

TEST(processes_keep_each_others_rows_through_appends_and_rewrites, make_top, remove_top) {
    char file[PATH_MAX];
    const uint8_t value[40000] = {0};
    struct sync_base mirror, single;
    path_in("shared.base", file);
    base_file_load(file, &mirror);
    base_file_load(file, &single);
    base_put(&mirror, BASE_HELD, 1, "", 0);
    assert_true(base_file_save(file, &mirror));
    for (size_t i = 0; i < 4; i++) {
        base_put(&single, BASE_CURSOR, 0, value, sizeof(value) - i);
        assert_true(base_file_save(file, &single));
    }
    base_release(&single);
    base_file_load(file, &single);
    struct stat st;
    assert_true(base_has(&single, BASE_HELD, 1) && stat(file, &st) == 0 && st.st_size < 4 * (off_t)sizeof(value));
    base_release(&single);
    base_release(&mirror);
}

TEST(a_base_with_any_flipped_bit_or_any_cut_keeps_its_holds, make_top, remove_top) {
    char file[PATH_MAX];
    uint8_t bytes[512] = {0};
    struct sync_case c;
    begin(&c, PLAN_STORE, true);
    c.past.has_stamps = false;
    assert_string_equal(run(&c, "a", "abcdef"), "");
    assert_true(base_file_save(path_in("held.base", file), &c.past.base));
    end(&c);
    const size_t size = (size_t)sys_read_file(AT_FDCWD, file, 0, bytes, sizeof(bytes));
    assert_in_range(size, 1, sizeof(bytes) / 2);
    for (size_t at = 0; at < 2 * size; at++) {
        const struct sys_file harmed = {
            .bytes = bytes, .size = at < size ? size : at - size, .mode = 0600, .no_sync = true};
        bytes[at] ^= (uint8_t)(1 << at % 8);
        assert_true(sys_create_file(AT_FDCWD, file, &harmed));
        bytes[at] ^= (uint8_t)(1 << at % 8);
        begin(&c, PLAN_STORE, true);
        base_file_load(file, &c.past.base);
        assert_string_equal(run(&c, "abcde", "abcdef"), "");
        end(&c);
    }
}

TEST(the_halt_and_the_unreadable_hold_of_an_earlier_release_are_imported, make_top, remove_top) {
    char file[PATH_MAX], old[PATH_MAX];
    struct sync_base base;
    write_file(SWARM_ID, SWARM_ID "\n");
    write_file(SWARM_ID ".halt-" SWARM_ID, "");
    write_file(SWARM_ID ".hold", "cut");
    base_file_load(path_in(SWARM_ID BASE_SUFFIX, file), &base);
    base_import(file, true, &base);
    base_release(&base);
    assert_int_equal(access(path_in(SWARM_ID, old), F_OK), -1);
    base_file_load(file, &base);
    assert_true(base_has(&base, BASE_HALT, SWARM_KEY) && base_has(&base, BASE_HOLDS_ALL, 0));
    assert_true(base_get(&base, BASE_MIRRORED_SWARM, 0, &(struct shoal_digest){0}, sizeof(struct shoal_digest)));
    base_release(&base);
}

static void sync_into(const char *name, const char *directory) {
    char file[PATH_MAX];
    struct sync_base base;
    base_file_load(path_in(name, file), &base);
    assert_true(sys_make_directory(AT_FDCWD, directory, 0700));
    base_path_note_directory(file, directory, &base);
    if (strstr(name, "mirror")) {
        base_put(&base, BASE_MIRRORED_SWARM, 0, "", 0);
    }
    assert_true(base_file_save(file, &base));
    base_release(&base);
}

TEST(a_new_base_removes_those_of_deleted_directories_but_not_of_mirrors_or_missing_disks, make_top, remove_top) {
    char path[PATH_MAX];
    struct sync_base base;
    base_init(&base);
    base_put(&base, BASE_DIRECTORY, 0, path, strlen(path_in("usb/photos", path)) + 1);
    base_put(&base, BASE_DEVICE, 0, &(const uint64_t){UINT64_MAX}, sizeof(uint64_t));
    assert_true(base_file_save(path_in("usb.base", path), &base));
    base_release(&base);
    sync_into("shelf.base", path_in("shelf", path));
    assert_int_equal(rmdir(path), 0);
    base_file_load(path_in("shelf.base", path), &base);
    base_put(&base, BASE_DEVICE, 1, &(const uint64_t){1}, sizeof(uint64_t)); /* another disk with that device number */
    assert_true(base_file_save(path, &base));
    base_release(&base);
    sync_into("kept.base", top);
    sync_into("gone.base", path_in("gone", path));
    sync_into("mirror.base", path);
    assert_int_equal(rmdir(path), 0);
    sync_into("new.base", path_in("new", path));
    assert_int_equal(access(path_in("usb.base", path), F_OK), 0);
    assert_int_equal(access(path_in("shelf.base", path), F_OK), 0);
    assert_int_equal(access(path_in("mirror.base", path), F_OK), 0);
    assert_int_equal(access(path_in("kept.base", path), F_OK), 0);
    assert_int_equal(access(path_in("gone.base", path), F_OK), -1);
}
