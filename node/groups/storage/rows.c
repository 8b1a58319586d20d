/* Encodes and decodes the HARD and APPLIED rows and the record number; see rows.h. */
#include "node/groups/storage/rows.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/base/codec.h"

#define ROW_MAX 4096

static struct slice slice_of(const void *bytes, size_t size) {
    return (struct slice){.bytes = bytes, .size = size};
}

static void put_config(struct buf *b, const struct raft_config *config) {
    struct buf inner;
    buf_init(&inner, ROW_MAX);
    cbor_put_uint(b, config->index);
    if (config->count > 0) {
        raft_config_encode(config, &inner);
    }
    if (inner.error) {
        b->error = inner.error;
    }
    cbor_put_bytes(b, inner.bytes, inner.size);
    buf_release(&inner);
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
    uint8_t key[4];
    put_u32(key, group);
    int rc = row->error;
    if (!rc) {
        rc = txn_put(txn, table, slice_of(key, sizeof(key)), slice_of(row->bytes, row->size));
    }
    buf_release(row);
    return rc;
}

static int get_row(struct txn *txn, enum txn_table table, uint32_t group, struct cbor_reader *out) {
    uint8_t key[4];
    put_u32(key, group);
    struct slice value;
    TRY(txn_get(txn, table, slice_of(key, sizeof(key)), &value));
    cbor_reader_init(out, value.bytes, value.size);
    return 0;
}

int hard_row_put(struct txn *txn, uint32_t group, const struct hard_row *row) {
    struct buf b;
    buf_init(&b, ROW_MAX);
    cbor_put_array(&b, 8);
    cbor_put_uint(&b, row->replica);
    cbor_put_uint(&b, row->tombstone);
    cbor_put_uint(&b, row->hard.term);
    cbor_put_uint(&b, row->hard.vote);
    cbor_put_uint(&b, row->base_index);
    cbor_put_uint(&b, row->base_term);
    put_config(&b, &row->config);
    return put_row(txn, TABLE_HARD, group, &b);
}

int hard_row_get(struct txn *txn, uint32_t group, struct hard_row *out) {
    struct cbor_reader reader;
    struct hard_row row = {0};
    int rc = get_row(txn, TABLE_HARD, group, &reader);
    if (rc) {
        return rc;
    }
    cbor_expect_array(&reader, 8);
    row.replica = cbor_get_uint(&reader, UINT64_MAX);
    row.tombstone = cbor_get_uint(&reader, UINT64_MAX);
    row.hard.term = cbor_get_uint(&reader, UINT64_MAX);
    row.hard.vote = cbor_get_uint(&reader, UINT64_MAX);
    row.base_index = cbor_get_uint(&reader, UINT64_MAX);
    row.base_term = cbor_get_uint(&reader, UINT64_MAX);
    rc = get_config(&reader, &row.config);
    if (rc || cbor_finish(&reader)) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}

static const struct slice RECORD_NUMBER_KEY = {.bytes = (const uint8_t *)"promises", .size = 8};

int record_number_put(struct txn *txn, uint64_t count) {
    uint8_t value[8];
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
    if (value.size == 8) {
        *ret_count = get_u64(value.bytes);
    }
    return 0;
}

int applied_row_put(struct txn *txn, uint32_t group, const struct applied_row *row) {
    struct buf b;
    buf_init(&b, ROW_MAX);
    cbor_put_array(&b, 8);
    cbor_put_uint(&b, row->replica);
    cbor_put_uint(&b, row->index);
    cbor_put_uint(&b, row->term);
    cbor_put_uint(&b, row->stamp_ms);
    cbor_put_uint(&b, row->wall_ms);
    put_config(&b, &row->config);
    cbor_put_uint(&b, row->missing); /* Last, so that a HARD row cannot be decoded as an APPLIED row. */
    return put_row(txn, TABLE_APPLIED, group, &b);
}

int applied_row_get(struct txn *txn, uint32_t group, struct applied_row *out) {
    struct cbor_reader reader;
    struct applied_row row = {0};
    int rc = get_row(txn, TABLE_APPLIED, group, &reader);
    if (rc) {
        return rc;
    }
    cbor_expect_array(&reader, 8);
    row.replica = cbor_get_uint(&reader, UINT64_MAX);
    row.index = cbor_get_uint(&reader, UINT64_MAX);
    row.term = cbor_get_uint(&reader, UINT64_MAX);
    row.stamp_ms = cbor_get_uint(&reader, UINT64_MAX);
    row.wall_ms = cbor_get_uint(&reader, UINT64_MAX);
    rc = get_config(&reader, &row.config);
    row.missing = (enum raft_missing)cbor_get_uint(&reader, RAFT_EMPTY);
    if (rc || cbor_finish(&reader)) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}
