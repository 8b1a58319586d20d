/* The rows of LOCAL that identify this node's swarm and its protocol version. */
#include "node/swarm/internal.h"

#include "crypto/errors.h"

#define SWARM_ROW_MAX 256
/* The swarm row is an array of five in every release, and begins with this number or with the protocol version that the
 * directory requires. That makes every older program, including 361ed56, refuse the directory. */
#define BASE_FORMAT 1

static const struct slice SWARM_KEY = {.bytes = (const uint8_t *)"swarm", .size = 5};
static const struct slice UPGRADE_KEY = {.bytes = (const uint8_t *)"upgrade", .size = 7};

int local_row_put(struct txn *txn, struct slice key, const struct buf *value) {
    if (value->error) {
        return value->error;
    }
    return txn_put(txn, TABLE_LOCAL, key, (struct slice){value->bytes, value->size});
}

int swarm_row_put(struct txn *txn, const struct swarm_row *row) {
    struct buf b;
    buf_init(&b, SWARM_ROW_MAX);
    cbor_put_array(&b, 5);
    cbor_put_uint(&b, row->settings.protocol != 0 ? row->settings.protocol : BASE_FORMAT);
    cbor_put_bytes(&b, row->settings.swarm, sizeof(row->settings.swarm));
    cbor_put_uint(&b, row->settings.bits);
    cbor_put_uint(&b, row->settings.replicas);
    cbor_put_uint(&b, row->self);
    int rc = local_row_put(txn, SWARM_KEY, &b);
    buf_release(&b);
    return rc;
}

int swarm_row_get(struct txn *txn, struct swarm_row *out) {
    struct slice value;
    struct cbor_reader r;
    TRY(txn_get(txn, TABLE_LOCAL, SWARM_KEY, &value));
    cbor_reader_init(&r, value.bytes, value.size);
    cbor_expect_array(&r, 5);
    uint32_t format = (uint32_t)cbor_get_uint(&r, UINT32_MAX);
    out->settings.protocol = format == BASE_FORMAT ? 0 : format;
    if (r.error || (format != BASE_FORMAT && format <= PROTOCOL_BASE)) {
        return ERR_CORRUPT;
    }
    if (format > PROTOCOL_NEWEST) {
        return ERR_VERSION;
    }
    cbor_get_fixed(&r, out->settings.swarm, sizeof(out->settings.swarm));
    out->settings.bits = (uint32_t)cbor_get_uint(&r, RING_BITS_MAX);
    out->settings.replicas = (uint32_t)cbor_get_uint(&r, PLACEMENT_REPLICAS_MAX);
    out->self = (uint32_t)cbor_get_uint(&r, UINT32_MAX);
    if (cbor_finish(&r) || out->self == 0 || out->settings.replicas == 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

static const struct field upgrade_fields[] = {F_RANGE(struct upgrade_row, active, PROTOCOL_BASE, UINT32_MAX),
                                              F_UINT(struct upgrade_row, hold_serial),
                                              F_BOOL(struct upgrade_row, held)};
static const struct schema upgrade_schema = {SCHEMA(struct upgrade_row, upgrade_fields)};

int upgrade_row_put(struct txn *txn, const struct upgrade_row *row) {
    struct buf b;
    buf_init(&b, SWARM_ROW_MAX);
    schema_encode(&upgrade_schema, row, &b);
    int rc = local_row_put(txn, UPGRADE_KEY, &b);
    buf_release(&b);
    return rc;
}

int upgrade_row_get(struct txn *txn, struct upgrade_row *out) {
    struct slice value;
    int rc = txn_get(txn, TABLE_LOCAL, UPGRADE_KEY, &value);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        *out = (struct upgrade_row){.active = PROTOCOL_BASE}; /* the other members restore it */
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    if (schema_decode(&upgrade_schema, value.bytes, value.size, out)) {
        return ERR_CORRUPT;
    }
    return 0;
}
