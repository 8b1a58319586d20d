/* Combines the rights of a key, the bucket policy and the ACLs into one decision. */
#include "cli/gateways/s3/auth/authorize.h"

#include <string.h>

#include "cli/gateways/s3/auth/session_policy.h"

static bool is_caller(const struct s3_request *r, const char *user) {
    return r->caller && strcmp(s3_key_id(r->caller), user) == 0;
}

/* Owning the bucket gives every right that is not denied. */
static enum s3_decision key_verdict(const struct s3_request *r, const struct s3_bucket *bucket, const char *key,
                                    enum s3_right right) {
    enum s3_decision verdict = S3_UNDECIDED;
    if (right != S3_RIGHT_ANY) {
        verdict = s3_key_verdict(r->caller, bucket->name, key ? key : "", right);
    } else if (r->caller && s3_key_reaches(r->caller, bucket->name)) {
        verdict = S3_ALLOWED;
    }
    if (verdict == S3_UNDECIDED && is_caller(r, bucket->record.owner)) {
        return S3_ALLOWED;
    }
    return verdict;
}

static bool acl_allows(const struct s3_request *r, const struct s3_bucket *bucket, const struct s3_action_info *action,
                       const struct s3_object_facts *object) {
    const char *acl = bucket->acl;
    if (bucket->ownership == S3_BUCKET_OWNER_ENFORCED || bucket->key_policy) {
        return false;
    }
    if (action->acl == S3_RESOURCE_OBJECT) {
        if (object && object->owner && is_caller(r, object->owner)) {
            return true;
        }
        acl = object && object->acl ? object->acl : "";
    }
    const char *user = r->caller ? s3_key_id(r->caller) : NULL;
    return s3_acl_permissions(acl, user, s3_bucket_obeys_public_acls(bucket)) & action->permission;
}

static bool caller_may(const struct s3_request *r, const struct s3_bucket *bucket, enum s3_action action,
                       const char *key, const struct s3_object_facts *object) {
    const struct s3_action_info *info = s3_action_info(action);
    const struct s3_attempt attempt = {r, action, bucket->name, key, object};
    enum s3_decision by_key = key_verdict(r, bucket, key, info->right);
    if (by_key == S3_ALLOWED && (action == S3_PUT_OBJECT_ACL || action == S3_PUT_OBJECT_VERSION_ACL)) {
        by_key = key_verdict(r, bucket, key, S3_RIGHT_READ); /* a key could otherwise grant itself that right */
    }
    bool on_policy =
        action == S3_GET_BUCKET_POLICY || action == S3_PUT_BUCKET_POLICY || action == S3_DELETE_BUCKET_POLICY;
    if (by_key == S3_DENIED) {
        return false;
    }
    if (by_key == S3_ALLOWED && on_policy) {
        return true;
    }
    if (bucket->unreadable) {
        return by_key == S3_ALLOWED && info->resource == S3_RESOURCE_BUCKET;
    }

    enum s3_decision by_policy = S3_UNDECIDED;
    const struct s3_policy *policy = r->caller && bucket->key_policy ? bucket->key_policy : bucket->policy;
    if (policy) {
        by_policy = s3_policy_verdict(policy, &attempt);
    }
    if (by_policy == S3_DENIED) {
        return false;
    }
    if (by_key == S3_ALLOWED) {
        return true;
    }
    if (by_policy == S3_ALLOWED && !(bucket->restricts_public_policy && s3_policy_is_public(policy))) {
        return true;
    }
    return acl_allows(r, bucket, info, object);
}

bool s3_allows(const struct s3_request *r, const struct s3_bucket *bucket, enum s3_action action, const char *key,
               const struct s3_object_facts *object) {
    return caller_may(r, bucket, action, key, object) &&
           s3_session_allows(&(struct s3_attempt){r, action, bucket->name, key, object});
}

/* The bucket's owner can read every object anyway, so these canned ACLs give nobody a new right. */
static bool grants_only_to_owner(const struct s3_request *r) {
    const char *canned = s3_header(r, "x-amz-acl");
    return canned && http_starts_with(canned, "bucket-owner-");
}

bool s3_put_may_also(const struct s3_request *r, enum s3_action action, const struct s3_object_facts *object) {
    const struct s3_bucket *bucket = r->settings;
    const struct s3_attempt attempt = {r, action, bucket->name, r->key, object};
    if (!s3_session_allows(&attempt)) {
        return false;
    }
    if (bucket->key_policy) {
        return true; /* MinIO requires only s3:PutObject. */
    }
    if (key_verdict(r, bucket, r->key, S3_RIGHT_WRITE) == S3_ALLOWED ||
        acl_allows(r, bucket, s3_action_info(S3_PUT_OBJECT), NULL) ||
        (action == S3_PUT_OBJECT_ACL && grants_only_to_owner(r))) {
        return !bucket->policy || s3_policy_verdict(bucket->policy, &attempt) != S3_DENIED;
    }
    return caller_may(r, bucket, action, r->key, object);
}

bool s3_may_know_missing(const struct s3_request *r, const struct s3_bucket *bucket, const char *key) {
    if (bucket->key_policy && s3_allows(r, bucket, S3_GET_OBJECT, key, NULL)) {
        return true;
    }
    return s3_allows(r, bucket, S3_LIST_BUCKET, key, NULL);
}

bool s3_allows_as_owner(const struct s3_request *r, enum s3_action action) {
    return key_verdict(r, r->settings, NULL, S3_RIGHT_OWNER) == S3_ALLOWED &&
           s3_session_allows(&(struct s3_attempt){.request = r, .action = action, .bucket = r->settings->name});
}

bool s3_is_hidden(const struct s3_request *r, const char *key) {
    return key_verdict(r, r->settings, key, S3_RIGHT_READ) == S3_DENIED;
}

const char *s3_new_object_owner(const struct s3_request *r) {
    const struct s3_bucket *bucket = r->settings;
    const char *canned = s3_header(r, "x-amz-acl");
    bool given =
        bucket->key_policy || bucket->ownership == S3_BUCKET_OWNER_ENFORCED ||
        (bucket->ownership == S3_BUCKET_OWNER_PREFERRED && canned && strcmp(canned, "bucket-owner-full-control") == 0);
    if (!r->caller || given || key_verdict(r, bucket, r->key, S3_RIGHT_WRITE) == S3_ALLOWED) {
        return bucket->record.owner;
    }
    return s3_key_id(r->caller);
}

const char *s3_object_owner(const struct s3_bucket *bucket, const char *stored) {
    if (stored && stored[0] && bucket->ownership != S3_BUCKET_OWNER_ENFORCED) {
        return stored;
    }
    return bucket->record.owner;
}
