/* Buckets that their clients encrypt. The gateway sees only encrypted names there, and cannot change a file, so it
 * refuses the rules that could never apply (I20). Pure. */
#ifndef SHOAL_S3_ENCRYPTED_H
#define SHOAL_S3_ENCRYPTED_H

#include "cli/gateways/s3/buckets/bucket.h"

#define S3_ENCRYPTED_NAMES "The bucket is encrypted by its clients, so the gateway sees only encrypted names"

/* Whether a key or a pattern has a part, between slashes and wildcards, that is not an encrypted name. */
bool s3_has_plain_name(const char *text);
/* Whether the settings of a draft can apply in such a bucket. */
bool s3_suits_encrypted_bucket(const struct s3_bucket *draft, struct s3_refusal *why);

#endif
