/* A renamed file keeps its size and time, and often the end of its path. A directory follows its files. */
#include "cli/tree/plan/origins.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/tree/plan/file_time.h"
#include "crypto/check.h"
#include "node/system/libc.h"

#define CANDIDATES_MAX 1024 /* for one file */

struct origin_search {
    const struct tree_entries *local, *stored;
    struct tree_entry **gone; /* the files that only `stored` has, sorted by compare_ends */
    size_t count;
};

static bool is_missing_from(const struct tree_entries *entries, const struct tree_entry *entry) {
    return !entries_find(entries, entry->path, entry->is_directory);
}

static bool is_new_or_changed(const struct tree_entries *stored, const struct tree_entry *file) {
    const struct tree_entry *old = entries_find(stored, file->path, false);
    return !old || old->size != file->size || !entries_have_same_time(old, file);
}

/* Orders by size, rounded time, and the last `end_size` bytes of the path, backwards. A slash precedes each path. */
static int compare_ends(const struct tree_entry *a, const struct tree_entry *b, size_t end_size) {
    const int64_t a_time = entry_modified_ns(a) / VOLUME_COARSEST_NS,
                  b_time = entry_modified_ns(b) / VOLUME_COARSEST_NS;
    const size_t a_size = strlen(a->path), b_size = strlen(b->path);
    if (a->size != b->size) {
        return a->size < b->size ? -1 : 1;
    }
    if (a_time != b_time) {
        return a_time < b_time ? -1 : 1;
    }
    for (size_t i = 0; i < end_size; i++) {
        if (i > a_size || i > b_size) {
            return (a_size > b_size) - (a_size < b_size);
        }
        const int difference =
            (i < a_size ? a->path[a_size - 1 - i] : '/') - (i < b_size ? b->path[b_size - 1 - i] : '/');
        if (difference != 0) {
            return difference;
        }
    }
    return 0;
}

static int by_ends(const void *left, const void *right) {
    return compare_ends(*(struct tree_entry *const *)left, *(struct tree_entry *const *)right, SIZE_MAX);
}

static void add_candidate(struct tree_entry *entry, struct tree_entry *old) {
    if (!old || old->metadata.mode == 0 || old->volume.device != entry->device) {
        return;
    }
    old->hints.may_be_origin = true;
    if (!entry->origin) {
        entry->origin = entry->hints.has_unclear_origin ? NULL : old;
        return;
    }
    const struct file_metadata *a = &entry->origin->metadata, *b = &old->metadata;
    if (a->uid != b->uid) {
        entry->origin = NULL;
    }
    if (a->uid != b->uid || a->gid != b->gid || a->mode != b->mode || !metadata_same_xattrs(a, b)) {
        entry->hints.has_unclear_origin = true;
    }
}

static void add_with_parents(const struct origin_search *s, struct tree_entry *entry, struct tree_entry *old) {
    struct tree_entry *replaced = entries_find(s->stored, entry->path, false);
    if (replaced && !(old->metadata.mode & S_IROTH)) { /* A private file has taken the name of another. */
        add_candidate(entry, old);
        add_candidate(entry, replaced);
    }
    while (is_missing_from(s->stored, entry) && is_missing_from(s->local, old)) {
        add_candidate(entry, old);
        entry = entry->parent;
        old = old->parent;
    }
}

/* Returns whether there was a candidate. */
static bool match_end(const struct origin_search *s, struct tree_entry *file, size_t end_size) {
    size_t first = 0;
    bool is_found = false;
    for (size_t limit = s->count; first < limit;) {
        const size_t middle = first + (limit - first) / 2;
        if (compare_ends(s->gone[middle], file, end_size) < 0) {
            first = middle + 1;
        } else {
            limit = middle;
        }
    }
    for (size_t i = first; i < s->count && compare_ends(s->gone[i], file, end_size) == 0; i++) {
        if (i - first == CANDIDATES_MAX) {
            file->hints.has_unclear_origin = true;
            return true;
        }
        if (entries_have_same_time(s->gone[i], file)) {
            add_with_parents(s, file, s->gone[i]);
            is_found = true;
        }
    }
    return is_found;
}

static void match_longest_end(const struct origin_search *s, struct tree_entry *file) {
    bool is_found = match_end(s, file, strlen(file->path) + 1);
    for (const char *end = file->path; !is_found && *end != '\0';) {
        end += 1 + strcspn(end + 1, "/");
        is_found = match_end(s, file, strlen(end));
    }
}

void origins_find(struct tree_entries *local, struct tree_entries *stored) {
    struct origin_search s = {
        .local = local, .stored = stored, .gone = calloc(stored->count, sizeof(struct tree_entry *))};
    CHECK(s.gone);
    for (size_t i = 0; i < stored->count; i++) {
        struct tree_entry *old = stored->all[i];
        if ((old->volume.limits & VOLUME_NO_MODES) && !old->is_directory && is_missing_from(local, old)) {
            s.gone[s.count++] = old;
        }
    }
    qsort(s.gone, s.count, sizeof(struct tree_entry *), by_ends);
    for (size_t i = 0; s.count > 0 && i < local->count; i++) {
        if (S_ISREG(local->all[i]->metadata.mode) && is_new_or_changed(stored, local->all[i])) {
            match_longest_end(&s, local->all[i]);
        }
    }

    /* A renamed directory may also hold edited files and empty directories. */
    for (size_t i = 1; s.count > 0 && i < local->count; i++) {
        struct tree_entry *entry = local->all[i];
        if (!entry->origin && entry->parent->origin) {
            char *path = entries_join(entry->parent->origin->path, sys_base_name(entry->path));
            add_candidate(entry, entries_find(stored, path, entry->is_directory));
            free(path);
        }
    }
    free(s.gone);
}
