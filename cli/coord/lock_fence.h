/* Keeps a mistyped or invented fencing token from reaching a file, where it would shut out every real holder. */
#ifndef SHOAL_LOCK_FENCE_H
#define SHOAL_LOCK_FENCE_H

#include "cli/term/command.h"

/* `text` is NULL or a value of --fence that names_read_fence() accepted. If the token is above all that the lock can
 * have issued, or the enclosing `shoal lock` got it from another swarm, prints an error, sets args->exit and returns
 * CLI_STOP. Otherwise returns CLI_END, also if the lock is unreachable: a write must not depend on a second group. */
int lock_fence_verify(struct cli_args *args, const char *text);
/* Names the swarm of a lock in the environment, for lock_fence_verify in the command that the lock runs. */
void lock_fence_export_swarm(struct shoal *s);

#endif
