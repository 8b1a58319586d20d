/* Writes the verified segments of stdin_stream.h into a job's standard input. See polled.h. */
#ifndef SHOAL_JOB_STDIN_FEEDER_H
#define SHOAL_JOB_STDIN_FEEDER_H

#include "cli/jobs/stdin_stream.h"
#include "node/base/buf.h"

struct stdin_feeder {
    struct shoal *shoal;
    const struct shoal_job_key *key;
    struct stdin_stream stream;
    int fd; /* the non-blocking pipe, or -1 after the end */
    struct shoal_op *op;
    struct buf file;
    size_t written; /* of a verified file, which is never 0 because of its signature */
    uint64_t due_ms, delay_ms;
    bool forged; /* the pipe then stays open, because an early end would look like complete input */
};

/* Takes ownership of `fd`, which may be -1. */
void stdin_feeder_init(struct stdin_feeder *f, struct shoal *shoal, const struct shoal_attempt *attempt,
                       const char *nonce, int fd);
void stdin_feeder_release(struct stdin_feeder *f);
uint64_t stdin_feeder_step(struct stdin_feeder *f);
/* The descriptor to poll for writing, or -1. */
int stdin_feeder_fd(const struct stdin_feeder *f);

#endif
