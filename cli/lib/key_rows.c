/* Converts keys between shoal.h and the protocol. */
#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"

struct space_keys lib_selection(const char *key, bool prefix, const char *end) {
    struct space_keys keys = {
        .span = SPACE_ONE, .key = space_text_from(lib_or_empty(key)), .last = space_text_from(lib_or_empty(end))};
    if (end) {
        keys.span = SPACE_UNTIL;
    } else if (prefix) {
        keys.span = SPACE_PREFIX;
    }
    return keys;
}

static size_t scratch_size(const struct space_row *row) {
    return row->key.size + row->value.size + 2;
}

static void copy_row(struct shoal_op *op, const struct space_row *row, struct shoal_key *out) {
    *out = (struct shoal_key){.key_size = row->key.size,
                              .value_size = row->value.size,
                              .revision = row->changed,
                              .created = row->created,
                              .version = row->version,
                              .lease = row->lease,
                              .step = row->step};
    out->key = lib_scratch_text(op, row->key.bytes, row->key.size);
    out->value = lib_scratch_text(op, row->value.bytes, row->value.size);
}

int lib_key_of(struct shoal_op *op, const struct space_row *row, struct shoal_key *out) {
    TRY(lib_scratch_reset(op, scratch_size(row)));
    copy_row(op, row, out);
    return 0;
}

int lib_change_of(struct shoal_op *op, const struct space_row *row, const struct space_row *previous,
                  struct shoal_key *out, struct shoal_key *ret_previous) {
    TRY(lib_scratch_reset(op, scratch_size(row) + scratch_size(previous)));
    copy_row(op, row, out);
    copy_row(op, previous, ret_previous);
    ret_previous->step = 0;
    out->previous = ret_previous;
    return 0;
}
