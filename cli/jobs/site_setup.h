/* Prepares a machine for running jobs, and refuses one on which they would not be confined. */
#ifndef SHOAL_JOB_SITE_SETUP_H
#define SHOAL_JOB_SITE_SETUP_H

#include "cli/jobs/agent_options.h"
#include "cli/jobs/settings.h"
#include "cli/jobs/site.h"

#define SITE_ZONE_SIZE 128

struct site_offer {
    const char *features[JOB_NEEDS_MAX + 1];
    char zone[SITE_ZONE_SIZE];
};

/* Locks the agent's directory, ends all that an earlier agent has left there, and finds the features that work.
 * Prints any error and returns an exit code. Call site_close in any case. */
int site_open(struct site *site, const struct agent_options *o, struct site_offer *out);
void site_close(struct site *site);
/* Prints an error and returns false if jobs of another user than the agent's could change the trust file. */
bool site_may_trust(const struct job_account *a, const char *path);

#endif
