/* A single sync, with the parts of a mirror that need no follower. */
#include <inttypes.h>
#include <unistd.h>

#include "cli/mirror/compared_internal.h"
#include "cli/mirror/hold_internal.h"
#include "cli/mirror/mirror.h"

struct single_run {
    struct compared_files compared;
    struct deletion_hold hold;
};

static void trees_listed(void *ctx, struct transfer *t) {
    struct single_run *run = ctx;
    compared_mark_others(&run->compared, t);
}

static void plan_applied(void *ctx, const struct transfer *t) {
    struct single_run *run = ctx;
    compared_remember(&run->compared, t);
}

static void hold_losses(void *ctx, struct transfer *t) {
    struct single_run *run = ctx;
    hold_review(&run->hold, t, false, 0);
}

static void warn_of_losses(void *ctx, struct transfer *t) {
    (void)ctx;
    if (plan_may_delete(&t->plan, true) && hold_is_due(t)) {
        cli_error("warning: %s lacks %" PRIu64 " of the %" PRIu64 " files in %s, and --delete removes them; "
                  "--hold keeps the files after such a loss, and --no-hold omits this warning",
                  t->from, t->plan.losses, hold_count_files(t), t->to);
    }
}

int mirror_run_once(const struct mirror_options *options, struct tree_options *tree, const struct tree *source,
                    const struct tree *target) {
    struct single_run run = {0};
    tree->hooks = (struct tree_hooks){.ctx = &run};
    /* Between folders, only a file that was written in a mount is compared by size and time. */
    if (source->is_file_system && target->swarm) {
        compared_open(&run.compared, source, target);
        tree->hooks.listed = trees_listed;
        tree->hooks.applied = plan_applied;
    }

    const bool is_guarded = tree->plan.delete_extra && !tree->plan.allow_empty && !options->no_hold;
    if (is_guarded && options->hold) {
        hold_open(&run.hold, tree, false, source, target);
        tree->hooks.planned = hold_losses;
    } else if (is_guarded) {
        tree->hooks.planned = warn_of_losses;
    }
    if (!source->swarm && access(source->root, F_OK) != 0) {
        hold_everything(&run.hold);
    }

    const int exit_code = tree_sync(tree, source, target, NULL);
    tree->hooks = (struct tree_hooks){0};
    hold_close(&run.hold);
    compared_close(&run.compared);
    return exit_code;
}
