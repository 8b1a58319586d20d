/* The stored form of keys, sets of keys, and their slots. */
#include <string.h>
#include <utf8proc.h>

#include "node/base/utf8.h"
#include "cli/gateways/etcd/key.h"
#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"

#define CHARACTER_SIZE_MAX 4
#define HIDDEN_SIZE (sizeof(ETCD_HIDDEN) - 1)
#define LOW_ESCAPE '\1'
#define SURROGATE_FIRST 0xd800
#define SURROGATE_COUNT 0x800
#define CHARACTER_COUNT (0x10ffff - SURROGATE_COUNT) /* without U+10FFFF */
#define SLOT_MARK ETCD_HIDDEN "#"                    /* No stored form contains it. */
#define SLOT_MARK_SIZE (sizeof(SLOT_MARK) - 1)
#define SLOT_DIGEST_SIZE ((size_t)16)

_Static_assert(ETCD_HEAD_MIN + CHARACTER_SIZE_MAX - 1 + SLOT_MARK_SIZE + 2 * SLOT_DIGEST_SIZE <= ETCD_KEY_MAX,
               "a slot is its own slot");
_Static_assert(ETCD_KEY_MAX + CHARACTER_SIZE_MAX <= SHOAL_KEY_MAX, "a bound that was cut is longer than every slot");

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
    char *text;
    size_t size, capacity;
};

static void append(struct key_writer *out, const void *bytes, size_t size) {
    CHECK(size < out->capacity - out->size);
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
    for (size_t i = 0; i < rest.len; i++) {
        char digits[3];
        http_hex(&rest.data[i], 1, digits);
        append(out, digits, 2);
    }
}

const char *etcd_key_encode(struct http_arena *arena, ProtobufCBinaryData key) {
    struct key_writer out = {.capacity = 2 * key.len + CHARACTER_SIZE_MAX + HIDDEN_SIZE + 1};
    out.text = http_arena_alloc(arena, out.capacity);
    while (key.len > 0) {
        const size_t size = key.data[0] < 0x80 ? 1 : utf8_size(key.data, key.len);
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
    return out.text;
}

/* ---- decoding ---------------------------------------------------------------------------------------------------- */

/* Decodes the escape that begins with the character at `text`. Returns false if there is none. */
static bool decode_escape(const char *text, ProtobufCBinaryData *out) {
    const char *mark = text + MAX(utf8_size(text, strnlen(text, CHARACTER_SIZE_MAX)), 1);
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
    struct etcd_span span = {.key = etcd_key_encode(arena, key), .end = ETCD_HIDDEN};
    if (range_end.len > 1 || range_end.data[0] != 0) {
        span.end = etcd_key_encode(arena, range_end);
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

/* ---- slots ------------------------------------------------------------------------------------------------------- */

static bool continues_character(char byte) {
    return (byte & 0xc0) == 0x80;
}

/* Returns 0 unless the text continues after its head. */
static size_t head_size(const char *text) {
    if (strnlen(text, ETCD_HEAD_MIN) < ETCD_HEAD_MIN) {
        return 0;
    }
    size_t size = ETCD_HEAD_MIN;
    while (continues_character(text[size])) {
        size++;
    }
    return text[size] != '\0' ? size : 0;
}

bool etcd_key_is_long(const char *stored) {
    return strnlen(stored, ETCD_KEY_MAX + 1) > ETCD_KEY_MAX;
}

const char *etcd_slot_of(struct http_arena *arena, const char *stored) {
    struct digest digest;
    char digits[2 * SLOT_DIGEST_SIZE + 1];
    if (!etcd_key_is_long(stored)) {
        return stored;
    }
    digest_of(stored, strlen(stored), &digest);
    http_hex(digest.bytes, SLOT_DIGEST_SIZE, digits);
    return http_arena_printf(arena, "%.*s" SLOT_MARK "%s", (int)head_size(stored), stored, digits);
}

bool etcd_is_long_slot(const char *slot) {
    const size_t size = head_size(slot);
    return size > 0 && strncmp(slot + size, SLOT_MARK, SLOT_MARK_SIZE) == 0;
}

bool etcd_keys_share_head(const char *a, const char *b) {
    const size_t size = head_size(a);
    return size > 0 && size == head_size(b) && memcmp(a, b, size) == 0;
}

struct etcd_span etcd_span_of_head(struct http_arena *arena, const char *stored) {
    const size_t size = head_size(stored);
    if (size == 0) {
        return (struct etcd_span){0};
    }
    const char *head = http_arena_copy(arena, stored, size);
    return (struct etcd_span){head, http_arena_printf(arena, "%s" ETCD_HIDDEN ETCD_HIDDEN, head)};
}

struct etcd_span etcd_slots_of(struct http_arena *arena, struct etcd_span span) {
    if (!span.key) {
        return span;
    }
    if (!span.end) {
        return (struct etcd_span){.key = etcd_slot_of(arena, span.key)};
    }
    const struct etcd_span low = etcd_span_of_head(arena, span.key), high = etcd_span_of_head(arena, span.end);
    return (struct etcd_span){low.key ? low.key : span.key, high.key ? high.end : span.end};
}

const char *etcd_bound_cut(struct http_arena *arena, const char *bound) {
    size_t size = strnlen(bound, SHOAL_KEY_MAX);
    while (continues_character(bound[size])) {
        size--;
    }
    return http_arena_copy(arena, bound, size);
}

struct etcd_split_span etcd_span_split(struct http_arena *arena, struct etcd_span span) {
    struct etcd_split_span split = {.inner = span};
    if (!span.end) {
        return split;
    }
    if (etcd_keys_share_head(span.key, span.end)) {
        return (struct etcd_split_span){.low_edge = span};
    }
    const struct etcd_span low = etcd_span_of_head(arena, span.key), high = etcd_span_of_head(arena, span.end);
    if (low.key) {
        split.low_edge = (struct etcd_span){span.key, low.end};
        split.inner.key = low.end;
    }
    if (high.key) {
        split.high_edge = (struct etcd_span){high.key, span.end};
        split.inner.end = high.key;
    }
    if (strcmp(split.inner.key, split.inner.end) >= 0) {
        split.inner = (struct etcd_span){0};
    }
    return split;
}

/* The end of every edge continues its head. */
struct etcd_span etcd_long_slots_of_edge(struct http_arena *arena, struct etcd_span edge) {
    const int size = (int)head_size(edge.end);
    CHECK(size > 0);
    return (struct etcd_span){http_arena_printf(arena, "%.*s" SLOT_MARK, size, edge.end),
                              http_arena_printf(arena, "%.*s" SLOT_MARK "g", size, edge.end)};
}
