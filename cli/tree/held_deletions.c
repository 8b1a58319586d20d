/* Keeps held entries in the destination, with everything that depends on their deletion. */
#include "cli/tree/held_deletions.h"

#include "crypto/check.h"

void held_deletions_add(struct tree_plan *plan, struct tree_entry *entry) {
    CHECK(entry->parent && !entry->plan.is_protected);
    if (!entry->is_directory) {
        plan->held++;
        plan->deletions--;
        plan->losses -= entry_is_lost(entry);
    }
    entry->plan.is_protected = true;
    while (entry->parent->parent && !entry->parent->counterpart) {
        entry = entry->parent;
        entry->plan.is_protected = true;
    }
    entry->run.has_failed = true; /* One retry covers a whole lost directory. */
}

/* Whether a source entry needs a swap with an entry that now stays. */
static bool is_obstructed(const struct tree_entry *entry, const struct tree_entries *destination) {
    if (!entry || !entry->staged) {
        return false;
    }
    const struct tree_entry *old = entries_find(destination, entry->staged->path, !entry->staged->is_directory);
    return old && old->plan.is_protected;
}

/* A moved file stays until its new path exists (I17). It may then obstruct another swap. */
static void keep_unreplaced(struct tree_plan *plan, const struct tree_entries *destination) {
    uint64_t known;
    do {
        known = plan->held;
        for (size_t i = 0; i < destination->count; i++) {
            struct tree_entry *entry = destination->all[i];
            if (!entry->plan.is_protected && is_obstructed(entry->moved_to, destination)) {
                held_deletions_add(plan, entry);
            }
        }
    } while (known < plan->held);
}

void held_deletions_withdraw(struct tree_plan *plan, const struct tree_entries *destination) {
    size_t count = 0;
    keep_unreplaced(plan, destination);
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_action action = plan->actions[i];
        if (action.kind > ACTION_FAIL && is_obstructed(action.entry, destination)) {
            action.entry->plan.blocked = true;
            action.entry->plan.changes = false;
        } else if (action.kind != ACTION_DELETE || !action.entry->plan.is_protected) {
            plan->actions[count++] = action;
        }
    }
    plan->count = count;
}
