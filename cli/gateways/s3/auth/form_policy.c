/* Checks the fields of a POST form against its signed policy. */
#include "cli/gateways/s3/auth/form_policy.h"

#include <jansson.h>
#include <string.h>
#include <strings.h>

#include "crypto/minmax.h"

struct policy_walk {
    struct s3_form_check *check;
    bool *covered; /* for each field */
    bool bucket_covered;
    const char *failed; /* the field of the first condition that does not hold */
};

static struct s3_verdict reject_policy(const char *message) {
    return S3_REJECT(InvalidPolicyDocument, message);
}

/* Each type in a list must have the prefix, because a browser uses the last one. */
static bool all_start_with(const char *list, const char *prefix) {
    for (const char *at = list; http_starts_with(at, prefix); at += strspn(at, ", ")) {
        at = strchr(at, ',');
        if (!at) {
            return true;
        }
    }
    return false;
}

/* A missing field counts as empty. */
static struct s3_verdict compare(struct policy_walk *walk, const char *name, const char *wanted, bool prefix) {
    const struct s3_form_check *check = walk->check;
    const char *value = "";
    if (!wanted) {
        return reject_policy("The value in a condition must be a string.");
    }
    for (size_t i = 0; i < check->field_count; i++) {
        if (strcasecmp(check->fields[i].name, name) == 0) {
            walk->covered[i] = true;
            value = check->fields[i].value;
        }
    }
    if (strcasecmp(name, "bucket") == 0) {
        walk->bucket_covered = true;
        value = check->bucket;
    }

    bool holds;
    if (!prefix) {
        holds = strcmp(value, wanted) == 0;
    } else if (strcasecmp(name, "content-type") == 0) {
        holds = all_start_with(value, wanted);
    } else {
        holds = http_starts_with(value, wanted);
    }
    if (!holds && !walk->failed) {
        walk->failed = http_arena_copy(check->arena, name, strlen(name));
    }
    return S3_ACCEPT;
}

static bool read_size(const json_t *value, uint64_t *ret_size) {
    if (json_is_string(value)) {
        return http_parse_number(json_string_value(value), ret_size);
    }
    *ret_size = (uint64_t)json_integer_value(value);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

static struct s3_verdict check_array(struct policy_walk *walk, const json_t *condition) {
    const char *verb = json_string_value(json_array_get(condition, 0));
    const json_t *first = json_array_get(condition, 1), *second = json_array_get(condition, 2);
    const char *name = json_string_value(first);
    uint64_t least, most;
    if (!verb || json_array_size(condition) != 3) {
        return reject_policy(
            "A condition must be an object with a field, or an array of an operator and two arguments.");
    }
    if (strcasecmp(verb, "content-length-range") == 0) {
        if (!read_size(first, &least) || !read_size(second, &most)) {
            return reject_policy("content-length-range needs two sizes.");
        }
        walk->check->size_min = MAX(least, walk->check->size_min);
        walk->check->size_max = MIN(most, walk->check->size_max);
        return S3_ACCEPT;
    }

    bool prefix = strcasecmp(verb, "starts-with") == 0;
    if ((!prefix && strcasecmp(verb, "eq") != 0) || !name || name[0] != '$') {
        return reject_policy("A condition must be eq or starts-with on a $field, or content-length-range.");
    }
    return compare(walk, name + 1, json_string_value(second), prefix);
}

static struct s3_verdict check_condition(struct policy_walk *walk, json_t *condition) {
    const char *name;
    json_t *value;
    if (json_object_size(condition) == 0) {
        return check_array(walk, condition);
    }
    json_object_foreach(condition, name, value) {
        S3_TRY(compare(walk, name, json_string_value(value), false));
    }
    return S3_ACCEPT;
}

static bool is_v4_field(const char *name) {
    return strcmp(name, "x-amz-algorithm") == 0 || strcmp(name, "x-amz-credential") == 0 ||
           strcmp(name, "x-amz-date") == 0;
}

static bool needs_condition(const struct s3_form_check *check, const char *name) {
    if (check->has_v2_signature && is_v4_field(name)) {
        return false;
    }
    return strcmp(name, "policy") != 0 && strcmp(name, "x-amz-signature") != 0 && strcmp(name, "signature") != 0 &&
           strcmp(name, "awsaccesskeyid") != 0 && !http_starts_with(name, "x-ignore-");
}

static struct s3_verdict check_document(struct s3_form_check *check, const json_t *document) {
    struct policy_walk walk = {.check = check,
                               .covered = http_arena_alloc(check->arena, check->field_count * sizeof(bool))};
    const char *expiration = json_string_value(json_object_get(document, "expiration"));
    const json_t *conditions = json_object_get(document, "conditions");
    uint64_t expires_ms;
    if (!expiration || !http_parse_iso_date(expiration, &expires_ms) || !json_is_array(conditions) ||
        json_object_size(document) != 2) {
        return reject_policy("The policy must be the base64 of a JSON object with only 'expiration', such as "
                             "2030-01-01T12:00:00Z, and the array 'conditions'.");
    }

    for (size_t i = 0; i < json_array_size(conditions); i++) {
        S3_TRY(check_condition(&walk, json_array_get(conditions, i)));
    }
    if (check->time_ms >= expires_ms) {
        return S3_REJECT(AccessDenied, "The policy of the form has expired.");
    }
    if (walk.failed) {
        return S3_REJECT(AccessDenied,
                         http_arena_printf(check->arena, "The field %s does not satisfy the policy.", walk.failed));
    }

    const char *extra = walk.bucket_covered ? NULL : "bucket";
    for (size_t i = 0; i < check->field_count && !extra; i++) {
        if (!walk.covered[i] && needs_condition(check, check->fields[i].name)) {
            extra = check->fields[i].name;
        }
    }
    if (extra) {
        return S3_REJECT(AccessDenied, http_arena_printf(check->arena, "The policy has no condition for %s.", extra));
    }
    return S3_ACCEPT;
}

struct s3_verdict s3_check_form_policy(struct s3_form_check *check, const char *policy) {
    size_t size = strlen(policy);
    uint8_t *text = http_arena_alloc(check->arena, size);
    json_t *document = NULL;
    if (http_parse_base64(policy, size, text, &size)) {
        document = json_loadb((const char *)text, size, JSON_REJECT_DUPLICATES, NULL);
    }
    struct s3_verdict verdict = check_document(check, document);
    json_decref(document);
    return verdict;
}
