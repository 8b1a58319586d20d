/* Remembers which file was at each path of the source when the whole tree was last compared. Another file there, as
 * after a swap of directories, is compared by content even if it has the same size and time. */
#ifndef SHOAL_MIRROR_COMPARED_H
#define SHOAL_MIRROR_COMPARED_H

#include "cli/mirror/state_internal.h"
#include "cli/tree/transfer.h"

struct compared_files {
    char file[PATH_MAX];
    struct file_set set;
    bool is_known;   /* The first run trusts size and time. */
    bool is_current; /* This process has made the set. */
};

void compared_open(struct compared_files *compared, const struct tree *source, const struct tree *target);
void compared_close(struct compared_files *compared);
/* The parts of the hooks `listed` and `applied`. */
void compared_mark_others(struct compared_files *compared, struct transfer *t);
void compared_remember(struct compared_files *compared, const struct transfer *t);
/* Takes a plan. Returns whether most files of a local source were recreated unchanged before this process started, as a
 * restore does. */
bool compared_shows_restore(const struct compared_files *compared, const struct transfer *t);

#endif
