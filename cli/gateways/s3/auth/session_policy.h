/* The session policy of temporary credentials, as it applies to one request. It only takes rights away. Pure. */
#ifndef SHOAL_S3_SESSION_POLICY_H
#define SHOAL_S3_SESSION_POLICY_H

#include "cli/gateways/s3/auth/policy.h"

/* Sets r->session_policy. Returns false if the policy is refused. */
bool s3_session_restrict(struct s3_request *r, const char *json, struct s3_refusal *why);
/* Whether the attempt's request has no session policy, or one that allows it. */
bool s3_session_allows(const struct s3_attempt *attempt);
/* Returns the message for a denial once the request has reached its limit of work, after which nothing is allowed.
 * Otherwise it returns NULL. */
const char *s3_session_overrun(const struct s3_request *r);

#endif
