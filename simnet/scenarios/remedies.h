/* Reads the advice of `status` through the shipped client. */
#ifndef SHOAL_SIM_REMEDIES_H
#define SHOAL_SIM_REMEDIES_H

#include "node/base/remedy.h"
#include "simnet/scenarios/fixture.h"

/* Returns the remedy that the status of node 1 gives for this reason, or REMEDY_NONE if it lacks the reason. */
enum remedy_kind fixture_remedy(struct sim_fixture *d, const char *reason);
enum remedy_kind fixture_remedy_at(struct sim_fixture *d, uint32_t host, const char *reason);
/* Returns the same remedy with its nodes and numbers, but without `text`. */
struct remedy fixture_advice(struct sim_fixture *d, const char *reason);
/* Returns that fact from the status of node 1, or all zeros. */
struct fact fixture_fact(struct sim_fixture *d, enum fact_kind kind, uint32_t node);
struct fact fixture_fact_at(struct sim_fixture *d, uint32_t host, enum fact_kind kind, uint32_t node);
/* Returns the time that this status shows until the next unreachable member is marked out, or CLIENT_NEVER. */
uint64_t fixture_next_out_ms(struct sim_fixture *d);

#endif
