/* Encrypts the content, the metadata and the seal of a file; ENCRYPTION.md has the formats. */
#include "crypto/sealed_file.h"

#include <sodium.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

static const uint8_t content_magic[] = {'R', 'C', 'L', 'O', 'N', 'E', 0, 0};

/* The members are bytes, so neither struct has padding. Numbers are little-endian. */
struct seal_record {
    uint8_t nonce[SEALED_NONCE_SIZE], size[8], mode[4], changed_ns[8];
    struct digest content, metadata;
};
struct seal_box {
    uint8_t magic[4], key_id[BUCKET_KEY_ID_SIZE], nonce[SEALED_NONCE_SIZE];
    uint8_t record[sizeof(struct seal_record) + SEALED_TAG_SIZE];
};
static const uint8_t seal_magic[] = {'S', 'H', 'S', 1}; /* an S3 summary begins with a CBOR array instead */

_Static_assert(sizeof(struct seal_box) == SEAL_SIZE && sizeof(content_magic) + SEALED_NONCE_SIZE == SEALED_HEADER_SIZE,
               "the formats have their published sizes");
_Static_assert(SEALED_NONCE_SIZE == crypto_secretbox_NONCEBYTES && SEALED_TAG_SIZE == crypto_secretbox_MACBYTES,
               "the blocks are secretboxes");
_Static_assert(SEALED_NONCE_SIZE == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES &&
                   SEALED_TAG_SIZE == crypto_aead_xchacha20poly1305_ietf_ABYTES,
               "the seal and the metadata have the same overhead");

static void put_number(uint8_t *out, size_t size, uint64_t value) {
    for (size_t i = 0; i < size; i++, value >>= 8) {
        out[i] = (uint8_t)value;
    }
}

static uint64_t get_number(const uint8_t *bytes, size_t size) {
    uint64_t value = 0;
    while (size > 0) {
        value = value << 8 | bytes[--size];
    }
    return value;
}

/* ---- content ---------------------------------------------------------------------------------------------------- */

uint64_t sealed_stored_size(uint64_t plain_size) {
    CHECK(plain_size <= SEALED_SIZE_MAX);
    return SEALED_HEADER_SIZE + plain_size +
           (plain_size + SEALED_BLOCK_PLAIN - 1) / SEALED_BLOCK_PLAIN * SEALED_TAG_SIZE;
}

uint64_t sealed_plain_size(uint64_t stored_size) {
    const uint64_t size = stored_size - MIN(stored_size, SEALED_HEADER_SIZE);
    const uint64_t last = size % SEALED_BLOCK_STORED;
    const uint64_t last_plain = last - MIN(last, SEALED_TAG_SIZE);
    return size / SEALED_BLOCK_STORED * SEALED_BLOCK_PLAIN + last_plain;
}

void sealed_header(const struct seal *seal, uint8_t out[SEALED_HEADER_SIZE]) {
    memcpy(out, content_magic, sizeof(content_magic));
    memcpy(out + sizeof(content_magic), seal->nonce, sizeof(seal->nonce));
}

static void block_nonce(const struct seal *seal, uint64_t index, uint8_t out[SEALED_NONCE_SIZE]) {
    put_number(out, SEALED_NONCE_SIZE, index);
    sodium_add(out, seal->nonce, SEALED_NONCE_SIZE);
}

void sealed_block_encrypt(const struct bucket_key *key, const struct seal *seal, uint64_t index, const uint8_t *plain,
                          size_t size, uint8_t *out) {
    uint8_t nonce[SEALED_NONCE_SIZE];
    block_nonce(seal, index, nonce);
    CHECK(crypto_secretbox_easy(out, plain, size, nonce, key->rclone.content) == 0);
}

bool sealed_block_decrypt(const struct bucket_key *key, const struct seal *seal, uint64_t index, const uint8_t *stored,
                          size_t size, uint8_t *out) {
    uint8_t nonce[SEALED_NONCE_SIZE];
    block_nonce(seal, index, nonce);
    return crypto_secretbox_open_easy(out, stored, size + SEALED_TAG_SIZE, nonce, key->rclone.content) == 0;
}

/* ---- metadata --------------------------------------------------------------------------------------------------- */

void sealed_metadata_encrypt(const struct bucket_key *key, const uint8_t nonce[SEALED_NONCE_SIZE], const uint8_t *plain,
                             size_t size, uint8_t *out) {
    memcpy(out, nonce, SEALED_NONCE_SIZE);
    CHECK(crypto_aead_xchacha20poly1305_ietf_encrypt(out + SEALED_NONCE_SIZE, NULL, plain, size, NULL, 0, NULL, nonce,
                                                     key->metadata) == 0);
}

bool sealed_metadata_decrypt(const struct bucket_key *key, const uint8_t *stored, size_t size, uint8_t *out) {
    if (size < SEALED_METADATA_OVERHEAD) {
        return false;
    }
    return crypto_aead_xchacha20poly1305_ietf_decrypt(out, NULL, NULL, stored + SEALED_NONCE_SIZE,
                                                      size - SEALED_NONCE_SIZE, NULL, 0, stored, key->metadata) == 0;
}

/* ---- the seal --------------------------------------------------------------------------------------------------- */

void seal_close(const struct bucket_key *key, const uint8_t nonce[SEALED_NONCE_SIZE], const char *name,
                const struct seal *seal, uint8_t out[SEAL_SIZE]) {
    struct seal_record r = {.content = seal->content, .metadata = seal->metadata};
    struct seal_box box;
    memcpy(r.nonce, seal->nonce, sizeof(r.nonce));
    put_number(r.size, sizeof(r.size), seal->size);
    put_number(r.mode, sizeof(r.mode), seal->mode);
    put_number(r.changed_ns, sizeof(r.changed_ns), seal->changed_ns);

    memcpy(box.magic, seal_magic, sizeof(box.magic));
    memcpy(box.key_id, key->id, sizeof(box.key_id));
    memcpy(box.nonce, nonce, sizeof(box.nonce));
    CHECK(crypto_aead_xchacha20poly1305_ietf_encrypt(box.record, NULL, (const uint8_t *)&r, sizeof(r),
                                                     (const uint8_t *)name, strlen(name), NULL, box.nonce,
                                                     key->seal) == 0);
    memcpy(out, &box, sizeof(box));
}

bool seal_open(const struct bucket_key *key, const uint8_t *bytes, size_t size, const char *name, struct seal *out) {
    struct seal_record r;
    struct seal_box box;
    if (!seal_is_present(bytes, size, NULL)) {
        return false;
    }
    memcpy(&box, bytes, sizeof(box));
    if (memcmp(box.key_id, key->id, sizeof(box.key_id)) != 0) {
        return false;
    }
    if (crypto_aead_xchacha20poly1305_ietf_decrypt((uint8_t *)&r, NULL, NULL, box.record, sizeof(box.record),
                                                   (const uint8_t *)name, strlen(name), box.nonce, key->seal) != 0) {
        return false;
    }

    *out = (struct seal){.size = get_number(r.size, sizeof(r.size)),
                         .mode = (uint32_t)get_number(r.mode, sizeof(r.mode)),
                         .changed_ns = get_number(r.changed_ns, sizeof(r.changed_ns)),
                         .content = r.content,
                         .metadata = r.metadata};
    memcpy(out->nonce, r.nonce, sizeof(out->nonce));
    return out->size <= SEALED_SIZE_MAX;
}

bool seal_is_present(const uint8_t *bytes, size_t size, const uint8_t *key_id) {
    return size == SEAL_SIZE && memcmp(bytes, seal_magic, sizeof(seal_magic)) == 0 &&
           (!key_id || memcmp(bytes + offsetof(struct seal_box, key_id), key_id, BUCKET_KEY_ID_SIZE) == 0);
}

bool seal_key_id(const uint8_t *bytes, size_t size, uint8_t out[BUCKET_KEY_ID_SIZE]) {
    if (!seal_is_present(bytes, size, NULL)) {
        return false;
    }
    memcpy(out, bytes + offsetof(struct seal_box, key_id), BUCKET_KEY_ID_SIZE);
    return true;
}

bool seal_has_stored_size(const struct seal *seal, uint64_t stored_size) {
    return (stored_size == 0 && seal->size == 0) || stored_size == sealed_stored_size(seal->size);
}

bool seal_open_metadata(const struct bucket_key *key, const struct seal *seal, const uint8_t *stored, size_t size,
                        size_t size_max, uint8_t *out, size_t *ret_size) {
    struct digest digest;
    digest_of(size > 0 ? stored : out, size, &digest);
    if (!digest_equal(&digest, &seal->metadata)) {
        return false;
    }
    if (size > size_max + SEALED_METADATA_OVERHEAD) {
        return false;
    }
    *ret_size = size > 0 ? size - SEALED_METADATA_OVERHEAD : 0;
    return size == 0 || sealed_metadata_decrypt(key, stored, size, out);
}
