/* The part of scenario_remote.c that other scenarios use. */
#ifndef SHOAL_SIM_SCENARIO_REMOTE_INTERNAL_H
#define SHOAL_SIM_SCENARIO_REMOTE_INTERNAL_H

#include "simnet/scenarios/fixture.h"
#include "simnet/world/driver.h"

/* Logs in to a swarm of three with write access, and returns a remote client of node 1. */
struct sim_driver *remote_client_new(struct sim_fixture *d, const char *prefixes);
struct sim_driver *remote_reader_new(struct sim_fixture *d); /* The same with read access. */

#endif
