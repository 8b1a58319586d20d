/* Lists a local tree for the planner. No symbolic link below the root is followed. */
#ifndef SHOAL_SCAN_H
#define SHOAL_SCAN_H

#include "cli/term/progress.h"
#include "cli/tree/disk/node_guard.h"
#include "cli/tree/plan/plan.h"
#include "cli/tree/plan/scope.h"

struct scan_params {
    int root;
    const char *root_path;
    const char *prefix; /* of the stored names, which limits the length of a path; or NULL */
    struct filter *filter;
    const struct node_guard *guard;    /* or NULL */
    const struct tree_entries *stored; /* the listing of the other side */
    bool only_stored;                  /* paths that are not in it are passed over */
    struct metadata_policy policy;
    bool drops_acls;        /* the modes are for copies without ACLs */
    bool defers_xattrs;     /* those of regular files are read when the file is open, which is cheaper */
    bool accepts_vanished;  /* a directory that is removed during the scan is no error */
    bool removes_abandoned; /* the temporary files of killed downloads */
    bool omits_bases;       /* those of syncs, which change with every run */
    bool one_file_system;
    bool (*omits)(void *ctx, struct tree_entry *file); /* drops a file as soon as it is described; or NULL */
    /* Receives each directory before its entries, and may extend the filter. Returns 0 or an errno. May be NULL. */
    int (*enters)(void *ctx, const struct tree_entry *directory, int fd);
    void *ctx;
    size_t count_max; /* the listing ends early with this many entries, unless it is 0 */
    int interrupt_fd;
};

/* Fills an empty listing and finishes it. What cannot be read becomes an ENTRY_UNREADABLE. */
void scan_tree(const struct scan_params *params, const struct tree_scope *scope, struct tree_entries *out);
/* Fills an empty listing with a file for each name in a directory, and finishes it. -1 is an empty directory. Returns 0
 * or an errno. */
int scan_names(int directory, struct tree_entries *out);
bool scan_is_real_name(const char *name); /* That listing also has "", "." and "..". */
/* Gives the state ENTRY_SECRET to the files that secret_file.h recognizes. */
void scan_secrets(const struct scan_params *params, struct tree_entries *local);
bool scan_digest(int root, const struct tree_entry *entry, struct digest *out); /* false: it cannot be read */
/* Whether the planner needs the content of a local file. Either entry may be NULL. */
bool scan_compares_content(const struct tree_entry *local, const struct tree_entry *stored, struct filter *filter,
                           const struct plan_options *options);
/* Computes the local digests that the planner needs. A file that cannot be read gets none and counts as changed. */
void scan_digests(const struct scan_params *params, struct tree_entries *local, const struct plan_options *options,
                  struct progress *progress);
/* Measures the time unit of a native file system for the stored entries whose time is close to the local one. */
void scan_precision(int root, const struct tree_entries *local, struct tree_entries *stored);

#endif
