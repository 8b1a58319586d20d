/* See only_copy.h. */
#include "cli/tree/plan/only_copy.h"

#include "cli/tree/plan/file_time.h"
#include "cli/tree/plan/past.h"
#include "crypto/minmax.h"

#define NEARLY_FULL_SHARE 10 /* Less than this part of the disk is free. */
#define RESERVE_SHARE 20
#define RESERVE_BYTES_MAX ((uint64_t)1 << 30)

struct tree_entry *only_copy_victim(const struct plan_action *action) {
    const bool copies = action->kind == ACTION_TRANSFER || action->kind == ACTION_LINK;
    if (action->entry->is_directory || (!copies && action->kind != ACTION_DELETE)) {
        return NULL;
    }
    return copies ? action->entry->counterpart : action->entry;
}

static bool is_in_source(const struct tree_entry *copy) {
    const struct tree_entry *entry = copy->counterpart;
    if (!entry) {
        return copy->moved_to != NULL;
    }
    return entry->has_digest && copy->has_digest && digest_equal(&entry->digest, &copy->digest);
}

/* A user of the swarm has removed or replaced such a file, and the bucket's retention covers that. A loss or a return
 * to an older state is no such decision. */
static bool was_superseded(const struct plan_input *in, const struct tree_entry *copy) {
    if (!in->past || in->past->loss.stamp != 0 || in->past->loss.is_unsure) {
        return false;
    }
    if (copy->counterpart && entry_modified_ns(copy) > entry_modified_ns(copy->counterpart)) {
        return false;
    }
    return stamps_show_unedited(in->past, copy);
}

uint64_t only_copy_mark(const struct plan_input *in, const struct tree_plan *plan) {
    uint64_t count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        struct tree_entry *victim = only_copy_victim(&plan->actions[i]);
        if (victim && victim->state == ENTRY_PRESENT && !is_in_source(victim) && !was_superseded(in, victim)) {
            victim->plan.is_only_copy = true;
            count++;
        }
    }
    return count;
}

unsigned only_copy_trash_days(struct trash_disk disk) {
    return disk.free_bytes < disk.size_bytes / NEARLY_FULL_SHARE ? TRASH_DAYS_MIN : TRASH_DAYS;
}

bool only_copy_fits(struct trash_disk disk, uint64_t size_bytes) {
    return size_bytes <= saturating_sub(disk.free_bytes, MIN(disk.size_bytes / RESERVE_SHARE, RESERVE_BYTES_MAX));
}
