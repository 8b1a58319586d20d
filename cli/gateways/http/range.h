/* Byte ranges (RFC 9110 §14). */
#ifndef SHOAL_HTTP_RANGE_H
#define SHOAL_HTTP_RANGE_H

#include <stdbool.h>
#include <stdint.h>

struct http_range {
    uint64_t offset, length;
};

struct http_range_spec {
    bool is_suffix;       /* the last `last` bytes */
    uint64_t first, last; /* inclusive; `last` is UINT64_MAX if it is open */
};
/* Parses a Range header with one range. `text` may be NULL. */
bool http_parse_range(const char *text, struct http_range_spec *out);
/* Returns false if the range is unsatisfiable. */
bool http_resolve_range(const struct http_range_spec *spec, uint64_t size, struct http_range *out);

#endif
