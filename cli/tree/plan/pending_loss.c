/* Keeps the target's files while a pending loss concerns the source (I23). A path is *cleared* once a run after the
 * loss has found it equal on both sides, or has made it so. Only cleared paths are deleted, or replaced by content that
 * may be older. Without its base, a sync thus only holds more. */
#include <string.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/plan/past.h"
#include "node/base/time_units.h"

void pending_loss_follow(struct tree_past *past, uint64_t stamp) {
    uint8_t now[2 * sizeof(uint64_t)], known[sizeof(now)] = {0};
    past->loss.is_new = stamp != past->loss.stamp;
    past->loss.stamp = stamp;
    put_u64(now, past->loss.stamp != 0 ? past->loss.swarm : 0);
    put_u64(now + sizeof(uint64_t), past->loss.stamp);
    (void)base_get(&past->base, BASE_LOSS, 0, known, sizeof(known));
    if (memcmp(now, known, sizeof(now)) != 0) {
        base_sweep(&past->base, BASE_CLEARED);
        base_put(&past->base, BASE_LOSS, 0, now, sizeof(now));
    }
}

/* A directory must not clear a file of the same path. Nor must another process clear it for another loss. */
static uint64_t key_of(const struct tree_past *past, const struct tree_entry *entry) {
    return (base_path_key(entry->path) + entry->is_directory) ^ past->loss.swarm ^ past->loss.stamp;
}

static bool is_uncleared(const struct tree_past *past, const struct tree_entry *entry) {
    if (past->loss.is_unsure) {
        return true;
    }
    return past->loss.stamp != 0 && !base_has(&past->base, BASE_CLEARED, key_of(past, entry));
}

bool pending_loss_explains(const struct tree_past *past, const struct tree_entry *entry) {
    return !entry->counterpart && !past->loss.is_unsure && is_uncleared(past, entry);
}

/* A file's own time can be set, and the other two come from different clocks, so both comparisons must agree. */
static bool is_newer(const struct tree_entry *entry, const struct tree_entry *copy) {
    const uint64_t copied_ms = copy->name ? copy->stored_ms : copy->ctime_ns / NS_PER_MS;
    return entry->stored_ms > copied_ms && entry_modified_ns(entry) > entry_modified_ns(copy);
}

/* An old version that returns from a backup has a new storage time too. */
static bool was_written_after(const struct tree_entry *entry, uint64_t time_ms) {
    const int64_t modified_ns = entry_modified_ns(entry);
    return entry->stored_ms > time_ms && modified_ns > 0 && (uint64_t)modified_ns / NS_PER_MS > time_ms;
}

bool pending_loss_keeps_copy(const struct tree_past *past, const struct tree_entry *entry) {
    if (!entry->counterpart || !is_uncleared(past, entry)) {
        return false;
    }
    if (entry->is_directory) {
        return true; /* Its times do not date its permissions. */
    }
    if (was_written_after(entry, past->loss.time_ms)) {
        return false;
    }
    /* A restore gives every file a new storage time. */
    return past->loss.is_unrecorded || !is_newer(entry, entry->counterpart);
}

void pending_loss_decide(const struct plan_input *in, struct tree_plan *plan) {
    const uint64_t held_before = plan->held;
    plan_hold(in, plan, is_uncleared);
    plan->held_for_loss = plan->held - held_before;
}

void pending_loss_record(const struct plan_input *in) {
    struct tree_past *past = in->past;
    if (past->loss.stamp == 0 || past->loss.is_unsure || past->loss.is_new) {
        return;
    }
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        if (entry->plan.taken && !entry->plan.blocked && !entry->run.has_failed) {
            base_put(&past->base, BASE_CLEARED, key_of(past, entry), "", 0);
        }
    }
}
