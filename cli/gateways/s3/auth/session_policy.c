/* Evaluates a session policy, within a limit of work. */
#include "cli/gateways/s3/auth/session_policy.h"

#include <string.h>

#include "cli/gateways/s3/auth/token.h"
#include "crypto/minmax.h"

/* Every key may write a session policy, and one request may have it evaluated for 1,000 objects (I13). */
#define COMPARISONS_MAX ((uint64_t)1 << 27)

struct s3_session_policy {
    const struct s3_policy *policy;
    uint64_t comparisons; /* an upper bound of those that the request has caused */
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
    r->session_policy->policy = policy;
    return true;
}

static size_t size_of(const char *text) {
    return text ? strlen(text) : 0;
}

/* Bounds the texts that a repeated evaluation compares with the policy's patterns. */
static size_t longest_text(const struct s3_attempt *attempt) {
    const struct s3_request *r = attempt->request;
    size_t longest = size_of(attempt->bucket) + size_of(attempt->key);
    if (attempt->object) {
        longest += size_of(attempt->object->if_match) + size_of(attempt->object->tags);
    }
    for (size_t i = 0; i < r->header_count; i++) {
        const size_t size = strlen(r->headers[i].value);
        if (strcmp(r->headers[i].name, S3_TOKEN_HEADER) != 0) {
            longest = MAX(longest, size);
        }
    }
    return longest;
}

bool s3_session_allows(const struct s3_attempt *attempt) {
    struct s3_session_policy *session = attempt->request->session_policy;
    if (!session) {
        return true;
    }
    session->comparisons += s3_policy_cost_per_byte(session->policy) * longest_text(attempt);
    if (session->comparisons > COMPARISONS_MAX) {
        return false;
    }
    return s3_policy_verdict(session->policy, attempt) == S3_ALLOWED;
}
