/* Runs the passes of a single sync or of a watcher, and decides what becomes of the paths that a pass leaves. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/sync/twoway/status_internal.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/backoff.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define PASSES_MAX 8   /* A directory that replaces a conflicting file needs four. */
#define HEAVY_ITEMS 64 /* After a pass with this many items or bytes, free memory goes back to the system. */
#define HEAVY_BYTES (1 << 20)
#define LARGE_RETRY_MIN_MS 2000
#define LARGE_RETRY_MAX_MS 600000

/* These rules come first, so that no --include takes the names back. */
static int exclude_own_names(struct filter *filter) {
    static const char *const patterns[] = {TWO_WAY_HOME, PARTIAL_START "*"};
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
    store_init_source(sync);
    (void)gethostname(sync->host, sizeof(sync->host) - 1);
    params->options->one_file_system = true;
    TRY(exclude_own_names(&params->options->filter));
    /* The mode of the root does not travel, and the other machines may rely on a private one. */
    const mode_t mode = SYS_HAS_MODES ? S_IRWXU : ACCESSPERMS;
    if (!params->options->dry_run && access(root, F_OK) != 0 && !sys_make_directory(AT_FDCWD, root, mode)) {
        cli_error("%s: %s", root,
                  errno == ENOENT ? "its parent directory does not exist; create that first" : strerror(errno));
        return CLI_FAILED;
    }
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
    two_way_wait(sync);
    status_close(sync);
    shoal_close(sync->spare);
    base_release(&sync->base);
    key_set_clear(&sync->failed_large);
    key_set_clear(&sync->unfitting_large);
    key_set_clear(&sync->heirs);
    key_set_clear(&sync->confirmed);
    ignore_release(&sync->ignore);
    sys_close(sync->watcher_lock);
    CHECK(pthread_mutex_destroy(&sync->mutex) == 0);
    free(sync);
}

/* ---- the paths that a pass leaves -------------------------------------------------------------------------------- */

static bool is_waiting(const struct merge_item *item) {
    const bool is_settled = item->step == STEP_NONE || item->step == STEP_HOLD;
    return item->state == ITEM_OPEN && !is_settled;
}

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

static bool needs_large_pass(const struct merge_item *item) {
    return item->state == ITEM_NEW;
}

/* This precedes the deletions, because a large file that is still to be tried delays all of its size. */
static void delay_failed_large_files(const struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    if (sys_boot_ms() >= sync->retry_ms) {
        key_set_clear(&sync->failed_large);
        key_set_clear(&sync->unfitting_large);
    }
    EACH_ITEM(item, pass) {
        if (needs_large_pass(item) && key_set_has(&sync->unfitting_large, item_fingerprint(item))) {
            item_lacks_space(item, 0); /* Its own pass has reported it. */
        } else if (needs_large_pass(item) && key_set_has(&sync->failed_large, item_fingerprint(item))) {
            item->state = ITEM_FAILED;
        }
    }
}

static int run_phases(struct two_way_pass *pass) {
    TRY(pass_begin(pass));
    TRY(pass_run_batches(pass));
    delay_failed_large_files(pass);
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

/* ---- passes of large files --------------------------------------------------------------------------------------- */

static void note_copies(const struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        struct tree_entry *local = item->entry[SIDE_LOCAL];
        if (local && local->run.is_transferred && pass->hooks.copied) {
            pass->hooks.copied(pass->hooks.ctx, local);
            local->run.is_transferred = false;
        }
    }
}

/* A large file that has failed is not read again until it changes, or the backoff has passed. */
static void note_failure(struct two_way *sync, const struct merge_item *item) {
    if (sync->failed_large.count == 0) {
        sync->backoff_ms = backoff_next_ms(sync->backoff_ms, LARGE_RETRY_MIN_MS, LARGE_RETRY_MAX_MS);
        sync->retry_ms = sys_boot_ms() + sync->backoff_ms;
    }
    key_set_add(&sync->failed_large, item_fingerprint(item));
    if (item->lacks_space) {
        key_set_add(&sync->unfitting_large, item_fingerprint(item));
    }
}

static void *large_pass_main(void *ctx) {
    struct two_way_pass *pass = ctx;
    struct two_way *sync = pass->sync;
    CHECK(pthread_mutex_lock(&sync->mutex) == 0);
    const int exit_code = pass_run_batches(pass); /* The next pass finds what is left. */
    pass_tidy(pass);
    report_problems(pass);
    status_end_pass(pass, exit_code);
    note_copies(pass);
    EACH_ITEM(item, pass) {
        if (!key_set_has(&pass->claimed, item->key)) {
            continue;
        }
        if (item->state != ITEM_DONE && !step_deletes(item->step)) {
            note_failure(sync, item);
        }
        pass->hooks.again(pass->hooks.ctx, item_entry(item)->path);
    }
    sync->backoff_ms = sync->failed_large.count > 0 ? sync->backoff_ms : 0;
    home_leave(sync);
    pass->is_entered = false;
    pass->has_ended = true;
    CHECK(pthread_mutex_unlock(&sync->mutex) == 0);
    return NULL;
}

static void end_large_pass(struct two_way *sync, size_t index) {
    pass_free(sync->large[index]);
    sync->large[index] = NULL;
}

static void collect_large_passes(struct two_way *sync, struct tree_counts *counts) {
    for (size_t i = 0; i < LARGE_PASSES_MAX; i++) {
        const struct two_way_pass *pass = sync->large[i];
        if (pass && pass->has_ended) {
            CHECK(pthread_join(pass->thread, NULL) == 0);
            counts->copied += pass->counts.stored + pass->counts.fetched;
            counts->bytes += pass->counts.size;
            end_large_pass(sync, i);
        }
    }
}

void two_way_wait(struct two_way *sync) {
    for (size_t i = 0; i < LARGE_PASSES_MAX; i++) {
        if (sync->large[i]) {
            CHECK(pthread_join(sync->large[i]->thread, NULL) == 0);
            CHECK(pthread_mutex_lock(&sync->mutex) == 0);
            end_large_pass(sync, i);
            CHECK(pthread_mutex_unlock(&sync->mutex) == 0);
        }
    }
}

/* The new pass takes the large files, and the files that wait for them. Its listing will be old, so it deletes
 * nothing. */
static void claim_paths(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const bool is_directory = item_entry(item)->is_directory;
        const bool continues = needs_large_pass(item) || (is_waiting(item) && !step_deletes(item->step));
        if (continues && !is_directory) {
            key_set_add(&pass->claimed, item->key);
        }
        for (enum side side = SIDE_LOCAL; side < SIDES && needs_large_pass(item); side++) {
            if (item->entry[side]) {
                key_set_add(&pass->claimed_sizes, item->entry[side]->size);
            }
        }
        const bool has_failed_directory = is_directory && (item->state == ITEM_FAILED || item->state == ITEM_STALE);
        if (!continues && item->state != ITEM_DONE && !has_failed_directory) {
            item->state = ITEM_DEFERRED;
        }
    }
}

static bool start_large_pass(struct two_way *sync, struct two_way_pass *pass) {
    for (size_t i = 0; i < LARGE_PASSES_MAX; i++) {
        if (!sync->large[i] && pthread_create(&pass->thread, NULL, large_pass_main, pass) == 0) {
            claim_paths(pass);
            pass_shrink(pass);
            pass->is_large = true;
            pass->counts = (struct two_way_counts){0};
            sync->large[i] = pass;
            return true;
        }
    }
    return false;
}

/* ---- a watcher's pass -------------------------------------------------------------------------------------------- */

/* A held or forbidden path needs a user, so it waits for its next change or the rescan. */
static bool schedule_rest(const struct two_way_pass *pass) {
    const struct tree_pass *hooks = &pass->hooks;
    const bool has_freed = has_made_way(pass);
    bool has_failed = false;
    EACH_ITEM(item, pass) {
        const char *path = item_entry(item)->path;
        const bool has_ended = item->state == ITEM_STALE || item->state == ITEM_BUSY || item->state == ITEM_FAILED;
        if (item->must_repeat || (has_freed && item->is_obstructed)) {
            hooks->again(hooks->ctx, path);
        } else if (is_waiting(item) && hooks->postponed && (step_deletes(item->step) || item->is_obstructed)) {
            hooks->postponed(hooks->ctx, path);
        } else if (is_waiting(item) || has_ended) {
            hooks->failed(hooks->ctx, path);
            has_failed = true;
        }
    }
    return has_failed;
}

static void fail_paths(const struct tree_pass *hooks) {
    for (size_t i = 0; i < hooks->path_count; i++) {
        hooks->failed(hooks->ctx, hooks->paths[i].path);
    }
}

static bool hand_over(struct two_way_pass *pass, bool *ret_has_failed) {
    bool has_large = false;
    EACH_ITEM(item, pass) {
        has_large |= needs_large_pass(item);
    }
    if (!has_large || start_large_pass(pass->sync, pass)) {
        return has_large;
    }
    EACH_ITEM(item, pass) {
        if (needs_large_pass(item)) {
            pass->hooks.failed(pass->hooks.ctx, item_entry(item)->path);
        }
    }
    *ret_has_failed = true;
    return false;
}

static bool concerns_users(struct filter *filter, const struct tree_pass *hooks) {
    for (size_t i = 0; i < hooks->path_count; i++) {
        const char *path = hooks->paths[i].path;
        if (filter_judge(filter, path, false) != FILTER_EXCLUDED || filter_descends(filter, path)) {
            return true;
        }
    }
    return false;
}

/* The installation of a download causes an event. Other disks may lack a ctime, or find the name in another spelling.
 */
static bool is_echo(const struct two_way *sync, const struct tree_path *marked) {
    const uint64_t key = rows_key((struct row_path){marked->path, false});
    char path[2 * PATH_MAX];
    struct agreed_row row;
    struct stat st;
    if (!marked->is_move || sync->volume.basis != VOLUME_NATIVE || !rows_get(&sync->base, key, marked->path, &row)) {
        return false;
    }
    (void)snprintf(path, sizeof(path), "%s/%s", sync->params.directory->root, marked->path);
    if (base_has(&sync->base, BASE_INTENT, key) || fstatat(AT_FDCWD, path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    return row.stamp[SIDE_LOCAL] == read_stamp(&sync->volume, &st);
}

/* Returns NULL if no path needs a pass. */
static struct two_way_pass *new_pass_without_echoes(struct two_way *sync, struct tree_pass hooks) {
    if (!hooks.paths) {
        return pass_new(sync, &hooks);
    }
    struct tree_path *paths = calloc(hooks.path_count + 1, sizeof(*paths));
    size_t count = 0;
    CHECK(paths);
    for (size_t i = 0; i < hooks.path_count; i++) {
        if (!is_echo(sync, &hooks.paths[i])) {
            paths[count++] = hooks.paths[i];
        }
    }
    hooks.paths = paths;
    hooks.path_count = count;
    struct two_way_pass *pass = concerns_users(&sync->params.options->filter, &hooks) ? pass_new(sync, &hooks) : NULL;
    free(paths);
    return pass;
}

/* The pass is freed, or handed over to its thread. */
static int run_watcher_pass(struct two_way_pass *pass, struct tree_pass *hooks, bool *ret_is_heavy) {
    int exit_code = run_pass(pass);
    bool has_failed = false, continues = false;
    if (exit_code == CLI_DONE) {
        report_problems(pass);
        has_failed = schedule_rest(pass);
    } else {
        fail_paths(hooks);
    }
    status_end_pass(pass, exit_code);
    note_copies(pass);
    hooks->counts.copied += pass->counts.stored + pass->counts.fetched;
    hooks->counts.bytes += pass->counts.size;
    hooks->counts.removed = pass->counts.removed + pass->counts.trashed;
    hooks->counts.failed = pass->counts.failed;
    *ret_is_heavy = pass->merge.count >= HEAVY_ITEMS;
    if (exit_code == CLI_DONE) {
        continues = hand_over(pass, &has_failed);
    }
    if (exit_code == CLI_DONE && !continues) {
        pass_keep_handle(pass);
    }
    if (!continues) {
        pass_free(pass);
    }
    return has_failed ? CLI_FAILED : exit_code;
}

void two_way_rest(struct two_way *sync) {
    if (sys_boot_ms() >= sync->spare_until_ms) {
        shoal_close(sync->spare);
        sync->spare = NULL;
    }
}

int two_way_run_pass(struct two_way *sync, struct tree_pass *hooks) {
    bool is_heavy = false;
    CHECK(pthread_mutex_lock(&sync->mutex) == 0);
    collect_large_passes(sync, &hooks->counts);
    struct two_way_pass *pass = new_pass_without_echoes(sync, *hooks);
    const int exit_code = pass ? run_watcher_pass(pass, hooks, &is_heavy) : CLI_DONE;
    CHECK(pthread_mutex_unlock(&sync->mutex) == 0);
    if (is_heavy || hooks->counts.bytes >= HEAVY_BYTES) {
        sys_heap_trim();
    }
    return exit_code;
}
