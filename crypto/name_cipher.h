/* The standard name encryption of rclone's crypt remote; see ENCRYPTION.md.
 *
 * Each part between slashes is encrypted by itself, and an empty part stays empty. Both functions write a terminated
 * text, and return 0, ERR_TOO_LARGE if it exceeds NAME_CIPHER_MAX bytes, ERR_NOMEM, or ERR_IO without libcrypto. */
#ifndef SHOAL_NAME_CIPHER_H
#define SHOAL_NAME_CIPHER_H

#include "crypto/bucket_key.h"

#define NAME_CIPHER_MAX 1024

int name_cipher_encrypt(const struct bucket_key *key, const char *path, size_t size, char out[NAME_CIPHER_MAX + 1]);
/* ERR_CORRUPT: no path encrypts to this text. The cipher is not authenticated, so a success proves nothing. */
int name_cipher_decrypt(const struct bucket_key *key, const char *path, size_t size, char out[NAME_CIPHER_MAX + 1]);
/* The size of the encrypted path, without the terminator. */
size_t name_cipher_size(const char *path);
/* Whether the text has a part, and each has the characters and a length of an encrypted one. It needs no key. */
bool name_cipher_has_form(const char *path, size_t size);

#endif
