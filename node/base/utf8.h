/* Decodes UTF-8 as RFC 3629 defines it: without overlong forms, surrogates and values above U+10FFFF. Replicas judge
 * names and keys with these functions, so their results must not depend on a version of Unicode. */
#ifndef SHOAL_UTF8_H
#define SHOAL_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the size of the character with which the text begins, or 0 if there is none. NUL is a character. */
size_t utf8_decode(const void *text, size_t size, uint32_t *ret_point);
size_t utf8_size(const void *text, size_t size); /* The same, without the code point. */
bool utf8_is_valid(const void *text, size_t size);

#endif
