/* Encodes and decodes the HARD and APPLIED rows and the record number; see rows.h. */
#include "node/groups/storage/rows.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/wire/fields.h"

#define ROW_MAX 4096
#define HARD_ITEMS 8
#define APPLIED_ITEMS 8

static struct slice slice_of(const void *bytes, size_t size) {
    return (struct slice){.bytes = bytes, .size = size};
}

static void put_config(struct buf *encoded, const struct raft_config *config) {
    cbor_put_uint(encoded, config->index);
    const size_t at = encoded->size;
    if (config->count > 0) {
        raft_config_encode(config, encoded);
    }
    field_wrap_bytes(encoded, at);
}

static int get_config(struct cbor_reader *reader, struct raft_config *out) {
    uint64_t index = cbor_get_uint(reader, UINT64_MAX);
    size_t size = 0;
    const uint8_t *bytes = cbor_get_bytes(reader, ROW_MAX, &size);
    memset(out, 0, sizeof(*out));
    out->index = index;
    if (reader->error || size == 0) {
        return reader->error;
    }
    return raft_config_decode(bytes, size, index, out);
}

static int put_row(struct txn *txn, enum txn_table table, uint32_t group, struct buf *row) {
    uint8_t key[sizeof(group)];
    put_u32(key, group);
    int rc = row->error;
    if (!rc) {
        rc = txn_put(txn, table, slice_of(key, sizeof(key)), slice_of(row->bytes, row->size));
    }
    buf_release(row);
    return rc;
}

static int get_row(struct txn *txn, enum txn_table table, uint32_t group, struct cbor_reader *out) {
    uint8_t key[sizeof(group)];
    put_u32(key, group);
    struct slice value;
    TRY(txn_get(txn, table, slice_of(key, sizeof(key)), &value));
    cbor_reader_init(out, value.bytes, value.size);
    return 0;
}

int hard_row_put(struct txn *txn, uint32_t group, const struct hard_row *row) {
    struct buf encoded;
    buf_init(&encoded, ROW_MAX);
    cbor_put_array(&encoded, HARD_ITEMS);
    cbor_put_uint(&encoded, row->replica);
    cbor_put_uint(&encoded, row->tombstone);
    cbor_put_uint(&encoded, row->hard.term);
    cbor_put_uint(&encoded, row->hard.vote);
    cbor_put_uint(&encoded, row->base_index);
    cbor_put_uint(&encoded, row->base_term);
    put_config(&encoded, &row->config);
    return put_row(txn, TABLE_HARD, group, &encoded);
}

int hard_row_get(struct txn *txn, uint32_t group, struct hard_row *out) {
    struct cbor_reader reader;
    struct hard_row row = {0};
    TRY(get_row(txn, TABLE_HARD, group, &reader));

    cbor_expect_array(&reader, HARD_ITEMS);
    row.replica = cbor_get_uint(&reader, UINT64_MAX);
    row.tombstone = cbor_get_uint(&reader, UINT64_MAX);
    row.hard.term = cbor_get_uint(&reader, UINT64_MAX);
    row.hard.vote = cbor_get_uint(&reader, UINT64_MAX);
    row.base_index = cbor_get_uint(&reader, UINT64_MAX);
    row.base_term = cbor_get_uint(&reader, UINT64_MAX);
    const int rc = get_config(&reader, &row.config);
    if (rc || cbor_finish(&reader)) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}

static const struct slice RECORD_NUMBER_KEY = {.bytes = (const uint8_t *)"promises", .size = 8};

int record_number_put(struct txn *txn, uint64_t count) {
    uint8_t value[sizeof(count)];
    put_u64(value, count);
    return txn_put(txn, TABLE_LOCAL, RECORD_NUMBER_KEY, slice_of(value, sizeof(value)));
}

int record_number_get(struct txn *txn, uint64_t *ret_count) {
    struct slice value;
    int rc = txn_get(txn, TABLE_LOCAL, RECORD_NUMBER_KEY, &value);
    *ret_count = 0;
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0; /* If the row is corrupt, peers will report a higher number. */
    }
    if (rc) {
        return rc;
    }
    if (value.size == sizeof(*ret_count)) {
        *ret_count = get_u64(value.bytes);
    }
    return 0;
}

int applied_row_put(struct txn *txn, uint32_t group, const struct applied_row *row) {
    struct buf encoded;
    buf_init(&encoded, ROW_MAX);
    cbor_put_array(&encoded, APPLIED_ITEMS);
    cbor_put_uint(&encoded, row->replica);
    cbor_put_uint(&encoded, row->index);
    cbor_put_uint(&encoded, row->term);
    cbor_put_uint(&encoded, row->stamp_ms);
    cbor_put_uint(&encoded, row->wall_ms);
    put_config(&encoded, &row->config);
    cbor_put_uint(&encoded, row->missing); /* Last, so that a HARD row cannot be decoded as an APPLIED row. */
    return put_row(txn, TABLE_APPLIED, group, &encoded);
}

int applied_row_get(struct txn *txn, uint32_t group, struct applied_row *out) {
    struct cbor_reader reader;
    struct applied_row row = {0};
    TRY(get_row(txn, TABLE_APPLIED, group, &reader));

    cbor_expect_array(&reader, APPLIED_ITEMS);
    row.replica = cbor_get_uint(&reader, UINT64_MAX);
    row.index = cbor_get_uint(&reader, UINT64_MAX);
    row.term = cbor_get_uint(&reader, UINT64_MAX);
    row.stamp_ms = cbor_get_uint(&reader, UINT64_MAX);
    row.wall_ms = cbor_get_uint(&reader, UINT64_MAX);
    const int rc = get_config(&reader, &row.config);
    row.missing = (enum raft_missing)cbor_get_uint(&reader, RAFT_EMPTY);
    if (rc || cbor_finish(&reader)) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}
