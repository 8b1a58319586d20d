/* The operations of the gateway. A request that matches no row gets NotImplemented. */
#ifndef SHOAL_S3_ROUTES_H
#define SHOAL_S3_ROUTES_H

#include "cli/gateways/s3/auth/actions.h"
#include "cli/gateways/s3/request.h"

enum s3_scope { S3_ON_SERVICE, S3_ON_BUCKET, S3_ON_OBJECT, S3_ON_WEBSITE, S3_ON_STS };
enum s3_body_kind {
    S3_BODY_NONE,     /* a body is ignored */
    S3_BODY_DOCUMENT, /* at most 2 MiB; it is verified and in r->body when the handler starts */
    S3_BODY_PARTS,    /* the same, but the x-amz-checksum- headers describe the object and not the body */
    S3_BODY_STREAM,   /* the handler uses body.h */
    S3_BODY_FORM      /* the same for the file of a POST form; the policy is verified, and r->key is set */
};

/* X(operation, method, scope, selector, action, body, handler)
 *
 * The selector is a subresource in the query, or "" for a request without one. It may be followed by "+copy", which
 * requires x-amz-copy-source. "list-type" counts as a subresource; "versionId" and "partNumber" do not. The action is
 * checked by s3_authorize before the handler starts. */
/* clang-format off */
#define S3_BUCKET_ROUTES(X) \
    X(ListBuckets, "GET", S3_ON_SERVICE, "", S3_ACTION_NONE, S3_BODY_NONE, s3_list_buckets) \
    X(CreateBucket, "PUT", S3_ON_BUCKET, "", S3_ACTION_NONE, S3_BODY_DOCUMENT, s3_create_bucket) \
    X(HeadBucket, "HEAD", S3_ON_BUCKET, "", S3_HEAD_BUCKET, S3_BODY_NONE, s3_head_bucket) \
    X(DeleteBucket, "DELETE", S3_ON_BUCKET, "", S3_DELETE_BUCKET, S3_BODY_NONE, s3_delete_bucket) \
    X(GetBucketLocation, "GET", S3_ON_BUCKET, "location", S3_GET_BUCKET_LOCATION, S3_BODY_NONE, s3_get_bucket_location) \
    X(GetBucketVersioning, "GET", S3_ON_BUCKET, "versioning", S3_GET_BUCKET_VERSIONING, S3_BODY_NONE, s3_get_bucket_versioning) \
    X(PutBucketVersioning, "PUT", S3_ON_BUCKET, "versioning", S3_PUT_BUCKET_VERSIONING, S3_BODY_DOCUMENT, s3_put_bucket_versioning) \
    X(GetObjectLockConfiguration, "GET", S3_ON_BUCKET, "object-lock", S3_GET_BUCKET_OBJECT_LOCK, S3_BODY_NONE, s3_get_bucket_object_lock) \
    X(PutObjectLockConfiguration, "PUT", S3_ON_BUCKET, "object-lock", S3_PUT_BUCKET_OBJECT_LOCK, S3_BODY_DOCUMENT, s3_put_bucket_object_lock) \
    X(ListObjects, "GET", S3_ON_BUCKET, "", S3_LIST_BUCKET, S3_BODY_NONE, s3_list_objects) \
    X(ListObjectsV2, "GET", S3_ON_BUCKET, "list-type", S3_LIST_BUCKET, S3_BODY_NONE, s3_list_objects_v2) \
    X(ListObjectVersions, "GET", S3_ON_BUCKET, "versions", S3_LIST_BUCKET_VERSIONS, S3_BODY_NONE, s3_list_object_versions) \
    X(GetBucketAcl, "GET", S3_ON_BUCKET, "acl", S3_GET_BUCKET_ACL, S3_BODY_NONE, s3_get_bucket_acl) \
    X(PutBucketAcl, "PUT", S3_ON_BUCKET, "acl", S3_PUT_BUCKET_ACL, S3_BODY_DOCUMENT, s3_put_bucket_acl) \
    X(GetObjectAcl, "GET", S3_ON_OBJECT, "acl", S3_ACTION_NONE, S3_BODY_NONE, s3_get_object_acl) \
    X(PutObjectAcl, "PUT", S3_ON_OBJECT, "acl", S3_ACTION_NONE, S3_BODY_DOCUMENT, s3_put_object_acl) \
    X(GetBucketPolicy, "GET", S3_ON_BUCKET, "policy", S3_GET_BUCKET_POLICY, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketPolicy, "PUT", S3_ON_BUCKET, "policy", S3_PUT_BUCKET_POLICY, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketPolicy, "DELETE", S3_ON_BUCKET, "policy", S3_DELETE_BUCKET_POLICY, S3_BODY_NONE, s3_delete_setting) \
    X(GetBucketPolicyStatus, "GET", S3_ON_BUCKET, "policyStatus", S3_GET_BUCKET_POLICY_STATUS, S3_BODY_NONE, s3_get_policy_status) \
    X(GetBucketMinioMode, "GET", S3_ON_BUCKET, "minioMode", S3_GET_BUCKET_POLICY, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketMinioMode, "PUT", S3_ON_BUCKET, "minioMode", S3_PUT_BUCKET_POLICY, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketMinioMode, "DELETE", S3_ON_BUCKET, "minioMode", S3_DELETE_BUCKET_POLICY, S3_BODY_NONE, s3_delete_setting) \
    X(GetPublicAccessBlock, "GET", S3_ON_BUCKET, "publicAccessBlock", S3_GET_PUBLIC_ACCESS_BLOCK, S3_BODY_NONE, s3_get_setting) \
    X(PutPublicAccessBlock, "PUT", S3_ON_BUCKET, "publicAccessBlock", S3_PUT_PUBLIC_ACCESS_BLOCK, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeletePublicAccessBlock, "DELETE", S3_ON_BUCKET, "publicAccessBlock", S3_PUT_PUBLIC_ACCESS_BLOCK, S3_BODY_NONE, s3_delete_setting) \
    X(GetBucketOwnershipControls, "GET", S3_ON_BUCKET, "ownershipControls", S3_GET_OWNERSHIP_CONTROLS, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketOwnershipControls, "PUT", S3_ON_BUCKET, "ownershipControls", S3_PUT_OWNERSHIP_CONTROLS, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketOwnershipControls, "DELETE", S3_ON_BUCKET, "ownershipControls", S3_PUT_OWNERSHIP_CONTROLS, S3_BODY_NONE, s3_delete_setting) \
    X(GetBucketCors, "GET", S3_ON_BUCKET, "cors", S3_GET_BUCKET_CORS, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketCors, "PUT", S3_ON_BUCKET, "cors", S3_PUT_BUCKET_CORS, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketCors, "DELETE", S3_ON_BUCKET, "cors", S3_PUT_BUCKET_CORS, S3_BODY_NONE, s3_delete_setting) \
    X(GetBucketWebsite, "GET", S3_ON_BUCKET, "website", S3_GET_BUCKET_WEBSITE, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketWebsite, "PUT", S3_ON_BUCKET, "website", S3_PUT_BUCKET_WEBSITE, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketWebsite, "DELETE", S3_ON_BUCKET, "website", S3_DELETE_BUCKET_WEBSITE, S3_BODY_NONE, s3_delete_setting) \
    X(PreflightBucket, "OPTIONS", S3_ON_BUCKET, "", S3_ACTION_NONE, S3_BODY_NONE, s3_preflight) \
    X(PreflightObject, "OPTIONS", S3_ON_OBJECT, "", S3_ACTION_NONE, S3_BODY_NONE, s3_preflight) \
    X(GetBucketLifecycleConfiguration, "GET", S3_ON_BUCKET, "lifecycle", S3_GET_LIFECYCLE, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketLifecycleConfiguration, "PUT", S3_ON_BUCKET, "lifecycle", S3_PUT_LIFECYCLE, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketLifecycle, "DELETE", S3_ON_BUCKET, "lifecycle", S3_PUT_LIFECYCLE, S3_BODY_NONE, s3_delete_setting) \
    X(GetBucketTagging, "GET", S3_ON_BUCKET, "tagging", S3_GET_BUCKET_TAGGING, S3_BODY_NONE, s3_get_bucket_tagging) \
    X(PutBucketTagging, "PUT", S3_ON_BUCKET, "tagging", S3_PUT_BUCKET_TAGGING, S3_BODY_DOCUMENT, s3_put_bucket_tagging) \
    X(DeleteBucketTagging, "DELETE", S3_ON_BUCKET, "tagging", S3_PUT_BUCKET_TAGGING, S3_BODY_NONE, s3_delete_setting) \
    X(GetBucketNotificationConfiguration, "GET", S3_ON_BUCKET, "notification", S3_GET_BUCKET_NOTIFICATION, S3_BODY_NONE, s3_get_bucket_notification) \
    X(PutBucketNotificationConfiguration, "PUT", S3_ON_BUCKET, "notification", S3_PUT_BUCKET_NOTIFICATION, S3_BODY_DOCUMENT, s3_put_bucket_notification) \
    X(GetBucketRequestPayment, "GET", S3_ON_BUCKET, "requestPayment", S3_GET_BUCKET_REQUEST_PAYMENT, S3_BODY_NONE, s3_get_request_payment) \
    X(GetBucketEncryption, "GET", S3_ON_BUCKET, "encryption", S3_GET_ENCRYPTION, S3_BODY_NONE, s3_get_setting) \
    X(PutBucketEncryption, "PUT", S3_ON_BUCKET, "encryption", S3_PUT_ENCRYPTION, S3_BODY_DOCUMENT, s3_put_setting) \
    X(DeleteBucketEncryption, "DELETE", S3_ON_BUCKET, "encryption", S3_PUT_ENCRYPTION, S3_BODY_NONE, s3_delete_setting) \
    /* The end of the operations on the service and on buckets. */

#define S3_OBJECT_ROUTES(X) \
    X(PutObject, "PUT", S3_ON_OBJECT, "", S3_PUT_OBJECT, S3_BODY_STREAM, s3_put_object) \
    X(PostObject, "POST", S3_ON_BUCKET, "", S3_PUT_OBJECT, S3_BODY_FORM, s3_post_object) \
    X(CopyObject, "PUT", S3_ON_OBJECT, "+copy", S3_PUT_OBJECT, S3_BODY_NONE, s3_copy_object) \
    X(GetObject, "GET", S3_ON_OBJECT, "", S3_ACTION_NONE, S3_BODY_NONE, s3_get_object) \
    X(HeadObject, "HEAD", S3_ON_OBJECT, "", S3_ACTION_NONE, S3_BODY_NONE, s3_head_object) \
    X(GetWebsiteObject, "GET", S3_ON_WEBSITE, "", S3_ACTION_NONE, S3_BODY_NONE, s3_get_website_object) \
    X(HeadWebsiteObject, "HEAD", S3_ON_WEBSITE, "", S3_ACTION_NONE, S3_BODY_NONE, s3_get_website_object) \
    X(PreflightWebsiteObject, "OPTIONS", S3_ON_WEBSITE, "", S3_ACTION_NONE, S3_BODY_NONE, s3_preflight) \
    X(GetObjectAttributes, "GET", S3_ON_OBJECT, "attributes", S3_ACTION_NONE, S3_BODY_NONE, s3_get_object_attributes) \
    X(DeleteObject, "DELETE", S3_ON_OBJECT, "", S3_ACTION_NONE, S3_BODY_NONE, s3_delete_object) \
    X(DeleteObjects, "POST", S3_ON_BUCKET, "delete", S3_ACTION_NONE, S3_BODY_DOCUMENT, s3_delete_objects) \
    X(GetObjectTagging, "GET", S3_ON_OBJECT, "tagging", S3_ACTION_NONE, S3_BODY_NONE, s3_get_object_tagging) \
    X(PutObjectTagging, "PUT", S3_ON_OBJECT, "tagging", S3_ACTION_NONE, S3_BODY_DOCUMENT, s3_put_object_tagging) \
    X(DeleteObjectTagging, "DELETE", S3_ON_OBJECT, "tagging", S3_ACTION_NONE, S3_BODY_NONE, s3_delete_object_tagging) \
    X(GetObjectRetention, "GET", S3_ON_OBJECT, "retention", S3_ACTION_NONE, S3_BODY_NONE, s3_get_object_retention) \
    X(PutObjectRetention, "PUT", S3_ON_OBJECT, "retention", S3_ACTION_NONE, S3_BODY_DOCUMENT, \
      s3_put_object_retention) \
    X(GetObjectLegalHold, "GET", S3_ON_OBJECT, "legal-hold", S3_ACTION_NONE, S3_BODY_NONE, s3_get_object_legal_hold) \
    X(PutObjectLegalHold, "PUT", S3_ON_OBJECT, "legal-hold", S3_ACTION_NONE, S3_BODY_DOCUMENT, \
      s3_put_object_legal_hold) \
    X(CreateMultipartUpload, "POST", S3_ON_OBJECT, "uploads", S3_PUT_OBJECT, S3_BODY_NONE, \
      s3_create_multipart_upload) \
    X(UploadPart, "PUT", S3_ON_OBJECT, "uploadId", S3_PUT_OBJECT, S3_BODY_STREAM, s3_upload_part) \
    X(UploadPartCopy, "PUT", S3_ON_OBJECT, "uploadId+copy", S3_PUT_OBJECT, S3_BODY_NONE, s3_upload_part_copy) \
    X(CompleteMultipartUpload, "POST", S3_ON_OBJECT, "uploadId", S3_PUT_OBJECT, S3_BODY_PARTS, \
      s3_complete_multipart_upload) \
    X(AbortMultipartUpload, "DELETE", S3_ON_OBJECT, "uploadId", S3_ABORT_MULTIPART_UPLOAD, S3_BODY_NONE, \
      s3_abort_multipart_upload) \
    X(ListParts, "GET", S3_ON_OBJECT, "uploadId", S3_LIST_MULTIPART_UPLOAD_PARTS, S3_BODY_NONE, s3_list_parts) \
    X(ListMultipartUploads, "GET", S3_ON_BUCKET, "uploads", S3_LIST_BUCKET_MULTIPART_UPLOADS, S3_BODY_NONE, \
      s3_list_multipart_uploads) \
    /* The end of the operations on objects. */

/* The operation's name selects these (sts.h). They need a signature, but no right. */
#define S3_STS_ROUTES(X) \
    X(AssumeRole, "POST", S3_ON_STS, "", S3_ACTION_NONE, S3_BODY_DOCUMENT, s3_assume_role) \
    X(GetCallerIdentity, "POST", S3_ON_STS, "", S3_ACTION_NONE, S3_BODY_DOCUMENT, s3_get_caller_identity)
/* clang-format on */

#define S3_ROUTES(X) S3_OBJECT_ROUTES(X) S3_BUCKET_ROUTES(X) S3_STS_ROUTES(X)

#define S3_DECLARE_HANDLER(operation, method, scope, selector, action, body, handler) s3_step handler;
S3_ROUTES(S3_DECLARE_HANDLER)

enum s3_operation {
#define S3_OPERATION_CONSTANT(operation, method, scope, selector, action, body, handler) S3_OP_##operation,
    S3_ROUTES(S3_OPERATION_CONSTANT)
#undef S3_OPERATION_CONSTANT
        S3_OPERATIONS
};

struct s3_route {
    enum s3_operation operation;
    const char *name, *method;
    enum s3_scope scope;
    const char *selector;
    enum s3_action action;
    enum s3_body_kind body;
    s3_step *handler;
};

const struct s3_route *s3_route_of(enum s3_operation operation);
/* Returns NULL if no row matches. OPTIONS ignores the selector. */
const struct s3_route *s3_route_find(const struct s3_request *r);
const struct s3_route *s3_sts_route_named(const char *name); /* or NULL */
/* Whether a query parameter selects an operation of S3, supported or not. */
bool s3_is_subresource(const char *name);
/* The same, but it ignores case. */
bool s3_resembles_subresource(const char *name);

#endif
