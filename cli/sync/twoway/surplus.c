/* Selects the versions that the trash gives up when it has many of one path. It keeps the first of each day, which
 * includes the oldest, and the newest few. One of those is the last good copy after ransomware. */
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

void surplus_select(struct tree_entries *trash) {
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
    for (size_t i = 1; i + NEWEST_KEPT < count; i++) {
        const struct trashed_version *v = &versions[i];
        const bool has_older = strcmp(v[-1].path, v->path) == 0;
        const bool is_first_of_day = !has_older || strncmp(v[-1].entry->path, v->entry->path, DAY_SIZE) != 0;
        const bool is_new = strcmp(v[NEWEST_KEPT].path, v->path) != 0;
        v->entry->plan.taken = !is_first_of_day && !is_new;
    }
    free(versions);
}
