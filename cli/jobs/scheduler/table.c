/* A sorted array of entries that begin with their names. */
#include "cli/jobs/scheduler/table.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/wire/job_record.h"

/* Returns whether the entry exists. *ret_index is its position, or the one at which it belongs. */
static bool search(const struct jobs_table *t, const char *name, size_t *ret_index) {
    size_t low = 0;
    size_t high = t->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(t->entries[middle], name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *ret_index = low;
    return low < t->count && strcmp(t->entries[low], name) == 0;
}

void *jobs_table_find(const struct jobs_table *t, const char *name) {
    size_t index;
    return search(t, name, &index) ? t->entries[index] : NULL;
}

void *jobs_table_add(struct jobs_table *t, const char *name, size_t size) {
    size_t index;
    CHECK(strlen(name) < JOBS_NAME_SIZE && size >= JOBS_NAME_SIZE);
    if (search(t, name, &index)) {
        return t->entries[index];
    }

    if (t->count == t->capacity) {
        const size_t capacity = 2 * t->capacity + 4;
        void **entries = (void **)realloc((void *)t->entries, capacity * sizeof(*entries));
        if (!entries) {
            return NULL;
        }
        t->entries = entries;
        t->capacity = capacity;
    }

    void *entry = calloc(1, size);
    if (!entry) {
        return NULL;
    }
    memcpy(entry, name, strlen(name) + 1);
    memmove((void *)&t->entries[index + 1], (void *)&t->entries[index], (t->count - index) * sizeof(*t->entries));
    t->entries[index] = entry;
    t->count++;
    return entry;
}

void jobs_table_remove(struct jobs_table *t, const char *name) {
    size_t index;
    if (search(t, name, &index)) {
        free(t->entries[index]);
        t->count--;
        memmove((void *)&t->entries[index], (void *)&t->entries[index + 1], (t->count - index) * sizeof(*t->entries));
    }
}

void jobs_table_release(struct jobs_table *t) {
    for (size_t i = 0; i < t->count; i++) {
        free(t->entries[i]);
    }
    free((void *)t->entries);
    *t = (struct jobs_table){0};
}
