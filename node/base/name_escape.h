/* The commands store names as UTF-8 without control characters, but a local name may hold any byte. Each other byte
 * becomes the private-use character U+EF00 plus that byte, so that 255 bytes still fit into a key. Those
 * characters are themselves escaped byte by byte, which makes the mapping reversible.
 *
 * Only names whose metadata carries METADATA_ESCAPED are decoded. Any other name means exactly what it spells. */
#ifndef SHOAL_NAME_ESCAPE_H
#define SHOAL_NAME_ESCAPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NAME_ESCAPE_SIZE 3 /* bytes of UTF-8 for U+EF00 to U+EFFF */

void name_escape_byte(uint8_t byte, uint8_t out[NAME_ESCAPE_SIZE]);
/* Returns the byte for which the first character stands, or 0 if it is not an escape. The text is terminated, or has
 * NAME_ESCAPE_SIZE bytes. */
uint8_t name_escaped_byte(const uint8_t *text);

/* Writes the terminated stored form of a local path. Returns false if it does not fit into out_size bytes. */
bool name_escape(const char *path, char *out, size_t out_size);
/* The same for a job's input or output, whose name is stored as it is if it is UTF-8. */
bool name_escape_unless_text(const char *path, char *out, size_t out_size);
/* Decodes in place. It never produces NUL, '/' or '.', so the result has the same path components. */
void name_unescape(char *name);
bool name_has_escapes(const char *name);
/* Whether the text is UTF-8 without control characters. */
bool name_is_plain(const char *name);

#endif
