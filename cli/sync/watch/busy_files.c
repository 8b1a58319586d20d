/* Defers the files that pacing.c does not let a pass copy yet. */
#include <sys/stat.h>

#include "cli/sync/watch/internal.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

static bool is_paced(const struct mirror *mirror, const struct tree_entry *entry) {
    return !mirror->source->swarm && !entry->name && S_ISREG(entry->metadata.mode);
}

static bool seems_complete(struct mirror *mirror, const struct tree_entry *entry) {
    const struct file_sample sample = {entry->size, (int64_t)entry->metadata.mtime_ns};
    const int64_t idle_ms = (int64_t)sys_wall_ms() - sample.mtime_ns / (int64_t)NS_PER_MS;
    return idle_ms >= (int64_t)PACING_IDLE_MS || closed_files_has(&mirror->closed, entry->inode, sample);
}

static enum pacing_verdict judge(struct mirror *mirror, int root, struct tree_entry *entry,
                                 struct paced_change *change) {
    const uint64_t now_ms = sys_boot_ms();
    change->since_ms = now_ms - dirty_lag_ms(mirror_lock(mirror), now_ms);
    if (pacing_has_shrunk(&mirror->pacing, change)) {
        change->writer = live_find_writer(root, change->path);
        change->seems_complete = change->writer == WRITER_UNKNOWN && seems_complete(mirror, entry);
    }
    const enum pacing_verdict verdict = pacing_judge(&mirror->pacing, change, now_ms);
    entry->hints.is_deferred = verdict != PACING_COPY;
    entry->hints.awaits_close = entry->hints.is_deferred && pacing_awaits_close(&mirror->pacing, change->path);
    mirror_unlock(mirror);
    return verdict;
}

void busy_files_defer(struct mirror *mirror, const struct transfer *t, struct tree_entry *entry) {
    const struct tree_entry *copy = is_paced(mirror, entry) ? entries_find_key(&t->destination, entry) : NULL;
    if (!copy || (copy->size == entry->size && copy->metadata.mtime_ns == entry->metadata.mtime_ns)) {
        return;
    }
    if (entry->state != ENTRY_PRESENT || !plan_selects(t->filter, entry)) {
        return;
    }
    struct paced_change change = {
        .path = entry->path, .size = entry->size, .copy = {copy->size, (int64_t)copy->metadata.mtime_ns}};
    const enum pacing_verdict verdict = judge(mirror, t->source_side.root, entry, &change);
    if (verdict != PACING_BEGIN_WAIT_FOR_CLOSE) {
        return;
    }
    if (change.writer == WRITER_UNKNOWN) {
        cli_log("sync: %s/%s has shrunk and may still be open, so its copy stays until it is closed, or unchanged for "
                "at least %d minutes; if it is complete, run 'touch' on it",
                t->from, entry->path, PACING_IDLE_MINUTES);
    } else {
        cli_log("sync: %s/%s has shrunk and is still open, so its copy stays until it is closed, or for %d hours",
                t->from, entry->path, LIVE_CLOSE_WAIT_HOURS);
    }
}

void busy_files_copied(void *ctx, const struct tree_entry *entry) {
    struct mirror *mirror = ctx;
    if (is_paced(mirror, entry)) {
        (void)mirror_lock(mirror);
        /* The size of a new file does not count, or a first copy of the tree would fill the table. */
        pacing_copied(&mirror->pacing, entry->path, entry->counterpart ? entry->size : 0, sys_boot_ms());
        mirror_unlock(mirror);
    }
}
