/* The part of a tree that a run lists. Pure.
 *
 * The planner knows nothing of scopes. That is sound because a scope widens until both sides have each directory that
 * it shows only in part, so that such a directory is neither created nor deleted. */
#ifndef SHOAL_TREE_SCOPE_H
#define SHOAL_TREE_SCOPE_H

#include "cli/tree/plan/entries.h"

struct tree_path {
    const char *path; /* below the source's root; of a folder, the rest of a stored name */
    bool is_shallow;  /* of a directory that both sides have, compare only its own metadata */
    bool is_move;     /* only local renames have marked it, which a two-way sync may have made itself */
};

struct tree_scope {
    /* Each path has one directory entry, whatever its type in the trees, and so have the paths above it. It is implied
     * unless everything below it is in the scope too. These paths are spelled like their stored names. */
    struct tree_entries paths;
    bool needs_one_file; /* a listing may end with the first file that the filter takes */
};

/* `paths` is NULL for the whole tree. */
void scope_init(struct tree_scope *s, const struct tree_path *paths, size_t count);
void scope_release(struct tree_scope *s);
bool scope_is_whole(const struct tree_scope *s);
void scope_make_whole(struct tree_scope *s);
/* Whether this entry of `paths` lies in a subtree that is listed anyway. */
bool scope_is_covered(const struct tree_entry *path);
/* Whether any path lies below one whose subtree is listed. */
bool scope_covers(const struct tree_scope *s, const char *path);
bool scope_includes(const struct tree_scope *s, const char *path); /* It is covered, or is one of `paths`. */
/* Whether the scope may leave out entries of this directory. */
bool scope_is_partial(const struct tree_scope *s, const char *directory);
/* Takes the listings of a partial scope. Returns true if they do not suffice; the scope has then grown. */
bool scope_widen(struct tree_scope *s, const struct tree_entries *source, const struct tree_entries *target);

#endif
