/* Warnings of settings that a kind of bucket stores but cannot apply. Most apply after a later change of the
 * bucket, so they are not refused. */
#ifndef SHOAL_CLI_BUCKET_WARNINGS_H
#define SHOAL_CLI_BUCKET_WARNINGS_H

#include "cli/lib/shoal_encryption.h"
#include "cli/lib/shoal_storage.h"

/* The bucket after the change. */
struct bucket_traits {
    bool is_fs, has_versioning, keeps_versions, compresses;
    bool encrypts; /* with a bucket key, or with SSE-S3 by default */
};

/* Leaves `is_fs` and `encrypts` false. `bucket` has the new settings, but the record from before `change`. */
struct bucket_traits bucket_traits_of(const struct shoal_bucket *bucket, const struct shoal_bucket_options *change,
                                      const struct shoal_storage_policy *policy);
/* Takes the result of shoal_bucket_key_id, and returns its status. */
int bucket_encrypts_result(struct shoal_op *op, bool *ret_encrypts);
/* `key` names a setting that was given, such as "keep". Returns NULL if it takes effect. */
const char *bucket_setting_warning(const struct bucket_traits *b, const char *key);

#endif
