/* Evaluates a session policy, within a limit of work. */
#include "cli/gateways/s3/auth/session_policy.h"

#include <string.h>

/* Every key may write a session policy, and one request may have it evaluated for 1,000 objects (I13). */
#define STEPS_MAX ((uint64_t)1 << 27)
#define OVERRUN_MESSAGE                                                                    \
    "Matching the session policy exceeds the limit of 134,217,728 steps for one request; " \
    "send fewer keys at once, or shorten the text after each '*' in the policy."

struct s3_session_policy {
    const struct s3_policy *policy;
    uint64_t steps_left;
};

bool s3_session_restrict(struct s3_request *r, const char *json, struct s3_refusal *why) {
    const struct s3_policy *policy = s3_policy_parse(&r->arena, NULL, json, strlen(json), why);
    if (!policy) {
        return false;
    }
    if (s3_policy_flaw(policy)) {
        return s3_refuse(why, S3_MalformedPolicy, "%s", s3_policy_flaw(policy));
    }
    r->session_policy = http_arena_alloc(&r->arena, sizeof(*r->session_policy));
    *r->session_policy = (struct s3_session_policy){.policy = policy, .steps_left = STEPS_MAX};
    return true;
}

bool s3_session_allows(const struct s3_attempt *attempt) {
    struct s3_session_policy *session = attempt->request->session_policy;
    if (!session) {
        return true;
    }
    if (session->steps_left == 0) {
        return false;
    }
    return s3_policy_verdict_within(session->policy, attempt, &session->steps_left) == S3_ALLOWED;
}

const char *s3_session_overrun(const struct s3_request *r) {
    if (r->session_policy && r->session_policy->steps_left == 0) {
        return OVERRUN_MESSAGE;
    }
    return NULL;
}
