/* The ACL that a request gives to a bucket or an object. */
#ifndef SHOAL_S3_ACL_REQUEST_H
#define SHOAL_S3_ACL_REQUEST_H

#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/s3/request.h"

/* These functions return false after they have responded with an error. */

/* Reads the ACL of a new object from the headers. */
bool s3_acl_from_request(struct s3_request *r, char out[S3_ACL_TEXT_MAX]);
/* Checks that the grantees exist, and that the settings of the bucket allow this ACL. Replaces the names of
 * keys with their IDs. */
bool s3_acl_accept(struct s3_request *r, const struct s3_bucket *bucket, char acl[S3_ACL_TEXT_MAX]);

#endif
