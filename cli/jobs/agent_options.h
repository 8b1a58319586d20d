/* The settings of `shoal agent`. */
#ifndef SHOAL_JOB_AGENT_OPTIONS_H
#define SHOAL_JOB_AGENT_OPTIONS_H

#include "cli/term/command.h"

#define AGENT_LABELS_MAX 32

struct agent_options {
    const struct cli_args *args;
    char **argv; /* the whole command line, for a restart */
    const char *user, *trust, *pool, *name, *dir, *bwrap;
    const char *address, *zone; /* NULL: those of the node, or of the route to the swarm */
    const char *labels[AGENT_LABELS_MAX + 1];
    uint32_t cpu_milli;
    uint64_t memory_bytes, drain_ms, ttl_ms;
    bool sandbox;
};

#endif
