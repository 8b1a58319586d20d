/* Any bytes as a recovery key, a key file, a name in either direction, a seal and metadata. What decodes must encode to
 * the same bytes. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/identity.h"
#include "crypto/name_cipher.h"
#include "crypto/sealed_file.h"

#define INPUT_MAX 4096

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_keys(const char *text, size_t size) {
    char canonical[BUCKET_KEY_FILE_SIZE];
    uint8_t secret[BUCKET_SECRET_SIZE], again[BUCKET_SECRET_SIZE];
    struct bucket_key key;
    if (bucket_key_parse_recovery(text, size, secret)) {
        bucket_key_format_recovery(secret, canonical);
        CHECK(bucket_key_parse_recovery(canonical, strlen(canonical), again));
        CHECK(memcmp(secret, again, sizeof(secret)) == 0);
    }
    if (bucket_key_parse_file(text, size, &key) && bucket_key_id_is_set(key.id)) {
        struct bucket_key reread;
        bucket_key_format_file(&key, canonical);
        CHECK(bucket_key_parse_file(canonical, strlen(canonical), &reread));
        CHECK(memcmp(&reread, &key, sizeof(key)) == 0);
    }
}

static void check_names(const struct bucket_key *key, const char *text, size_t size) {
    char there[NAME_CIPHER_MAX + 1], back[NAME_CIPHER_MAX + 1];
    if (name_cipher_decrypt(key, text, size, there) == 0) {
        CHECK(name_cipher_encrypt(key, there, strlen(there), back) == 0);
        CHECK(strlen(back) == size && memcmp(back, text, size) == 0);
    }
    if (!memchr(text, '\0', size) && name_cipher_encrypt(key, text, size, there) == 0) {
        CHECK(name_cipher_decrypt(key, there, strlen(there), back) == 0);
        CHECK(strlen(back) == size && memcmp(back, text, size) == 0);
    }
}

/* The input is also laid over a valid seal, whose key id a fuzzer would never find. */
static void check_seal(const struct bucket_key *key, const uint8_t *data, size_t size) {
    uint8_t valid[SEAL_SIZE], changed[SEAL_SIZE], plain[INPUT_MAX];
    struct seal seal = {.size = size};
    seal_close(key, seal.nonce, "name", &seal, valid);
    for (size_t i = 0; i < SEAL_SIZE; i++) {
        changed[i] = valid[i] ^ (i < size ? data[i] : 0);
    }
    CHECK(seal_open(key, changed, SEAL_SIZE, "name", &seal) == (memcmp(changed, valid, SEAL_SIZE) == 0));
    CHECK(!seal_open(key, data, size, "other", &seal) && !sealed_metadata_decrypt(key, data, size, plain));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct bucket_key key = {.rclone = {.name = {1}, .tweak = {2}}, .seal = {3}, .metadata = {4}, .id = {5}};
    CHECK(crypto_init() == 0);
    if (size > 0 && size <= INPUT_MAX) {
        check_keys((const char *)data, size);
        check_names(&key, (const char *)data, size);
        check_seal(&key, data, size);
    }
    return 0;
}
