/* The closing line of put, get, cp, mv and rm: where the data went, how many files were replaced, and how to undo that.
 *
 * The response to a change has none of these facts. The change waits for their lookups, because a node may serve
 * the requests of one client in any order. A fact is left out if its lookup fails, or takes too long. */
#ifndef SHOAL_RECEIPT_H
#define SHOAL_RECEIPT_H

#include <pthread.h>

#include "cli/term/name_args.h"
#include "cli/tree/copy/tree.h"

#define RECEIPT_NAMES_MAX 3 /* in the command that undoes the change */

struct receipt {
    const struct cli_args *args;
    bool is_shown; /* Otherwise it needs no lookups. */
    pthread_mutex_t lock;
    uint64_t files;
    uint64_t kept;     /* by --no-clobber */
    uint64_t replaced; /* or removed */
    uint64_t unknown;  /* files that may have replaced one */
    uint64_t trashed;  /* of the replaced local files */
    bool has_trash;    /* The swarm has the content of the others. */
    char replaced_names[RECEIPT_NAMES_MAX][NAMES_TEXT_SIZE];
    bool has_brief_version; /* A plain undo might restore an older one. */
    struct shoal_version brief_version;
    enum { RECEIPT_BRIEF_UNKNOWN, RECEIPT_BRIEF_KEPT, RECEIPT_BRIEF_SKIPPED } brief_fate;

    /* Of the last tree: */
    struct tree_entries earlier; /* during its run: one page of the names that the target folder had */
    bool is_earlier_complete;
    bool had_empty_target;
    bool has_mixed_trees; /* The target seems to hold the top of another tree. */

    /* Of the destination's bucket: */
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct shoal_op *bucket_lookup;
    bool is_new_bucket, is_missing_bucket;
    bool has_other_buckets; /* Some of the removed names are not in it. */
    bool has_retention;     /* The next two are known. */
    bool is_automatic;
    uint64_t undo_ms;
    bool skips_no_version; /* false if that is unknown */
    char similar_bucket[SHOAL_BUCKET_MAX + 1];
};

/* The lookups for one file that is about to be written. */
struct receipt_file {
    const char *name;
    const char *source; /* as typed if the user has also typed the whole name, or else NULL */
    struct shoal_op *previous, *folder;
};

/* The command has parsed its options, which include --quiet, --verbose and --dry-run. */
void receipt_init(struct receipt *r, const struct cli_args *args);

/* These two send a lookup early, so that it shares a round trip with other requests. The first returns false if none is
 * needed. The second returns `previous` of a receipt_file, or NULL. */
bool receipt_request_bucket(struct receipt *r, struct shoal *shoal, const char *name);
struct shoal_op *receipt_request_file(const struct receipt *r, struct shoal *shoal, const char *name);
/* These two enclose changes through one handle. Only the first such pair has an effect. */
void receipt_begin_bucket(struct receipt *r, struct shoal *shoal, const char *name);
void receipt_end_bucket(struct receipt *r, struct shoal *shoal);
/* These two enclose the change of one file. The first also does the work of receipt_begin_bucket, in the same round
 * trip; once that is done, both are thread-safe. `stored` has the file's version, or is NULL after a failure. The
 * second returns true if it has warned of a folder with the same name. */
void receipt_begin_file(struct receipt *r, struct shoal *shoal, struct receipt_file *file);
bool receipt_end_file(struct receipt *r, struct receipt_file *file, const struct shoal_file *stored);
void receipt_add_removed(struct receipt *r, const char *name);
/* tree_sync calls these after its listings, and at its end. */
void receipt_begin_tree(struct receipt *r, struct transfer *t);
void receipt_end_tree(struct receipt *r, const struct transfer *t);

/* These print the line if it is shown. For a change in the swarm, `place` is the new name or folder, and `back` is
 * NULL or the command that reverts a move or a copy. */
void receipt_print_stored(const struct receipt *r, const char *verb, const char *place, const char *back);
void receipt_print_fetched(const struct receipt *r, const char *path);
/* `folder` is NULL if files were removed by name. `removal` is the id for undo -r, or "". */
void receipt_print_removed(const struct receipt *r, const char *folder, const char *removal, bool is_final);
/* Warns if the last tree was probably meant to become a folder inside `target`, as it would with cp(1). */
void receipt_warn_of_mixing(const struct receipt *r, const char *typed_source, const char *target);

#endif
