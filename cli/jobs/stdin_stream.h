/* Carries a submitter's standard input to the attempts of a job, as the files stdin/0, stdin/1 and so on in its folder.
 * Each file is a signature and the next bytes; one without bytes ends the input. Every attempt reads from the start.
 *
 * The signatures cover a random nonce from the signed job. The folder alone would not prevent a replay: its name can
 * recur in another swarm, or if a member reports an old revision to the submitter. */
#ifndef SHOAL_JOB_STDIN_STREAM_H
#define SHOAL_JOB_STDIN_STREAM_H

#include "cli/lib/shoal_jobs.h"

#define STDIN_SEGMENT_MAX ((size_t)1000 * 1024) /* with its signature, a segment fits into one chunk */
#define STDIN_TOTAL_MAX ((uint64_t)1 << 30)
#define STDIN_NONCE_LENGTH 32

struct stdin_stream {
    const char *files; /* the job's folder */
    const char *nonce;
    uint64_t segment, size_bytes; /* so far; 0 at first */
};

/* Starts to store the next `size` bytes, at most STDIN_SEGMENT_MAX, which are copied. A size of 0 ends the input. The
 * caller waits for the operation, which may overlap with later ones, and keeps `size_bytes` within STDIN_TOTAL_MAX. */
struct shoal_op *stdin_stream_send(struct stdin_stream *in, struct shoal *shoal, const struct shoal_job_secret *secret,
                                   const uint8_t *bytes, size_t size);

/* Starts to read the next file. */
struct shoal_op *stdin_stream_get(const struct stdin_stream *in, struct shoal *shoal);
/* Verifies the content of that file, and advances to the next. The input follows the signature. */
bool stdin_stream_accept(struct stdin_stream *in, const struct shoal_job_key *key, const uint8_t *file, size_t size);

#endif
