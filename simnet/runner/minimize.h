/* Implements --shrink: runs the candidates of shrink.h in child processes, and replays the smallest run that fails. */
#ifndef SHOAL_MINIMIZE_H
#define SHOAL_MINIMIZE_H

#include "simnet/runner/run.h"

/*
 * Prints progress on standard error. On standard output it prints the schedule of the smallest run that fails like the
 * original, and its command line. Returns true if that command line, in a new process, fails with the same reason.
 */
bool minimize(const struct run_options *options, uint32_t jobs, uint32_t limit_seconds);

#endif
