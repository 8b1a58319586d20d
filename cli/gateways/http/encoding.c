/* The text encodings of HTTP: URLs, queries, hexadecimal, base64, numbers and dates. */
#include "cli/gateways/http/encoding.h"

#include <ctype.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "crypto/count_of.h"
#include "crypto/minmax.h"

#define DIGITS "0123456789"

const char *http_pair_value(const struct http_pair *pairs, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++) {
        if (pairs[i].name[0] == name[0] && strcmp(pairs[i].name, name) == 0) {
            return pairs[i].value;
        }
    }
    return NULL;
}

size_t http_join_pairs(struct http_arena *arena, struct http_pair *pairs, size_t count) {
    for (size_t i = 0; i < count; i++) {
        size_t first_size = strlen(pairs[i].value), size = first_size, kept = i + 1;
        for (size_t k = i + 1; k < count; k++) {
            if (strcmp(pairs[k].name, pairs[i].name) == 0) {
                size += 1 + strlen(pairs[k].value);
            }
        }
        if (size == first_size) {
            continue;
        }
        char *joined = http_arena_alloc(arena, size + 1), *end = mempcpy(joined, pairs[i].value, first_size);
        for (size_t k = i + 1; k < count; k++) {
            if (strcmp(pairs[k].name, pairs[i].name) == 0) {
                *end++ = ',';
                end = mempcpy(end, pairs[k].value, strlen(pairs[k].value));
            } else {
                pairs[kept++] = pairs[k];
            }
        }
        pairs[i].value = joined;
        count = kept;
    }
    return count;
}

bool http_starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

char *http_lowercase(struct http_arena *arena, const char *text, size_t size) {
    char *copy = http_arena_copy(arena, text, size);
    for (size_t i = 0; i < size; i++) {
        copy[i] = (char)tolower((unsigned char)copy[i]);
    }
    return copy;
}

char *http_trim(struct http_arena *arena, const char *text, size_t size) {
    for (; size > 0 && isblank((unsigned char)text[0]); size--) {
        text++;
    }
    while (size > 0 && isblank((unsigned char)text[size - 1])) {
        size--;
    }
    return http_arena_copy(arena, text, size);
}

void http_hex(const void *bytes, size_t size, char *out) {
    (void)sodium_bin2hex(out, 2 * size + 1, bytes, size);
}

bool http_parse_hex(const char *text, size_t size, uint8_t *out) {
    return strnlen(text, 2 * size) == 2 * size && sodium_hex2bin(out, size, text, 2 * size, NULL, NULL, NULL) == 0;
}

void http_base64(const void *bytes, size_t size, char *out) {
    (void)sodium_bin2base64(out, HTTP_BASE64_SIZE(size), bytes, size, sodium_base64_VARIANT_ORIGINAL);
}

bool http_parse_base64(const char *text, size_t size_max, uint8_t *out, size_t *ret_size) {
    return sodium_base642bin(out, size_max, text, strlen(text), NULL, ret_size, NULL, sodium_base64_VARIANT_ORIGINAL) ==
           0;
}

char *http_url_encode(struct http_arena *arena, const char *text, bool keep_slash) {
    char *encoded = http_arena_alloc(arena, 3 * strlen(text) + 1), *out = encoded;
    for (const unsigned char *at = (const unsigned char *)text; *at; at++) {
        if (isalnum(*at) || strchr("-._~", *at) || (*at == '/' && keep_slash)) {
            *out++ = (char)*at;
        } else {
            *out++ = '%';
            *out++ = "0123456789ABCDEF"[*at >> 4];
            *out++ = "0123456789ABCDEF"[*at & 15];
        }
    }
    return encoded;
}

char *http_url_decode(struct http_arena *arena, const char *text, size_t size, bool plus_is_space) {
    char *decoded = http_arena_alloc(arena, size + 1), *out = decoded;
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = (uint8_t)text[i], escaped;
        if (byte == '+' && plus_is_space) {
            byte = ' ';
        }
        if (byte == '%' && size - i > 2 && http_parse_hex(text + i + 1, 1, &escaped)) {
            byte = escaped;
            i += 2;
        }
        if (byte == 0) {
            return NULL;
        }
        *out++ = (char)byte;
    }
    return decoded;
}

bool http_parse_query(struct http_arena *arena, const char *text, size_t count_max, struct http_pair **ret_pairs,
                      size_t *ret_count) {
    size_t capacity = 1, count = 0;
    for (const char *at = text; *at && capacity < count_max; at++) {
        if (*at == '&') {
            capacity++;
        }
    }

    struct http_pair *pairs = http_arena_alloc(arena, capacity * sizeof(*pairs));
    for (const char *at = text + strspn(text, "&"); *at; at += strspn(at, "&")) {
        size_t size = strcspn(at, "&"), name_size = strcspn(at, "&=");
        const size_t skipped = MIN(name_size + 1, size); /* the name, and its '=' if it has one */
        struct http_pair pair = {http_url_decode(arena, at, name_size, true),
                                 http_url_decode(arena, at + skipped, size - skipped, true)};
        if (count == count_max || !pair.name || !pair.value) {
            return false;
        }
        pairs[count++] = pair;
        at += size;
    }
    *ret_pairs = pairs;
    *ret_count = count;
    return true;
}

bool http_parse_number(const char *text, uint64_t *ret_number) {
    if (text[0] == '\0' || text[strspn(text, DIGITS)] != '\0') {
        return false;
    }
    const uint64_t number = strtoull(text, NULL, 10);
    if (number > INT64_MAX) {
        return false;
    }
    *ret_number = number;
    return true;
}

/* The program never sets a locale, so the names of days and months are English. */
static struct tm calendar_time(uint64_t time_ms) {
    const uint64_t end_of_9999 = 253402300799;
    time_t seconds = (time_t)MIN(time_ms / 1000, end_of_9999);
    struct tm t = {0};
    (void)gmtime_r(&seconds, &t);
    return t;
}

void http_format_date(uint64_t time_ms, char out[HTTP_DATE_SIZE]) {
    struct tm t = calendar_time(time_ms);
    (void)strftime(out, HTTP_DATE_SIZE, "%a, %d %b %Y %H:%M:%S GMT", &t);
}

void http_format_iso_date(uint64_t time_ms, char out[HTTP_DATE_SIZE]) {
    struct tm t = calendar_time(time_ms);
    size_t size = strftime(out, HTTP_DATE_SIZE, "%Y-%m-%dT%H:%M:%S", &t);
    (void)snprintf(out + size, HTTP_DATE_SIZE - size, ".%03uZ", (unsigned)(time_ms % 1000));
}

/* Reads the zone that ends a date. */
static bool finish_date(struct tm *t, const char *zone, unsigned fraction_ms, uint64_t *ret_time_ms) {
    struct tm offset = {0};
    const char *end = "";
    if (strcmp(zone, "Z") != 0) {
        end = strptime(zone, "%z", &offset);
    }
    if (!end || *end) {
        return false;
    }
    int64_t seconds = (int64_t)timegm(t) - offset.tm_gmtoff;
    if (seconds < 0) {
        *ret_time_ms = 0;
    } else {
        *ret_time_ms = (uint64_t)seconds * 1000 + fraction_ms;
    }
    return true;
}

bool http_parse_date(const char *text, uint64_t *ret_time_ms) {
    static const char *const formats[] = {"%a, %d %b %Y %H:%M:%S ", "%a, %d-%b-%y %H:%M:%S ", "%a %b %d %H:%M:%S %Y"};
    for (size_t i = 0; i < COUNT_OF(formats); i++) {
        struct tm t = {0};
        const char *zone = strptime(text, formats[i], &t);
        if (zone) {
            bool is_utc = !zone[0] || strcmp(zone, "GMT") == 0 || strcmp(zone, "UTC") == 0;
            return finish_date(&t, is_utc ? "Z" : zone, 0, ret_time_ms);
        }
    }
    return false;
}

bool http_parse_iso_date(const char *text, uint64_t *ret_time_ms) {
    struct tm t = {0};
    unsigned fraction_ms = 0;
    const bool is_compact = strspn(text, DIGITS) == 8;
    const char *rest = strptime(text, is_compact ? "%Y%m%dT%H%M%S" : "%Y-%m-%dT%H:%M:%S", &t);
    if (!rest) {
        return false;
    }
    if (*rest == '.') {
        rest++;
        for (unsigned weight = 100; isdigit((unsigned char)*rest); weight /= 10) {
            fraction_ms += weight * (unsigned)(*rest++ - '0');
        }
    }
    return finish_date(&t, rest, fraction_ms, ret_time_ms);
}
