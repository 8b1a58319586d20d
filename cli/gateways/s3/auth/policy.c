/* Parses and evaluates policies. */
#include "cli/gateways/s3/auth/policy.h"

#include <stdio.h>
#include <string.h>

#include "cli/gateways/s3/auth/policy_condition.h"
#include "crypto/check.h"
#include "crypto/count_of.h"

#define ACTION_MATCH (S3_MATCH_WILDCARDS | S3_MATCH_ANY_CASE)
#define SESSION_ACTIONS (S3_ACTION_BIT(S3_CREATE_BUCKET) | S3_ACTION_BIT(S3_LIST_ALL_MY_BUCKETS))

struct policy_statement {
    bool denies;
    bool everyone, not_principal, not_resource;
    struct s3_texts users;
    uint64_t actions;
    struct s3_texts resources; /* patterns of "BUCKET" and "BUCKET/KEY" */
    struct s3_condition *conditions;
    size_t condition_count;
};

struct s3_policy {
    struct policy_statement *statements;
    size_t count;
    bool is_public, admits_anonymous;
    const char *flaw;
};

/* Actions of S3 that a policy cannot affect here, because they always fail. Common policies name them. */
static const char *const inert_actions[] = {"GetAccelerateConfiguration",
                                            "GetBucketLogging",
                                            "GetObjectTorrent",
                                            "GetObjectVersionForReplication",
                                            "GetObjectVersionTorrent",
                                            "GetReplicationConfiguration",
                                            "PutAccelerateConfiguration",
                                            "PutBucketLogging",
                                            "PutBucketRequestPayment",
                                            "PutReplicationConfiguration",
                                            "ReplicateDelete",
                                            "ReplicateObject",
                                            "ReplicateTags",
                                            "RestoreObject"};

struct policy_parser {
    struct http_arena *arena;
    const char *bucket; /* NULL for a session policy */
    bool has_variables;
    struct s3_refusal *why;
};

#define MALFORMED(parser, ...) s3_refuse((parser)->why, S3_MalformedPolicy, __VA_ARGS__)

static const char *keep(struct policy_parser *p, const char *text) {
    return http_arena_copy(p->arena, text, strlen(text));
}

/* `allowed` has a space before and after each name. */
static bool expect_members(struct policy_parser *p, json_t *object, const char *what, const char *allowed) {
    const char *name;
    json_t *value;
    if (!json_is_object(object) || json_object_size(object) == 0) {
        return MALFORMED(p, "%s must be a JSON object with members.", what);
    }
    json_object_foreach(object, name, value) {
        if (allowed && (strchr(name, ' ') || !strstr(allowed, http_arena_printf(p->arena, " %s ", name)))) {
            return MALFORMED(p, "%s has the unsupported member '%s'.", what, name);
        }
    }
    return true;
}

static const char *scalar_text(struct policy_parser *p, json_t *value) {
    if (json_is_number(value)) {
        return http_arena_printf(p->arena, "%.17g", json_number_value(value));
    }
    if (json_is_boolean(value)) {
        return json_is_true(value) ? "true" : "false";
    }
    if (!json_is_string(value)) {
        return NULL;
    }
    return keep(p, json_string_value(value));
}

/* Reads one value, or an array of them. */
static bool read_texts(struct policy_parser *p, json_t *json, const char *what, struct s3_texts *out) {
    if (json_is_array(json)) {
        out->count = json_array_size(json);
    } else {
        out->count = 1;
    }
    out->items = http_arena_alloc(p->arena, (out->count + 1) * sizeof(*out->items));
    for (size_t i = 0; i < out->count; i++) {
        json_t *item = json;
        if (json_is_array(json)) {
            item = json_array_get(json, i);
        }
        out->items[i] = scalar_text(p, item);
        if (!out->items[i]) {
            return MALFORMED(p, "%s must be a string or an array of strings.", what);
        }
        if (!s3_pattern_check(out->items[i], p->has_variables, p->why)) {
            return false;
        }
    }
    if (out->count == 0) {
        return MALFORMED(p, "%s is empty.", what);
    }
    return true;
}

/* Returns the member NAME or NotNAME, of which a statement has exactly one. */
static json_t *member_or_negation(struct policy_parser *p, json_t *statement, const char *name, bool *ret_negated) {
    json_t *plain = json_object_get(statement, name);
    json_t *negation = json_object_get(statement, http_arena_printf(p->arena, "Not%s", name));
    *ret_negated = negation != NULL;
    if (!plain == !negation) {
        (void)MALFORMED(p, "A statement must have either %s or Not%s.", name, name);
        return NULL;
    }
    return plain ? plain : negation;
}

static bool read_principals(struct policy_parser *p, json_t *object, struct policy_statement *statement) {
    if (!p->bucket) {
        if (json_object_get(object, "Principal") || json_object_get(object, "NotPrincipal")) {
            return MALFORMED(p, "A session policy cannot have a Principal.");
        }
        statement->everyone = true;
        return true;
    }
    json_t *json = member_or_negation(p, object, "Principal", &statement->not_principal), *value;
    const char *kind;
    if (!json) {
        return false;
    }
    if (statement->not_principal && !statement->denies) {
        return MALFORMED(p, "NotPrincipal needs the Effect Deny.");
    }
    statement->everyone = json_is_string(json) && strcmp(json_string_value(json), "*") == 0;
    if (statement->everyone) {
        return true;
    }
    if (!expect_members(p, json, "A Principal other than \"*\"", " AWS CanonicalUser ")) {
        return false;
    }

    /* Each of the two members may be a single string, whose array size is 0; hence the two extra items. */
    size_t most =
        json_array_size(json_object_get(json, "AWS")) + json_array_size(json_object_get(json, "CanonicalUser"));
    statement->users.items = http_arena_alloc(p->arena, (most + 2) * sizeof(*statement->users.items));
    json_object_foreach(json, kind, value) {
        struct s3_texts listed;
        if (!read_texts(p, value, "Principal", &listed)) {
            return false;
        }
        for (size_t i = 0; i < listed.count; i++) {
            const char *user = s3_principal_user(p->arena, listed.items[i]);
            if (strcmp(listed.items[i], "*") == 0) {
                statement->everyone = true;
            } else if (s3_user_is_valid(user)) {
                statement->users.items[statement->users.count++] = user;
            } else {
                return MALFORMED(p, "The principal '%s' does not name a key; write " S3_PRINCIPAL_PREFIX ":user/NAME.",
                                 listed.items[i]);
            }
        }
    }
    return true;
}

static bool action_matches(const char *pattern, const char *name) {
    char qualified[64];
    (void)snprintf(qualified, sizeof(qualified), "s3:%s", name);
    return s3_pattern_matches(pattern, qualified, NULL, ACTION_MATCH);
}

static bool read_actions(struct policy_parser *p, json_t *object, struct policy_statement *statement) {
    struct s3_texts patterns;
    bool negated;
    json_t *json = member_or_negation(p, object, "Action", &negated);
    if (!json) {
        return false;
    }
    if (!read_texts(p, json, "Action", &patterns)) {
        return false;
    }

    for (size_t i = 0; i < patterns.count; i++) {
        /* Catalogs add these for SSE-KMS, whether or not a table uses it. */
        bool known = !p->bucket && http_starts_with(patterns.items[i], "kms:");
        for (unsigned action = S3_ACTION_NONE + 1; action < S3_ACTION_COUNT; action++) {
            if (action_matches(patterns.items[i], s3_action_info(action)->name)) {
                statement->actions |= S3_ACTION_BIT(action);
                known = true;
            }
        }
        for (size_t k = 0; k < COUNT_OF(inert_actions); k++) {
            known = known || action_matches(patterns.items[i], inert_actions[k]);
        }
        if (!known) {
            return MALFORMED(p, "The action '%s' is not supported.", patterns.items[i]);
        }
    }
    if (negated) {
        statement->actions = ~statement->actions;
    }
    if (p->bucket) {
        statement->actions &= ~SESSION_ACTIONS;
    }
    return true;
}

static bool read_resources(struct policy_parser *p, json_t *object, struct policy_statement *statement) {
    json_t *json = member_or_negation(p, object, "Resource", &statement->not_resource);
    if (!json) {
        return false;
    }
    if (!read_texts(p, json, "Resource", &statement->resources)) {
        return false;
    }
    for (size_t i = 0; i < statement->resources.count; i++) {
        const char *arn = statement->resources.items[i];
        bool is_arn = strncmp(arn, S3_RESOURCE_PREFIX, strlen(S3_RESOURCE_PREFIX)) == 0;
        const char *pattern = arn;
        if (is_arn) {
            pattern += strlen(S3_RESOURCE_PREFIX);
        }
        const char *bucket = http_arena_copy(p->arena, pattern, strcspn(pattern, "/"));
        if (!is_arn && strcmp(arn, "*") != 0) {
            return MALFORMED(p, "The resource '%s' does not begin with " S3_RESOURCE_PREFIX ".", arn);
        }
        if (p->bucket && !s3_pattern_matches(bucket, p->bucket, NULL, S3_MATCH_WILDCARDS)) {
            return MALFORMED(p, "The resource '%s' is not within " S3_RESOURCE_PREFIX "%s.", arn, p->bucket);
        }
        statement->resources.items[i] = pattern;
    }
    return true;
}

static bool read_conditions(struct policy_parser *p, json_t *json, struct policy_statement *statement) {
    const char *test, *key;
    json_t *block, *value;
    size_t count = 0;
    if (json && !json_is_object(json)) {
        return MALFORMED(p, "Condition must be a JSON object.");
    }
    json_object_foreach(json, test, block) {
        count += json_object_size(block);
    }

    statement->conditions = http_arena_alloc(p->arena, (count + 1) * sizeof(*statement->conditions));
    json_object_foreach(json, test, block) {
        if (!expect_members(p, block, test, NULL)) {
            return false;
        }
        json_object_foreach(block, key, value) {
            struct s3_texts values;
            if (!read_texts(p, value, key, &values)) {
                return false;
            }
            struct s3_condition *condition = &statement->conditions[statement->condition_count++];
            if (!s3_condition_init(condition, p->arena, test, keep(p, key), values, p->why)) {
                return false;
            }
        }
    }
    return true;
}

static bool has_text(json_t *object, const char *name, const char *text) {
    const char *value = json_string_value(json_object_get(object, name));
    return value && strcmp(value, text) == 0;
}

static bool read_statement(struct policy_parser *p, json_t *json, struct policy_statement *statement) {
    if (!expect_members(p, json, "A statement",
                        " Sid Effect Principal NotPrincipal Action NotAction Resource NotResource Condition ")) {
        return false;
    }
    statement->denies = has_text(json, "Effect", "Deny");
    if (!statement->denies && !has_text(json, "Effect", "Allow")) {
        return MALFORMED(p, "The Effect of a statement must be Allow or Deny.");
    }
    if (!read_principals(p, json, statement)) {
        return false;
    }
    if (!read_actions(p, json, statement)) {
        return false;
    }
    if (!p->bucket && statement->actions == 0) {
        return true; /* It never applies, and its resources and conditions may be those of KMS. */
    }
    if (!read_resources(p, json, statement)) {
        return false;
    }
    return read_conditions(p, json_object_get(json, "Condition"), statement);
}

static bool allows_everyone(const struct policy_statement *statement, bool (*restricts)(const struct s3_condition *c)) {
    for (size_t i = 0; i < statement->condition_count; i++) {
        if (restricts(&statement->conditions[i])) {
            return false;
        }
    }
    return !statement->denies && statement->everyone;
}

static bool can_match_bucket(const struct policy_parser *p, const char *pattern) {
    if (!p->bucket) {
        return !strchr(pattern, '/');
    }
    return s3_pattern_matches(pattern, p->bucket, NULL, S3_MATCH_WILDCARDS);
}

/* The actions of the statement that can apply to one of its resources. */
static uint64_t possible_actions(const struct policy_parser *p, const struct policy_statement *statement) {
    bool on_bucket = statement->not_resource, on_objects = statement->not_resource;
    for (size_t i = 0; i < statement->resources.count; i++) {
        on_bucket = on_bucket || can_match_bucket(p, statement->resources.items[i]);
        on_objects = on_objects || strpbrk(statement->resources.items[i], "/*");
    }
    uint64_t possible = 0;
    if (on_bucket) {
        possible |= s3_actions_on(false);
    }
    if (on_objects) {
        possible |= s3_actions_on(true);
    }
    return statement->actions & possible;
}

static const char *find_flaw(const struct policy_parser *p, struct policy_statement *statement) {
    const uint64_t actions = possible_actions(p, statement);
    const char *first = NULL;
    if (actions == 0 && statement->actions != 0) {
        const char *bucket = p->bucket ? p->bucket : "BUCKET";
        return http_arena_printf(p->arena,
                                 "No action of a statement applies to its resources; the bucket is " S3_RESOURCE_PREFIX
                                 "%s, and its objects are " S3_RESOURCE_PREFIX "%s/*.",
                                 bucket, bucket);
    }
    for (size_t i = 0; i < statement->condition_count; i++) {
        const char *flaw = s3_condition_bind(&statement->conditions[i], actions, p->arena);
        if (!first) {
            first = flaw;
        }
    }
    return first;
}

static bool read_policy(struct policy_parser *p, json_t *root, struct s3_policy *policy) {
    json_t *list = json_object_get(root, "Statement");
    if (!expect_members(p, root, "The policy", " Version Id Statement ")) {
        return false;
    }
    p->has_variables = has_text(root, "Version", "2012-10-17");
    if (json_object_get(root, "Version") && !p->has_variables && !has_text(root, "Version", "2008-10-17")) {
        return MALFORMED(p, "The Version of the policy must be 2012-10-17.");
    }

    if (json_is_object(list)) {
        policy->count = 1;
    } else {
        policy->count = json_array_size(list);
    }
    policy->statements = http_arena_alloc(p->arena, (policy->count + 1) * sizeof(*policy->statements));
    for (size_t i = 0; i < policy->count; i++) {
        json_t *statement = list;
        if (!json_is_object(list)) {
            statement = json_array_get(list, i);
        }
        if (!read_statement(p, statement, &policy->statements[i])) {
            return false;
        }
        const char *flaw = find_flaw(p, &policy->statements[i]);
        /* A flawed Allow grants less, as in AWS. Users cannot edit the session policies that a catalog writes. */
        const bool is_tolerated = !p->bucket && !policy->statements[i].denies;
        if (!policy->flaw && !is_tolerated) {
            policy->flaw = flaw;
        }
        policy->is_public |= allows_everyone(&policy->statements[i], s3_condition_identifies);
        policy->admits_anonymous |= allows_everyone(&policy->statements[i], s3_condition_needs_user);
    }
    if (policy->count == 0) {
        return MALFORMED(p, "The policy has no Statement.");
    }
    return true;
}

const struct s3_policy *s3_policy_parse(struct http_arena *arena, const char *bucket, const char *json, size_t size,
                                        struct s3_refusal *why) {
    struct policy_parser p = {.arena = arena, .bucket = bucket, .why = why};
    struct s3_policy *policy = http_arena_alloc(arena, sizeof(*policy));
    json_error_t error;
    if (size > S3_POLICY_SIZE_MAX) {
        (void)MALFORMED(&p, "The policy is larger than 20 KiB.");
        return NULL;
    }
    json_t *root = json_loadb(json, size, JSON_REJECT_DUPLICATES, &error);
    if (!root) {
        (void)MALFORMED(&p, "The policy is not valid JSON: %s, in line %d.", error.text, error.line);
        return NULL;
    }
    bool valid = read_policy(&p, root, policy);
    json_decref(root);
    return valid ? policy : NULL;
}

json_t *s3_policy_load(const char *json) {
    json_t *root = json_loads(json, 0, NULL);
    json_t *statement = json_object_get(root, "Statement");
    CHECK(statement);
    if (json_is_object(statement)) {
        CHECK(json_object_set_new(root, "Statement", json_pack("[O]", statement)) == 0);
    }
    return root;
}

bool s3_policy_is_public(const struct s3_policy *policy) {
    return policy->is_public;
}

bool s3_policy_admits_anonymous(const struct s3_policy *policy) {
    return policy->admits_anonymous;
}

bool s3_policy_has_deny(const struct s3_policy *policy) {
    for (size_t i = 0; i < policy->count; i++) {
        if (policy->statements[i].denies) {
            return true;
        }
    }
    return false;
}

static bool names_all_objects(const struct policy_statement *statement, const char *bucket) {
    const size_t size = strlen(bucket);
    for (size_t i = 0; !statement->not_resource && i < statement->resources.count; i++) {
        const char *pattern = statement->resources.items[i];
        const char *rest = strncmp(pattern, bucket, size) == 0 ? pattern + size : pattern;
        if (strcmp(rest, "*") == 0 || strcmp(rest, "/*") == 0) {
            return true;
        }
    }
    return false;
}

bool s3_policy_publishes_all(const struct s3_policy *policy, const char *bucket) {
    bool allows = false;
    for (const struct policy_statement *s = policy->statements; s < policy->statements + policy->count; s++) {
        if (s->everyone == s->not_principal || !(s->actions & S3_ACTION_BIT(S3_GET_OBJECT))) {
            continue;
        }
        if (s->denies) {
            return false;
        }
        allows |= s->condition_count == 0 && names_all_objects(s, bucket);
    }
    return allows;
}

bool s3_policy_has_key_pattern(const struct s3_policy *policy, bool (*test)(const char *pattern)) {
    for (size_t i = 0; i < policy->count; i++) {
        const struct s3_texts *resources = &policy->statements[i].resources;
        for (size_t k = 0; k < resources->count; k++) {
            const char *slash = strchr(resources->items[k], '/');
            if (slash && test(slash + 1)) {
                return true;
            }
        }
    }
    return false;
}

const char *s3_policy_flaw(const struct s3_policy *policy) {
    return policy->flaw;
}

/* ---- evaluation ------------------------------------------------------------------------------------------------- */

static bool statement_applies(const struct policy_statement *statement, const struct s3_attempt *attempt,
                              const char *resource, uint64_t *steps_left) {
    const struct s3_key *caller = attempt->request->caller;
    const char *user = caller ? s3_key_id(caller) : NULL;
    const bool restricts = statement->denies && !statement->not_principal;
    bool names_user = statement->everyone, names_resource = false;
    for (size_t i = 0; user && !names_user && i < statement->users.count; i++) {
        const char *named = statement->users.items[i];
        names_user = strcmp(named, user) == 0 || (restricts && strcmp(named, caller->name) == 0);
    }
    if (!(statement->actions & S3_ACTION_BIT(attempt->action))) {
        return false;
    }
    if (names_user == statement->not_principal) {
        return false;
    }

    for (size_t i = 0; !names_resource && i < statement->resources.count; i++) {
        names_resource =
            s3_pattern_matches_within(statement->resources.items[i], resource, user, S3_MATCH_WILDCARDS, steps_left);
    }
    bool applies = names_resource != statement->not_resource;
    for (size_t i = 0; applies && i < statement->condition_count; i++) {
        const struct s3_condition *c = &statement->conditions[i];
        if (c->unenforceable & S3_ACTION_BIT(attempt->action)) {
            /* Fail closed: a condition that cannot be checked satisfies a Deny, and never an Allow. */
            applies = statement->denies;
        } else {
            applies = s3_condition_holds(c, statement->denies, attempt, steps_left);
        }
    }
    return applies;
}

enum s3_decision s3_policy_verdict_within(const struct s3_policy *policy, const struct s3_attempt *attempt,
                                          uint64_t *steps_left) {
    char resource[SHOAL_NAME_MAX + 1];
    bool on_object = s3_action_info(attempt->action)->resource == S3_RESOURCE_OBJECT && attempt->key;
    enum s3_decision verdict = S3_UNDECIDED;
    if (on_object) {
        (void)snprintf(resource, sizeof(resource), "%s/%s", attempt->bucket, attempt->key);
    } else {
        (void)snprintf(resource, sizeof(resource), "%s", attempt->bucket);
    }
    for (size_t i = 0; i < policy->count; i++) {
        if (statement_applies(&policy->statements[i], attempt, resource, steps_left)) {
            if (policy->statements[i].denies) {
                return S3_DENIED;
            }
            verdict = S3_ALLOWED;
        }
    }
    /* An unfinished match may have missed a Deny, or satisfied a negation. */
    return *steps_left > 0 ? verdict : S3_DENIED;
}

enum s3_decision s3_policy_verdict(const struct s3_policy *policy, const struct s3_attempt *attempt) {
    return s3_policy_verdict_within(policy, attempt, &(uint64_t){UINT64_MAX});
}

enum s3_certainty s3_policy_covers_anonymous_get(const struct s3_policy *policy, enum s3_decision effect,
                                                 enum s3_action action, const char *bucket, const char *key) {
    const struct s3_request anonymous = {0};
    const struct s3_attempt attempt = {.request = &anonymous, .action = action};
    char resource[SHOAL_NAME_MAX + 1];
    enum s3_certainty result = S3_IN_NO_CASE;
    uint64_t steps_left = UINT64_MAX;
    (void)snprintf(resource, sizeof(resource), "%s/%s", bucket, key);
    for (size_t i = 0; i < policy->count && result != S3_IN_ALL_CASES; i++) {
        struct policy_statement bare = policy->statements[i];
        bare.condition_count = 0;
        if (bare.denies == (effect == S3_DENIED) && statement_applies(&bare, &attempt, resource, &steps_left)) {
            result = policy->statements[i].condition_count > 0 ? S3_IN_SOME_CASES : S3_IN_ALL_CASES;
        }
    }
    return result;
}
