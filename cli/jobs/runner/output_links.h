/* Finds the symbolic links of an output directory that work only during the attempt. */
#ifndef SHOAL_JOB_OUTPUT_LINKS_H
#define SHOAL_JOB_OUTPUT_LINKS_H

#include "cli/jobs/runner/task_files.h"

/* Judges the link at `path` below `output`, which ends with a slash. It follows no link. Returns 0,
 * SHOAL_ERR_NOT_FOUND if the published link would lose its target, or the error of a request. */
int output_link_check(const struct task_files *t, const char *output, const char *path, const char *target);

#endif
