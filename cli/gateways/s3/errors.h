/* The error codes of S3. */
#ifndef SHOAL_S3_ERRORS_H
#define SHOAL_S3_ERRORS_H

/* Each row has the code, the HTTP status and the default message. */
#define S3_ERRORS(X)                                                                                      \
    X(AccessControlListNotSupported, 400, "The bucket does not allow ACLs.")                              \
    X(AccessDenied, 403, "Access Denied")                                                                 \
    X(AccessForbidden, 403, "The CORS configuration of the bucket does not allow this request.")          \
    X(AuthorizationHeaderMalformed, 400, "The Authorization header is malformed.")                        \
    X(AuthorizationQueryParametersError, 400, "The signature parameters in the URL are malformed.")       \
    X(BadDigest, 400, "The body does not match its digest.")                                              \
    X(BadRequest, 400, "The request is malformed.")                                                       \
    X(BucketAlreadyExists, 409, "Another owner has a bucket with this name.")                             \
    X(BucketAlreadyOwnedByYou, 409, "The bucket exists already, and you may use it.")                     \
    X(BucketNotEmpty, 409, "The bucket is not empty.")                                                    \
    X(ConditionalRequestConflict, 409, "Another request has changed the object; retry.")                  \
    X(EntityTooLarge, 400, "The upload is larger than allowed.")                                          \
    X(EntityTooSmall, 400, "The upload is smaller than allowed.")                                         \
    X(ExpiredToken, 400, "The temporary credentials have expired; call AssumeRole again.")                \
    X(IllegalVersioningConfigurationException, 400, "The versioning configuration is invalid.")           \
    X(IncompleteBody, 400, "The body does not have the declared length.")                                 \
    X(InternalError, 500, "The gateway has failed; retry.")                                               \
    X(InvalidAccessKeyId, 403, "The access key does not exist; see 'shoal key ls'.")                      \
    X(InvalidArgument, 400, "An argument is invalid.")                                                    \
    X(InvalidBucketAclWithObjectOwnership, 400, "The bucket's ownership setting does not allow ACLs.")    \
    X(InvalidBucketName, 400, "The bucket name is invalid.")                                              \
    X(InvalidBucketState, 409, "The state of the bucket does not allow this request.")                    \
    X(InvalidDigest, 400, "Content-MD5 is not the base64 of 16 bytes.")                                   \
    X(InvalidEncryptionAlgorithmError, 400, "The encryption algorithm must be AES256.")                   \
    X(InvalidPart, 400, "A part is missing, or has another ETag.")                                        \
    X(InvalidPartNumber, 416, "The object has no such part.")                                             \
    X(InvalidPartOrder, 400, "The parts are not in ascending order.")                                     \
    X(InvalidPolicyDocument, 400, "The policy of the form is invalid.")                                   \
    X(InvalidRange, 416, "The range lies outside the object.")                                            \
    X(InvalidRequest, 400, "The request is invalid.")                                                     \
    X(InvalidRetentionPeriod, 400, "The retention period is invalid.")                                    \
    X(InvalidStorageClass, 400, "The storage class is unknown.")                                          \
    X(InvalidTag, 400, "A tag is invalid.")                                                               \
    X(InvalidURI, 400, "The URI cannot be parsed.")                                                       \
    X(KeyTooLongError, 400, "The key is longer than 1024 bytes.")                                         \
    X(MalformedACLError, 400, "The ACL is malformed.")                                                    \
    X(MalformedPOSTRequest, 400, "The body is not well-formed multipart/form-data.")                      \
    X(MalformedPolicy, 400, "The policy is malformed.")                                                   \
    X(MalformedPolicyDocument, 400, "The session policy is malformed.")                                   \
    X(MalformedTrailerError, 400, "The trailer of the body is malformed.")                                \
    X(MalformedXML, 400, "The XML document is malformed, or does not follow the schema.")                 \
    X(MaxMessageLengthExceeded, 400, "The request body is too large.")                                    \
    X(MaxPostPreDataLengthExceededError, 400, "The form fields before the file are too large.")           \
    X(MetadataTooLarge, 400, "The metadata is too large.")                                                \
    X(MethodNotAllowed, 405, "The resource does not allow this method.")                                  \
    X(MissingContentLength, 411, "The request needs a Content-Length header.")                            \
    X(MissingRequestBodyError, 400, "The request needs a body.")                                          \
    X(MissingSecurityHeader, 400, "The request lacks a required header.")                                 \
    X(NoSuchBucket, 404, "The specified bucket does not exist") /* clients compare this text */           \
    X(NoSuchBucketPolicy, 404, "The bucket has no policy.")                                               \
    X(NoSuchCORSConfiguration, 404, "The bucket has no CORS configuration.")                              \
    X(NoSuchKey, 404, "The key does not exist.")                                                          \
    X(NoSuchLifecycleConfiguration, 404, "The bucket has no lifecycle configuration.")                    \
    X(NoSuchObjectLockConfiguration, 404, "The object has no object lock configuration.")                 \
    X(NoSuchPublicAccessBlockConfiguration, 404, "The bucket has no public access block.")                \
    X(NoSuchTagSet, 404, "The bucket has no tags.")                                                       \
    X(NoSuchUpload, 404, "The multipart upload does not exist; it may have been completed or aborted.")   \
    X(NoSuchVersion, 404, "The version does not exist.")                                                  \
    X(NoSuchWebsiteConfiguration, 404, "The bucket has no website configuration.")                        \
    X(NotImplemented, 501, "The gateway does not support this operation.")                                \
    X(ObjectLockConfigurationNotFoundError, 404, "The bucket has no object lock configuration.")          \
    X(OperationAborted, 409, "Another request is changing the resource; retry.")                          \
    X(OwnershipControlsNotFoundError, 404, "The bucket has no ownership controls.")                       \
    X(PackedPolicyTooLarge, 400, "The session policy is too large.")                                      \
    X(PreconditionFailed, 412, "A precondition does not hold.")                                           \
    X(QuotaExceeded, 403, "The bucket is over its quota; raise it with 'shoal bucket set'.")              \
    X(RequestHeaderSectionTooLarge, 400, "The request headers are too large.")                            \
    X(RequestTimeTooSkewed, 403, "The time of the request differs too much from the gateway's clock.")    \
    X(ServerSideEncryptionConfigurationNotFoundError, 404, "The bucket has no encryption configuration.") \
    X(ServiceUnavailable, 503, "The swarm is unavailable; retry.")                                        \
    X(SignatureDoesNotMatch, 403, "The signature does not match; check the secret key.")                  \
    X(SlowDown, 503, "The gateway is overloaded; retry later.")                                           \
    X(StorageFull, 507, "A disk of the swarm is full.")                                                   \
    X(UnexpectedContent, 400, "The request cannot have a body.")                                          \
    X(UnresolvableGrantByEmailAddress, 400, "The gateway cannot grant rights by email address.")          \
    X(ValidationError, 400, "A parameter is invalid.")                                                    \
    X(XAmzContentSHA256Mismatch, 400, "The body does not match x-amz-content-sha256.")

#define S3_NO_KMS "The gateway does not support SSE-KMS (aws:kms); use AES256 (SSE-S3) or SSE-C."
#define S3_NO_MINIO_ADMIN \
    "The gateway does not support MinIO's admin API; use 'shoal key', 'shoal bucket' and 'shoal status'."

enum s3_error {
    S3_OK,
#define S3_ERROR_CONSTANT(code, status, message) S3_##code,
    S3_ERRORS(S3_ERROR_CONSTANT)
#undef S3_ERROR_CONSTANT
        S3_ERROR_COUNT
};

struct s3_error_info {
    const char *code;
    unsigned status;
    const char *message;
};
/* The result of a parser or a check. A NULL message stands for the default one. */
struct s3_verdict {
    enum s3_error error;
    const char *message;
};
#define S3_REJECT(code, text) ((struct s3_verdict){S3_##code, text})
#define S3_ACCEPT ((struct s3_verdict){S3_OK, NULL})
/* Returns the verdict of `call` to the caller if it is a rejection. */
#define S3_TRY(call)                                  \
    do {                                              \
        const struct s3_verdict try_verdict = (call); \
        if (try_verdict.error) {                      \
            return try_verdict;                       \
        }                                             \
    } while (0)

const struct s3_error_info *s3_error_info(enum s3_error error);
/* The usual error for a failure of libshoal. SHOAL_ERR_NOT_FOUND gives S3_NoSuchKey. */
enum s3_error s3_error_of(int status);

#endif
