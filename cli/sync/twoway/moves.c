/* Recognizes the files that another machine has renamed. A rename keeps the content and the time. Pure. */
#include <stdlib.h>

#include "cli/sync/twoway/merge_internal.h"
#include "cli/tree/plan/file_time.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/base/time_units.h"

/* The disk on which the file was renamed may have cut its time off: NTFS, exFAT, HFS+ and FAT. */
static const uint64_t time_units_ns[] = {1, 100, 10 * NS_PER_MS, NS_PER_SECOND, 2 * NS_PER_SECOND};

struct rename_candidate {
    uint64_t key;
    struct merge_item *item;
    const char *new_path;
};

struct rename_candidates {
    struct rename_candidate *all; /* sorted by key, and then by path */
    size_t count;
};

static uint64_t key_of(const struct digest *digest, uint64_t time_ns) {
    return census_content_key(digest) ^ time_ns / time_units_ns[COUNT_OF(time_units_ns) - 1];
}

static uint64_t key_of_row(const struct agreed_row *row) {
    return key_of(&row->digest, row->time_ns[SIDE_STORED]);
}

static uint64_t key_of_entry(const struct tree_entry *file) {
    return key_of(&file->digest, (uint64_t)entry_modified_ns(file));
}

static bool is_renamed_file(const struct tree_entry *file, const struct agreed_row *row) {
    const uint64_t time_ns = row->time_ns[SIDE_STORED];
    if (row->is_link || row->size != file->size || !digest_equal(&row->digest, &file->digest)) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(time_units_ns); i++) {
        if ((uint64_t)entry_modified_ns(file) == time_ns - time_ns % time_units_ns[i]) {
            return true;
        }
    }
    return false;
}

/* ---- candidates -------------------------------------------------------------------------------------------------- */

/* Returns false if the item is no candidate. */
typedef bool candidate_test(const struct merge *m, const struct merge_item *item, uint64_t *ret_key);

static int by_key(const void *left, const void *right) {
    const struct rename_candidate *a = left, *b = right;
    if (a->key != b->key) {
        return a->key < b->key ? -1 : 1;
    }
    return (a->item > b->item) - (a->item < b->item);
}

static struct rename_candidates collect(const struct merge *m, candidate_test *takes) {
    struct rename_candidates found = {calloc(m->count, sizeof(*found.all)), 0}; /* Unused pages cost nothing. */
    CHECK(found.all);
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        uint64_t key;
        if (!item_entry(item)->is_directory && takes(m, item, &key)) {
            found.all[found.count++] = (struct rename_candidate){.key = key, .item = item};
        }
    }
    qsort(found.all, found.count, sizeof(*found.all), by_key);
    return found;
}

/* Returns the candidate with this key that follows `last`, or the first one if that is NULL. */
static struct rename_candidate *find_next(const struct rename_candidates *c, uint64_t key,
                                          struct rename_candidate *last) {
    size_t first = last ? (size_t)(last + 1 - c->all) : 0, end = last ? first : c->count;
    while (first < end) {
        const size_t middle = first + (end - first) / 2;
        if (c->all[middle].key < key) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    return first < c->count && c->all[first].key == key ? &c->all[first] : NULL;
}

static bool get_row(const struct merge *m, const struct merge_item *item, struct agreed_row *out) {
    return rows_get(m->base, item->key, item_entry(item)->path, out);
}

/* ---- local renames ----------------------------------------------------------------------------------------------- */

static bool is_new_path(const struct merge *m, const struct merge_item *item, uint64_t *ret_key) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    if (item->state != ITEM_NEW || item->entry[SIDE_LOCAL] || item->source || S_ISLNK(stored->metadata.mode)) {
        return false;
    }
    *ret_key = key_of_entry(stored);
    return !base_has(m->base, BASE_AGREED, item->key) && !base_has(m->base, BASE_INTENT, item->key);
}

static bool is_old_path(const struct merge *m, const struct merge_item *item, uint64_t *ret_key) {
    struct agreed_row row;
    if (item->state != ITEM_NEW || item->entry[SIDE_STORED] || !get_row(m, item, &row)) {
        return false;
    }
    *ret_key = key_of_row(&row);
    return row.stamp[SIDE_LOCAL] == item->stamp[SIDE_LOCAL] && !base_has(m->base, BASE_INTENT, item->key);
}

/* If --max-delete refuses, the old paths of moved files stay too. */
static void keep_sources_if_refused(struct merge *m) {
    uint64_t deletions = 0;
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const bool is_on_one_side = !item->entry[SIDE_LOCAL] || !item->entry[SIDE_STORED];
        const bool is_new_file = item->state == ITEM_NEW && !item_entry(item)->is_directory;
        deletions += is_new_file && is_on_one_side && !item->is_source && base_has(m->base, BASE_AGREED, item->key);
    }
    for (struct merge_item *item = merge_first(m); deletions > m->options.max_delete && item != merge_end(m); item++) {
        item->source = NULL;
        item->is_source = false;
    }
}

/* Equal files pair up in the order of their paths, which the rename of a directory keeps. */
void moves_pair(struct merge *m) {
    struct rename_candidates old = collect(m, is_old_path), new = collect(m, is_new_path);
    for (size_t o = 0, n = 0; o < old.count && n < new.count;) {
        struct merge_item *source = old.all[o].item, *target = new.all[n].item;
        const uint64_t old_key = old.all[o].key, new_key = new.all[n].key;
        struct agreed_row row;
        CHECK(get_row(m, source, &row));
        if (old_key == new_key && is_renamed_file(target->entry[SIDE_STORED], &row)) {
            target->source = source;
            source->is_source = true;
        }
        o += old_key <= new_key;
        n += new_key <= old_key;
    }
    free(old.all);
    free(new.all);
    keep_sources_if_refused(m);
}

/* ---- renames that have half arrived ------------------------------------------------------------------------------ */

static bool has_known_content(const struct merge *m, const struct merge_item *item, uint64_t *ret_key) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    if (!is_new_path(m, item, ret_key) || stored->size == 0) {
        return false;
    }
    return census_count_content(m->base, census_content_key(&stored->digest)) > 0;
}

static void defer_twins(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    const struct rename_candidates *new = ctx;
    (void)key;
    if (path.is_directory || row->mark != ROW_UNMARKED) {
        return;
    }
    for (struct rename_candidate *c = NULL; (c = find_next(new, key_of_row(row), c)) != NULL;) {
        if (c->item->state == ITEM_NEW && is_renamed_file(c->item->entry[SIDE_STORED], row)) {
            c->item->state = ITEM_DEFERRED;
            c->item->awaits_source = true;
            return;
        }
    }
}

void moves_defer_halves(struct merge *m) {
    struct rename_candidates new = collect(m, has_known_content);
    if (new.count > 0) {
        rows_each(m->base, BASE_AGREED, defer_twins, &new);
    }
    free(new.all);
}

/* ---- renames that have missed an edit ---------------------------------------------------------------------------- */

/* One side has edited the file, and the other has deleted it. */
static bool has_returned(const struct merge *m, const struct merge_item *item, uint64_t *ret_key) {
    const bool is_copied = item->state == ITEM_APPLIED && (item->step == STEP_PUT || item->step == STEP_FETCH);
    struct agreed_row row;
    if (!is_copied || item->entry[step_target(item->step)] || !get_row(m, item, &row) || row.size == 0) {
        return false;
    }
    *ret_key = key_of_row(&row);
    return !digest_equal(&row.digest, &item_entry(item)->digest);
}

static void note_new_path(const struct rename_candidates *edits, uint64_t key, const char *path, uint64_t path_key) {
    struct rename_candidate *c = find_next(edits, key, NULL);
    while (c && (c->new_path || c->item->key == path_key)) {
        c = find_next(edits, key, c);
    }
    if (c) {
        c->new_path = path;
    }
}

static void note_row(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    if (!path.is_directory) {
        note_new_path(ctx, key_of_row(row), path.path, key);
    }
}

/* A local file that the background will read has no digest yet. */
static void note_unread_file(const struct merge *m, const struct rename_candidates *edits,
                             const struct tree_entry *local) {
    for (struct rename_candidate *c = edits->all; c < edits->all + edits->count; c++) {
        struct agreed_row row;
        CHECK(get_row(m, c->item, &row));
        if (!c->new_path && row.size == local->size && row.time_ns[SIDE_LOCAL] == local->metadata.mtime_ns) {
            c->new_path = local->path;
            return;
        }
    }
}

void moves_find_missed_edits(const struct merge *m, missed_edit_visitor *visit, void *ctx) {
    struct rename_candidates edits = collect(m, has_returned);
    for (const struct merge_item *item = merge_first(m); edits.count > 0 && item != merge_end(m); item++) {
        const struct tree_entry *file = item_entry(item);
        if (file->is_directory || item->state == ITEM_LEFT_OUT || base_has(m->base, BASE_AGREED, item->key)) {
            continue;
        }
        if (file->has_digest || !item->entry[SIDE_LOCAL]) {
            note_new_path(&edits, key_of_entry(file), file->path, item->key);
        } else {
            note_unread_file(m, &edits, file);
        }
    }
    if (edits.count > 0) {
        rows_each(m->base, BASE_AGREED, note_row, &edits);
    }
    for (const struct rename_candidate *c = edits.all; c < edits.all + edits.count; c++) {
        if (c->new_path) {
            visit(ctx, item_entry(c->item)->path, c->new_path);
        }
    }
    free(edits.all);
}
