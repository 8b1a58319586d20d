/* Decides the step of each path, and writes intents and results to the base. */
#include <string.h>

#include "cli/tree/plan/file_time.h"
#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"
#include "node/base/clutter.h"
#include "node/system/libc.h"

#define PRIVATE_FILE (S_IRUSR | S_IWUSR)

static bool has_both(const struct merge_item *item) {
    return item->entry[SIDE_LOCAL] && item->entry[SIDE_STORED];
}

static bool is_link(const struct tree_entry *entry) {
    return S_ISLNK(entry->metadata.mode);
}

static struct agreed_row content_of(const struct tree_entry *entry) {
    return (struct agreed_row){.is_link = is_link(entry), .size = entry->size, .digest = entry->digest};
}

static bool matches_content(const struct tree_entry *entry, struct agreed_row content) {
    if (!entry) {
        return false;
    }
    CHECK(entry->has_digest);
    return is_link(entry) == content.is_link && entry->size == content.size &&
           digest_equal(&entry->digest, &content.digest);
}

/* ---- modes and times --------------------------------------------------------------------------------------------- */

uint16_t merge_stored_mode(const struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    if (!stored || stored->metadata.mode == 0 || is_link(stored)) {
        return MODE_UNKNOWN;
    }
    return travelling_mode(stored->metadata.mode, stored->is_directory);
}

static uint16_t merge_modes(uint16_t local, uint16_t stored, uint16_t agreed) {
    if (local == MODE_UNKNOWN) {
        return stored == MODE_UNKNOWN ? agreed : stored;
    }
    if (stored == MODE_UNKNOWN || stored == agreed) {
        return local;
    }
    return local == agreed ? stored : (local & stored) | ((local | stored) & S_ISVTX);
}

/* Both sides have the same content. */
static enum merge_step step_for_metadata(const struct merge *m, const struct merge_item *item,
                                         const struct agreed_row *row) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    const uint16_t stored_mode = merge_stored_mode(item), agreed_mode = row ? row->mode : MODE_UNKNOWN;
    if (item->local_mode != MODE_UNKNOWN && item->local_mode != item->mode) {
        return STEP_ADJUST;
    }
    if (stored_mode == MODE_UNKNOWN) { /* A put would drop the headers of an S3 object, so only a chmod causes one. */
        const bool is_recordable = stored->is_directory || agreed_mode != MODE_UNKNOWN;
        return is_recordable && item->local_mode != MODE_UNKNOWN && item->mode != agreed_mode ? STEP_PUT : STEP_RECORD;
    }

    const int64_t time_ns = entry_modified_ns(stored);
    const bool has_other_time = !stored->is_directory && volume_holds_time(&m->volume, time_ns) &&
                                !volume_same_time(&m->volume, time_ns, (int64_t)item->local_time_ns);
    if (has_other_time && (!row || row->time_ns[SIDE_STORED] != (uint64_t)time_ns)) {
        return STEP_ADJUST;
    }
    if (stored_mode != item->mode || (has_other_time && row->time_ns[SIDE_LOCAL] != item->local_time_ns)) {
        return STEP_PUT;
    }
    return STEP_RECORD;
}

/* ---- conflict copies --------------------------------------------------------------------------------------------- */

typedef bool copy_test(const struct merge_item *copy, const struct tree_entry *file);

/* The conflict copies of a file are among the neighbours whose paths begin with its stem. */
static const struct merge_item *find_copy(const struct merge *m, const struct merge_item *item, copy_test *accepts) {
    const struct tree_entry *file = item_entry(item);
    const char *name = sys_base_name(file->path);
    const size_t size = (size_t)(name - file->path) + conflict_stem_size(name);
    const struct merge_item *other = item;
    while (other > merge_first(m) && strncmp(item_entry(other - 1)->path, file->path, size) == 0) {
        other--;
    }
    for (; other != merge_end(m) && strncmp(item_entry(other)->path, file->path, size) == 0; other++) {
        const bool is_beside = other != item && other->parent == item->parent && !item_entry(other)->is_directory;
        if (is_beside && conflict_is_name_for(sys_base_name(item_entry(other)->path), name, &file->digest) &&
            accepts(other, file)) {
            return other;
        }
    }
    return NULL;
}

/* The listed digest may not be that of the content. If the copy differs, the next pass finds that conflict. */
static bool is_to_be_fetched(const struct merge_item *copy, const struct tree_entry *file) {
    return copy->step == STEP_FETCH && !copy->entry[SIDE_LOCAL] && copy->entry[SIDE_STORED]->size == file->size;
}

const char *merge_find_stored_copy(const struct merge *m, const struct merge_item *item) {
    const struct merge_item *copy = find_copy(m, item, is_to_be_fetched);
    return copy ? sys_base_name(item_entry(copy)->path) : NULL;
}

static bool keeps_content_here(const struct merge_item *copy, const struct tree_entry *file) {
    if (copy->step == STEP_FETCH) {
        return copy->state == ITEM_DONE && matches_content(copy->entry[SIDE_STORED], content_of(file));
    }
    const bool stays = copy->step == STEP_RECORD || copy->step == STEP_PUT || copy->step == STEP_ADJUST;
    const bool is_known = copy->state == ITEM_OPEN || copy->state == ITEM_DONE;
    return stays && is_known && matches_content(copy->entry[SIDE_LOCAL], content_of(file));
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* A chmod, a link or a tag also changes the stamp of a local file. The step would have changed its content or time. */
static bool has_local_file_of_row(const struct merge *m, const struct merge_item *item) {
    struct agreed_row row;
    return rows_get(m->base, item->key, item_entry(item)->path, &row) &&
           matches_content(item->entry[SIDE_LOCAL], row) && item->local_time_ns == row.time_ns[SIDE_LOCAL];
}

/* Only its version shows that a stored file is untouched. It may have been removed, and then renamed back. */
static void settle_intent(struct merge *m, const struct merge_item *item) {
    struct intent_row intent;
    if (!rows_get_intent(m->base, item->key, item_entry(item)->path, &intent)) {
        return;
    }
    base_drop(m->base, BASE_INTENT, item->key);
    if (item->stamp[intent.target] == intent.stamp || (intent.target == SIDE_LOCAL && has_local_file_of_row(m, item))) {
        return;
    }
    if (!intent.deletes && matches_content(item->entry[intent.target], intent.result)) {
        rows_put(m->base, item_path(item), &intent.result);
    } else {
        base_drop(m->base, BASE_AGREED, item->key);
    }
}

static bool has_changed(const struct merge_item *item, enum side side, const struct agreed_row *row) {
    return row ? !matches_content(item->entry[side], *row) : item->entry[side] != NULL;
}

static enum merge_step step_for_file(const struct merge *m, const struct merge_item *item,
                                     const struct agreed_row *row) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL], *stored = item->entry[SIDE_STORED];
    if (local && matches_content(stored, content_of(local))) {
        return step_for_metadata(m, item, row);
    }
    if (!local && row && row->mark != ROW_UNMARKED) {
        return STEP_FETCH;
    }
    if (!has_changed(item, SIDE_STORED, row)) {
        return local ? STEP_PUT : STEP_REMOVE;
    }
    if (!has_changed(item, SIDE_LOCAL, row)) {
        return stored ? STEP_FETCH : STEP_TRASH;
    }
    if (local && stored) {
        return clutter_is_name(sys_base_name(local->path)) ? STEP_FETCH : STEP_SET_ASIDE;
    }
    return local ? STEP_PUT : STEP_FETCH;
}

/* Without its row, a held path is new, and so is copied back. The copying of a directory may have damaged a file, and
 * changed its mode and its time. None of that may replace the stored file. */
static bool find_row(struct merge *m, const struct merge_item *item, struct agreed_row *out) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    if (!rows_get(m->base, item->key, item_entry(item)->path, out)) {
        return false;
    }
    const bool is_copied = out->mark == ROW_COPIED && local;
    const bool may_be_damaged = is_copied && !local->is_directory && !matches_content(local, *out);
    if (may_be_damaged || (out->is_held && m->options.restores_held)) {
        base_drop(m->base, BASE_AGREED, item->key);
        return false;
    }
    if (is_copied && item->local_mode != MODE_UNKNOWN && item->local_mode != out->mode) {
        out->mode = MODE_UNKNOWN;
    }
    if (is_copied) {
        out->time_ns[SIDE_STORED] = 0;
    }
    return true;
}

static void choose_mode(struct merge_item *item, const struct agreed_row *row) {
    item->mode = merge_modes(item->local_mode, merge_stored_mode(item), row ? row->mode : MODE_UNKNOWN);
}

/* A disk without modes cannot show who may read a new file. It may be a private one that was renamed. */
static void keep_private(struct merge_item *item) {
    if (item->step == STEP_PUT && item->mode == MODE_UNKNOWN && !is_link(item->entry[SIDE_LOCAL])) {
        item->mode = item_entry(item)->is_directory ? S_IRWXU : PRIVATE_FILE;
    }
}

/* A deletion may have to wait, and its file should not be read again meanwhile. */
static void keep_stamp(struct merge *m, const struct merge_item *item, struct agreed_row row) {
    const enum side side = step_target(item->step);
    row.stamp[side] = item->stamp[side];
    rows_put(m->base, item_path(item), &row);
}

static void plan_file(struct merge *m, struct merge_item *item) {
    struct agreed_row row;
    settle_intent(m, item);
    const bool has_row = find_row(m, item, &row);
    choose_mode(item, has_row ? &row : NULL);
    item->step = step_for_file(m, item, has_row ? &row : NULL);
    keep_private(item);
    if (step_deletes(item->step)) {
        keep_stamp(m, item, row);
    }
}

/* Its listing has shown nothing wrong, but it is unreadable or a secret. */
static bool has_unknown_content(const struct merge_item *item) {
    const bool has_ended = item->state == ITEM_FAILED || item->state == ITEM_LEFT_OUT;
    return has_ended && item->must_read;
}

/* A user may have renamed a file back to a path whose row has its content, so that it seems unchanged there. If a
 * download replaces it, the path that it has left has the last copy, and so is fetched. */
static void keep_displaced_files(struct merge *m) {
    struct key_set displaced = {0};
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const struct tree_entry *local = item->entry[SIDE_LOCAL];
        if (item->state == ITEM_OPEN && item->step == STEP_FETCH && item->is_rewritten && local->size > 0) {
            key_set_add(&displaced, census_content_key(&local->digest));
        }
    }
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const bool removes = item->state == ITEM_OPEN && item->step == STEP_REMOVE && !item_entry(item)->is_directory;
        if (removes && key_set_has(&displaced, census_content_key(&item_entry(item)->digest))) {
            rows_mark(m->base, item->key, ROW_UNSEEN);
            item->step = STEP_FETCH;
        }
    }
    key_set_clear(&displaced);
}

void merge_plan_files(struct merge *m) {
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (item->state == ITEM_OPEN && !item_entry(item)->is_directory) {
            plan_file(m, item);
        } else if (has_unknown_content(item)) {
            rows_mark(m->base, item->key, ROW_UNSEEN);
        }
    }
    keep_displaced_files(m);
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const bool conflicts = item->state == ITEM_OPEN && item->step == STEP_SET_ASIDE;
        if (conflicts && find_copy(m, item, keeps_content_here)) {
            item->step = STEP_FETCH;
        }
    }
}

/* ---- directories ------------------------------------------------------------------------------------------------- */

/* A directory that this sync has created is not new, so it goes if its source has gone. The mode that it got from
 * the umask is no change either. */
static void settle_directory(struct merge *m, const struct merge_item *item) {
    struct intent_row intent;
    if (rows_get_intent(m->base, item->key, item_entry(item)->path, &intent) && item->entry[intent.target]) {
        intent.result.mode = intent.result.mode == MODE_UNKNOWN ? item->local_mode : intent.result.mode;
        rows_put(m->base, item_path(item), &intent.result);
    }
    base_drop(m->base, BASE_INTENT, item->key);
}

static enum merge_step step_for_directory(const struct merge *m, const struct merge_item *item,
                                          const struct agreed_row *row) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    /* A folder without a name of its own vanishes with its last file, and gives other machines their default mode. */
    const bool is_private = item->local_mode != MODE_UNKNOWN && !(item->local_mode & S_IXOTH) && !item->is_passive;
    if (has_both(item) && stored->is_implied && (item->loses_stored || is_private)) {
        return STEP_PUT;
    }
    if (has_both(item)) {
        return item->is_passive ? STEP_NONE : step_for_metadata(m, item, row);
    }
    const bool is_known = row && (row->mark == ROW_UNMARKED || !stored);
    const bool is_new = !is_known && !item->is_passive && !(stored && stored->is_implied);
    if (item->is_needed || is_new) {
        return stored ? STEP_FETCH : STEP_PUT;
    }
    if (item->awaits) {
        return STEP_WAIT;
    }
    if (item->holds) {
        return STEP_HOLD;
    }
    if (!row || item->is_passive || item->is_pinned) {
        return STEP_NONE;
    }
    const bool joins_hold = m->is_holding[stored ? SIDE_STORED : SIDE_LOCAL] && !item->has_content;
    if (joins_hold || (row->is_held && m->options.holds)) {
        return STEP_HOLD; /* A repository of git needs its empty directories. */
    }
    return stored ? STEP_REMOVE : STEP_TRASH;
}

static void plan_directory(struct merge *m, struct merge_item *item) {
    struct agreed_row row;
    settle_directory(m, item);
    const bool has_row = find_row(m, item, &row);
    choose_mode(item, has_row ? &row : NULL);
    item->step = step_for_directory(m, item, has_row ? &row : NULL);
    keep_private(item);
    if (item->step == STEP_HOLD && !item->has_content) {
        row.is_held = true;
        rows_put(m->base, item_path(item), &row);
    }
}

static void inform_parent(const struct merge_item *item) {
    struct merge_item *parent = item->parent;
    if (item->is_junk) {
        return;
    }
    parent->has_content = true;
    parent->has_ignored |= item->is_ignored;
    if (item->state == ITEM_LEFT_OUT || item->state == ITEM_FORBIDDEN) {
        parent->is_pinned = true;
    } else if ((item->state != ITEM_OPEN && item->state != ITEM_DONE) || item->step == STEP_WAIT) {
        parent->awaits = true;
    } else {
        parent->is_needed |= step_copies(item->step);
        parent->is_pinned |= item->step == STEP_NONE;
        parent->holds |= item->step == STEP_HOLD;
        parent->loses_stored |= item->step == STEP_REMOVE;
    }
}

/* A directory directly follows a file of the same path. */
static struct merge_item *directory_beside(const struct merge *m, struct merge_item *file) {
    struct merge_item *next = file + 1;
    const bool is_beside = next < m->items + m->count && !item_entry(file)->is_directory &&
                           item_entry(next)->is_directory && next->key == (file->key ^ 1);
    return is_beside ? next : NULL;
}

static bool lacks_name(const struct merge_item *item, const struct merge_item *rival) {
    return (item->step == STEP_PUT || item->step == STEP_FETCH) && !item->entry[step_target(item->step)] &&
           rival->entry[step_target(item->step)];
}

/* No pass removes it. */
static bool stays_for_good(const struct merge_item *item) {
    return item->state == ITEM_LEFT_OUT || (item->state == ITEM_OPEN && item->step == STEP_NONE);
}

/* If both need the name, the file gives way. */
static void share_name(struct merge_item *file, struct merge_item *directory) {
    const bool is_known = directory->state == ITEM_OPEN || directory->state == ITEM_DONE;
    if (file->state == ITEM_OPEN && file->entry[SIDE_LOCAL] && directory->entry[SIDE_LOCAL]) {
        file->state = ITEM_STALE; /* One has replaced the other during the scan. */
    }
    const bool stays = !step_deletes(file->step) && file->step != STEP_HOLD && file->step != STEP_WAIT;
    if (file->state == ITEM_OPEN && stays && is_known) {
        if (has_both(directory) || step_copies(directory->step)) {
            file->step = file->entry[SIDE_LOCAL] ? STEP_SET_ASIDE : STEP_FETCH_ASIDE;
        } else if (directory->step == STEP_WAIT) {
            file->step = STEP_WAIT;
        }
    }
    directory->is_in_the_way = lacks_name(file, directory);
    file->is_in_the_way = lacks_name(directory, file);
    file->is_shut_out = directory->is_in_the_way && stays_for_good(directory);
    directory->is_shut_out = file->is_in_the_way && stays_for_good(file);
    file->is_obstructed |= directory->is_in_the_way;
    directory->is_obstructed |= file->is_in_the_way;
}

void merge_plan_directories(struct merge *m) {
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        item->is_needed = item->is_pinned = item->awaits = item->holds = item->loses_stored = false;
        item->is_obstructed &= item->state != ITEM_OPEN;
    }
    for (struct merge_item *item = m->items + m->count - 1; item > m->items; item--) {
        struct merge_item *directory = directory_beside(m, item);
        if (directory) {
            share_name(item, directory);
        } else if (item->state == ITEM_OPEN && item_entry(item)->is_directory) {
            plan_directory(m, item);
        }
        inform_parent(item);
    }
    for (struct merge_item *item = m->items + 1; item < m->items + m->count; item++) {
        item->is_obstructed |= item->parent->is_obstructed && step_copies(item->step) &&
                               step_target(item->step) == step_target(item->parent->step);
    }
}

/* Nothing is written into a directory before it exists and has its mode. */
bool merge_is_due(struct merge_item *item, bool deletes) {
    if (!item->parent) {
        return false;
    }
    const bool has_failed = item->state == ITEM_FAILED || item->state == ITEM_STALE;
    for (enum side side = SIDE_LOCAL; side < SIDES; side++) {
        item->blocks[side] = item->parent->blocks[side] || (has_failed && step_target(item->step) == side);
    }
    if (item->state != ITEM_OPEN || item->step <= STEP_HOLD || item->is_obstructed) {
        return false;
    }
    if (step_deletes(item->step)) {
        return deletes;
    }
    return !step_copies(item->step) || !item->blocks[step_target(item->step)];
}

/* ---- the base ---------------------------------------------------------------------------------------------------- */

/* After a copy with merged modes, the row has the mode of its source. The target then counts as changed, so the next
 * pass completes the merge. */
static struct agreed_row result_of(const struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    const bool is_put = item->step == STEP_PUT;
    const uint16_t source_mode = is_put ? item->local_mode : merge_stored_mode(item);
    const bool takes_local = is_put || item->step == STEP_RECORD || item->step == STEP_ADJUST;
    struct agreed_row row = content_of(takes_local ? item->entry[SIDE_LOCAL] : stored);
    row.mode = source_mode != MODE_UNKNOWN ? source_mode : item->mode;
    if (!item_entry(item)->is_directory) {
        row.time_ns[SIDE_LOCAL] = item->local_time_ns;
        row.time_ns[SIDE_STORED] = is_put ? item->local_time_ns : (uint64_t)entry_modified_ns(stored);
    }
    return row;
}

static void write_intent(struct merge *m, const struct merge_item *item) {
    const enum side target = step_target(item->step);
    struct intent_row intent = {target, step_deletes(item->step), item->stamp[target], {0}};
    if (!intent.deletes) {
        intent.result = result_of(item);
        intent.result.time_ns[SIDE_LOCAL] = intent.result.time_ns[SIDE_STORED];
    }
    rows_put_intent(m->base, item_path(item), &intent);
}

bool merge_is_due_rename(struct merge_item *item) {
    const struct merge_item *source = item->source;
    if (!merge_is_due(item, false) || item->step != STEP_FETCH) {
        return false;
    }
    return source && source->state == ITEM_OPEN && source->step == STEP_TRASH;
}

void merge_write_intents(struct merge *m, bool deletes) {
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        const bool creates = step_copies(item->step) && !item->entry[step_target(item->step)];
        const bool changes_file =
            !item_entry(item)->is_directory && (step_copies(item->step) || step_deletes(item->step));
        if (merge_is_due(item, deletes) && (creates || changes_file)) {
            write_intent(m, item);
        }
        if (merge_is_due_rename(item)) {
            write_intent(m, item->source);
        }
    }
}

/* Returns whether the path needs a further pass. */
static bool record_result(struct merge *m, const struct merge_item *item) {
    if (item->step == STEP_SET_ASIDE) {
        return true;
    }
    base_drop(m->base, BASE_INTENT, item->key);
    if (step_deletes(item->step)) {
        base_drop(m->base, BASE_AGREED, item->key);
        return false;
    }
    struct agreed_row row = result_of(item);
    if (!item_entry(item)->is_directory) {
        memcpy(row.stamp, item->stamp, sizeof(row.stamp));
        row.identity = item->identity;
    }
    rows_put(m->base, item_path(item), &row);
    return item->step == STEP_FETCH_ASIDE || row.mode != item->mode;
}

bool merge_record(struct merge *m, bool has_bookmark) {
    bool must_repeat = false;
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        const bool has_ended = item->state == ITEM_STALE || item->state == ITEM_BUSY || item->state == ITEM_FAILED;
        const bool has_intent = step_copies(item->step) || step_deletes(item->step);
        if (has_ended && has_intent && step_target(item->step) == SIDE_LOCAL && !item->has_touched) {
            base_drop(m->base, BASE_INTENT, item->key);
        }
        if (item->state == ITEM_APPLIED && item->step == STEP_PUT && !has_bookmark) {
            item->state = ITEM_STALE;
        } else if (item->state == ITEM_APPLIED) {
            item->must_repeat |= record_result(m, item);
            item->state = ITEM_DONE;
            must_repeat |= item->must_repeat;
        }
    }
    return must_repeat;
}
