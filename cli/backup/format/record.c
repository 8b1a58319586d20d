/* The JSON values and sealed lines of FORMAT.md. */
#include "cli/backup/format/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/parse.h"
#include "crypto/check.h"

#define SEAL_SIZE HEX_SIZE(DIGEST_SIZE) /* with its space */

json_t *record_pack(const char *format, ...) {
    va_list args;
    va_start(args, format);
    json_t *value = json_vpack_ex(NULL, 0, format, args);
    va_end(args);
    CHECK(value);
    return value;
}

void record_set(json_t *object, const char *member, json_t *value) {
    CHECK(json_object_set_new(object, member, value) == 0);
}

void record_append(json_t *array, json_t *item) {
    CHECK(json_array_append_new(array, item) == 0);
}

char *record_text(json_t *value) {
    char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS);
    CHECK(text);
    json_decref(value);
    return text;
}

json_t *record_number(uint64_t number) {
    if (number <= RECORD_EXACT_MAX) {
        return json_integer((json_int_t)number);
    }
    return json_sprintf("%" PRIu64, number);
}

json_t *record_hex(const void *bytes, size_t size) {
    char *text = calloc(1, HEX_SIZE(size));
    CHECK(text);
    if (size > 0) {
        hex_encode(bytes, size, text);
    }
    json_t *value = json_stringn_nocheck(text, 2 * size);
    free(text);
    return value;
}

bool record_get_number(const json_t *object, const char *member, uint64_t *out) {
    const json_t *value = json_object_get(object, member);
    if (json_is_string(value)) {
        return parse_count(json_string_value(value), 0, UINT64_MAX, out) == 0;
    }
    *out = (uint64_t)json_integer_value(value);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

/* The low four bits of a letter count from 1 (RFC 20), and only letters have the bit 0x40. */
#define DIGIT_VALUE(digit) (((digit)&0xf) + 9 * ((digit) >> 6))

void record_unhex(const char *digits, size_t size, void *out) {
    uint8_t *bytes = out;
    for (size_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)(DIGIT_VALUE(digits[2 * i]) << 4 | DIGIT_VALUE(digits[2 * i + 1]));
    }
}

bool record_get_bytes(const json_t *value, void *out, size_t size_max, size_t *ret_size) {
    const char *text = json_string_value(value);
    const size_t digits = json_string_length(value);
    *ret_size = digits / 2;
    if (!text || *ret_size > size_max) {
        return false;
    }
    if (digits % 2 != 0 || strspn(text, "0123456789abcdefABCDEF") != digits) {
        return false;
    }
    record_unhex(text, *ret_size, out);
    return true;
}

bool record_get_digest(const json_t *value, struct digest *out) {
    size_t size = 0;
    return record_get_bytes(value, out->bytes, DIGEST_SIZE, &size) && size == DIGEST_SIZE;
}

static void seal_of(const char *text, size_t size, char out[SEAL_SIZE]) {
    struct digest digest;
    digest_of(text, size, &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, out);
}

char *record_seal(const char *text) {
    char seal[SEAL_SIZE], *line = NULL;
    seal_of(text, strlen(text), seal);
    CHECK(asprintf(&line, "%s %s\n", seal, text) > 0);
    return line;
}

char *record_unseal(char *line, size_t size) {
    char seal[SEAL_SIZE];
    if (size <= SEAL_SIZE || line[SEAL_SIZE - 1] != ' ' || line[size - 1] != '\n') {
        return NULL;
    }
    line[size - 1] = '\0';
    seal_of(line + SEAL_SIZE, size - 1 - SEAL_SIZE, seal);
    if (memcmp(seal, line, SEAL_SIZE - 1) != 0) {
        return NULL;
    }
    return line + SEAL_SIZE;
}
