/* Noise's transport keys: encryption with a nonce counter (§5.1), and rekeying (§11.3). */
#include <sodium.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/noise_aead_internal.h"

static const struct noise_ad no_ad = {NULL, 0};

void noise_key_init(struct noise_key *k, enum noise_cipher cipher, const uint8_t key[NOISE_KEY_SIZE]) {
    CHECK(cipher == NOISE_CHACHAPOLY || cipher == NOISE_AESGCM);
    k->cipher = cipher;
    memcpy(k->key, key, sizeof(k->key));
    k->nonce = 0;
    noise_aead_schedule(k);
}

void noise_seal(struct noise_key *k, const uint8_t *plain, size_t size, uint8_t *out) {
    CHECK(k->nonce < NOISE_NONCE_REKEY); /* a reused nonce would reveal the plaintext */
    noise_aead_seal(k, no_ad, plain, size, out);
    k->nonce++;
}

int noise_open(struct noise_key *k, const uint8_t *sealed, size_t size, uint8_t *out) {
    CHECK(k->nonce < NOISE_NONCE_REKEY);
    TRY(noise_aead_open(k, no_ad, sealed, size, out));
    k->nonce++;
    return 0;
}

void noise_rekey(struct noise_key *k) {
    const uint8_t zeros[NOISE_KEY_SIZE] = {0};
    uint8_t sealed[NOISE_KEY_SIZE + NOISE_TAG_SIZE];
    uint64_t nonce = k->nonce;
    k->nonce = NOISE_NONCE_REKEY;
    noise_aead_seal(k, no_ad, zeros, sizeof(zeros), sealed);
    noise_key_init(k, k->cipher, sealed);
    k->nonce = nonce;
    sodium_memzero(sealed, sizeof(sealed));
}

void noise_key_release(struct noise_key *k) {
    CHECK(k);
    sodium_memzero(k, sizeof(*k));
}
