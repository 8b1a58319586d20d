/* Stores an attempt's output in the swarm, as log_format.h describes. See polled.h. */
#ifndef SHOAL_JOB_LOG_WRITER_H
#define SHOAL_JOB_LOG_WRITER_H

#include <sys/types.h>

#include "cli/jobs/log_reader.h"
#include "cli/jobs/runner/log_spool.h"

struct job_log_params {
    struct shoal *shoal;
    const char *folder;
    int spool_directory;
    uint64_t spool_bytes;
    size_t segment_bytes; /* a segment takes no further frame once it has this size */
    uint64_t delay_ms;    /* output waits for this long, so that more can join it */
};

enum job_log_request { JOB_LOG_STAT, JOB_LOG_PUT };

struct job_log {
    struct job_log_params params;
    struct log_spool spool;
    uint64_t size_bytes; /* of all output so far */
    /* The current segment: */
    uint64_t number;
    struct buf segment;
    size_t sent_size, stored_size;
    struct shoal_version version; /* of its file, for a put; zeros if there is no file */
    enum job_log_request request; /* the one in progress, or else the next */
    struct shoal_op *op;          /* NULL between requests */
    uint64_t due_ms, progress_ms;
    int status; /* of the last request */
};

void job_log_init(struct job_log *w, const struct job_log_params *params);
void job_log_release(struct job_log *w);
/* Reads once from a pipe. Returns as read(2). */
ssize_t job_log_read(struct job_log *w, enum log_stream stream, int fd);
/* Whether the caller should leave the pipes unread: the spool is full, but the swarm is taking output. A job is thus
 * slowed to the swarm's speed, but loses its oldest output rather than wait for a swarm that is unavailable. */
bool job_log_is_busy(const struct job_log *w);
uint64_t job_log_step(struct job_log *w);
/* Waits until all output is stored. Returns false if the swarm refuses it, or takes none for `timeout_ms`. */
bool job_log_flush(struct job_log *w, uint64_t timeout_ms);

#endif
