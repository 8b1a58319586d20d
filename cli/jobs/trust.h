/* An agent's trust file. Each line has a submitter's public key and an optional comment:
 *
 *     shoal-job-key HEX [COMMENT]
 *
 * Empty lines and lines that begin with '#' are ignored. */
#ifndef SHOAL_JOB_TRUST_H
#define SHOAL_JOB_TRUST_H

#include <stdio.h>

#include "cli/lib/shoal_jobs.h"

#define TRUST_KEYS_MAX 256
#define TRUST_LINE_TAG "shoal-job-key"

struct trust {
    struct shoal_job_key keys[TRUST_KEYS_MAX];
    size_t count;
};

/* Prints the line for a key. */
void trust_print_line(FILE *out, const struct shoal_job_key *key, const char *comment);
/* Reads a file. Prints any error and returns false. */
bool trust_load(const char *path, bool may_be_empty, struct trust *out);

#endif
