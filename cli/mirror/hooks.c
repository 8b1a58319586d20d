/* Brings a mirror's knowledge of earlier passes into the engine's decisions. */
#include <sys/stat.h>

#include "cli/mirror/internal.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

static bool is_paced(const struct transfer *t, const struct tree_entry *entry) {
    return t->options->plan.direction == PLAN_STORE && S_ISREG(entry->metadata.mode);
}

static bool seems_complete(struct mirror *mirror, const struct tree_entry *entry) {
    const struct file_sample sample = {entry->size, (int64_t)entry->metadata.mtime_ns};
    const int64_t idle_ms = (int64_t)sys_wall_ms() - sample.mtime_ns / (int64_t)NS_PER_MS;
    return idle_ms >= (int64_t)PACING_IDLE_MS || closed_files_has(&mirror->closed, entry->inode, sample);
}

static enum pacing_verdict judge(struct mirror *mirror, int root, const struct tree_entry *entry,
                                 struct paced_change *change) {
    const uint64_t now_ms = sys_boot_ms();
    change->since_ms = now_ms - dirty_lag_ms(mirror_lock(mirror), now_ms);
    if (pacing_has_shrunk(&mirror->pacing, change)) {
        change->writer = live_find_writer(root, change->path);
        change->seems_complete = change->writer == WRITER_UNKNOWN && seems_complete(mirror, entry);
    }
    const enum pacing_verdict verdict = pacing_judge(&mirror->pacing, change, now_ms);
    mirror_unlock(mirror);
    return verdict;
}

static void defer_if_busy(struct mirror *mirror, const struct transfer *t, struct tree_entry *entry) {
    const struct tree_entry *copy = entries_find_key(&t->destination, entry);
    if (!copy || (copy->size == entry->size && copy->metadata.mtime_ns == entry->metadata.mtime_ns)) {
        return;
    }
    if (!plan_takes_file(&t->options->filter, entry)) {
        return;
    }
    struct paced_change change = {
        .path = entry->path, .size = entry->size, .copy = {copy->size, (int64_t)copy->metadata.mtime_ns}};
    const enum pacing_verdict verdict = judge(mirror, t->source_side.root, entry, &change);
    entry->hints.is_deferred = verdict != PACING_COPY;
    if (verdict != PACING_BEGIN_WAIT_FOR_CLOSE) {
        return;
    }
    if (change.writer == WRITER_UNKNOWN) {
        cli_log("sync: %s/%s has shrunk and may still be open, so its copy stays until it is closed, or unchanged for "
                "at least %d minutes; if it is complete, run 'touch' on it",
                t->from, entry->path, PACING_IDLE_MINUTES);
    } else {
        cli_log("sync: %s/%s has shrunk and is still open, so its copy stays until it is closed, or for %d hours",
                t->from, entry->path, PACING_CLOSE_WAIT_HOURS);
    }
}

static bool needs_whole(void *ctx, const struct transfer *t) {
    struct mirror *mirror = ctx;
    const bool is_complete = mirror_lock(mirror)->is_complete;
    mirror_unlock(mirror);
    return hold_needs_whole(&mirror->hold, t, is_complete);
}

static void run_begun(void *ctx, struct transfer *t) {
    loss_guard_read(&((struct mirror *)ctx)->guard, t->source_side.shoal, false);
}

static void trees_listed(void *ctx, struct transfer *t) {
    struct mirror *mirror = ctx;
    loss_guard_mark(&mirror->guard, t);
    hold_mark_arrivals(&mirror->hold, t);
    compared_mark_others(&mirror->compared, t);
    for (size_t i = 0; i < t->source.count; i++) {
        if (is_paced(t, t->source.all[i])) {
            defer_if_busy(mirror, t, t->source.all[i]);
        }
    }
}

static void plan_made(void *ctx, struct transfer *t) {
    struct mirror *mirror = ctx;
    hold_review(&mirror->hold, t, compared_shows_restore(&mirror->compared, t), sys_boot_ms());
    loss_guard_withhold(&mirror->guard, t);
    other_writers_warn(&mirror->writers, t);
}

static void plan_applied(void *ctx, const struct transfer *t) {
    struct mirror *mirror = ctx;
    const uint64_t now_ms = sys_boot_ms();
    loss_guard_clear(&mirror->guard, t);
    compared_remember(&mirror->compared, t);
    other_writers_remember(&mirror->writers, t);
    (void)mirror_lock(mirror);
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (is_paced(t, entry) && entry->plan.changes && !entry->run.has_failed) {
            /* The size of a new file does not count, or a first copy of the tree would fill the table. */
            pacing_copied(&mirror->pacing, entry->path, entry->counterpart ? entry->size : 0, now_ms);
        }
    }
    mirror_unlock(mirror);
}

struct tree_hooks mirror_hooks(struct mirror *mirror) {
    return (struct tree_hooks){.begun = run_begun,
                               .needs_whole = needs_whole,
                               .listed = trees_listed,
                               .planned = plan_made,
                               .applied = plan_applied,
                               .repeats = true,
                               .ctx = mirror};
}
