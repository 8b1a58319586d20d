/* A sorted array of heap entries. The first member of each entry is its name, a char[JOBS_NAME_SIZE]. */
#ifndef SHOAL_JOBS_TABLE_H
#define SHOAL_JOBS_TABLE_H

#include <stddef.h>

struct jobs_table { /* zeroed: empty */
    void **entries;
    size_t count, capacity;
};

/* The loop must not change the table. */
#define JOBS_EACH(type, entry, table)                                                                                 \
    for (type *entry = NULL, *const *entry##_at = (type *const *)(table).entries;                                     \
         entry##_at && entry##_at != (type *const *)(table).entries + (table).count && (entry = *entry##_at) != NULL; \
         entry##_at++)

void *jobs_table_find(const struct jobs_table *t, const char *name);
/* Finds the entry, or adds a zeroed one of this size. Returns NULL if memory runs out. */
void *jobs_table_add(struct jobs_table *t, const char *name, size_t size);
/* Frees the entry, if there is one. */
void jobs_table_remove(struct jobs_table *t, const char *name);
/* Frees all entries, and leaves the table empty. */
void jobs_table_release(struct jobs_table *t);

#endif
