/* Rows of LOCAL: the owner of each environment, a pending rescue, and a repair. */
#include "node/runtime/internal.h"

#define LOCAL_ROW_MAX 256
#define LOCAL_ROW_FORMAT 1
#define PART_ROW_FIELDS 4 /* with the format */
#define RESCUE_ROW_FIELDS 5
#define REPAIR_ROW_FIELDS 3

static const struct slice PART_KEY = {.bytes = (const uint8_t *)"part", .size = 4};
static const struct slice RESCUE_KEY = {.bytes = (const uint8_t *)"rescue", .size = 6};
static const struct slice REPAIR_KEY = {.bytes = (const uint8_t *)"repair", .size = 6};

static int read_row_head(struct cbor_reader *reader, uint32_t fields) {
    cbor_expect_array(reader, fields);
    if (cbor_get_uint(reader, UINT64_MAX) == LOCAL_ROW_FORMAT) {
        return 0;
    }
    if (reader->error) {
        return ERR_CORRUPT;
    }
    return ERR_VERSION;
}

int part_row_put(struct txn *txn, const struct part_row *row) {
    struct buf encoded;
    buf_init(&encoded, LOCAL_ROW_MAX);
    cbor_put_array(&encoded, PART_ROW_FIELDS);
    cbor_put_uint(&encoded, LOCAL_ROW_FORMAT);
    cbor_put_bytes(&encoded, row->id, sizeof(row->id));
    cbor_put_uint(&encoded, row->generation);
    cbor_put_uint(&encoded, row->turn);
    int rc = local_row_put(txn, PART_KEY, &encoded);
    buf_release(&encoded);
    return rc;
}

int part_row_get(struct txn *txn, struct part_row *out) {
    struct slice value;
    struct cbor_reader reader;
    struct part_row row = {.found = true};
    int rc = txn_get(txn, TABLE_LOCAL, PART_KEY, &value);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        *out = (struct part_row){0};
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    cbor_reader_init(&reader, value.bytes, value.size);
    TRY(read_row_head(&reader, PART_ROW_FIELDS));
    cbor_get_fixed(&reader, row.id, sizeof(row.id));
    row.generation = cbor_get_uint(&reader, UINT64_MAX);
    row.turn = cbor_get_uint(&reader, UINT64_MAX);
    if (cbor_finish(&reader) || row.generation == 0) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}

int rescue_row_put(struct txn *txn, const struct rescue_row *row) {
    struct buf encoded;
    buf_init(&encoded, LOCAL_ROW_MAX);
    cbor_put_array(&encoded, RESCUE_ROW_FIELDS);
    cbor_put_uint(&encoded, LOCAL_ROW_FORMAT);
    cbor_put_bytes(&encoded, row->swarm, sizeof(row->swarm));
    cbor_put_uint(&encoded, row->others);
    cbor_put_uint(&encoded, row->arcs);
    cbor_put_uint(&encoded, row->next_node);
    if (row->lost_ms != 0) {
        cbor_put_uint(&encoded, row->lost_ms); /* It follows the array. */
    }
    int rc = local_row_put(txn, RESCUE_KEY, &encoded);
    buf_release(&encoded);
    return rc;
}

int rescue_row_get(struct txn *txn, struct rescue_row *out) {
    struct slice value;
    struct cbor_reader reader;
    struct rescue_row row = {.found = true};
    int rc = txn_get(txn, TABLE_LOCAL, RESCUE_KEY, &value);
    if (rc != 0) {
        *out = (struct rescue_row){0};
        if (rc == ERR_NOT_FOUND) {
            return 0;
        }
        return rc;
    }

    cbor_reader_init(&reader, value.bytes, value.size);
    TRY(read_row_head(&reader, RESCUE_ROW_FIELDS));
    cbor_get_fixed(&reader, row.swarm, sizeof(row.swarm));
    row.others = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    row.arcs = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    row.next_node = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    if (reader.offset < value.size) {
        row.lost_ms = cbor_get_uint(&reader, UINT64_MAX);
    }
    if (cbor_finish(&reader)) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}

int rescue_row_del(struct txn *txn) {
    return txn_del(txn, TABLE_LOCAL, RESCUE_KEY);
}

int repair_row_put(struct txn *txn, struct repair_row row) {
    struct buf encoded;
    if (row.phase == REPAIR_ROW_ABSENT) {
        return txn_del(txn, TABLE_LOCAL, REPAIR_KEY);
    }
    buf_init(&encoded, LOCAL_ROW_MAX);
    cbor_put_array(&encoded, REPAIR_ROW_FIELDS);
    cbor_put_uint(&encoded, LOCAL_ROW_FORMAT);
    cbor_put_uint(&encoded, row.phase);
    cbor_put_uint(&encoded, row.tables);
    int rc = local_row_put(txn, REPAIR_KEY, &encoded);
    buf_release(&encoded);
    return rc;
}

int repair_row_get(struct txn *txn, struct repair_row *out) {
    struct slice value;
    struct cbor_reader reader;
    const int rc = txn_get(txn, TABLE_LOCAL, REPAIR_KEY, &value);
    if (rc == ERR_NOT_FOUND) {
        *out = (struct repair_row){.phase = REPAIR_ROW_ABSENT};
        return 0;
    }
    if (rc == ERR_DAMAGED) {
        *out = (struct repair_row){.phase = REPAIR_ROW_BEGUN, .tables = UINT32_MAX};
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    cbor_reader_init(&reader, value.bytes, value.size);
    TRY(read_row_head(&reader, REPAIR_ROW_FIELDS));
    out->phase = (unsigned)cbor_get_uint(&reader, REPAIR_ROW_DONE);
    out->tables = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    if (cbor_finish(&reader) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}
