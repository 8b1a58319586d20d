/* See existence.h. */
#include "cli/gateways/s3/buckets/existence.h"

#include <string.h>

bool s3_bucket_is_visible(const struct shoal_bucket *bucket) {
    return bucket->record.created_ms != 0 || bucket->files > 0;
}

bool s3_bucket_is_reserved(const char *name) {
    return strcmp(name, COMMANDS_BUCKET) == 0 || strcmp(name, JOBS_BUCKET) == 0;
}
