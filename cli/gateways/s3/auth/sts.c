/* AssumeRole and GetCallerIdentity, and the refusal of the other operations of STS and IAM. */
#include "cli/gateways/s3/auth/sts.h"

#include <sodium.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/auth/policy_condition.h"
#include "cli/gateways/s3/auth/session_policy.h"
#include "cli/gateways/s3/auth/token.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/routes.h"
#include "crypto/check.h"
#include "node/base/time_units.h"

#define FORM_TYPE "application/x-www-form-urlencoded"
#define IAM_VERSION "2010-05-08"
#define ACCOUNT "000000000000" /* Policies ignore the account, but clients expect twelve digits. */
#define PARAMETERS_MAX 256
#define DURATION_S_DEFAULT 3600
#define DURATION_S_MAX 604800

#define APPLIED_PARAMETERS "Action DurationSeconds Policy"
/* There are no roles, and no policy can refer to the name or the tags of a session. Only the access log has its name.
 */
#define IGNORED_PARAMETERS "Version RoleArn RoleSessionName ExternalId SourceIdentity Tags TransitiveTagKeys X-Amz-"

struct sts_parameters {
    struct http_pair *pairs;
    size_t count;
};

/* ---- requests --------------------------------------------------------------------------------------------------- */

bool s3_is_sts_request(const struct s3_request *r) {
    if (r->bucket) {
        return false;
    }
    if (s3_query(r, "Action")) {
        return s3_is_listed("GET POST", r->method);
    }
    const char *type = s3_header(r, "content-type");
    return strcmp(r->method, "POST") == 0 && type && strncasecmp(type, FORM_TYPE, strlen(FORM_TYPE)) == 0;
}

/* Ignores case, as s3_is_listed does. */
static const char *parameter(const struct s3_request *r, const char *name) {
    const struct sts_parameters *p = r->state;
    for (size_t i = 0; i < p->count; i++) {
        if (strcasecmp(p->pairs[i].name, name) == 0) {
            return p->pairs[i].value;
        }
    }
    return NULL;
}

static struct s3_verdict add_parameters(struct s3_request *r, const struct http_pair *pairs, size_t count) {
    struct sts_parameters *p = r->state;
    for (size_t i = 0; i < count; i++) {
        const char *earlier = parameter(r, pairs[i].name);
        if (earlier && strcmp(earlier, pairs[i].value) != 0) {
            return S3_REJECT(ValidationError, s3_printf(r, "The parameter %.64s has two values.", pairs[i].name));
        }
        p->pairs[p->count++] = pairs[i];
    }
    return S3_ACCEPT;
}

static struct s3_verdict read_parameters(struct s3_request *r) {
    const char *body = (const char *)r->body;
    struct http_pair *fields;
    size_t count;
    if (strlen(body) != r->body_size || !http_parse_query(&r->arena, body, PARAMETERS_MAX, &fields, &count)) {
        return S3_REJECT(ValidationError, "The body has a zero byte, or more than 256 parameters.");
    }
    struct sts_parameters *p = r->state = s3_alloc(r, sizeof(*p));
    p->pairs = s3_alloc(r, (r->query_count + count) * sizeof(*p->pairs));
    S3_TRY(add_parameters(r, r->query, r->query_count));
    return add_parameters(r, fields, count);
}

static const char *alternative_to(const struct s3_request *r, const char *action) {
    const char *version = parameter(r, "Version");
    if (version && strcmp(version, IAM_VERSION) == 0) {
        return "it has no IAM; manage access with 'shoal key' and bucket policies";
    }
    if (http_starts_with(action, "AssumeRoleWith")) {
        return "it has no OIDC, LDAP or other identity provider; call AssumeRole with a key from 'shoal key new'";
    }
    return "besides S3, it has only AssumeRole and GetCallerIdentity";
}

struct s3_verdict s3_sts_route(struct s3_request *r) {
    S3_TRY(read_parameters(r));
    const char *action = parameter(r, "Action");
    if (!action) {
        return S3_REJECT(NotImplemented, "The request names neither a bucket nor an Action of STS.");
    }
    r->route = s3_sts_route_named(action);
    if (!r->route) {
        return S3_REJECT(NotImplemented,
                         s3_printf(r, "The gateway does not support %.64s: %s.", action, alternative_to(r, action)));
    }
    return S3_ACCEPT;
}

/* ---- responses -------------------------------------------------------------------------------------------------- */

static struct s3_xml *begin_result(struct s3_request *r) {
    struct s3_xml *x = s3_begin_xml(r, s3_printf(r, "%sResponse", r->route->name));
    s3_xml_open(x, s3_printf(r, "%sResult", r->route->name));
    return x;
}

static void send_result(struct s3_request *r, struct s3_xml *x) {
    s3_xml_close(x);
    s3_xml_open(x, "ResponseMetadata");
    s3_xml_text(x, "RequestId", r->id);
    s3_add_header(r, "Cache-Control", "no-store");
    s3_send_xml(r, 200);
}

/* Temporary credentials have the identity of their key, as they do in policies and ACLs. */
static const char *caller_arn(struct s3_request *r) {
    return s3_printf(r, S3_PRINCIPAL_PREFIX ACCOUNT ":user/%s", r->caller->name);
}

void s3_get_caller_identity(struct s3_request *r) {
    struct s3_xml *x = begin_result(r);
    s3_xml_text(x, "Arn", caller_arn(r));
    s3_xml_text(x, "UserId", r->caller->name);
    s3_xml_text(x, "Account", ACCOUNT);
    send_result(r, x);
}

/* ---- AssumeRole ------------------------------------------------------------------------------------------------- */

/* An unknown parameter may be a restriction, such as PolicyArns (I20). SDKs send an empty list as an empty value. */
static struct s3_verdict check_parameter_names(struct s3_request *r) {
    const struct sts_parameters *p = r->state;
    for (size_t i = 0; i < p->count; i++) {
        const char *name = p->pairs[i].name;
        if (p->pairs[i].value[0] == '\0' || s3_is_listed(APPLIED_PARAMETERS, name)) {
            continue;
        }
        if (!s3_is_listed(IGNORED_PARAMETERS, http_arena_copy(&r->arena, name, strcspn(name, ".")))) {
            return S3_REJECT(
                NotImplemented,
                s3_printf(r, "The gateway does not support %.64s; restrict the credentials with Policy.", name));
        }
    }
    return S3_ACCEPT;
}

static struct s3_verdict check_policy(struct s3_request *r, const char *policy) {
    struct s3_refusal why;
    if (strlen(policy) > S3_SESSION_POLICY_MAX) {
        return S3_REJECT(PackedPolicyTooLarge, s3_printf(r, "The session policy has %zu bytes; shorten it to %d.",
                                                         strlen(policy), S3_SESSION_POLICY_MAX));
    }
    if (!s3_session_restrict(r, policy, &why)) {
        return S3_REJECT(MalformedPolicyDocument, s3_printf(r, "%s", why.message));
    }
    return S3_ACCEPT;
}

static struct s3_verdict issue_token(struct s3_request *r, const char **ret_text) {
    const char *policy = parameter(r, "Policy"), *duration = parameter(r, "DurationSeconds");
    if (r->token) {
        return S3_REJECT(AccessDenied, "Temporary credentials cannot call AssumeRole; sign it with an access key.");
    }
    S3_TRY(check_parameter_names(r));
    if (policy) {
        S3_TRY(check_policy(r, policy));
    }
    uint64_t duration_s = DURATION_S_DEFAULT;
    if (duration && (!http_parse_number(duration, &duration_s) || duration_s < 1 || duration_s > DURATION_S_MAX)) {
        return S3_REJECT(ValidationError, "DurationSeconds must be from 1 to 604800 (a week).");
    }

    uint8_t nonce[S3_TOKEN_NONCE_SIZE];
    randombytes_buf(nonce, sizeof(nonce));
    const uint64_t expires_ms = r->time_ms + duration_s * MS_PER_SECOND;
    *ret_text = s3_token_issue(&r->arena, r->caller, policy ? policy : "", expires_ms, nonce);
    return S3_ACCEPT;
}

void s3_assume_role(struct s3_request *r) {
    const char *text = NULL;
    if (s3_rejected(r, issue_token(r, &text))) {
        return;
    }
    const struct s3_token *token = s3_token_parse(&r->arena, text);
    CHECK(token);
    s3_log_field(r, S3_LOG_SESSION, token->access_key);
    s3_log_field(r, S3_LOG_SESSION_NAME, parameter(r, "RoleSessionName"));
    s3_log_field(r, S3_LOG_SOURCE_IDENTITY, parameter(r, "SourceIdentity"));

    struct s3_xml *x = begin_result(r);
    s3_xml_open(x, "Credentials");
    s3_xml_text(x, "AccessKeyId", token->access_key);
    s3_xml_text(x, "SecretAccessKey", s3_token_secret_key(&r->arena, token, r->caller));
    s3_xml_text(x, "SessionToken", text);
    s3_xml_date(x, "Expiration", token->expires_ms);
    s3_xml_close(x);
    s3_xml_open(x, "AssumedRoleUser");
    s3_xml_text(x, "Arn", caller_arn(r));
    s3_xml_text(x, "AssumedRoleId", token->access_key);
    s3_xml_close(x);
    send_result(r, x);
}
