/* Chooses the local names of the stored entries of one directory, so that no two of them are one file. Pure.
 *
 * The directory itself is the only memory: an entry keeps the name under which an earlier run has written it. */
#ifndef SHOAL_TREE_LOCAL_NAMES_H
#define SHOAL_TREE_LOCAL_NAMES_H

#include "cli/tree/plan/entries.h"

struct local_name {
    const char *stored;
    bool is_directory;
    bool is_written; /* otherwise it is only looked up, and takes no free name */
    size_t index;    /* for the caller's use */

    /* The result: */
    bool had_substitute; /* the directory has its substitute, and not its own name */
    enum entry_naming naming;
    char *local; /* from malloc */
};

struct local_directory {
    struct volume volume;
    struct tree_entries existing; /* a finished listing, in which each name of the directory is a file */
    bool keeps_substitutes;       /* even if the own name is free, because they may have been edited */
    bool deletes_others;          /* the run would delete an entry that is not stored */
    /* An entry takes over another spelling of its name, as it would its own, unless another entry has that spelling.
     * This may report further spellings that must stay, or be NULL. */
    bool (*is_reserved)(void *ctx, const struct local_name *name, const char *existing);
    void *ctx;
};

/* Among equal claims to a name, the earlier one wins. */
void local_names_assign(const struct local_directory *directory, struct local_name *names, size_t count);

#endif
