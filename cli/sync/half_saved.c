/* See half_saved.h. */
#include "cli/sync/half_saved.h"

#include <ctype.h>
#include <fcntl.h>
#include <string.h>

#include "cli/tree/disk/live_files.h"
#include "cli/tree/disk/tick.h"
#include "cli/tree/plan/file_time.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

/* A watcher waits for minutes if it has not seen the close. A single run never has, and often follows a save. */
#define SETTLE_MS 2000

/* The old content of a log has been retired on purpose, under a name such as LOG.1 or LOG-20270108.gz. */
static bool is_rotated(const struct tree_entries *source, size_t index, const struct tree_entry *copy) {
    const char *path = source->all[index]->path;
    for (size_t i = index + 1; i < source->count && starts_with(source->all[i]->path, path); i++) {
        const struct tree_entry *other = source->all[i];
        const char *suffix = other->path + strlen(path);
        const bool is_numbered = (suffix[0] == '.' || suffix[0] == '-') && isdigit((unsigned char)suffix[1]);
        if (is_numbered && !other->is_directory && entry_modified_ns(other) >= entry_modified_ns(copy)) {
            return true;
        }
    }
    return false;
}

/* All files wait together, because the time counts from the listing at the latest. */
static bool keeps_changing(int root, const struct tree_entry *file, uint64_t listed_ms) {
    struct stat st;
    const uint64_t settled_ms = MIN(file->metadata.mtime_ns / NS_PER_MS, listed_ms) + SETTLE_MS;
    tick_await(MIN(saturating_sub(settled_ms, sys_wall_ms()), SETTLE_MS));
    if (fstatat(root, file->path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return false; /* Its copying finds that error. */
    }
    return (uint64_t)st.st_size != file->size || metadata_time_of(&st.st_mtim) != file->metadata.mtime_ns;
}

static bool is_half_saved(const struct transfer *t, size_t index, uint64_t listed_ms) {
    const struct tree_entry *file = t->source.all[index];
    if (file->state != ENTRY_PRESENT || !S_ISREG(file->metadata.mode)) {
        return false;
    }
    const struct tree_entry *copy = file->counterpart;
    if (!copy || file->size >= copy->size || !plan_selects(t->filter, file) || is_rotated(&t->source, index, copy)) {
        return false;
    }
    const enum file_writer writer = live_find_writer(t->source_side.root, file->path);
    if (writer != WRITER_UNKNOWN) {
        return writer == WRITER_PRESENT;
    }
    return live_seems_begun_anew(file->size, copy->size) && keeps_changing(t->source_side.root, file, listed_ms);
}

void half_saved_defer(struct transfer *t, struct sync_base *base, enum base_kind kind) {
    const uint64_t now_ms = sys_wall_ms();
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *file = t->source.all[i];
        if (is_half_saved(t, i, now_ms)) {
            file->hints.is_deferred = base_age_ms(base, kind, base_path_key(file->path), now_ms) < LIVE_CLOSE_WAIT_MS;
        }
    }
    base_sweep(base, kind);
}
