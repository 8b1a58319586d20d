/* The keys and encodings of the intents and decisions of cross-group transactions; see txns_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/txns/txns_internal.h"

static const struct field id_fields[] = {F_UINT(struct txn_id, client), F_UINT(struct txn_id, seq)};
static const struct schema id_schema = {SCHEMA(struct txn_id, id_fields)};
static const struct field part_fields[] = {F_UINT(struct txn_part, position), F_UINT(struct txn_part, number)};
static const struct schema part_schema = {SCHEMA(struct txn_part, part_fields)};
static const struct field intent_fields[] = {F_PART(struct txn_intent, id, id_schema),
                                             F_PART(struct txn_intent, part, part_schema),
                                             F_UINT(struct txn_intent, home), F_UINT(struct txn_intent, age_ms)};
const struct schema txn_intent_schema = {SCHEMA(struct txn_intent, intent_fields)};
static const struct field row_fields[] = {F_PART(struct txn_row, intent, txn_intent_schema),
                                          F_UINT(struct txn_row, stamp_ms),
                                          F_BOOL(struct txn_row, decided),
                                          F_BYTES(struct txn_row, waiting.bytes, waiting.size, MACHINE_ROW_MAX),
                                          F_BYTES(struct txn_row, command.bytes, command.size, MACHINE_ROW_MAX),
                                          F_BYTES(struct txn_row, claims.bytes, claims.size, MACHINE_ROW_MAX)};
const struct schema txn_row_schema = {SCHEMA(struct txn_row, row_fields)};
void txn_parts_encode(const struct txn_part *parts, uint32_t count, struct buf *out) {
    CHECK(count <= TXN_PARTS_MAX);
    schema_encode_list(&part_schema, parts, count, out);
}

int txn_parts_decode(struct space_bytes encoded, struct txn_part out[TXN_PARTS_MAX], uint32_t *ret_count) {
    return schema_decode_list(&part_schema, encoded.bytes, encoded.size, TXN_PARTS_MAX, out, ret_count);
}

int txn_intent_decode(struct space_bytes encoded, struct txn_intent *out) {
    return schema_decode(&txn_intent_schema, encoded.bytes, encoded.size, out);
}

void txn_key_of(uint64_t position, enum txn_tag tag, struct row_key *out) {
    put_u64(out->bytes, position);
    out->bytes[sizeof(position)] = (uint8_t)tag;
    out->size = sizeof(position) + 1;
}

static void key_row(uint64_t position, enum txn_tag tag, const struct txn_id *id, uint32_t number,
                    struct row_key *out) {
    txn_key_of(position, tag, out);
    put_u64(out->bytes + out->size, id->client);
    out->size += sizeof(uint64_t);
    put_u64(out->bytes + out->size, id->seq);
    out->size += sizeof(uint64_t);
    put_u32(out->bytes + out->size, number);
    out->size += sizeof(uint32_t);
}

void txn_key_intent(const struct txn_intent *intent, struct row_key *out) {
    key_row(intent->part.position, TXN_TAG_INTENT, &intent->id, intent->part.number, out);
}

void txn_key_decision(const struct txn_intent *intent, struct row_key *out) {
    key_row(intent->home, TXN_TAG_DECISION, &intent->id, 0, out);
}

int txn_row_get(struct slice value, struct txn_row *out) {
    if (schema_decode(&txn_row_schema, value.bytes, value.size, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}
