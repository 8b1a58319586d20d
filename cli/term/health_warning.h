/* Lets a command that often runs unattended warn of a lasting problem of its swarm. It never waits or fails. */
#ifndef SHOAL_CLI_HEALTH_WARNING_H
#define SHOAL_CLI_HEALTH_WARNING_H

#include "cli/lib/shoal.h"

/* Prints the warning of a shoal_health_check, if it has arrived, and frees the operation, which may be NULL. Start the
 * check before the handle's other requests, so that its response precedes theirs. `login` names the swarm, or is NULL.
 * *has_warned suppresses repetitions until the problem has ended. */
void health_warning_finish(struct shoal_op *check, const char *login, bool *has_warned);

#endif
