/* Locks that a script has beyond one command: taken, looked after, and given back by commands of their own. */
#ifndef SHOAL_LOCK_KEPT_H
#define SHOAL_LOCK_KEPT_H

#include <sys/types.h>

#include "cli/turn.h"

/* Each gives the exit code. */

/* Waits for the lock and prints its token. A process stays behind and renews it while `owner` lives; 0: none does. */
int lock_kept_acquire(const struct turn_params *p, pid_t owner, bool json);
/* Renews the place that has the line's token, or gives it back. */
int lock_kept_change(struct line *l, const char *name, bool releases, bool json);

#endif
