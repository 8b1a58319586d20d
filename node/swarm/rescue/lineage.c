/* Keeps and stores the list of this directory's earlier incarnations; see lineage_internal.h. */
#include "node/swarm/rescue/lineage_internal.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define END_SIZE 24

static const struct slice LINEAGE_KEY = {.bytes = (const uint8_t *)"ancestors", .size = 9};

void lineage_append(struct lineage *lineage, const struct incarnation_mark *end) {
    CHECK(lineage->count <= LINEAGE_MAX);
    if (lineage->count > 0 && lineage->ends[lineage->count - 1].life.number + 1 != end->life.number) {
        lineage->count = 0;
    }
    if (lineage->count == LINEAGE_MAX) {
        lineage->count--;
        memmove(lineage->ends, lineage->ends + 1, lineage->count * sizeof(lineage->ends[0]));
    }
    lineage->ends[lineage->count++] = *end;
}

bool lineage_contradicts(const struct lineage *lineage, const struct incarnation_mark *mark) {
    for (const struct incarnation_mark *end = lineage->ends; end < lineage->ends + lineage->count; end++) {
        if (end->life.number == mark->life.number) {
            return end->life.nonce != mark->life.nonce || end->record < mark->record;
        }
    }
    return false;
}

int lineage_put(struct txn *txn, const struct lineage *lineage) {
    uint8_t value[LINEAGE_MAX * END_SIZE];
    size_t size = 0;
    CHECK(lineage->count > 0 && lineage->count <= LINEAGE_MAX);
    for (uint32_t i = 0; i < lineage->count; i++, size += END_SIZE) {
        put_u64(value + size, lineage->ends[i].life.number);
        put_u64(value + size + 8, lineage->ends[i].life.nonce);
        put_u64(value + size + 16, lineage->ends[i].record);
    }
    return txn_put(txn, TABLE_LOCAL, LINEAGE_KEY, (struct slice){value, size});
}

int lineage_get(struct txn *txn, struct lineage *out) {
    struct slice value;
    out->count = 0;
    const int rc = txn_get(txn, TABLE_LOCAL, LINEAGE_KEY, &value);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    if (value.size % END_SIZE != 0 || value.size / END_SIZE > LINEAGE_MAX) {
        return ERR_CORRUPT;
    }
    for (const uint8_t *at = value.bytes; at < value.bytes + value.size; at += END_SIZE) {
        const struct incarnation_mark end = {.life = {.number = get_u64(at), .nonce = get_u64(at + 8)},
                                             .record = get_u64(at + 16)};
        lineage_append(out, &end);
    }
    return 0;
}
