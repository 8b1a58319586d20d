/* Writes, parses and verifies session tokens. */
#include "cli/gateways/s3/auth/token.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>

#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"
#include "node/base/buf.h"

#define FORMAT 1
#define EXPIRY_OFFSET 1
#define NONCE_OFFSET (EXPIRY_OFFSET + sizeof(uint64_t))
#define TEXTS_OFFSET (NONCE_OFFSET + S3_TOKEN_NONCE_SIZE)
#define MAC_SIZE crypto_auth_hmacsha256_BYTES
#define TOKEN_SIZE_MAX (TEXTS_OFFSET + S3_ACCESS_KEY_MAX + 1 + S3_SESSION_POLICY_MAX + 1 + MAC_SIZE)
#define SECRET_SIZE 20
#define BASE64 sodium_base64_VARIANT_URLSAFE_NO_PADDING

#define TOKEN_PURPOSE "shoal sts token"
#define SECRET_PURPOSE "shoal sts secret"

static void compute_mac(const struct s3_key *issuer, const char *purpose, const uint8_t *claims, size_t claims_size,
                        uint8_t out[MAC_SIZE]) {
    crypto_auth_hmacsha256_state state;
    uint8_t created[sizeof(uint64_t)];
    put_u64(created, issuer->created_ms);
    crypto_auth_hmacsha256_init(&state, (const uint8_t *)issuer->secret_key, strlen(issuer->secret_key));
    crypto_auth_hmacsha256_update(&state, (const uint8_t *)purpose, strlen(purpose) + 1);
    crypto_auth_hmacsha256_update(&state, created, sizeof(created));
    crypto_auth_hmacsha256_update(&state, claims, claims_size);
    crypto_auth_hmacsha256_final(&state, out);
}

const char *s3_token_issue(struct http_arena *arena, const struct s3_key *issuer, const char *policy,
                           uint64_t expires_ms, const uint8_t nonce[S3_TOKEN_NONCE_SIZE]) {
    CHECK(strlen(policy) <= S3_SESSION_POLICY_MAX);
    const size_t key_size = strlen(issuer->access_key) + 1, policy_size = strlen(policy) + 1;
    const size_t claims_size = TEXTS_OFFSET + key_size + policy_size;
    uint8_t bytes[TOKEN_SIZE_MAX] = {FORMAT};
    put_u64(bytes + EXPIRY_OFFSET, expires_ms);
    memcpy(bytes + NONCE_OFFSET, nonce, S3_TOKEN_NONCE_SIZE);
    memcpy(bytes + TEXTS_OFFSET, issuer->access_key, key_size);
    memcpy(bytes + TEXTS_OFFSET + key_size, policy, policy_size);
    compute_mac(issuer, TOKEN_PURPOSE, bytes, claims_size, bytes + claims_size);

    const size_t text_size = sodium_base64_encoded_len(claims_size + MAC_SIZE, BASE64);
    return sodium_bin2base64(http_arena_alloc(arena, text_size), text_size, bytes, claims_size + MAC_SIZE, BASE64);
}

/* It has the 20 characters that clients expect. */
static const char *access_key_of(struct http_arena *arena, const char *text) {
    uint8_t digest[crypto_hash_sha256_BYTES];
    crypto_hash_sha256(digest, (const uint8_t *)text, strlen(text));
    return http_arena_printf(arena, S3_TEMPORARY_KEY_PREFIX "%02X%016" PRIX64, digest[0], get_u64(digest + 1));
}

static bool read_claims(struct s3_token *token) {
    const char *end = (const char *)token->claims + token->claims_size;
    if (token->claims[0] != FORMAT || end[-1] != '\0') {
        return false;
    }
    token->expires_ms = get_u64(token->claims + EXPIRY_OFFSET);
    token->issuer_access_key = (const char *)token->claims + TEXTS_OFFSET;
    token->policy = token->issuer_access_key + strlen(token->issuer_access_key) + 1;
    if (token->policy == end || !s3_access_key_is_valid(token->issuer_access_key)) {
        return false;
    }
    const size_t policy_size = strlen(token->policy);
    return policy_size <= S3_SESSION_POLICY_MAX && token->policy + policy_size + 1 == end;
}

const struct s3_token *s3_token_parse(struct http_arena *arena, const char *text) {
    uint8_t bytes[TOKEN_SIZE_MAX];
    size_t size;
    if (sodium_base642bin(bytes, sizeof(bytes), text, strlen(text), NULL, &size, NULL, BASE64) != 0) {
        return NULL;
    }
    if (size <= TEXTS_OFFSET + MAC_SIZE) {
        return NULL;
    }
    struct s3_token *token = http_arena_alloc(arena, sizeof(*token));
    token->claims = (const uint8_t *)http_arena_copy(arena, bytes, size);
    token->claims_size = size - MAC_SIZE;
    if (!read_claims(token)) {
        return NULL;
    }
    token->access_key = access_key_of(arena, text);
    return token;
}

bool s3_token_is_from(const struct s3_token *token, const struct s3_key *issuer) {
    uint8_t mac[MAC_SIZE];
    compute_mac(issuer, TOKEN_PURPOSE, token->claims, token->claims_size, mac);
    return sodium_memcmp(mac, token->claims + token->claims_size, MAC_SIZE) == 0;
}

const char *s3_token_secret_key(struct http_arena *arena, const struct s3_token *token, const struct s3_key *issuer) {
    uint8_t mac[MAC_SIZE];
    char *text = http_arena_alloc(arena, 2 * SECRET_SIZE + 1);
    compute_mac(issuer, SECRET_PURPOSE, token->claims, token->claims_size, mac);
    http_hex(mac, SECRET_SIZE, text);
    return text;
}
