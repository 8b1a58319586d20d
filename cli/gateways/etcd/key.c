/* The stored form of keys, and sets of keys. */
#include <string.h>
#include <utf8proc.h>

#include "cli/gateways/etcd/key.h"
#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define CHARACTER_SIZE_MAX 4
#define HIDDEN_SIZE (sizeof(ETCD_HIDDEN) - 1)
#define LOW_ESCAPE '\1'
#define SURROGATE_FIRST 0xd800
#define SURROGATE_COUNT 0x800
#define CHARACTER_COUNT (0x10ffff - SURROGATE_COUNT) /* without U+10FFFF */

_Static_assert(ETCD_KEY_MAX + CHARACTER_SIZE_MAX <= SHOAL_KEY_MAX, "a bound that was cut is longer than every key");

int etcd_bytes_compare(ProtobufCBinaryData a, ProtobufCBinaryData b) {
    const size_t common = MIN(a.len, b.len);
    const int order = common > 0 ? memcmp(a.data, b.data, common) : 0;
    if (order != 0) {
        return order;
    }
    return (a.len > b.len) - (a.len < b.len);
}

/* ---- encoding ---------------------------------------------------------------------------------------------------- */

struct key_writer {
    char text[SHOAL_KEY_MAX];
    size_t size;
    bool is_cut;
};

static void append(struct key_writer *out, const void *bytes, size_t size) {
    if (out->is_cut || size > sizeof(out->text) - out->size) {
        out->is_cut = true;
        return;
    }
    memcpy(out->text + out->size, bytes, size);
    out->size += size;
}

static ProtobufCBinaryData nth_character(int32_t n, uint8_t bytes[CHARACTER_SIZE_MAX]) {
    const int32_t code = n < SURROGATE_FIRST ? n : n + SURROGATE_COUNT;
    return (ProtobufCBinaryData){(size_t)utf8proc_encode_char(code, bytes), bytes};
}

static void append_escaped(struct key_writer *out, ProtobufCBinaryData rest) {
    uint8_t bytes[CHARACTER_SIZE_MAX];
    int32_t below = 0, above = CHARACTER_COUNT;
    while (above - below > 1) {
        const int32_t middle = below + (above - below) / 2;
        if (etcd_bytes_compare(nth_character(middle, bytes), rest) < 0) {
            below = middle;
        } else {
            above = middle;
        }
    }
    append(out, bytes, nth_character(below, bytes).len);
    append(out, ETCD_HIDDEN, HIDDEN_SIZE);
    for (size_t i = 0; i < rest.len && !out->is_cut; i++) {
        char digits[3];
        http_hex(&rest.data[i], 1, digits);
        append(out, digits, 2);
    }
}

/* Returns the stored form, cut to at most SHOAL_KEY_MAX bytes. */
static const char *encode(struct http_arena *arena, ProtobufCBinaryData key) {
    struct key_writer out;
    out.size = 0;
    out.is_cut = false;
    while (key.len > 0 && !out.is_cut) {
        const size_t size = key.data[0] < 0x80 ? 1 : http_utf8_size((const char *)key.data, key.len);
        if (size == 0 || (size == HIDDEN_SIZE && memcmp(key.data, ETCD_HIDDEN, size) == 0)) {
            append_escaped(&out, key);
            break;
        }
        if (key.data[0] <= LOW_ESCAPE) {
            append(&out, (const uint8_t[]){LOW_ESCAPE, key.data[0] + 1}, 2);
        } else {
            append(&out, key.data, size);
        }
        key.data += size;
        key.len -= size;
    }
    return http_arena_copy(arena, out.text, out.size);
}

const char *etcd_key_encode(struct http_arena *arena, ProtobufCBinaryData key) {
    const char *stored = encode(arena, key);
    return strlen(stored) <= ETCD_KEY_MAX ? stored : NULL;
}

/* ---- decoding ---------------------------------------------------------------------------------------------------- */

/* Decodes the escape that begins with the character at `text`. Returns false if there is none. */
static bool decode_escape(const char *text, ProtobufCBinaryData *out) {
    const char *mark = text + MAX(http_utf8_size(text, strnlen(text, CHARACTER_SIZE_MAX)), 1);
    if (!etcd_key_is_hidden(mark)) {
        return false;
    }
    const size_t digits = strlen(mark + HIDDEN_SIZE);
    if (digits == 0 || digits % 2 != 0 || !http_parse_hex(mark + HIDDEN_SIZE, digits / 2, out->data + out->len)) {
        return false;
    }
    out->len += digits / 2;
    return true;
}

ProtobufCBinaryData etcd_key_decode(struct http_arena *arena, char *stored) {
    const size_t size = strlen(stored);
    if (!memchr(stored, LOW_ESCAPE, size) && !strstr(stored, ETCD_HIDDEN)) {
        return (ProtobufCBinaryData){size, (uint8_t *)stored};
    }

    ProtobufCBinaryData key = {0, http_arena_alloc(arena, size)};
    for (const char *at = stored; *at != '\0'; at++) {
        if (decode_escape(at, &key)) {
            break;
        }
        if (at[0] == LOW_ESCAPE && (at[1] == 1 || at[1] == 2)) {
            at++;
            key.data[key.len++] = (uint8_t)(*at - 1);
        } else {
            key.data[key.len++] = (uint8_t)*at;
        }
    }
    CHECK(key.len <= size);
    return key;
}

bool etcd_key_is_hidden(const char *stored) {
    return strncmp(stored, ETCD_HIDDEN, HIDDEN_SIZE) == 0;
}

/* ---- sets of keys ------------------------------------------------------------------------------------------------ */

struct etcd_span etcd_span_of(struct http_arena *arena, ProtobufCBinaryData key, ProtobufCBinaryData range_end) {
    CHECK(key.len > 0);
    if (range_end.len == 0) {
        return (struct etcd_span){.key = etcd_key_encode(arena, key)};
    }
    struct etcd_span span = {.key = encode(arena, key), .end = ETCD_HIDDEN};
    if (range_end.len > 1 || range_end.data[0] != 0) {
        span.end = encode(arena, range_end);
    }
    if (strcmp(span.key, span.end) >= 0) {
        return (struct etcd_span){0};
    }
    return span;
}

struct etcd_span etcd_span_under(struct http_arena *arena, const char *prefix) {
    const size_t size = strlen(prefix);
    CHECK(etcd_key_is_hidden(prefix) && prefix[size - 1] == '/');
    char *end = http_arena_copy(arena, prefix, size);
    end[size - 1]++;
    return (struct etcd_span){prefix, end};
}

bool etcd_span_contains(struct etcd_span span, const char *stored) {
    if (!span.key) {
        return false;
    }
    if (!span.end) {
        return strcmp(stored, span.key) == 0;
    }
    return strcmp(stored, span.key) >= 0 && strcmp(stored, span.end) < 0;
}

bool etcd_spans_overlap(struct etcd_span a, struct etcd_span b) {
    if (!a.key || !b.key) {
        return false;
    }
    return etcd_span_contains(a, b.key) || etcd_span_contains(b, a.key);
}
