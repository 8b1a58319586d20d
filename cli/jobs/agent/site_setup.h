/* Prepares a machine for running jobs, and refuses one on which they would not be confined. */
#ifndef SHOAL_JOB_SITE_SETUP_H
#define SHOAL_JOB_SITE_SETUP_H

#include "cli/jobs/agent_options.h"
#include "cli/jobs/settings.h"
#include "cli/jobs/runner/site.h"

#define SITE_ZONE_SIZE 128

struct site_offer {
    const char *features[JOB_NEEDS_MAX + 1];
    char zone[SITE_ZONE_SIZE];
};

/* Checks the user and locks the agent's directory. Prints any error and returns false. Call site_close in any case. */
bool site_open(struct site *site, const struct agent_options *options);
/* Connects once, removes the workspaces without a runner, and finds the features that work. With runners of an earlier
 * agent it keeps their cgroup, and waits for the swarm. Prints any error and returns an exit code. */
int site_survey(struct site *site, const struct agent_options *options, bool has_runners, struct site_offer *out);
void site_close(struct site *site, bool has_runners);
/* Prints an error and returns false if jobs of another user than the agent's could change the trust file. */
bool site_may_trust(const struct job_account *account, const char *path);

#endif
