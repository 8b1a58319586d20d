/* test_two_way_seeds [FIRST [COUNT]]: three machines share a folder. Before any call of the engine, a user may act, a
 * fault may hit, or another machine may run a whole sync. With TRACE=1, it prints the history. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/sync/watch/internal.h"
#include "cli/term/run.h"
#include "cli/tree/list/scan.h"
#include "cli/sync/twoway/status_internal.h"
#include "crypto/count_of.h"
#include "node/base/time_units.h"
#include "node/text/text.h"
#include "tests/sync/two_way/stories.h"

#define DEFAULT_SEEDS 200
#define ROUNDS 14
#define CALL_NS 2000
#define TIME_UNIT_NS (10 * NS_PER_MS)
#define PASS_NS (300 * NS_PER_MS)
#define SETTLING_ROUNDS 6
#define SMALL_SIZE 8
#define FOREGROUND_BYTES (256 << 10) /* of pass.c */
#define ARGUMENTS_MAX 6

static const char *const paths[] = {"a", "A", "b", "c.txt", "d", "d/b", "d/c", "d/g", "d/g/b", "e/b"};
static const uint32_t modes[] = {0600, 0640, 0644, 0755};

/* The pattern of a filter is a path of the tree. */
static const struct model_filter {
    const char *option, *path;
    bool selects;
} filters[] = {{"--exclude=/d", "d", false},
               {"--exclude=/d/g", "d/g", false},
               {"--exclude=/b", "b", false},
               {"--only=/d/g", "d/g", true}};

struct machine {
    bool is_running, is_dead, was_killed, is_full, is_away;
    const struct model_filter *filter; /* or NULL */
    struct mirror *watcher;
    bool is_in_pass, is_about_to_read, is_looking, has_raced;
    unsigned calls_left;          /* until it is killed, unless that is 0 */
    struct model_listing seen[2]; /* by its followers: of its disk, and of the folder */
    struct model_listing former;  /* the files that its users have seen */
};

static struct world {
    struct shared_setup setup;
    struct machine machines[MODEL_DISKS];
    size_t current;
    uint64_t event_odds; /* one in so many calls meets an event; 0: none does */
    uint64_t batch_files;
    struct run_plot plot;
    bool is_in_engine, is_before_steps, has_snapshot, may_accept, is_calm;
    bool hides, has_small_disks, has_rules;
    uint64_t notices;
    struct {
        size_t side;
        char from[MODEL_PATH_SIZE], to[MODEL_PATH_SIZE];
    } last_rename;
} w;

static int run_sync(size_t machine, bool watches, bool allows_empty);

size_t world_machine(void) {
    return w.current;
}

bool world_is_running(size_t machine) {
    return w.machines[machine].is_running;
}

bool world_has_raced(void) {
    return w.machines[w.current].has_raced;
}

bool world_was_killed(void) {
    return w.machines[w.current].was_killed;
}

bool world_has_rules(void) {
    return w.has_rules;
}

bool world_is_exfat(size_t machine) {
    return w.setup.disks[machine].is_exfat;
}

bool world_lacks_disk(void) {
    return w.machines[w.current].is_away;
}

/* Returns the one that was selected. */
static size_t select_machine(size_t machine) {
    const size_t before = w.current;
    w.current = machine;
    disk_select(machine);
    disk_is_full = w.machines[machine].is_full;
    return before;
}

void world_select(size_t machine) {
    (void)select_machine(machine);
}

static const struct model_side *side_of(size_t side) {
    return side == FOLDER ? &folder_side : &disk_side;
}

void world_list(size_t side, struct model_listing *out) {
    const size_t before = select_machine(side == FOLDER ? w.current : side);
    side_of(side)->list(out);
    (void)select_machine(before);
}

/* ---- hidden paths ------------------------------------------------------------------------------------------------ */

static bool is_hidden(const char *path) {
    const struct model_filter *filter = w.machines[w.current].filter;
    const size_t size = filter ? strlen(filter->path) : 0;
    const bool matches = filter && strncmp(path, filter->path, size) == 0 && (path[size] == '\0' || path[size] == '/');
    return disk_is_hidden(path) || (filter && matches != filter->selects);
}

/* `was_tried`: a run without faults has just ended, so it has met each hidden file. */
static void note_visibility(bool was_tried) {
    static struct model_listing files;
    if (!w.hides || world_lacks_disk()) {
        return;
    }
    world_list(w.current, &files);
    for (const struct model_file *f = files.files; f < files.files + files.count; f++) {
        if (!is_hidden(f->path)) {
            oracle_file_seen(w.current, f->path);
        } else if (was_tried && is_of_user(f)) {
            oracle_file_unseen(w.current, f->path);
        }
    }
}

static void end_hiding(void) {
    w.machines[w.current].filter = NULL;
    disk_hide("", HIDING_NONE);
    note_visibility(false);
}

/* A user then deletes hidden files to free space. */
static void hide_paths(void) {
    static struct model_listing before;
    struct machine *m = &w.machines[w.current];
    const struct model_filter *filter = &filters[model_draw(COUNT_OF(filters))];
    const enum disk_hiding hiding = one_in(2) ? HIDING_NONE : (enum disk_hiding)model_draw(HIDINGS);
    end_hiding();
    if (m->is_away || m->is_full || one_in(3)) {
        model_log("%zu sees all paths", w.current);
        return;
    }
    model_log("%zu has the hiding %d for %s", w.current, hiding, filter->path);
    m->filter = hiding == HIDING_NONE ? filter : NULL;
    disk_hide(filter->path, hiding);
    oracle_machine_blinded(w.current);
    world_list(w.current, &before);

    /* Only a file that a run reads shows its error. */
    for (const struct model_file *f = before.files; f < before.files + before.count; f++) {
        if (!m->filter && strcmp(f->path, filter->path) == 0) {
            model_now_ns += NS_PER_SECOND;
            disk_side.change_mode(f->path, f->mode);
        }
    }
    disk_restrict(LIMIT_NONE, 0);
    w.event_odds = 0;
    folder_is_unreachable = m->filter && one_in(3);
    (void)run_sync(w.current, false, false);
    folder_is_unreachable = false;
    note_visibility(true);

    const bool may_write = w.setup.sole_writer == NO_WRITER || w.setup.sole_writer == w.current;
    world_list(w.current, &before);
    for (const struct model_file *f = before.files; f < before.files + before.count; f++) {
        if (is_of_user(f) && is_hidden(f->path) && one_in(2) && may_write) {
            model_log("a user of %zu removes the hidden %s", w.current, f->path);
            disk_side.remove(f->path);
        }
    }
    oracle_user_changed(w.current, &before);
}

/* ---- users ------------------------------------------------------------------------------------------------------- */

static uint32_t draw_mode(void) {
    return modes[model_draw(w.setup.is_private ? 2 : COUNT_OF(modes))];
}

/* Two saves may have the same size and time, if both are in the present tick of the clock. */
static uint64_t save(size_t side, struct model_file file, bool keeps_time) {
    file.content = oracle_new_content();
    file.is_durable = one_in(2);
    file.mtime_ns = keeps_time ? file.mtime_ns : model_now_ns / TIME_UNIT_NS * TIME_UNIT_NS;
    model_log("a user of %zu saves %s as %" PRIu64 ", mode %o, size %" PRIu64, side, file.path, file.content, file.mode,
              file.size);
    side_of(side)->save(&file, keeps_time || one_in(2));
    return file.content;
}

static bool has_twin(const struct model_listing *files, const struct model_file *file, const char *path) {
    for (const struct model_file *f = files->files; f < files->files + files->count; f++) {
        const bool has_stamp = f->size == file->size && f->mtime_ns == file->mtime_ns;
        if (has_stamp && f->content != file->content && strcasecmp(f->path, path) == 0) {
            return true;
        }
    }
    return false;
}

/* exFAT has no lasting inode numbers and no ctime. Only reading all files would show such a rename. */
static bool is_invisible_rename(size_t side, const struct model_file *file, const char *to) {
    return side != FOLDER && w.setup.disks[side].is_exfat && has_twin(&w.machines[side].former, file, to);
}

static void remember_files(struct model_listing *former, const struct model_listing *files) {
    for (const struct model_file *f = files->files; f < files->files + files->count; f++) {
        bool is_new = is_of_user(f);
        for (const struct model_file *g = former->files; g < former->files + former->count; g++) {
            is_new &= g->content != f->content || strcmp(g->path, f->path) != 0;
        }
        if (is_new && former->count < MODEL_FILES_MAX) {
            former->files[former->count++] = *f;
        }
    }
}

static void rename_file(size_t side, const struct model_file *file, const char *to) {
    const char *from = file->path;
    if (is_invisible_rename(side, file, to)) {
        return;
    }
    oracle_user_moved(file->content);
    model_log("a user of %zu renames %s to %s", side, from, to);
    side_of(side)->rename(from, to);
    w.last_rename.side = side;
    memmove(w.last_rename.from, from, strlen(from) + 1);
    memmove(w.last_rename.to, to, strlen(to) + 1);
}

static bool may_rename_back(size_t side, const struct model_file *file) {
    return w.last_rename.side == side && strcmp(w.last_rename.to, file->path) == 0;
}

/* Any side may get shared rules, and a disk also its own. A mistake in the folder stands for an older release. */
static void change_rules(size_t side, const struct model_listing *files) {
    const uint64_t rule = RULE_D + model_draw((one_in(2) ? RULES : RULE_ALL) - RULE_D);
    struct model_file file = {.size = RULE_SIZE * rule, .mode = 0600, .owner = MODEL_USER};
    const bool is_own = side != FOLDER && one_in(3);
    const char *shared = one_in(3) ? "d/" IGNORE_SHARED_PATH : IGNORE_SHARED_PATH;
    (void)snprintf(file.path, sizeof(file.path), "%s", is_own ? IGNORE_OWN_PATH : shared);
    for (const struct model_file *f = files->files; f < files->files + files->count; f++) {
        if (strcmp(f->path, file.path) == 0 && one_in(2)) {
            model_log("a user of %zu removes %s", side, f->path);
            side_of(side)->remove(f->path);
            return;
        }
    }
    const uint64_t content = save(side, file, false);
    if (is_own) {
        oracle_need_not_survive(content);
    }
}

static void change(size_t side, const struct model_listing *files) {
    if (w.has_rules && one_in(6)) {
        change_rules(side, files);
        return;
    }
    const struct model_file *old = files->count > 0 ? &files->files[model_draw(files->count)] : NULL;
    struct model_file file = {.size = SMALL_SIZE * (1 + one_in(3)), .mode = draw_mode(), .owner = MODEL_USER};
    file.size = w.has_small_disks && one_in(3) ? PHOTO_SIZE : file.size;
    (void)snprintf(file.path, sizeof(file.path), "%s", paths[model_draw(COUNT_OF(paths))]);
    for (size_t i = 0; i < files->count; i++) {
        if (may_rename_back(side, &files->files[i]) && one_in(2)) {
            memcpy(file.path, w.last_rename.from, sizeof(file.path));
            rename_file(side, &files->files[i], file.path);
            return;
        }
    }
    const uint64_t action = old && is_of_user(old) && old->content != 0 ? model_draw(10) : 0;
    if (action <= 2) {
        save(side, file, false);
    } else if (action <= 4) {
        const bool keeps_time = (!w.is_in_engine || w.is_before_steps) && one_in(2);
        model_now_ns += keeps_time ? TIME_UNIT_NS : 0;
        save(side, *old, keeps_time);
    } else if (action <= 6) {
        model_log("a user of %zu removes %s", side, old->path);
        side_of(side)->remove(old->path);
    } else if (action <= 8) {
        rename_file(side, old, file.path);
    } else {
        model_log("a user of %zu gives %s the mode %o", side, old->path, file.mode);
        model_now_ns += TIME_UNIT_NS;
        side_of(side)->change_mode(old->path, file.mode);
    }
}

static void act(size_t side) {
    struct model_listing *before = malloc(sizeof(*before));
    side = w.setup.sole_writer == NO_WRITER ? side : w.setup.sole_writer;
    if (side == FOLDER || !w.machines[side].is_away) {
        const size_t selected = select_machine(side == FOLDER ? w.current : side);
        world_list(side, before);
        if (side != FOLDER) {
            remember_files(&w.machines[side].former, before);
            w.machines[side].has_raced = true;
        }
        change(side, before);
        oracle_user_changed(side, before);
        note_visibility(false);
        (void)select_machine(selected);
    }
    free(before);
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

static bool has_all_disks(void) {
    return !w.machines[0].is_away && !w.machines[1].is_away && !w.machines[2].is_away;
}

void world_cut_power(void) {
    static struct model_listing before;
    model_log("the power of %zu fails", w.current);
    world_list(w.current, &before);
    disk_cut_power();
    oracle_side_harmed(w.current, &before);
}

static void upset_swarm(void) {
    static struct model_listing before;
    if (w.setup.sole_writer != NO_WRITER || w.is_calm || (w.has_snapshot && !w.may_accept)) {
        return;
    }
    if (!w.has_snapshot) {
        model_log("the swarm's disks are copied");
        folder_take_snapshot();
        w.has_snapshot = w.may_accept = true;
        return;
    }
    static const char *const kinds[] = {"rolled back", "rescued", "repaired", "restored"};
    const uint64_t kind = model_draw(COUNT_OF(kinds));
    model_log("the swarm is %s", kinds[kind]);
    world_list(FOLDER, &before);
    model_now_ns += NS_PER_SECOND;
    folder_roll_back(kind != 0);
    if (kind == 1) {
        folder_begin_era();
    } else if (kind == 3) {
        folder_change_swarm();
    }
    if (one_in(2)) {
        folder_accept_loss(false);
    }
    w.may_accept = false;
    oracle_side_harmed(FOLDER, &before);
}

/* A backup is no snapshot, so a file may be older than the base. */
static void restore_older_version(const char *path) {
    const struct model_listing *former = &w.machines[w.current].former;
    for (const struct model_file *f = former->files; f < former->files + former->count; f++) {
        if (strcmp(f->path, path) == 0 && f->content != 0) {
            disk_side.save(f, false);
            return;
        }
    }
}

static void restore_partly(void) {
    static struct model_listing before;
    model_log("the directory of %zu is replaced by an incomplete copy", w.current);
    world_list(w.current, &before);
    disk_renew(MODEL_HOME);
    for (size_t i = 0; i < before.count; i++) {
        if (is_of_user(&before.files[i]) && one_in(3)) {
            disk_side.remove(before.files[i].path);
        } else if (one_in(3)) {
            restore_older_version(before.files[i].path);
        }
    }
    oracle_side_harmed(w.current, &before);
}

static void harm_machine(void) {
    struct machine *m = &w.machines[w.current];
    const uint64_t kind = model_draw(4);
    if (m->is_away || kind == 0) {
        model_log("the disk of %zu %s", w.current, m->is_away ? "returns" : "is unmounted");
        static struct model_listing before;
        world_list(w.current, &before);
        m->is_away = !m->is_away;
        disk_set_away("/data", m->is_away);
        if (!m->is_away) {
            oracle_side_harmed(w.current, &before); /* The disk hides what was written to its mount point. */
        }
    } else if (kind == 1 && !m->watcher) {
        world_cut_power();
    } else if (w.setup.sole_writer != NO_WRITER || w.is_calm || m->watcher) {
        return;
    } else if (kind == 2) {
        model_log("the base of %zu is corrupted", w.current);
        (void)disk_corrupt(MODEL_HOME);
    } else {
        restore_partly();
    }
}

static void run_pass(struct machine *m);

/* A pass in the background lets the watcher's other passes run. */
static void interleave(struct machine *m) {
    const size_t other = model_draw(MODEL_DISKS);
    if (m->watcher && !m->is_in_pass && pthread_mutex_trylock(&m->watcher->two_way->mutex) == 0) {
        (void)pthread_mutex_unlock(&m->watcher->two_way->mutex);
        const bool was_looking = m->is_looking;
        m->is_looking = false;
        run_pass(m);
        m->is_looking = was_looking;
    } else if (!w.machines[other].is_running) {
        (void)run_sync(other, false, one_in(4));
    }
}

bool model_call(enum call_kind kind) {
    struct machine *m = &w.machines[w.current];
    model_now_ns += CALL_NS;
    if (m->is_running && !m->is_dead && w.plot.before_call && kind != CALL_CHECKED) {
        m->is_dead = !w.plot.before_call();
    }
    if (m->is_running && m->calls_left > 0 && --m->calls_left == 0) {
        model_log("the process of %zu is killed", w.current);
        m->is_dead = true;
    }
    if (!m->is_running || m->is_dead || w.event_odds == 0 || !one_in(w.event_odds)) {
        return !m->is_running || !m->is_dead;
    }
    const uint64_t event = model_draw(16);
    if (event <= 2) {
        model_log("the process of %zu is killed", w.current);
        m->is_dead = true;
        if (event == 0) {
            world_cut_power();
        }
    } else if (event <= 4 && kind != CALL_OF_STATE) {
        model_log("a call of %zu fails", w.current);
        if (m->is_looking && kind != CALL_OF_FOLDER) {
            oracle_machine_blinded(w.current);
        }
        return false;
    } else if (kind == CALL_CHECKED) {
        return true;
    } else if (event == 5) {
        upset_swarm();
    } else if (event == 6) {
        folder_reconnect();
    } else if (event <= 9) {
        interleave(m);
    } else {
        act(one_in(4) ? FOLDER : w.current);
    }
    return !m->is_dead;
}

/* Random events would rarely hit a path between its check and its rename. */
void model_before_move(const char *path) {
    static struct model_listing before;
    struct machine *m = &w.machines[w.current];
    struct model_file file = {.size = SMALL_SIZE, .mode = draw_mode(), .owner = MODEL_USER};
    if (w.event_odds == 0 || m->is_dead || m->is_away || w.setup.sole_writer != NO_WRITER || !one_in(12)) {
        return;
    }
    (void)snprintf(file.path, sizeof(file.path), "%s", path);
    world_list(w.current, &before);
    model_now_ns += TIME_UNIT_NS;
    m->has_raced = true;
    save(w.current, file, false);
    oracle_user_changed(w.current, &before);
    note_visibility(false);
    m->calls_left = one_in(2) ? 3 : 0;
}

bool model_loses_reply(void) {
    return w.event_odds != 0 && one_in(12);
}

/* ---- the engine's surroundings ----------------------------------------------------------------------------------- */

/* The models have small files, so batches and the limits of the foreground must be small too. */
extern __typeof__(merge_admit) real_merge_admit __asm__("__real_merge_admit");
REPLACE(bool, merge_admit, struct merge *m, struct batch_limits limits) {
    limits.files = w.batch_files;
    return real_merge_admit(m, limits);
}

extern __typeof__(merge_admit_small) real_merge_admit_small __asm__("__real_merge_admit_small");
REPLACE(bool, merge_admit_small, struct merge *m, struct batch_limits limits) {
    const uint64_t growth = limits.bytes / FOREGROUND_BYTES;
    return real_merge_admit_small(m, (struct batch_limits){growth * w.batch_files, growth * 3 * SMALL_SIZE});
}

/* The files of users have no text, but those that the engine writes have. */
extern __typeof__(text_decode) real_text_decode __asm__("__real_text_decode");
REPLACE(int, text_decode, const void *bytes, size_t size, enum text_form form, struct text *out) {
    static const char *const lines[RULES] = {"", "/d", "/d/g", "b", ":junk", "*", "(?i)B", "b\xe4"};
    const char *line = lines[size / RULE_SIZE % RULES];
    if (model_content(bytes, size) == 0) {
        return real_text_decode(bytes, size, form, out);
    }
    return real_text_decode(line, strlen(line), form, out);
}

extern __typeof__(notice_rename) real_notice_rename __asm__("__real_notice_rename");
REPLACE(void, notice_rename, void *ctx, const char *path, const char *new_path) {
    w.notices++;
    real_notice_rename(ctx, path, new_path);
}

uint64_t world_count_notices(void) {
    return w.notices;
}

/* A call on the disk that fails in a scan, or in the reading of a file, hides a path. */
extern __typeof__(scan_tree) real_scan_tree __asm__("__real_scan_tree");
REPLACE(void, scan_tree, const struct scan_params *params, const struct tree_scope *scope, struct tree_entries *out) {
    w.machines[w.current].is_looking = params->prefix != NULL; /* and not for the trash */
    real_scan_tree(params, scope, out);
    w.machines[w.current].is_looking = false;
}

/* Only the workers of read_contents read local files. The flush that follows them hides nothing. */
extern __typeof__(read_contents) real_read_contents __asm__("__real_read_contents");
REPLACE(int, read_contents, struct two_way_pass *pass) {
    w.machines[w.current].is_about_to_read = true;
    return real_read_contents(pass);
}

extern __typeof__(pass_run_workers) real_pass_run_workers __asm__("__real_pass_run_workers");
REPLACE(int, pass_run_workers, struct two_way_pass *pass, item_test *takes, item_work *work) {
    struct machine *m = &w.machines[w.current];
    m->is_looking = m->is_about_to_read;
    m->is_about_to_read = false;
    const int exit_code = real_pass_run_workers(pass, takes, work);
    m->is_looking = false;
    return exit_code;
}

/* Random events would rarely hit a file between its plan and its step. */
extern __typeof__(merge_write_intents) real_merge_write_intents __asm__("__real_merge_write_intents");
REPLACE(void, merge_write_intents, struct merge *m, bool deletes) {
    real_merge_write_intents(m, deletes);
    if (w.plot.before_steps) {
        w.plot.before_steps();
    }
    for (uint64_t i = w.event_odds != 0 && one_in(6) ? model_draw(4) : 0; i > 0; i--) {
        w.is_before_steps = true;
        act(one_in(2) ? FOLDER : w.current);
        w.is_before_steps = false;
    }
}

static void mark_differences(struct mirror *mirror, const struct model_listing *a, const struct model_listing *b) {
    for (const struct model_file *f = a->files; f < a->files + a->count; f++) {
        bool is_same = false;
        for (const struct model_file *g = b->files; g < b->files + b->count; g++) {
            is_same |= strcmp(f->path, g->path) == 0 && f->content == g->content && f->mode == g->mode;
        }
        if (!is_same && (is_of_user(f) || strcmp(f->path, CONFIRMED_PATH) == 0)) {
            mirror_mark(mirror, MARK_ENTRY, f->path);
        }
    }
}

static void mark_changes(struct machine *m) {
    static struct model_listing now;
    for (size_t i = 0; i < COUNT_OF(m->seen); i++) {
        world_list(i == 0 ? w.current : FOLDER, &now);
        mark_differences(m->watcher, &now, &m->seen[i]);
        mark_differences(m->watcher, &m->seen[i], &now);
        m->seen[i] = now;
    }
}

static void run_pass(struct machine *m) {
    mark_changes(m);
    model_now_ns += PASS_NS;
    mirror_confirm(m->watcher, model_now_ns / NS_PER_MS);
    mirror_confirm_folder(m->watcher, model_now_ns / NS_PER_MS);
    m->is_in_pass = true;
    mirror_step(m->watcher, -1);
    m->is_in_pass = false;
    mark_changes(m); /* A follower also reports a path that another machine then changes back. */
}

static void run_background(const struct two_way *sync, bool runs_all) {
    for (size_t i = 0; i < BACKGROUND_PASSES_MAX; i++) {
        if (sync->background.passes[i] && (runs_all || one_in(2))) {
            model_run_thread(sync->background.passes[i]->thread);
        }
    }
}

REPLACE(int, mirror_run, const struct mirror_options *options, struct tree_options *tree, const struct tree *source,
        const struct tree *target) {
    struct machine *m = &w.machines[w.current];
    struct mirror mirror;
    const int exit_code = mirror_open(&mirror, options, tree, source, target);
    m->watcher = &mirror;
    m->seen[0].count = m->seen[1].count = 0;
    mirror_mark(&mirror, MARK_TREE, "");
    for (uint64_t i = 8 + model_draw(24); i > 0 && exit_code == CLI_DONE && !m->is_dead; i--) {
        run_pass(m);
        run_background(mirror.two_way, w.event_odds == 0);
        const uint64_t event = model_draw(8);
        if (event <= 1) {
            act(one_in(3) ? FOLDER : w.current);
        } else if (event == 2) {
            const size_t other = model_draw(MODEL_DISKS);
            act(other);
            if (!w.machines[other].is_running) {
                (void)run_sync(other, false, false);
            }
        } else if (event == 3 && one_in(6) && mirror.two_way->users == 0) {
            harm_machine();
        }
    }
    if (exit_code == CLI_DONE && !m->is_dead && one_in(2)) {
        model_log("the watcher of %zu is stopped", w.current);
        two_way_stop(mirror.two_way);
        mark_changes(m);
        dirty_hurry(&mirror.dirty);
        run_pass(m);
    }
    m->watcher = NULL;
    mirror_close(&mirror);
    return CLI_FAILED;
}

/* ---- runs -------------------------------------------------------------------------------------------------------- */

static int run_sync(size_t machine, bool watches, bool allows_empty) {
    struct machine *m = &w.machines[machine];
    const size_t before = select_machine(machine);
    const bool was_in_engine = w.is_in_engine;
    char option[MODEL_PATH_SIZE] = "", filter[MODEL_PATH_SIZE] = "";
    char *argv[ARGUMENTS_MAX + 1] = {(char[]){"sync"}, (char[]){"--two-way"}, (char[]){MODEL_ROOT},
                                     (char[]){MODEL_FOLDER}};
    int argc = 4;
    if (watches || allows_empty) {
        (void)snprintf(option, sizeof(option), "%s", watches ? "--watch" : "--allow-empty");
        argv[argc++] = option;
    }
    if (m->filter) {
        (void)snprintf(filter, sizeof(filter), "%s", m->filter->option);
        argv[argc++] = filter;
    }
    model_log("$ sync on %zu %s %s", machine, option, filter);
    privacy_run_begins(machine);
    optind = 0; /* getopt starts anew. */
    m->is_dead = m->has_raced = false;
    m->calls_left = 0;
    m->is_running = w.is_in_engine = true;
    const int exit_code = cli_run(&command_sync, argc, argv);
    m->is_running = false;
    m->was_killed |= m->is_dead;
    w.is_in_engine = was_in_engine;
    model_log("%zu exits with %d", machine, exit_code);
    (void)select_machine(before);
    if (has_all_disks()) {
        oracle_check_nothing_lost();
    }
    return exit_code;
}

/* The shared rules are a file like any other, so its edits and conflicts may bring it back. */
static void remove_rules(void) {
    static struct model_listing before;
    for (size_t side = 0; side <= FOLDER; side++) {
        (void)select_machine(side % MODEL_DISKS);
        world_list(side, &before);
        for (const struct model_file *f = before.files; f < before.files + before.count; f++) {
            if (strstr(f->path, IGNORE_SHARED_PATH) || strcmp(f->path, IGNORE_OWN_PATH) == 0) {
                side_of(side)->remove(f->path);
            }
        }
        oracle_user_changed(side, &before);
    }
}

/* The end of the shared rules gives a machine own ones, which only the next round removes. Until then, an ignored path
 * may keep a name that a stored file or directory needs, and the run must report that. */
static bool has_own_rules(size_t machine) {
    static struct model_listing files;
    world_list(machine, &files);
    for (const struct model_file *f = files.files; f < files.files + files.count; f++) {
        if (strcmp(f->path, IGNORE_OWN_PATH) == 0) {
            return true;
        }
    }
    return false;
}

void world_settle(void) {
    w.event_odds = 0;
    folder_is_full = false;
    for (size_t machine = 0; machine < MODEL_DISKS; machine++) {
        w.machines[machine].is_full = false;
        (void)select_machine(machine);
        if (w.machines[machine].is_away) {
            harm_machine();
        }
        disk_restrict(LIMIT_NONE, 0);
        end_hiding();
    }
    for (int round = 0; round < SETTLING_ROUNDS; round++) {
        const uint64_t writes = oracle_counts.writes;
        bool has_rules = false;
        remove_rules();
        for (size_t machine = 0; machine < MODEL_DISKS; machine++) {
            const int exit_code = run_sync(machine, false, true);
            has_rules |= has_own_rules(machine);
            if (exit_code != CLI_DONE && !w.setup.disks[machine].is_exfat && !has_own_rules(machine)) {
                model_fail("a run without faults fails");
            }
        }
        if (writes == oracle_counts.writes && !has_rules) {
            oracle_check_converged();
            return;
        }
    }
    model_fail("the machines keep changing files");
}

static void draw_setup(void) {
    w.setup.sole_writer = one_in(3) ? model_draw(FOLDER + 1) : NO_WRITER;
    w.setup.is_private = one_in(3);
    w.is_calm = one_in(2);
    w.hides = one_in(3);
    w.has_rules = !w.hides && w.setup.sole_writer == NO_WRITER && one_in(2);
    w.has_small_disks = one_in(4);
    w.batch_files = one_in(2) ? 2 : MODEL_FILES_MAX;
    for (size_t machine = 0; machine < MODEL_DISKS; machine++) {
        struct disk_shape *shape = &w.setup.disks[machine];
        *shape = (struct disk_shape){.is_exfat = one_in(5), .delays_names = true, .user = MODEL_USER};
        shape->has_unnamed_files = !shape->is_exfat && one_in(2);
        shape->has_exchange = !shape->is_exfat && !one_in(4);
        model_log("%zu has %s disk", machine, shape->is_exfat ? "an exFAT" : "a native");
        (void)select_machine(machine);
        disk_reset(*shape);
    }
}

static void limit_disk(void) {
    const enum disk_limit limit = one_in(2) ? LIMIT_SIZE : LIMIT_QUOTA;
    const uint64_t free_bytes = one_in(4) ? 0 : model_draw(4 * PHOTO_SIZE);
    model_log("%zu has %" PRIu64 " bytes left %s", w.current, free_bytes,
              limit == LIMIT_SIZE ? "on its disk" : "of its quota");
    disk_restrict(limit, free_bytes);
}

static void restrict_access(void) {
    static struct model_listing files;
    world_list(w.current, &files);
    model_now_ns += TIME_UNIT_NS;
    for (const struct model_file *f = files.files; f < files.files + files.count; f++) {
        if (is_of_user(f) && one_in(2)) {
            access_restrict(f);
        }
    }
}

static void run_seed(uint64_t seed) {
    memset(&w, 0, sizeof(w));
    model_begin_seed(seed);
    draw_setup();
    folder_reset();
    oracle_reset(&w.setup);
    for (int round = 0; round < ROUNDS; round++) {
        const size_t machine = model_draw(MODEL_DISKS);
        model_now_ns += one_in(3) ? 0 : model_draw(100) * NS_PER_SECOND;
        w.machines[machine].is_full = one_in(14);
        folder_is_full = one_in(14);
        (void)select_machine(machine);
        if (one_in(w.machines[machine].is_away ? 2 : 8)) {
            harm_machine();
        } else if (one_in(5)) {
            upset_swarm();
        }
        if (w.setup.sole_writer == NO_WRITER && !w.setup.disks[machine].is_exfat && one_in(8)) {
            restrict_access();
        }
        if (w.hides && one_in(3)) {
            hide_paths();
        }
        if (w.has_small_disks && one_in(2)) {
            limit_disk();
        }
        for (uint64_t i = model_draw(5); i > 0; i--) {
            act(one_in(2) ? machine : model_draw(FOLDER + 1));
        }
        w.event_odds = one_in(3) ? 0 : 20 << model_draw(4);
        (void)run_sync(machine, one_in(5), one_in(3));
    }
    world_settle();
    if (w.has_small_disks && w.setup.sole_writer == NO_WRITER) {
        (void)select_machine(0);
        stories_overfill(limit_disk);
    }
    episodes_run_one();
}

void world_begin_episode(size_t sole_writer) {
    memset(&w, 0, sizeof(w));
    draw_setup();
    w.setup.sole_writer = sole_writer;
    w.setup.is_private = w.hides = w.has_rules = w.has_small_disks = false;
    folder_reset();
    oracle_reset(&w.setup);
}

void world_begin_story(uint64_t seed, size_t sole_writer, bool is_exfat) {
    memset(&w, 0, sizeof(w));
    model_begin_seed(seed);
    w.setup.sole_writer = sole_writer;
    w.batch_files = MODEL_FILES_MAX;
    for (size_t machine = MODEL_DISKS; machine-- > 0;) {
        w.setup.disks[machine] = (struct disk_shape){
            .is_exfat = is_exfat, .has_exchange = !is_exfat, .delays_names = true, .user = MODEL_USER};
        (void)select_machine(machine);
        disk_reset(w.setup.disks[machine]);
    }
    folder_reset();
    oracle_reset(&w.setup);
}

int world_run_story(struct run_plot plot) {
    w.plot = plot;
    (void)select_machine(plot.machine);
    w.machines[plot.machine].filter = plot.excludes ? &filters[0] : NULL;
    const int exit_code = run_sync(plot.machine, false, plot.allows_empty);
    w.plot = (struct run_plot){0};
    return exit_code;
}

void world_interrupt_story(struct run_plot plot) {
    const struct run_plot outer = w.plot;
    (void)world_run_story(plot);
    w.plot = outer;
    (void)select_machine(outer.machine);
}

int main(int argc, char **argv) {
    const uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    const uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : DEFAULT_SEEDS;
    const int report_fd = model_begin("test_two_way_seeds");
    if (argc == 1) {
        stories_run();
        oracle_counts = (struct oracle_counts){0};
        folder_resumed_gets = 0;
    }
    for (uint64_t seed = first; seed < first + count; seed++) {
        run_seed(seed);
    }
    (void)dprintf(report_fd,
                  "%" PRIu64 " seeds: %" PRIu64 " saves, %" PRIu64 " steps, %" PRIu64 " conflicts, %" PRIu64
                  " resumed downloads\n",
                  count, oracle_counts.saves, oracle_counts.writes, oracle_counts.conflicts, folder_resumed_gets);
    return count < DEFAULT_SEEDS || (oracle_counts.conflicts > 0 && folder_resumed_gets > 0) ? 0 : 1;
}
