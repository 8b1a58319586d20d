/* Names the clients that hold the grants of a job. */
#include "node/base/job_grant.h"

#include <stdio.h>
#include <string.h>

#include "crypto/digest.h"

#define TAG_SIZE 3

void job_grant_prefix(const char *name, const char *files, char out[JOB_GRANT_PREFIX_SIZE]) {
    char tag[HEX_SIZE(TAG_SIZE)];
    struct digest digest;
    digest_of(files, strlen(files), &digest);
    hex_encode(digest.bytes, TAG_SIZE, tag);
    (void)snprintf(out, JOB_GRANT_PREFIX_SIZE, JOB_GRANT_START "%.26s.%s", name, tag);
}
