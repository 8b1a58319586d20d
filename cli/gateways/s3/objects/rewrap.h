/* Wraps the keys of stored SSE-S3 objects with the current master key, so that older ones can be retired. It blocks. */
#ifndef SHOAL_S3_REWRAP_H
#define SHOAL_S3_REWRAP_H

#include "cli/gateways/s3/objects/master_keys.h"

struct s3_rewrap {
    struct shoal *shoal;
    const struct s3_master_keys *keys;
    /* The results count versions and open uploads. */
    uint64_t current; /* that had the current key already */
    uint64_t rewrapped;
    uint64_t left; /* that keep another key; each is reported on standard error */
    int exit_code; /* of the last request on a bucket or a version that has failed */
};

/* Visits all buckets, whatever fails in one of them. Returns an exit code, which is CLI_DONE if it could list them. */
int s3_rewrap_all(struct s3_rewrap *w);

#endif
