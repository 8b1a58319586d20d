/* Lets a caller observe a run, and take part in its decisions. Each function may be NULL. */
#ifndef SHOAL_TREE_HOOKS_H
#define SHOAL_TREE_HOOKS_H

#include <stdbool.h>

struct transfer;

struct tree_hooks {
    /* Runs before the listings of a whole stored source, which is connected. */
    void (*begun)(void *ctx, struct transfer *t);
    /* Receives partial listings. If it returns true, the run lists the whole trees instead. */
    bool (*needs_whole)(void *ctx, const struct transfer *t);
    /* Receives the final listings. It may set the hints from `is_marked` on in the source. */
    void (*listed)(void *ctx, struct transfer *t);
    /* Receives each plan. It may hold deletions back with held_deletions.h, and then prints the reason. */
    void (*planned)(void *ctx, struct transfer *t);
    /* Runs once every action has been tried. */
    void (*applied)(void *ctx, const struct transfer *t);
    /* Runs last, also after a failure. */
    void (*ended)(void *ctx, const struct transfer *t);
    /* The caller repeats a failed run, and runs again after each change. A run may then delete files to make room, and
     * leaves out a file that has shrunk since the listing. */
    bool repeats;
    void *ctx;
};

#endif
