/* test_sync_seeds [FIRST [COUNT]]: runs a history of edits, faults and syncs for each seed. With TRACE=1, it prints
 * them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/sync/watch/internal.h"
#include "cli/term/run.h"
#include "cli/sync/base_file.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "tests/sync/one_way/oracle.h"

#define DEFAULT_SEEDS 1000
#define ROUNDS 10
#define CALL_NS 2000
#define TIME_UNIT_NS (10 * NS_PER_MS) /* Users set times that each disk can hold. */
#define PASS_NS (300 * NS_PER_MS)
#define OLD_FILE_AGE_NS (86400 * NS_PER_SECOND)
#define SETTLING_PASSES 6
#define BUILD_FILES_MAX 10
#define DATED_TARGETS 9 /* more than a source keeps */

static const char *const paths[] = {"a",   "A",   "b",   "c",   "f",   "g",         "x.o",         "d",     "d/a",
                                    "d/b", "d/c", "d/f", "e/b", "e/c", ".DS_Store", "e/.DS_Store", "d/g/b", "d/g"};
static const uint32_t modes[] = {0644, 0644, 0600, 0640, 0755};

static struct world {
    struct sync_setup setup;
    uint64_t contents, snapshot_contents, last_mtime_ns;
    uint64_t event_odds;    /* one in so many calls meets an event; 0: none does */
    bool dies_after_action; /* Random kills would rarely hit a run between a new hold and its end. */
    bool is_running, is_dead, has_fault, has_snapshot, is_settled, has_other_bases;
    const char *away;
    char marks[MODEL_FILES_MAX][MODEL_PATH_SIZE]; /* the source's changes that its mirror has yet to get */
    size_t mark_count;
    int rounds_left, builds;
} w;

/* ---- users ------------------------------------------------------------------------------------------------------- */

static void mark(const struct model_side *side, const char *path) {
    w.is_settled = false;
    if (side == w.setup.source && w.mark_count < COUNT_OF(w.marks)) {
        (void)snprintf(w.marks[w.mark_count++], MODEL_PATH_SIZE, "%s", path);
    }
}

/* A change may displace other files, such as those of a directory. */
static void note_changes(const struct model_side *side, const struct model_listing *before, const char *path) {
    struct model_listing after;
    side->list(&after);
    for (const struct model_file *f = before->files; f < before->files + before->count; f++) {
        if (!listing_find(&after, f->path)) {
            oracle_user_changed(side, f->path);
            mark(side, f->path);
        }
    }
    for (const struct model_file *f = after.files; f < after.files + after.count; f++) {
        const bool folds = side == &disk_side && w.setup.disk.is_exfat;
        if ((folds ? strcasecmp(f->path, path) : strcmp(f->path, path)) == 0) {
            oracle_user_changed(side, f->path);
            mark(side, f->path);
        }
    }
}

static const char *draw_path(const struct model_side *side) {
    const char *path;
    do {
        path = paths[model_draw(COUNT_OF(paths))];
    } while (side == &disk_side && w.away && path[0] == MODEL_MOUNT[0]);
    return path;
}

/* No stamp can reveal such an edit if it happens before the run has taken that stamp. */
static bool looks_unedited(const struct model_listing *before, const struct model_file *file) {
    const struct model_file *old = listing_find(before, file->path);
    return old && old->size == file->size && old->mtime_ns == file->mtime_ns;
}

static void save(const struct model_side *side, struct model_file file) {
    struct model_listing before;
    side->list(&before);
    file.content = ++w.contents;
    model_log("a user saves %s as %" PRIu64 " in the %s", file.path, file.content,
              side == &disk_side ? "disk" : "folder");
    oracle_user_grants(file.content, file.mode);
    if (side == w.setup.target && !looks_unedited(&before, &file)) {
        oracle_user_edits_target(file.content, false);
    }
    side->save(&file, one_in(2));
    note_changes(side, &before, file.path);
}

static void save_new(const struct model_side *side, const char *path) {
    struct model_file file = {.size = 8 * (1 + model_draw(2)),
                              .mode = modes[model_draw(COUNT_OF(modes))],
                              .owner =
                                  w.setup.disk.is_exfat ? w.setup.disk.user : MODEL_USER * (uint32_t)model_draw(3)};
    model_now_ns += w.last_mtime_ns + TIME_UNIT_NS > model_now_ns ? TIME_UNIT_NS : 0;
    file.mtime_ns = w.last_mtime_ns = model_now_ns / TIME_UNIT_NS * TIME_UNIT_NS;
    if (side == &disk_side && side == w.setup.target && !w.setup.updates && one_in(2)) {
        file.mtime_ns -= OLD_FILE_AGE_NS; /* as with `cp -p` */
        model_now_ns += TIME_UNIT_NS;     /* A copy gets its stamp at once. */
    }
    (void)snprintf(file.path, sizeof(file.path), "%s", path);
    save(side, file);
}

static void remove_file(const struct model_side *side, const struct model_listing *files, const char *path) {
    model_log("a user removes %s from the %s", path, side == &disk_side ? "disk" : "folder");
    side->remove(path);
    note_changes(side, files, "");
}

static void edit_unseen(const struct model_side *side, struct model_file file) {
    if (!w.is_running && oracle_expect_hidden_edit(side, file.path)) {
        model_now_ns += side == w.setup.target ? TIME_UNIT_NS : 0; /* A copy gets its stamp at once. */
        file.content = ++w.contents;
        model_log("a user edits %s as %" PRIu64 " in the %s, and keeps its size and time", file.path, file.content,
                  side == &disk_side ? "disk" : "folder");
        oracle_user_grants(file.content, file.mode);
        if (side == w.setup.target) {
            oracle_user_edits_target(file.content, true);
        }
        side->save(&file, true);
        mark(side, file.path);
    } else if (w.is_running && side == w.setup.target) {
        model_now_ns += TIME_UNIT_NS;
        save(side, file);
    }
}

static void act(const struct model_side *side) {
    struct model_listing files;
    side->list(&files);
    struct model_file file = files.count > 0 ? files.files[model_draw(files.count)] : (struct model_file){0};
    const char *path = draw_path(side);
    const uint64_t action = file.content == 0 || strstr(file.path, ".shoal-") ? 0 : model_draw(9);
    if (side == &disk_side && w.away && strcmp(w.away, "/data") == 0) {
        return;
    }
    if (action <= 2) {
        save_new(side, path);
    } else if (action <= 4) {
        remove_file(side, &files, file.path);
    } else if (action == 5 && side == w.setup.source) {
        model_log("a user renames %s to %s", file.path, path);
        side->rename(file.path, path);
        note_changes(side, &files, path);
    } else if (action == 6) {
        const uint32_t mode = modes[model_draw(COUNT_OF(modes))];
        model_log("a user gives %s the mode %o in the %s", file.path, mode, side == &disk_side ? "disk" : "folder");
        model_now_ns += w.is_running ? TIME_UNIT_NS : 0;
        oracle_user_grants(file.content, mode);
        side->change_mode(file.path, mode);
        note_changes(side, &files, file.path);
    } else if (action == 7 && side == w.setup.source && !listing_find(&files, path)) {
        remove_file(side, &files, file.path); /* Other content takes its size and time, and so resembles a move. */
        (void)snprintf(file.path, sizeof(file.path), "%s", path);
        save(side, file);
    } else {
        edit_unseen(side, file);
    }
}

static void lose_files(uint64_t kept_odds) {
    struct model_listing files;
    w.setup.source->list(&files);
    for (size_t i = 0; i < files.count; i++) {
        if (files.files[i].content != 0 && !strstr(files.files[i].path, ".DS_Store") &&
            (kept_odds == 0 || !one_in(kept_odds))) {
            remove_file(w.setup.source, &files, files.files[i].path);
        }
    }
}

/* A build gives all files new names. */
static void deploy(void) {
    struct model_listing files;
    char path[MODEL_PATH_SIZE];
    w.setup.source->list(&files);
    lose_files(0);
    w.builds++;
    for (size_t i = 0; i < MIN(files.count, BUILD_FILES_MAX); i++) {
        (void)snprintf(path, sizeof(path), "v%d-%zu", w.builds, i);
        save_new(w.setup.source, path);
    }
}

static void save_rules(const struct model_side *side, const char *text) {
    side->save(
        &(const struct model_file){
            .path = RULES_PATH, .text = text, .size = strlen(text), .mode = 0644, .mtime_ns = model_now_ns},
        false);
}

/* All valid forms ignore the same files. */
static void write_rules(bool are_spoiled) {
    static const char *const forms[] = {"*.o\n", "*.[o]  \r\n", "# objects\n***/*.o\n", "!*.o\n*.o\n"};
    static const char *const mistakes[] = {"../x\n", "(?i)x\n", "x # y\n", "*.{x,y}\n", "#include x\n", "*\n"};
    char text[64];
    (void)snprintf(text, sizeof(text), "%s%s%s", w.setup.lists_rules ? "" : RULES_PATH "\n",
                   forms[model_draw(COUNT_OF(forms))], are_spoiled ? mistakes[model_draw(COUNT_OF(mistakes))] : "");
    model_log("a user saves %s rules", are_spoiled ? "spoiled" : "valid");
    save_rules(w.setup.rules, text);
    oracle_rules_spoiled(are_spoiled);
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

static void cut_power(void) {
    char file[PATH_MAX];
    struct sync_base before, after;
    const struct tree directory = tree_of_directory(MODEL_ROOT),
                      folder = tree_of_folder(&(struct cli_args){0}, MODEL_FOLDER);
    const bool stores = w.setup.source == &disk_side;
    model_log("the power fails");
    w.is_running = false;
    base_path_find(stores ? &directory : &folder, stores ? &folder : &directory, file);
    base_file_load(file, &before);
    disk_cut_power();
    base_file_load(file, &after);
    if (after.is_corrupt && !before.is_corrupt) {
        model_fail("a power cut corrupts the base");
    }
    base_release(&before);
    base_release(&after);
    w.is_running = true;
}

bool model_call(enum call_kind kind) {
    model_now_ns += CALL_NS;
    if (w.is_running && w.dies_after_action && oracle_has_acted()) {
        model_log("the process is killed");
        w.is_dead = w.has_fault = true;
        w.dies_after_action = false;
    }
    if (!w.is_running || w.is_dead || w.event_odds == 0 || !one_in(w.event_odds)) {
        return !w.is_running || !w.is_dead;
    }
    const uint64_t event = model_draw(8);
    w.has_fault = true;
    if (event <= 1) {
        model_log("the process is killed");
        if (event == 1) {
            cut_power();
        }
        w.is_dead = true;
    } else if (event <= 3 && kind != CALL_OF_STATE) {
        model_log("a call fails");
        oracle_call_failed();
        return false;
    } else if (kind != CALL_CHECKED) {
        act(one_in(2) ? w.setup.source : w.setup.target);
    }
    return !w.is_dead;
}

void model_before_move(const char *path) {
}

bool model_loses_reply(void) {
    const bool loses = w.event_odds != 0 && one_in(20);
    w.has_fault |= loses;
    return loses;
}

static void move_disk(void) {
    const bool is_inner = w.setup.disk.has_mount && one_in(2);
    if (w.away) {
        model_log("%s returns", w.away);
        disk_set_away(w.away, false);
        w.away = NULL;
        oracle_disk_away(NULL);
        lose_files(2);
    } else if (w.is_settled) {
        w.away = is_inner ? MODEL_ROOT "/" MODEL_MOUNT : "/data";
        model_log("%s is unmounted", w.away);
        disk_set_away(w.away, true);
        oracle_disk_away(is_inner ? MODEL_MOUNT "/" : "");
        if (is_inner && one_in(2)) {
            save_new(&disk_side, MODEL_MOUNT "/.DS_Store");
        }
    }
    mark(w.setup.source, "");
}

static void upset_swarm(void) {
    if (!w.has_snapshot) {
        model_log("the swarm's disks are copied");
        folder_take_snapshot();
        w.snapshot_contents = w.contents;
    } else {
        const bool is_recorded = one_in(2);
        model_log("the swarm is rolled back%s", is_recorded ? ", with a record" : "");
        model_now_ns += NS_PER_SECOND;
        folder_roll_back(is_recorded);
        oracle_rolled_back(w.snapshot_contents, is_recorded);
        mark(w.setup.source, "");
    }
    w.has_snapshot = true;
}

static void harm_base(void) {
    const uint64_t kind = model_draw(3);
    if (kind == 0) {
        model_log("the base is removed");
        disk_remove_state();
        oracle_base_harmed(true);
    } else if (kind == 1 && !w.has_other_bases && disk_corrupt(MODEL_STATE "/shoal/mirrors")) {
        model_log("the base is corrupted");
        oracle_base_harmed(false);
    } else {
        model_log("the base cannot be written");
        disk_refuses_state = true;
        oracle_base_harmed(false);
    }
}

static void restrict_access(void) {
    struct model_listing files;
    disk_side.list(&files);
    for (const struct model_file *f = files.files; f < files.files + files.count; f++) {
        if (f->content != 0 && !strstr(f->path, ".shoal-") && one_in(3)) {
            access_restrict(f);
            note_changes(&disk_side, &files, f->path);
        }
    }
}

/* as `cp -al` does */
static void take_snapshot(void) {
    struct model_listing files;
    model_log("a user links each file into a snapshot");
    model_now_ns += TIME_UNIT_NS;
    disk_side.list(&files);
    for (const struct model_file *f = files.files; f < files.files + files.count; f++) {
        disk_link(f->path);
    }
}

/* The models have one folder, so only the bases of these runs exist. The oracle expects all that it did before. */
static void sync_to_dated_targets(void) {
    const struct tree directory = tree_of_directory(MODEL_ROOT),
                      folder = tree_of_folder(&(struct cli_args){0}, MODEL_FOLDER);
    const uint64_t source_key = base_path_source_key(w.setup.source == &disk_side ? &directory : &folder);
    char file[PATH_MAX];
    model_log("the source is synced to other targets");
    for (int i = 0; i < DATED_TARGETS; i++) {
        struct sync_base base;
        model_now_ns += NS_PER_SECOND;
        (void)snprintf(file, sizeof(file), MODEL_STATE "/shoal/mirrors/%" PRIu64 BASE_SUFFIX, model_now_ns);
        (void)base_path_make_room(file, source_key, false);
        base_init(&base);
        base_put(&base, BASE_STAMPS, 0, "", 0);
        base_path_note_use(file, source_key, &base);
        (void)base_file_save(file, &base);
        base_release(&base);
    }
    w.has_other_bases = true;
    oracle_base_thinned();
}

static void prepare_round(void) {
    const bool stores = w.setup.source == &disk_side;
    model_now_ns += one_in(3) ? 0 : model_draw(100) * NS_PER_SECOND;
    disk_is_full = !stores && one_in(12);
    folder_is_full = stores && one_in(12);
    if (stores && one_in(w.away ? 2 : 6)) {
        move_disk();
    } else if (!stores && one_in(4)) {
        upset_swarm();
    } else if (one_in(8)) {
        lose_files(one_in(3) ? 0 : 4);
    } else if (!w.away && one_in(w.setup.holds_by_default ? 4 : 16)) {
        deploy();
    }
    if (!stores && !w.setup.disk.is_exfat && one_in(6)) {
        restrict_access();
    }
    for (uint64_t i = model_draw(7); i > 0; i--) {
        act(one_in(6) ? w.setup.target : w.setup.source);
    }
    if (!w.setup.disk.is_exfat && !(stores && w.setup.is_mirror) && one_in(4)) {
        take_snapshot();
    }
    if (folder_has_loss() && one_in(4)) {
        model_log("the loss is accepted");
        folder_accept_loss(true);
        oracle_loss_accepted();
    }
    w.event_odds = one_in(2) ? 0 : 20 << model_draw(4);
    w.has_fault = false;
}

/* ---- the engine's surroundings ----------------------------------------------------------------------------------- */

/* Random events would rarely hit a file between its plan and its action. */
static void race_with_plan(void) {
    struct model_listing files;
    w.setup.target->list(&files);
    for (size_t i = 0; i < files.count && !w.is_dead; i++) {
        if (!strstr(files.files[i].path, ".shoal-") && files.files[i].content != 0 && one_in(3)) {
            w.has_fault = true;
            save_new(w.setup.target, files.files[i].path);
        }
    }
}

extern __typeof__(plan_make) real_plan_make __asm__("__real_plan_make");
REPLACE(void, plan_make, const struct plan_input *in, struct tree_plan *out) {
    oracle_planned(in->is_partial);
    real_plan_make(in, out);
    oracle_plan_holds(out->held - out->held_for_loss);
    if (w.event_odds != 0 && one_in(4)) {
        race_with_plan();
    }
    w.dies_after_action = w.event_odds != 0 && out->held > 0 && one_in(2);
}

/* ---- runs -------------------------------------------------------------------------------------------------------- */

static void end_run(void) {
    w.is_running = w.dies_after_action = false;
    oracle_end_run(!w.is_dead);
}

static void note_success(void) {
    w.is_settled = !w.has_fault && !w.away;
    if (w.is_settled) {
        oracle_check_converged();
    }
}

/* Marks what a follower would: the path, and for a directory also the entries of its parent. */
static void run_pass(struct mirror *mirror) {
    for (; w.mark_count > 0; w.mark_count--) {
        char *path = w.marks[w.mark_count - 1], *slash = strrchr(path, '/');
        mirror_mark(mirror, MARK_TREE, path);
        if (slash && w.setup.source == &disk_side) {
            *slash = '\0';
            mirror_mark(mirror, MARK_ENTRY, path);
        }
    }
    mirror_confirm(mirror, model_now_ns / NS_PER_MS);
    model_now_ns += PASS_NS;
    oracle_begin_run();
    w.is_running = true;
    mirror_step(mirror, -1);
    end_run();
}

/* The mirror runs for some rounds. After each, it gets the time for its retries, and then rescans. */
REPLACE(int, mirror_run, const struct mirror_options *options, struct tree_options *tree, const struct tree *source,
        const struct tree *target) {
    struct mirror mirror;
    const bool has_started = mirror_open(&mirror, options, tree, source, target) == CLI_DONE;
    mark(w.setup.source, "");
    while (has_started && !w.is_dead) {
        for (int i = 0; i < SETTLING_PASSES && !w.is_dead; i++) {
            run_pass(&mirror);
        }
        const uint64_t failures = mirror.failed_passes, whole_passes = mirror.whole_passes;
        model_now_ns += DIRTY_RETRY_MAX_MS * NS_PER_MS;
        mark(w.setup.source, "");
        for (int i = 0; i < 3 && !w.is_dead; i++) {
            run_pass(&mirror);
        }
        if (mirror.whole_passes > whole_passes && mirror.failed_passes == failures) {
            note_success();
        }
        if (w.is_dead || mirror.is_halted || w.rounds_left == 0 || one_in(3)) {
            break;
        }
        w.rounds_left--;
        prepare_round();
    }
    w.is_running = true;
    mirror_close(&mirror);
    return has_started && !mirror.is_halted ? CLI_FAILED : CLI_USAGE;
}

static int run_sync(bool accepts_swarm) {
    const struct sync_setup *s = &w.setup;
    char limit[32], id[80] = "--source-id=";
    (void)snprintf(limit, sizeof(limit), "--max-delete=%" PRIu64, s->max_delete);
    for (size_t i = 0; i < DIGEST_SIZE; i++) {
        memcpy(id + strlen(id), "07", 2);
    }
    const struct {
        bool is_given;
        char *text;
    } words[] = {{true, (char[]){"sync"}},
                 {s->source == &folder_side, (char[]){"--back"}},
                 {s->is_mirror, (char[]){"--watch"}},
                 {s->deletes, (char[]){"--delete"}},
                 {s->deletes && s->holds, (char[]){"--hold"}},
                 {s->deletes && !s->holds && !s->holds_by_default && !s->allows_empty, (char[]){"--no-hold"}},
                 {s->allows_empty, (char[]){"--allow-empty"}},
                 {s->max_delete != ORACLE_NO_LIMIT, limit},
                 {s->updates, (char[]){"--update"}},
                 {s->excludes && !s->rules, (char[]){"--exclude=*.o"}},
                 {accepts_swarm, id},
                 {true, (char[]){MODEL_ROOT}},
                 {true, (char[]){MODEL_FOLDER}}};
    char *argv[COUNT_OF(words) + 1] = {0}, line[256] = "$";
    int argc = 0;
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (words[i].is_given) {
            argv[argc++] = words[i].text;
            (void)snprintf(line + strlen(line), sizeof(line) - strlen(line), " %s", words[i].text);
        }
    }
    model_log("%s", line);
    w.is_dead = false;
    optind = 0; /* getopt starts anew. */
    oracle_begin_run();
    w.is_running = true;
    const int exit_code = cli_run(&command_sync, argc, argv);
    end_run();
    model_log("exit status %d", exit_code);
    return exit_code;
}

static void draw_setup(struct sync_setup *s) {
    const bool stores = one_in(2);
    s->source = stores ? &disk_side : &folder_side;
    s->target = stores ? &folder_side : &disk_side;
    s->disk.is_exfat = one_in(4);
    s->disk.has_unnamed_files = !s->disk.is_exfat && one_in(2);
    s->disk.has_mount = one_in(3);
    s->disk.user = one_in(2) ? 0 : MODEL_USER;
    s->is_mirror = one_in(3);
    s->deletes = !one_in(5);
    s->holds_by_default = s->deletes && !s->is_mirror && one_in(2);
    s->holds = s->deletes && !s->holds_by_default && !one_in(3);
    s->updates = one_in(3);
    s->excludes = one_in(2);
    if (s->excludes && !one_in(3)) {
        s->rules = stores || one_in(2) ? &disk_side : &folder_side;
        s->lists_rules = s->rules == s->target && one_in(2);
    }
    s->max_delete = s->deletes && one_in(4) ? model_draw(3) : ORACLE_NO_LIMIT;
    model_log("%s disk, user %" PRIu32, s->disk.is_exfat ? "an exFAT" : "a native", s->disk.user);
}

/* The remedy that a hold prints. */
static void delete_held_files(void) {
    const struct sync_setup usual = w.setup;
    w.setup.is_mirror = w.setup.holds = w.setup.holds_by_default = false;
    w.setup.allows_empty = true;
    if (run_sync(false) == CLI_DONE) {
        note_success();
    }
    w.setup = usual;
}

static void run_with_spoiled_rules(void) {
    const struct sync_setup usual = w.setup;
    w.setup.is_mirror = false;
    write_rules(true);
    if (run_sync(false) == CLI_DONE && w.setup.rules == &disk_side) {
        model_fail("a run succeeds, although it cannot use the rules");
    }
    write_rules(false);
    w.setup = usual;
}

/* Another machine stores rules that ignore less. The directory's own ones must still hold, also in later runs. */
static void run_with_foreign_rules(void) {
    const struct sync_setup usual = w.setup;
    w.setup.is_mirror = false;
    model_log("another machine stores other rules");
    save_rules(&folder_side, "*.unused\n");
    (void)run_sync(false);
    folder_side.remove(RULES_PATH);
    w.setup = usual;
}

static void run_during_a_save(void) {
    const struct sync_setup usual = w.setup;
    struct model_listing files, copies;
    disk_side.list(&files);
    folder_side.list(&copies);
    const struct model_file *file = files.count > 0 ? &files.files[model_draw(files.count)] : NULL;
    const struct model_file *copy = file ? listing_find(&copies, file->path) : NULL;
    if (!copy || copy->content == 0 || (w.setup.excludes && strstr(file->path, ".o"))) {
        return;
    }
    model_log("a program begins to save %s", file->path);
    disk_begin_save(file->path);
    note_changes(&disk_side, &files, file->path);
    w.setup.is_mirror = false;
    w.event_odds = 0;
    if (run_sync(false) == CLI_DONE) {
        model_fail("a run succeeds, although a file is half saved");
    }
    w.setup = usual;
    save_new(&disk_side, file->path);
}

static void run_seed(uint64_t seed) {
    bool is_halted = false;
    w = (struct world){.rounds_left = ROUNDS};
    model_begin_seed(seed);
    draw_setup(&w.setup);
    disk_reset(w.setup.disk);
    folder_reset();
    oracle_reset(&w.setup);
    for (uint64_t i = 4 + model_draw(20); i > 0; i--) {
        save_new(w.setup.source, draw_path(w.setup.source));
    }
    if (w.setup.rules) {
        write_rules(false);
    }
    while (w.rounds_left-- > 0) {
        disk_refuses_state = false;
        if (one_in(10)) {
            harm_base();
        } else if (!w.setup.updates && !w.away && one_in(16)) {
            sync_to_dated_targets();
        }
        prepare_round();
        if (w.setup.rules && !w.away && one_in(10)) {
            run_with_spoiled_rules();
        } else if (w.setup.rules == &disk_side && !w.away && one_in(10)) {
            run_with_foreign_rules();
        }
        if (w.setup.source == &disk_side && !w.away && one_in(12)) {
            run_during_a_save();
        }
        if (w.setup.deletes && !w.away && one_in(8)) {
            delete_held_files();
            continue;
        }
        const int exit_code = run_sync(is_halted && w.setup.source == &folder_side);
        is_halted = w.setup.is_mirror && exit_code == CLI_USAGE;
        if (exit_code == CLI_DONE) {
            note_success();
        }
    }
}

int main(int argc, char **argv) {
    const uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    const uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : DEFAULT_SEEDS;
    const struct oracle_counts *c = &oracle_counts;
    const int report_fd = model_begin("test_sync_seeds");
    for (uint64_t seed = first; seed < first + count; seed++) {
        run_seed(seed);
    }
    /* Each has a coincidence that about one seed in 10,000 draws. */
    static const uint64_t rare_seeds[] = {1899, 700537, 800454, 701229, 709168, 805998, 903913, 1001829};
    for (size_t i = 0; argc == 1 && i < COUNT_OF(rare_seeds); i++) {
        run_seed(rare_seeds[i]);
    }
    (void)dprintf(report_fd,
                  "%" PRIu64 " seeds: %" PRIu64 " runs, %" PRIu64 " deletions, %" PRIu64 " moves, %" PRIu64
                  " held files, %" PRIu64 " last copies, %" PRIu64 " hidden edits, %" PRIu64 " convergences\n",
                  count, c->runs, c->deletions, c->moves, c->holds, c->last_copies, c->hidden_edits, c->convergences);
    (void)dprintf(report_fd,
                  "%" PRIu64 " files held by default, %" PRIu64 " deployments, %" PRIu64 " files in the trash, %" PRIu64
                  " spoiled rules\n",
                  c->default_holds, c->deployments, c->trashed, c->refusals);
    const bool has_reached_all = c->moves && c->holds && c->last_copies && c->hidden_edits && c->convergences &&
                                 c->default_holds && c->deployments && c->trashed && c->refusals;
    return count < DEFAULT_SEEDS || has_reached_all ? 0 : 1;
}
