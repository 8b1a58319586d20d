/* The subset of CBOR that Shoal writes and accepts: definite lengths and shortest heads (RFC 8949 §4.2.1). */
#include "node/base/codec.h"

#include <string.h>

#include "node/base/utf8.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/cbor_head_internal.h"

/* ---- writing ---- */

/* Most heads are one byte. These bypass libcbor, whose calls cost several times as much. */
static bool put_tiny(struct buf *b, unsigned major, uint64_t argument) {
    if (argument >= TINY_ARGUMENTS || b->size == b->capacity || b->error) {
        return false;
    }
    b->bytes[b->size++] = (uint8_t)(major << MAJOR_SHIFT | argument);
    return true;
}

static void put_head(struct buf *b, enum item_kind kind, uint64_t argument) {
    uint8_t head[CBOR_HEAD_MAX];
    const size_t size = cbor_head_encode(kind, argument, head);
    CHECK(size > 0);
    CHECK(size <= CBOR_HEAD_MAX);
    buf_append(b, head, size);
}

void cbor_put_uint(struct buf *b, uint64_t v) {
    if (!put_tiny(b, ITEM_UINT, v)) {
        put_head(b, ITEM_UINT, v);
    }
}

void cbor_put_int(struct buf *b, int64_t v) {
    if (v >= 0) {
        cbor_put_uint(b, (uint64_t)v);
        return;
    }
    put_head(b, ITEM_NEGATIVE, (uint64_t)(-1 - v));
}

void cbor_put_bytes_head(struct buf *b, size_t size) {
    put_head(b, ITEM_BYTES, size);
}

void cbor_put_bytes(struct buf *b, const void *bytes, size_t size) {
    cbor_put_bytes_head(b, size);
    buf_append(b, bytes, size);
}

void cbor_put_text(struct buf *b, const char *text, size_t size) {
    put_head(b, ITEM_TEXT, size);
    buf_append(b, text, size);
}

void cbor_put_bool(struct buf *b, bool v) {
    put_head(b, ITEM_BOOL, v);
}

void cbor_put_array(struct buf *b, uint64_t count) {
    if (!put_tiny(b, ITEM_ARRAY, count)) {
        put_head(b, ITEM_ARRAY, count);
    }
}

/* ---- reading ---- */

/* Bytes of the shortest head that carries the argument (RFC 8949 §4.2.1). */
static size_t shortest_head(const struct cbor_head *item) {
    if (item->kind == ITEM_BOOL || item->argument < TINY_ARGUMENTS) {
        return 1;
    }
    if (item->argument <= UINT8_MAX) {
        return 2;
    }
    if (item->argument <= UINT16_MAX) {
        return 3;
    }
    return item->argument <= UINT32_MAX ? 5 : 9;
}

static bool decode_item(const struct cbor_reader *r, enum item_kind wanted, struct cbor_head *out, size_t *ret_read) {
    size_t left = r->size - r->offset;
    if (left == 0) {
        return false;
    }
    const size_t read = cbor_head_decode(r->bytes + r->offset, left, out);
    if (out->kind != wanted) {
        return false;
    }
    CHECK(read <= left);
    *ret_read = read;
    const uint64_t content_size = out->bytes ? out->argument : 0;
    return read - content_size == shortest_head(out);
}

/* The next item, which must be of the wanted kind; zeros after an error. */
static struct cbor_head next_item(struct cbor_reader *r, enum item_kind wanted) {
    struct cbor_head item = {.kind = ITEM_REFUSED};
    size_t read = 0;
    CHECK(r->offset <= r->size);
    CHECK(wanted != ITEM_REFUSED);
    if (r->error || !decode_item(r, wanted, &item, &read)) {
        r->error = ERR_PROTOCOL;
        return (struct cbor_head){.kind = ITEM_REFUSED};
    }
    r->offset += read;
    return item;
}

void cbor_reader_init(struct cbor_reader *r, const void *bytes, size_t size) {
    CHECK(bytes || size == 0);
    *r = (struct cbor_reader){.bytes = bytes, .size = size};
}

static bool get_tiny(struct cbor_reader *r, unsigned major, uint64_t max, uint64_t *ret_argument) {
    if (r->error || r->offset >= r->size) {
        return false;
    }
    /* Any other major type leaves a high bit set, so one comparison checks the type and the argument. */
    *ret_argument = r->bytes[r->offset] ^ major << MAJOR_SHIFT;
    if (*ret_argument >= TINY_ARGUMENTS || *ret_argument > max) {
        return false;
    }
    r->offset++;
    return true;
}

/* The argument of the next item, which must be of the wanted kind and at most max; 0 after an error. */
static uint64_t get_argument(struct cbor_reader *r, enum item_kind wanted, uint64_t max) {
    struct cbor_head item = next_item(r, wanted);
    if (item.argument > max) {
        r->error = ERR_PROTOCOL;
        return 0;
    }
    return item.argument;
}

uint64_t cbor_get_uint(struct cbor_reader *r, uint64_t max) {
    uint64_t v;
    if (get_tiny(r, ITEM_UINT, max, &v)) {
        return v;
    }
    return get_argument(r, ITEM_UINT, max);
}

int64_t cbor_get_int(struct cbor_reader *r) {
    bool negative = r->offset < r->size && r->bytes[r->offset] >> MAJOR_SHIFT == ITEM_NEGATIVE;
    uint64_t argument = get_argument(r, negative ? ITEM_NEGATIVE : ITEM_UINT, INT64_MAX);
    if (r->error) {
        return 0;
    }
    if (negative) {
        return -1 - (int64_t)argument;
    }
    return (int64_t)argument;
}

static const uint8_t *get_string(struct cbor_reader *r, enum item_kind wanted, size_t max, size_t *ret_size) {
    struct cbor_head item = next_item(r, wanted);
    if (item.argument > max) {
        r->error = ERR_PROTOCOL;
    }
    if (r->error) {
        *ret_size = 0;
        return NULL;
    }
    *ret_size = (size_t)item.argument;
    return item.bytes;
}

const uint8_t *cbor_get_bytes(struct cbor_reader *r, size_t max, size_t *ret_size) {
    return get_string(r, ITEM_BYTES, max, ret_size);
}

void cbor_get_fixed(struct cbor_reader *r, void *out, size_t size) {
    size_t got = 0;
    const uint8_t *bytes = get_string(r, ITEM_BYTES, size, &got);
    if (r->error || got != size) {
        r->error = ERR_PROTOCOL;
        memset(out, 0, size);
        return;
    }
    memcpy(out, bytes, size);
}

bool cbor_is_text(const uint8_t *p, size_t size) {
    return size == 0 || (!memchr(p, 0, size) && utf8_is_valid(p, size));
}

const char *cbor_get_text(struct cbor_reader *r, size_t max, size_t *ret_size) {
    const uint8_t *text = get_string(r, ITEM_TEXT, max, ret_size);
    if (text && !cbor_is_text(text, *ret_size)) {
        r->error = ERR_PROTOCOL;
        *ret_size = 0;
        return NULL;
    }
    return (const char *)text;
}

bool cbor_get_bool(struct cbor_reader *r) {
    return get_argument(r, ITEM_BOOL, 1) == 1;
}

uint64_t cbor_get_array(struct cbor_reader *r, uint64_t max) {
    uint64_t count;
    if (get_tiny(r, ITEM_ARRAY, max, &count)) {
        return count;
    }
    return get_argument(r, ITEM_ARRAY, max);
}

/* The major type is the top three bits, RFC 8949 §3.1. */
bool cbor_next_is_array(const struct cbor_reader *r) {
    return !r->error && r->offset < r->size && r->bytes[r->offset] >> MAJOR_SHIFT == ITEM_ARRAY;
}

void cbor_skip(struct cbor_reader *r, uint64_t count) {
    for (uint64_t left = count; left > 0 && !r->error; left--) {
        struct cbor_head item = {.kind = ITEM_REFUSED};
        if (cbor_next_is_array(r)) {
            left += cbor_get_array(r, r->size);
            continue;
        }
        if (r->offset < r->size) {
            r->offset += cbor_head_decode(r->bytes + r->offset, r->size - r->offset, &item);
        }
        cbor_require(r, item.kind != ITEM_REFUSED);
    }
}

void cbor_expect_array(struct cbor_reader *r, uint64_t count) {
    cbor_require(r, cbor_get_array(r, count) == count);
}

void cbor_require(struct cbor_reader *r, bool holds) {
    if (!holds) {
        r->error = ERR_PROTOCOL;
    }
}

int cbor_finish(struct cbor_reader *r) {
    cbor_require(r, r->offset == r->size);
    return r->error;
}
