/* Parses and resolves a single byte range (RFC 9110 §14.1.2). */
#include "cli/gateways/http/range.h"

#include <string.h>
#include <strings.h>

#include "crypto/minmax.h"

#define BYTES_UNIT "bytes="

/* Returns false without a digit. A number that is too large for any object becomes INT64_MAX. */
static bool take_number(const char **at, uint64_t *ret_number) {
    const char *start = *at;
    for (*ret_number = 0; **at >= '0' && **at <= '9'; (*at)++) {
        if (*ret_number >= INT64_MAX / 10) {
            *ret_number = INT64_MAX;
        } else {
            *ret_number = *ret_number * 10 + (uint64_t)(**at - '0');
        }
    }
    return *at > start;
}

bool http_parse_range(const char *text, struct http_range_spec *out) {
    if (!text || strncasecmp(text, BYTES_UNIT, strlen(BYTES_UNIT)) != 0) {
        return false;
    }
    const char *at = text + strlen(BYTES_UNIT);
    out->is_suffix = !take_number(&at, &out->first);
    if (*at++ != '-') {
        return false;
    }
    bool has_last = take_number(&at, &out->last);
    if (!has_last) {
        out->last = UINT64_MAX;
    }
    if (*at != '\0') {
        return false;
    }
    if (out->is_suffix) {
        return has_last;
    }
    return out->first <= out->last;
}

bool http_resolve_range(const struct http_range_spec *spec, uint64_t size, struct http_range *out) {
    if (spec->is_suffix) {
        *out = (struct http_range){size - MIN(spec->last, size), MIN(spec->last, size)};
        return spec->last > 0;
    }
    if (spec->first >= size) {
        return false;
    }
    *out = (struct http_range){spec->first, MIN(spec->last, size - 1) - spec->first + 1};
    return true;
}
