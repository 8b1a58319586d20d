/* Any text as a session token, any bytes as its content, and any text as its policy. Only a token that the key has
 * issued is accepted, and it returns what was put into it. */
#include <sodium.h>
#include <string.h>

#include "cli/gateways/s3/auth/session_policy.h"
#include "cli/gateways/s3/auth/token.h"
#include "crypto/check.h"

#define BASE64 sodium_base64_VARIANT_URLSAFE_NO_PADDING

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct s3_key issuer = {.name = "alice", .access_key = "alice", .secret_key = "unknown to the seeds"};

static void expect_refusal(struct http_arena *arena, const char *text) {
    const struct s3_token *token = s3_token_parse(arena, text);
    if (token) {
        CHECK(s3_access_key_is_valid(token->access_key) && s3_access_key_is_valid(token->issuer_access_key));
        CHECK(strlen(token->policy) <= S3_SESSION_POLICY_MAX);
        CHECK(!s3_token_is_from(token, &issuer));
    }
}

static void issue_and_alter(struct http_arena *arena, const char *policy, uint64_t number) {
    const char *text = s3_token_issue(arena, &issuer, policy, number, (const uint8_t[S3_TOKEN_NONCE_SIZE]){0});
    const struct s3_token *token = s3_token_parse(arena, text);
    CHECK(token && s3_token_is_from(token, &issuer));
    CHECK(token->expires_ms == number && strcmp(token->policy, policy) == 0);

    char *altered = http_arena_copy(arena, text, strlen(text));
    char *at = altered + number % strlen(text);
    *at = *at == 'A' ? 'B' : 'A';
    expect_refusal(arena, altered);
    *at = '\0';
    expect_refusal(arena, altered);
}

static void evaluate(struct s3_request *r, const char *policy) {
    struct s3_refusal why;
    if (!s3_session_restrict(r, policy, &why)) {
        return;
    }
    for (unsigned action = S3_ACTION_NONE + 1; action < S3_ACTION_COUNT; action++) {
        (void)s3_session_allows(&(struct s3_attempt){.request = r, .action = action, .bucket = "b", .key = "t/k"});
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct s3_request r = {.caller = &issuer, .client_address = "10.0.0.1"};
    const char *text = http_arena_copy(&r.arena, data, size);
    expect_refusal(&r.arena, text);
    const size_t encoded_size = sodium_base64_encoded_len(size, BASE64);
    char *encoded = http_arena_alloc(&r.arena, encoded_size);
    expect_refusal(&r.arena, sodium_bin2base64(encoded, encoded_size, data, size, BASE64));
    if (size >= sizeof(uint64_t) && strlen(text) <= S3_SESSION_POLICY_MAX) {
        issue_and_alter(&r.arena, text, get_u64(data + size - sizeof(uint64_t)));
        evaluate(&r, text);
    }
    http_arena_release(&r.arena);
    return 0;
}
