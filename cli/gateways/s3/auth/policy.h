/* Bucket policies and session policies, in the JSON policy language of AWS IAM. Pure.
 *
 * The parser refuses every element, principal, action, operator, condition key and variable that the evaluation does
 * not implement, so a policy is never applied in part. A policy that is well formed can still have a flaw: a condition
 * that its actions cannot meet or evaluate. Release 0.3.0 has stored such policies, so they are parsed. For those
 * actions a Deny then applies whatever the condition is, and an Allow does not. */
#ifndef SHOAL_S3_POLICY_H
#define SHOAL_S3_POLICY_H

#include <jansson.h>

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/auth/actions.h"
#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/s3/request.h"

#define S3_RESOURCE_PREFIX "arn:aws:s3:::"
#define S3_POLICY_SIZE_MAX ((size_t)20 * 1024)

struct s3_object_facts { /* any member may be NULL or empty */
    const char *owner;   /* the default is the bucket's owner */
    const char *acl;
    const char *tags;       /* encoded as in x-amz-tagging */
    const char *new_tags;   /* likewise, those in the body of PutObjectTagging; "" if there are none */
    const char *if_match;   /* the ETag that a deletion requires */
    const char *version_id; /* as a response has it */
};

struct s3_attempt {
    const struct s3_request *request;
    enum s3_action action;
    const char *bucket;
    const char *key; /* or the prefix of a listing; NULL if there is none */
    const struct s3_object_facts *object;
};

struct s3_policy;
/* Returns NULL if the policy is refused. It lives in the arena. `bucket` is NULL for a session policy, which has no
 * principals and may name any bucket. */
const struct s3_policy *s3_policy_parse(struct http_arena *arena, const char *bucket, const char *json, size_t size,
                                        struct s3_refusal *why);
/* Returns the JSON of a policy that the parser has accepted, with an array as its "Statement". */
json_t *s3_policy_load(const char *json);
/* Why the policy cannot be enforced as it is written, or NULL. A new policy with a flaw must be refused. */
const char *s3_policy_flaw(const struct s3_policy *policy);
enum s3_decision s3_policy_verdict(const struct s3_policy *policy, const struct s3_attempt *attempt);
/* Also subtracts the steps of matching its patterns and conditions. It returns S3_DENIED if none are left. */
enum s3_decision s3_policy_verdict_within(const struct s3_policy *policy, const struct s3_attempt *attempt,
                                          uint64_t *steps_left);
/* Whether it allows anything to callers that it identifies neither by name nor by a narrow range of addresses. */
bool s3_policy_is_public(const struct s3_policy *policy);
/* Whether it allows anything without a signature, if only from a narrow range of addresses. */
bool s3_policy_admits_anonymous(const struct s3_policy *policy);
enum s3_certainty { S3_IN_NO_CASE, S3_IN_SOME_CASES, S3_IN_ALL_CASES };
/* Whether its statements with this effect apply to this anonymous read. Conditions are not evaluated. */
enum s3_certainty s3_policy_covers_anonymous_get(const struct s3_policy *policy, enum s3_decision effect,
                                                 enum s3_action action, const char *bucket, const char *key);
/* Whether it lets anonymous clients get every object, without a condition or an exception. */
bool s3_policy_publishes_all(const struct s3_policy *policy, const char *bucket);
/* Whether any of its statements is a Deny. */
bool s3_policy_has_deny(const struct s3_policy *policy);
/* Whether `test` holds for the part after the bucket in any of its resources. */
bool s3_policy_has_key_pattern(const struct s3_policy *policy, bool (*test)(const char *pattern));

#endif
