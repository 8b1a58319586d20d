/* An index of the large files of a target, by the properties that a rename keeps. */
#include "cli/tree/copy/reuse.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/list/scan.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/base/chunk_header.h"

#define BYTES_PER_SEARCHED_ENTRY 256 /* Listing an entry takes about as long as downloading this many at 1 Gbit/s. */

/* Each includes the ones before it. */
enum likeness { SAME_SIZE, SAME_TIME, SAME_BASE_NAME, SAME_PATH };

struct reuse_row {
    uint64_t size;
    bool stays; /* the plan does not delete it */
    int64_t time_ns;
    const char *path;
    const struct tree_entry *file;
};

static int compare_rows(const struct reuse_row *a, const struct reuse_row *b, enum likeness likeness) {
    if (a->size != b->size) {
        return a->size < b->size ? -1 : 1;
    }
    if (a->stays != b->stays) {
        return a->stays - b->stays;
    }
    if (likeness >= SAME_TIME && a->time_ns != b->time_ns) {
        return a->time_ns < b->time_ns ? -1 : 1;
    }
    const int order = likeness >= SAME_BASE_NAME ? strcmp(sys_base_name(a->path), sys_base_name(b->path)) : 0;
    return order == 0 && likeness == SAME_PATH ? strcmp(a->path, b->path) : order;
}

static int by_all_properties(const void *a, const void *b) {
    return compare_rows(a, b, SAME_PATH);
}

static struct reuse_row row_of(const struct tree_entry *entry, bool stays) {
    return (struct reuse_row){entry->size, stays, entry_modified_ns(entry), entry->path, entry};
}

static bool is_reusable(const struct tree_entry *entry) {
    return entry->state == ENTRY_PRESENT && entry->size >= REUSE_SIZE_MIN && !entry->listed.has_sse;
}

/* ---- finding ----------------------------------------------------------------------------------------------------- */

static void add_candidate(struct reuse_candidates *out, const struct tree_entry *file) {
    for (size_t i = 0; i < out->count; i++) {
        if (out->files[i] == file) {
            return;
        }
    }
    if (out->count < REUSE_CANDIDATES_MAX) {
        out->files[out->count++] = file;
    }
}

static void add_alike(const struct reuse_index *index, struct reuse_row key, enum likeness likeness,
                      struct reuse_candidates *out) {
    const struct reuse_row *rows = (const void *)index->rows.bytes;
    const size_t count = index->rows.size / sizeof(*rows);
    size_t first = 0, end = count;
    while (first < end) {
        const size_t middle = first + (end - first) / 2;
        if (compare_rows(&rows[middle], &key, likeness) < 0) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    while (end < count && end - first <= REUSE_CANDIDATES_MAX && compare_rows(&rows[end], &key, likeness) == 0) {
        end++;
    }
    if (likeness == SAME_SIZE && end - first > REUSE_CANDIDATES_MAX) {
        return; /* A common size, such as that of the parts of an archive, is no evidence. */
    }
    for (size_t i = first; i < end; i++) {
        add_candidate(out, rows[i].file);
    }
}

static bool may_share_chunks(const struct tree_entry *entry, const struct tree_entry *old) {
    return old && is_reusable(old) &&
           (old->size == entry->size || (old->size >= CHUNK_PLAIN_MAX && entry->size >= CHUNK_PLAIN_MAX));
}

struct reuse_candidates reuse_find(const struct reuse_index *index, const struct tree_entry *entry) {
    struct reuse_candidates out = {0};
    if (!index->is_active || !is_reusable(entry)) {
        return out;
    }
    /* With another time, the old copy ranks behind a file that may have been renamed over it. */
    const struct tree_entry *old = entry->counterpart;
    for (int likeness = SAME_PATH; likeness >= SAME_SIZE; likeness--) {
        if (may_share_chunks(entry, old) &&
            (likeness == SAME_SIZE || entry_modified_ns(old) == entry_modified_ns(entry))) {
            add_candidate(&out, old);
        }
        add_alike(index, row_of(entry, false), likeness, &out);
        add_alike(index, row_of(entry, true), likeness, &out);
    }
    return out;
}

/* ---- indexing ---------------------------------------------------------------------------------------------------- */

static void add_row(struct reuse_index *index, const struct tree_entry *file, bool stays) {
    struct reuse_row row = row_of(file->moved_to ? file->moved_to : file, stays);
    row.file = file;
    buf_append(&index->rows, &row, sizeof(row));
    CHECK(!index->rows.error);
}

static void sort_rows(struct reuse_index *index) {
    if (index->rows.size > 0) {
        qsort(index->rows.bytes, index->rows.size / sizeof(struct reuse_row), sizeof(struct reuse_row),
              by_all_properties);
    }
}

/* An error only shortens the listing. */
static void list_some(struct transfer *t, const char *directory, size_t count_max, struct tree_entries *out) {
    const struct tree_side *side = &t->target_side;
    if (side->tree->swarm) {
        char prefix[2 * REMOTE_NAME_SIZE];
        const struct shoal_file *file;
        (void)snprintf(prefix, sizeof(prefix), "%s%s%s", t->to, directory, directory[0] != '\0' ? "/" : "");
        struct shoal_op *op = shoal_list(side->shoal, prefix, NULL);
        while (out->count < count_max && shoal_file_next(op, &file) == 0) {
            (void)remote_index_add(out, t->to, false, file);
        }
        shoal_op_free(op);
        entries_finish(out);
        return;
    }
    struct tree_scope scope;
    scope_init(&scope, &(const struct tree_path){.path = directory}, 1);
    scan_tree(&(const struct scan_params){.root = side->root,
                                          .root_path = t->to,
                                          .filter = t->filter,
                                          .guard = &side->guard,
                                          .stored = &t->source,
                                          .one_file_system = t->options->one_file_system,
                                          .count_max = count_max,
                                          .interrupt_fd = t->interrupt_fd},
              &scope, out);
    scope_release(&scope);
}

/* Returns the bytes of the new files that have no candidate, and the last of those files. */
static uint64_t count_unmatched(const struct reuse_index *index, const struct tree_plan *plan,
                                const struct tree_entry **ret_last) {
    uint64_t size = 0;
    for (size_t i = 0; i < plan->count; i++) {
        const struct tree_entry *entry = plan->actions[i].entry;
        const bool is_new = plan->actions[i].kind == ACTION_TRANSFER && !entry->counterpart;
        if (is_new && is_reusable(entry) && reuse_find(index, entry).count == 0) {
            size += entry->size;
            *ret_last = entry;
        }
    }
    return size;
}

/* A mirror stores the new name of a file before it removes the old one, so the next mirror's pass lists only the new
 * one. The search takes the directory of an unmatched file first, and then the whole tree. Its cost is bounded by that
 * of the download. */
static void search(struct reuse_index *index, struct transfer *t, struct tree_entries *found) {
    const struct tree_entry *directory = NULL;
    const uint64_t size = count_unmatched(index, &t->plan, &directory);
    if (!directory) {
        return;
    }
    while (directory->parent && (!directory->counterpart || found == &index->anywhere)) {
        directory = directory->parent;
    }
    if (!directory->parent && found == &index->nearby) {
        return;
    }
    list_some(t, directory->path, (size_t)(size / BYTES_PER_SEARCHED_ENTRY), found);
    for (size_t i = 0; i < found->count; i++) {
        const struct tree_entry *file = found->all[i];
        if (!is_reusable(file) || entries_find(&t->destination, file->path, false)) {
            continue;
        }
        const bool is_known = found == &index->anywhere && entries_find(&index->nearby, file->path, false);
        if (!is_known && plan_takes_file(t->filter, file)) {
            add_row(index, file, true);
        }
    }
    sort_rows(index);
}

bool reuse_may_help(const struct transfer *t) {
    const struct tree_plan *plan = &t->plan;
    for (size_t i = 0; t->options->plan.skip_unchanged && i < plan->count; i++) {
        if (plan->actions[i].kind == ACTION_TRANSFER && is_reusable(plan->actions[i].entry)) {
            return true;
        }
    }
    return false;
}

void reuse_index_init(struct reuse_index *index, struct transfer *t, bool is_active, bool searches) {
    *index = (struct reuse_index){.is_active = is_active};
    buf_init(&index->rows, SIZE_MAX);
    if (!index->is_active) {
        return;
    }
    for (size_t i = 0; i < t->destination.count; i++) {
        const struct tree_entry *file = t->destination.all[i];
        /* Some systems cannot replace a file that another thread has open. */
        const bool is_replaced = file->counterpart && file->counterpart->plan.changes;
        if (is_reusable(file) && file->plan.taken && !is_replaced) {
            add_row(index, file, file->plan.is_protected);
        }
    }
    for (size_t i = 0; i < t->source.count; i++) {
        if (t->source.all[i]->hints.is_unchanged && is_reusable(t->source.all[i])) {
            add_row(index, t->source.all[i], true);
        }
    }
    sort_rows(index);
    if (searches && t->is_partial) {
        search(index, t, &index->nearby);
        search(index, t, &index->anywhere);
    }
}

void reuse_index_release(struct reuse_index *index) {
    buf_release(&index->rows);
    entries_release(&index->nearby);
    entries_release(&index->anywhere);
}
