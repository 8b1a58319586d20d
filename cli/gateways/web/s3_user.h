/* A user who has logged in with an S3 key.
 *
 * The nodes do not know such keys, so its requests use the dashboard's own handle, and this module checks them as an S3
 * gateway would. It grants only what the key's rules or the ownership of a bucket allow, and nothing through a policy
 * or an ACL. The conditions of a policy concern S3 requests, so a bucket whose policy denies anything stays closed. */
#ifndef SHOAL_WEB_S3_USER_H
#define SHOAL_WEB_S3_USER_H

#include "cli/gateways/web/request.h"

struct s3_key;

/* It has the key's name and a digest of its secrets, so a later key of that name is another subject. */
const char *web_s3_subject(struct web_request *r, const struct s3_key *key);
bool web_is_s3_subject(const char *subject);
/* The part of web_become for such a subject. It reads the key anew. */
void web_s3_become(struct web_request *r, web_step *next);

bool web_s3_may_use(const struct web_route *route);

/* The following functions allow everything to other users. */
/* Checks the names in the parameters of the route, and then calls `next`. Otherwise it sends an error. */
void web_s3_authorize(struct web_request *r, web_step *next);
/* As shoal_list in the authorized bucket, but an S3 key gets only the old versions that S3 lists. */
struct shoal_op *web_s3_list(struct web_request *r, const char *prefix, struct shoal_list_options *options);
/* Whether a listing of the authorized bucket may show this entry. */
bool web_s3_may_list(const struct web_request *r, const struct shoal_file *entry);
/* Whether the list of buckets may show this one. It clears the counts unless the user may read all of the bucket. */
bool web_s3_may_see(const struct web_request *r, struct shoal_bucket *bucket);

/* Prints the member `writable` for an S3 key: the prefixes in a visible bucket at which its right to write may change.
 */
void web_s3_put_writable(struct web_request *r, const struct shoal_bucket *bucket);
/* Whether the S3 key may create some bucket. */
bool web_s3_creates_buckets(const struct web_request *r);

/* The owner of a bucket that the user creates, or NULL. */
const char *web_s3_owner(const struct web_request *r);
/* Whether the user may create this bucket even if its name has a history. */
bool web_s3_may_inherit(const struct web_request *r, const char *bucket);

#endif
