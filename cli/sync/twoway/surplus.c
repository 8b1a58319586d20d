/* Selects the versions that the trash gives up when those of one path take much space. It keeps the first of each day,
 * which includes the oldest, and the newest few. Any other may be the last good copy after ransomware, so a path whose
 * versions take little space keeps them all. */
#include <stdlib.h>
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"

#define NEWEST_KEPT 3
#define DAY_SIZE (sizeof("2027-01-03") - 1)
#define TIME_SIZE (sizeof("2027-01-03T091502Z") - 1)

struct trashed_version {
    struct tree_entry *entry;
    const char *path; /* in the synced directory */
};

/* The directories of one second have numbers, which are reused. The rename into the trash has set the ctime. */
static int by_path_and_age(const void *left, const void *right) {
    const struct trashed_version *a = left, *b = right;
    int order = strcmp(a->path, b->path);
    if (order == 0) {
        order = strncmp(a->entry->path, b->entry->path, TIME_SIZE);
    }
    if (order == 0) {
        order = (a->entry->ctime_ns > b->entry->ctime_ns) - (a->entry->ctime_ns < b->entry->ctime_ns);
    }
    return order != 0 ? order : entries_compare(a->entry, b->entry);
}

/* These are the versions of one path, from the oldest. */
static void thin_path(const struct trashed_version *versions, size_t count, uint64_t allowed_bytes) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += versions[i].entry->size + TRASH_ENTRY_BYTES;
    }
    if (bytes <= allowed_bytes) {
        return;
    }
    for (size_t i = 1; i + NEWEST_KEPT < count; i++) {
        const bool is_first_of_day = strncmp(versions[i - 1].entry->path, versions[i].entry->path, DAY_SIZE) != 0;
        versions[i].entry->plan.taken = !is_first_of_day;
    }
}

void surplus_select(struct tree_entries *trash, uint64_t allowed_bytes) {
    struct trashed_version *versions = calloc(trash->count, sizeof(*versions));
    size_t count = 0;
    CHECK(versions);
    for (size_t i = 0; i < trash->count; i++) {
        struct tree_entry *entry = trash->all[i];
        const char *path = strchr(entry->path, '/');
        if (path && !entry->is_directory && entry->state == ENTRY_PRESENT) {
            versions[count++] = (struct trashed_version){entry, path};
        }
    }
    qsort(versions, count, sizeof(*versions), by_path_and_age);
    for (size_t first = 0, end = 1; end <= count; end++) {
        if (end == count || strcmp(versions[end].path, versions[first].path) != 0) {
            thin_path(versions + first, end - first, allowed_bytes);
            first = end;
        }
    }
    free(versions);
}
