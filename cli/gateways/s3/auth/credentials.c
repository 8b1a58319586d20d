/* Finds the credentials of a request. */
#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/auth/signature.h"
#include "cli/gateways/s3/auth/token.h"

#define V4_ALGORITHM "AWS4-HMAC-SHA256"
#define V4_DATE_SIZE 16 /* 20130524T000000Z */
#define V4_DAY_SIZE 8
#define V4_SCOPE_PARTS 4
#define SKEW_MS_MAX ((uint64_t)15 * 60 * 1000)
#define EXPIRES_S_MAX 604800
#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

static struct s3_verdict malformed(const struct s3_credentials *c, const char *message) {
    static const enum s3_error errors[] = {[S3_IN_HEADER] = S3_AuthorizationHeaderMalformed,
                                           [S3_IN_QUERY] = S3_AuthorizationQueryParametersError,
                                           [S3_IN_FORM] = S3_InvalidArgument};
    return (struct s3_verdict){errors[c->place], message};
}

/* Returns the slash before the scope, or NULL. An imported access key may contain slashes too. */
static const char *find_scope(const char *credential) {
    const char *slash = credential + strlen(credential);
    for (int i = 0; i < V4_SCOPE_PARTS && slash; i++) {
        slash = memrchr(credential, '/', (size_t)(slash - credential));
    }
    return slash;
}

static bool is_scope(const char *text, const char *end) {
    size_t size = strlen(text), end_size = strlen(end);
    if (size <= V4_DAY_SIZE + end_size || size > S3_SCOPE_MAX) {
        return false;
    }
    return text[V4_DAY_SIZE] == '/' && strcmp(text + size - end_size, end) == 0;
}

/* Any region is accepted, because many clients sign for us-east-1 whatever they are told. The service must
 * match, so that a program that signs S3 requests for others does not sign AssumeRole for them. */
static struct s3_verdict read_scope(struct s3_request *r, const char *credential, struct s3_credentials *c) {
    const char *slash = find_scope(credential);
    const char *end = r->on_sts ? "/sts/aws4_request" : "/s3/aws4_request";
    if (!slash || !is_scope(slash + 1, end)) {
        return malformed(c, s3_printf(r, "The credential must be ACCESS_KEY/DATE/REGION%s.", end));
    }
    c->access_key = http_arena_copy(&r->arena, credential, (size_t)(slash - credential));
    c->scope = slash + 1;
    if (strncmp(c->scope, c->date, V4_DAY_SIZE) != 0) {
        return malformed(c, "The date in the credential is not the date of the request.");
    }
    return S3_ACCEPT;
}

static bool is_v4_algorithm(const char *name) {
    return name && strcmp(name, V4_ALGORITHM) == 0;
}

static bool parse_v4_date(const char *text, uint64_t *ret_time_ms) {
    return text && strlen(text) == V4_DATE_SIZE && text[V4_DAY_SIZE] == 'T' && http_parse_iso_date(text, ret_time_ms);
}

static struct s3_verdict check_skew(struct s3_request *r, uint64_t signed_ms) {
    char now[HTTP_DATE_SIZE];
    if (signed_ms <= r->time_ms + SKEW_MS_MAX && r->time_ms <= signed_ms + SKEW_MS_MAX) {
        return S3_ACCEPT;
    }
    http_format_iso_date(r->time_ms, now);
    return S3_REJECT(RequestTimeTooSkewed,
                     s3_printf(r, "The time of the request is more than 15 minutes from %s; check both clocks.", now));
}

static struct s3_verdict missing_date(void) {
    return S3_REJECT(AccessDenied, "A signed request needs a valid Date or x-amz-date header.");
}

static bool lists_name(const char *list, const char *name) {
    size_t size = strlen(name);
    for (const char *at = list;; at++) {
        if (strncmp(at, name, size) == 0 && (at[size] == ';' || at[size] == '\0')) {
            return true;
        }
        at = strchr(at, ';');
        if (!at) {
            return false;
        }
    }
}

/* Only x-amz-content-sha256 may be unsigned, and only if it does not contradict a hash in the presigned URL. */
static bool may_be_unsigned(const struct s3_request *r, const struct http_pair *header) {
    bool harmless = strcmp(header->name, "x-amz-content-sha256") == 0;
    for (size_t i = 0; i < r->query_count && harmless; i++) {
        harmless = strcasecmp(r->query[i].name, header->name) != 0 || strcmp(r->query[i].value, header->value) == 0;
    }
    return harmless;
}

/* Requires that Host and the x-amz- headers are signed. Otherwise the holder of a presigned PUT could add
 * x-amz-copy-source or x-amz-acl to it. */
static struct s3_verdict check_signed_headers(struct s3_request *r, const struct s3_credentials *c) {
    const char *missing = lists_name(c->signed_headers, "host") ? NULL : "host";
    for (size_t i = 0; i < r->header_count && !missing; i++) {
        const char *name = r->headers[i].name;
        if (http_starts_with(name, "x-amz-") && !may_be_unsigned(r, &r->headers[i]) &&
            !lists_name(c->signed_headers, name)) {
            missing = name;
        }
    }
    if (missing) {
        return S3_REJECT(AccessDenied, s3_printf(r, "The header %s must be signed.", missing));
    }
    return S3_ACCEPT;
}

/* Returns the value of `name`, which ends with '=', in "A=1, B=2". */
static const char *header_parameter(struct s3_request *r, const char *text, const char *name) {
    for (text += strspn(text, ", "); *text; text += strspn(text, ", ")) {
        size_t size = strcspn(text, ", ");
        if (http_starts_with(text, name)) {
            return http_arena_copy(&r->arena, text + strlen(name), size - strlen(name));
        }
        text += size;
    }
    return NULL;
}

static struct s3_verdict parse_v4_header(struct s3_request *r, const char *text, struct s3_credentials *c) {
    const char *credential = header_parameter(r, text, "Credential="), *date = s3_header(r, "date");
    uint64_t signed_ms;
    c->signed_headers = header_parameter(r, text, "SignedHeaders=");
    c->signature = header_parameter(r, text, "Signature=");
    c->payload_hash = s3_header(r, "x-amz-content-sha256");
    c->date = s3_header(r, "x-amz-date");
    if (!credential || !c->signed_headers || !c->signature) {
        return malformed(c, "The Authorization header needs Credential, SignedHeaders and Signature.");
    }

    if (!c->date && date && http_parse_date(date, &signed_ms)) {
        char t[HTTP_DATE_SIZE];
        http_format_iso_date(signed_ms, t);
        /* 2013-05-24T00:00:00.000Z becomes 20130524T000000Z. */
        date = s3_printf(r, "%.4s%.2s%.5s%.2s%.2sZ", t, t + 5, t + 8, t + 14, t + 17);
    }
    if (!c->date) {
        c->date = date;
    }
    if (!parse_v4_date(c->date, &signed_ms)) {
        return missing_date();
    }

    if (!c->payload_hash && r->body_size > 0 && !r->on_sts) {
        return S3_REJECT(InvalidRequest, "A signed request with a body needs the header x-amz-content-sha256.");
    }
    if (!c->payload_hash) {
        c->payload_hash = EMPTY_SHA256;
    }

    S3_TRY(check_skew(r, signed_ms));
    S3_TRY(read_scope(r, credential, c));
    return check_signed_headers(r, c);
}

static struct s3_verdict parse_v4_query(struct s3_request *r, struct s3_credentials *c) {
    const char *algorithm = s3_query(r, "X-Amz-Algorithm"), *credential = s3_query(r, "X-Amz-Credential");
    const char *expires = s3_query(r, "X-Amz-Expires");
    uint64_t signed_ms, expires_s;
    c->signed_headers = s3_query(r, "X-Amz-SignedHeaders");
    c->signature = s3_query(r, "X-Amz-Signature");
    c->date = s3_query(r, "X-Amz-Date");
    const bool has_parameters =
        is_v4_algorithm(algorithm) && credential && expires && c->signed_headers && c->signature;
    if (!has_parameters || !parse_v4_date(c->date, &signed_ms)) {
        return malformed(c, "A presigned URL needs X-Amz-Algorithm=" V4_ALGORITHM ", X-Amz-Credential, X-Amz-Date, "
                            "X-Amz-Expires, X-Amz-SignedHeaders and X-Amz-Signature.");
    }

    if (!http_parse_number(expires, &expires_s) || expires_s > EXPIRES_S_MAX) {
        return malformed(c, "X-Amz-Expires must be at most 604800 seconds (a week), and not negative.");
    }
    if (signed_ms > r->time_ms + SKEW_MS_MAX) {
        return S3_REJECT(AccessDenied, "Request is not yet valid");
    }
    if (r->time_ms >= signed_ms + expires_s * 1000) {
        return S3_REJECT(AccessDenied, "Request has expired"); /* clients look for these words */
    }

    if (lists_name(c->signed_headers, "x-amz-content-sha256")) {
        c->payload_hash = s3_header(r, "x-amz-content-sha256");
    } else {
        c->payload_hash = s3_query(r, "X-Amz-Content-Sha256");
    }
    if (!c->payload_hash) {
        c->payload_hash = "UNSIGNED-PAYLOAD";
    }
    S3_TRY(read_scope(r, credential, c));
    return check_signed_headers(r, c);
}

static struct s3_verdict parse_v2_header(struct s3_request *r, const char *text, struct s3_credentials *c) {
    const char *colon = strrchr(text, ':'), *amz_date = s3_header(r, "x-amz-date");
    const char *date = amz_date;
    if (!date) {
        date = s3_header(r, "date");
    }
    uint64_t signed_ms;
    if (!colon) {
        return S3_REJECT(InvalidArgument, "The Authorization header must be 'AWS ACCESS_KEY:SIGNATURE'.");
    }
    c->access_key = http_trim(&r->arena, text, (size_t)(colon - text));
    c->signature = colon + 1;
    c->date = amz_date ? "" : date;
    if (!date || !(http_parse_date(date, &signed_ms) || http_parse_iso_date(date, &signed_ms)) || signed_ms == 0) {
        return missing_date();
    }
    return check_skew(r, signed_ms);
}

static struct s3_verdict parse_v2_query(struct s3_request *r, struct s3_credentials *c) {
    uint64_t expires_s;
    c->access_key = s3_query(r, "AWSAccessKeyId");
    c->signature = s3_query(r, "Signature");
    c->date = s3_query(r, "Expires");
    if (!c->signature || !c->date || !http_parse_number(c->date, &expires_s)) {
        return S3_REJECT(AccessDenied, "A presigned URL needs AWSAccessKeyId, Expires and Signature.");
    }
    if (r->time_ms / 1000 >= expires_s) {
        return S3_REJECT(AccessDenied, "Request has expired");
    }
    return S3_ACCEPT;
}

static struct s3_verdict check_access_key(const struct s3_credentials *c) {
    if (!c->access_key[0] || strlen(c->access_key) > S3_ACCESS_KEY_MAX) {
        return S3_REJECT(InvalidAccessKeyId, NULL);
    }
    return S3_ACCEPT;
}

/* The two versions of presigned URLs write the name in different cases. */
static const char *find_token(const struct s3_request *r) {
    for (size_t i = 0; i < r->query_count; i++) {
        if (strcasecmp(r->query[i].name, S3_TOKEN_HEADER) == 0) {
            return r->query[i].value;
        }
    }
    return s3_header(r, S3_TOKEN_HEADER);
}

struct s3_verdict s3_parse_credentials(struct s3_request *r, struct s3_credentials *out) {
    const char *header = s3_header(r, "authorization");
    bool v4_query = s3_query(r, "X-Amz-Algorithm") || s3_query(r, "X-Amz-Credential");
    bool v2_query = s3_query(r, "AWSAccessKeyId") != NULL;
    if (header && !header[0]) {
        header = NULL;
    }
    *out = (struct s3_credentials){.place = v4_query || v2_query ? S3_IN_QUERY : S3_IN_HEADER, .token = find_token(r)};
    if ((v4_query && v2_query) || (header && out->place == S3_IN_QUERY)) {
        return S3_REJECT(InvalidArgument, "The request has more than one signature.");
    }

    if (v4_query || (header && http_starts_with(header, V4_ALGORITHM " "))) {
        out->version = S3_SIGV4;
        if (header) {
            S3_TRY(parse_v4_header(r, strchr(header, ' '), out));
        } else {
            S3_TRY(parse_v4_query(r, out));
        }
        return check_access_key(out);
    }
    if (v2_query || (header && http_starts_with(header, "AWS "))) {
        out->version = S3_SIGV2;
        if (header) {
            S3_TRY(parse_v2_header(r, strchr(header, ' '), out));
        } else {
            S3_TRY(parse_v2_query(r, out));
        }
        return check_access_key(out);
    }
    if (header) {
        return S3_REJECT(InvalidArgument, "The Authorization header must use " V4_ALGORITHM " or AWS.");
    }
    return S3_ACCEPT;
}

/* The body holds the session policy, so the signature must cover it, whatever x-amz-content-sha256 declares. */
struct s3_verdict s3_parse_sts_credentials(struct s3_request *r, struct s3_credentials *out) {
    S3_TRY(s3_parse_credentials(r, out));
    if (out->version != S3_SIGV4) {
        return S3_REJECT(AccessDenied, "STS needs an access key and Signature Version 4; see 'shoal key new'.");
    }
    uint8_t digest[S3_SHA256_SIZE];
    char *text = s3_alloc(r, 2 * sizeof(digest) + 1);
    s3_hash_bytes(S3_SHA256, r->body, r->body_size, digest);
    http_hex(digest, sizeof(digest), text);
    out->payload_hash = text;
    return S3_ACCEPT;
}

/* A page with inputs for both versions of signatures sends the unused ones empty. */
static const char *filled_field(const struct http_pair *fields, size_t count, const char *name) {
    const char *value = http_pair_value(fields, count, name);
    return value && value[0] != '\0' ? value : NULL;
}

/* The field of the signature selects the version, because a form may have stray fields of the other one. */
static enum s3_signature form_version(const struct http_pair *fields, size_t count) {
    const bool has_credential = http_pair_value(fields, count, "x-amz-credential") != NULL;
    if (has_credential && filled_field(fields, count, "x-amz-signature")) {
        return S3_SIGV4;
    }
    if (filled_field(fields, count, "signature")) {
        return S3_SIGV2;
    }
    if (has_credential || http_pair_value(fields, count, "x-amz-signature")) {
        return S3_SIGV4;
    }
    if (http_pair_value(fields, count, "awsaccesskeyid") || http_pair_value(fields, count, "signature")) {
        return S3_SIGV2;
    }
    return S3_ANONYMOUS;
}

struct s3_verdict s3_parse_form_credentials(struct s3_request *r, const struct http_pair *fields, size_t count,
                                            struct s3_credentials *out) {
    const enum s3_signature version = form_version(fields, count);
    const bool is_v4 = version == S3_SIGV4;
    const char *credential = http_pair_value(fields, count, is_v4 ? "x-amz-credential" : "awsaccesskeyid");
    uint64_t signed_ms;
    *out = (struct s3_credentials){
        .version = version,
        .place = S3_IN_FORM,
        .access_key = credential,
        .signature = http_pair_value(fields, count, is_v4 ? "x-amz-signature" : "signature"),
        .token = http_pair_value(fields, count, S3_TOKEN_HEADER),
        .date = http_pair_value(fields, count, "x-amz-date"),
        .policy = http_pair_value(fields, count, "policy"),
    };
    if (version == S3_ANONYMOUS) {
        return S3_ACCEPT;
    }

    if (!out->policy || !out->signature || !credential) {
        return malformed(out, "A signed form needs a policy, a signature and an access key.");
    }
    if (is_v4) {
        if (!is_v4_algorithm(http_pair_value(fields, count, "x-amz-algorithm")) ||
            !parse_v4_date(out->date, &signed_ms)) {
            return malformed(out, "The form needs x-amz-algorithm=" V4_ALGORITHM " and a valid x-amz-date.");
        }
        S3_TRY(read_scope(r, credential, out));
    }
    return check_access_key(out);
}
