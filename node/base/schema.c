/* Encodes and decodes structs as CBOR arrays, driven by tables of their fields. */
#include "node/base/schema.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define ROW_SIZE_MAX 1536

/* ---- members ---------------------------------------------------------------------------------------------------- */

/* Reads an unsigned integer of 1, 2, 4 or 8 bytes in host byte order. */
static uint64_t load(const void *member, size_t size) {
    switch (size) {
    case sizeof(uint8_t):
        return *(const uint8_t *)member;
    case sizeof(uint16_t):
        return *(const uint16_t *)member;
    case sizeof(uint32_t):
        return *(const uint32_t *)member;
    default:
        CHECK(size == sizeof(uint64_t));
        return *(const uint64_t *)member;
    }
}

static void store(void *member, size_t size, uint64_t number) {
    switch (size) {
    case sizeof(uint8_t):
        *(uint8_t *)member = (uint8_t)number;
        return;
    case sizeof(uint16_t):
        *(uint16_t *)member = (uint16_t)number;
        return;
    case sizeof(uint32_t):
        *(uint32_t *)member = (uint32_t)number;
        return;
    default:
        CHECK(size == sizeof(uint64_t));
        *(uint64_t *)member = number;
    }
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void put_numbers(const struct field *field, const uint32_t *numbers, uint64_t count, struct buf *out) {
    CHECK(count <= field->size / sizeof(*numbers));
    cbor_put_array(out, count);
    for (uint64_t i = 0; i < count; i++) {
        cbor_put_uint(out, numbers[i]);
    }
}

static void put_borrowed(const struct field *field, const void *bytes, uint64_t count, struct buf *out) {
    CHECK(bytes || count == 0);
    if (count > field->max) {
        if (!out->error) {
            out->error = ERR_TOO_LARGE;
        }
    } else if (field->type == FIELD_TEXT) {
        cbor_put_text(out, bytes, count);
    } else {
        cbor_put_bytes(out, bytes, count);
    }
}

static void put_field(const struct field *field, const void *value, struct buf *out) {
    const void *member = (const uint8_t *)value + field->at, *count = (const uint8_t *)value + field->count_at;
    switch (field->type) {
    case FIELD_UINT: {
        uint64_t number = load(member, field->size);
        CHECK(number >= field->min && number <= field->max);
        cbor_put_uint(out, number);
        return;
    }
    case FIELD_INT:
        cbor_put_int(out, *(const int64_t *)member);
        return;
    case FIELD_BOOL:
        cbor_put_bool(out, *(const bool *)member);
        return;
    case FIELD_FIXED:
        cbor_put_bytes(out, member, field->size);
        return;
    case FIELD_BYTES:
    case FIELD_TEXT:
        put_borrowed(field, *(const void *const *)member, load(count, field->count_size), out);
        return;
    case FIELD_STRING:
        cbor_put_text(out, member, strlen(member));
        return;
    case FIELD_NUMBERS:
        put_numbers(field, member, load(count, field->count_size), out);
        return;
    case FIELD_PART:
        schema_put(field->schema, member, out);
        return;
    case FIELD_STRUCT:
        schema_encode(field->schema, member, out);
        return;
    case FIELD_OWN:
        field->codec->put(member, out);
    }
}

static bool field_is_blank(const struct field *field, const void *value) {
    const uint8_t *member = (const uint8_t *)value + field->at;
    switch (field->type) {
    case FIELD_BYTES:
    case FIELD_TEXT:
    case FIELD_NUMBERS:
        return load((const uint8_t *)value + field->count_at, field->count_size) == 0;
    case FIELD_STRING:
        return *member == 0;
    case FIELD_PART:
    case FIELD_STRUCT:
        return schema_is_blank(field->schema, member);
    default:
        CHECK(field->type != FIELD_OWN);
        /* All bytes are zero if the first is, and each equals the next. */
        return *member == 0 && memcmp(member, member + 1, field->size - 1u) == 0;
    }
}

bool schema_is_blank(const struct schema *s, const void *value) {
    for (unsigned i = 0; i < s->count; i++) {
        if (!field_is_blank(&s->fields[i], value)) {
            return false;
        }
    }
    return true;
}

unsigned schema_omitted(const struct schema *s, const void *value) {
    unsigned omitted = 0;
    while (omitted < s->later && field_is_blank(&s->fields[s->count - omitted - 1], value)) {
        omitted++;
    }
    return omitted;
}

void schema_put_without(const struct schema *s, const void *value, unsigned omitted, struct buf *out) {
    CHECK(omitted <= s->later);
    if (s->valid && !s->valid(value) && !out->error) {
        out->error = ERR_INVALID;
    }
    for (unsigned i = 0; i < s->count - omitted; i++) {
        put_field(&s->fields[i], value, out);
    }
}

void schema_put(const struct schema *s, const void *value, struct buf *out) {
    schema_put_without(s, value, 0, out);
}

void schema_encode(const struct schema *s, const void *value, struct buf *out) {
    unsigned omitted = schema_omitted(s, value);
    CHECK(!s->rows);
    cbor_put_array(out, schema_items(s) - omitted);
    schema_put_without(s, value, omitted, out);
}

void schema_put_rows(const struct schema *s, const void *rows, uint32_t count, struct buf *out) {
    CHECK(s->rows && count <= s->rows_max);
    cbor_put_array(out, count);
    for (uint32_t i = 0; i < count; i++) {
        schema_encode(s->rows, (const uint8_t *)rows + (size_t)i * s->rows->size, out);
    }
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static void get_string(const struct field *field, struct cbor_reader *r, char *out) {
    size_t size = 0;
    const char *text = cbor_get_text(r, field->size - 1u, &size);
    memset(out, 0, field->size);
    if (size > 0) {
        memcpy(out, text, size);
    }
}

static uint64_t get_numbers(const struct field *field, struct cbor_reader *r, uint32_t *out) {
    uint64_t count = cbor_get_array(r, field->size / sizeof(*out));
    memset(out, 0, field->size);
    for (uint64_t i = 0; i < count; i++) {
        out[i] = (uint32_t)cbor_get_uint(r, UINT32_MAX);
    }
    return count;
}

static void get_field(const struct field *field, struct cbor_reader *r, void *value) {
    void *member = (uint8_t *)value + field->at, *count = (uint8_t *)value + field->count_at;
    size_t size = 0;
    switch (field->type) {
    case FIELD_UINT: {
        uint64_t number = cbor_get_uint(r, field->max);
        cbor_require(r, number >= field->min);
        store(member, field->size, number);
        return;
    }
    case FIELD_INT:
        *(int64_t *)member = cbor_get_int(r);
        return;
    case FIELD_BOOL:
        *(bool *)member = cbor_get_bool(r);
        return;
    case FIELD_FIXED:
        cbor_get_fixed(r, member, field->size);
        return;
    case FIELD_BYTES:
        *(const void **)member = cbor_get_bytes(r, field->max, &size);
        store(count, field->count_size, size);
        return;
    case FIELD_TEXT:
        *(const void **)member = cbor_get_text(r, field->max, &size);
        store(count, field->count_size, size);
        return;
    case FIELD_STRING:
        get_string(field, r, member);
        return;
    case FIELD_NUMBERS:
        size = get_numbers(field, r, member);
        store(count, field->count_size, size);
        return;
    case FIELD_PART:
        schema_get(field->schema, r, member);
        return;
    case FIELD_STRUCT:
        schema_get_array(field->schema, r, member);
        return;
    case FIELD_OWN:
        field->codec->get(r, member);
    }
}

static void get_fields(const struct schema *s, struct cbor_reader *r, unsigned count, void *out) {
    for (unsigned i = 0; i < count; i++) {
        get_field(&s->fields[i], r, out);
    }
    for (unsigned i = count; i < s->count; i++) {
        memset((uint8_t *)out + s->fields[i].at, 0, s->fields[i].size);
        memset((uint8_t *)out + s->fields[i].count_at, 0, s->fields[i].count_size);
    }
    cbor_require(r, !r->error && (!s->valid || s->valid(out)));
}

void schema_get(const struct schema *s, struct cbor_reader *r, void *out) {
    get_fields(s, r, s->count, out);
}

/* Equal structs must have equal encodings, so a trailing blank field that the encoder would omit is an error. */
void schema_get_without(const struct schema *s, struct cbor_reader *r, unsigned omitted, void *out) {
    cbor_require(r, omitted <= s->later);
    get_fields(s, r, s->count - (r->error ? 0 : omitted), out);
    cbor_require(r, !r->error && schema_omitted(s, out) == omitted);
}

void schema_get_array(const struct schema *s, struct cbor_reader *r, void *out) {
    unsigned most = schema_items(s);
    unsigned items = (unsigned)cbor_get_array(r, most);
    schema_get_without(s, r, most - items, out);
}

int schema_decode(const struct schema *s, const uint8_t *bytes, size_t size, void *out) {
    struct cbor_reader r;
    CHECK(!s->rows);
    cbor_reader_init(&r, bytes, size);
    schema_get_array(s, &r, out);
    return cbor_finish(&r);
}

void schema_get_rows(const struct schema *s, struct cbor_reader *r, struct rows_reader *out) {
    CHECK(s->rows);
    uint64_t count = cbor_get_array(r, s->rows_max);
    *out = (struct rows_reader){s->rows, r->bytes, r->size, r->offset, count};
}

int rows_next(struct rows_reader *rows, void *out) {
    struct cbor_reader r;
    uint8_t row[ROW_SIZE_MAX] __attribute__((aligned(sizeof(uint64_t))));
    CHECK(rows->offset <= rows->size && rows->row->size <= sizeof(row));
    if (rows->left == 0) {
        if (rows->offset == rows->size) {
            return ERR_NOT_FOUND;
        }
        return ERR_PROTOCOL;
    }

    memset(row, 0, rows->row->size);
    cbor_reader_init(&r, rows->bytes + rows->offset, rows->size - rows->offset);
    schema_get_array(rows->row, &r, row);
    if (r.error) {
        return r.error;
    }
    memcpy(out, row, rows->row->size);
    rows->offset += r.offset;
    rows->left--;
    return 0;
}

/* ---- lists ------------------------------------------------------------------------------------------------------- */

void schema_encode_list(const struct schema *s, const void *list, uint32_t count, struct buf *out) {
    cbor_put_array(out, count);
    for (uint32_t i = 0; i < count; i++) {
        schema_encode(s, (const uint8_t *)list + (size_t)i * s->size, out);
    }
}

int schema_decode_list(const struct schema *s, const uint8_t *bytes, size_t size, uint32_t most, void *out,
                       uint32_t *ret_count) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes, size);
    uint32_t count = (uint32_t)cbor_get_array(&r, most);
    struct rows_reader rows = {s, bytes, size, r.offset, count};
    *ret_count = count;
    if (r.error) {
        return ERR_PROTOCOL;
    }

    for (uint32_t i = 0; i < count; i++) {
        if (rows_next(&rows, (uint8_t *)out + (size_t)i * s->size) != 0) {
            return ERR_PROTOCOL;
        }
    }
    if (rows.offset != rows.size) {
        return ERR_PROTOCOL;
    }
    return 0;
}

/* ---- item count -------------------------------------------------------------------------------------------------- */

unsigned schema_items(const struct schema *s) {
    unsigned items = s->rows ? 1 : 0;
    for (unsigned i = 0; i < s->count; i++) {
        const struct field *field = &s->fields[i];
        if (field->type == FIELD_PART) {
            items += schema_items(field->schema);
        } else if (field->type == FIELD_OWN) {
            items += field->codec->items;
        } else {
            items += 1;
        }
    }
    return items;
}
