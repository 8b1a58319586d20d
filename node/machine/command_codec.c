/* Encodes and decodes any command through its row (command_row_internal.h), and computes its traits. */
#include "crypto/check.h"
#include "crypto/errors.h"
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

static bool later_is_set(const struct command_optional *later, const struct command *command) {
    const struct schema schema = later_schema(later);
    if (later->is_set) {
        return later->is_set(command);
    }
    return !schema_is_blank(&schema, command);
}

static unsigned fixed_items(const struct command_row *row) {
    CHECK(!(row->put && row->schema.fields) && row->schema.later == 0);
    if (row->put) {
        return HEAD_FIELDS + row->items;
    }
    return HEAD_FIELDS + schema_items(&row->schema);
}

void command_encode(const struct command *command, struct buf *out) {
    const struct command_row *row = command_row(command->kind);
    unsigned later_fields = later_fields_of(row);
    while (later_fields > 0 && !later_is_set(&row->later[later_fields - 1], command)) {
        later_fields--;
    }

    cbor_put_array(out, fixed_items(row) + later_fields);
    cbor_put_uint(out, command->kind);
    cbor_put_uint(out, command->client);
    cbor_put_uint(out, command->seq);
    cbor_put_uint(out, command->ack_below);
    if (row->put) {
        row->put(command, out);
    } else {
        schema_put(&row->schema, command, out);
    }
    for (unsigned i = 0; i < later_fields; i++) {
        const struct schema schema = later_schema(&row->later[i]);
        schema_put(&schema, command, out);
    }
}

int command_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct command *out) {
    struct cbor_reader reader;
    struct command command = {0};
    CHECK(space);
    cbor_reader_init(&reader, bytes, size);
    uint64_t count = cbor_get_array(&reader, UINT8_MAX);
    command.kind = (enum command_kind)cbor_get_uint(&reader, COMMAND_KINDS - 1);
    const struct command_row *row = command_row(command.kind);
    const uint64_t fields = fixed_items(row);
    const uint64_t later_fields = saturating_sub(count, fields);
    cbor_require(&reader, count >= fields && later_fields <= later_fields_of(row));

    command.client = cbor_get_uint(&reader, UINT64_MAX);
    command.seq = cbor_get_uint(&reader, UINT64_MAX);
    command.ack_below = cbor_get_uint(&reader, UINT64_MAX);
    if (row->get) {
        row->get(&reader, space, &command);
    } else {
        schema_get(&row->schema, &reader, &command);
    }
    for (uint64_t i = 0; i < later_fields && !reader.error; i++) {
        const struct schema schema = later_schema(&row->later[i]);
        schema_get(&schema, &reader, &command);
        /* The encoding is canonical: it never ends with a blank optional field. */
        cbor_require(&reader, i + 1 < later_fields || later_is_set(&row->later[i], &command));
    }

    cbor_require(&reader, !reader.error && (!row->valid || row->valid(&command)));
    TRY(cbor_finish(&reader));
    *out = command;
    return 0;
}

static const struct command_row *row_of(const uint8_t *bytes, size_t size) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    (void)cbor_get_array(&reader, UINT8_MAX);
    enum command_kind kind = (enum command_kind)cbor_get_uint(&reader, COMMAND_KINDS - 1);
    if (reader.error) {
        return NULL;
    }
    return command_row(kind);
}

bool command_is_of_tree(const uint8_t *bytes, size_t size, uint64_t *ret_tree) {
    struct chunk_ref none[1];
    struct command command;
    const struct command_row *row = row_of(bytes, size);
    if (row == command_row(COMMAND_TXN_DECIDE) && command_decode(bytes, size, none, &command) == 0) {
        bytes = command.u.txn.command.bytes;
        size = command.u.txn.command.size;
        row = row_of(bytes, size);
    }
    if (row != command_row(COMMAND_FS) && row != command_row(COMMAND_WITHDRAW)) {
        return false;
    }
    if (command_decode(bytes, size, none, &command) != 0) {
        return false;
    }
    if (command.kind == COMMAND_WITHDRAW) {
        return command.u.withdrawn == COMMAND_FS;
    }
    *ret_tree = name_position(&command.u.fs.name);
    return true;
}

uint64_t command_since_ms(const uint8_t *bytes, size_t size) {
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
    struct command command;
    const struct command_row *row = row_of(bytes, size);
    if (row && row->carries && command_decode(bytes, size, chunks, &command) == 0) {
        bytes = command.u.txn.command.bytes;
        size = command.u.txn.command.size;
        row = row_of(bytes, size);
    }
    if (!row || !row->since_ms || command_decode(bytes, size, chunks, &command) != 0) {
        return 0;
    }
    return row->since_ms(&command);
}

bool command_may_return_version(const uint8_t *bytes, size_t size) {
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
    struct command command;
    return command_decode(bytes, size, chunks, &command) == 0 && command.counts_return;
}

unsigned command_traits(const uint8_t *bytes, size_t size) {
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
    struct command command;
    const struct command_row *row = row_of(bytes, size);
    if (!row) {
        return 0;
    }
    unsigned traits = row->traits;
    /* A step of a transaction also has traits of the command that it carries. */
    if (row->carries && command_decode(bytes, size, chunks, &command) == 0) {
        bytes = command.u.txn.command.bytes;
        size = command.u.txn.command.size;
        row = row_of(bytes, size);
        if (!row) {
            return traits;
        }
        if (row->claims) {
            traits |= row->traits & (COMMAND_ADDS_BYTES | COMMAND_OF_KEYS);
        }
    }

    const bool depends_on_fields = row->adds_bytes || row->keeps_bytes || row->removes_many;
    if (!depends_on_fields || command_decode(bytes, size, chunks, &command) != 0) {
        return traits;
    }
    if (row->adds_bytes && row->adds_bytes(&command)) {
        traits |= COMMAND_ADDS_BYTES;
    }
    if (row->keeps_bytes && row->keeps_bytes(&command)) {
        traits |= COMMAND_KEEPS_BYTES;
    }
    if (row->removes_many && row->removes_many(&command)) {
        traits |= COMMAND_REMOVES_MANY;
    }
    return traits;
}
