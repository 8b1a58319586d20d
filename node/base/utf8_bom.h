/* The byte order mark that some editors put at the start of a UTF-8 file. Parsers of users' files skip it. */
#ifndef SHOAL_UTF8_BOM_H
#define SHOAL_UTF8_BOM_H

#include <string.h>

#define UTF8_BOM "\xef\xbb\xbf"

/* The size of the mark at the start of these bytes, or 0. */
static inline size_t utf8_bom_size(const char *text, size_t size) {
    return size >= strlen(UTF8_BOM) && memcmp(text, UTF8_BOM, strlen(UTF8_BOM)) == 0 ? strlen(UTF8_BOM) : 0;
}

#endif
