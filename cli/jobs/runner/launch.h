/* Builds the confinement of an attempt's processes: its environment, its ports and its sandbox. */
#ifndef SHOAL_JOB_LAUNCH_H
#define SHOAL_JOB_LAUNCH_H

#include "cli/jobs/settings.h"
#include "cli/jobs/runner/workspace.h"
#include "cli/proc/supervisor.h"

#define LAUNCH_CREDENTIALS_NAME "credentials" /* in the workspace */

struct launch_words { /* a list of owned strings that ends with NULL */
    char **all;
    size_t count;
};

struct launch {
    const struct workspace *workspace;
    struct confinement confinement;
    struct launch_words environment, hidden, wrapper, wrapper_environment, wrapper_private;
    char directory[WORKSPACE_PATH_SIZE + 8];
    uint16_t first_port;   /* or 0 */
    bool lacks_namespaces; /* launch_prepare has failed to create them */
};

/* A zeroed launch can serve several attempts of one job in one workspace, which then share the namespaces. Returns
 * false with a message; call launch_release in any case. */
bool launch_prepare(struct launch *l, const struct workspace *workspace, const struct shoal_attempt *attempt,
                    const struct job_settings *settings, char message[JOB_MESSAGE_SIZE]);
void launch_release(struct launch *l);
/* Starts a command, and waits until it has been executed. The caller fills in `params`, except for the command and the
 * confinement. `error_fd` is a non-blocking descriptor that reads the command's standard error, where a sandbox
 * explains its failure. Returns false with a message if the command was not executed; nothing is running then. If a
 * process was created, its result has the status 126 or 127, as in a shell. */
bool launch_start(const struct launch *l, shoal_strings command, struct supervisor_params params, int error_fd,
                  struct supervisor *out, char message[JOB_MESSAGE_SIZE]);
/* Runs a command to its end, with `input` and `output` as its standard descriptors; either may be -1. Returns false
 * with a message unless it exits with status 0. */
bool launch_run(const struct launch *l, shoal_strings command, int input, int output, char message[JOB_MESSAGE_SIZE]);

#endif
