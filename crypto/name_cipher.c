/* EME is from Halevi and Rogaway, "A Parallelizable Enciphering Mode" (2003), whose names the variables have. libsodium
 * has no bare AES block, so this loads libcrypto when a thread first needs it. */
#include "crypto/name_cipher.h"

#include <sodium.h>
#include <string.h>

#include "crypto/base32_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/libcrypto.h"

#define BLOCK 16
#define PART_MAX BASE32_BYTES(NAME_CIPHER_MAX)
#define BASE32_HEX "0123456789abcdefghijklmnopqrstuv"
#define GF_REDUCTION 0x87 /* x^7 + x^2 + x + 1 */

struct eme {
    EVP_CIPHER_CTX *context; /* it encrypts or decrypts */
    uint8_t l[BLOCK];
    const uint8_t *tweak;
};

/* ---- EME -------------------------------------------------------------------------------------------------------- */

static void cipher_blocks(const struct eme *e, uint8_t *blocks, size_t size) {
    int written = 0;
    CHECK(libcrypto()->EVP_CipherUpdate(e->context, blocks, &written, blocks, (int)size) == 1 && written == (int)size);
}

static void xor_block(uint8_t *block, const uint8_t *with) {
    for (size_t i = 0; i < BLOCK; i++) {
        block[i] ^= with[i];
    }
}

/* Multiplies by two in GF(2^128), with the least significant byte first. */
static void double_block(uint8_t block[BLOCK]) {
    const unsigned carry = block[BLOCK - 1] >> 7;
    for (size_t i = BLOCK - 1; i > 0; i--) {
        block[i] = (uint8_t)(block[i] << 1 | block[i - 1] >> 7);
    }
    block[0] = (uint8_t)((unsigned)block[0] << 1 ^ carry * GF_REDUCTION);
}

static void mask_blocks(const struct eme *e, uint8_t *blocks, size_t size) {
    uint8_t l[BLOCK];
    memcpy(l, e->l, BLOCK);
    for (size_t at = 0; at < size; at += BLOCK) {
        xor_block(blocks + at, l);
        double_block(l);
    }
    sodium_memzero(l, sizeof(l));
}

/* Adds the tweak and all other blocks to the first one. */
static void fold_blocks(const struct eme *e, uint8_t *blocks, size_t size) {
    xor_block(blocks, e->tweak);
    for (size_t at = BLOCK; at < size; at += BLOCK) {
        xor_block(blocks, blocks + at);
    }
}

/* Both directions have the same steps. The first block holds PPP1, MP, MC and CCC1 in turn. */
static void eme_transform(const struct eme *e, uint8_t *blocks, size_t size) {
    uint8_t m[BLOCK];
    mask_blocks(e, blocks, size);
    cipher_blocks(e, blocks, size);
    fold_blocks(e, blocks, size);
    memcpy(m, blocks, BLOCK);
    cipher_blocks(e, blocks, BLOCK);
    xor_block(m, blocks);
    for (size_t at = BLOCK; at < size; at += BLOCK) {
        double_block(m);
        xor_block(blocks + at, m);
    }
    fold_blocks(e, blocks, size);
    cipher_blocks(e, blocks, size);
    mask_blocks(e, blocks, size);
    sodium_memzero(m, sizeof(m));
}

static int set_key(const struct eme *e, const struct bucket_key *key, bool encrypts) {
    const EVP_CIPHER *cipher = libcrypto()->EVP_aes_256_ecb();
    if (libcrypto()->EVP_CipherInit_ex(e->context, cipher, NULL, key->rclone.name, NULL, encrypts) != 1) {
        return ERR_IO;
    }
    if (libcrypto()->EVP_CIPHER_CTX_set_padding(e->context, 0) != 1) {
        return ERR_IO;
    }
    return 0;
}

static int eme_init(struct eme *e, const struct bucket_key *key, bool encrypts) {
    *e = (struct eme){.tweak = key->rclone.tweak};
    const char *failure = libcrypto_load();
    if (failure) {
        return ERR_IO;
    }
    e->context = libcrypto()->EVP_CIPHER_CTX_new();
    if (!e->context) {
        return ERR_NOMEM;
    }

    /* In both directions, L is twice the encryption of zeros. */
    TRY(set_key(e, key, true));
    cipher_blocks(e, e->l, BLOCK);
    double_block(e->l);
    if (encrypts) {
        return 0;
    }
    return set_key(e, key, false);
}

static void eme_release(struct eme *e) {
    if (e->context) {
        libcrypto()->EVP_CIPHER_CTX_free(e->context);
    }
    sodium_memzero(e, sizeof(*e));
}

/* ---- paths ------------------------------------------------------------------------------------------------------ */

/* These two append to the `*used` bytes of `out`. The padding is that of PKCS #7. */
static int encrypt_part(const struct eme *e, const char *part, size_t size, char *out, size_t *used) {
    uint8_t blocks[PART_MAX];
    const size_t padding = BLOCK - size % BLOCK, padded = size + padding;
    if (padded > PART_MAX || BASE32_SIZE(padded) > NAME_CIPHER_MAX - *used) {
        return ERR_TOO_LARGE;
    }
    memcpy(blocks, part, size);
    memset(blocks + size, (int)padding, padding);
    eme_transform(e, blocks, padded);
    base32_encode(BASE32_HEX, blocks, padded, out + *used);
    *used += BASE32_SIZE(padded);
    return 0;
}

static int decrypt_part(const struct eme *e, const char *part, size_t size, char *out, size_t *used) {
    uint8_t blocks[PART_MAX] = {0};
    const size_t padded = BASE32_BYTES(size);
    if (padded == 0 || padded % BLOCK != 0) {
        return ERR_CORRUPT;
    }
    if (!base32_decode(BASE32_HEX, part, size, blocks)) {
        return ERR_CORRUPT;
    }
    eme_transform(e, blocks, padded);

    const size_t padding = blocks[padded - 1];
    if (padding == 0 || padding > BLOCK || padding >= padded) {
        return ERR_CORRUPT;
    }
    const size_t plain = padded - padding;
    if (memchr(blocks, '/', plain) || memchr(blocks, '\0', plain)) {
        return ERR_CORRUPT;
    }
    for (size_t i = plain; i < padded; i++) {
        if (blocks[i] != padding) {
            return ERR_CORRUPT;
        }
    }
    memcpy(out + *used, blocks, plain);
    *used += plain;
    return 0;
}

/* Slashes are copied as they are. */
static int transform_parts(const struct eme *e, bool encrypts, const char *path, size_t size, char *out, size_t *used) {
    if (size > NAME_CIPHER_MAX) {
        return ERR_TOO_LARGE;
    }
    for (size_t at = 0; at < size;) {
        if (path[at] == '/') {
            if (*used >= NAME_CIPHER_MAX) {
                return ERR_TOO_LARGE;
            }
            out[(*used)++] = path[at++];
            continue;
        }
        const char *slash = memchr(path + at, '/', size - at);
        const size_t end = slash ? (size_t)(slash - path) : size;
        if (encrypts) {
            TRY(encrypt_part(e, path + at, end - at, out, used));
        } else {
            TRY(decrypt_part(e, path + at, end - at, out, used));
        }
        at = end;
    }
    return 0;
}

static int transform_path(const struct bucket_key *key, bool encrypts, const char *path, size_t size, char *out) {
    struct eme e;
    size_t used = 0;
    int rc = eme_init(&e, key, encrypts);
    if (rc == 0) {
        rc = transform_parts(&e, encrypts, path, size, out, &used);
    }
    out[used] = '\0';
    eme_release(&e);
    return rc;
}

int name_cipher_encrypt(const struct bucket_key *key, const char *path, size_t size, char out[NAME_CIPHER_MAX + 1]) {
    return transform_path(key, true, path, size, out);
}

int name_cipher_decrypt(const struct bucket_key *key, const char *path, size_t size, char out[NAME_CIPHER_MAX + 1]) {
    return transform_path(key, false, path, size, out);
}

size_t name_cipher_size(const char *path) {
    size_t total = 0;
    while (*path != '\0') {
        if (*path == '/') {
            total++;
            path++;
            continue;
        }
        const size_t size = strcspn(path, "/");
        total += BASE32_SIZE(size + BLOCK - size % BLOCK);
        path += size;
    }
    return total;
}

bool name_cipher_has_form(const char *path, size_t size) {
    bool has_part = false;
    size_t length = 0;
    for (size_t i = 0; i <= size; i++) {
        const bool ends_part = i == size || path[i] == '/';
        if (!ends_part) {
            if (!memchr(BASE32_HEX, path[i], strlen(BASE32_HEX))) {
                return false;
            }
            length++;
        } else if (length > 0) {
            if (BASE32_BYTES(length) == 0 || BASE32_BYTES(length) % BLOCK != 0) {
                return false;
            }
            has_part = true;
            length = 0;
        }
    }
    return has_part;
}
