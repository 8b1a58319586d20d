/* The rows of LOCAL that identify this node's swarm and its protocol version. */
#include "node/swarm/internal.h"

#include "crypto/errors.h"

#define SWARM_ROW_MAX 256
#define SWARM_ROW_FIELDS 5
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
    struct buf value;
    buf_init(&value, SWARM_ROW_MAX);
    cbor_put_array(&value, SWARM_ROW_FIELDS);
    cbor_put_uint(&value, row->settings.protocol != 0 ? row->settings.protocol : BASE_FORMAT);
    cbor_put_bytes(&value, row->settings.swarm, sizeof(row->settings.swarm));
    cbor_put_uint(&value, row->settings.bits);
    cbor_put_uint(&value, row->settings.replicas);
    cbor_put_uint(&value, row->self);
    int rc = local_row_put(txn, SWARM_KEY, &value);
    buf_release(&value);
    return rc;
}

int swarm_row_get(struct txn *txn, struct swarm_row *out) {
    struct slice value;
    struct cbor_reader reader;
    TRY(txn_get(txn, TABLE_LOCAL, SWARM_KEY, &value));
    cbor_reader_init(&reader, value.bytes, value.size);
    cbor_expect_array(&reader, SWARM_ROW_FIELDS);

    uint32_t format = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    out->settings.protocol = format == BASE_FORMAT ? 0 : format;
    if (reader.error || (format != BASE_FORMAT && format <= PROTOCOL_BASE)) {
        return ERR_CORRUPT;
    }
    if (format > PROTOCOL_NEWEST) {
        return ERR_VERSION;
    }

    cbor_get_fixed(&reader, out->settings.swarm, sizeof(out->settings.swarm));
    out->settings.bits = (uint32_t)cbor_get_uint(&reader, RING_BITS_MAX);
    out->settings.replicas = (uint32_t)cbor_get_uint(&reader, PLACEMENT_REPLICAS_MAX);
    out->self = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    if (cbor_finish(&reader) != 0) {
        return ERR_CORRUPT;
    }
    if (out->self == 0 || out->settings.replicas == 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

void swarm_row_retire_old_program(struct swarm_row *row) {
    if (row->settings.protocol < PROTOCOL_OLDEST) {
        row->settings.protocol = PROTOCOL_NEWEST;
    }
}

static const struct field upgrade_fields[] = {F_RANGE(struct upgrade_row, active, PROTOCOL_BASE, UINT32_MAX),
                                              F_UINT(struct upgrade_row, hold_serial),
                                              F_BOOL(struct upgrade_row, held)};
static const struct schema upgrade_schema = {SCHEMA(struct upgrade_row, upgrade_fields)};

int upgrade_row_put(struct txn *txn, const struct upgrade_row *row) {
    struct buf value;
    buf_init(&value, SWARM_ROW_MAX);
    schema_encode(&upgrade_schema, row, &value);
    int rc = local_row_put(txn, UPGRADE_KEY, &value);
    buf_release(&value);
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
