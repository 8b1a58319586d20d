/* The codecs of loss.h. */
#include "node/wire/loss.h"

#include "crypto/errors.h"

static const struct field row_fields[] = {F_RANGE(struct loss_row, kind, 0, LOSS_KINDS - 1),
                                          F_RANGE(struct loss_row, cause, 0, LOSS_CAUSES - 1),
                                          F_BOOL(struct loss_row, is_whole),
                                          F_UINT(struct loss_row, first),
                                          F_UINT(struct loss_row, last),
                                          F_UINT(struct loss_row, kept_ms),
                                          F_UINT(struct loss_row, time_ms),
                                          F_UINT(struct loss_row, repeats),
                                          F_TEXT(struct loss_row, name, NAME_TEXT_MAX),
                                          F_UINT(struct loss_row, missing)};
const struct schema loss_row_schema = {SCHEMA(struct loss_row, row_fields)};

static const struct field cursor_fields[] = {F_UINT(struct loss_cursor, arc), F_FIXED(struct loss_cursor, from)};
const struct schema loss_cursor_schema = {SCHEMA(struct loss_cursor, cursor_fields)};

static const struct field page_fields[] = {
    F_BOOL(struct loss_page, more), F_PART(struct loss_page, next, loss_cursor_schema),
    F_BYTES(struct loss_page, rows.bytes, rows.size, (LOSS_PAGE_ARCS * LOSS_ARC_PAGE_MAX))};
const struct schema loss_page_schema = {SCHEMA(struct loss_page, page_fields)};

static const struct field bookmark_fields[] = {F_UINT(struct bookmark, scope), F_UINT(struct bookmark, slot),
                                               F_UINT(struct bookmark, era), F_UINT(struct bookmark, serial)};
const struct schema bookmark_schema = {SCHEMA(struct bookmark, bookmark_fields)};

int loss_rows_next(struct space_bytes *rows, struct loss_row *out) {
    struct cbor_reader reader;
    if (rows->size == 0) {
        return ERR_NOT_FOUND;
    }
    *out = (struct loss_row){0};
    cbor_reader_init(&reader, rows->bytes, rows->size);
    schema_get_array(&loss_row_schema, &reader, out);
    TRY(reader.error);
    rows->bytes += reader.offset;
    rows->size -= reader.offset;
    return 0;
}
