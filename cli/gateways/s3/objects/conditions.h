/* Conditional headers (RFC 9110 §13) of S3 requests. */
#ifndef SHOAL_S3_CONDITIONS_H
#define SHOAL_S3_CONDITIONS_H

#include "cli/gateways/s3/objects/object_reader.h"

/* As http_etag_is_listed(), for the ETag of an object. */
bool s3_etag_matches(const char *list, const struct s3_summary *summary, bool weakly);

enum s3_outcome { S3_PROCEED, S3_NOT_MODIFIED, S3_FAILED };
/* Evaluates If-Match, If-Unmodified-Since, If-None-Match and If-Modified-Since, or their x-amz-copy-source- forms.
 * Responds with PreconditionFailed for S3_FAILED. The source of a copy is never S3_NOT_MODIFIED. */
enum s3_outcome s3_check_read_conditions(struct s3_request *r, const struct s3_bucket *bucket,
                                         const struct s3_object *object, bool is_source);
/* Whether If-Range lets the Range header apply. */
bool s3_range_applies(const struct s3_request *r, const struct s3_object *object);

#endif
