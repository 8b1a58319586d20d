/* See mirror_internal.h. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/tree/plan/past.h"
#include "crypto/check.h"
#include "simnet/disasters/mirror_internal.h"

struct tree_past *sim_mirror_new(void) {
    struct tree_past *past = calloc(1, sizeof(*past));
    CHECK(past);
    base_init(&past->base);
    past->loss.time_ms = UINT64_MAX;
    return past;
}

void sim_mirror_free(struct tree_past *past) {
    if (past) {
        base_release(&past->base);
    }
    free(past);
}

void sim_mirror_note_losses(struct tree_past *past, uint64_t stamp) {
    pending_loss_follow(past, stamp);
}

static struct tree_entries list(const bool *is_present, uint32_t count) {
    struct tree_entries entries = {0};
    for (uint32_t i = 0; i < count; i++) {
        char path[16];
        (void)snprintf(path, sizeof(path), "%" PRIu32, i);
        if (is_present[i]) {
            entries_add(&entries, path, false)->hints.is_equal = true; /* No file is written twice. */
        }
    }
    entries_finish(&entries);
    return entries;
}

void sim_mirror_pass(struct tree_past *past, const bool *in_source, bool *in_target, uint32_t count) {
    const struct plan_options options = {.direction = PLAN_COPY,
                                         .skip_unchanged = true,
                                         .delete_extra = true,
                                         .allow_empty = true,
                                         .max_delete = PLAN_NO_LIMIT};
    struct tree_entries source = list(in_source, count), target = list(in_target, count);
    struct filter filter = {0};
    const struct plan_input input = {&source, &target, &filter, &options, past, false};
    struct tree_plan plan;
    plan_make(&input, &plan);
    CHECK(plan_may_delete(&plan, true));
    for (const struct plan_action *action = plan.actions; action < plan.actions + plan.count; action++) {
        CHECK(action->kind == ACTION_TRANSFER || action->kind == ACTION_DELETE);
        in_target[strtoul(action->entry->path, NULL, 10)] = action->kind == ACTION_TRANSFER;
    }
    pending_loss_record(&input);
    plan_free_actions(&plan);
    entries_release(&source);
    entries_release(&target);
}
