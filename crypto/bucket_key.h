/* The key of an encrypted bucket, and its two texts. ENCRYPTION.md describes the formats. */
#ifndef SHOAL_BUCKET_KEY_H
#define SHOAL_BUCKET_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BUCKET_KEY_PREFIX "shoal-key1"
#define BUCKET_KEY_ID_SIZE 16
#define BUCKET_SECRET_SIZE 32
#define BUCKET_RECOVERY_SIZE 91  /* the prefix, 16 groups of a hyphen and four characters, and a terminator */
#define BUCKET_KEY_FILE_SIZE 261 /* a line with the recovery key, a line with the derived keys, and a terminator */

struct bucket_key {
    uint8_t secret[BUCKET_SECRET_SIZE];
    struct {
        uint8_t content[32], name[32], tweak[16];
    } rclone; /* in the order in which scrypt produces them */
    uint8_t seal[32], metadata[32];
    uint8_t id[BUCKET_KEY_ID_SIZE]; /* public */
};

/* Derives all keys from the secret, which takes 16 MiB and about 50 ms. ERR_NOMEM. */
int bucket_key_derive(const uint8_t secret[BUCKET_SECRET_SIZE], struct bucket_key *out);
void bucket_key_release(struct bucket_key *key); /* wipes it */
bool bucket_key_id_is_set(const uint8_t id[BUCKET_KEY_ID_SIZE]);

/* Writes the recovery key, which is also the password for rclone. */
void bucket_key_format_recovery(const uint8_t secret[BUCKET_SECRET_SIZE], char out[BUCKET_RECOVERY_SIZE]);
/* Finds a recovery key anywhere in the bytes. It ignores case and all bytes but letters and digits, and reads O as 0,
 * and I and L as 1. Returns false if no characters have a valid checksum. */
bool bucket_key_parse_recovery(const char *text, size_t size, uint8_t out[BUCKET_SECRET_SIZE]);

/* A key file also has the derived keys, so that a command need not run scrypt. */
void bucket_key_format_file(const struct bucket_key *key, char out[BUCKET_KEY_FILE_SIZE]);
/* Ignores other text, because the file may have been edited. Without derived keys it sets only the secret, and an id of
 * zeros. Returns false if there is no recovery key. */
bool bucket_key_parse_file(const char *text, size_t size, struct bucket_key *out);

#endif
