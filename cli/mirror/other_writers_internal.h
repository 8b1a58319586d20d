/* Warns before a mirror between two folders undoes the writes of another client, as after a failover without a fence.
 * Such a file was stored in the target after the mirror's last look at it, and not by the mirror. */
#ifndef SHOAL_MIRROR_OTHER_WRITERS_H
#define SHOAL_MIRROR_OTHER_WRITERS_H

#include "cli/mirror/state_internal.h"
#include "cli/tree/transfer.h"

struct other_writers {
    bool is_enabled;
    char file[PATH_MAX];   /* has the time of the mirror's last pass */
    uint64_t since_ms;     /* since 1970; 0 before the very first pass */
    struct file_set known; /* the paths that the mirror has copied or reported since then */
};

void other_writers_open(struct other_writers *writers, const struct tree *source, const struct tree *target);
void other_writers_close(struct other_writers *writers);
/* The parts of the hooks `planned` and `applied`. */
void other_writers_warn(struct other_writers *writers, const struct transfer *t);
void other_writers_remember(struct other_writers *writers, const struct transfer *t);

#endif
