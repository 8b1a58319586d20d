/* See stories.h. An episode begins with three new machines. Its seed draws their disks, its course, and the calls at
 * which a run is killed. */
#include <stdio.h>
#include <string.h>

#include "cli/sync/twoway/internal.h"
#include "crypto/count_of.h"
#include "node/base/time_units.h"
#include "tests/sync/two_way/stories.h"

#define SIZE 8
#define FEW 5
#define MANY 8
#define CALLS_MAX 700 /* about those of a run */
#define HOUR_NS (3600 * NS_PER_SECOND)
#define ANNA 0
#define BEN 1
#define SLEEPER 2

static struct episode {
    unsigned calls_left;
    uint64_t contents[MANY], time_ns;
    struct model_listing files;
    struct run_plot other;
} e;

/* ---- users ------------------------------------------------------------------------------------------------------- */

static const struct model_side *user_of(size_t side) {
    world_list(side, &e.files);
    if (side == FOLDER) {
        return &folder_side;
    }
    world_select(side);
    return &disk_side;
}

static void save_as(size_t side, const char *path, uint64_t content, uint64_t size) {
    struct model_file file = {.content = content,
                              .size = size,
                              .mtime_ns = e.time_ns,
                              .mode = 0600,
                              .owner = MODEL_NO_OWNER,
                              .is_durable = true};
    (void)snprintf(file.path, sizeof(file.path), "%s", path);
    model_log("a user of %zu saves %s", side, path);
    user_of(side)->save(&file, true);
    oracle_user_changed(side, &e.files);
}

static void save(size_t side, const char *path) {
    save_as(side, path, oracle_new_content(), SIZE);
}

static void remove_path(size_t side, const char *path) {
    model_log("a user of %zu removes %s", side, path);
    user_of(side)->remove(path);
    oracle_user_changed(side, &e.files);
}

static const char *numbered(const char *directory, size_t number) {
    static char paths[2][MODEL_PATH_SIZE];
    static size_t turn;
    char *path = paths[turn++ % COUNT_OF(paths)];
    (void)snprintf(path, MODEL_PATH_SIZE, "%s/%zu", directory, number);
    return path;
}

static void save_files(size_t side, const char *directory, size_t count) {
    for (size_t i = 0; i < count; i++) {
        e.contents[i] = oracle_new_content();
        save_as(side, numbered(directory, i), e.contents[i], SIZE);
    }
}

static void remove_files(size_t side, const char *directory, size_t count) {
    for (size_t i = 0; i < count; i++) {
        remove_path(side, numbered(directory, i));
    }
}

static size_t count_files(size_t side, const char *start) {
    size_t count = 0;
    world_list(side, &e.files);
    for (size_t i = 0; i < e.files.count; i++) {
        count += strncmp(e.files.files[i].path, start, strlen(start)) == 0;
    }
    return count;
}

static void expect_files(size_t side, const char *start, size_t count, const char *otherwise) {
    if (count_files(side, start) != count) {
        model_fail("%s: %zu has %zu files at %s, and not %zu", otherwise, side, count_files(side, start), start, count);
    }
}

/* ---- runs -------------------------------------------------------------------------------------------------------- */

static int run(size_t machine, bool allows_empty) {
    model_now_ns += 3 * NS_PER_SECOND;
    e.time_ns = model_now_ns;
    return world_run_story((struct run_plot){.machine = machine, .allows_empty = allows_empty});
}

static void expect_run(size_t machine, int exit_code, const char *otherwise) {
    if (run(machine, false) != exit_code) {
        model_fail("%s on %zu", otherwise, machine);
    }
}

static void run_all(void) {
    for (size_t i = 0; i < 2 * MODEL_DISKS; i++) {
        expect_run(i % MODEL_DISKS, CLI_DONE, "a quiet run fails");
    }
}

static bool kill_in_time(void) {
    return --e.calls_left > 0;
}

/* Returns whether the run was killed. */
static bool run_at_risk(size_t machine, bool allows_empty) {
    model_now_ns += 3 * NS_PER_SECOND;
    e.calls_left = 1 + (unsigned)model_draw(2 * CALLS_MAX);
    (void)world_run_story(
        (struct run_plot){.machine = machine, .allows_empty = allows_empty, .before_call = kill_in_time});
    return e.calls_left == 0;
}

static void begin(const char *name, size_t sole_writer) {
    world_begin_episode(sole_writer);
    model_log("episode: %s", name);
    e.time_ns = model_now_ns - 10 * NS_PER_SECOND;
}

/* ---- confirmations ----------------------------------------------------------------------------------------------- */

static void share_bulk(void) {
    save_files(ANNA, "few", FEW);
    save_files(ANNA, "many", MANY);
    run_all();
}

static void confirm_deletion(void) {
    remove_files(one_in(2) ? ANNA : FOLDER, "many", MANY);
    if (one_in(2)) {
        expect_run(ANNA, CLI_FAILED, "a large deletion is not held");
    }
    if (one_in(2)) {
        (void)run(BEN, false);
    }
    if (run_at_risk(ANNA, true)) {
        (void)run(ANNA, true);
    }
    expect_files(FOLDER, "many/", 0, "a confirmed deletion stays");
}

static void expect_deletion(size_t machine, size_t left) {
    (void)run_at_risk(machine, false);
    expect_run(machine, CLI_DONE, "a confirmed deletion is held again");
    expect_files(machine, "many/", left, "a confirmed deletion has not arrived");
}

static void confirmation_travels(void) {
    begin("a confirmation travels, and covers no edit", NO_WRITER);
    share_bulk();
    confirm_deletion();
    expect_deletion(BEN, 0);
    save(SLEEPER, "many/0");
    remove_path(FOLDER, "few/0");
    expect_deletion(SLEEPER, 1);
    expect_files(SLEEPER, "few/", FEW - 1, "a small deletion is held");
}

static void another_loss_stays_held(void) {
    begin("a confirmation covers no other files", NO_WRITER);
    share_bulk();
    confirm_deletion();
    remove_files(FOLDER, "few", FEW - 1);
    expect_run(SLEEPER, CLI_FAILED, "an unconfirmed loss is not held");
    expect_files(SLEEPER, "few/", FEW, "an unconfirmed loss arrives");
    expect_files(SLEEPER, "many/", 0, "a hold keeps a confirmed deletion back");
}

static void earlier_deletion_follows(void) {
    begin("a sleeper also sees the deletions before a confirmation", NO_WRITER);
    share_bulk();
    remove_files(ANNA, "few", FEW - model_draw(2));
    expect_run(ANNA, CLI_DONE, "a small deletion is held");
    confirm_deletion();
    expect_run(SLEEPER, CLI_DONE, "an earlier deletion is held");
}

static bool run_other_in_time(void) {
    if (e.calls_left > 0 && --e.calls_left == 0) {
        world_interrupt_story(e.other);
    }
    return true;
}

static void confirmation_meets_a_run(void) {
    begin("another machine runs beside a confirmation", NO_WRITER);
    share_bulk();
    save_as(FOLDER, CONFIRMED_PATH, e.contents[0], SIZE); /* A run reads only a record that it has listed. */
    remove_files(ANNA, "many", MANY);
    const bool is_inner = one_in(2);
    e.other = (struct run_plot){.machine = is_inner ? ANNA : BEN, .allows_empty = is_inner};
    e.calls_left = 1 + (unsigned)model_draw(CALLS_MAX / 4);
    (void)world_run_story((struct run_plot){
        .machine = is_inner ? BEN : ANNA, .allows_empty = !is_inner, .before_call = run_other_in_time});
    if (e.calls_left > 0 && is_inner) {
        (void)run(ANNA, true);
    }
    expect_deletion(SLEEPER, 0);
}

static void confirmations_meet_runs(void) {
    for (int i = 0; i < FEW; i++) {
        confirmation_meets_a_run();
    }
}

static void later_loss_stays_held(void) {
    begin("a confirmation covers no later loss of the same files", NO_WRITER);
    const uint64_t time_ns = e.time_ns;
    share_bulk();
    confirm_deletion();
    e.time_ns = time_ns;
    for (size_t i = 0; i < MANY; i++) {
        save_as(FOLDER, numbered("many", i), e.contents[i], SIZE);
    }
    run_all();
    remove_files(FOLDER, "many", MANY);
    expect_run(BEN, CLI_FAILED, "a later loss is not held");
    expect_files(BEN, "many/", MANY, "a later loss arrives");
}

static void standing_option_confirms_nothing(void) {
    begin("a script always allows any deletion", NO_WRITER);
    share_bulk();
    (void)run(ANNA, true);
    remove_files(ANNA, "many", MANY);
    (void)run(ANNA, true);
    expect_files(FOLDER, TWO_WAY_HOME, 0, "a script has confirmed a loss");
    expect_run(BEN, CLI_FAILED, "a script's deletion is not held");
}

static void confirmation_meets_a_full_folder(void) {
    begin("the folder is too full for a confirmation", NO_WRITER);
    const uint64_t time_ns = e.time_ns;
    const bool files_return = one_in(2);
    share_bulk();
    folder_is_full = true;
    confirm_deletion();
    e.time_ns = time_ns;
    for (size_t i = 0; files_return && i < MANY; i++) {
        save_as(FOLDER, numbered("many", i), e.contents[i], SIZE);
    }
    (void)run(ANNA, false);
    folder_is_full = false;
    if (!files_return) {
        (void)run_at_risk(ANNA, false);
        expect_run(ANNA, CLI_DONE, "a quiet run fails");
        expect_deletion(SLEEPER, 0);
        return;
    }
    expect_run(ANNA, CLI_DONE, "a quiet run fails");
    remove_files(FOLDER, "many", MANY);
    expect_run(SLEEPER, CLI_FAILED, "a late confirmation covers a later loss");
}

static void record_is_corrupt(void) {
    begin("the record of confirmations is corrupt", NO_WRITER);
    share_bulk();
    confirm_deletion();
    const uint64_t garbage = e.contents[0];
    save_as(FOLDER, CONFIRMED_PATH, garbage, SIZE * (1 + model_draw(4)));
    expect_run(SLEEPER, CLI_FAILED, "a corrupt record ends a hold");
    expect_files(SLEEPER, "many/", MANY, "a corrupt record deletes files");
    (void)run(SLEEPER, true);
    expect_deletion(BEN, 0);
}

/* ---- rules ------------------------------------------------------------------------------------------------------- */

static void save_rule(size_t side, const char *path, enum model_rule rule) {
    const uint64_t content = oracle_new_content();
    if (strcmp(path, IGNORE_OWN_PATH) == 0) {
        oracle_need_not_survive(content);
    }
    save_as(side, path, content, (uint64_t)rule * RULE_SIZE);
}

static void rules_precede_a_first_run(void) {
    begin("the shared rules apply to a first run", NO_WRITER);
    save_files(ANNA, "d", 2);
    expect_run(ANNA, CLI_DONE, "a quiet run fails");
    save_rule(ANNA, IGNORE_SHARED_PATH, RULE_D);
    expect_run(ANNA, CLI_DONE, "a new rule fails");
    save(BEN, "d/own");
    (void)run_at_risk(BEN, false);
    expect_run(BEN, CLI_DONE, "a first run fails");
    expect_files(BEN, "d/", 1, "an ignored file is fetched");
    expect_files(FOLDER, "d/", 2, "an ignored file is stored");
    expect_files(BEN, IGNORE_SHARED_PATH, 1, "the rules do not travel");
}

static void shared_rule_ends(void) {
    begin("a shared rule begins and ends", NO_WRITER);
    share_bulk();
    save_files(ANNA, "d", 2);
    run_all();
    save_rule(ANNA, IGNORE_SHARED_PATH, RULE_D);
    expect_run(ANNA, CLI_DONE, "a new rule fails");
    remove_files(BEN, "d", 2);
    (void)run_at_risk(BEN, false);
    expect_run(BEN, CLI_DONE, "a new rule fails");
    expect_files(FOLDER, "d/", 2, "an ignored file is removed");
    if (one_in(2)) {
        remove_path(FOLDER, IGNORE_SHARED_PATH);
    } else {
        save_rule(FOLDER, IGNORE_SHARED_PATH, RULE_B);
    }
    expect_run(BEN, CLI_DONE, "the end of a rule fails");
    expect_files(BEN, "d/", 2, "a file does not return with the end of its rule");
}

static void rules_conflict(void) {
    begin("a rule loses a conflict", NO_WRITER);
    save_rule(ANNA, IGNORE_SHARED_PATH, RULE_B);
    expect_run(ANNA, CLI_DONE, "a new rule fails");
    save_rule(BEN, IGNORE_SHARED_PATH, RULE_D);
    save_files(BEN, "d", 2);
    (void)run_at_risk(BEN, false);
    run_all();
    expect_files(FOLDER, "d/", 0, "an ignored file is stored");
}

static void foreign_rules_uncover(void) {
    const bool is_nested = one_in(2);
    const char *rules = is_nested ? "d/" IGNORE_SHARED_PATH : IGNORE_SHARED_PATH;
    begin("another member uncovers private files", NO_WRITER);
    share_bulk();
    save(ANNA, "d/g/b");
    run_all();
    save_rule(ANNA, rules, RULE_B);
    run_all();
    save(BEN, "d/b");
    save(BEN, "d/g/b");
    const uint64_t course = model_draw(4);
    if (course == 0) {
        remove_path(ANNA, rules);
    } else if (course == 1) {
        save_rule(ANNA, rules, RULE_JUNK);
    } else if (course == 2) {
        user_of(ANNA)->rename(rules, "many/" IGNORE_SHARED_PATH);
    } else {
        save_rule(FOLDER, rules, one_in(2) ? RULE_FOREIGN : RULE_MIXED);
        run_all();
        save(BEN, "d/c");
        run_all();
        expect_files(FOLDER, "d/c", 1, "a foreign mistake stops a machine");
        remove_path(FOLDER, rules);
    }
    expect_run(ANNA, CLI_DONE, "the end of a rule fails");
    if (run_at_risk(BEN, false) && one_in(2)) {
        world_cut_power();
    }
    run_all();
    expect_files(FOLDER, "d/b", 0, "a private file is stored");
    remove_path(BEN, IGNORE_OWN_PATH);
    expect_run(BEN, CLI_DONE, "a quiet run fails");
    expect_files(FOLDER, "d/b", count_files(BEN, "d/b"), "a user cannot share a private file");
}

static void remove_stored_rules(void) {
    if (e.calls_left > 0 && count_files(BEN, IGNORE_SHARED_PATH ".conflict-") > 0) {
        e.calls_left = 0;
        remove_path(FOLDER, IGNORE_SHARED_PATH);
    }
}

static void winning_rules_vanish(void) {
    begin("rules win a conflict, and vanish before they arrive", NO_WRITER);
    save_rule(FOLDER, IGNORE_SHARED_PATH, RULE_B);
    save_rule(BEN, IGNORE_SHARED_PATH, RULE_B);
    save(BEN, "b");
    e.calls_left = 1;
    (void)world_run_story((struct run_plot){.machine = BEN, .before_steps = remove_stored_rules});
    run_all();
    expect_files(FOLDER, "b", 0, "a private file is stored");
}

static void mistake_stays_here(void) {
    begin("a mistake stops only its own machine", NO_WRITER);
    share_bulk();
    save_rule(ANNA, IGNORE_SHARED_PATH, (enum model_rule)(RULE_ALL + model_draw(RULES - RULE_ALL)));
    save(ANNA, "d/b");
    expect_run(ANNA, CLI_FAILED, "a mistake is accepted");
    expect_run(BEN, CLI_DONE, "a mistake stops another machine");
    expect_files(FOLDER, "d/", 0, "a mistake stores everything");
}

static void mistake_precedes_a_first_run(void) {
    begin("a machine has never had usable rules", NO_WRITER);
    save_files(FOLDER, "many", MANY);
    save_rule(FOLDER, IGNORE_SHARED_PATH, one_in(2) ? RULE_FOREIGN : RULE_MIXED);
    save(BEN, "d/b");
    (void)run_at_risk(BEN, false);
    expect_run(BEN, CLI_FAILED, "a file that waits is not reported");
    expect_files(BEN, "many/", MANY, "a foreign mistake stops a machine");
    expect_files(FOLDER, "d/", 0, "a mistake stores everything");
}

static void parent_is_renamed(void) {
    begin("a user renames the parent of an ignored directory", NO_WRITER);
    share_bulk();
    save_rule(BEN, IGNORE_OWN_PATH, RULE_G);
    save_files(BEN, "d", model_draw(3));
    save(BEN, "d/g/b");
    run_all();
    user_of(BEN)->rename("d", "moved");
    (void)run_at_risk(BEN, false);
    run_all();
    expect_files(FOLDER, "moved/g/", 0, "a renamed parent uncovers a file");
}

/* No pass lists the sync's home, so it stands for a place outside the directory. Another disk keeps no inode. */
static void parent_leaves_and_returns(void) {
    begin("the parent of an ignored directory leaves, and returns under another name", NO_WRITER);
    share_bulk();
    save_rule(BEN, IGNORE_OWN_PATH, RULE_G);
    save_files(BEN, "d", model_draw(3));
    save(BEN, "d/g/b");
    run_all();
    user_of(BEN)->rename("d", TWO_WAY_HOME "/away");
    oracle_user_changed(BEN, &e.files);
    if (!world_is_exfat(BEN) && one_in(2)) {
        save(BEN, "d/g/successor");
    }
    run_all();
    if (one_in(2)) {
        save(ANNA, "d/restored");
        run_all();
    }
    if (one_in(2)) {
        user_of(BEN)->rename(TWO_WAY_HOME "/away", "moved");
    } else {
        remove_path(BEN, TWO_WAY_HOME "/away");
        save(BEN, "moved/g/b");
    }
    (void)run_at_risk(BEN, false);
    run_all();
    expect_files(BEN, "moved/g/", 1, "a private file is lost");
    expect_files(FOLDER, "moved/g/", 0, "a parent that returns uncovers a file");
}

static void files_move_out_of_sight(void) {
    begin("a user files shared files below an ignored directory", NO_WRITER);
    share_bulk();
    save_files(ANNA, "clips", 2);
    save_rule(BEN, IGNORE_OWN_PATH, RULE_D);
    run_all();
    user_of(BEN)->rename("clips", "d/clips");
    (void)run_at_risk(BEN, false);
    expect_run(BEN, CLI_FAILED, "a move to an ignored path is not held");
    expect_files(FOLDER, "clips/", 2, "a move to an ignored path deletes files");
}

static void share_beside_ignored_directory(void) {
    share_bulk();
    save_rule(BEN, IGNORE_OWN_PATH, RULE_D);
    save(BEN, "d/b");
    run_all();
    model_now_ns += 3 * NS_PER_SECOND;
    e.time_ns = model_now_ns;
}

static void edit_follows_a_hidden_move(void) {
    begin("a user moves a shared file to an ignored path, and edits it", NO_WRITER);
    share_beside_ignored_directory();
    const bool is_saved_anew = world_is_exfat(BEN) || one_in(2);
    const char *path = is_saved_anew ? "d/0" : "d/renamed";
    user_of(BEN)->rename("many/0", path);
    if (is_saved_anew) {
        remove_path(BEN, path);
    }
    save_as(BEN, path, oracle_new_content(), SIZE * (1 + model_draw(2)));
    (void)run_at_risk(BEN, false);
    expect_run(BEN, CLI_FAILED, "an edit hides a move to an ignored path");
    expect_files(FOLDER, "many/", MANY, "a move to an ignored path deletes a file");
}

/* Only a native disk shows that a file with the same size and time is another one. */
static void ignored_file_resembles_a_deleted_one(void) {
    begin("a user deletes a shared file that an ignored one resembles", NO_WRITER);
    const uint64_t time_ns = e.time_ns;
    share_beside_ignored_directory();
    const uint64_t course = model_draw(3);
    if (course == 0) {
        e.time_ns = world_is_exfat(BEN) || one_in(2) ? e.time_ns : time_ns;
        save_as(BEN, "d/0", e.contents[0], SIZE);
        remove_path(BEN, "many/0");
    } else if (course == 1) {
        save(BEN, "d/0");
        remove_path(BEN, "few/1");
        expect_run(BEN, CLI_DONE, "a small deletion is held");
        remove_path(BEN, "many/0");
    } else {
        user_of(BEN)->rename("many/0", "d/heir of its inode");
        save(BEN, "d/heir of its inode");
        disk_renew(MODEL_ROOT "/d/heir of its inode");
    }
    expect_run(BEN, CLI_DONE, "an ignored file holds the deletion of another");
    expect_files(FOLDER, "many/", MANY - 1, "a deletion does not travel");
}

static void ignore_and_delete(void) {
    save_rule(BEN, IGNORE_OWN_PATH, RULE_D);
    remove_files(BEN, "d", 2);
}

static bool ignore_in_time(void) {
    if (e.calls_left > 0 && --e.calls_left == 0) {
        ignore_and_delete();
    }
    return true;
}

static void own_rule_begins_during_a_run(void) {
    begin("a user ignores and deletes a directory during a run", NO_WRITER);
    share_bulk();
    save_files(ANNA, "d", 2);
    run_all();
    e.calls_left = 1 + (unsigned)model_draw(CALLS_MAX / 4);
    (void)world_run_story((struct run_plot){.machine = BEN, .before_call = ignore_in_time});
    if (e.calls_left > 0) {
        ignore_and_delete();
    }
    folder_is_unreachable = one_in(2);
    (void)run(BEN, false);
    folder_is_unreachable = false;
    expect_files(FOLDER, "d/", 2, "an ignored file is removed");
    remove_path(BEN, IGNORE_OWN_PATH);
    expect_run(BEN, CLI_DONE, "the end of a rule fails");
    expect_files(BEN, "d/", 2, "a file does not return with the end of its rule");
}

static void junk_meets_a_deletion(void) {
    begin("a deleted directory has ignored files", NO_WRITER);
    share_bulk();
    save_rule(ANNA, IGNORE_SHARED_PATH, RULE_JUNK);
    save_files(ANNA, "d", 1);
    run_all();
    const uint64_t clutter = oracle_new_content();
    oracle_need_not_survive(clutter);
    save_as(BEN, "d/.DS_Store", clutter, SIZE);
    save_rule(SLEEPER, IGNORE_OWN_PATH, RULE_B);
    save(SLEEPER, "d/b");
    remove_path(ANNA, "d");
    run_all();
    expect_files(BEN, "d/", 0, "junk keeps a deleted directory");
    expect_files(SLEEPER, "d/", 1, "an ignored file goes with its directory");
    world_select(BEN);
    if (disk_count_trashed(clutter) != 1) {
        model_fail("junk is not in the trash");
    }
    remove_path(SLEEPER, IGNORE_OWN_PATH);
}

static void clutter_differs(void) {
    begin("two machines write the same clutter", NO_WRITER);
    for (size_t machine = 0; machine < MODEL_DISKS; machine++) {
        const uint64_t clutter = oracle_new_content();
        oracle_need_not_survive(clutter);
        save_as(machine, "d/.DS_Store", clutter, SIZE);
    }
    run_all();
    expect_files(FOLDER, "d/", 1, "clutter makes a conflict copy");
}

/* ---- stops, saves and failures ----------------------------------------------------------------------------------- */

static void ctimes_change_after_a_stop(void) {
    begin("a machine is stopped while changes arrive, and its files then get new ctimes", FOLDER);
    save_files(FOLDER, "few", FEW);
    save_files(FOLDER, "many", MANY);
    run_all();
    save_files(FOLDER, "many", MANY);
    remove_files(FOLDER, "few", 2);
    (void)run_at_risk(BEN, false);
    model_now_ns += NS_PER_SECOND;
    world_list(BEN, &e.files);
    world_select(BEN);
    for (const struct model_file *f = e.files.files; f < e.files.files + e.files.count; f++) {
        if (is_of_user(f)) {
            disk_side.change_mode(f->path, f->mode);
        }
    }
    remove_files(FOLDER, "many", 2);
}

static void run_meets_a_save(void) {
    begin("a single run meets a file that is half saved", NO_WRITER);
    share_bulk();
    oracle_need_not_survive(e.contents[0]);
    world_select(ANNA);
    disk_begin_save("many/0");
    remove_path(ANNA, "few/0");
    (void)run_at_risk(ANNA, false);
    expect_run(ANNA, CLI_FAILED, "a half-saved file is stored");
    expect_files(FOLDER, "few/", FEW - 1, "a half-saved file delays a deletion");
    if (one_in(2)) {
        model_now_ns += 6 * HOUR_NS;
        expect_run(ANNA, CLI_DONE, "a file that is never closed is never stored");
    }
    save(ANNA, "many/0");
    expect_run(ANNA, CLI_DONE, "a run after a save fails");
}

static void directory_keeps_failing(void) {
    begin("a directory keeps failing, and a file elsewhere is deleted", NO_WRITER);
    share_bulk();
    save(ANNA, "d/b");
    disk_hide("d", one_in(2) ? HIDING_DENIED : HIDING_BROKEN);
    if (one_in(2)) {
        (void)run(ANNA, false);
        remove_path(ANNA, "few/0");
    } else {
        remove_path(ANNA, "few/0");
        (void)run(ANNA, false);
        expect_files(FOLDER, "few/", FEW, "a file that may have moved is removed at once");
        model_now_ns += HOUR_NS;
    }
    expect_run(ANNA, CLI_FAILED, "an unreadable directory is no failure");
    expect_files(FOLDER, "few/", FEW - 1, "a failing directory delays a deletion without end");
}

/* ---- renames ----------------------------------------------------------------------------------------------------- */

static void rename_files(size_t side, size_t count) {
    for (size_t i = 0; i < count; i++) {
        oracle_user_moved(e.contents[i]);
        user_of(side)->rename(numbered("many", i), numbered("moved", i));
        if (one_in(4)) {
            user_of(side)->change_mode(numbered("moved", i), 0640);
        }
    }
}

static void rename_is_local(void) {
    begin("a rename arrives", FOLDER);
    save_files(FOLDER, "many", MANY);
    run_all();
    rename_files(FOLDER, MANY);
    const uint64_t bytes_before = folder_bytes_read;
    if (run_at_risk(BEN, false)) {
        if (one_in(2)) {
            world_cut_power();
        }
        for (size_t i = one_in(4) ? MANY : 0; i < MANY; i++) {
            save_as(FOLDER, numbered("many", i), e.contents[i], SIZE);
        }
        return;
    }
    expect_files(BEN, "moved/", MANY, "a rename has not arrived");
    expect_files(BEN, "many/", 0, "an old path stays");
    if (folder_bytes_read != bytes_before || disk_count_trashed(0) != 0) {
        model_fail("a renamed file is downloaded, or moved to the trash");
    }
}

static void renames_are_local(void) {
    for (int i = 0; i < FEW; i++) {
        rename_is_local();
        world_settle();
    }
}

static void edit_in_secret(void) {
    if (e.calls_left > 0) {
        e.calls_left = 0;
        model_now_ns += NS_PER_SECOND;
        save(BEN, "many/0");
    }
}

static void edit_precedes_a_rename(void) {
    begin("an edit that keeps size and time precedes a local rename", NO_WRITER);
    const uint64_t time_ns = e.time_ns;
    share_bulk();
    rename_files(FOLDER, 1);
    e.time_ns = time_ns;
    e.calls_left = 1;
    (void)world_run_story((struct run_plot){.machine = BEN, .before_steps = edit_in_secret});
}

static void rename_misses_an_edit(void) {
    begin("one machine renames a file, and another edits it", NO_WRITER);
    share_bulk();
    rename_files(ANNA, 2);
    save(BEN, "many/0");
    const bool renames_first = one_in(2);
    const uint64_t notices = world_count_notices();
    expect_run(renames_first ? ANNA : BEN, CLI_DONE, "a quiet run fails");
    expect_run(renames_first ? BEN : ANNA, CLI_DONE, "a quiet run fails");
    run_all();
    expect_files(FOLDER, "many/0", 1, "an edit is lost");
    if (world_count_notices() != notices + 1) {
        model_fail("an edit beside a rename gets no warning, or several");
    }
}

void episodes_run_one(void) {
    static void (*const episodes[])(void) = {confirmation_travels,
                                             another_loss_stays_held,
                                             later_loss_stays_held,
                                             standing_option_confirms_nothing,
                                             record_is_corrupt,
                                             rules_precede_a_first_run,
                                             shared_rule_ends,
                                             own_rule_begins_during_a_run,
                                             junk_meets_a_deletion,
                                             clutter_differs,
                                             renames_are_local,
                                             rename_misses_an_edit,
                                             edit_precedes_a_rename,
                                             earlier_deletion_follows,
                                             confirmations_meet_runs,
                                             rules_conflict,
                                             foreign_rules_uncover,
                                             winning_rules_vanish,
                                             mistake_stays_here,
                                             mistake_precedes_a_first_run,
                                             parent_is_renamed,
                                             parent_leaves_and_returns,
                                             files_move_out_of_sight,
                                             edit_follows_a_hidden_move,
                                             ignored_file_resembles_a_deleted_one};
    static void (*const faults[])(void) = {confirmation_meets_a_full_folder, ctimes_change_after_a_stop,
                                           run_meets_a_save, directory_keeps_failing};
    episodes[model_draw(COUNT_OF(episodes))]();
    world_settle();
    if (one_in(2)) {
        faults[model_draw(COUNT_OF(faults))]();
        world_settle();
    }
}
