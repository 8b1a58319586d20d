/* The steps of a run that store the doomed files (doomed.h), and check their final state. Each returns false if
 * the run has failed. */
#ifndef SHOAL_LOSSES_H
#define SHOAL_LOSSES_H

#include "simnet/runner/stage.h"
#include "simnet/swarm/doomed.h"

/* Stores one more doomed file in this bucket. Returns NULL if the run has failed. */
struct doomed_file *losses_store_one(struct stage *t, const char *bucket, struct user_result *response);
bool losses_store(struct stage *t, struct user_result *response);
/* In a healthy swarm, each file must be readable, or else be unrecoverable and reported as lost. */
bool losses_check(struct stage *t, struct user_result *response);

#endif
