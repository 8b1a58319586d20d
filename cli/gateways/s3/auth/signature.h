/* Signature Versions 2 and 4, in the Authorization header, in a presigned URL and in a POST form. These functions do no
 * IO. They read the method, the time, the bucket, the headers and the query of the request, and use its arena. */
#ifndef SHOAL_S3_SIGNATURE_H
#define SHOAL_S3_SIGNATURE_H

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/body/hash.h"
#include "cli/gateways/s3/request.h"

#define S3_SCOPE_MAX 128
#define S3_SIGNING_KEYS 256

struct s3_credentials {
    enum s3_signature version;
    enum s3_signed_in place;
    const char *access_key, *signature;
    const char *token;  /* the session token, or NULL */
    const char *date;   /* as it is signed; for a presigned URL of version 2, the expiry */
    const char *policy; /* of a form, in base64 */
    /* Version 4: */
    const char *scope; /* DATE/REGION/SERVICE/aws4_request */
    const char *signed_headers, *payload_hash;
    /* Set by s3_verify_signature: */
    uint8_t signing_key[S3_SHA256_SIZE];
    const char *canonical_request, *string_to_sign; /* either may be NULL */
};

/* Deriving a key takes four HMACs, and it stays the same for a day. A zeroed cache is empty. */
struct s3_signing_cache {
    struct s3_signing_key {
        char source[S3_SECRET_KEY_MAX + S3_SCOPE_MAX + 8];
        uint8_t key[S3_SHA256_SIZE];
    } keys[S3_SIGNING_KEYS];
};

/* Reads the credentials, and checks everything that needs no secret, such as the time. */
struct s3_verdict s3_parse_credentials(struct s3_request *r, struct s3_credentials *out);
/* The same for STS, which needs a signature of version 4 over r->body. */
struct s3_verdict s3_parse_sts_credentials(struct s3_request *r, struct s3_credentials *out);
/* The same for the fields of a form, whose names are in lowercase. */
struct s3_verdict s3_parse_form_credentials(struct s3_request *r, const struct http_pair *fields, size_t count,
                                            struct s3_credentials *out);
struct s3_verdict s3_verify_signature(struct s3_request *r, const char *raw_path, struct s3_credentials *c,
                                      const char *secret, struct s3_signing_cache *cache);

/* Writes the signature of the next chunk, or of the trailer, of an aws-chunked body. `previous` and `out` may be the
 * same. */
#define S3_SIGNATURE_SIZE (2 * S3_SHA256_SIZE + 1)
void s3_sign_chunk(const struct s3_credentials *c, bool trailer, const char *previous,
                   const uint8_t digest[S3_SHA256_SIZE], char out[S3_SIGNATURE_SIZE]);

#endif
