/* See existence.h. */
#include "cli/gateways/s3/buckets/existence.h"

#include <string.h>

bool s3_bucket_is_visible(const struct shoal_bucket *bucket) {
    return bucket->record.created_ms != 0 || bucket->files > 0;
}

bool s3_bucket_has_only_history(const struct shoal_bucket *bucket) {
    return !s3_bucket_is_visible(bucket) && bucket->old_versions > 0 && bucket->history_ms > SHOAL_CHOSEN_HOUR_MS;
}

bool s3_bucket_is_reserved(const char *name) {
    return strcmp(name, COMMANDS_BUCKET) == 0 || strcmp(name, JOBS_BUCKET) == 0;
}
