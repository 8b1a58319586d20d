/* Decides whether a query must wait for the outcome of a prepared transaction. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/query_waits_internal.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"

static void claims_of_keys(const struct query *query, struct claims *out) {
    struct digest id;
    space_id_of(query->u.space.name, &id);
    out->position = ring_position(&id);
    out->count = 1;
    out->of[0] = (struct claim){.keys = query->u.space.keys};
}

/* Returns false if the query does not wait for a prepared transaction. */
static bool claims_of_query(const struct query *query, struct claims *out) {
    struct name bucket;
    switch (query_wait_of(query->kind)) {
    case NO_WAIT:
        break;
    case FOR_NAME:
        claims_name(&query->name, false, out);
        return true;
    case FOR_BUCKET:
        claims_bucket(&query->name, query->partition, false, out);
        return true;
    case FOR_TREE:
        claims_bucket(&query->name, name_partition(&query->name), false, out);
        return true;
    case FOR_FEED: /* A bucket whose creation is only prepared here must not appear as deleted. */
        CHECK(name_set_bucket(&bucket, query->u.feed.bucket, strlen(query->u.feed.bucket)) == 0);
        claims_bucket(&bucket, query->u.feed.partition, false, out);
        return true;
    case FOR_KEYS:
        claims_of_keys(query, out);
        return query->u.space.revision == 0; /* A read of an old revision never waits. */
    case FOR_CHANGES:
        claims_of_keys(query, out);
        return !query->u.space.ignores_intents;
    }
    return false;
}

int machine_query_waits(struct txn *txn, const struct machine_arc *arc, const uint8_t *query, size_t size) {
    struct claims claims;
    struct query decoded;
    struct txn_intent holder;
    bool has_transactions = false, held = false;
    TRY(machine_has_rows(txn, arc, TABLE_TXNS, &has_transactions));
    if (!has_transactions) {
        return 0;
    }
    if (query_decode(query, size, &decoded) != 0) {
        return 0; /* machine_query reports it */
    }
    if (!claims_of_query(&decoded, &claims)) {
        return 0;
    }

    txn_bound_scans(txn, arc->last);
    int rc = machine_find_holder(txn, &claims, &holder, &held);
    txn_bound_scans(txn, UINT64_MAX);
    if (rc != 0) {
        return rc;
    }
    if (held) {
        return ERR_BUSY;
    }
    return 0;
}
