/* The schemas of changed names. */
#include "node/wire/changed.h"

#include "crypto/errors.h"

static bool row_valid(const void *value) {
    const struct changed_row *row = value;
    if (row->kind == CHANGED_VERSION) {
        return row->subject.size == CHANGED_VERSION_SIZE;
    }
    return key_bytes_valid(row->subject);
}

static const struct field row_fields[] = {F_RANGE(struct changed_row, kind, 0, CHANGED_VERSION),
                                          F_BYTES(struct changed_row, subject.bytes, subject.size, NAME_KEY_MAX)};
const struct schema changed_row_schema = {SCHEMA(struct changed_row, row_fields), .valid = row_valid};

static const struct field rows_fields[] = {F_BOOL(struct changed_rows, lost), F_BOOL(struct changed_rows, more),
                                           F_BYTES(struct changed_rows, bytes, size, CHANGED_ROWS_MAX)};
const struct schema changed_rows_schema = {SCHEMA(struct changed_rows, rows_fields)};

static const struct field page_fields[] = {F_UINT(struct changed_page, next.era),
                                           F_UINT(struct changed_page, next.index),
                                           F_PART(struct changed_page, rows, changed_rows_schema)};
const struct schema changed_page_schema = {SCHEMA(struct changed_page, page_fields)};

int changed_rows_next(struct changed_rows *rows, struct changed_row *out) {
    struct cbor_reader reader;
    if (rows->size == 0) {
        return ERR_NOT_FOUND;
    }
    *out = (struct changed_row){0};
    cbor_reader_init(&reader, rows->bytes, rows->size);
    schema_get_array(&changed_row_schema, &reader, out);
    TRY(reader.error);
    rows->bytes += reader.offset;
    rows->size -= reader.offset;
    return 0;
}
