/* JSON values as a backup stores them. The constructors abort if memory runs out; that is as safe as a kill. */
#ifndef SHOAL_BACKUP_RECORD_H
#define SHOAL_BACKUP_RECORD_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "crypto/digest.h"

/* As json_pack, but it never returns NULL. */
json_t *record_pack(const char *format, ...);
void record_append(json_t *array, json_t *item);                    /* takes the item */
void record_set(json_t *object, const char *member, json_t *value); /* takes the value */
/* Returns one line of JSON without a newline, for the caller to free. Takes the value. */
char *record_text(json_t *value);

/* A number above 2^53 becomes a decimal string (RFC 7493 §2.2), and bytes become hexadecimal. */
#define RECORD_EXACT_MAX ((uint64_t)1 << 53)
json_t *record_number(uint64_t number);
json_t *record_hex(const void *bytes, size_t size);

/* Decodes `size` bytes from valid digits. hex_decode takes constant time, for keys, and is many times slower. */
void record_unhex(const char *digits, size_t size, void *out);

/* These return false if the value is NULL or malformed. */
bool record_get_number(const json_t *object, const char *member, uint64_t *out);
bool record_get_bytes(const json_t *value, void *out, size_t size_max, size_t *ret_size);
bool record_get_digest(const json_t *value, struct digest *out);

/* A sealed line is the digest of a text, a space, the text and a newline. The caller frees it. */
char *record_seal(const char *text);
/* Returns the text, terminated within `line`, or NULL if the line is corrupt. */
char *record_unseal(char *line, size_t size);

#endif
