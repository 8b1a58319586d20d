/* AES-256-GCM from OpenSSL's libcrypto, which is over twice as fast as libsodium 1.0.18 on large records and produces
 * the same bytes. The library is optional: a thread loads it once it has handled LIBCRYPTO_GCM_LOAD_BYTES in large
 * records, so a short command or a node that moves no files never pays for it. */
#ifndef SHOAL_LIBCRYPTO_GCM_H
#define SHOAL_LIBCRYPTO_GCM_H

#include "crypto/noise.h"

#define GCM_NONCE_SIZE 12
/* Below this size, setting up a libcrypto context costs more than it saves. */
#define LIBCRYPTO_GCM_RECORD_MIN 8192
/* libsodium needs about as long for this much as loading takes. */
#define LIBCRYPTO_GCM_LOAD_BYTES ((size_t)4 << 20)

/* One record without associated data. `out` is `in` itself or does not overlap it. */
struct gcm_record {
    const uint8_t *key;   /* NOISE_KEY_SIZE bytes */
    const uint8_t *nonce; /* GCM_NONCE_SIZE bytes */
    const uint8_t *in;
    size_t size; /* of the plaintext; the tag follows the ciphertext */
};

/* Both return ERR_UNAVAILABLE without touching `out` if the caller must use libsodium for this record. */
int libcrypto_gcm_seal(const struct gcm_record *r, uint8_t *out);
int libcrypto_gcm_open(const struct gcm_record *r, uint8_t *out); /* ERR_AUTH, and `out` is zeroed */

#endif
