/* BLAKE2b-256 of single inputs, and hex encoding, through libsodium. */
#include "crypto/digest.h"

#include <sodium.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest_kernel_internal.h"
#include "crypto/errors.h"

_Static_assert(DIGEST_SIZE == crypto_generichash_BYTES, "BLAKE2b-256");

const struct digest_kernel digest_kernel_libsodium = {.name = "libsodium", .lanes = 1};

void digest_of(const void *bytes, size_t size, struct digest *out) {
    CHECK(bytes || size == 0);
    CHECK(crypto_generichash(out->bytes, DIGEST_SIZE, bytes, size, NULL, 0) == 0);
}

void digest_of_parts(const struct digest_part *parts, size_t count, struct digest *out) {
    CHECK(parts || count == 0);
    crypto_generichash_state state;
    CHECK(crypto_generichash_init(&state, NULL, 0, DIGEST_SIZE) == 0);
    for (size_t i = 0; i < count; i++) {
        uint8_t length[8];
        for (size_t b = 0; b < sizeof(length); b++) {
            length[b] = (uint8_t)((uint64_t)parts[i].size >> (56 - 8 * b));
        }
        CHECK(parts[i].bytes || parts[i].size == 0);
        CHECK(crypto_generichash_update(&state, length, sizeof(length)) == 0);
        CHECK(crypto_generichash_update(&state, parts[i].bytes, parts[i].size) == 0);
    }
    CHECK(crypto_generichash_final(&state, out->bytes, DIGEST_SIZE) == 0);
    sodium_memzero(&state, sizeof(state)); /* a part may be a secret */
}

_Static_assert(sizeof(struct digest_state) == sizeof(crypto_generichash_state), "a state is libsodium's");
_Static_assert(_Alignof(struct digest_state) >= _Alignof(crypto_generichash_state), "and lies where it may");

static crypto_generichash_state *generic(struct digest_state *s) {
    return (crypto_generichash_state *)(void *)s->opaque;
}

void digest_begin(struct digest_state *s) {
    CHECK(crypto_generichash_init(generic(s), NULL, 0, DIGEST_SIZE) == 0);
}

void digest_add(struct digest_state *s, const void *bytes, size_t size) {
    CHECK(bytes || size == 0);
    CHECK(crypto_generichash_update(generic(s), bytes, size) == 0);
}

void digest_end(struct digest_state *s, struct digest *out) {
    CHECK(crypto_generichash_final(generic(s), out->bytes, DIGEST_SIZE) == 0);
}

void digest_keyed(const uint8_t key[32], const void *bytes, size_t size, struct digest *out) {
    CHECK(bytes || size == 0);
    CHECK(crypto_generichash(out->bytes, DIGEST_SIZE, bytes, size, key, 32) == 0);
}

int digest_equal(const struct digest *a, const struct digest *b) {
    return sodium_memcmp(a->bytes, b->bytes, DIGEST_SIZE) == 0;
}

void hex_encode(const uint8_t *bytes, size_t size, char *out) {
    CHECK(size < SIZE_MAX / 2);
    CHECK(sodium_bin2hex(out, HEX_SIZE(size), bytes, size) == out);
}

int hex_decode(const char *text, size_t size, uint8_t *out) {
    CHECK(size < SIZE_MAX / 2);
    const size_t digits = strspn(text, "0123456789abcdefABCDEF");
    if (digits != 2 * size || text[digits] != '\0') {
        return ERR_INVALID;
    }
    size_t decoded;
    CHECK(sodium_hex2bin(out, size, text, digits, NULL, &decoded, NULL) == 0);
    CHECK(decoded == size);
    return 0;
}
