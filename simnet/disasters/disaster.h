/* Runs at and beyond the edge of a swarm's tolerance, in which an operator follows the printed advice (I23). */
#ifndef SHOAL_DISASTER_H
#define SHOAL_DISASTER_H

#include "simnet/runner/run.h"

/* The name of a kind of disaster, or NULL after the last one. */
const char *disaster_name(size_t index);
bool disaster_exists(const char *name);
/* The kind that follows the ordinary run of this seed, or NULL. */
const char *disaster_of_seed(uint64_t seed);
/* Runs options->disaster. The seed alone determines the swarm. */
void disaster_play(const struct run_options *options, struct run_result *result);

#endif
