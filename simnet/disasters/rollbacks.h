/* Enumerates the ways in which the nodes of a small swarm can return, with and without one rollback among them (I9,
 * I23). README.md explains the names and the checks. */
#ifndef SHOAL_ROLLBACKS_H
#define SHOAL_ROLLBACKS_H

#include "simnet/runner/run.h"

#define ROLLBACK_NAME_SIZE 24
#define ROLLBACK_NAMES_MAX 8192

struct rollback_names {
    size_t count;
    char names[ROLLBACK_NAMES_MAX][ROLLBACK_NAME_SIZE];
};

/* Adds the names that match a shell pattern. */
void rollbacks_list(const char *pattern, struct rollback_names *out);
/* Runs the case options->rollback. */
void rollbacks_play(const struct run_options *options, struct run_result *result);

#endif
