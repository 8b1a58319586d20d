/* Base 32 (RFC 4648 §6) without padding, in any alphabet of 32 characters. The texts have no terminator. */
#ifndef SHOAL_BASE32_H
#define SHOAL_BASE32_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BASE32_SIZE(bytes) (((bytes)*8 + 4) / 5)
#define BASE32_BYTES(characters) ((characters)*5 / 8)

void base32_encode(const char *alphabet, const uint8_t *bytes, size_t size, char *out);
/* Writes BASE32_BYTES(size) bytes. Returns false unless base32_encode would produce this text. */
bool base32_decode(const char *alphabet, const char *text, size_t size, uint8_t *out);

#endif
