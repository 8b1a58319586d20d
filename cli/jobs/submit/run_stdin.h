/* Passes the standard input of 'shoal run' to its job. A thread does that, because reading a file or a terminal blocks.
 */
#ifndef SHOAL_CLI_JOBS_RUN_STDIN_H
#define SHOAL_CLI_JOBS_RUN_STDIN_H

#include <pthread.h>
#include <stdatomic.h>

#include "cli/jobs/stdin_stream.h"

struct run_stdin {
    struct shoal *shoal;
    const struct shoal_job_secret *secret;
    struct stdin_stream stream;
    pthread_t thread;
    int stop_fd;
    bool started;
    atomic_bool failed; /* the error has been printed, and the job has received no end of input */
};

/* False for /dev/null, and for a terminal of which this is a background process. */
bool run_stdin_is_present(void);
/* Whether it is a file or a pipe that has not reached its end. */
bool run_stdin_has_data(void);
/* Passes on all input without a thread. Returns false after printing an error, or if `stop_fd` became readable. */
bool run_stdin_send(struct shoal *shoal, const struct shoal_job_secret *secret, const char *files, const char *nonce,
                    int stop_fd);
/* `secret`, `files` and `nonce` must outlive the thread. */
void run_stdin_start(struct run_stdin *in, struct shoal *shoal, const struct shoal_job_secret *secret,
                     const char *files, const char *nonce);
/* Ends the thread, if it was started. With `discard`, it removes the stored input. */
void run_stdin_stop(struct run_stdin *in, bool discard);

#endif
