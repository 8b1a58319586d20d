/*
 * The table of scenarios. A scenario is a short script that drives a swarm, or a few Raft cores, into one specific
 * situation and checks the outcome. Random seeds find unexpected failures; scenarios cover the known ones reliably.
 */
#ifndef SHOAL_SCENARIO_H
#define SHOAL_SCENARIO_H

#include "simnet/scenarios/script.h"

struct scenario {
    const char *name;
    const char *summary_line; /* One-line description. */
    void (*play)(struct script *s);
};

size_t scenario_count(void);
const struct scenario *scenario_at(size_t i);
const struct scenario *scenario_find(const char *name); /* NULL if unknown. */
/* Runs options->scenario with options->seed. */
void scenario_play(const struct run_options *options, struct run_result *result);

#endif
