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

static bool set_key(const struct eme *e, const struct bucket_key *key, bool encrypts) {
    return libcrypto()->EVP_CipherInit_ex(e->context, libcrypto()->EVP_aes_256_ecb(), NULL, key->rclone.name, NULL,
                                          encrypts) == 1 &&
           libcrypto()->EVP_CIPHER_CTX_set_padding(e->context, 0) == 1;
}

static int eme_init(struct eme *e, const struct bucket_key *key, bool encrypts) {
    *e = (struct eme){.tweak = key->rclone.tweak};
    const char *failure = libcrypto_load();
    if (failure) {
        return ERR_IO;
    }
    e->context = libcrypto()->EVP_CIPHER_CTX_new();
    if (!e->context || !set_key(e, key, true)) {
        return e->context ? ERR_IO : ERR_NOMEM;
    }
    cipher_blocks(e, e->l, BLOCK);
    double_block(e->l);
    return encrypts || set_key(e, key, false) ? 0 : ERR_IO;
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
    if (padded == 0 || padded % BLOCK != 0 || !base32_decode(BASE32_HEX, part, size, blocks)) {
        return ERR_CORRUPT;
    }
    eme_transform(e, blocks, padded);
    const size_t padding = blocks[padded - 1], plain = padded - padding;
    bool valid = padding > 0 && padding <= BLOCK && padding < padded;
    for (size_t i = 0; valid && i < padded; i++) {
        valid = i < plain ? blocks[i] != '/' && blocks[i] != '\0' : blocks[i] == padding;
    }
    if (!valid) {
        return ERR_CORRUPT;
    }
    memcpy(out + *used, blocks, plain);
    *used += plain;
    return 0;
}

static int transform_path(const struct bucket_key *key, bool encrypts, const char *path, size_t size, char *out) {
    struct eme e;
    size_t used = 0;
    int rc = eme_init(&e, key, encrypts);
    rc = rc == 0 && size > NAME_CIPHER_MAX ? ERR_TOO_LARGE : rc;
    for (size_t at = 0; rc == 0 && at < size;) {
        const char *slash = memchr(path + at, '/', size - at);
        const size_t part_size = slash ? (size_t)(slash - path) - at : size - at;
        if (part_size > 0) {
            rc = (encrypts ? encrypt_part : decrypt_part)(&e, path + at, part_size, out, &used);
            at += part_size;
        } else if (used < NAME_CIPHER_MAX) {
            out[used++] = path[at++];
        } else {
            rc = ERR_TOO_LARGE;
        }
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
    for (size_t size; *path != '\0'; path += size > 0 ? size : 1) {
        size = strcspn(path, "/");
        total += size > 0 ? BASE32_SIZE(size + BLOCK - size % BLOCK) : 1;
    }
    return total;
}

bool name_cipher_has_form(const char *path, size_t size) {
    bool has_part = false;
    size_t length = 0;
    for (size_t i = 0; i <= size; i++) {
        if (i < size && memchr(BASE32_HEX, path[i], strlen(BASE32_HEX))) {
            length++;
            continue;
        }
        const bool has_blocks = BASE32_BYTES(length) > 0 && BASE32_BYTES(length) % BLOCK == 0;
        if ((i < size && path[i] != '/') || (length > 0 && !has_blocks)) {
            return false;
        }
        has_part = has_part || has_blocks;
        length = 0;
    }
    return has_part;
}
