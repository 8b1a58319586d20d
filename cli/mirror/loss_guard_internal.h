/* Keeps the target's files while a pending loss concerns the source's bucket (I23). A path is *cleared* once a run
 * after the loss has found it equal on both sides, or has made it so. Only cleared paths are deleted, or replaced by
 * content that may be older. Without the stored list of these paths, the guard thus only holds more. */
#ifndef SHOAL_MIRROR_LOSS_GUARD_H
#define SHOAL_MIRROR_LOSS_GUARD_H

#include "cli/mirror/state_internal.h"
#include "cli/tree/transfer.h"

struct loss_guard {
    const struct tree *source, *target; /* NULL: the guard does nothing */
    char bucket[SHOAL_BUCKET_MAX + 1];
    bool is_loaded;
    bool holds_other_swarm; /* set by the caller: a change of the swarm counts as a loss */
    struct shoal_digest swarm;
    char bookmark_file[PATH_MAX], cleared_file[PATH_MAX];
    struct shoal_bookmark_token bookmark;
    uint64_t stamp;          /* see losses_stamp */
    bool is_unsure;          /* the record is unreadable, or may lack a rollback; no path is cleared */
    bool is_rolled_back;     /* the bookmark has shown that; the caller may reset it */
    bool is_stamp_new;       /* the listing may be from before the loss */
    struct file_set cleared; /* also has the stamp, unless it is empty */
    bool has_unsaved;
    uint64_t held; /* in the last run */
};

void loss_guard_open(struct loss_guard *guard, const struct tree *source, const struct tree *target);
void loss_guard_close(struct loss_guard *guard);
void loss_guard_save(struct loss_guard *guard);
/* Reads the record. Call it after each listing, and before those that should clear paths after a new loss. */
void loss_guard_read(struct loss_guard *guard, struct shoal *source, bool is_dry_run);
const char *option_to_copy_back(const struct tree_options *options); /* for messages; "" or " --OPTION" */
/* For the hooks `listed`, `planned` and `applied`. */
void loss_guard_mark(struct loss_guard *guard, struct transfer *t);
void loss_guard_withhold(struct loss_guard *guard, struct transfer *t);
void loss_guard_clear(struct loss_guard *guard, const struct transfer *t);

#endif
