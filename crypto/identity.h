/*
 * A node's identity: an Ed25519 key pair, and the X25519 pair derived from it for Noise. identity_release wipes the
 * secrets. This module does no I/O; the caller reads and writes the key file.
 */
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

/* Call once per process, before any other function of this folder (sodium_init). Returns 0 or ERR_IO. */
int crypto_init(void);
/*
 * Derives an identity from 32 random bytes. ERR_INVALID: the seed gives no usable key, which is never seen in practice.
 */
int identity_from_seed(const uint8_t seed[IDENTITY_SEED_SIZE], struct identity *out);
void identity_release(struct identity *id); /* wipes */
/* X25519 key of an Ed25519 public key; ERR_INVALID for a point that is not on the curve or of small order. */
int identity_dh_public(const uint8_t ed25519_public[32], uint8_t ret_x25519[32]);
/* Ed25519 (RFC 8032). Begin the signed bytes with a label, so that a signature for one purpose cannot serve another. */
void identity_sign(const struct identity *id, const void *bytes, size_t size,
                   uint8_t ret_signature[IDENTITY_SIGNATURE_SIZE]);
bool identity_verify(const uint8_t ed25519_public[32], const void *bytes, size_t size,
                     const uint8_t signature[IDENTITY_SIGNATURE_SIZE]);
/*
 * Writes the key file, which is one line: "shoal-identity-2 <hex seed> <hex id>". The id is derived from the seed, and
 * is stored to distinguish a corrupt key from another node's. Returns the length, including the newline but not the
 * terminator.
 */
size_t identity_encode(const struct identity *id, char out[IDENTITY_FILE_MAX]);
/* The format number at the start of a key file of any release; 0 if the text is not a key file. */
unsigned identity_format(const char *text, size_t size);
/* Errors: ERR_INVALID, ERR_VERSION, or ERR_CORRUPT if the seed does not match the id. */
int identity_decode(const char *text, size_t size, struct identity *out);

#endif
