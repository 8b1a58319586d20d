/* See pair.h. */
#include "cli/sync/pair.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/bucket/losses.h"
#include "cli/sync/base_file.h"
#include "cli/sync/half_saved.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/disk/tick.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/system/system.h"

/* A one-way sync has no intents, so its base stores these in the rows of that kind. */
#define BASE_HALF_SAVED BASE_INTENT

/* An older base only reveals less, so most callers ignore a failure. */
bool pair_save(struct tree_pair *pair) {
    return pair->options->dry_run || base_file_save(pair->file, &pair->past.base);
}

static void save_hold(struct tree_pair *pair) {
    if (!pair_save(pair) && hold_is_active(&pair->past)) {
        cli_warning("cannot remember the held deletions in $XDG_STATE_HOME: %s; do not run this command again "
                    "before all files have returned",
                    strerror(errno));
    }
}

/* A new disk or directory may be more than half restored before a run lists it, so the hold cannot wait for that. */
void pair_check_root(struct tree_pair *pair, bool is_gone) {
    if (!pair->source->swarm && (is_gone || access(pair->source->root, F_OK) != 0)) {
        hold_everything(&pair->past);
        save_hold(pair);
    }
}

/* ---- the evidence ------------------------------------------------------------------------------------------------ */

static int read_record(struct tree_pair *pair, struct shoal *source, uint64_t *ret_stamp) {
    struct evidence *e = &pair->evidence;
    const int action = pair->options->dry_run ? SHOAL_BOOKMARK_CHECK : SHOAL_BOOKMARK_MOVE;
    if (!pair->has_swarm) {
        TRY(cli_report_last(shoal_swarm_id(source, &e->swarm)));
        pair->has_swarm = true;
        pair->past.loss.swarm = get_u64(e->swarm.bytes);
    }
    struct shoal_bookmark_token before = {0};
    (void)base_get(&pair->past.base, BASE_BOOKMARK, pair->past.loss.swarm, &before, sizeof(before));
    struct evidence now = {.folder = e->folder, .bookmark = before};
    TRY(evidence_use_bookmark(&now, source, action));
    base_put(&pair->past.base, BASE_BOOKMARK, pair->past.loss.swarm, &now.bookmark, sizeof(now.bookmark));
    e->is_rolled_back |= now.is_rolled_back;
    if (now.is_rolled_back && action == SHOAL_BOOKMARK_CHECK) {
        return CLI_FAILED;
    }
    if (now.is_rolled_back && memcmp(&before, &now.bookmark, sizeof(before)) == 0) {
        cli_error("sync: the swarm of %s was rolled back, and has not recorded that; see 'shoal status', and retry",
                  pair->source->root);
        return CLI_FAILED;
    }
    return evidence_read_stamp(e, source, ret_stamp);
}

static bool was_other_swarm(const struct tree_pair *pair) {
    return evidence_is_other_swarm(&pair->evidence, &pair->past.base, BASE_LAST_SWARM);
}

void pair_read_losses(struct tree_pair *pair, struct shoal *source) {
    struct loss_evidence *loss = &pair->past.loss;
    uint64_t stamp = 0;
    loss->is_unsure = read_record(pair, source, &stamp) != CLI_DONE;
    if (loss->is_unsure) {
        return;
    }
    /* A restored swarm has no record of what its backup lacks. A mirror halts instead. */
    loss->is_unrecorded = stamp == 0 && pair->past.holds && !pair->past.is_mirror && was_other_swarm(pair);
    pending_loss_follow(&pair->past, loss->is_unrecorded ? LOSSES_UNRECORDED : stamp);
}

/* A copy within one swarm, or with --at, is the usual way to return to older versions. A run into an empty target
 * needs the bookmark too, by which the next run notices a rollback. */
static bool heeds_losses(const struct tree_pair *pair) {
    const bool is_way_back = pair->source->swarm == pair->target->swarm || pair->options->at_ms != LISTING_NOW;
    return pair->source->swarm && (pair->options->plan.delete_extra || !is_way_back);
}

static void pair_before_listing(struct tree_memory *memory, struct transfer *t) {
    pair_read_losses(CONTAINER(memory, struct tree_pair, memory), t->source_side.shoal);
}

static void await_end_of_tick(const struct tree_entries *source) {
    uint64_t left_ms = 0;
    for (size_t i = 0; i < source->count; i++) {
        left_ms = MAX(left_ms, tick_left_for_file_ms(&(const struct volume){0}, source->all[i]));
    }
    tick_await(left_ms);
}

/* Another file may have moved to such a path, so the failure also stops the deletions. */
static void fail_half_saved(struct tree_pair *pair, struct transfer *t) {
    half_saved_defer(t, &pair->past.base, BASE_HALF_SAVED);
    for (size_t i = 0; i < t->source.count; i++) {
        if (t->source.all[i]->hints.is_deferred) {
            (void)transfer_error(t, t->from, t->source.all[i]->path, HALF_SAVED_TEXT);
            transfer_fail(t, t->source.all[i]);
        }
    }
}

static void pair_listed(struct tree_memory *memory, struct transfer *t) {
    struct tree_pair *pair = CONTAINER(memory, struct tree_pair, memory);
    const struct plan_input input = transfer_plan_input(t);
    struct loss_evidence *loss = &pair->past.loss;
    if (!pair->past.is_mirror && heeds_losses(pair)) {
        pair_read_losses(pair, t->source_side.shoal);
    }
    if (!pair->past.is_mirror) {
        copy_back_mark(t);
    }
    const bool is_recorded = !loss->is_unsure && loss->stamp != 0 && !loss->is_unrecorded;
    loss->time_ms = is_recorded ? evidence_last_loss_ms(&pair->evidence, t->source_side.shoal) : UINT64_MAX;
    pair->past.now_ms = sys_boot_ms();
    if (!pair->source->swarm) {
        await_end_of_tick(&t->source);
    }
    stamps_mark(&input);
    if (!pair->source->swarm && !pair->past.is_mirror) {
        fail_half_saved(pair, t);
    }
    hold_mark_arrivals(&input);
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

const char *option_to_copy_back(const struct tree_options *options) {
    if (options->plan.direction == PLAN_RESTORE && !options->policy.owners) {
        return " --no-owners"; /* The copies belong to this user, and root would store that. */
    }
    return options->bucket.updates ? " --bucket-settings" : "";
}

static void report_hold(const struct transfer *t, const struct plan_input *input) {
    const uint64_t held = t->plan.held - t->plan.held_for_loss;
    if (t->plan.ends_hold) {
        cli_log("sync: deletions in %s are no longer held back", t->to);
    }
    if (held == 0 || t->is_partial) {
        return;
    }
    const uint64_t total = t->plan.held + hold_count_files(input);
    const char *once = t->pass ? "without --watch and " : "";
    if (t->options->plan.direction == PLAN_RESTORE) {
        cli_error("sync: %s lacks %" PRIu64 " of the %" PRIu64 " files in %s, so their deletion is held back; "
                  "to delete them, run this sync once %swith --allow-empty, or always with --no-hold%s; "
                  "only if the folder has lost them, copy them back with 'sync --update%s' in the other direction",
                  t->from, held, total, t->to, once,
                  t->options->no_trash ? "" : ", and those that were never stored move to the trash",
                  option_to_copy_back(t->options));
        return;
    }
    cli_error("sync: %s lacks %" PRIu64 " of the %" PRIu64 " files in %s, so their deletion is held back; "
              "mount their disk, or copy them back with 'sync --update%s' in the other direction; "
              "to delete them, run this sync once %swith --allow-empty, or always with --no-hold",
              t->from, held, total, t->to, option_to_copy_back(t->options), once);
}

/* A later version can have an earlier time, as after `cp -p`. Only the user knows which version is the right one. */
static void report_skipped_by_update(const struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        const bool is_outdated = entry->plan.blocked && entry->run.has_failed && !entry->is_directory;
        if (is_outdated && entry_modified_ns(entry) > entry_modified_ns(entry->counterpart)) {
            cli_warning("the kept copy of %s has an earlier modification time, so --update skips it; if it is the "
                        "right version, copy it back with --only '/%s' instead of --update",
                        entry->name, entry_stored_path(entry));
        }
    }
}

static void report_last_copies(const struct tree_pair *pair, const struct transfer *t) {
    const bool is_other = pair->past.loss.is_unrecorded;
    if (pair->past.loss.is_unsure && !pair->evidence.is_rolled_back) {
        cli_error("sync: the record of loss for %s is unreadable, so %" PRIu64
                  " of the files in %s will not be deleted or replaced; correct the error above, and retry",
                  t->from, pair->held, t->to);
        return;
    }
    report_skipped_by_update(t);
    cli_error("sync: %s%s %s, so %" PRIu64 " of the files in %s will not be deleted or replaced; "
              "copy them back with 'sync --update%s' in the other direction, or give them up %s",
              is_other ? "" : "the swarm of ", t->from,
              is_other ? "is in another swarm than before" : "may have lost data", pair->held, t->to,
              option_to_copy_back(t->options),
              is_other ? "by running this sync once with --allow-empty" : "with 'shoal lost --accept'");
}

/* A script may change its source on purpose, with --no-hold. */
static void accept_swarm(struct tree_pair *pair, const struct transfer *t) {
    const bool is_other = was_other_swarm(pair);
    if (is_other && pair->held > 0 && (pair->past.loss.is_unsure || pair->past.loss.is_unrecorded)) {
        return; /* The old id holds these files in the next run too. */
    }
    if (is_other && t->plan.losses > 0) {
        cli_warning("%s is in another swarm than in the last run, and --delete removes the %" PRIu64
                    " files of %s that it lacks",
                    t->from, t->plan.losses, t->to);
    }
    base_put(&pair->past.base, BASE_LAST_SWARM, 0, &pair->evidence.swarm, sizeof(pair->evidence.swarm));
}

/* That is usual after a failover without a fence. */
static void warn_of_other_writers(const struct tree_pair *pair, const struct transfer *t) {
    const char *example = NULL;
    size_t count = 0;
    for (const struct plan_action *action = t->plan.actions; action < t->plan.actions + t->plan.count; action++) {
        const struct tree_entry *victim = action->kind == ACTION_DELETE ? action->entry : action->entry->counterpart;
        const bool is_undone = action->kind == ACTION_DELETE || action->kind == ACTION_TRANSFER;
        if (is_undone && victim && !victim->is_directory && stamps_show_other_writer(&pair->past, victim)) {
            example = victim->name;
            count++;
        }
    }
    if (example) {
        cli_warning("the mirror replaces or deletes files that another client has stored in %s since its last pass "
                    "(%zu, such as %s); after a failover, stop the mirror, and bring them back with 'shoal undo'",
                    t->to, count, example);
    }
}

/* An edit of an encrypted container looks like a file that has rotted, and only the user can tell which it is. */
static void warn_of_hidden_edits(const struct transfer *t) {
    if (t->options->plan.direction != PLAN_STORE || t->options->quiet || isatty(STDERR_FILENO) != 1) {
        return;
    }
    for (const struct plan_action *action = t->plan.actions; action < t->plan.actions + t->plan.count; action++) {
        const struct tree_entry *entry = action->entry, *copy = entry->counterpart;
        if (action->kind != ACTION_TRANSFER || !copy || !entry->has_digest || !copy->has_digest) {
            continue;
        }
        const bool looks_equal = entry->size == copy->size && entries_have_same_time(copy, entry);
        if (looks_equal && !digest_equal(&entry->digest, &copy->digest)) {
            cli_warning("%s/%s differs from its copy, although its size and time do not; if no program has edited it, "
                        "it is corrupt, and 'shoal undo' brings the copy back",
                        t->from, entry->path);
        }
    }
}

static void pair_planned(struct tree_memory *memory, struct transfer *t) {
    struct tree_pair *pair = CONTAINER(memory, struct tree_pair, memory);
    const struct plan_input input = transfer_plan_input(t);
    const bool deletes = t->options->plan.delete_extra && plan_may_delete(&t->plan, true);
    const bool is_news = !t->is_partial || pair->held == 0;
    report_hold(t, &input);
    pair->held = t->plan.held_for_loss + t->plan.outdated;
    if (pair->held > 0 && is_news) {
        report_last_copies(pair, t);
    }
    if (!pair->past.is_mirror && pair->has_swarm && deletes) {
        accept_swarm(pair, t);
    }
    warn_of_hidden_edits(t);
    if (pair->past.is_mirror && plan_keeps_names(&t->options->plan)) {
        warn_of_other_writers(pair, t);
    }
    if ((t->plan.count > 0 && pair->has_swarm) || hold_needs_memory(&pair->past)) {
        save_hold(pair); /* before any action, because the run may be killed */
    }
}

static void pair_applied(struct tree_memory *memory, struct transfer *t) {
    struct tree_pair *pair = CONTAINER(memory, struct tree_pair, memory);
    const struct plan_input input = transfer_plan_input(t);
    stamps_record(&input);
    hold_record(&input);
    if (t->gave_up == CLI_DONE) {
        pending_loss_record(&input);
    }
    if (plan_keeps_names(&t->options->plan)) {
        (void)pair_save(pair); /* After a kill, its own copies would seem to be another writer's. */
    }
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

void pair_open(struct tree_pair *pair, struct pair_mode mode, struct tree_options *options, const struct tree *source,
               const struct tree *target) {
    const bool is_waived = mode.no_hold || options->plan.allow_empty;
    const bool is_guarded = options->plan.delete_extra && !is_waived;
    *pair = (struct tree_pair){.options = options, .source = source, .target = target};
    pair->past.is_mirror = mode.is_mirror;
    pair->past.holds = is_guarded && (mode.hold || options->at_ms == LISTING_NOW); /* An earlier state may be small. */
    pair->past.is_strict = mode.hold;
    pair->past.has_stamps = mode.is_mirror || !source->swarm || !target->swarm || source->is_file_system;
    pair->evidence.folder = source->root;
    pair->memory = (struct tree_memory){&pair->past, pair_before_listing, pair_listed, pair_planned, pair_applied};
    options->memory = &pair->memory;

    base_path_find(source, target, pair->file);
    if (!source->swarm && !options->dry_run && pair->file[0] != '\0' && access(source->root, F_OK) == 0) {
        (void)sys_make_parents(pair->file, 0700); /* They may be part of the source, so they precede its listing. */
    }
    base_file_load(pair->file, &pair->past.base);
    if (pair->past.base.is_corrupt && !(mode.is_mirror && source->swarm)) { /* That mirror prints an error. */
        cli_warning("%s is corrupt, so this run knows nothing of earlier ones, and cannot notice a rollback",
                    pair->file);
    }
    const bool is_new = access(pair->file, F_OK) != 0;
    base_import(pair->file, !options->dry_run, &pair->past.base);
    if (is_new && base_path_make_room(pair->file, base_path_source_key(source), options->dry_run)) {
        stamps_note_dropped(&pair->past.base);
    }
    if (mode.is_mirror && is_waived) {
        hold_end(&pair->past);
    }
}

void pair_close(struct tree_pair *pair) {
    const struct tree *local = pair->target->swarm ? pair->source : pair->target;
    if (!local->swarm && !pair->options->dry_run) {
        base_path_note_directory(pair->file, local->root, &pair->past.base);
    }
    if (!pair->options->dry_run) {
        base_path_note_use(pair->file, base_path_source_key(pair->source), &pair->past.base);
    }
    (void)pair_save(pair);
    base_release(&pair->past.base);
    key_set_clear(&pair->past.recent.arrived);
    pair->options->memory = NULL;
}
