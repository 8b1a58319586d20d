/* The files of a job that hold the content of a user's file. They lie below jobs/POOL/NAME/ID/, but the right to use a
 * pool does not suffice to read them. */
#ifndef SHOAL_JOB_COPY_H
#define SHOAL_JOB_COPY_H

#include <stdbool.h>
#include <stddef.h>

#define JOB_COPY_BUCKET "jobs"

enum job_copy_kind {
    JOB_COPY_NONE,
    JOB_COPY_INPUT,     /* from/DIGEST/SOURCE */
    JOB_COPY_INPUT_0_4, /* in/DIGEST and the names below it; release 0.4.0 did not record the source */
    JOB_COPY_OUTPUT     /* below task/TASK/TOKEN/out/; after the publication, the bucket may keep an old version */
};

struct job_copy {
    enum job_copy_kind kind;
    const char *source; /* JOB_COPY_INPUT: it points into the name */
    size_t source_size;
};

/* `name` is BUCKET/KEY, and need not be terminated. */
struct job_copy job_copy_of(const char *name, size_t size);
/* Whether this key of a bucket is a copy of any kind. */
bool job_copy_is_key(const char *bucket, const char *key);

#endif
