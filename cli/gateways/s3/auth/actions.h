/* The actions of access keys, ACLs and bucket policies. */
#ifndef SHOAL_S3_ACTIONS_H
#define SHOAL_S3_ACTIONS_H

#include <stdbool.h>
#include <stdint.h>

/* X(constant, name in a policy, resource, right of a key, ACL that can grant it, permission in that ACL)
 *
 * A LISTING is an action on the bucket whose prefix a key's rules must cover. ANY means any right on any part of the
 * bucket: clients send these requests before they do anything else. */
/* clang-format off */
#define S3_ACTIONS(X) \
    X(GET_OBJECT, "GetObject", OBJECT, READ, OBJECT, READ) \
    X(GET_OBJECT_VERSION, "GetObjectVersion", OBJECT, READ, OBJECT, READ) \
    X(GET_OBJECT_ATTRIBUTES, "GetObjectAttributes", OBJECT, READ, OBJECT, READ) \
    X(GET_OBJECT_VERSION_ATTRIBUTES, "GetObjectVersionAttributes", OBJECT, READ, OBJECT, READ) \
    X(PUT_OBJECT, "PutObject", OBJECT, WRITE, BUCKET, WRITE) \
    X(DELETE_OBJECT, "DeleteObject", OBJECT, WRITE, BUCKET, WRITE) \
    X(DELETE_OBJECT_VERSION, "DeleteObjectVersion", OBJECT, WRITE, BUCKET, NONE) \
    X(ABORT_MULTIPART_UPLOAD, "AbortMultipartUpload", OBJECT, WRITE, BUCKET, WRITE) \
    X(LIST_MULTIPART_UPLOAD_PARTS, "ListMultipartUploadParts", OBJECT, WRITE, BUCKET, WRITE) \
    X(GET_OBJECT_ACL, "GetObjectAcl", OBJECT, READ, OBJECT, READ_ACP) \
    X(GET_OBJECT_VERSION_ACL, "GetObjectVersionAcl", OBJECT, READ, OBJECT, READ_ACP) \
    X(PUT_OBJECT_ACL, "PutObjectAcl", OBJECT, WRITE, OBJECT, WRITE_ACP) \
    X(PUT_OBJECT_VERSION_ACL, "PutObjectVersionAcl", OBJECT, WRITE, OBJECT, WRITE_ACP) \
    X(GET_OBJECT_TAGGING, "GetObjectTagging", OBJECT, READ, OBJECT, NONE) \
    X(GET_OBJECT_VERSION_TAGGING, "GetObjectVersionTagging", OBJECT, READ, OBJECT, NONE) \
    X(PUT_OBJECT_TAGGING, "PutObjectTagging", OBJECT, WRITE, OBJECT, NONE) \
    X(PUT_OBJECT_VERSION_TAGGING, "PutObjectVersionTagging", OBJECT, WRITE, OBJECT, NONE) \
    X(DELETE_OBJECT_TAGGING, "DeleteObjectTagging", OBJECT, WRITE, OBJECT, NONE) \
    X(DELETE_OBJECT_VERSION_TAGGING, "DeleteObjectVersionTagging", OBJECT, WRITE, OBJECT, NONE) \
    X(GET_OBJECT_RETENTION, "GetObjectRetention", OBJECT, READ, BUCKET, NONE) \
    X(PUT_OBJECT_RETENTION, "PutObjectRetention", OBJECT, WRITE, BUCKET, NONE) \
    X(GET_OBJECT_LEGAL_HOLD, "GetObjectLegalHold", OBJECT, READ, BUCKET, NONE) \
    X(PUT_OBJECT_LEGAL_HOLD, "PutObjectLegalHold", OBJECT, OWNER, BUCKET, NONE) \
    X(BYPASS_GOVERNANCE_RETENTION, "BypassGovernanceRetention", OBJECT, OWNER, BUCKET, NONE) \
    X(LIST_BUCKET, "ListBucket", LISTING, READ, BUCKET, READ) \
    X(LIST_BUCKET_VERSIONS, "ListBucketVersions", LISTING, READ, BUCKET, READ) \
    X(LIST_BUCKET_MULTIPART_UPLOADS, "ListBucketMultipartUploads", LISTING, READ, BUCKET, READ) \
    X(HEAD_BUCKET, "ListBucket", BUCKET, ANY, BUCKET, READ) \
    X(GET_BUCKET_LOCATION, "GetBucketLocation", BUCKET, ANY, BUCKET, NONE) \
    X(GET_BUCKET_VERSIONING, "GetBucketVersioning", BUCKET, ANY, BUCKET, NONE) \
    X(GET_BUCKET_OBJECT_LOCK, "GetBucketObjectLockConfiguration", BUCKET, ANY, BUCKET, NONE) \
    X(GET_BUCKET_REQUEST_PAYMENT, "GetBucketRequestPayment", BUCKET, ANY, BUCKET, NONE) \
    X(GET_ENCRYPTION, "GetEncryptionConfiguration", BUCKET, ANY, BUCKET, NONE) \
    X(PUT_ENCRYPTION, "PutEncryptionConfiguration", BUCKET, OWNER, BUCKET, NONE) \
    X(DELETE_BUCKET, "DeleteBucket", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_VERSIONING, "PutBucketVersioning", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_OBJECT_LOCK, "PutBucketObjectLockConfiguration", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_BUCKET_ACL, "GetBucketAcl", BUCKET, OWNER, BUCKET, READ_ACP) \
    X(PUT_BUCKET_ACL, "PutBucketAcl", BUCKET, OWNER, BUCKET, WRITE_ACP) \
    X(GET_BUCKET_POLICY, "GetBucketPolicy", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_POLICY, "PutBucketPolicy", BUCKET, OWNER, BUCKET, NONE) \
    X(DELETE_BUCKET_POLICY, "DeleteBucketPolicy", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_BUCKET_POLICY_STATUS, "GetBucketPolicyStatus", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_BUCKET_CORS, "GetBucketCORS", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_CORS, "PutBucketCORS", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_BUCKET_WEBSITE, "GetBucketWebsite", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_WEBSITE, "PutBucketWebsite", BUCKET, OWNER, BUCKET, NONE) \
    X(DELETE_BUCKET_WEBSITE, "DeleteBucketWebsite", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_LIFECYCLE, "GetLifecycleConfiguration", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_LIFECYCLE, "PutLifecycleConfiguration", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_BUCKET_NOTIFICATION, "GetBucketNotification", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_NOTIFICATION, "PutBucketNotification", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_BUCKET_TAGGING, "GetBucketTagging", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_BUCKET_TAGGING, "PutBucketTagging", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_PUBLIC_ACCESS_BLOCK, "GetBucketPublicAccessBlock", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_PUBLIC_ACCESS_BLOCK, "PutBucketPublicAccessBlock", BUCKET, OWNER, BUCKET, NONE) \
    X(GET_OWNERSHIP_CONTROLS, "GetBucketOwnershipControls", BUCKET, OWNER, BUCKET, NONE) \
    X(PUT_OWNERSHIP_CONTROLS, "PutBucketOwnershipControls", BUCKET, OWNER, BUCKET, NONE)
/* clang-format on */

enum s3_action {
    S3_ACTION_NONE, /* the handler authorizes the request */
#define S3_ACTION_CONSTANT(constant, name, resource, right, acl, permission) S3_##constant,
    S3_ACTIONS(S3_ACTION_CONSTANT)
#undef S3_ACTION_CONSTANT
    /* These two concern no existing bucket, so only a session policy affects them. */
    S3_CREATE_BUCKET,
    S3_LIST_ALL_MY_BUCKETS,
    S3_ACTION_COUNT
};

/* A set of actions is a uint64_t. */
#define S3_ACTION_BIT(action) (UINT64_C(1) << (action))
_Static_assert(S3_ACTION_COUNT <= 64, "a set of actions has 64 bits");

enum s3_resource { S3_RESOURCE_BUCKET, S3_RESOURCE_LISTING, S3_RESOURCE_OBJECT };

struct s3_action_info {
    const char *name;
    enum s3_resource resource;
    unsigned right; /* enum s3_right */
    enum s3_resource acl;
    unsigned permission; /* enum s3_permission */
};
const struct s3_action_info *s3_action_info(enum s3_action action);
/* The set of the actions on objects, or of the others. */
uint64_t s3_actions_on(bool objects);

#endif
