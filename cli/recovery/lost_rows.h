/* The versions that need a lost chunk, for `shoal lost` and `shoal restore --lost`. */
#ifndef SHOAL_LOST_ROWS_H
#define SHOAL_LOST_ROWS_H

#include "cli/lib/shoal.h"
#include "cli/lib/shoal_admin.h"

struct lost_entry {
    struct shoal_lost lost;
    char *name;        /* owns lost.name */
    const char *state; /* "current", "old", "upload" or "unknown" */
    uint64_t bytes;    /* of all lost chunks of the version */
    bool is_in_tree;   /* its bucket has the layout fs */
    bool is_orphan;    /* a removed file of such a bucket */
    uint64_t inode;    /* 0 unless it is a current file of such a bucket */
};

struct lost_rows { /* all zeros at first */
    struct lost_entry *items;
    size_t count, capacity;
    bool has_warned; /* that the list is incomplete */
};

/* Lists each version once, sorted by stored name. Returns an exit code; after a failure the list may be partial. */
int lost_rows_read(struct shoal *shoal, struct lost_rows *rows);
void lost_rows_release(struct lost_rows *rows);

#endif
