/* Which buckets exist for S3. Pure, and a part of every build. */
#ifndef SHOAL_S3_EXISTENCE_H
#define SHOAL_S3_EXISTENCE_H

#include "cli/lib/shoal.h"

#define COMMANDS_BUCKET "default"
#define JOBS_BUCKET "jobs"
#define S3_HISTORY_REFUSAL "This name still has removed files; see 'shoal rm -r --now'."

/* Whether S3 sees the bucket: it has a record, or files that commands have stored. */
bool s3_bucket_is_visible(const struct shoal_bucket *bucket);
/* A bucket without a record ends with its last file, but its history remains. Only a key with the owner's right on the
 * name may then create it, because an owner can erase that history (I28). */
bool s3_bucket_has_only_history(const struct shoal_bucket *bucket);
/* Whether the bucket belongs to the swarm, even while it has no files. */
bool s3_bucket_is_reserved(const char *name);

#endif
