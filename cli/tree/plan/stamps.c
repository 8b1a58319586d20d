/* Notices the changes that keep size and time, such as an edit of an encrypted container or a swap of directories. A
 * stamp changes with every write: it is the version of a stored file, or the inode and ctime of a local one. Stamps
 * only select the files whose content is compared. */
#include <string.h>

#include "cli/tree/plan/past.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"

#define STAMPS_DROPPED 3 /* keys of BASE_COMPARED */
#define TARGET_ROTATES 4
#define TICK_MAX_NS (20 * NS_PER_MS) /* of the clock from which a file system takes its times */

struct stamp_pair {
    struct file_stamp source, copy; /* all zeros if one is unknown */
    uint8_t is_kept;                /* They differ, and --update has kept the copy. */
};

static struct file_stamp entry_stamp(const struct tree_entry *entry) {
    return entry->name ? stamp_of_version(&entry->version) : stamp_of_inode(entry->inode, entry->ctime_ns);
}

static enum base_kind stamps_of(const struct tree_past *past) {
    return past->is_mirror ? BASE_MIRROR_STAMPS : BASE_STAMPS;
}

static void record(struct tree_past *past, uint64_t key, struct stamp_pair row) {
    base_put(&past->base, stamps_of(past), key, &row, sizeof(row));
}

static bool is_known(struct file_stamp stamp) {
    return get_u64(stamp.bytes) != 0 || get_u64(stamp.bytes + sizeof(uint64_t)) != 0;
}

/* Other file systems may number their inodes anew at each mount. A nightly run would then read every file. */
static bool matches(const struct tree_past *past, struct file_stamp stamp, const struct tree_entry *entry) {
    const bool ignores_inode = !entry->name && entry->counterpart->volume.basis != VOLUME_NATIVE && !past->is_mirror;
    const size_t from = ignores_inode ? sizeof(entry->inode) : 0;
    return memcmp(stamp.bytes + from, entry_stamp(entry).bytes + from, sizeof(stamp.bytes) - from) == 0;
}

/* A killed single run records nothing, and its successor should not read all that it has copied. */
static enum entry_history history_without_row(const struct plan_input *in, const struct tree_entry *entry) {
    const struct tree_past *past = in->past;
    uint64_t compared_ms = 0;
    const bool has_mirror_stamps = past->is_mirror && base_has(&past->base, BASE_COMPARED, true);
    if (!has_mirror_stamps && base_has(&past->base, BASE_COMPARED, STAMPS_DROPPED)) {
        return HISTORY_OTHER_COPY; /* Either side may have been edited, and --update then keeps the copy. */
    }
    if (!base_has(&past->base, BASE_COMPARED, past->is_mirror) || !(past->is_mirror || plan_keeps_names(in->options))) {
        return HISTORY_UNKNOWN;
    }
    (void)base_get(&past->base, BASE_COMPARED, past->is_mirror, &compared_ms, sizeof(compared_ms));
    const uint64_t written_ms = entry->name ? entry->stored_ms : entry->ctime_ns / NS_PER_MS;
    return written_ms >= compared_ms ? HISTORY_OTHER_SOURCE : HISTORY_UNKNOWN;
}

static enum entry_history history_by_row(const struct tree_past *past, enum base_kind kind, uint64_t key,
                                         const struct tree_entry *entry) {
    struct stamp_pair row;
    if (!base_get(&past->base, kind, key, &row, sizeof(row))) {
        return HISTORY_UNKNOWN;
    }
    /* A snapshot with `cp -al` changes the ctime of the copy. That must not make --update keep it from a known edit. */
    const bool yields = entry->counterpart->link_count > 1 && !matches(past, row.source, entry);
    if (!yields && !matches(past, row.copy, entry->counterpart)) {
        return is_known(row.copy) ? HISTORY_OTHER_COPY : HISTORY_OTHER_SOURCE;
    }
    /* Nor must a snapshot of the source make it give up a copy that it has kept. */
    const bool stays_kept = row.is_kept && entry->link_count > 1;
    if (!stays_kept && !matches(past, row.source, entry)) {
        return HISTORY_OTHER_SOURCE;
    }
    return row.is_kept ? HISTORY_KEPT_COPY : HISTORY_SAME;
}

/* A user may change from single runs to a mirror, or back. The other kind of row can then add a comparison, or show
 * that a sync has written the copy. */
static enum entry_history find_history(const struct plan_input *in, const struct tree_entry *entry) {
    struct tree_past *past = in->past;
    const uint64_t key = base_path_key(entry->path);
    const enum entry_history own = history_by_row(past, stamps_of(past), key, entry);
    const enum entry_history other =
        history_by_row(past, past->is_mirror ? BASE_STAMPS : BASE_MIRROR_STAMPS, key, entry);
    base_keep(&past->base, stamps_of(past), key);
    if (own == HISTORY_UNKNOWN) {
        return other > HISTORY_SAME ? other : history_without_row(in, entry);
    }
    if (own == HISTORY_OTHER_COPY && other != HISTORY_UNKNOWN) {
        return other == HISTORY_SAME ? HISTORY_OTHER_SOURCE : other;
    }
    return own;
}

void stamps_note_dropped(struct sync_base *base) {
    base_put(base, BASE_COMPARED, STAMPS_DROPPED, "", 0);
}

bool stamps_show_rotation(const struct sync_base *base) {
    return base_has(base, BASE_COMPARED, TARGET_ROTATES);
}

void stamps_mark(const struct plan_input *in) {
    struct sync_base *base = &in->past->base;
    const bool lacks_stamps = base_has(base, BASE_COMPARED, STAMPS_DROPPED) && base_count(base, BASE_STAMPS) == 0;
    plan_pair(in);
    if (lacks_stamps && in->destination->count > 1) {
        base_put(base, BASE_COMPARED, TARGET_ROTATES, "", 0);
    }
    for (size_t i = 0; in->past->has_stamps && i < in->source->count; i++) {
        struct tree_entry *entry = in->source->all[i];
        if (!entry->is_directory && entry->counterpart) {
            entry->history = find_history(in, entry);
            const bool stays = entry->history == HISTORY_KEPT_COPY && in->options->keeps_newer;
            entry->hints.is_marked |= entry->history > HISTORY_SAME && !stays;
            /* Size and time do not show that a copy is not the last one. */
            entry->hints.is_marked |= entry->history == HISTORY_UNKNOWN && pending_loss_keeps_copy(in->past, entry);
        }
    }
}

bool stamps_show_restore(const struct plan_input *in, const struct tree_plan *plan) {
    uint64_t recreated = 0, imported_ms = 0;
    if (!in->past->is_mirror || in->past->recent.has_compared || in->options->direction != PLAN_STORE) {
        return false;
    }
    if (!base_has(&in->past->base, BASE_COMPARED, true)) {
        return false; /* The mirror is new, and has only the stamps of single runs. */
    }
    (void)base_get(&in->past->base, BASE_COMPARED, true, &imported_ms, sizeof(imported_ms));
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        if (entry->plan.taken && entry->history == HISTORY_OTHER_SOURCE && !entry->plan.changes) {
            /* A mirror of 0.7.0 has copied edits after that time, and left no stamps. */
            recreated += imported_ms == 0 || entry->counterpart->stored_ms < imported_ms;
        }
    }
    return recreated > plan->selected / 2;
}

static bool has_row_of(const struct tree_past *past, enum base_kind kind, const struct tree_entry *copy) {
    const struct file_stamp stamp = entry_stamp(copy);
    struct stamp_pair row;
    if (!base_get(&past->base, kind, base_path_key(copy->path), &row, sizeof(row)) || row.is_kept) {
        return false;
    }
    return is_known(row.copy) && memcmp(&row.copy, &stamp, sizeof(stamp)) == 0;
}

/* An edit within the tick of a download keeps the ctime, but it moves the mtime there. */
bool stamps_show_unedited(const struct tree_past *past, const struct tree_entry *copy) {
    const uint64_t mtime_ns = copy->metadata.mtime_ns;
    if (MAX(mtime_ns, copy->ctime_ns) - MIN(mtime_ns, copy->ctime_ns) < TICK_MAX_NS) {
        return false;
    }
    return has_row_of(past, BASE_STAMPS, copy) || has_row_of(past, BASE_MIRROR_STAMPS, copy);
}

static bool watches_writers(const struct plan_input *in) {
    return in->past->is_mirror && plan_keeps_names(in->options);
}

bool stamps_show_other_writer(const struct tree_past *past, const struct tree_entry *copy) {
    struct stamp_pair row;
    if (!base_get(&past->base, stamps_of(past), base_path_key(copy->path), &row, sizeof(row))) {
        uint64_t compared_ms = 0;
        (void)base_get(&past->base, BASE_COMPARED, past->is_mirror, &compared_ms, sizeof(compared_ms));
        return base_has(&past->base, BASE_COMPARED, past->is_mirror) && compared_ms == 0;
    }
    return is_known(row.copy) && !matches(past, row.copy, copy);
}

/* The next edit of its source replaces a copy that --update has kept. */
static bool is_settled(const struct tree_entry *entry) {
    if (!entry || !entry->counterpart || !entry->plan.taken || entry->plan.changes || entry->run.has_failed) {
        return false;
    }
    return !entry->plan.blocked || entry->history == HISTORY_KEPT_COPY;
}

/* Any other row stays as it is, so a file that has failed is compared again. */
static void record_copies(const struct plan_input *in) {
    struct tree_past *past = in->past;
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *copy = in->destination->all[i], *entry = copy->counterpart;
        if (copy->is_directory || (is_settled(entry) && entry->history == HISTORY_SAME && !entry->hints.is_marked)) {
            continue;
        }
        const uint64_t key = base_path_key(copy->path);
        if (is_settled(entry)) {
            const bool is_kept =
                entry->history == HISTORY_KEPT_COPY && (entry->plan.blocked || !entry->hints.is_marked);
            record(past, key, (struct stamp_pair){entry_stamp(entry), entry_stamp(copy), is_kept});
        } else if (watches_writers(in)) {
            record(past, key, (struct stamp_pair){.copy = entry_stamp(copy)}); /* so that it is reported once */
        }
        if (!in->is_partial) {
            base_keep(&past->base, stamps_of(past), key);
        }
    }
}

void stamps_record(const struct plan_input *in) {
    struct tree_past *past = in->past;
    if (!past->has_stamps) {
        return;
    }
    record_copies(in);
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        if (entry->run.is_transferred) {
            record(past, base_path_key(entry->path),
                   (struct stamp_pair){entry_stamp(entry), entry->run.written, false});
        }
        /* A filter may hide its copy from this run. */
        if (!in->is_partial && (entry->run.is_transferred || !entry->counterpart)) {
            base_keep(&past->base, stamps_of(past), base_path_key(entry->path));
        }
    }
    if (!in->is_partial) {
        base_sweep(&past->base, stamps_of(past));
        base_put(&past->base, BASE_COMPARED, past->is_mirror, "", 0);
        past->recent.has_compared = true;
    }
}
