/* See stories.h. The oracle judges them like seeds. Where the moment of a fault matters, they try each call. */
#include "tests/sync/two_way/stories.h"

#include <stdio.h>
#include <string.h>

#include "node/base/time_units.h"

#define MACHINE 0
#define SIZE 8
#define POWER_SEEDS 4 /* A power cut undoes names only in some. */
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
    struct model_file file = {"", content, size, story.time_ns, 0600, MODEL_NO_OWNER, true};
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

static void expect_stored(const char *path) {
    world_list(FOLDER, &story.before);
    for (size_t i = 0; i < story.before.count; i++) {
        if (strcmp(story.before.files[i].path, path) == 0) {
            return;
        }
    }
    model_fail("the folder has lost %s", path);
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
    (void)world_run_story((struct run_plot){copy_and_roll_back, copy_swarm});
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
    (void)world_run_story((struct run_plot){kill_at_fault, edit_once});
    model_now_ns += NS_PER_SECOND;
    save(MACHINE, "a");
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
    at_each_call(power_fails_in_some_ways);
    edit_hides_before_a_download();
    edit_follows_a_download();
    edit_follows_a_put();
    renames_cross();
    file_returns_to_its_deleted_path();
    move_waits_for_its_name();
    conflict_name_is_stored();
    directory_is_unreadable();
}
