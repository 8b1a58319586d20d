/* An access key's rules, and its record in JSON. */
#include "cli/gateways/s3/auth/access_key.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/utf8.h"
#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"
#include "node/base/job_copy.h"

bool s3_key_names_user(const struct s3_key *key, const char *id, char out[S3_USER_MAX + 1]) {
    if (strcmp(s3_key_id(key), id) == 0) {
        memcpy(out, key->name, sizeof(key->name));
        return true;
    }
    if (strcmp(key->name, id) != 0) {
        return false;
    }
    (void)snprintf(out, S3_USER_MAX + 1, "%.*s" S3_REMOVED_SUFFIX, (int)(S3_USER_MAX - strlen(S3_REMOVED_SUFFIX)), id);
    return true;
}

bool s3_user_is_valid(const char *name) {
    size_t size = 0;
    while (isalnum((unsigned char)name[size]) || (size > 0 && name[size] != '\0' && strchr("._@-", name[size]))) {
        size++;
    }
    return size > 0 && size <= S3_USER_MAX && name[size] == '\0';
}

bool s3_access_key_is_valid(const char *text) {
    size_t size = 0;
    while (isascii(text[size]) && isgraph((unsigned char)text[size]) && text[size] != ',') {
        size++;
    }
    return size >= S3_ACCESS_KEY_MIN && size <= S3_ACCESS_KEY_MAX && text[size] == '\0';
}

bool s3_secret_key_is_valid(const char *text) {
    size_t size = 0;
    while (!iscntrl((unsigned char)text[size])) {
        size++;
    }
    return size >= S3_SECRET_KEY_MIN && size <= S3_SECRET_KEY_MAX && text[size] == '\0' && utf8_is_valid(text, size);
}

const char *s3_right_name(enum s3_right right) {
    if (right == S3_RIGHT_READ) {
        return "read";
    }
    if (right == S3_RIGHT_WRITE) {
        return "write";
    }
    return "owner";
}

/* ---- rules ------------------------------------------------------------------------------------------------------ */

static void append_rule(struct s3_key *key, const char *bucket, const char *prefix, unsigned allowed, unsigned denied) {
    const struct s3_key_rule rule = {strdup(bucket), strdup(prefix), allowed, denied};
    key->rules = reallocarray(key->rules, key->rule_count + 1, sizeof(rule));
    CHECK(key->rules && rule.bucket && rule.prefix);
    key->rules[key->rule_count++] = rule;
}

static bool covers(const char *outer_bucket, const char *outer_prefix, const char *bucket, const char *name) {
    return strcmp(outer_bucket, S3_ALL_BUCKETS) == 0 ||
           (strcmp(outer_bucket, bucket) == 0 && strncmp(name, outer_prefix, strlen(outer_prefix)) == 0);
}

static bool is_creation_of(const struct s3_key_rule *rule, const char *bucket) {
    return strcmp(rule->bucket, S3_NEW_BUCKET) == 0 && strcmp(rule->prefix, bucket) == 0;
}

static void drop_empty_rules(struct s3_key *key) {
    size_t kept = 0;
    for (size_t i = 0; i < key->rule_count; i++) {
        const struct s3_key_rule rule = key->rules[i];
        if ((rule.allowed | rule.denied) == 0) {
            free(rule.bucket);
            free(rule.prefix);
        } else {
            key->rules[kept++] = rule;
        }
    }
    key->rule_count = kept;
}

void s3_key_set_rights(struct s3_key *key, const char *bucket, const char *prefix, unsigned rights, bool allows) {
    unsigned allowed = allows ? rights : 0, denied = allows ? 0 : rights;
    size_t kept = 0;
    for (size_t i = 0; i < key->rule_count; i++) {
        struct s3_key_rule rule = key->rules[i];
        if (covers(bucket, prefix, rule.bucket, rule.prefix) || is_creation_of(&rule, bucket)) {
            rule.allowed &= ~rights;
            rule.denied &= ~rights;
        }
        bool same = strcmp(bucket, rule.bucket) == 0 && strcmp(prefix, rule.prefix) == 0;
        if (same || (rule.allowed | rule.denied) == 0) {
            allowed |= rule.allowed;
            denied |= rule.denied;
            free(rule.bucket);
            free(rule.prefix);
        } else {
            key->rules[kept++] = rule;
        }
    }
    key->rule_count = kept;
    append_rule(key, bucket, prefix, allowed, denied);
}

void s3_key_set_rule(struct s3_key *key, const char *bucket, const char *prefix, unsigned allowed, unsigned denied) {
    for (size_t i = 0; i < key->rule_count; i++) {
        struct s3_key_rule *rule = &key->rules[i];
        const bool is_same = strcmp(bucket, rule->bucket) == 0 && strcmp(prefix, rule->prefix) == 0;
        if (is_same || (prefix[0] == '\0' && is_creation_of(rule, bucket))) {
            rule->allowed = rule->denied = 0;
        }
    }
    append_rule(key, bucket, prefix, allowed, denied);
    drop_empty_rules(key);
}

bool s3_key_fill_rights(struct s3_key *key, const char *bucket, const char *prefix, unsigned rights) {
    unsigned allowed = 0, denied = 0;
    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        if (s3_key_verdict(key, bucket, prefix, right) == S3_UNDECIDED) {
            allowed |= rights & right;
        }
    }
    if (allowed == 0) {
        return false;
    }
    for (size_t i = 0; i < key->rule_count; i++) {
        const struct s3_key_rule *rule = &key->rules[i];
        if (strcmp(rule->bucket, bucket) == 0 && strcmp(rule->prefix, prefix) == 0) {
            allowed |= rule->allowed;
            denied = rule->denied;
        }
    }
    s3_key_set_rule(key, bucket, prefix, allowed, denied);
    return true;
}

bool s3_key_leave_bucket(struct s3_key *key, const char *bucket) {
    unsigned lost = 0;
    for (size_t i = 0; i < key->rule_count; i++) {
        if (strcmp(key->rules[i].bucket, bucket) == 0) {
            lost |= key->rules[i].allowed;
            key->rules[i].allowed = 0;
        }
    }
    drop_empty_rules(key);
    if ((lost & S3_RIGHT_OWNER) && key->rule_count < S3_KEY_RULES_MAX) {
        s3_key_set_rule(key, S3_NEW_BUCKET, bucket, S3_RIGHT_OWNER, 0);
    }
    return lost != 0;
}

bool s3_key_may_create_again(const struct s3_key *key, const char *bucket) {
    for (size_t i = 0; i < key->rule_count; i++) {
        if (is_creation_of(&key->rules[i], bucket)) {
            return true;
        }
    }
    return false;
}

enum s3_decision s3_key_verdict(const struct s3_key *key, const char *bucket, const char *name, enum s3_right right) {
    if (right == S3_RIGHT_READ && job_copy_is_key(bucket, name)) {
        return S3_DENIED;
    }
    const struct s3_key_rule *best = NULL;
    for (size_t i = 0; key && i < key->rule_count; i++) {
        const struct s3_key_rule *rule = &key->rules[i];
        const bool names_right = ((rule->allowed | rule->denied) & right) != 0;
        if (!names_right || !covers(rule->bucket, rule->prefix, bucket, name)) {
            continue;
        }
        /* The narrowest rule decides. */
        if (!best || covers(best->bucket, best->prefix, rule->bucket, rule->prefix)) {
            best = rule;
        }
    }
    if (!best) {
        return S3_UNDECIDED;
    }
    return best->allowed & right ? S3_ALLOWED : S3_DENIED;
}

bool s3_key_reaches(const struct s3_key *key, const char *bucket) {
    for (size_t i = 0; i < key->rule_count; i++) {
        for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
            if ((key->rules[i].allowed & right) &&
                s3_key_verdict(key, bucket, key->rules[i].prefix, right) == S3_ALLOWED) {
                return true;
            }
        }
    }
    return false;
}

/* ---- the record ------------------------------------------------------------------------------------------------- */

static bool decode_rule(json_t *json, struct s3_key *key) {
    const char *bucket, *prefix;
    int allowed, denied;
    if (json_unpack(json, "{s:s,s:s,s:i,s:i!}", "bucket", &bucket, "prefix", &prefix, "allowed", &allowed, "denied",
                    &denied) != 0) {
        return false;
    }
    if (((allowed | denied) & ~S3_RIGHTS_ALL) || (allowed & denied)) {
        return false;
    }
    append_rule(key, bucket, prefix, (unsigned)allowed, (unsigned)denied);
    return true;
}

static bool decode_key(json_t *root, struct s3_key *out) {
    json_t *rules = NULL;
    const char *name, *access_key, *secret_key, *id = "";
    json_int_t created_ms;
    int creates_buckets;
    if (json_unpack(root, "{s:s,s:s,s:s,s:I,s:b,s:o,s?s!}", "name", &name, "access_key", &access_key, "secret_key",
                    &secret_key, "created_ms", &created_ms, "create_buckets", &creates_buckets, "rules", &rules, "id",
                    &id) != 0) {
        return false;
    }
    if (!s3_user_is_valid(name) || !s3_access_key_is_valid(access_key) || !s3_secret_key_is_valid(secret_key)) {
        return false;
    }
    if (id[0] != '\0' && !s3_user_is_valid(id)) {
        return false;
    }
    if (!json_is_array(rules) || json_array_size(rules) > S3_KEY_RULES_MAX) {
        return false;
    }

    memcpy(out->name, name, strlen(name));
    memcpy(out->id, id, strlen(id));
    memcpy(out->access_key, access_key, strlen(access_key));
    memcpy(out->secret_key, secret_key, strlen(secret_key));
    out->created_ms = (uint64_t)created_ms;
    out->creates_buckets = creates_buckets;
    for (size_t i = 0; i < json_array_size(rules); i++) {
        if (!decode_rule(json_array_get(rules, i), out)) {
            return false;
        }
    }
    return true;
}

bool s3_key_decode(const char *json, size_t size, struct s3_key *out) {
    json_t *root = json_loadb(json, size, JSON_REJECT_DUPLICATES, NULL);
    *out = (struct s3_key){0};
    bool valid = decode_key(root, out);
    json_decref(root);
    return valid;
}

char *s3_key_encode(const struct s3_key *key) {
    json_t *rules = json_array();
    int rc = 0;
    for (size_t i = 0; i < key->rule_count; i++) {
        const struct s3_key_rule *r = &key->rules[i];
        rc |= json_array_append_new(rules, json_pack("{s:s,s:s,s:i,s:i}", "bucket", r->bucket, "prefix", r->prefix,
                                                     "allowed", (int)r->allowed, "denied", (int)r->denied));
    }
    json_t *root = json_pack("{s:s,s:s,s:s,s:I,s:b,s:o}", "name", key->name, "access_key", key->access_key,
                             "secret_key", key->secret_key, "created_ms", (json_int_t)key->created_ms, "create_buckets",
                             (int)key->creates_buckets, "rules", rules);
    if (key->id[0] != '\0') { /* A gateway that knows no IDs then ignores the key. */
        rc |= json_object_set_new(root, "id", json_string(key->id));
    }
    char *text = NULL;
    if (rc == 0) {
        text = json_dumps(root, JSON_COMPACT);
    }
    json_decref(root);
    return text;
}

void s3_key_release(struct s3_key *key) {
    for (size_t i = 0; i < key->rule_count; i++) {
        free(key->rules[i].bucket);
        free(key->rules[i].prefix);
    }
    free(key->rules);
    explicit_bzero(key, sizeof(*key));
}
