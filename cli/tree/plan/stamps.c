/* Notices the changes that keep size and time, such as an edit of an encrypted container or a swap of directories. A
 * stamp changes with every write: it is the version of a stored file, or the inode and ctime of a local one. Stamps
 * only select the files whose content is compared. */
#include <string.h>

#include "cli/tree/plan/past.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"

#define DEVICE_SHIFT 32 /* Inode numbers rarely reach these bits of a key. */
#define SECTOR_SIZE 512
#define IMAGE_SIZE_MIN (256 * 1024)            /* VeraCrypt's smallest container is a little larger. */
#define SNAPSHOT_PAUSE_NS (60 * NS_PER_SECOND) /* No snapshot takes this long from one file to the next. */
#define TICK_MAX_NS (20 * NS_PER_MS)           /* of the clock from which a file system takes its times */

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
    const bool is_linked = entry->counterpart->link_count > 1; /* Each snapshot with `cp -al` changes its ctime. */
    if (!is_linked && !matches(past, row.copy, entry->counterpart)) {
        return is_known(row.copy) ? HISTORY_OTHER_COPY : HISTORY_OTHER_SOURCE;
    }
    if (!matches(past, row.source, entry)) {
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

/* ---- new links ---- */

static bool find_row(const struct tree_past *past, const struct tree_entry *entry, struct stamp_pair *ret_row) {
    if (entry->is_directory) {
        return false;
    }
    return base_get(&past->base, stamps_of(past), base_path_key(entry->path), ret_row, sizeof(*ret_row));
}

static bool may_have_new_link(const struct tree_past *past, const struct tree_entry *entry, struct file_stamp stamp) {
    if (entry->link_count <= 1 || !entry->counterpart) {
        return false;
    }
    return get_u64(stamp.bytes) == entry->inode && !matches(past, stamp, entry);
}

static bool may_be_disk_image(const struct tree_entry *entry) {
    return entry->size >= IMAGE_SIZE_MIN && entry->size % SECTOR_SIZE == 0;
}

/* A snapshot with `cp -al` changes the ctime of every file, and rotation keeps the number of links. An edit changes the
 * ctime under all names of one file, so this counts inodes. */
static bool shows_snapshot(const struct plan_input *in) {
    struct key_set known = {0}, changed = {0};
    if (in->is_partial) {
        return false; /* The scope may consist of the edited files. */
    }
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        struct stamp_pair row;
        if (!find_row(in->past, entry, &row)) {
            continue;
        }
        const uint64_t key = entry->inode ^ (entry->device << DEVICE_SHIFT);
        key_set_add(&known, key);
        if (may_have_new_link(in->past, entry, row.source)) {
            key_set_add(&changed, key);
        }
    }
    const size_t changed_count = key_set_count_distinct(&changed);
    const bool are_most = changed_count > 1 && changed_count > key_set_count_distinct(&known) / 2;
    key_set_clear(&known);
    key_set_clear(&changed);
    return are_most;
}

/* Returns the last ctime of the series that has changed most files. */
static uint64_t find_end_of_snapshot(const struct plan_input *in) {
    struct key_set times = {0};
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        struct stamp_pair row;
        if (find_row(in->past, entry, &row) && may_have_new_link(in->past, entry, row.source)) {
            key_set_add(&times, entry->ctime_ns);
        }
    }
    key_set_sort(&times);
    size_t last = (times.count - 1) / 2;
    while (last + 1 < times.count && times.keys[last + 1] - times.keys[last] < SNAPSHOT_PAUSE_NS) {
        last++;
    }
    const uint64_t end_ns = times.keys[last];
    key_set_clear(&times);
    return end_ns;
}

/* A snapshot is no edit. It may hide one, so disk images are still compared. */
static void accept_new_links(const struct plan_input *in) {
    if (!shows_snapshot(in)) {
        return;
    }
    const uint64_t end_ns = find_end_of_snapshot(in);
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        struct stamp_pair row;
        if (may_be_disk_image(entry) || entry->ctime_ns > end_ns) {
            continue;
        }
        if (find_row(in->past, entry, &row) && may_have_new_link(in->past, entry, row.source)) {
            row.source = entry_stamp(entry);
            record(in->past, base_path_key(entry->path), row);
        }
    }
}

/* ---- a run ---- */

void stamps_mark(const struct plan_input *in) {
    plan_pair(in);
    accept_new_links(in);
    for (size_t i = 0; in->past->has_stamps && i < in->source->count; i++) {
        struct tree_entry *entry = in->source->all[i];
        if (!entry->is_directory && entry->counterpart) {
            entry->history = find_history(in, entry);
            const bool stays = entry->history == HISTORY_KEPT_COPY && in->options->keeps_newer;
            entry->hints.is_marked |= entry->history > HISTORY_SAME && !stays;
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
