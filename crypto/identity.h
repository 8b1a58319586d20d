/* Who a node is: an Ed25519 key pair, and the X25519 pair made from it that Noise uses.
 * Secrets are wiped by identity_release. Nothing here does IO: the key file is read and written by the caller. */
#ifndef SHOAL_IDENTITY_H
#define SHOAL_IDENTITY_H

#include <stdbool.h>

#include "crypto/digest.h"

#define IDENTITY_FORMAT 2 /* of the key file */
#define IDENTITY_PUBLIC_SIZE 32
#define IDENTITY_SEED_SIZE 32
#define IDENTITY_FILE_MAX 256
#define IDENTITY_SIGNATURE_SIZE 64

struct identity {
    uint8_t public_key[32]; /* Ed25519: this is the node's id */
    uint8_t seed[32];       /* Ed25519 seed, secret */
    uint8_t dh_public[32];  /* X25519 */
    uint8_t dh_secret[32];  /* X25519, secret */
};

/* Once per process before anything else of this folder (sodium_init). 0 or ERR_IO. */
int crypto_init(void);
/* From 32 random bytes. ERR_INVALID when the seed gives no usable key (never in practice). */
int identity_from_seed(const uint8_t seed[IDENTITY_SEED_SIZE], struct identity *out);
void identity_release(struct identity *id); /* wipes */
/* X25519 key of an Ed25519 public key; ERR_INVALID for a point that is not on the curve or of small order. */
int identity_dh_public(const uint8_t ed25519_public[32], uint8_t ret_x25519[32]);
/* Ed25519 (RFC 8032). What is signed begins with what it is for: nothing signed for one purpose serves another. */
void identity_sign(const struct identity *id, const void *bytes, size_t size,
                   uint8_t ret_signature[IDENTITY_SIGNATURE_SIZE]);
bool identity_signed(const uint8_t ed25519_public[32], const void *bytes, size_t size,
                     const uint8_t signature[IDENTITY_SIGNATURE_SIZE]);
/* The key file: one text line "shoal-identity-2 <hex seed> <hex id>\n". The id follows from the seed, so that a key
 * that is not what was written is told from another node's. Returns the length, not counting the terminator that
 * follows. */
size_t identity_encode(const struct identity *id, char out[IDENTITY_FILE_MAX]);
/* The format number at the start of a key file of any release; 0 if the text is not a key file. */
unsigned identity_format(const char *text, size_t size);
/* ERR_INVALID, ERR_VERSION; ERR_CORRUPT: the key is not the one that gives this id. */
int identity_decode(const char *text, size_t size, struct identity *out);

#endif
