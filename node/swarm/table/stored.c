/*
 * Offline access to a stopped node's table and addresses. It reuses the roster's row code, with a roster that never
 * runs.
 */
#include "node/swarm/table/stored.h"

#include <stdlib.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/swarm/internal.h"

#define STORED_EPOCH_STEP (1u << 20) /* above the changes that the swarm may have committed without this node */

struct stored {
    struct roster roster; /* only its table and addresses are used */
};

int stored_new(struct disk *disk, struct stored **ret_stored) {
    struct stored *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    if (members_new(&s->roster.members) != 0) {
        free(s);
        return ERR_NOMEM;
    }
    s->roster.params.disk = disk;
    *ret_stored = s;
    return 0;
}

void stored_free(struct stored *s) {
    if (s) {
        members_free(s->roster.members);
        free(s->roster.addresses.rows);
        free(s);
    }
}

int stored_load(struct txn *txn, struct stored *s) {
    TRY(peer_addresses_load(txn, &s->roster));
    return table_load(txn, &s->roster);
}

int stored_load_spare(struct txn *txn, struct stored *s) {
    s->roster.table_trusted = true; /* the losses of the journal do not concern it */
    return table_load(txn, &s->roster);
}

const struct members *stored_members(const struct stored *s) {
    return s->roster.members;
}

const struct address_list *stored_place(const struct stored *s, uint32_t node) {
    return peer_addresses_loaded(&s->roster, node);
}

void stored_set_place(struct stored *s, uint32_t node, const char *addr) {
    peer_addresses_set(&s->roster, node, addr);
}

int stored_put_places(struct txn *txn, const struct stored *s) {
    return peer_addresses_put(txn, &s->roster);
}

int stored_put_only(struct txn *txn, const struct stored *s, uint32_t node) {
    const struct members *table = s->roster.members;
    const struct member *self = members_find(table, node);
    if (!self || self->state == MEMBER_GONE) {
        return ERR_NOT_FOUND;
    }
    struct member row = *self;
    uint64_t epoch = members_epoch(table);
    epoch = MAX(epoch, s->roster.table_epoch); /* a corrupt table loads with epoch 0 */
    row.state = MEMBER_UP;
    row.replicas = members_replicas(table, 0); /* the count may be stored in a row that is dropped */
    row.rescue = members_rescue(table);
    row.changed = epoch + STORED_EPOCH_STEP;
    return table_replace(txn, table, &row, row.changed);
}

int stored_put_first(struct txn *txn, const struct member *self) {
    struct member row = *self;
    row.changed += STORED_EPOCH_STEP;
    return table_put_rows(txn, row.changed, &row, 1);
}
