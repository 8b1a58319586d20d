/* Temporary credentials. A session token holds all that a gateway needs to check them, so nothing is stored. Pure.
 *
 *     claims     = format (1 byte) | expiry (8) | nonce (16) | the issuer's access key | 0 | session policy | 0
 *     token      = base64url(claims | MAC("token", claims))
 *     secret key = hex(MAC("secret", claims)), shortened
 *     access key = "ST" | HEX(SHA-256(token)), shortened
 *
 * The issuer is the key that called AssumeRole. The MAC is an HMAC-SHA-256 under its secret, and also covers the time
 * of its creation. A token thus ends when the secret changes, and does not return if a removed key is imported again.
 * A presigned URL shows the token and the access key, which do not reveal the secret key. */
#ifndef SHOAL_S3_TOKEN_H
#define SHOAL_S3_TOKEN_H

#include "cli/gateways/http/arena.h"
#include "cli/gateways/s3/auth/access_key.h"

/* The largest token then fits into the 8 KiB that nginx allows for a header or a URL. */
#define S3_SESSION_POLICY_MAX 4096
#define S3_TOKEN_NONCE_SIZE 16
#define S3_TEMPORARY_KEY_PREFIX "ST"
#define S3_TOKEN_HEADER "x-amz-security-token"

struct s3_token {
    const char *access_key;
    const char *issuer_access_key;
    const char *policy; /* "" if there is none */
    uint64_t expires_ms;
    const uint8_t *claims; /* followed by their MAC */
    size_t claims_size;
};

/* Returns the text of a new token. `policy` has at most S3_SESSION_POLICY_MAX bytes. All results are in the arena. */
const char *s3_token_issue(struct http_arena *arena, const struct s3_key *issuer, const char *policy,
                           uint64_t expires_ms, const uint8_t nonce[S3_TOKEN_NONCE_SIZE]);
/* Returns NULL if the text is malformed. Trust no member until s3_token_is_from has returned true. */
const struct s3_token *s3_token_parse(struct http_arena *arena, const char *text);
bool s3_token_is_from(const struct s3_token *token, const struct s3_key *issuer);
const char *s3_token_secret_key(struct http_arena *arena, const struct s3_token *token, const struct s3_key *issuer);

#endif
