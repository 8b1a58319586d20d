/* See only_copy.h. */
#include "cli/tree/plan/only_copy.h"

#include <string.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/plan/past.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "node/system/libc.h"

#define TRASH_IN_STATE "shoal/trash"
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

/* The bases in a home directory are never stored, and each run writes its own anew. */
static bool is_users_content(const struct tree_entry *copy) {
    return copy->state == ENTRY_PRESENT && !base_path_is_base(copy->path);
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
        if (victim && is_users_content(victim) && !is_in_source(victim) && !was_superseded(in, victim)) {
            victim->plan.is_only_copy = true;
            count++;
        }
    }
    return count;
}

bool only_copy_is_run_name(const char *name) {
    static const char form[] = "0000-00-00T000000Z";
    for (size_t i = 0; i < strlen(form); i++) {
        if (form[i] == '0' ? name[i] < '0' || name[i] > '9' : name[i] != form[i]) {
            return false;
        }
    }
    return true;
}

bool only_copy_is_in_trash(const struct tree_entry *above, const char *name) {
    const size_t size = strlen(above->path), state_size = strlen(TRASH_IN_STATE);
    const bool is_in_state = size >= state_size && strcmp(above->path + size - state_size, TRASH_IN_STATE) == 0;
    return (is_in_state || starts_with(sys_base_name(above->path), TRASH_NAME_START)) && only_copy_is_run_name(name);
}

unsigned only_copy_trash_days(struct trash_disk disk) {
    return disk.free_bytes < disk.size_bytes / NEARLY_FULL_SHARE ? TRASH_DAYS_MIN : TRASH_DAYS;
}

bool only_copy_fits(struct trash_disk disk, uint64_t size_bytes) {
    return size_bytes <= saturating_sub(disk.free_bytes, MIN(disk.size_bytes / RESERVE_SHARE, RESERVE_BYTES_MAX));
}
