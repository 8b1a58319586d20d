/* Locks that a script holds across commands: acquire, renew and release. */
#ifndef SHOAL_LOCK_SCRIPT_H
#define SHOAL_LOCK_SCRIPT_H

#include <sys/types.h>

#include "cli/coord/lock_run.h"

/* Both return the exit status. */

/* Waits for the lock and prints its token. Unless `owner` is 0, a detached process renews it while that runs. */
int lock_script_acquire(const struct lock_run_params *p, pid_t owner, bool json);
/* Renews or releases the slot with the lock's token. */
int lock_script_change(struct lock *l, const char *name, bool releases, bool json);

#endif
