/* How far back the old versions of a tree are its whole history.
 *
 * A client lists a past time from the dates of the current and the old versions. That is right for puts and removals
 * by path. Other changes, such as a rename or a write in place, leave no version, so each moves the start of the
 * history to the present. The client refuses an earlier time. */
#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

#define NS_PER_MS 1000000

void fs_history_trim(struct fs_tree *x, uint64_t start_ms) {
    if (fs_has_history(x) && start_ms > x->head.history_ms) {
        x->head.history_ms = start_ms;
    }
}

/* The request's clock dates the changed inode, and may be ahead of the group's. */
void fs_history_restart(struct fs_tree *x) {
    fs_history_trim(x, x->a->wall_ms);
    if (x->q->now_ns > 0) {
        fs_history_trim(x, (uint64_t)x->q->now_ns / NS_PER_MS);
    }
}

int fs_history_note_change(struct fs_tree *x, const struct fs_inode *inode) {
    struct fs_description d;
    if (!fs_has_history(x) || inode->number == FS_ROOT) {
        return 0;
    }
    TRY(fs_description_get(x, inode, &d));
    if (!d.exists) {
        fs_history_restart(x);
    }
    return 0;
}

int fs_history_note_put(struct fs_tree *x, const struct fs_place *at) {
    struct fs_description d;
    bool is_empty = false;
    if (!fs_has_history(x)) {
        return 0;
    }
    TRY(fs_description_get(x, &at->directory, &d));
    if (d.standing == FS_NAMED) {
        return 0;
    }
    TRY(fs_is_empty(x, &at->directory, &is_empty));
    if (is_empty) {
        fs_history_restart(x);
    }
    return 0;
}
