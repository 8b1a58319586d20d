/* A single sync, with the parts of a mirror that need no follower. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/mirror/compared_internal.h"
#include "cli/mirror/copy_back_internal.h"
#include "cli/mirror/hold_internal.h"
#include "cli/mirror/loss_guard_internal.h"
#include "cli/mirror/mirror.h"
#include "cli/term/losses.h"
#include "cli/tree/timed_listing.h"

struct single_run {
    bool compares, warns;
    struct compared_files compared;
    struct deletion_hold hold;
    struct loss_guard guard;
};

static void read_losses(void *ctx, struct transfer *t) {
    struct single_run *run = ctx;
    loss_guard_read(&run->guard, t->source_side.shoal, t->options->dry_run);
}

/* A copy within one swarm, or with --at, is the usual way to return to older versions. A run into an empty target
 * needs the guard for its bookmark, by which the next run notices a rollback. */
static bool needs_loss_guard(const struct transfer *t) {
    return t->source_side.tree->swarm != t->target_side.tree->swarm && t->options->at_ms == LISTING_NOW;
}

static void trees_listed(void *ctx, struct transfer *t) {
    struct single_run *run = ctx;
    if (!t->options->plan.delete_extra && needs_loss_guard(t)) {
        loss_guard_open(&run->guard, t->source_side.tree, t->target_side.tree);
    }
    read_losses(run, t);
    loss_guard_save(&run->guard); /* before any copy, because the run may be killed */
    loss_guard_mark(&run->guard, t);
    copy_back_mark(t);
    compared_mark_others(&run->compared, t);
}

static void plan_applied(void *ctx, const struct transfer *t) {
    struct single_run *run = ctx;
    loss_guard_clear(&run->guard, t);
    if (run->compares) {
        compared_remember(&run->compared, t);
    }
}

static void warn_of_losses(const struct transfer *t) {
    if (plan_may_delete(&t->plan, true) && hold_is_due(t)) {
        cli_warning("%s lacks %" PRIu64 " of the %" PRIu64 " files in %s, and --delete removes them; "
                    "--hold keeps the files after such a loss, and --no-hold omits this warning",
                    t->from, t->plan.losses, hold_count_files(t), t->to);
    }
}

/* A restored swarm has no record of what its backup lacks. A script may also change its source on purpose. */
static void warn_of_other_swarm(const struct loss_guard *guard, const struct transfer *t) {
    char file[PATH_MAX];
    struct shoal_digest last;
    state_find_file(guard->source, guard->target, STATE_LAST_SWARM, file);
    const bool is_known = state_read_id(file, &last);
    if (is_known && memcmp(&last, &guard->swarm, sizeof(last)) == 0) {
        return;
    }
    if (is_known && guard->held > 0 && (guard->is_unsure || guard->stamp == LOSSES_UNRECORDED)) {
        return; /* The old id holds these files in the next run too. */
    }
    if (is_known && t->plan.losses > 0) {
        cli_warning("%s is in another swarm than in the last run, and --delete removes the %" PRIu64
                    " files of %s that it lacks",
                    t->from, t->plan.losses, t->to);
    }
    if (!t->options->dry_run) {
        (void)state_write_id(file, &guard->swarm);
    }
}

static void plan_made(void *ctx, struct transfer *t) {
    struct single_run *run = ctx;
    if (run->hold.is_enabled) {
        hold_review(&run->hold, t, false, 0);
    }
    loss_guard_withhold(&run->guard, t);
    if (run->guard.is_loaded && t->options->plan.delete_extra && plan_may_delete(&t->plan, true)) {
        warn_of_other_swarm(&run->guard, t);
    }
    if (run->warns) {
        warn_of_losses(t);
    }
}

int mirror_run_once(const struct mirror_options *options, struct tree_options *tree, const struct tree *source,
                    const struct tree *target) {
    struct single_run run = {0};
    tree->hooks = (struct tree_hooks){
        .begun = read_losses, .listed = trees_listed, .planned = plan_made, .applied = plan_applied, .ctx = &run};
    if (tree->plan.delete_extra) {
        loss_guard_open(&run.guard, source, target);
    }
    /* Between folders, only a file that was written in a mount is compared by size and time. */
    if (source->is_file_system && target->swarm) {
        compared_open(&run.compared, source, target);
        run.compares = true;
    }

    const bool is_guarded = tree->plan.delete_extra && !tree->plan.allow_empty && !options->no_hold;
    if (is_guarded && options->hold) {
        hold_open(&run.hold, tree, false, source, target);
        run.guard.holds_other_swarm = true;
    }
    run.warns = is_guarded && !options->hold;
    if (!source->swarm && access(source->root, F_OK) != 0) {
        hold_everything(&run.hold);
    }

    const int exit_code = tree_sync(tree, source, target, NULL);
    tree->hooks = (struct tree_hooks){0};
    loss_guard_close(&run.guard);
    hold_close(&run.hold);
    compared_close(&run.compared);
    return exit_code;
}
