/* Finds the files of a target that may hold the content of a file that is to be copied. They are only guesses, so each
 * user compares digests. */
#ifndef SHOAL_TREE_REUSE_H
#define SHOAL_TREE_REUSE_H

#include "cli/tree/copy/kind.h"

#define REUSE_SIZE_MIN 32769   /* A smaller file has no chunks, and travels with its description. */
#define REUSE_CANDIDATES_MAX 4 /* a wrong one costs a read of the whole file */

struct reuse_index {
    bool is_active; /* the run is a sync, and copies a large file */
    struct buf rows;
    struct tree_entries nearby, anywhere; /* parts of the target outside a partial listing */
};

struct reuse_candidates {
    const struct tree_entry *files[REUSE_CANDIDATES_MAX]; /* the most likely one first */
    size_t count;
    bool has_start; /* set by the caller: it has bytes for folder_delta_resume */
};

bool reuse_may_help(const struct transfer *t); /* by its plan */
/* Call it between the plan and its first action. With `searches`, a partial run lists more of its target. */
void reuse_index_init(struct reuse_index *index, struct transfer *t, bool is_active, bool searches);
void reuse_index_release(struct reuse_index *index);
/* Takes an entry of the source. Thread-safe. */
struct reuse_candidates reuse_find(const struct reuse_index *index, const struct tree_entry *entry);

#endif
