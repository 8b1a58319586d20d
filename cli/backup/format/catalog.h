/* A sorted map from keys to values, both single lines of text, in bounded memory. It is a stack of runs, of which later
 * ones override earlier ones, under a table of recent changes that spills into temporary runs. Changes and lookups are
 * cheap if they come roughly in the order of their keys.
 *
 * Threads may share a catalogue, but it must not change while it has a cursor. */
#ifndef SHOAL_BACKUP_CATALOG_H
#define SHOAL_BACKUP_CATALOG_H

#include <pthread.h>

#include "cli/backup/format/runs.h"

struct catalog_totals {
    uint64_t files, bytes, old_versions, old_bytes, lost_versions, buckets, trees, spaces, keys, fences;
    uint64_t sse_buckets;    /* with sse=required */
    uint64_t history_spaces; /* with history settings */
};

struct catalog {
    struct run_files files;
    pthread_mutex_t lock;
    struct catalog_layer *layers; /* the runs, oldest first; the stored ones come before the temporary ones */
    size_t count, cursors;
    json_t *stored;        /* the stored runs, as a snapshot lists them; NULL: none */
    uint64_t stored_bytes; /* of their text */
    struct catalog_change *changes;
    size_t changes_bytes;
    struct catalog_entry *sorted; /* the changes; NULL until they are needed in order */
    bool is_counted;              /* a change resets it */
    struct catalog_totals totals;
};

/* The archive decides where temporary files go. */
void catalog_init(struct catalog *c, const struct archive *archive);
void catalog_clear(struct catalog *c); /* also releases it */
/* Fills an empty catalogue from the runs of a snapshot. Otherwise as run_open. */
bool catalog_open(struct catalog *c, json_t *runs, char fault[BLOCK_FAULT_SIZE]);

/* Returns a copy for the caller to free, or NULL. */
char *catalog_get(struct catalog *c, const char *key);
/* Takes both strings. A NULL value removes the entry. */
void catalog_set(struct catalog *c, char *key, char *value);
/* Applies a key, a tab and a value, which is empty for a removal. Returns false if the line is malformed. */
bool catalog_apply(struct catalog *c, const char *line);
/* Applies all changes of `from`, including its removals, and clears it. */
void catalog_move(struct catalog *to, struct catalog *from);

/* Visits the entries whose keys start with `prefix`, in order. An entry is valid until the next call. */
struct catalog_cursor *catalog_scan(struct catalog *c, const char *prefix);
const struct catalog_entry *catalog_next(struct catalog_cursor *cursor); /* NULL at the end */
void catalog_cursor_free(struct catalog_cursor *cursor);

#endif
