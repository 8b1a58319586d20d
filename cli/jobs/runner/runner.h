/* A runner is the process that carries out an attempt, with its own connection to the swarm. Slow disks and large files
 * therefore never delay the agent's lease. After a task of a list it can take the next one.
 *
 *     agent - - slot - - runner --- supervisor (cli/proc) --- command
 *
 * A runner outlives its agent, and the next agent in the directory adopts it. If none does within the time of a lease,
 * the runner stops the command. If the runner dies, the supervisor does. */
#ifndef SHOAL_JOB_RUNNER_H
#define SHOAL_JOB_RUNNER_H

/* The agent executes `shoal agent runner WORKSPACE SLOT` with these descriptors. */
#define RUNNER_VERB "runner"
enum { RUNNER_WORKSPACE_FD = 3, RUNNER_ORDERS_FD, RUNNER_REPORTS_FD, RUNNER_FDS_END };

_Noreturn void runner_main(const char *name, const char *number);

#endif
