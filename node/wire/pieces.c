/* The schemas of references to uploads, and of the pieces from which a file is composed. */
#include "node/wire/pieces.h"

#include <string.h>

bool upload_ref_is_set(const struct upload_ref *u) {
    static const uint8_t none[UPLOAD_ID_SIZE];
    return memcmp(u->id, none, sizeof(none)) != 0;
}

static bool upload_ref_valid(const void *value) {
    const struct upload_ref *u = value;
    return u->part == 0 || upload_ref_is_set(u);
}

static const struct field upload_ref_fields[] = {F_FIXED(struct upload_ref, id),
                                                 F_RANGE(struct upload_ref, part, 0, UPLOAD_PARTS_MAX)};
const struct schema upload_ref_schema = {SCHEMA(struct upload_ref, upload_ref_fields), .valid = upload_ref_valid};

static bool piece_valid(const void *value) {
    const struct piece *p = value;
    return (p->name.size == 0) == (p->part > 0);
}

static const struct field piece_fields[] = {F_TEXT(struct piece, name, NAME_TEXT_MAX), F_FIXED(struct piece, version),
                                            F_UINT(struct piece, offset), F_UINT(struct piece, length),
                                            F_RANGE(struct piece, part, 0, UPLOAD_PARTS_MAX)};
const struct schema piece_schema = {SCHEMA(struct piece, piece_fields), .valid = piece_valid};

bool piece_next(struct cbor_reader *r, struct piece *out) {
    if (r->error || r->offset == r->size) {
        return false;
    }
    *out = (struct piece){0};
    schema_get_array(&piece_schema, r, out);
    return !r->error;
}
