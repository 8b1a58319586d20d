/* Loads libcrypto on demand, and uses it for large AES-GCM records; see libcrypto_gcm_internal.h. */
#include "crypto/libcrypto_gcm_internal.h"

#include <sodium.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/libcrypto.h"

#define SAMPLE_SIZE 1000 /* enough for the widest loop of libcrypto, and a partial block */

static _Thread_local struct {
    size_t seen_bytes; /* counts up to LIBCRYPTO_GCM_LOAD_BYTES */
    bool usable;
} gcm;

/* A context lasts for one record, so that no copy of a key outlives its session, and a thread that ends holds nothing.
 * NULL if there is no memory or no such cipher. */
static EVP_CIPHER_CTX *context_new(const struct gcm_record *r, bool seals) {
    EVP_CIPHER *cipher = libcrypto()->EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
    if (!cipher) {
        return NULL;
    }
    EVP_CIPHER_CTX *context = libcrypto()->EVP_CIPHER_CTX_new();
    if (context && libcrypto()->EVP_CipherInit_ex(context, cipher, NULL, r->key, r->nonce, seals) != 1) {
        libcrypto()->EVP_CIPHER_CTX_free(context);
        context = NULL;
    }
    libcrypto()->EVP_CIPHER_free(cipher); /* The context has its own reference. */
    return context;
}

static bool transform(EVP_CIPHER_CTX *context, const struct gcm_record *r, uint8_t *out) {
    int size = 0, rest = 0;
    CHECK(r->size <= NOISE_MESSAGE_MAX);
    if (libcrypto()->EVP_CipherUpdate(context, out, &size, r->in, (int)r->size) != 1) {
        return false;
    }
    if (size != (int)r->size) {
        return false;
    }
    if (libcrypto()->EVP_CipherFinal_ex(context, out + size, &rest) != 1) {
        return false;
    }
    return rest == 0;
}

static int seal_record(const struct gcm_record *r, uint8_t *out) {
    EVP_CIPHER_CTX *context = context_new(r, true);
    if (!context) {
        return ERR_UNAVAILABLE;
    }
    bool sealed = transform(context, r, out);
    if (sealed) {
        sealed = libcrypto()->EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, NOISE_TAG_SIZE, out + r->size) == 1;
    }
    libcrypto()->EVP_CIPHER_CTX_free(context);
    return sealed ? 0 : ERR_INVALID;
}

static int open_record(const struct gcm_record *r, uint8_t *out) {
    uint8_t tag[NOISE_TAG_SIZE];
    EVP_CIPHER_CTX *context = context_new(r, false);
    if (!context) {
        return ERR_UNAVAILABLE;
    }
    memcpy(tag, r->in + r->size, sizeof(tag));
    bool authentic = libcrypto()->EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, sizeof(tag), tag) == 1;
    if (authentic) {
        authentic = transform(context, r, out);
    }
    libcrypto()->EVP_CIPHER_CTX_free(context);
    if (!authentic) {
        sodium_memzero(out, r->size);
    }
    return authentic ? 0 : ERR_AUTH;
}

/* The system's OpenSSL configuration chooses the implementation, and may forbid this use of it. */
static bool agrees_with_libsodium(void) {
    const uint8_t key[NOISE_KEY_SIZE] = {1}, nonce[GCM_NONCE_SIZE] = {2}, plain[SAMPLE_SIZE] = {3};
    uint8_t expected[SAMPLE_SIZE + NOISE_TAG_SIZE], found[sizeof(expected)];
    CHECK(crypto_aead_aes256gcm_encrypt(expected, NULL, plain, sizeof(plain), NULL, 0, NULL, nonce, key) == 0);

    int rc = seal_record(&(const struct gcm_record){key, nonce, plain, sizeof(plain)}, found);
    if (rc != 0 || memcmp(found, expected, sizeof(expected)) != 0) {
        return false;
    }
    rc = open_record(&(const struct gcm_record){key, nonce, expected, sizeof(plain)}, found);
    return rc == 0 && memcmp(found, plain, sizeof(plain)) == 0;
}

static bool load(void) {
    const char *failure = libcrypto_load();
    if (failure) {
        return false;
    }
    return agrees_with_libsodium();
}

/* Counts the record, and loads libcrypto once enough large ones have passed. */
static bool accept_record(const struct gcm_record *r) {
    if (r->size < LIBCRYPTO_GCM_RECORD_MIN) {
        return false;
    }
    if (gcm.seen_bytes < LIBCRYPTO_GCM_LOAD_BYTES) {
        gcm.seen_bytes += r->size;
        if (gcm.seen_bytes >= LIBCRYPTO_GCM_LOAD_BYTES) {
            gcm.usable = load();
        }
    }
    return gcm.usable;
}

int libcrypto_gcm_seal(const struct gcm_record *r, uint8_t *out) {
    if (!accept_record(r)) {
        return ERR_UNAVAILABLE;
    }
    const int rc = seal_record(r, out);
    CHECK(rc == 0 || rc == ERR_UNAVAILABLE); /* with a context, encryption cannot fail */
    return rc;
}

int libcrypto_gcm_open(const struct gcm_record *r, uint8_t *out) {
    if (!accept_record(r)) {
        return ERR_UNAVAILABLE;
    }
    return open_record(r, out);
}
