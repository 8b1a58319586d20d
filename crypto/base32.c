/* Base 32 without padding, in any alphabet (RFC 4648 §6). */
#include <string.h>

#include "crypto/base32_internal.h"

#define ALPHABET_SIZE 32

void base32_encode(const char *alphabet, const uint8_t *bytes, size_t size, char *out) {
    uint32_t pending = 0, bits = 0;
    for (size_t i = 0; i < size; i++) {
        pending = (pending & 0xffu) << 8 | bytes[i];
        for (bits += 8; bits >= 5; bits -= 5) {
            *out++ = alphabet[(pending >> (bits - 5)) % ALPHABET_SIZE];
        }
    }
    if (bits > 0) {
        *out = alphabet[(pending << (5 - bits)) % ALPHABET_SIZE];
    }
}

bool base32_decode(const char *alphabet, const char *text, size_t size, uint8_t *out) {
    uint32_t pending = 0, bits = 0;
    for (size_t i = 0; i < size; i++) {
        const char *found = memchr(alphabet, text[i], ALPHABET_SIZE);
        if (!found) {
            return false;
        }
        pending = pending << 5 | (uint32_t)(found - alphabet);
        bits += 5;
        if (bits >= 8) {
            bits -= 8;
            *out++ = (uint8_t)(pending >> bits);
            pending &= (1u << bits) - 1;
        }
    }
    return bits < 5 && pending == 0;
}
