/* The phases of a pass. README.md says why they have this order.
 *
 *   list ──▶ evidence ──▶ for each batch: read, flush ──▶ plan ──▶ intents ──▶ steps ──▶ flush, bookmark ──▶ rows
 *                         then, for the deletions:        plan ──▶ intents ──▶ steps ──▶ flush ────────────▶ rows */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/interrupt.h"
#include "cli/sync/half_saved.h"
#include "cli/sync/twoway/status_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

/* The base is stored after each batch, so a killed run repeats at most one. */
#define BATCH_FILES 8192
#define BATCH_BYTES ((uint64_t)1 << 30)
/* A watcher copies this much of the edits, and of the other files, before it looks at further changes. */
#define FOREGROUND_FILES 64
#define FOREGROUND_BYTES ((uint64_t)256 << 10)
#define SMALL_BATCH_BYTES_MAX ((uint64_t)64 << 20) /* A stop reads no larger file, because no interrupt ends that. */
#define BATCH_GROWTH 4
/* The lookup of a path takes a round trip, and queries each partition of the bucket. It costs more than this many names
 * of a whole listing. */
#define LISTED_PER_LOOKUP 16
#define MANY_PATHS_MIN 64
#define THIN_BYTES ((uint64_t)8 << 20) /* Thinning lists the whole trash, so a partial pass waits for this many. */
#define HANDLE_MS 30000                /* A router may forget an older connection without notice. */

struct two_way_pass *pass_new(struct two_way *sync, const struct tree_pass *hooks) {
    struct two_way_pass *pass = calloc(1, sizeof(*pass));
    CHECK(pass);
    pass->sync = sync;
    pass->began_ms = sys_wall_ms();
    pass->hooks = *hooks;
    scope_init(&pass->scope, hooks->paths, hooks->path_count);
    pass->hooks.paths = NULL;
    pass->hooks.repeats = false;

    struct tree_options *up = &pass->up_options, *down = &pass->down_options;
    *up = *sync->params.options;
    up->plan = (struct plan_options){PLAN_STORE, .skip_unchanged = true, .keeps_newer = true};
    up->policy = (struct metadata_policy){0};
    up->verbose = up->dry_run = false;
    up->health.is_checked = !hooks->paths && sync->counts.passes == 0;
    *down = *up;
    down->plan.direction = PLAN_RESTORE;
    transfer_init(&pass->up, up, sync->params.directory, sync->params.folder, &pass->hooks);
    transfer_init(&pass->down, down, sync->params.folder, sync->params.directory, &pass->hooks);
    pass->down.progress.whole = &pass->up.progress;
    return pass;
}

void pass_keep_handle(struct two_way_pass *pass) {
    CHECK(!pass->sync->spare && !pass->sync->params.folder->shoal);
    pass->sync->spare = pass->up.target_side.shoal;
    pass->up.target_side.shoal = NULL;
}

void pass_free(struct two_way_pass *pass) {
    if (pass->is_entered) {
        home_leave(pass->sync);
    }
    pass->sync->params.options->has_warned_of_database |= pass->up_options.has_warned_of_database;
    merge_release(&pass->merge);
    plan_free_actions(&pass->down.plan); /* It only borrows the rest. */
    pass->up.source_side.root = -1;
    transfer_release(&pass->up);
    scope_release(&pass->scope);
    entries_release(&pass->causes);
    key_set_clear(&pass->claimed);
    key_set_clear(&pass->claimed_sizes);
    free(pass);
}

static bool is_needless(const struct tree_entry *entry) {
    return entry->hints.is_needless;
}

/* A rival for a directory's name can obstruct it, a conflict copy can save another, and the content of a larger file
 * can be reused. */
void pass_shrink(struct two_way_pass *pass) {
    pass->up_options.filter.next = pass->down_options.filter.next = NULL; /* Other passes change the rules. */
    EACH_ITEM(item, pass) {
        const bool is_rival = item + 1 != merge_end(&pass->merge) && item[1].key == (item->key ^ 1);
        const bool is_copy = conflict_is_name(sys_base_name(item_entry(item)->path));
        bool is_needed = is_rival || is_copy || key_set_has(&pass->claimed, item->key);
        for (enum side side = SIDE_LOCAL; side < SIDES; side++) {
            is_needed |= item->entry[side] && item->entry[side]->size >= REUSE_SIZE_MIN;
        }
        for (enum side side = SIDE_LOCAL; side < SIDES; side++) {
            if (item->entry[side]) {
                item->entry[side]->hints.is_needless = !is_needed && !item->entry[side]->is_directory;
            }
        }
    }
    plan_free_actions(&pass->down.plan);
    merge_remove(&pass->merge, is_needless);
    entries_remove(&pass->up.source, is_needless);
    entries_remove(&pass->up.destination, is_needless);
    pass->down.source = pass->up.destination;
    pass->down.destination = pass->up.source;
}

int item_fail(struct merge_item *item, int error) {
    const bool has_changed =
        error == ESTALE || error == ENOENT || error == ENOTDIR || error == EEXIST || error == ENOTEMPTY;
    item->state = has_changed ? ITEM_STALE : ITEM_FAILED;
    item->error = has_changed ? 0 : error;
    return CLI_FAILED;
}

/* ---- workers ----------------------------------------------------------------------------------------------------- */

struct item_runner {
    struct two_way_pass *pass;
    item_work *work;
};

static int run_item(void *ctx, struct pool_worker *worker, void *job) {
    const struct item_runner *runner = ctx;
    struct merge_item *item = job;
    if (!pass_has_own_base(runner->pass)) {
        item->state = ITEM_STALE;
        return CLI_DONE;
    }
    return runner->work(runner->pass, worker, item);
}

/* It fails only if the rest was not tried. */
int pass_run_workers(struct two_way_pass *pass, item_test *takes, item_work *work) {
    struct item_runner runner = {pass, work};
    transfer_start_pool(&pass->up, run_item, &runner);
    EACH_ITEM(item, pass) {
        if (takes(item) &&
            !pool_submit_transfer(&pass->up.pool, item, step_deletes(item->step) ? 0 : merge_larger_size(item))) {
            break;
        }
    }
    (void)pool_finish(&pass->up.pool);
    return pass->up.pool.gave_up;
}

static void allow_other_passes(const struct two_way_pass *pass, bool allows) {
    if (pass->is_background) {
        CHECK((allows ? pthread_mutex_unlock(&pass->sync->mutex) : pthread_mutex_lock(&pass->sync->mutex)) == 0);
    }
}

bool pass_has_own_base(const struct two_way_pass *pass) {
    return pass->generation == pass->sync->generation;
}

/* ---- the beginning ----------------------------------------------------------------------------------------------- */

static void prepare_items(struct two_way_pass *pass) {
    const bool watches = pass->sync->params.watches;
    if (!watches) {
        half_saved_defer(&pass->up, &pass->sync->base, BASE_HALF_SAVED);
    }
    EACH_ITEM(item, pass) {
        for (enum side side = SIDE_LOCAL; side < SIDES && item->state == ITEM_NEW; side++) {
            struct tree_entry *entry = item->entry[side];
            if (entry && pass->hooks.listed) {
                pass->hooks.listed(pass->hooks.ctx, &pass->up, entry);
            }
            if (entry) {
                entry->plan.taken = true;
                entry->plan.is_protected = entry->counterpart != NULL; /* for the order in which reuse.c tries them */
            }
        }
        const bool is_deferred = item->entry[SIDE_LOCAL] && item->entry[SIDE_LOCAL]->hints.is_deferred;
        if (item->state == ITEM_NEW && (is_deferred || background_has_claimed(pass->sync, item->key))) {
            item->state = watches ? ITEM_DEFERRED : ITEM_BUSY;
            item->cause = watches ? NULL : HALF_SAVED_TEXT;
        }
    }
}

static void share_listings(struct two_way_pass *pass) {
    const struct two_way *sync = pass->sync;
    const struct plan_options *plan = &sync->params.options->plan;
    struct transfer *up = &pass->up, *down = &pass->down;
    down->source = up->destination;
    down->destination = up->source;
    down->is_partial = up->is_partial;
    down->source_side.shoal = up->target_side.shoal;
    down->target_side.guard = up->source_side.guard;
    down->target_side.root = sync->root;
    pass->merge =
        (struct merge){.base = &pass->sync->base, .volume = sync->volume, .confirmed = &pass->sync->confirmed};
    pass->merge.options = (struct merge_options){.holds = !sync->params.no_hold && !plan->allow_empty,
                                                 .allows_empty = plan->allow_empty,
                                                 .is_decision = sync->is_decision,
                                                 .restores_held = sync->params.restores_held,
                                                 .max_delete = plan->max_delete};
    merge_begin(&pass->merge, (struct tree_entries *[]){&up->source, &up->destination}, &pass->scope,
                &up->options->filter);
}

static bool has_many_paths(const struct two_way_pass *pass) {
    const size_t count = pass->scope.paths.count;
    return count >= MANY_PATHS_MIN && count >= base_count(&pass->sync->base, BASE_AGREED) / LISTED_PER_LOOKUP;
}

/* Changes come in bursts, and each put causes a further pass. A whole pass also checks the health of a new handle. */
static int connect_pass(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct shoal *spare = sync->spare;
    sync->spare = NULL;
    const bool may_reuse = spare && !scope_is_whole(&pass->scope) && sys_boot_ms() < sync->spare_until_ms;
    if (may_reuse && shoal_finish(shoal_connect(spare)) == 0) {
        pass->up.target_side.shoal = spare;
        return CLI_DONE;
    }
    shoal_close(spare);
    sync->spare_until_ms = sys_boot_ms() + HANDLE_MS;
    return transfer_connect(&pass->up.target_side);
}

void pass_repeat_whole(struct two_way_pass *pass) {
    pass->must_repeat = true;
    if (pass->hooks.again) {
        pass->hooks.again(pass->hooks.ctx, "");
    }
}

int pass_begin(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    pass->is_entered = true;
    const uint64_t generation = sync->generation;
    TRY(home_enter(sync));
    if (generation != sync->generation && !scope_is_whole(&pass->scope)) {
        pass_repeat_whole(pass); /* Another process has written the base, and may have solved any problem. */
    }
    pass->up.source_side.root = sync->root;
    TRY(ignore_begin(pass));
    TRY(connect_pass(pass));
    const uint64_t connections = shoal_connections(pass->up.target_side.shoal);
    const bool is_first = sync->home < 0;
    if (is_first || has_many_paths(pass)) {
        scope_make_whole(&pass->scope);
    }
    TRY(ignore_list(pass));
    if (is_first) {
        TRY(home_create(sync, &pass->up.source));
    }
    if (!sync->params.watches && sync->counts.passes == 0) {
        sync->is_decision = home_has_refused_empty(sync);
    }
    pass->has_steps = sync->root < 0;
    share_listings(pass);
    TRY(ignore_check_items(pass));
    prepare_items(pass);
    ignore_find_junk(pass);
    merge_mark_heirs(&pass->merge, &sync->heirs);
    pass->generation = sync->generation;
    if (!pass->up.is_partial || !merge_is_quiet(&pass->merge)) {
        TRY(evidence_check(pass, connections));
    }
    places_note_listing(pass);
    confirm_begin(pass);
    pass->counts.unchanged = pass->merge.omitted;
    moves_pair(&pass->merge);
    if (pass->hooks.postponed) {
        moves_defer_halves(&pass->merge);
    }
    if (is_first) {
        report_short_retention(pass);
    }
    if (!pass->up.is_partial && !sync->params.options->dry_run) {
        trash_expire(sync);
        space_prepare(pass);
    }
    return CLI_DONE;
}

/* ---- steps ------------------------------------------------------------------------------------------------------- */

static bool is_local_step(const struct merge_item *item) {
    return item->step > STEP_RECORD && step_target(item->step) == SIDE_LOCAL;
}

static void apply_small_steps(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        if (!merge_is_due(item, false)) {
            continue;
        }
        const bool is_small = is_local_step(item) && (item_entry(item)->is_directory || !step_copies(item->step));
        if (item->step == STEP_RECORD) {
            item->state = ITEM_APPLIED;
        } else if (is_small && !interrupt_came(pass->up.interrupt_fd)) {
            local_apply(pass, item);
            (void)merge_is_due(item, false); /* A failure blocks its content. */
        }
    }
}

/* A file that cannot be renamed is downloaded. */
static void apply_renames(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        if (!merge_is_due_rename(item) || interrupt_came(pass->up.interrupt_fd)) {
            continue;
        }
        if (local_rename(pass, item)) {
            pass->down.already_stored += item->entry[SIDE_STORED]->size;
        } else {
            item->source = NULL;
        }
    }
}

static int apply_copies(struct two_way_pass *pass) {
    apply_small_steps(pass);
    apply_renames(pass);
    TRY(store_put(pass));
    return fetch_files(pass);
}

static int apply_deletions(struct two_way_pass *pass) {
    for (struct merge_item *item = pass->merge.items + pass->merge.count - 1; item > pass->merge.items; item--) {
        const struct merge_item *deleted = item->is_junk ? item->parent : item;
        if (deleted->state != ITEM_OPEN || deleted->step != STEP_TRASH || interrupt_came(pass->up.interrupt_fd)) {
            continue;
        }
        if (item->is_junk) {
            local_trash_junk(pass, item);
        } else {
            local_apply(pass, item);
        }
    }
    return store_remove(pass);
}

static int flush_steps(struct two_way_pass *pass, bool *ret_has_puts) {
    bool has_used_slots = false;
    EACH_ITEM(item, pass) {
        const bool is_applied = item->state == ITEM_APPLIED;
        item->parent->must_flush |= is_applied && is_local_step(item);
        has_used_slots |= is_applied && item->has_touched;
        *ret_has_puts |= is_applied && item->step == STEP_PUT;
    }
    if (has_used_slots && !sys_sync_directory(pass->sync->swap, ".") && errno != EINVAL) {
        return transfer_error(&pass->up, pass->up.from, TWO_WAY_HOME "/" HOME_SWAP, strerror(errno));
    }
    return read_flush_directories(pass);
}

static bool has_trashed_file(const struct merge_item *item) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    return item->state == ITEM_APPLIED && item->has_touched && local && !local->is_directory && !item->is_moved;
}

static void record(struct two_way_pass *pass, bool has_bookmark) {
    EACH_ITEM(item, pass) {
        if (item->state == ITEM_APPLIED && !item->is_source) {
            report_step(pass, item);
        }
        if (has_trashed_file(item)) {
            pass->sync->unthinned_bytes += item->entry[SIDE_LOCAL]->size + TRASH_ENTRY_BYTES;
        }
    }
    /* A script that follows the actions must see the new path of a file before the end of its old one. */
    EACH_ITEM(item, pass) {
        if (item->state == ITEM_APPLIED && item->is_source) {
            report_step(pass, item);
        }
    }
    moves_find_missed_edits(&pass->merge, notice_rename, pass->sync);
    places_note_results(pass);
    pass->must_repeat |= merge_record(&pass->merge, has_bookmark);
}

static int run_steps(struct two_way_pass *pass, bool deletes) {
    bool has_puts = false;
    local_check_conflict_names(pass);
    space_plan(pass);
    merge_write_intents(&pass->merge, deletes);
    if (deletes) {
        merge_guard_survivors(&pass->merge);
    }
    TRY(home_save(pass->sync));
    const uint64_t connections = shoal_connections(pass->up.target_side.shoal);

    allow_other_passes(pass, true);
    int exit_code = apply_copies(pass);
    if (exit_code == CLI_DONE && deletes) {
        exit_code = apply_deletions(pass);
    }
    const int flushed = flush_steps(pass, &has_puts);
    progress_clear(&pass->up.progress);
    allow_other_passes(pass, false);
    space_review(pass);
    TRY(flushed);

    const bool has_bookmark = has_puts && exit_code == CLI_DONE && evidence_covers_puts(pass, connections);
    if (!pass_has_own_base(pass)) {
        pass->must_repeat = true;
        return CLI_FAILED;
    }
    record(pass, has_bookmark);
    if (deletes && merge_settle_survivors(&pass->merge)) {
        pass_repeat_whole(pass);
    }
    TRY(home_save(pass->sync));
    return exit_code;
}

static int run_batch(struct two_way_pass *pass) {
    allow_other_passes(pass, true);
    const int exit_code = read_contents(pass);
    allow_other_passes(pass, false);
    TRY(exit_code);
    if (!pass_has_own_base(pass)) {
        return CLI_FAILED;
    }
    merge_plan_files(&pass->merge);
    merge_plan_directories(&pass->merge);
    return pass->sync->params.options->dry_run ? CLI_DONE : run_steps(pass, false);
}

static void note_progress(struct two_way_pass *pass) {
    status_note_progress(pass);
    if (pass->up.progress.enabled) {
        struct progress_amount rest = {0};
        EACH_ITEM(item, pass) {
            if (item->state == ITEM_NEW && merge_has_new_file(&pass->merge, item)) {
                rest.files++;
                rest.bytes += merge_larger_size(item);
            }
        }
        progress_set_rest(&pass->up.progress, rest);
    }
}

int pass_run_batches(struct two_way_pass *pass) {
    for (bool has_more = true; has_more;) {
        note_progress(pass);
        has_more = merge_admit(&pass->merge, (struct batch_limits){BATCH_FILES, BATCH_BYTES});
        TRY(run_batch(pass));
        background_end_batch(pass);
    }
    return CLI_DONE;
}

int pass_run_foreground(struct two_way_pass *pass) {
    note_progress(pass);
    (void)merge_admit_small(&pass->merge, (struct batch_limits){FOREGROUND_FILES, FOREGROUND_BYTES});
    return run_batch(pass);
}

/* Documents then arrive before photos, and their next edits do not wait for those. */
static int run_smallest_first(struct two_way_pass *pass) {
    for (struct batch_limits limits = {FOREGROUND_FILES, FOREGROUND_BYTES}; limits.bytes <= SMALL_BATCH_BYTES_MAX;) {
        note_progress(pass);
        if (merge_admit_small(&pass->merge, limits)) {
            TRY(run_batch(pass));
            background_end_batch(pass);
        }
        limits = (struct batch_limits){MIN(BATCH_GROWTH * limits.files, BATCH_FILES), BATCH_GROWTH * limits.bytes};
    }
    return CLI_DONE;
}

int pass_run_bulk(struct two_way_pass *pass) {
    TRY(run_smallest_first(pass));
    return background_has_bulk(pass) ? pass_run_batches(pass) : CLI_DONE;
}

int pass_run_saves(struct two_way_pass *pass) {
    merge_keep_saves(&pass->merge);
    return run_smallest_first(pass);
}

static bool has_step(const struct two_way_pass *pass, enum merge_step step) {
    EACH_ITEM(item, pass) {
        if (item->state == ITEM_OPEN && item->step == step) {
            return true;
        }
    }
    return false;
}

static void judge_deletions(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct key_set busy_sizes = {0};
    background_list_sizes(pass, &busy_sizes);
    merge_plan_directories(&pass->merge); /* The steps may have found further obstacles. */
    merge_judge(&pass->merge, sync->memory, &busy_sizes, sys_boot_ms());
    key_set_clear(&busy_sizes);
    places_hold_hidden(pass);
    merge_plan_directories(&pass->merge);
}

/* A confirmation precedes its deletions, so that no watcher holds them. A full bucket may take it only afterwards. */
static int delete_and_confirm(struct two_way_pass *pass) {
    struct confirmations given = {.left = pass->merge.left, .deleter = pass->sync->identity};
    confirmed_find_given(&pass->merge, &given.keys);
    const bool is_shared = confirm_share_or_owe(pass, &given);
    const int exit_code = run_steps(pass, true);
    given.deleter = 0;
    if (is_shared && exit_code == CLI_DONE) {
        (void)confirm_share_or_owe(pass, &given);
    }
    key_set_clear(&given.keys);
    return exit_code;
}

static int run_deletions(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    if (has_step(pass, STEP_TRASH)) {
        TRY(confirm_load(pass));
    } else if (!has_step(pass, STEP_REMOVE)) {
        return CLI_DONE;
    }
    judge_deletions(pass);
    if (sync->params.options->dry_run) {
        return CLI_DONE;
    }
    merge_confirm_moves(&pass->merge, local_has_arrived, sync);
    const int exit_code = delete_and_confirm(pass);
    merge_find_heirs(&pass->merge, &sync->heirs);
    merge_mark_heirs(&pass->merge, &sync->heirs);
    return exit_code;
}

/* A user may have ignored a directory during the listing, and then deleted it. A step may change the shared rules. */
int pass_run_deletions(struct two_way_pass *pass) {
    confirm_drop_returned(pass);
    if (merge_date_failures(&pass->merge, !pass->up.is_partial, sys_wall_ms())) {
        pass_repeat_whole(pass);
    }
    TRY(ignore_review(pass));
    if (!pass->hooks.postponed && pass_has_own_base(pass)) {
        TRY(run_deletions(pass));
        TRY(ignore_review(pass));
    }
    places_settle(pass);
    confirm_retry(pass);
    ignore_note_kept(pass);
    return home_note_allow_empty(pass->sync);
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

static bool has_fitted_all(const struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        if (item->lacks_space || item->state == ITEM_NEW || item->state == ITEM_DEFERRED) {
            return false;
        }
    }
    return !pass->up.is_partial;
}

void pass_note_copies(const struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        struct tree_entry *local = item->entry[SIDE_LOCAL];
        if (local && local->run.is_transferred && pass->hooks.copied) {
            pass->hooks.copied(pass->hooks.ctx, local);
            local->run.is_transferred = false;
        }
    }
}

void pass_tidy(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    if (sync->params.options->dry_run || sync->swap < 0) {
        return;
    }
    if (sync->unthinned_bytes > (pass->up.is_partial ? THIN_BYTES : 0)) {
        trash_thin(sync, space_for_versions(sync));
        sync->unthinned_bytes = 0;
    }
    space_keep_spare(pass);
    if (pass->merge.items && has_fitted_all(pass)) {
        key_set_clear(&sync->heirs);
        space_relax(sync);
    }
}
