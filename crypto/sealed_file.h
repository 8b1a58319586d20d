/* A file in an encrypted bucket: its content in the format of rclone's crypt remote, its metadata, and the seal that
 * binds both to its name; see ENCRYPTION.md. Every nonce must be random, and be used once. */
#ifndef SHOAL_SEALED_FILE_H
#define SHOAL_SEALED_FILE_H

#include "crypto/bucket_key.h"
#include "crypto/digest.h"

#define SEALED_NONCE_SIZE 24
#define SEALED_TAG_SIZE 16
#define SEALED_HEADER_SIZE 32
#define SEALED_BLOCK_PLAIN ((size_t)65536) /* only the last block may be shorter, and none is empty */
#define SEALED_BLOCK_STORED (SEALED_BLOCK_PLAIN + SEALED_TAG_SIZE)
#define SEALED_SIZE_MAX (UINT64_C(1) << 62)
#define SEALED_METADATA_OVERHEAD (SEALED_NONCE_SIZE + SEALED_TAG_SIZE)
#define SEAL_SIZE 168

struct seal {
    uint8_t nonce[SEALED_NONCE_SIZE]; /* of the content's first block */
    uint64_t size;                    /* of the plain content */
    uint32_t mode;
    uint64_t changed_ns;
    struct digest content;  /* the file digest of the plain content */
    struct digest metadata; /* of the encrypted metadata */
};

/* ---- content ---- */

uint64_t sealed_stored_size(uint64_t plain_size); /* at most SEALED_SIZE_MAX */
uint64_t sealed_plain_size(uint64_t stored_size);
void sealed_header(const struct seal *seal, uint8_t out[SEALED_HEADER_SIZE]);
/* `size` is that of the plain text in both. The stored block has SEALED_TAG_SIZE bytes more. */
void sealed_block_encrypt(const struct bucket_key *key, const struct seal *seal, uint64_t index, const uint8_t *plain,
                          size_t size, uint8_t *out);
bool sealed_block_decrypt(const struct bucket_key *key, const struct seal *seal, uint64_t index, const uint8_t *stored,
                          size_t size, uint8_t *out);

/* ---- metadata; `size` is that of the input ---- */

void sealed_metadata_encrypt(const struct bucket_key *key, const uint8_t nonce[SEALED_NONCE_SIZE], const uint8_t *plain,
                             size_t size, uint8_t *out);
bool sealed_metadata_decrypt(const struct bucket_key *key, const uint8_t *stored, size_t size, uint8_t *out);

/* ---- the seal; `name` is the plain name without its bucket ---- */

void seal_close(const struct bucket_key *key, const uint8_t nonce[SEALED_NONCE_SIZE], const char *name,
                const struct seal *seal, uint8_t out[SEAL_SIZE]);
bool seal_open(const struct bucket_key *key, const uint8_t *bytes, size_t size, const char *name, struct seal *out);
/* Whether the content of an opened seal can have this size. A folder is stored without a header. */
bool seal_has_stored_size(const struct seal *seal, uint64_t stored_size);
/* Verifies and decrypts the metadata of an opened seal, which may be empty, into at most `size_max` bytes. */
bool seal_open_metadata(const struct bucket_key *key, const struct seal *seal, const uint8_t *stored, size_t size,
                        size_t size_max, uint8_t *out, size_t *ret_size);
/* Whether the bytes look like a seal, of the key with this id unless it is NULL. It needs no key, and proves nothing.
 */
bool seal_is_present(const uint8_t *bytes, size_t size, const uint8_t *key_id);
/* Reads the key id of a seal. Returns false if the bytes are none. */
bool seal_key_id(const uint8_t *bytes, size_t size, uint8_t out[BUCKET_KEY_ID_SIZE]);

#endif
