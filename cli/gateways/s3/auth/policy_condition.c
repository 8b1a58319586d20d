/* The conditions of a bucket policy: their patterns, operators and keys. */
#include "cli/gateways/s3/auth/policy_condition.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/http/network.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"

#define TAGS_MAX 50

/* ---- patterns --------------------------------------------------------------------------------------------------- */

/* A NULL value is the user's name. */
static const struct http_pair variables[] = {
    {"${aws:username}", NULL}, {"${aws:userid}", NULL}, {"${*}", "*"}, {"${?}", "?"}, {"${$}", "$"}};

static const struct http_pair *variable_at(const char *pattern) {
    for (size_t i = 0; i < COUNT_OF(variables) && pattern[0] == '$'; i++) {
        if (strncasecmp(pattern, variables[i].name, strlen(variables[i].name)) == 0) {
            return &variables[i];
        }
    }
    return NULL;
}

bool s3_pattern_check(const char *pattern, bool has_variables, struct s3_refusal *why) {
    for (const char *at = strstr(pattern, "${"); at; at = strstr(at + 2, "${")) {
        if (!variable_at(at)) {
            return s3_refuse(why, S3_MalformedPolicy, "'%s' has an unsupported variable.", pattern);
        }
        if (!has_variables) {
            return s3_refuse(why, S3_MalformedPolicy, "The variable in '%s' needs the Version 2012-10-17.", pattern);
        }
    }
    return true;
}

/* Skips one UTF-8 character, including its continuation bytes. */
static const char *next_character(const char *text) {
    do {
        text++;
    } while (((unsigned char)*text & 0xc0) == 0x80);
    return text;
}

static bool have_same_start(const char *a, const char *b, size_t size, unsigned flags) {
    if (flags & S3_MATCH_ANY_CASE) {
        return strncasecmp(a, b, size) == 0;
    }
    return strncmp(a, b, size) == 0;
}

/* Advances both texts past one matching character or variable. */
static bool match_one(const char **pattern, const char **text, const char *user, unsigned flags) {
    const struct http_pair *variable = variable_at(*pattern);
    const char *wanted = *pattern;
    size_t pattern_size = 1;
    if (variable) {
        wanted = variable->value ? variable->value : user;
        pattern_size = strlen(variable->name);
    }
    if (**pattern == '\0' || **text == '\0' || !wanted) {
        return false;
    }
    if (**pattern == '?' && (flags & S3_MATCH_WILDCARDS)) {
        *pattern += 1;
        *text = next_character(*text);
        return true;
    }

    size_t size = 1;
    if (variable) {
        size = strlen(wanted);
    }
    if (!have_same_start(wanted, *text, size, flags)) {
        return false;
    }
    *pattern += pattern_size;
    *text += size;
    return true;
}

/* Only the latest '*' is retried, which suffices and keeps the cost at the product of the two lengths. */
bool s3_pattern_matches_within(const char *pattern, const char *text, const char *user, unsigned flags,
                               uint64_t *steps_left) {
    const char *after_star = NULL, *star_end = NULL;
    while (*pattern != '\0' || *text != '\0') {
        if (*steps_left == 0) {
            return false;
        }
        (*steps_left)--;
        if (*pattern == '*' && (flags & S3_MATCH_WILDCARDS)) {
            after_star = ++pattern;
            star_end = text;
        } else if (after_star && *after_star == '\0') {
            return true; /* A final '*' matches the rest. */
        } else if (!match_one(&pattern, &text, user, flags)) {
            if (!after_star || *star_end == '\0') {
                return false;
            }
            pattern = after_star;
            text = star_end = next_character(star_end);
        }
    }
    return true;
}

bool s3_pattern_matches(const char *pattern, const char *text, const char *user, unsigned flags) {
    return s3_pattern_matches_within(pattern, text, user, flags, &(uint64_t){UINT64_MAX});
}

const char *s3_principal_user(struct http_arena *arena, const char *principal) {
    if (!http_starts_with(principal, S3_PRINCIPAL_PREFIX)) {
        return principal;
    }
    const char *account = principal + strlen(S3_PRINCIPAL_PREFIX), *rest = account + strcspn(account, ":");
    if (strcmp(rest, ":root") == 0) {
        return http_arena_copy(arena, account, (size_t)(rest - account));
    }
    if (http_starts_with(rest, ":user/")) {
        return rest + strlen(":user/");
    }
    return principal;
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

enum value_type { TEXT, NUMBER, DATE, BOOLEAN, ADDRESS, PRESENCE };

/* A date becomes seconds since 1970, and may be given so. */
static bool parse_quantity(enum value_type type, const char *text, double *out) {
    char *end;
    uint64_t time_ms;
    if (type == DATE && http_parse_iso_date(text, &time_ms)) {
        *out = (double)time_ms / 1000;
        return true;
    }
    *out = strtod(text, &end);
    return end != text && *end == '\0' && isfinite(*out);
}

static bool is_valid(enum value_type type, const char *text) {
    if (type == BOOLEAN || type == PRESENCE) {
        return strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0;
    }
    if (type == ADDRESS) {
        return http_parse_network(text, &(struct http_network){0});
    }
    return type == TEXT || parse_quantity(type, text, &(double){0});
}

/* ---- operators -------------------------------------------------------------------------------------------------- */

enum { BELOW = 1, EQUAL = 2, ABOVE = 4 };

static const struct condition_operator {
    const char *name;
    enum value_type type;
    unsigned flags; /* enum s3_match_flags, or the orders that satisfy a comparison */
    bool negated;
} operators[] = {
    {"StringEquals", TEXT, 0, false},
    {"StringNotEquals", TEXT, 0, true},
    {"StringEqualsIgnoreCase", TEXT, S3_MATCH_ANY_CASE, false},
    {"StringNotEqualsIgnoreCase", TEXT, S3_MATCH_ANY_CASE, true},
    {"StringLike", TEXT, S3_MATCH_WILDCARDS, false},
    {"StringNotLike", TEXT, S3_MATCH_WILDCARDS, true},
    {"ArnEquals", TEXT, S3_MATCH_WILDCARDS, false},
    {"ArnNotEquals", TEXT, S3_MATCH_WILDCARDS, true},
    {"ArnLike", TEXT, S3_MATCH_WILDCARDS, false},
    {"ArnNotLike", TEXT, S3_MATCH_WILDCARDS, true},
    {"NumericEquals", NUMBER, EQUAL, false},
    {"NumericNotEquals", NUMBER, EQUAL, true},
    {"NumericLessThan", NUMBER, BELOW, false},
    {"NumericLessThanEquals", NUMBER, BELOW | EQUAL, false},
    {"NumericGreaterThan", NUMBER, ABOVE, false},
    {"NumericGreaterThanEquals", NUMBER, ABOVE | EQUAL, false},
    {"DateEquals", DATE, EQUAL, false},
    {"DateNotEquals", DATE, EQUAL, true},
    {"DateLessThan", DATE, BELOW, false},
    {"DateLessThanEquals", DATE, BELOW | EQUAL, false},
    {"DateGreaterThan", DATE, ABOVE, false},
    {"DateGreaterThanEquals", DATE, ABOVE | EQUAL, false},
    {"Bool", BOOLEAN, 0, false},
    {"IpAddress", ADDRESS, 0, false},
    {"NotIpAddress", ADDRESS, 0, true},
    {"Null", PRESENCE, 0, false},
};

static bool value_matches(const struct condition_operator *test, const char *wanted, const char *actual,
                          const char *user, uint64_t *steps_left) {
    struct http_network range;
    double a, b;
    if (test->type == TEXT) {
        return s3_pattern_matches_within(wanted, actual, user, test->flags, steps_left);
    }
    const uint64_t parsed_size = strlen(wanted) + strlen(actual);
    *steps_left -= MIN(*steps_left, parsed_size);
    switch (test->type) {
    case NUMBER:
    case DATE:
        if (!parse_quantity(test->type, actual, &a) || !parse_quantity(test->type, wanted, &b)) {
            return false;
        }
        if (a < b) {
            return test->flags & BELOW;
        }
        if (a > b) {
            return test->flags & ABOVE;
        }
        return test->flags & EQUAL;
    case ADDRESS:
        return http_parse_network(wanted, &range) && http_network_contains(&range, actual);
    default:
        return strcasecmp(wanted, actual) == 0;
    }
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

enum key_source {
    FROM_HEADER,
    FROM_QUERY,
    FROM_PREFIX,
    FROM_COPY_SOURCE,
    FROM_IF_MATCH,
    FROM_PAYLOAD_HASH,
    FROM_USER,
    FROM_USER_ARN,
    FROM_USER_TYPE,
    FROM_ADDRESS,
    FROM_TLS,
    FROM_TLS_VERSION,
    FROM_VERSION,
    FROM_TIME,
    FROM_SIGNATURE,
    FROM_SIGNED_IN,
    FROM_OBJECT_TAG,
    FROM_NEW_TAG,
    FROM_NEW_TAG_KEYS
};

/* Sets of actions. A put that sets an ACL, tags or a lock is also checked for those actions. */
#define ON(action) S3_ACTION_BIT(S3_##action)
#define ALL UINT64_MAX
#define PUTS                                                                                   \
    (ON(PUT_OBJECT) | ON(PUT_OBJECT_ACL) | ON(PUT_OBJECT_TAGGING) | ON(PUT_OBJECT_RETENTION) | \
     ON(PUT_OBJECT_LEGAL_HOLD))
#define GETS (ON(GET_OBJECT) | ON(GET_OBJECT_VERSION))
#define ATTRIBUTES (ON(GET_OBJECT_ATTRIBUTES) | ON(GET_OBJECT_VERSION_ATTRIBUTES))
#define DELETIONS (ON(DELETE_OBJECT) | ON(DELETE_OBJECT_VERSION))
#define OBJECT_LISTINGS (ON(LIST_BUCKET) | ON(LIST_BUCKET_VERSIONS))
#define LISTINGS (OBJECT_LISTINGS | ON(LIST_BUCKET_MULTIPART_UPLOADS))
#define ACL_CHANGES (PUTS | ON(PUT_OBJECT_VERSION_ACL) | ON(PUT_BUCKET_ACL) | ON(CREATE_BUCKET))
#define TAG_CHANGES (PUTS | ON(PUT_OBJECT_VERSION_TAGGING))
#define VERSIONS                                                                                \
    (ON(GET_OBJECT_VERSION) | ON(GET_OBJECT_VERSION_ATTRIBUTES) | ON(DELETE_OBJECT_VERSION) |   \
     ON(GET_OBJECT_VERSION_ACL) | ON(PUT_OBJECT_VERSION_ACL) | ON(GET_OBJECT_VERSION_TAGGING) | \
     ON(PUT_OBJECT_VERSION_TAGGING) | ON(DELETE_OBJECT_VERSION_TAGGING))
/* The actions that are authorized after the object has been read (object_lookup.c). */
#define LOOKUPS                                                                                                      \
    (GETS | ATTRIBUTES | ON(GET_OBJECT_ACL) | ON(GET_OBJECT_VERSION_ACL) | ON(PUT_OBJECT_ACL) |                      \
     ON(PUT_OBJECT_VERSION_ACL) | ON(GET_OBJECT_TAGGING) | ON(GET_OBJECT_VERSION_TAGGING) | ON(PUT_OBJECT_TAGGING) | \
     ON(PUT_OBJECT_VERSION_TAGGING) | ON(DELETE_OBJECT_TAGGING) | ON(DELETE_OBJECT_VERSION_TAGGING) |                \
     ON(GET_OBJECT_RETENTION) | ON(PUT_OBJECT_RETENTION) | ON(GET_OBJECT_LEGAL_HOLD) | ON(PUT_OBJECT_LEGAL_HOLD))

#define HEADER_KEY(header, actions) \
    { "s3:" header, FROM_HEADER, header, actions }
static const struct condition_key {
    const char *name; /* one that ends with a slash is followed by the key of a tag */
    enum key_source source;
    const char *field;
    uint64_t actions; /* for other actions the key is missing, whatever the request contains */
} keys[] = {
    {"aws:SourceIp", FROM_ADDRESS, NULL, ALL},
    {"aws:SecureTransport", FROM_TLS, NULL, ALL},
    {"aws:CurrentTime", FROM_TIME, NULL, ALL},
    {"aws:EpochTime", FROM_TIME, NULL, ALL},
    {"aws:username", FROM_USER, NULL, ALL},
    {"aws:userid", FROM_USER, NULL, ALL},
    {"aws:PrincipalArn", FROM_USER_ARN, NULL, ALL},
    {"aws:PrincipalType", FROM_USER_TYPE, NULL, ALL},
    {"aws:Referer", FROM_HEADER, "referer", ALL},
    {"aws:UserAgent", FROM_HEADER, "user-agent", ALL},
    {"s3:prefix", FROM_PREFIX, NULL, LISTINGS},
    {"s3:delimiter", FROM_QUERY, "delimiter", LISTINGS},
    {"s3:max-keys", FROM_QUERY, "max-keys", OBJECT_LISTINGS},
    {"s3:signatureversion", FROM_SIGNATURE, NULL, ALL},
    {"s3:authType", FROM_SIGNED_IN, NULL, ALL},
    {"s3:TlsVersion", FROM_TLS_VERSION, NULL, ALL},
    {"s3:versionid", FROM_VERSION, NULL, VERSIONS},
    {"s3:ExistingObjectTag/", FROM_OBJECT_TAG, NULL, LOOKUPS},
    {"s3:RequestObjectTag/", FROM_NEW_TAG, NULL, TAG_CHANGES},
    {"s3:RequestObjectTagKeys", FROM_NEW_TAG_KEYS, NULL, TAG_CHANGES},
    {"s3:x-amz-copy-source", FROM_COPY_SOURCE, "x-amz-copy-source", PUTS},
    {"s3:x-amz-content-sha256", FROM_PAYLOAD_HASH, "x-amz-content-sha256", ALL},
    {"s3:if-match", FROM_IF_MATCH, "if-match", PUTS | GETS | DELETIONS},
    HEADER_KEY("if-none-match", PUTS | GETS),
    HEADER_KEY("x-amz-acl", ACL_CHANGES),
    HEADER_KEY("x-amz-grant-full-control", ACL_CHANGES),
    HEADER_KEY("x-amz-grant-read", ACL_CHANGES),
    HEADER_KEY("x-amz-grant-read-acp", ACL_CHANGES),
    HEADER_KEY("x-amz-grant-write", ACL_CHANGES),
    HEADER_KEY("x-amz-grant-write-acp", ACL_CHANGES),
    HEADER_KEY("x-amz-metadata-directive", PUTS),
    HEADER_KEY("x-amz-server-side-encryption", PUTS),
    HEADER_KEY("x-amz-server-side-encryption-aws-kms-key-id", PUTS),
    HEADER_KEY("x-amz-server-side-encryption-customer-algorithm", PUTS | GETS | ATTRIBUTES),
    HEADER_KEY("x-amz-storage-class", PUTS),
    HEADER_KEY("x-amz-website-redirect-location", PUTS),
};

/* The source is compared in decoded form, and without a version, so that neither can evade a denial. */
static const char *decoded_source(struct http_arena *arena, const char *header) {
    if (!header) {
        return NULL;
    }
    const char *end = strstr(header, "?versionId=");
    if (!end) {
        end = header + strlen(header);
    }
    const char *source = http_url_decode(arena, header, (size_t)(end - header), true);
    if (source && source[0] == '/') {
        source++;
    }
    return source;
}

static const char *single_value(struct http_arena *arena, const struct condition_key *key,
                                const struct s3_attempt *attempt) {
    static const char *const signatures[] = {[S3_SIGV2] = "AWS", [S3_SIGV4] = "AWS4-HMAC-SHA256"};
    static const char *const places[] = {
        [S3_IN_HEADER] = "REST-HEADER", [S3_IN_QUERY] = "REST-QUERY-STRING", [S3_IN_FORM] = "POST"};
    const struct s3_request *r = attempt->request;
    switch (key->source) {
    case FROM_HEADER:
        return s3_header(r, key->field);
    case FROM_QUERY:
        return s3_query(r, key->field);
    case FROM_PREFIX:
        return attempt->key;
    case FROM_COPY_SOURCE:
        return decoded_source(arena, s3_header(r, key->field));
    case FROM_IF_MATCH: /* DeleteObjects has an ETag for each key */
        if ((DELETIONS & S3_ACTION_BIT(attempt->action)) && attempt->object) {
            return attempt->object->if_match;
        }
        return s3_header(r, key->field);
    case FROM_PAYLOAD_HASH:
        if (r->signature == S3_SIGV4 && r->signed_in == S3_IN_QUERY && !s3_header(r, key->field)) {
            return "UNSIGNED-PAYLOAD";
        }
        return s3_header(r, key->field);
    case FROM_USER:
    case FROM_USER_ARN: /* as reduce_arns */
        return r->caller ? r->caller->name : NULL;
    case FROM_USER_TYPE:
        return r->caller ? "User" : "Anonymous";
    case FROM_ADDRESS:
        return r->client_address;
    case FROM_TLS:
        return r->tls_version ? "true" : "false";
    case FROM_TLS_VERSION:
        return r->tls_version;
    case FROM_VERSION:
        return attempt->object ? attempt->object->version_id : NULL;
    case FROM_TIME:
        return http_arena_printf(arena, "%" PRIu64, r->time_ms / 1000);
    case FROM_SIGNATURE:
        return signatures[r->signature];
    default:
        return r->caller ? places[r->signed_in] : NULL;
    }
}

/* A POST form has its tags as an XML document in a field. The handler refuses a malformed one. */
static size_t form_tags(struct http_arena *arena, const char *document, struct http_pair **ret_tags) {
    const char *cause;
    const struct s3_element *set = s3_xml_child(s3_xml_parse(arena, document, strlen(document), &cause), "TagSet");
    struct http_pair *tags = *ret_tags = http_arena_alloc(arena, TAGS_MAX * sizeof(*tags));
    size_t count = 0;
    for (const struct s3_element *tag = s3_xml_child(set, "Tag"); tag && count < TAGS_MAX; tag = s3_xml_next(tag)) {
        tags[count] = (struct http_pair){s3_xml_child_text(tag, "Key"), s3_xml_child_text(tag, "Value")};
        if (tags[count].name && tags[count].value) {
            count++;
        }
    }
    return count;
}

static size_t find_tags(struct http_arena *arena, bool existing, const struct s3_attempt *attempt,
                        struct http_pair **ret_tags) {
    const struct s3_request *r = attempt->request;
    const char *text = NULL;
    size_t count;
    if (attempt->object) {
        text = existing ? attempt->object->tags : attempt->object->new_tags;
    }
    if (!text && !existing && r->signed_in == S3_IN_FORM && s3_header(r, "tagging")) {
        return form_tags(arena, s3_header(r, "tagging"), ret_tags);
    }
    if (!text && !existing) {
        text = s3_header(r, "x-amz-tagging");
    }
    if (!text || !http_parse_query(arena, text, TAGS_MAX, ret_tags, &count)) {
        return 0;
    }
    return count;
}

/* Collects the request's values for the condition's key, and returns their number. Zero means that the key is missing.
 * Only the tag sources, which come last in enum key_source, can have several values. */
static size_t actual_values(struct http_arena *arena, const struct s3_condition *c, const struct s3_attempt *attempt,
                            const char *out[TAGS_MAX]) {
    struct http_pair *tags = NULL;
    size_t count = 0;
    if (!(c->key->actions & S3_ACTION_BIT(attempt->action))) {
        return 0;
    }
    if (c->key->source < FROM_OBJECT_TAG) {
        out[0] = single_value(arena, c->key, attempt);
        return out[0] ? 1 : 0;
    }
    const size_t tag_count = find_tags(arena, c->key->source == FROM_OBJECT_TAG, attempt, &tags);
    for (size_t i = 0; i < tag_count; i++) {
        if (c->key->source == FROM_NEW_TAG_KEYS) {
            out[count++] = tags[i].name;
        } else if (strcmp(tags[i].name, c->tag) == 0) {
            out[count++] = tags[i].value;
        }
    }
    return count;
}

/* ---- conditions ------------------------------------------------------------------------------------------------- */

static bool skip_prefix(const char **text, const char *prefix) {
    bool found = strncmp(*text, prefix, strlen(prefix)) == 0;
    if (found) {
        *text += strlen(prefix);
    }
    return found;
}

static void find_operator(struct s3_condition *c, const char *name) {
    c->for_all = skip_prefix(&name, "ForAllValues:");
    c->for_any = !c->for_all && skip_prefix(&name, "ForAnyValue:");
    for (size_t i = 0; i < COUNT_OF(operators) && !c->test; i++) {
        const char *rest = name;
        if (skip_prefix(&rest, operators[i].name)) {
            c->if_exists = skip_prefix(&rest, "IfExists");
            bool modified = c->if_exists || c->for_all || c->for_any;
            if (*rest == '\0' && !(modified && operators[i].type == PRESENCE)) {
                c->test = &operators[i];
            }
        }
    }
}

/* As in a Principal, the account does not matter, so each ARN is replaced by its pattern for the name of a key. An ARN
 * that no key can have is refused. */
static bool reduce_arns(struct s3_condition *c, struct http_arena *arena, struct s3_refusal *why) {
    for (size_t i = 0; i < c->values.count && c->test->type != PRESENCE; i++) {
        const char *arn = c->values.items[i], *user = s3_principal_user(arena, arn);
        const bool is_pattern = strstr(arn, ":user/") && user[0] != '\0' && !strchr(user, '/');
        bool names_key;
        if (user == arn) {
            names_key = strcmp(arn, "*") == 0;
        } else {
            names_key = is_pattern || s3_user_is_valid(user);
        }
        if (c->test->type != TEXT || !names_key) {
            return s3_refuse(why, S3_MalformedPolicy,
                             "%s needs an Arn or String operator, and values such as " S3_PRINCIPAL_PREFIX
                             ":user/NAME; '%s' does not name a key.",
                             c->key->name, arn);
        }
        c->values.items[i] = user;
    }
    return true;
}

bool s3_condition_init(struct s3_condition *c, struct http_arena *arena, const char *test, const char *key,
                       struct s3_texts values, struct s3_refusal *why) {
    *c = (struct s3_condition){.values = values};
    find_operator(c, test);
    if (!c->test) {
        return s3_refuse(why, S3_MalformedPolicy, "The condition operator '%s' is not supported.", test);
    }

    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        size_t size = strlen(keys[i].name);
        /* A name that ends with a slash must be followed by the key of a tag, and any other name by nothing. */
        if (strncasecmp(key, keys[i].name, size) == 0 && (key[size] != '\0') == (key[size - 1] == '/')) {
            c->key = &keys[i];
            c->tag = key + size;
        }
    }
    if (!c->key) {
        return s3_refuse(why, S3_MalformedPolicy, "The condition key '%s' is not supported.", key);
    }
    if (c->key->source == FROM_TIME && c->test->type != DATE && c->test->type != NUMBER) {
        return s3_refuse(why, S3_MalformedPolicy, "The condition key '%s' needs a Date or Numeric operator.", key);
    }
    if (c->key->source != FROM_USER_ARN && http_starts_with(c->test->name, "Arn")) {
        return s3_refuse(why, S3_MalformedPolicy, "The operator %s applies only to aws:PrincipalArn.", test);
    }

    for (size_t i = 0; i < values.count; i++) {
        if (!is_valid(c->test->type, values.items[i])) {
            return s3_refuse(why, S3_MalformedPolicy, "'%s' is not a valid value for %s.", values.items[i], test);
        }
        if (c->key->source == FROM_COPY_SOURCE && values.items[i][0] == '/') {
            values.items[i]++; /* as decoded_source */
        }
    }
    if (c->key->source == FROM_USER_ARN) {
        return reduce_arns(c, arena, why);
    }
    return true;
}

/* Returns false for a comparison that could never match. The address operators work only on aws:SourceIp. A string
 * operator can compare that key with single addresses, but not with a range such as 10.0.0.0/8. */
static bool operator_suits_key(const struct s3_condition *c) {
    if (c->key->source != FROM_ADDRESS || c->test->type != TEXT) {
        return c->test->type == PRESENCE || (c->test->type == ADDRESS) == (c->key->source == FROM_ADDRESS);
    }
    for (size_t i = 0; i < c->values.count; i++) {
        if (strchr(c->values.items[i], '/')) {
            return false;
        }
    }
    return true;
}

/* An action may lack a key that describes the request, as long as another action of the statement has it. A key that
 * selects objects is different: an action on objects that lacked it would ignore the selection. */
const char *s3_condition_bind(struct s3_condition *c, uint64_t actions, struct http_arena *arena) {
    const bool selects_objects = c->key->source == FROM_OBJECT_TAG || (c->key->source == FROM_PREFIX && !c->if_exists);
    const uint64_t missing = actions & ~c->key->actions;
    if (!operator_suits_key(c)) {
        c->unenforceable = actions;
        return http_arena_printf(arena, "The operator %s cannot compare %s%s; use IpAddress with aws:SourceIp.",
                                 c->test->name, c->key->name, c->tag);
    }

    if (missing == actions) {
        c->unenforceable = actions;
    } else if (selects_objects) {
        c->unenforceable = missing & s3_actions_on(true);
    } else {
        c->unenforceable = 0;
    }
    for (unsigned action = S3_ACTION_NONE + 1; action < S3_ACTION_COUNT; action++) {
        if (c->unenforceable & S3_ACTION_BIT(action)) {
            return http_arena_printf(arena,
                                     "The condition key %s%s does not apply to s3:%s; give that action a statement "
                                     "without this key.",
                                     c->key->name, c->tag, s3_action_info(action)->name);
        }
    }
    return NULL;
}

static bool any_value_matches(const struct s3_condition *c, const char *actual, const char *user,
                              uint64_t *steps_left) {
    for (size_t i = 0; i < c->values.count; i++) {
        if (value_matches(c->test, c->values.items[i], actual, user, steps_left)) {
            return true;
        }
    }
    return false;
}

static bool tests_user(const struct s3_condition *c) {
    return c->key->source == FROM_USER || c->key->source == FROM_USER_ARN;
}

static bool names_grantees(const struct s3_condition *c, bool denies) {
    return tests_user(c) && c->test->type == TEXT && c->test->negated == denies;
}

bool s3_condition_names_grantees(const char *test, const char *key, bool denies) {
    struct http_arena scratch = {0};
    struct s3_condition c = {0};
    const bool is_valid = s3_condition_init(&c, &scratch, test, key, (struct s3_texts){0}, &(struct s3_refusal){0});
    http_arena_release(&scratch);
    return is_valid && names_grantees(&c, denies);
}

/* As in IAM, a missing key satisfies a negated operator and ForAllValues, but not ForAnyValue. */
bool s3_condition_holds(const struct s3_condition *c, bool denies, const struct s3_attempt *attempt,
                        uint64_t *steps_left) {
    const struct s3_key *caller = attempt->request->caller;
    const char *user = caller ? s3_key_id(caller) : NULL, *actual[TAGS_MAX];
    struct http_arena scratch = {0};
    size_t count = actual_values(&scratch, c, attempt, actual), satisfied = 0;
    if (count == 1 && names_grantees(c, denies)) {
        actual[0] = user;
    }
    for (size_t i = 0; i < count; i++) {
        if (any_value_matches(c, actual[i], user, steps_left) != c->test->negated) {
            satisfied++;
        }
    }
    http_arena_release(&scratch);

    if (c->test->type == PRESENCE) {
        return any_value_matches(c, count == 0 ? "true" : "false", NULL, steps_left);
    }
    if (count == 0 && c->if_exists) {
        return true;
    }
    bool needs_all = c->for_all || (c->test->negated && !c->for_any);
    if (needs_all) {
        return satisfied == count;
    }
    return satisfied > 0;
}

/* AWS counts ranges wider than /8, or /32 for IPv6, as public. */
static bool is_narrow(const struct http_network *range) {
    enum { V4_MAPPED_BITS = 96, V4_BITS_MIN = 8, V6_BITS_MIN = 32 };
    static const uint8_t v4_prefix[10] = {0};
    if (memcmp(range->bytes, v4_prefix, sizeof(v4_prefix)) == 0) {
        return range->bits >= V4_MAPPED_BITS + V4_BITS_MIN;
    }
    return range->bits >= V6_BITS_MIN;
}

static bool value_identifies(const struct s3_condition *c, const char *value) {
    struct http_network range;
    if (c->key->source == FROM_ADDRESS && c->test->type == ADDRESS) {
        return http_parse_network(value, &range) && is_narrow(&range);
    }
    return tests_user(c) && c->test->type == TEXT && s3_user_is_valid(value);
}

bool s3_condition_identifies(const struct s3_condition *c) {
    if (c->test->negated || c->if_exists || c->for_all) {
        return false;
    }
    for (size_t i = 0; i < c->values.count; i++) {
        if (!value_identifies(c, c->values.items[i])) {
            return false;
        }
    }
    return true;
}

bool s3_condition_needs_user(const struct s3_condition *c) {
    return c->key->source != FROM_ADDRESS && s3_condition_identifies(c);
}
