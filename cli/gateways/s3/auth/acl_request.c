/* Checks the ACL of a request against the settings of its bucket. */
#include "cli/gateways/s3/auth/acl_request.h"

#include <string.h>

#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/auth/grantees.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/buckets/lookup.h"

static bool use_ids(struct s3_request *r, char acl[S3_ACL_TEXT_MAX]) {
    const char *stored = s3_acl_map_grantees(&r->arena, acl, s3_config_user_id, r->config);
    if (strlen(stored) >= S3_ACL_TEXT_MAX) {
        s3_failf(r, S3_MalformedACLError, "The ACL has too many grants; use a bucket policy.");
        return false;
    }
    memmove(acl, stored, strlen(stored) + 1);
    return true;
}

bool s3_acl_accept(struct s3_request *r, const struct s3_bucket *bucket, char acl[S3_ACL_TEXT_MAX]) {
    struct s3_grant grant;
    if (acl[0] != '\0' && bucket->ownership == S3_BUCKET_OWNER_ENFORCED) {
        s3_fail(r, S3_AccessControlListNotSupported);
        return false;
    }
    if (acl[0] != '\0' && bucket->key_policy) {
        s3_failf(r, S3_NotImplemented, "A bucket in MinIO mode has no ACLs; use its policy.");
        return false;
    }
    if (bucket->blocks_public_acls && s3_acl_is_public(acl)) {
        s3_failf(r, S3_AccessDenied, "The public access block of the bucket does not allow public ACLs.");
        return false;
    }
    if (!use_ids(r, acl)) {
        return false;
    }
    for (const char *at = acl; s3_acl_next(&at, &grant);) {
        if (grant.grantee[0] != '*' && strcmp(grant.grantee, bucket->record.owner) != 0 &&
            !s3_config_has_user(r->config, grant.grantee)) {
            s3_failf(r, S3_InvalidArgument, "There is no key named '%s'; see 'shoal key ls'.",
                     s3_user_name(r, grant.grantee));
            return false;
        }
    }
    return true;
}

bool s3_acl_from_request(struct s3_request *r, char out[S3_ACL_TEXT_MAX]) {
    const struct s3_acl_owners owners = {s3_user_name(r, s3_new_object_owner(r)),
                                         s3_user_name(r, r->settings->record.owner)};
    struct s3_refusal why;
    if (r->settings->key_policy) {
        out[0] = '\0'; /* MinIO ignores the ACL of a put. */
        return true;
    }
    if (!s3_acl_from_headers(r->headers, r->header_count, owners, out, &why)) {
        s3_fail_as(r, &why);
        return false;
    }
    return s3_acl_accept(r, r->settings, out);
}
