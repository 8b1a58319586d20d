/* Encodes and decodes any command through its row (command_row_internal.h), and computes its traits. */
#include "crypto/check.h"
#include "node/machine/command_row_internal.h"

#define HEAD_FIELDS 4 /* kind, client, seq, ack_below */

const struct command_row *command_row(enum command_kind kind) {
    static const struct command_row *const rows[COMMAND_KINDS] = {
#define COMMAND_ROW(id, name) [COMMAND_##id] = &command_##name,
        COMMANDS(COMMAND_ROW)
#undef COMMAND_ROW
    };
    CHECK(kind < COMMAND_KINDS);
    return rows[kind];
}

static unsigned later_fields_of(const struct command_row *row) {
    unsigned count = 0;
    while (row->later && row->later[count].field.name) {
        count++;
    }
    return count;
}

static struct schema later_schema(const struct command_optional *later) {
    return (struct schema){.fields = &later->field, .count = 1};
}

static bool later_is_set(const struct command_optional *later, const struct command *c) {
    const struct schema schema = later_schema(later);
    return later->is_set ? later->is_set(c) : !schema_is_blank(&schema, c);
}

static unsigned fixed_items(const struct command_row *row) {
    CHECK(!row->put != !row->schema.fields && row->schema.later == 0);
    return HEAD_FIELDS + (row->put ? row->items : schema_items(&row->schema));
}

void command_encode(const struct command *c, struct buf *out) {
    const struct command_row *row = command_row(c->kind);
    unsigned later_fields = later_fields_of(row);
    while (later_fields > 0 && !later_is_set(&row->later[later_fields - 1], c)) {
        later_fields--;
    }
    cbor_put_array(out, fixed_items(row) + later_fields);
    cbor_put_uint(out, c->kind);
    cbor_put_uint(out, c->client);
    cbor_put_uint(out, c->seq);
    cbor_put_uint(out, c->ack_below);
    if (row->put) {
        row->put(c, out);
    } else {
        schema_put(&row->schema, c, out);
    }
    for (unsigned i = 0; i < later_fields; i++) {
        const struct schema schema = later_schema(&row->later[i]);
        schema_put(&schema, c, out);
    }
}

int command_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct command *out) {
    struct cbor_reader r;
    struct command c = {0};
    CHECK(space);
    cbor_reader_init(&r, bytes, size);
    uint64_t count = cbor_get_array(&r, UINT8_MAX);
    c.kind = (enum command_kind)cbor_get_uint(&r, COMMAND_KINDS - 1);
    const struct command_row *row = command_row(c.kind);
    const uint64_t fields = fixed_items(row);
    const uint64_t later_fields = count > fields ? count - fields : 0;
    cbor_require(&r, count >= fields && later_fields <= later_fields_of(row));
    c.client = cbor_get_uint(&r, UINT64_MAX);
    c.seq = cbor_get_uint(&r, UINT64_MAX);
    c.ack_below = cbor_get_uint(&r, UINT64_MAX);
    if (row->get) {
        row->get(&r, space, &c);
    } else {
        schema_get(&row->schema, &r, &c);
    }
    for (uint64_t i = 0; i < later_fields && !r.error; i++) {
        const struct schema schema = later_schema(&row->later[i]);
        schema_get(&schema, &r, &c);
        cbor_require(&r, i + 1 < later_fields || later_is_set(&row->later[i], &c));
    }
    cbor_require(&r, !r.error && (!row->valid || row->valid(&c)));
    int rc = cbor_finish(&r);
    if (rc == 0) {
        *out = c;
    }
    return rc;
}

static const struct command_row *row_of(const uint8_t *bytes, size_t size) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes, size);
    (void)cbor_get_array(&r, UINT8_MAX);
    enum command_kind kind = (enum command_kind)cbor_get_uint(&r, COMMAND_KINDS - 1);
    return r.error ? NULL : command_row(kind);
}

unsigned command_traits(const uint8_t *bytes, size_t size) {
    struct chunk_ref none[1]; /* The commands that are decoded here have no chunks. */
    struct command c;
    const struct command_row *row = row_of(bytes, size);
    unsigned traits = row ? row->traits : 0;
    if (row && row->carries && command_decode(bytes, size, none, &c) == 0) {
        bytes = c.u.txn.command.bytes;
        size = c.u.txn.command.size;
        row = row_of(bytes, size);
        traits |= row && row->claims ? row->traits & COMMAND_ADDS_BYTES : 0;
    }
    if (!row || (!row->adds_bytes && !row->keeps_bytes) || command_decode(bytes, size, none, &c) != 0) {
        return traits;
    }
    traits |= row->adds_bytes && row->adds_bytes(&c) ? COMMAND_ADDS_BYTES : 0;
    traits |= row->keeps_bytes && row->keeps_bytes(&c) ? COMMAND_KEEPS_BYTES : 0;
    return traits;
}
