/* Follows s3_allows for an anonymous client, without a request. */
#include "cli/gateways/s3/auth/exposure.h"

#include "cli/gateways/s3/auth/acl.h"

static unsigned anonymous_permissions(const struct s3_bucket *bucket, const char *acl) {
    if (!acl || bucket->ownership == S3_BUCKET_OWNER_ENFORCED) {
        return S3_PERMISSION_NONE;
    }
    return s3_acl_permissions(acl, NULL, s3_bucket_obeys_public_acls(bucket));
}

static bool policy_can_allow(const struct s3_bucket *bucket) {
    return bucket->policy && !(bucket->restricts_public_policy && s3_policy_is_public(bucket->policy));
}

bool s3_bucket_is_exposed(const struct s3_bucket *bucket) {
    if (policy_can_allow(bucket) && s3_policy_admits_anonymous(bucket->policy)) {
        return true;
    }
    return anonymous_permissions(bucket, bucket->acl) != S3_PERMISSION_NONE;
}

static enum s3_certainty is_allowed(const struct s3_bucket *bucket, enum s3_action action, const char *key,
                                    const char *acl) {
    if (anonymous_permissions(bucket, acl) & S3_PERMISSION_READ) {
        return S3_IN_ALL_CASES;
    }
    if (!policy_can_allow(bucket)) {
        return S3_IN_NO_CASE;
    }
    return s3_policy_covers_anonymous_get(bucket->policy, S3_ALLOWED, action, bucket->name, key);
}

static enum s3_certainty exposure_to(const struct s3_bucket *bucket, enum s3_action action, const char *key,
                                     const char *acl) {
    const enum s3_certainty allowed = is_allowed(bucket, action, key, acl);
    if (allowed == S3_IN_NO_CASE || !bucket->policy) {
        return allowed;
    }
    const enum s3_certainty denied =
        s3_policy_covers_anonymous_get(bucket->policy, S3_DENIED, action, bucket->name, key);
    if (denied == S3_IN_NO_CASE) {
        return allowed;
    }
    return denied == S3_IN_ALL_CASES ? S3_IN_NO_CASE : S3_IN_SOME_CASES;
}

enum s3_certainty s3_object_exposure(const struct s3_bucket *bucket, const char *key, const char *acl) {
    if (s3_key_verdict(NULL, bucket->name, key, S3_RIGHT_READ) == S3_DENIED) {
        return S3_IN_NO_CASE;
    }
    const enum s3_certainty by_name = exposure_to(bucket, S3_GET_OBJECT, key, acl);
    if (by_name != S3_IN_NO_CASE) {
        return by_name;
    }
    /* A version ID is no secret: without versioning it is "null". */
    const enum s3_certainty by_version = exposure_to(bucket, S3_GET_OBJECT_VERSION, key, acl);
    return by_version == S3_IN_NO_CASE ? S3_IN_NO_CASE : S3_IN_SOME_CASES;
}
