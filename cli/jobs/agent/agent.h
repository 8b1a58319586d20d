/* The agent's main process. The library decides which attempts start and stop; this starts a runner for each. */
#ifndef SHOAL_JOB_AGENT_H
#define SHOAL_JOB_AGENT_H

#include "cli/jobs/agent_options.h"

/* Runs until a signal has made the agent leave its pool. Prints any error and returns an exit code. */
int agent_serve(const struct agent_options *options);

#endif
