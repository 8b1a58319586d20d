/* The record from which the next agent in a directory continues the lease of the previous one. It is valid only for the
 * same directory, boot, pool, name and duration. A copy of the directory therefore never shares a lease. */
#ifndef SHOAL_JOB_LEASE_RECORD_H
#define SHOAL_JOB_LEASE_RECORD_H

#include "cli/jobs/runner/site.h"

/* Returns 0 if there is no valid record. */
uint64_t lease_record_load(const struct site *site, const char *pool);
/* A lease of 0 removes the record. After a failure there is none, and the next agent waits for the lease to end. */
void lease_record_store(const struct site *site, const char *pool, uint64_t lease);

#endif
