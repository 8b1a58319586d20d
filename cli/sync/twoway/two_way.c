/* Runs the passes of a single sync or of a watcher, and decides what becomes of the paths that a pass leaves. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/sync/twoway/status_internal.h"
#include "cli/tree/list/ignore_text.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define PASSES_MAX 8   /* A directory that replaces a conflicting file needs four. */
#define HEAVY_ITEMS 64 /* After a pass with this many items or bytes, free memory goes back to the system. */
#define HEAVY_BYTES (1 << 20)
/* The sender of a rename reads the file before it removes the old path. A copy with the same time waits as long. */
#define RENAME_WAIT_MS 3000
#define RENAME_BYTES_PER_MS 50000
/* While many files arrive, each pass lists the whole tree. The pause lets one listing serve more of them. */
#define CROWD_ITEMS 256
#define CROWD_PAUSE_MS 1500

/* These rules come first, so that no --include takes the names back. */
static int exclude_own_names(struct filter *filter) {
    static const char *const patterns[TWO_WAY_OWN_NAMES] = {TWO_WAY_HOME, PARTIAL_START "*"};
    for (size_t i = 0; i < COUNT_OF(patterns); i++) {
        if (filter_add(filter, FILTER_EXCLUDE, patterns[i], NULL) != 0) {
            cli_error("sync: --two-way allows at most %d patterns", FILTER_RULES_MAX - 2);
            return CLI_USAGE;
        }
        const struct filter_rule rule = filter->rules[filter->count - 1];
        memmove(filter->rules + 1, filter->rules, (filter->count - 1) * sizeof(rule));
        filter->rules[0] = rule;
    }
    return CLI_DONE;
}

int two_way_open(const struct two_way_params *params, struct two_way **ret_sync) {
    const char *root = params->directory->root;
    struct two_way *sync = *ret_sync = malloc(sizeof(*sync));
    CHECK(sync);
    *sync = (struct two_way){.params = *params, .watcher_lock = -1, .root = -1, .home = -1, .swap = -1};
    CHECK(pthread_mutex_init(&sync->mutex, NULL) == 0);
    sys_heap_limit_arenas(1); /* Each further one would keep the buffers that its workers have freed. */
    base_init(&sync->base);
    (void)gethostname(sync->host, sizeof(sync->host) - 1);
    params->options->one_file_system = true;
    sync->has_patterns = params->options->filter.count > 0;
    TRY(exclude_own_names(&params->options->filter));
    /* The mode of the root does not travel, and the other machines may rely on a private one. */
    const mode_t mode = SYS_HAS_MODES ? S_IRWXU : ACCESSPERMS;
    if (!params->options->dry_run && access(root, F_OK) != 0 && !sys_make_directory(AT_FDCWD, root, mode)) {
        cli_error("%s: %s", root,
                  errno == ENOENT ? "its parent directory does not exist; create that first" : strerror(errno));
        return CLI_FAILED;
    }
    sync->ignore.rules.spares_rules = true;
    ignore_text_name_root(&sync->ignore.rules, root);
    status_open(sync);
    if (!params->watches) {
        return CLI_DONE;
    }
    /* A watcher may begin offline, but not with a directory that it can never sync. */
    const int exit_code = home_enter(sync);
    home_leave(sync);
    TRY(exit_code == CLI_USAGE ? exit_code : CLI_DONE);
    return home_lock_watcher(sync);
}

void two_way_close(struct two_way *sync) {
    two_way_stop(sync);
    status_close(sync);
    base_release(&sync->base);
    background_release(&sync->background);
    key_set_clear(&sync->heirs);
    key_set_clear(&sync->confirmed.keys);
    ignore_set_release(&sync->ignore.rules);
    key_set_clear(&sync->ignore.kept);
    entries_release(&sync->ignore.marked);
    sys_close(sync->watcher_lock);
    CHECK(pthread_mutex_destroy(&sync->mutex) == 0);
    free(sync);
}

/* ---- the paths that a pass leaves -------------------------------------------------------------------------------- */

/* It has freed a name, or the trash has more space to give. */
static bool has_made_way(const struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const bool replaces = item->step == STEP_FETCH && item->entry[SIDE_LOCAL];
        if (item->state == ITEM_DONE && (step_deletes(item->step) || item->step == STEP_SET_ASIDE || replaces)) {
            return true;
        }
    }
    return false;
}

static bool may_succeed_next_time(const struct two_way_pass *pass) {
    const bool has_freed = has_made_way(pass);
    EACH_ITEM(item, pass) {
        if (item->state == ITEM_STALE || (has_freed && item->is_obstructed)) {
            return true;
        }
    }
    return pass->must_repeat;
}

static int run_phases(struct two_way_pass *pass) {
    const struct two_way *sync = pass->sync;
    TRY(pass_begin(pass));
    if (sync->is_stopping) {
        return pass_run_saves(pass);
    }
    if (sync->params.watches) {
        TRY(pass_run_foreground(pass));
        background_delay_failed(pass);
    } else {
        TRY(pass_run_batches(pass));
    }
    return pass_run_deletions(pass);
}

static int run_pass(struct two_way_pass *pass) {
    const int exit_code = run_phases(pass);
    pass_tidy(pass);
    return exit_code;
}

static int exit_code_of(const struct two_way_pass *pass, int exit_code) {
    const bool agrees = pass->counts.failed + pass->counts.held == 0;
    return exit_code != CLI_DONE || agrees ? exit_code : CLI_FAILED;
}

static void add_counts(struct two_way_counts *sum, const struct two_way_pass *pass) {
    sum->stored += pass->counts.stored;
    sum->fetched += pass->counts.fetched;
    sum->removed += pass->counts.removed;
    sum->trashed += pass->counts.trashed;
    sum->size += pass->counts.size;
    sum->sent += pass->up.sent;
    sum->already_stored += pass->up.already_stored + pass->down.already_stored;
    sum->unchanged = sum->passes == 0 ? pass->counts.unchanged : sum->unchanged;
    sum->passes++;
}

int two_way_run_once(struct two_way *sync) {
    const bool is_dry = sync->params.options->dry_run;
    for (;;) {
        struct two_way_pass *pass = pass_new(sync, &(const struct tree_pass){.interrupt_fd = -1});
        int exit_code = run_pass(pass);
        const bool is_last =
            exit_code != CLI_DONE || is_dry || sync->counts.passes + 1 == PASSES_MAX || !may_succeed_next_time(pass);
        if (is_last && exit_code == CLI_DONE) {
            report_problems(pass);
        }
        status_end_pass(pass, exit_code);
        if (is_last) {
            attention_publish(pass);
        }
        add_counts(&sync->counts, pass);
        if (is_last && (pass->merge.items || sync->counts.passes > 1)) {
            report_summary(pass, exit_code == CLI_DONE);
        }
        exit_code = exit_code_of(pass, exit_code);
        pass_free(pass);
        if (is_last) {
            const int written = cli_finish_output();
            return exit_code != CLI_DONE ? exit_code : written;
        }
    }
}

/* ---- a watcher's pass -------------------------------------------------------------------------------------------- */

/* A deletion waits for the files to which it may have moved, and a directory for its content. */
static bool waits_for_bulk(const struct two_way_pass *pass, const struct merge_item *item) {
    if (item->state != ITEM_OPEN || item->step != STEP_WAIT || pass->merge.refused_losses > 0) {
        return false;
    }
    const bool is_on_one_side = !item->entry[SIDE_LOCAL] || !item->entry[SIDE_STORED];
    return item_entry(item)->is_directory || (is_on_one_side && base_has(pass->merge.base, BASE_AGREED, item->key));
}

/* A held or forbidden path needs a user, so it waits for its next change or the rescan. */
static bool schedule_rest(const struct two_way_pass *pass, bool is_busy) {
    const struct tree_pass *hooks = &pass->hooks;
    const bool has_freed = has_made_way(pass);
    bool has_failed = false;
    EACH_ITEM(item, pass) {
        const char *path = item_entry(item)->path;
        const bool has_ended = item->state == ITEM_STALE || item->state == ITEM_BUSY || item->state == ITEM_FAILED;
        const bool awaits_deletion = item_is_waiting(item) && (step_deletes(item->step) || item->is_obstructed);
        if (item->must_repeat || (has_freed && item->is_obstructed)) {
            hooks->again(hooks->ctx, path);
        } else if (hooks->postponed && (awaits_deletion || item->awaits_source)) {
            hooks->postponed(hooks->ctx, path);
        } else if (is_busy && waits_for_bulk(pass, item)) {
            background_queue(pass->sync, item);
        } else if (item_is_waiting(item) || has_ended) {
            hooks->failed(hooks->ctx, path);
            has_failed = true;
        }
    }
    return has_failed;
}

static uint64_t rename_wait_ms(const struct two_way_pass *pass) {
    uint64_t bytes = 0;
    EACH_ITEM(item, pass) {
        bytes += item->awaits_source ? item->entry[SIDE_STORED]->size : 0;
    }
    return bytes > 0 ? RENAME_WAIT_MS + bytes / RENAME_BYTES_PER_MS : 0;
}

static void fail_paths(const struct tree_pass *hooks) {
    for (size_t i = 0; i < hooks->path_count; i++) {
        hooks->failed(hooks->ctx, hooks->paths[i].path);
    }
}

static bool concerns_users(struct two_way *sync, const struct tree_pass *hooks) {
    for (size_t i = 0; i < hooks->path_count; i++) {
        if (!two_way_ignores(sync, hooks->paths[i].path)) {
            return true;
        }
    }
    return false;
}

/* The installation of a download causes an event. Other disks may lack a ctime, or find the name in another spelling.
 */
static bool is_echo(const struct two_way *sync, const struct tree_path *marked) {
    const uint64_t key = rows_key((struct row_path){marked->path, false});
    struct agreed_row row;
    struct stat st;
    if (!marked->is_move || sync->volume.basis != VOLUME_NATIVE || !rows_get(&sync->base, key, marked->path, &row)) {
        return false;
    }
    if (base_has(&sync->base, BASE_INTENT, key) || !read_status(sync, marked->path, &st)) {
        return false;
    }
    return row.stamp[SIDE_LOCAL] == read_stamp(&sync->volume, &st);
}

/* Returns NULL if no path needs a pass. The background marks its own paths again when it returns them. */
static struct two_way_pass *new_pass_without_echoes(struct two_way *sync, struct tree_pass hooks) {
    if (!hooks.paths) {
        return pass_new(sync, &hooks);
    }
    struct tree_path *paths = calloc(hooks.path_count + 1, sizeof(*paths));
    size_t count = 0;
    CHECK(paths);
    for (size_t i = 0; i < hooks.path_count; i++) {
        const uint64_t key = rows_key((struct row_path){hooks.paths[i].path, false});
        if (!background_has_claimed(sync, key) && !is_echo(sync, &hooks.paths[i])) {
            paths[count++] = hooks.paths[i];
        }
    }
    hooks.paths = paths;
    hooks.path_count = count;
    struct two_way_pass *pass = concerns_users(sync, &hooks) ? pass_new(sync, &hooks) : NULL;
    free(paths);
    return pass;
}

/* The pass is freed, or handed over to its thread. */
static int run_watcher_pass(struct two_way_pass *pass, struct tree_pass *hooks, struct two_way_outlook *outlook,
                            bool *ret_is_heavy) {
    struct two_way *sync = pass->sync;
    const int exit_code = run_pass(pass);
    const bool may_continue = exit_code == CLI_DONE && pass_has_own_base(pass) && !sync->is_stopping;
    const bool has_bulk = may_continue && background_has_bulk(pass);
    bool has_failed = false;
    if (!background_is_busy(sync)) {
        key_set_clear(&sync->background.queued_sizes);
    }
    if (exit_code == CLI_DONE) {
        report_problems(pass);
        has_failed = schedule_rest(pass, has_bulk || background_is_busy(sync));
    } else {
        fail_paths(hooks);
    }
    status_end_pass(pass, exit_code);
    if (exit_code == CLI_DONE) {
        attention_publish(pass);
    }
    pass_note_copies(pass);
    hooks->counts.copied += pass->counts.stored + pass->counts.fetched;
    hooks->counts.bytes += pass->counts.size;
    hooks->counts.removed = pass->counts.removed + pass->counts.trashed;
    hooks->counts.ignored = pass->up.ignored;
    hooks->counts.failed = pass->counts.failed;
    outlook->rename_wait_ms = rename_wait_ms(pass);
    outlook->pause_ms = has_bulk && pass->merge.count >= CROWD_ITEMS ? CROWD_PAUSE_MS : 0;
    *ret_is_heavy = pass->merge.count + pass->merge.omitted >= HEAVY_ITEMS;
    if (!has_bulk || !background_start(pass)) {
        if (exit_code == CLI_DONE) {
            pass_keep_handle(pass);
        }
        pass_free(pass);
    }
    return has_failed ? CLI_FAILED : exit_code;
}

int two_way_run_pass(struct two_way *sync, struct tree_pass *hooks, struct two_way_outlook *out) {
    bool is_heavy = false;
    *out = (struct two_way_outlook){0};
    CHECK(pthread_mutex_lock(&sync->mutex) == 0);
    background_collect(sync, &hooks->counts);
    struct two_way_pass *pass = new_pass_without_echoes(sync, *hooks);
    const int exit_code = pass ? run_watcher_pass(pass, hooks, out, &is_heavy) : CLI_DONE;
    out->is_busy = background_is_busy(sync);
    CHECK(pthread_mutex_unlock(&sync->mutex) == 0);
    if (is_heavy || hooks->counts.bytes >= HEAVY_BYTES) {
        sys_heap_trim();
    }
    return exit_code;
}

const char *two_way_rest(struct two_way *sync, bool has_leftovers) {
    for (enum side side = SIDE_LOCAL; side < SIDES && !has_leftovers; side++) {
        accident_note_pause(&sync->memory[side], sys_boot_ms());
    }
    if (sys_boot_ms() >= sync->spare_until_ms) {
        shoal_close(sync->spare);
        sync->spare = NULL;
    }
    return ignore_poll(sync) ? IGNORE_SHARED_PATH : NULL;
}

/* The last handle has the interrupt that has come. */
void two_way_stop(struct two_way *sync) {
    background_wait(sync);
    shoal_close(sync->spare);
    sync->spare = NULL;
    sync->is_stopping = true;
}
