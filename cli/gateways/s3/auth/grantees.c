/* Walks the grantees of ACLs and policies; see grantees.h. */
#include "cli/gateways/s3/auth/grantees.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/auth/policy.h"
#include "cli/gateways/s3/auth/policy_condition.h"
#include "crypto/check.h"

const char *s3_acl_map_grantees(struct http_arena *arena, const char *acl, s3_user_map *map, void *ctx) {
    struct s3_grant grant;
    size_t count = 0;
    bool differs = false;
    for (const char *at = acl; s3_acl_next(&at, &grant);) {
        count++;
    }
    char *mapped = http_arena_alloc(arena, count * (S3_USER_MAX + sizeof(" =f")) + 1), *end = mapped;
    for (const char *at = acl; s3_acl_next(&at, &grant);) {
        const char *user = grant.grantee[0] == '*' ? grant.grantee : map(ctx, arena, grant.grantee);
        differs |= strcmp(user, grant.grantee) != 0;
        end += snprintf(end, S3_USER_MAX + sizeof(" =f"), "%s%.*s=%x", end > mapped ? " " : "", S3_USER_MAX, user,
                        grant.permission);
    }
    return differs ? mapped : acl;
}

struct grantee_walk {
    struct http_arena *arena;
    s3_user_map *map;
    void *ctx;
    bool differs;
};

/* Returns NULL if the value stays. A name may be written as a number. */
static json_t *map_value(struct grantee_walk *w, const json_t *value) {
    const char *text = json_string_value(value);
    if (json_is_integer(value)) {
        text = http_arena_printf(w->arena, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    }
    if (!text) {
        return NULL;
    }
    const char *user = s3_principal_user(w->arena, text);
    if (!s3_user_is_valid(user)) {
        return NULL;
    }
    const char *mapped = w->map(w->ctx, w->arena, user);
    if (strcmp(mapped, user) == 0) {
        return NULL;
    }
    w->differs = true;
    if (user == text) {
        return json_string(mapped);
    }
    if (strstr(text, ":user/")) {
        return json_sprintf("%.*s%s", (int)(strlen(text) - strlen(user)), text, mapped);
    }
    return json_sprintf(S3_PRINCIPAL_PREFIX "%s:root", mapped);
}

/* The member is one value, or an array of them. */
static void map_member(struct grantee_walk *w, json_t *object, const char *name) {
    json_t *member = json_object_get(object, name), *value;
    json_t *mapped = map_value(w, member);
    size_t i;
    if (mapped) {
        CHECK(json_object_set_new(object, name, mapped) == 0);
        return;
    }
    json_array_foreach(member, i, value) {
        mapped = map_value(w, value);
        if (mapped) {
            CHECK(json_array_set_new(member, i, mapped) == 0);
        }
    }
}

static void map_statement(struct grantee_walk *w, json_t *statement) {
    const bool denies = strcmp(json_string_value(json_object_get(statement, "Effect")), "Deny") == 0;
    json_t *principal = json_object_get(statement, denies ? "NotPrincipal" : "Principal");
    json_t *conditions = json_object_get(statement, "Condition"), *keys, *values;
    const char *test, *key;
    map_member(w, principal, "AWS");
    map_member(w, principal, "CanonicalUser");
    json_object_foreach(conditions, test, keys) {
        json_object_foreach(keys, key, values) {
            if (s3_condition_names_grantees(test, key, denies)) {
                map_member(w, keys, key);
            }
        }
    }
}

const char *s3_policy_map_grantees(struct http_arena *arena, const char *policy, s3_user_map *map, void *ctx) {
    struct grantee_walk walk = {.arena = arena, .map = map, .ctx = ctx};
    json_t *root = s3_policy_load(policy), *statement;
    size_t i;
    json_array_foreach(json_object_get(root, "Statement"), i, statement) {
        map_statement(&walk, statement);
    }
    if (walk.differs) {
        char *text = json_dumps(root, JSON_COMPACT);
        CHECK(text);
        policy = http_arena_printf(arena, "%s", text);
        free(text);
    }
    json_decref(root);
    return policy;
}
