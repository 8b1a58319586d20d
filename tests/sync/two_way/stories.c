/* See stories.h. The oracle judges them like seeds. Where the moment of a fault matters, they try each call. */
#include "tests/sync/two_way/stories.h"

#include <stdio.h>
#include <string.h>

#include "cli/tree/plan/entries.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"

#define MACHINE 0
#define OTHER_MACHINE 1
#define SIZE 8
#define NOTE_SIZE 512
#define BLOCK_BYTES 512
#define POWER_SEEDS 4 /* A power cut undoes names only in some. */
#define PHOTOS 12     /* more than any limit and trash of a seed */
#define RESERVE_MIN 8192
#define DAY_NS (86400 * NS_PER_SECOND)
#define QUIET ((struct run_plot){0})

static struct story {
    unsigned calls, copy_at, fault_at;
    bool has_edited;
    struct model_listing before;
    uint64_t time_ns; /* of the files that users save */
} story;

static void begin(const char *name, uint64_t seed, size_t sole_writer, bool is_exfat) {
    world_begin_story(seed, sole_writer, is_exfat);
    model_log("story: %s", name);
    story.calls = story.copy_at = 0;
    story.has_edited = false;
    story.time_ns = model_now_ns - 10 * NS_PER_SECOND;
}

static const struct model_side *user_of(size_t side) {
    world_list(side, &story.before);
    return side == FOLDER ? &folder_side : &disk_side;
}

static void save_as(size_t side, const char *path, uint64_t content, uint64_t size) {
    struct model_file file = {.content = content,
                              .size = size,
                              .mtime_ns = story.time_ns,
                              .mode = 0600,
                              .owner = MODEL_NO_OWNER,
                              .is_durable = true};
    (void)snprintf(file.path, sizeof(file.path), "%s", path);
    model_log("a user of %zu saves %s", side, path);
    user_of(side)->save(&file, true);
    oracle_user_changed(side, &story.before);
}

static void save(size_t side, const char *path) {
    save_as(side, path, oracle_new_content(), SIZE);
}

static void remove_file(size_t side, const char *path) {
    user_of(side)->remove(path);
    oracle_user_changed(side, &story.before);
}

static bool has_file(size_t side, const char *path) {
    world_list(side, &story.before);
    for (size_t i = 0; i < story.before.count; i++) {
        if (strcmp(story.before.files[i].path, path) == 0) {
            return true;
        }
    }
    return false;
}

static size_t count_files(size_t side, const char *part) {
    size_t count = 0;
    world_list(side, &story.before);
    for (size_t i = 0; i < story.before.count; i++) {
        count += strstr(story.before.files[i].path, part) != NULL;
    }
    return count;
}

static void run_later(void) {
    model_now_ns += NS_PER_SECOND;
    (void)world_run_story(QUIET);
}

static void expect(bool holds, const char *otherwise) {
    if (!holds) {
        model_fail("%s", otherwise);
    }
}

static void expect_stored(const char *path) {
    if (!has_file(FOLDER, path)) {
        model_fail("the folder has lost %s", path);
    }
}

/* Both sides then have "a" and "d/b". */
static void share_files(size_t side) {
    save(side, "a");
    save(side, "d/b");
    model_now_ns += NS_PER_SECOND;
    (void)world_run_story(QUIET);
    model_now_ns += NS_PER_SECOND;
}

static bool has_met_fault(void) {
    return story.calls >= story.fault_at;
}

static bool kill_at_fault(void) {
    return ++story.calls != story.fault_at;
}

/* ---- rollbacks ---- */

static bool copy_and_roll_back(void) {
    if (++story.calls == story.copy_at) {
        folder_take_snapshot();
    }
    if (story.calls == story.fault_at) {
        model_log("the swarm is rolled back");
        world_list(FOLDER, &story.before);
        folder_roll_back(false);
        oracle_side_harmed(FOLDER, &story.before);
    }
    return true;
}

static void copy_swarm(void) {
    story.copy_at = story.copy_at ? story.copy_at : story.calls + 1;
}

static void rollback_undoes_a_put(void) {
    begin("a rollback undoes a put", 1, NO_WRITER, false);
    share_files(MACHINE);
    folder_take_snapshot();
    save(MACHINE, "c");
    (void)world_run_story((struct run_plot){.before_call = copy_and_roll_back, .before_steps = copy_swarm});
    if (!has_met_fault()) {
        folder_roll_back(false);
    }
    world_settle();
}

static void rollback_undoes_a_listed_file(void) {
    begin("a rollback undoes a listed file that the directory has too", 1, NO_WRITER, false);
    share_files(MACHINE);
    folder_take_snapshot();
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "a", content, SIZE);
    save_as(FOLDER, "a", content, SIZE);
    (void)world_run_story((struct run_plot){.before_call = copy_and_roll_back});
    world_settle();
}

/* ---- edits at the wrong moment ---- */

static void edit_once(void) {
    if (!story.has_edited) {
        story.has_edited = true;
        model_now_ns += NS_PER_SECOND;
        save(MACHINE, "a");
    }
}

static void edit_hides_before_a_download(void) {
    begin("an edit that keeps size and time precedes a download", 1, NO_WRITER, false);
    share_files(MACHINE);
    save(FOLDER, "a");
    (void)world_run_story((struct run_plot){.before_steps = edit_once});
    world_settle();
}

static void edit_precedes_a_killed_put(void) {
    begin("a sole writer edits before a put, and after its kill", 1, MACHINE, false);
    share_files(MACHINE);
    save(MACHINE, "a");
    (void)world_run_story((struct run_plot){.before_call = kill_at_fault, .before_steps = edit_once});
    model_now_ns += NS_PER_SECOND;
    save(MACHINE, "a");
    world_settle();
}

static bool save_more_at_fault(void) {
    if (++story.calls == story.fault_at) {
        model_now_ns += NS_PER_SECOND;
        save_as(MACHINE, "a", oracle_new_content(), 2 * SIZE);
    }
    return true;
}

static void longer_save_meets_a_put(void) {
    begin("a longer content is saved in place during a put", 1, MACHINE, false);
    share_files(MACHINE);
    save(MACHINE, "a");
    (void)world_run_story((struct run_plot){.before_call = save_more_at_fault});
    world_list(FOLDER, &story.before);
    for (size_t i = 0; i < story.before.count; i++) {
        const struct model_file *file = &story.before.files[i];
        expect(strcmp(file->path, "a") != 0 || file->content != 0, "a part of the new content is stored");
    }
    world_settle();
}

static bool nest_at_fault(void) {
    if (++story.calls == story.fault_at) {
        user_of(MACHINE)->rename("a", "a/c");
        oracle_user_changed(MACHINE, &story.before);
    }
    return true;
}

static void directory_replaces_a_scanned_file(void) {
    begin("an unchanged file moves into a directory of its name during a run", 1, MACHINE, false);
    share_files(MACHINE);
    run_later();
    (void)world_run_story((struct run_plot){.before_call = nest_at_fault});
    expect(!has_file(FOLDER, "a") || !has_file(FOLDER, "a/c"), "a file and a directory of the folder share a name");
    world_settle();
}

static void edit_follows_a_download(void) {
    begin("an edit on exFAT follows a download within one tick", 1, NO_WRITER, true);
    share_files(MACHINE);
    model_now_ns += 10 * NS_PER_SECOND;
    story.time_ns = model_now_ns;
    save(FOLDER, "a");
    (void)world_run_story(QUIET);
    save(MACHINE, "a");
    world_settle();
}

static void edit_follows_a_put(void) {
    begin("an edit on exFAT follows a put at once", 1, NO_WRITER, true);
    share_files(MACHINE);
    model_now_ns += 10 * NS_PER_SECOND;
    for (int i = 0; i < 2; i++) {
        story.time_ns = model_now_ns;
        save(MACHINE, "a");
        (void)world_run_story(QUIET);
    }
    world_settle();
}

/* ---- deletions ---- */

static void renames_cross(void) {
    begin("after opposite renames, each side has deleted the other's path", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "b", content, SIZE);
    save_as(MACHINE, "c", content, SIZE);
    share_files(MACHINE);
    disk_side.remove("c");
    folder_side.remove("b");
    if (world_run_story(QUIET) != 0) {
        model_fail("the run fails");
    }
    expect_stored("b");
    world_settle();
}

static void run_other_machine_once(void) {
    if (!story.has_edited) {
        story.has_edited = true;
        world_interrupt_story((struct run_plot){.machine = OTHER_MACHINE});
    }
}

static void removals_cross(void) {
    begin("after opposite renames, two machines list the folder before either removes a path", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "b", content, SIZE);
    save_as(MACHINE, "c", content, SIZE);
    share_files(MACHINE);
    (void)world_run_story((struct run_plot){.machine = OTHER_MACHINE});
    model_now_ns += NS_PER_SECOND;
    disk_side.rename("b", "c");
    world_select(MACHINE);
    disk_side.rename("c", "b");
    (void)world_run_story((struct run_plot){.before_call = kill_at_fault, .before_steps = run_other_machine_once});
    expect(has_met_fault() || has_file(FOLDER, "b"), "a run leaves the folder without the file");
    world_settle();
}

static void download_meets_a_rename(bool is_renamed) {
    begin("a file is renamed back or its copy deleted, and another takes its stored name", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "b", content, SIZE);
    save_as(MACHINE, "c", content, SIZE);
    share_files(MACHINE);
    if (is_renamed) {
        disk_side.rename("c", "b");
    } else {
        disk_side.remove("c");
    }
    save(FOLDER, "b");
    run_later();
    expect(has_file(FOLDER, "c") == is_renamed, "only a renamed file may return, and it must");
    world_settle();
}

static void power_fails_after_a_killed_deletion(uint64_t seed) {
    begin("the power fails after the run that follows a killed deletion", seed, FOLDER, false);
    share_files(FOLDER);
    remove_file(FOLDER, "a");
    (void)world_run_story((struct run_plot){.before_call = kill_at_fault});
    (void)world_run_story(QUIET);
    world_cut_power();
    world_settle();
}

static void file_returns_to_its_deleted_path(void) {
    begin("a file returns to a path that both sides have deleted", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "c", content, SIZE);
    share_files(MACHINE);
    remove_file(MACHINE, "c");
    remove_file(FOLDER, "c");
    (void)world_run_story(QUIET);
    save_as(MACHINE, "c", content, SIZE);
    world_settle();
    expect_stored("c");
}

static void move_waits_for_its_name(void) {
    begin("a file replaces a directory, and its put fails", 1, MACHINE, false);
    save(MACHINE, "c");
    share_files(MACHINE);
    user_of(MACHINE)->rename("a", "d");
    oracle_user_changed(MACHINE, &story.before);
    folder_is_full = true;
    (void)world_run_story(QUIET);
    expect_stored("a");
    world_settle();
}

/* Another machine may have renamed that file, and would then remove both. */
static void conflict_name_is_stored(void) {
    char name[MODEL_PATH_SIZE] = "", next[MODEL_PATH_SIZE + 2];
    begin("the folder has the name of a conflict already", 1, NO_WRITER, false);
    save(MACHINE, "a");
    save(FOLDER, "a");
    (void)world_run_story(QUIET);
    const struct model_side *user = user_of(MACHINE);
    for (const struct model_file *f = story.before.files; f < story.before.files + story.before.count; f++) {
        if (strstr(f->path, ".conflict-")) {
            memcpy(name, f->path, sizeof(name));
        }
    }
    user->rename(name, "a");
    oracle_user_changed(MACHINE, &story.before);
    save(FOLDER, "a");
    (void)world_run_story(QUIET);
    (void)snprintf(next, sizeof(next), "%s-2", name);
    expect_stored(next);
    world_settle();
}

static void ignore_b_once(void) {
    if (!story.has_edited) {
        story.has_edited = true;
        save_as(MACHINE, IGNORE_SHARED_PATH, oracle_new_content(), RULE_B * RULE_SIZE);
    }
}

static void rule_precedes_a_conflict_name(void) {
    begin("a user ignores a file after the run has planned its conflict name", 1, NO_WRITER, false);
    share_files(MACHINE);
    save(MACHINE, "b");
    save(FOLDER, "b");
    (void)world_run_story((struct run_plot){.before_steps = ignore_b_once});
    run_later();
    expect(count_files(MACHINE, ".conflict-") == 1, "the story has no conflict");
    expect(count_files(FOLDER, ".conflict-") == 0, "a conflict name uncovers an ignored file");
    world_settle();
    expect(count_files(FOLDER, ".conflict-") == 1, "the conflict copy stays private without any rule");
}

/* An empty file cannot have moved, so only this rule protects it. */
static void directory_is_unreadable(void) {
    begin("a directory is unreadable", 1, NO_WRITER, false);
    save_as(MACHINE, "d/c", 0, 0);
    share_files(MACHINE);
    disk_side.change_mode("d", 0);
    (void)world_run_story(QUIET);
    expect_stored("d/b");
    expect_stored("d/c");
}

/* ---- hidden paths ---- */

/* Without a hiding, an excluding run finds the swarm unreachable. */
static void hide_and_delete(enum disk_hiding hiding, const char *path) {
    const bool was_stored = has_file(FOLDER, path);
    disk_hide("d", hiding);
    folder_is_unreachable = hiding == HIDING_NONE;
    (void)world_run_story((struct run_plot){.excludes = hiding == HIDING_NONE});
    folder_is_unreachable = false;
    remove_file(MACHINE, path);
    world_settle();
    expect(has_file(MACHINE, path) == was_stored, "a file that was deleted unseen does not return");
}

static void hidden_file_is_deleted(enum disk_hiding hiding) {
    begin("a hidden file is deleted", 1, NO_WRITER, false);
    share_files(MACHINE);
    hide_and_delete(hiding, "d/b");
}

static void hiding_follows_a_killed_put(void) {
    begin("a file is hidden and deleted after a killed put", 1, NO_WRITER, false);
    share_files(MACHINE);
    save(MACHINE, "d/c");
    (void)world_run_story((struct run_plot){.before_call = kill_at_fault});
    hide_and_delete(HIDING_DENIED, "d/c");
}

/* ---- failures beside deletions ---- */

static void rename_file(size_t side, const char *from, const char *to) {
    user_of(side)->rename(from, to);
    oracle_user_changed(side, &story.before);
}

static void unreadable_file_delays_only_its_old_path(void) {
    begin("a file is unreadable, and others of its size are missing", 1, NO_WRITER, false);
    save(MACHINE, "kept");
    save(MACHINE, "renamed");
    story.time_ns += NS_PER_SECOND;
    share_files(MACHINE);
    rename_file(MACHINE, "renamed", "c");
    disk_hide("c", HIDING_DENIED);
    remove_file(MACHINE, "a");
    run_later();
    expect_stored("renamed");
    expect(!has_file(FOLDER, "a"), "an unreadable file delays the deletion of another one");

    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "d/e", content, SIZE);
    run_later();
    story.time_ns += NS_PER_SECOND;
    save_as(MACHINE, "e", content, SIZE);
    disk_hide("e", HIDING_DENIED);
    remove_file(MACHINE, "d/e");
    run_later();
    expect_stored("d/e");
    world_settle();
}

static void directory_delays_deletions(enum disk_hiding hiding, bool delays) {
    begin("a directory is unreadable, and a file elsewhere is missing", 1, NO_WRITER, false);
    share_files(MACHINE);
    disk_hide("d", hiding);
    remove_file(MACHINE, "a");
    run_later();
    expect(has_file(FOLDER, "a") == delays, "only a corrupt directory may delay a deletion, and it must");
    world_settle();
}

static void renamed_directory_is_denied(void) {
    begin("a directory is renamed, and loses its access", 1, NO_WRITER, false);
    share_files(MACHINE);
    rename_file(MACHINE, "d", "e");
    disk_hide("e", HIDING_DENIED);
    run_later();
    expect_stored("d/b");
    world_settle();
    expect(has_file(FOLDER, "e/b") && !has_file(FOLDER, "d/b"), "the rename does not arrive");
}

/* ---- copies of a directory ---- */

static void old_backup_returns(void) {
    begin("a directory is an old backup, with its base", 1, FOLDER, false);
    save(FOLDER, "c");
    save(FOLDER, "kept");
    share_files(FOLDER);
    save(FOLDER, "a");
    remove_file(FOLDER, "c");
    rename_file(FOLDER, "d/b", "b");
    disk_renew(MODEL_HOME);
    disk_side.remove("kept");
    world_settle(); /* A sole writer's files are the only ones. */
}

static void copy_has_lost_modes_and_times(void) {
    begin("the copying of a directory has changed a mode and a time", 1, NO_WRITER, false);
    share_files(MACHINE);
    disk_renew(MODEL_HOME);
    world_list(MACHINE, &story.before);
    for (struct model_file *f = story.before.files; f < story.before.files + story.before.count; f++) {
        if (is_of_user(f)) {
            f->mode = strcmp(f->path, "a") == 0 ? 0644 : f->mode;
            f->mtime_ns = model_now_ns;
            disk_side.save(f, false);
        }
    }
    run_later();
    world_list(FOLDER, &story.before);
    for (const struct model_file *f = story.before.files; f < story.before.files + story.before.count; f++) {
        expect(f->mode == 0600 && f->mtime_ns == story.time_ns, "a copy changes the mode or time of a stored file");
    }
    world_settle();
}

static void copy_has_an_older_file(void) {
    begin("a copy of a directory has an older file than its base", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "c", content, SIZE);
    share_files(MACHINE);
    story.time_ns += NS_PER_SECOND;
    save(MACHINE, "c");
    run_later();
    disk_renew(MODEL_HOME);
    save_as(MACHINE, "c", content, SIZE);
    run_later();
    expect(count_files(FOLDER, "c.conflict-") == 1, "an older file of a copy replaces the stored one");
}

static void copy_follows_a_rollback(void) {
    begin("the swarm is rolled back, and the directory copied", 1, NO_WRITER, false);
    share_files(MACHINE);
    folder_take_snapshot();
    save(MACHINE, "c");
    run_later();
    folder_roll_back(false);
    disk_renew(MODEL_HOME);
    world_settle();
}

/* The second time, the directory has the conflict copy already. */
static void conflict_repeats(void) {
    begin("a conflict has the content of an earlier one", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(MACHINE, "a", content, SIZE);
    save(FOLDER, "a");
    run_later();
    world_list(FOLDER, &story.before);
    struct model_file copy = story.before.files[strstr(story.before.files[0].path, ".conflict-") ? 0 : 1];
    disk_side.remove(copy.path);
    disk_side.remove(TWO_WAY_HOME);
    for (int i = 0; i < 2; i++) {
        model_now_ns += NS_PER_SECOND;
        save(FOLDER, "a");
        save_as(MACHINE, "a", content, SIZE);
        run_later();
        expect(count_files(FOLDER, ".conflict-") == 1, "one content has two conflict copies");
    }
    world_settle();
}

/* ---- unchanged files, which a whole pass omits ---- */

static void deletion_follows_a_doubt(void) {
    begin("a file is unchanged during a doubt, and deleted afterwards", 1, NO_WRITER, false);
    share_files(MACHINE);
    folder_change_swarm();
    run_later();
    remove_file(MACHINE, "a");
    run_later();
    expect(!has_file(FOLDER, "a"), "a doubt leaves an unchanged file without its row");
}

static void deletion_follows_a_hiding(void) {
    begin("a hidden file is seen again unchanged, and deleted afterwards", 1, NO_WRITER, false);
    share_files(MACHINE);
    (void)world_run_story((struct run_plot){.excludes = true});
    run_later();
    remove_file(MACHINE, "d/b");
    run_later();
    expect(!has_file(FOLDER, "d/b"), "an unchanged file keeps its mark");
}

/* The model's users would remove the file first. */
static void stored_directory_takes_a_name(void) {
    uint8_t bytes[SIZE];
    begin("a client stores a file below the name of an unchanged one", 1, NO_WRITER, false);
    share_files(MACHINE);
    model_fill(oracle_new_content(), bytes, SIZE);
    (void)shoal_finish(shoal_put_bytes(NULL, MODEL_FOLDER "a/b", bytes, SIZE, &(const struct shoal_change_options){0}));
    run_later();
    expect(has_file(MACHINE, "a/b"), "an unchanged file does not give way to a directory");
}

static void confirmation_outlives_a_full_folder(void) {
    begin("a file returns after its confirmed deletion, and the folder is full", 1, NO_WRITER, false);
    const uint64_t content = oracle_new_content();
    save_as(FOLDER, "a", content, SIZE);
    run_later();
    remove_file(FOLDER, "a");
    (void)world_run_story((struct run_plot){.allows_empty = true});
    save_as(FOLDER, "a", content, SIZE);
    folder_is_full = true;
    run_later();
    folder_is_full = false;
    run_later();
    remove_file(FOLDER, "a");
    run_later();
    expect(has_file(MACHINE, "a"), "the confirmation of an unchanged file covers a later loss");
}

/* ---- the trash ---- */

/* Returns the content. */
static uint64_t receive_version(const char *path, uint64_t size) {
    const uint64_t content = oracle_new_content();
    save_as(FOLDER, path, content, size);
    model_now_ns += NS_PER_SECOND;
    expect(world_run_story(QUIET) == 0, "a version does not arrive");
    return content;
}

static void trash_gets_many_versions(void) {
    enum { VERSIONS = 12, NEXT_DAY = 5 };
    uint64_t contents[VERSIONS + 1];
    begin("the trash gets many versions of one path, and one of another", 1, FOLDER, false);
    const uint64_t other = receive_version("b", SIZE);
    (void)receive_version("b", SIZE);
    for (size_t i = 0; i <= VERSIONS; i++) {
        model_now_ns += i == NEXT_DAY + 1 ? DAY_NS : 0;
        contents[i] = receive_version("a", MODEL_SIZE_MAX);
    }
    for (size_t i = 0; i < VERSIONS; i++) {
        const bool stays = i == 0 || i == NEXT_DAY || i >= VERSIONS - 3;
        expect(disk_count_trashed(contents[i]) == stays, "the trash keeps the wrong versions");
    }
    expect(disk_count_trashed(other) == 1, "the trash has lost the only version of a path");
}

static void trash_gets_small_versions(void) {
    enum { VERSIONS = 5 };
    begin("the trash gets small versions of one path", 1, FOLDER, false);
    for (size_t i = 0; i <= VERSIONS; i++) {
        (void)receive_version("a", SIZE);
    }
    expect(disk_count_trashed(0) == VERSIONS, "the trash thins versions that take little space");
}

static void only_moves_bypass_the_trash(void) {
    begin("a file moves, and duplicates are deleted", 1, FOLDER, false);
    const uint64_t content = receive_version("a", SIZE);
    rename_file(FOLDER, "a", "b");
    run_later();
    expect(disk_count_trashed(0) == 0, "a moved file is in the trash");

    save_as(FOLDER, "a", content, SIZE);
    run_later();
    remove_file(FOLDER, "b");
    run_later();
    expect(disk_count_trashed(0) == 0, "a file whose move has arrived in two passes is in the trash");

    story.time_ns += NS_PER_SECOND;
    save_as(FOLDER, "c", content, SIZE);
    remove_file(FOLDER, "a");
    run_later();
    expect(disk_count_trashed(content) == 1, "a duplicate with another time is not in the trash");

    save_as(FOLDER, "d", content, SIZE);
    run_later();
    model_now_ns += DAY_NS;
    remove_file(FOLDER, "c");
    run_later();
    expect(disk_count_trashed(content) == 2, "an old duplicate is not in the trash");
}

static void new_path_has_changed(void) {
    begin("a file moves, and its new path is edited unseen", 1, NO_WRITER, false);
    const uint64_t content = receive_version("a", SIZE);
    save_as(FOLDER, "d/b", content, SIZE);
    run_later();
    model_now_ns += NS_PER_SECOND;
    save(MACHINE, "d/b");
    disk_hide("d", HIDING_MOUNT);
    remove_file(FOLDER, "a");
    run_later();
    expect(disk_count_trashed(content) == 1, "the last local copy is not in the trash");
}

/* ---- full disks ---- */

static void versions_fill_the_disk(enum disk_limit limit) {
    enum { FILES = 8, ROUNDS = 4 };
    begin("old versions fill the disk", 1, FOLDER, false);
    for (int i = 0; i < FILES * ROUNDS; i++) {
        if (i == FILES) {
            disk_restrict(limit, 2 * PHOTO_SIZE);
        }
        (void)receive_version((const char[]){(char)('a' + i % FILES), '\0'}, PHOTO_SIZE);
    }
}

/* Without the file that holds the reserve back, the quota has no further space. */
static void file_can_never_fit(enum disk_limit limit) {
    begin("a file can never fit", 1, FOLDER, false);
    const uint64_t content = receive_version("a", SIZE);
    (void)receive_version("a", SIZE);
    disk_side.remove(TWO_WAY_HOME "/reserve");
    disk_restrict(limit, limit == LIMIT_QUOTA ? 4 * PHOTO_SIZE : PHOTO_SIZE);
    save_as(FOLDER, "film", oracle_new_content(), MODEL_SIZE_MAX);
    run_later();
    run_later();
    expect(!has_file(MACHINE, "film"), "the story has too much space");
    expect(disk_count_trashed(content) == 1, "a file that can never fit erases the trash");
}

static void renamed_file_needs_its_own_space(void) {
    begin("a file is renamed, and the disk cannot hold it twice", 1, FOLDER, false);
    (void)receive_version("a", MODEL_SIZE_MAX);
    disk_restrict(LIMIT_SIZE, PHOTO_SIZE);
    rename_file(FOLDER, "a", "b");
    run_later();
    expect(has_file(MACHINE, "b"), "the old path of a file keeps its new one from arriving");
}

static void renamed_file_meets_the_reserve(enum disk_limit limit, const char *path) {
    begin("a file is renamed on a disk that has less than its reserve, and another one wants its space", 1, FOLDER,
          false);
    (void)receive_version("a", MODEL_SIZE_MAX);
    disk_side.remove(TWO_WAY_HOME "/reserve");
    disk_restrict(limit, RESERVE_MIN / 2);
    rename_file(FOLDER, "a", path);
    save_as(FOLDER, "b", oracle_new_content(), PHOTO_SIZE / 2);
    run_later();
    expect(has_file(MACHINE, path), "a renamed file is under neither of its names");
    expect(!has_file(MACHINE, "b"), "a new file takes the reserve");
}

static void small_file_meets_the_reserve(void) {
    begin("a disk has less than its reserve, and a small file arrives", 1, FOLDER, false);
    (void)receive_version("a", SIZE);
    disk_restrict(LIMIT_SIZE, 2 * RESERVE_MIN);
    (void)receive_version("b", SIZE);
}

static void other_program_keeps_the_disk_full(void) {
    begin("another program takes each free byte, and files are saved", 1, MACHINE, false);
    share_files(MACHINE);
    for (char name[] = "e"; name[0] < 'm'; name[0]++) {
        save(MACHINE, name);
        disk_restrict(LIMIT_SIZE, 0);
        run_later();
        expect_stored(name);
    }
}

static void spare_meets_the_reserve(enum disk_limit limit) {
    begin("a disk has less than its reserve, and the base has no spare space", 1, FOLDER, false);
    (void)receive_version("a", SIZE);
    run_later();
    disk_side.remove(TWO_WAY_HOME "/spare");
    disk_side.remove(TWO_WAY_HOME "/reserve");
    save_as(MACHINE, TWO_WAY_HOME "/reserve", 0, 0);
    disk_restrict(limit, RESERVE_MIN);
    run_later();
    expect(disk_bytes_left() == RESERVE_MIN, "a run with nothing to do takes free space");
}

static void small_files_fill_the_disk(void) {
    begin("small files fill the disk, and one of them is edited", 1, FOLDER, false);
    (void)receive_version("z", NOTE_SIZE);
    disk_restrict(LIMIT_SIZE, PHOTO_SIZE);
    for (char name[] = "a"; name[0] < 'z'; name[0]++) {
        save_as(FOLDER, name, oracle_new_content(), NOTE_SIZE);
    }
    for (int i = 0; i < 8; i++) {
        run_later();
    }
    expect(!has_file(MACHINE, "y"), "the story has too much space");
    const uint64_t bytes_read = folder_bytes_read;
    save_as(FOLDER, "z", oracle_new_content(), NOTE_SIZE);
    run_later();
    expect(folder_bytes_read > bytes_read && !has_file(MACHINE, "y"), "an edit does not arrive");
}

static void save_photos(unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        char path[MODEL_PATH_SIZE];
        (void)snprintf(path, sizeof(path), "photos/%u", i);
        save_as(FOLDER, path, oracle_new_content(), PHOTO_SIZE);
    }
}

static uint64_t bytes_of_base(void) {
    world_list(MACHINE, &story.before);
    for (const struct model_file *f = story.before.files; f < story.before.files + story.before.count; f++) {
        if (strcmp(f->path, TWO_WAY_HOME "/base") == 0) {
            return (f->size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
        }
    }
    return 0;
}

void stories_overfill(void (*limit_disk)(void)) {
    folder_files = FILES_PLAIN; /* Each run may read a composed file to compare it, which would count as a download. */
    story.time_ns = model_now_ns;
    save(FOLDER, "kept");
    save_as(FOLDER, "film", oracle_new_content(), MODEL_SIZE_MAX);
    run_later();
    save(MACHINE, "before");
    limit_disk();
    const uint64_t free_bytes = disk_bytes_left(), base_bytes = bytes_of_base();
    save_photos(PHOTOS);
    run_later();
    expect(has_file(FOLDER, "before"), "a full disk keeps an edit from the folder");
    const size_t photos = count_files(MACHINE, "photos/");
    const uint64_t excused_bytes = photos == 0 ? saturating_sub(bytes_of_base(), base_bytes) : 0;
    expect(disk_bytes_left() + excused_bytes >= MIN(free_bytes / 2, RESERVE_MIN), "a run leaves no reserve");

    const uint64_t bytes_read = folder_bytes_read;
    run_later();
    const size_t new_photos = count_files(MACHINE, "photos/") - photos;
    expect(folder_bytes_read - bytes_read == new_photos * PHOTO_SIZE, "a file that does not fit is fetched again");
    remove_file(FOLDER, "film");
    run_later();
    expect(!has_file(MACHINE, "film"), "a full disk keeps a deletion from arriving");
    save(FOLDER, "zettel");
    run_later();
    expect(has_file(MACHINE, "zettel"), "photos that do not fit keep a small file from arriving");
    world_settle();
}

static void reserve_follows_a_larger_disk(void) {
    begin("a small disk is enlarged, and then meets a quota", 1, FOLDER, false);
    disk_restrict(LIMIT_SIZE, 8 * PHOTO_SIZE);
    share_files(FOLDER);
    disk_restrict(LIMIT_NONE, 0);
    run_later();
    disk_restrict(LIMIT_QUOTA, 0);
    save_photos(PHOTOS);
    run_later();
    save(FOLDER, "zettel");
    run_later();
    expect(has_file(MACHINE, "zettel"), "photos that do not fit keep a small file from arriving");
    world_settle();
}

static void at_each_call(void (*run)(void)) {
    story.fault_at = 0;
    do {
        story.fault_at++;
        run();
    } while (has_met_fault());
}

static void power_fails_in_some_ways(void) {
    for (uint64_t seed = 1; seed <= POWER_SEEDS; seed++) {
        power_fails_after_a_killed_deletion(seed);
    }
}

void stories_run(void) {
    at_each_call(rollback_undoes_a_put);
    at_each_call(rollback_undoes_a_listed_file);
    at_each_call(edit_precedes_a_killed_put);
    at_each_call(longer_save_meets_a_put);
    at_each_call(directory_replaces_a_scanned_file);
    at_each_call(power_fails_in_some_ways);
    edit_hides_before_a_download();
    edit_follows_a_download();
    edit_follows_a_put();
    renames_cross();
    at_each_call(removals_cross);
    download_meets_a_rename(true);
    download_meets_a_rename(false);
    file_returns_to_its_deleted_path();
    move_waits_for_its_name();
    conflict_name_is_stored();
    rule_precedes_a_conflict_name();
    directory_is_unreadable();
    for (enum disk_hiding hiding = HIDING_NONE; hiding <= HIDING_MOUNT; hiding++) {
        hidden_file_is_deleted(hiding);
    }
    at_each_call(hiding_follows_a_killed_put);
    unreadable_file_delays_only_its_old_path();
    directory_delays_deletions(HIDING_DENIED, false);
    directory_delays_deletions(HIDING_BROKEN, true);
    renamed_directory_is_denied();
    old_backup_returns();
    copy_has_lost_modes_and_times();
    copy_has_an_older_file();
    copy_follows_a_rollback();
    conflict_repeats();
    deletion_follows_a_doubt();
    deletion_follows_a_hiding();
    stored_directory_takes_a_name();
    confirmation_outlives_a_full_folder();
    trash_gets_many_versions();
    trash_gets_small_versions();
    only_moves_bypass_the_trash();
    new_path_has_changed();
    for (enum disk_limit limit = LIMIT_SIZE; limit <= LIMIT_LAZY_QUOTA; limit++) {
        versions_fill_the_disk(limit);
        file_can_never_fit(limit);
    }
    renamed_file_needs_its_own_space();
    renamed_file_meets_the_reserve(LIMIT_SIZE, "c");
    renamed_file_meets_the_reserve(LIMIT_SIZE, "d/c");
    renamed_file_meets_the_reserve(LIMIT_QUOTA, "c");
    small_file_meets_the_reserve();
    other_program_keeps_the_disk_full();
    spare_meets_the_reserve(LIMIT_SIZE);
    spare_meets_the_reserve(LIMIT_QUOTA);
    small_files_fill_the_disk();
    reserve_follows_a_larger_disk();
    downloads_run_stories();
}
