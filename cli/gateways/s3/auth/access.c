/* The steps that load the key and the bucket of a request, and then authorize it. */
#include "cli/gateways/s3/auth/access.h"

#include <string.h>

#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/auth/token.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/buckets/cors.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/routes.h"

struct access_state {
    const char *access_key;
    s3_step *next;
    s3_step *after_recheck;
    uint64_t bucket_created_ms;
};

/* The request keeps each key that has been its caller, because its state may point into them. */
struct held_key {
    const struct s3_key *key;
};

static void drop_key(void *ctx) {
    s3_key_unref(((struct held_key *)ctx)->key);
}

static struct access_state *state_of(struct s3_request *r) {
    if (!r->access) {
        r->access = s3_alloc(r, sizeof(struct access_state));
    }
    return r->access;
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

static bool take_key(struct s3_request *r) {
    const struct s3_key *key = s3_config_key(r->config, state_of(r)->access_key);
    if (!key) {
        return false;
    }
    if (key == r->caller) {
        return true;
    }
    if (r->token && !s3_token_is_from(r->token, key)) {
        return false;
    }
    struct held_key *held = s3_alloc(r, sizeof(*held));
    s3_key_ref(key);
    s3_defer(r, drop_key, held);
    r->caller = held->key = key;
    return true;
}

static void refuse_key(struct s3_request *r) {
    if (r->token) {
        s3_failf(r, S3_InvalidAccessKeyId,
                 "The key of these temporary credentials was removed or rotated; call AssumeRole again.");
    } else if (http_starts_with(state_of(r)->access_key, S3_TEMPORARY_KEY_PREFIX)) {
        s3_failf(r, S3_InvalidAccessKeyId,
                 "The access key does not exist; if it is temporary, send its whole session token with it.");
    } else {
        s3_fail(r, S3_InvalidAccessKeyId);
    }
}

bool s3_renew_caller(struct s3_request *r) {
    if (take_key(r)) {
        return true;
    }
    refuse_key(r);
    return false;
}

static void keys_refreshed(struct s3_request *r) {
    if (s3_renew_caller(r)) {
        state_of(r)->next(r);
    }
}

static void load_caller(struct s3_request *r, s3_step *next) {
    state_of(r)->next = next;
    if (s3_config_is_latest(r->config) && take_key(r)) {
        next(r);
    } else {
        s3_refresh_config(r, keys_refreshed);
    }
}

void s3_load_key(struct s3_request *r, const char *access_key, const char *token, s3_step *next) {
    if (!s3_access_key_is_valid(access_key)) {
        s3_fail(r, S3_InvalidAccessKeyId);
        return;
    }
    const struct s3_token *parsed = NULL;
    if (token) {
        parsed = s3_token_parse(&r->arena, token);
    }
    if (parsed && strcmp(parsed->access_key, access_key) == 0) {
        r->token = parsed;
        access_key = parsed->issuer_access_key;
    }
    state_of(r)->access_key = http_arena_copy(&r->arena, access_key, strlen(access_key));
    load_caller(r, next);
}

const char *s3_signing_secret(struct s3_request *r) {
    if (r->token) {
        return s3_token_secret_key(&r->arena, r->token, r->caller);
    }
    return r->caller->secret_key;
}

/* ---- authorization ---------------------------------------------------------------------------------------------- */

static bool allows(const struct s3_request *r, enum s3_action action) {
    if (strcmp(r->route->selector, "minioMode") == 0) {
        return s3_allows_as_owner(r, action); /* A key could otherwise rewrite the policy that restricts it. */
    }
    bool lists = s3_action_info(action)->resource == S3_RESOURCE_LISTING;
    if (lists) {
        return s3_allows(r, r->settings, action, s3_query(r, "prefix"), NULL);
    }
    return s3_allows(r, r->settings, action, r->key, NULL);
}

static void check_access(struct s3_request *r) {
    const char *expected_owner = s3_header(r, "x-amz-expected-bucket-owner");
    if (!r->settings && r->name && http_starts_with(r->name, "minio/")) {
        s3_failf(r, S3_NotImplemented, S3_NO_MINIO_ADMIN " No bucket is named minio.");
    } else if (!r->settings && r->bucket && r->route->operation != S3_OP_CreateBucket) {
        s3_fail(r, S3_NoSuchBucket);
    } else if (r->settings && expected_owner &&
               strcmp(expected_owner, s3_user_name(r, r->settings->record.owner)) != 0) {
        s3_failf(r, S3_AccessDenied, "The bucket does not have the expected owner.");
    } else if (r->route->action != S3_ACTION_NONE && !allows(r, r->route->action)) {
        s3_failf(r, S3_AccessDenied, "Access Denied: %s may not perform s3:%s here%s.",
                 r->caller ? r->caller->name : "an anonymous request", s3_action_info(r->route->action)->name,
                 r->session_policy ? " with this session policy" : "");
    } else {
        state_of(r)->next(r);
    }
}

static void decide(struct s3_request *r) {
    if (r->settings && r->key && r->key[0] == '/') {
        r->key = s3_bucket_stored_key(r->settings, r->key);
        r->name = s3_printf(r, "%s/%s", r->bucket, r->key);
    }
    if (strcmp(r->method, "OPTIONS") == 0) {
        state_of(r)->next(r); /* A preflight request needs no right, and its bucket need not exist. */
        return;
    }
    if (r->bucket) {
        (void)s3_cors_add_headers(r, r->settings);
    }
    check_access(r);
}

static void rights_refreshed(struct s3_request *r) {
    if (!s3_renew_caller(r)) {
        return;
    }
    if (r->settings) {
        s3_load_bucket(r, r->bucket, &r->settings, decide);
    } else {
        decide(r);
    }
}

/* For a handler that authorizes the request itself, the method indicates the right that it will need. */
static bool seems_allowed(const struct s3_request *r) {
    if (!r->settings) {
        return false;
    }
    if (r->route->action != S3_ACTION_NONE) {
        return allows(r, r->route->action);
    }
    if (!r->key) {
        return allows(r, S3_HEAD_BUCKET);
    }
    bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
    return allows(r, reads ? S3_GET_OBJECT : S3_PUT_OBJECT);
}

/* A right that was granted a moment ago may not have reached this gateway, so a key is refused only after a refresh. */
static void bucket_loaded(struct s3_request *r) {
    if (r->caller && r->bucket && !r->settings) {
        rights_refreshed(r); /* the search for the bucket has refreshed the cache */
    } else if (r->caller && !seems_allowed(r)) {
        s3_refresh_config(r, rights_refreshed);
    } else {
        decide(r);
    }
}

void s3_authorize(struct s3_request *r, s3_step *next) {
    state_of(r)->next = next;
    if (r->bucket) {
        s3_load_bucket(r, r->bucket, &r->settings, bucket_loaded);
    } else {
        bucket_loaded(r);
    }
}

static void bucket_reloaded(struct s3_request *r) {
    struct access_state *a = state_of(r);
    if (r->settings && r->settings->record.created_ms != a->bucket_created_ms) {
        s3_failf(r, S3_NoSuchBucket, "The bucket was deleted during the request.");
    } else {
        a->next = a->after_recheck;
        check_access(r);
    }
}

static void key_reloaded(struct s3_request *r) {
    if (r->settings) {
        state_of(r)->bucket_created_ms = r->settings->record.created_ms;
        s3_load_bucket(r, r->bucket, &r->settings, bucket_reloaded);
    } else {
        state_of(r)->after_recheck(r);
    }
}

void s3_authorize_again(struct s3_request *r, s3_step *next) {
    state_of(r)->after_recheck = next;
    if (r->caller) {
        load_caller(r, key_reloaded);
    } else {
        key_reloaded(r);
    }
}
