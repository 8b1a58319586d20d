/* The submitter's signing key: one line "shoal-job-secret HEX" in a file that only its owner may read. The file is
 * `path`, else $SHOAL_JOB_KEY, else $XDG_CONFIG_HOME/shoal/job.key. Both functions print their errors. */
#ifndef SHOAL_CLI_JOBS_SUBMIT_KEY_H
#define SHOAL_CLI_JOBS_SUBMIT_KEY_H

#include <limits.h>

#include "cli/lib/shoal_jobs.h"

bool submit_key_load(const char *path, struct shoal_job_secret *out);
/* Creates the key unless the file exists, and returns the name of the file. */
bool submit_key_create(const char *path, char ret_path[PATH_MAX], bool *ret_created);
/* Whether the default file exists. It prints nothing. */
bool submit_key_has_default(void);

#endif
