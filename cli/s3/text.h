/* The encodings of S3: hexadecimal, base64, percent-encoding, numbers and dates. */
#ifndef SHOAL_S3_TEXT_H
#define SHOAL_S3_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/s3/arena.h"

#define S3_BASE64_SIZE(bytes) (((bytes) + 2) / 3 * 4 + 1)
#define S3_DATE_SIZE 32

struct s3_pair {
    const char *name, *value;
};

/* The value of the first pair with this name, or NULL. */
const char *s3_pair_value(const struct s3_pair *pairs, size_t count, const char *name);
/* Joins the values of each repeated name with commas, copying each value once. Returns the new count. */
size_t s3_join_pairs(struct s3_arena *a, struct s3_pair *pairs, size_t count);
bool s3_starts_with(const char *text, const char *prefix);
/* These two return a copy: in lowercase, or without spaces and tabs at its ends. */
char *s3_lowercase(struct s3_arena *a, const char *text, size_t size);
char *s3_trim(struct s3_arena *a, const char *text, size_t size);

/* Writes 2 * size lowercase digits and a terminator. */
void s3_hex(const void *bytes, size_t size, char *out);
/* Returns false unless `text` begins with 2 * size digits. */
bool s3_parse_hex(const char *text, size_t size, uint8_t *out);
void s3_base64(const void *bytes, size_t size, char *out);
/* Returns false unless `text` is padded base64 of at most `size_max` bytes. */
bool s3_parse_base64(const char *text, size_t size_max, uint8_t *out, size_t *ret_size);

/* Encodes all but the unreserved characters of RFC 3986, and optionally the slash. */
char *s3_url_encode(struct s3_arena *a, const char *text, bool keep_slash);
/* Returns NULL if the text encodes a zero byte. A percent sign without two digits stands for itself. */
char *s3_url_decode(struct s3_arena *a, const char *text, size_t size, bool plus_is_space);
/* Splits and decodes "a=1&b". A name without a value gets "". Returns false above `count_max` pairs, or for a zero
 * byte. */
bool s3_parse_query(struct s3_arena *a, const char *text, size_t count_max, struct s3_pair **ret_pairs,
                    size_t *ret_count);

/* The size of the UTF-8 character at the start of the text, or 0 if there is none. */
size_t s3_utf8_size(const char *text, size_t size);
bool s3_is_utf8(const char *text, size_t size);
/* Accepts only decimal digits, up to INT64_MAX. */
bool s3_parse_number(const char *text, uint64_t *ret_number);

/* Times are milliseconds since 1970. */
void s3_http_date(uint64_t time_ms, char out[S3_DATE_SIZE]); /* Sun, 06 Nov 1994 08:49:37 GMT */
void s3_iso_date(uint64_t time_ms, char out[S3_DATE_SIZE]);  /* 1994-11-06T08:49:37.000Z */
/* Accepts the three formats of RFC 9110 §5.6.7, and a numeric zone. An earlier time than 1970 gives 0. */
bool s3_parse_http_date(const char *text, uint64_t *ret_time_ms);
/* Accepts 1994-11-06T08:49:37Z, also with a fraction or a numeric zone, and 19941106T084937Z. */
bool s3_parse_iso_date(const char *text, uint64_t *ret_time_ms);

#endif
