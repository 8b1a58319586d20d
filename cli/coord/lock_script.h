/* Locks that a script holds across commands: acquire, renew and release. Both functions return the exit status. */
#ifndef SHOAL_LOCK_SCRIPT_H
#define SHOAL_LOCK_SCRIPT_H

#include "cli/coord/lock_command.h"

/* Waits for the lock and prints its token. With --owner-pid, a detached process renews it while the owner runs. */
int lock_script_acquire(struct lock_command *c);
/* Renews or releases the lock with this token. */
int lock_script_change(struct lock_command *c, uint64_t token, bool releases);

#endif
