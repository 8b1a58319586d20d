/* Derives a node's keys, signs with them, and encodes the key file; see identity.h. */
#include "crypto/identity.h"

#include <sodium.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define FILE_PREFIX "shoal-identity-"
#define FILE_HEAD FILE_PREFIX "2 "
#define FORMAT_DIGITS_MAX 4
#define FILE_SEED (sizeof(FILE_HEAD) - 1)
#define FILE_ID (FILE_SEED + 2 * IDENTITY_SEED_SIZE + 1)
#define FILE_SIZE (FILE_ID + 2 * IDENTITY_PUBLIC_SIZE + 1)

_Static_assert(IDENTITY_FORMAT == 2, "FILE_HEAD contains the format number");
_Static_assert(FILE_SIZE < IDENTITY_FILE_MAX, "the key file fits its buffer");

int crypto_init(void) {
    if (sodium_init() < 0) {
        return ERR_IO;
    }
    return 0;
}

int identity_from_seed(const uint8_t seed[IDENTITY_SEED_SIZE], struct identity *out) {
    struct identity id;
    uint8_t secret_key[crypto_sign_SECRETKEYBYTES];
    int rc = ERR_INVALID;
    memcpy(id.seed, seed, IDENTITY_SEED_SIZE);
    if (crypto_sign_seed_keypair(id.public_key, secret_key, seed) != 0) {
        goto done;
    }
    if (crypto_sign_ed25519_sk_to_curve25519(id.dh_secret, secret_key) != 0) {
        goto done;
    }
    rc = identity_dh_public(id.public_key, id.dh_public);
    if (rc == 0) {
        *out = id;
    }
done:
    sodium_memzero(secret_key, sizeof(secret_key));
    sodium_memzero(&id, sizeof(id));
    return rc;
}

void identity_release(struct identity *id) {
    CHECK(id);
    sodium_memzero(id, sizeof(*id));
}

int identity_dh_public(const uint8_t ed25519_public[32], uint8_t ret_x25519[32]) {
    /* The validity check also rejects non-canonical encodings of a point, so that a key has only one id. */
    uint8_t x25519[32];
    if (crypto_core_ed25519_is_valid_point(ed25519_public) != 1) {
        return ERR_INVALID;
    }
    if (crypto_sign_ed25519_pk_to_curve25519(x25519, ed25519_public) != 0) {
        return ERR_INVALID;
    }
    memcpy(ret_x25519, x25519, sizeof(x25519));
    return 0;
}

void identity_sign(const struct identity *id, const void *bytes, size_t size,
                   uint8_t ret_signature[IDENTITY_SIGNATURE_SIZE]) {
    uint8_t secret_key[crypto_sign_SECRETKEYBYTES], public_key[crypto_sign_PUBLICKEYBYTES];
    _Static_assert(IDENTITY_SIGNATURE_SIZE == crypto_sign_BYTES, "a signature fits");
    CHECK(crypto_sign_seed_keypair(public_key, secret_key, id->seed) == 0);
    CHECK(crypto_sign_detached(ret_signature, NULL, bytes, size, secret_key) == 0);
    sodium_memzero(secret_key, sizeof(secret_key));
}

bool identity_verify(const uint8_t ed25519_public[32], const void *bytes, size_t size,
                     const uint8_t signature[IDENTITY_SIGNATURE_SIZE]) {
    return crypto_sign_verify_detached(signature, bytes, size, ed25519_public) == 0;
}

size_t identity_encode(const struct identity *id, char out[IDENTITY_FILE_MAX]) {
    memcpy(out, FILE_HEAD, FILE_SEED);
    hex_encode(id->seed, IDENTITY_SEED_SIZE, out + FILE_SEED);
    out[FILE_ID - 1] = ' ';
    hex_encode(id->public_key, IDENTITY_PUBLIC_SIZE, out + FILE_ID);
    out[FILE_SIZE - 1] = '\n';
    out[FILE_SIZE] = '\0';
    return FILE_SIZE;
}

static bool has_prefix(const char *text, size_t size, const char *prefix) {
    size_t length = strlen(prefix);
    return size >= length && memcmp(text, prefix, length) == 0;
}

unsigned identity_format(const char *text, size_t size) {
    const size_t start = strlen(FILE_PREFIX);
    size_t at = start;
    unsigned format = 0;
    if (!has_prefix(text, size, FILE_PREFIX)) {
        return 0;
    }
    for (; at < size && at < start + FORMAT_DIGITS_MAX && text[at] >= '0' && text[at] <= '9'; at++) {
        format = format * 10 + (unsigned)(text[at] - '0');
    }
    if (at >= size || text[at] != ' ') {
        return 0;
    }
    return format;
}

/* 32 bytes in hexadecimal. */
static int read_hex(const char *text, uint8_t out[32]) {
    char hex[HEX_SIZE(32)];
    memcpy(hex, text, sizeof(hex) - 1);
    hex[sizeof(hex) - 1] = '\0';
    int rc = hex_decode(hex, 32, out);
    sodium_memzero(hex, sizeof(hex));
    return rc;
}

int identity_decode(const char *text, size_t size, struct identity *out) {
    _Static_assert(IDENTITY_SEED_SIZE == 32 && IDENTITY_PUBLIC_SIZE == 32, "read_hex reads both");
    CHECK(text || size == 0);
    if (!has_prefix(text, size, FILE_HEAD)) {
        if (has_prefix(text, size, FILE_PREFIX)) {
            return ERR_VERSION;
        }
        return ERR_INVALID;
    }
    if (size != FILE_SIZE || text[FILE_ID - 1] != ' ' || text[size - 1] != '\n') {
        return ERR_INVALID;
    }

    struct identity id = {0};
    uint8_t seed[IDENTITY_SEED_SIZE], sent[IDENTITY_PUBLIC_SIZE];
    int rc = read_hex(text + FILE_SEED, seed);
    if (rc != 0) {
        goto done;
    }
    rc = read_hex(text + FILE_ID, sent);
    if (rc != 0) {
        goto done;
    }
    rc = identity_from_seed(seed, &id);
    if (rc != 0) {
        goto done;
    }
    if (memcmp(id.public_key, sent, sizeof(sent)) != 0) {
        rc = ERR_CORRUPT;
        goto done;
    }
    *out = id;
done:
    sodium_memzero(seed, sizeof(seed));
    sodium_memzero(&id, sizeof(id));
    return rc;
}
