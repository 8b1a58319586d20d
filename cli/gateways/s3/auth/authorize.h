/* Decides whether a request may perform an action. Pure. The first of these that applies decides:
 *
 *     1. A denial by `shoal key deny` refuses.
 *     2. The bucket's owner may always read, replace and delete the policy.
 *     3. A Deny statement of the policy refuses.
 *     4. Owning the bucket, or a right from `shoal key allow`, allows.
 *     5. An Allow statement or an ACL allows, as far as the public access block and the ownership controls let it.
 *     6. Everything else is refused.
 *
 * A session policy must allow the action as well. */
#ifndef SHOAL_S3_AUTHORIZE_H
#define SHOAL_S3_AUTHORIZE_H

#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/s3/auth/policy.h"

/* `key` is the prefix of a listing, and NULL for other actions on a bucket. `object` describes the existing object that
 * the action reads or changes in place, and is NULL otherwise. */
bool s3_allows(const struct s3_request *r, const struct s3_bucket *bucket, enum s3_action action, const char *key,
               const struct s3_object_facts *object);
/* Whether a put of the request's key may also set an ACL or tags. A key's right to write and a bucket's ACL include
 * that, unless the policy denies the action. A caller that may write only by the policy needs the action from it too.
 */
bool s3_put_may_also(const struct s3_request *r, enum s3_action action, const struct s3_object_facts *object);
/* Whether the caller may learn that the key does not exist: NoSuchKey, or else AccessDenied. */
bool s3_may_know_missing(const struct s3_request *r, const struct s3_bucket *bucket, const char *key);
/* Whether a listing of the request's bucket must leave out this key or folder, because of a denial. */
bool s3_is_hidden(const struct s3_request *r, const char *key);

/* The owner of an object that the request creates. Keys with rights on the bucket write on behalf of its owner. */
const char *s3_new_object_owner(const struct s3_request *r);
/* The owner of an existing object. `stored` may be NULL or empty. */
const char *s3_object_owner(const struct s3_bucket *bucket, const char *stored);
/* For an action that no policy can grant: the caller must own the request's bucket, or have that right by a rule. */
bool s3_allows_as_owner(const struct s3_request *r, enum s3_action action);

#endif
