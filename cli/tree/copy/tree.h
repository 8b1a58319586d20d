/* The engine of every command on trees: it makes a target match a source. */
#ifndef SHOAL_TREE_H
#define SHOAL_TREE_H

#include "cli/tree/copy/options.h"
#include "cli/tree/plan/scope.h"

#define TREE_ERROR_SIZE 512

/* A source or a target. It holds no descriptor and no listing between two runs, so it outlasts a remount of its
 * directory and a restart of its swarm. */
struct tree {
    const struct tree_kind_ops *kind;
    const char *root;       /* a local directory, or a stored folder with its final slash */
    struct cli_args *swarm; /* of a folder, for cli_connect; otherwise NULL */
    const void *ctx;        /* belongs to the kind */
    struct shoal *shoal;    /* of a folder: the caller's handle, which saves each run a connection; or NULL */
    /* Set by tree_pair_folders: */
    bool is_sealed; /* the handles encrypt and decrypt its files */
    bool is_file_system;
    /* A temporary directory that the caller has opened as `fd`. It is not flushed, and not searched for secrets. */
    bool is_scratch;
    int fd;
};

/* The arguments must outlive the tree. */
struct tree tree_of_directory(const char *path);
struct tree tree_of_folder(struct cli_args *swarm, const char *folder);

struct tree_counts {
    uint64_t copied, bytes, sent, unchanged, removed, skipped, failed, ignored;
};

/* One run of a caller that runs many. It prints errors, but no summary, and it leaves signals to the caller. */
struct tree_pass {
    /* Compares only these paths, and everything below them; NULL compares the whole tree. They may repeat, overlap,
     * and be missing on either side. */
    const struct tree_path *paths;
    size_t path_count;
    int interrupt_fd; /* as for cli_connect */
    /* The caller repeats a failed pass, and runs another after each change. A pass may then delete files to make room.
     */
    bool repeats;
    bool is_complete; /* `paths` has all that have failed earlier */
    /* Receives, at the end, each path that still differs because of an error; "" is the whole tree. May be NULL. */
    void (*failed)(void *ctx, const char *path);
    /* Of a two-way sync: receives each path whose result needs a further pass. */
    void (*again)(void *ctx, const char *path);
    /* Of a two-way sync: whether this local file was deleted for certain, and not moved. May be NULL. */
    bool (*was_unlinked)(void *ctx, const char *path);
    /* Unless it is NULL, the pass deletes nothing, and this receives each path that it would have deleted. */
    void (*postponed)(void *ctx, const char *path);
    /* Receive each entry of the source: before the plan, where the first may set `is_deferred`; and after its copy.
     * May be NULL. */
    void (*listed)(void *ctx, const struct transfer *t, struct tree_entry *entry);
    void (*copied)(void *ctx, const struct tree_entry *entry);
    /* Receives the source's handle after the last listing. Any exit code but CLI_DONE ends the pass before it has
     * copied or deleted anything. May be NULL. */
    int (*check_source)(void *ctx, struct shoal *source);
    void *ctx;
    /* The result. The last two describe the first failure, if there was one. */
    struct tree_counts counts;
    int exit_code;
    char error[TREE_ERROR_SIZE];
};

/* Call it once for a folder and a source that is no directory, before tree_sync. If the files are to travel as
 * ciphertext, it sets `ciphertext` in both `swarm`s. Prints errors and returns an exit code. */
int tree_pair_folders(struct tree_options *options, struct tree *source, struct tree *target);
/* Compares and copies. Without `pass`, it takes the whole tree and prints a summary. Prints errors and returns an exit
 * code. An empty, unmounted, unreachable or partly listed source deletes nothing (I17), also with `paths`. */
int tree_sync(struct tree_options *options, const struct tree *source, const struct tree *target,
              struct tree_pass *pass);

#endif
