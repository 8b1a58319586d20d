/* Text in requests and responses: hexadecimal, base64, percent-encoding, numbers and dates. */
#ifndef SHOAL_HTTP_ENCODING_H
#define SHOAL_HTTP_ENCODING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/gateways/http/arena.h"

#define HTTP_BASE64_SIZE(bytes) (((bytes) + 2) / 3 * 4 + 1)
#define HTTP_DATE_SIZE 32

struct http_pair {
    const char *name, *value;
};

/* The value of the first pair with this name, or NULL. */
const char *http_pair_value(const struct http_pair *pairs, size_t count, const char *name);
/* Joins the values of each repeated name with commas, copying each value once. Returns the new count. */
size_t http_join_pairs(struct http_arena *arena, struct http_pair *pairs, size_t count);
bool http_starts_with(const char *text, const char *prefix);
/* These two return a copy: in lowercase, or without spaces and tabs at its ends. */
char *http_lowercase(struct http_arena *arena, const char *text, size_t size);
char *http_trim(struct http_arena *arena, const char *text, size_t size);

/* Writes 2 * size lowercase digits and a terminator. */
void http_hex(const void *bytes, size_t size, char *out);
/* Returns false unless `text` begins with 2 * size digits. */
bool http_parse_hex(const char *text, size_t size, uint8_t *out);
void http_base64(const void *bytes, size_t size, char *out);
/* Returns false unless `text` is padded base64 of at most `size_max` bytes. */
bool http_parse_base64(const char *text, size_t size_max, uint8_t *out, size_t *ret_size);

/* Encodes all but the unreserved characters of RFC 3986, and optionally the slash. */
char *http_url_encode(struct http_arena *arena, const char *text, bool keep_slash);
/* Returns NULL if the text encodes a zero byte. A percent sign without two digits stands for itself. */
char *http_url_decode(struct http_arena *arena, const char *text, size_t size, bool plus_is_space);
/* Splits and decodes "a=1&b". A name without a value gets "". Returns false above `count_max` pairs, or for a zero
 * byte. */
bool http_parse_query(struct http_arena *arena, const char *text, size_t count_max, struct http_pair **ret_pairs,
                      size_t *ret_count);

/* Accepts only decimal digits, up to INT64_MAX. */
bool http_parse_number(const char *text, uint64_t *ret_number);

/* Times are milliseconds since 1970. */
void http_format_date(uint64_t time_ms, char out[HTTP_DATE_SIZE]);     /* Sun, 06 Nov 1994 08:49:37 GMT */
void http_format_iso_date(uint64_t time_ms, char out[HTTP_DATE_SIZE]); /* 1994-11-06T08:49:37.000Z */
/* Accepts the three formats of RFC 9110 §5.6.7, and a numeric zone. An earlier time than 1970 gives 0. */
bool http_parse_date(const char *text, uint64_t *ret_time_ms);
/* Accepts 1994-11-06T08:49:37Z, also with a fraction or a numeric zone, and 19941106T084937Z. */
bool http_parse_iso_date(const char *text, uint64_t *ret_time_ms);

#endif
