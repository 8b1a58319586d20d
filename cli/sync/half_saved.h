/* Keeps a single run from replacing a complete copy by a file that a program is still writing anew (I23). A watcher
 * decides the same from its events, in watch/pacing.c. */
#ifndef SHOAL_SYNC_HALF_SAVED_H
#define SHOAL_SYNC_HALF_SAVED_H

#include "cli/tree/copy/transfer.h"
#include "cli/tree/plan/base.h"

#define HALF_SAVED_TEXT "it has shrunk, and a program is still writing it, so its copy stays; retry after the save"

/* Takes whole listings of a directory and its folder, and sets `is_deferred` in such files. It may wait two seconds.
 * The rows of that kind keep the time at which each file was first deferred. */
void half_saved_defer(struct transfer *t, struct sync_base *base, enum base_kind kind);

#endif
