/* Prints the jobs that a change of a client's rights concerns. */
#ifndef SHOAL_JOB_FINDINGS_H
#define SHOAL_JOB_FINDINGS_H

#include "cli/lib/shoal_jobs.h"
#include "cli/term/json.h"

/* Writes {pool, name, stopped, reason} as an element of an array. */
void job_finding_print_json(struct json_writer *json, const struct shoal_job_finding *finding);
/* Stops the jobs that exceed the client's rights, and prints them: as text, or else as elements of the open array of
 * `json`. A failure is a warning, because the agents stop those jobs too. */
void job_findings_review(struct shoal *shoal, const char *client, struct json_writer *json);

#endif
