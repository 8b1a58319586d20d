/* The client credentials of an attempt. Its workspace records the client's name before the client exists, so that an
 * agent can revoke it after a crash. These functions block. */
#ifndef SHOAL_JOB_GRANT_H
#define SHOAL_JOB_GRANT_H

#include "cli/jobs/runner/launch.h"

/* Creates the client, and writes its credentials for the job. Returns false with a message. */
bool grant_issue(struct shoal *shoal, const struct workspace *workspace, const struct shoal_attempt *attempt,
                 const struct job_settings *settings, char message[JOB_MESSAGE_SIZE]);
/* Revokes the workspace's client, if it has one. Returns false if that must be retried. */
bool grant_revoke(struct shoal *shoal, const struct workspace *workspace);

#endif
