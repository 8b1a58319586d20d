/* The interface between the engine and a kind of source or target. Each function prints its errors, and returns an exit
 * code. */
#ifndef SHOAL_TREE_KIND_H
#define SHOAL_TREE_KIND_H

#include "cli/tree/plan/scope.h"
#include "cli/tree/copy/transfer.h"
#include "cli/tree/copy/upload.h"
#include "crypto/s3_master_keys.h"

/* An open file, link or directory. Its description belongs to its content, even if it has changed since the listing. */
struct tree_file {
    const struct tree_side *side;
    struct tree_entry *entry;
    struct pool_worker *worker;
    bool is_examined; /* `open` starts no download, and silently gives CLI_NOT_FOUND if the listed version is gone */
    void *job;        /* of the caller of folder_store_local */

    /* Set by `open`: */
    uint64_t size;
    struct file_metadata metadata;      /* for a directory as the target */
    struct shoal_attributes attributes; /* this and the next are for a folder */
    struct shoal_system system;
    bool has_plain_digest;                   /* the digest of its entry is that of `shoal digest` */
    char master_key[S3_MASTER_NAME_MAX + 1]; /* its name, for a folder's file with SSE-S3 */

    /* For the kind's use. tree_file_close releases them. */
    struct shoal_op *op;
    bool was_read;
    struct buf space; /* for `attributes` */
    struct upload upload;
    void *ctx; /* from malloc */
};

struct tree_kind_ops {
    /* Prepares the side for a listing. May be NULL. */
    int (*begin)(struct tree_side *side);
    /* Fills an empty listing with the entries in the scope, and finishes it. It fails rather than omit one. */
    int (*list)(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out);

    /* A source. Several threads call these at once. `read` passes the whole content each time. */
    int (*open)(struct tree_file *file);
    int (*read)(struct tree_file *file, tree_sink *sink, void *ctx);

    /* Adds facts to the source that depend on the other listing. May be NULL. */
    void (*complete)(struct transfer *t);

    /* A target; NULL otherwise. `examine` adds to both listings the facts that the planner needs. */
    int (*examine)(struct transfer *t);
    /* Adds facts about the files that the plan destroys, also in a dry run. May be NULL. */
    int (*review)(struct transfer *t);
    /* Executes the plan. An action that fails is only counted. */
    int (*apply)(struct transfer *t);
};

extern const struct tree_kind_ops tree_directory_kind, tree_folder_kind;

/* The members that `open` sets or uses are zero. Close it in any case. */
int tree_file_open(struct tree_file *file);
/* As `read`, with zeros in place of holes. */
int tree_file_read(struct tree_file *file, tree_sink *sink, void *ctx);
/* Finds the digest of the content, for which it may have to read the file. */
int tree_file_digest(struct tree_file *file, struct shoal_digest *out);
void tree_file_close(struct tree_file *file);
/* directory.c: finds the secrets among the entries of this side, and computes the digests that the planner needs. */
int directory_compare(const struct tree_side *side, struct tree_entries *local, const struct tree_entries *stored);

#endif
