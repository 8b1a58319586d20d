/* Rows of LOCAL: the owner of each environment, and a pending rescue. */
#include "node/runtime/internal.h"

#define LOCAL_ROW_MAX 256

static const struct slice PART_KEY = {.bytes = (const uint8_t *)"part", .size = 4};
static const struct slice RESCUE_KEY = {.bytes = (const uint8_t *)"rescue", .size = 6};

int part_row_put(struct txn *txn, const struct part_row *row) {
    struct buf b;
    buf_init(&b, LOCAL_ROW_MAX);
    cbor_put_array(&b, 4);
    cbor_put_uint(&b, 1); /* format */
    cbor_put_bytes(&b, row->id, sizeof(row->id));
    cbor_put_uint(&b, row->generation);
    cbor_put_uint(&b, row->turn);
    int rc = local_row_put(txn, PART_KEY, &b);
    buf_release(&b);
    return rc;
}

int part_row_get(struct txn *txn, struct part_row *out) {
    struct slice value;
    struct cbor_reader r;
    struct part_row row = {.found = true};
    int rc = txn_get(txn, TABLE_LOCAL, PART_KEY, &value);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        *out = (struct part_row){0};
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    cbor_reader_init(&r, value.bytes, value.size);
    cbor_expect_array(&r, 4);
    if (cbor_get_uint(&r, UINT64_MAX) != 1) {
        if (r.error) {
            return ERR_CORRUPT;
        }
        return ERR_VERSION;
    }
    cbor_get_fixed(&r, row.id, sizeof(row.id));
    row.generation = cbor_get_uint(&r, UINT64_MAX);
    row.turn = cbor_get_uint(&r, UINT64_MAX);
    if (cbor_finish(&r) || row.generation == 0) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}

int rescue_row_put(struct txn *txn, const struct rescue_row *row) {
    struct buf b;
    buf_init(&b, LOCAL_ROW_MAX);
    cbor_put_array(&b, 5);
    cbor_put_uint(&b, 1); /* format */
    cbor_put_bytes(&b, row->swarm, sizeof(row->swarm));
    cbor_put_uint(&b, row->others);
    cbor_put_uint(&b, row->arcs);
    cbor_put_uint(&b, row->next_node);
    int rc = local_row_put(txn, RESCUE_KEY, &b);
    buf_release(&b);
    return rc;
}

int rescue_row_get(struct txn *txn, struct rescue_row *out) {
    struct slice value;
    struct cbor_reader r;
    struct rescue_row row = {.found = true};
    int rc = txn_get(txn, TABLE_LOCAL, RESCUE_KEY, &value);
    if (rc != 0) {
        *out = (struct rescue_row){0};
        if (rc == ERR_NOT_FOUND) {
            return 0;
        }
        return rc;
    }
    cbor_reader_init(&r, value.bytes, value.size);
    cbor_expect_array(&r, 5);
    if (cbor_get_uint(&r, UINT64_MAX) != 1) {
        if (r.error) {
            return ERR_CORRUPT;
        }
        return ERR_VERSION;
    }
    cbor_get_fixed(&r, row.swarm, sizeof(row.swarm));
    row.others = (uint32_t)cbor_get_uint(&r, UINT32_MAX);
    row.arcs = (uint32_t)cbor_get_uint(&r, UINT32_MAX);
    row.next_node = (uint32_t)cbor_get_uint(&r, UINT32_MAX);
    if (cbor_finish(&r)) {
        return ERR_CORRUPT;
    }
    *out = row;
    return 0;
}

int rescue_row_del(struct txn *txn) {
    return txn_del(txn, TABLE_LOCAL, RESCUE_KEY);
}
