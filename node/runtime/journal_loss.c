/* A sole voter that has lost journal records serves, but may lack acknowledged writes. That counts as corruption, also
 * after a restart, until an operator accepts it with a repair (I23). A row in DISK_LOG records it. */
#include <stdlib.h>

#include "node/base/remedy.h"
#include "node/groups/recovery/passive.h"
#include "node/runtime/internal.h"
#include "node/store/repair/store_report.h"
#include "node/swarm/table/stored.h"

static const struct slice LOSS_KEY = {.bytes = (const uint8_t *)"journal loss", .size = 12};

int journal_loss_get(struct txn *txn, enum journal_loss *out) {
    const int rc = txn_get(txn, TABLE_LOCAL, LOSS_KEY, NULL);
    *out = rc == ERR_NOT_FOUND ? JOURNAL_LOSS_NONE : JOURNAL_LOSS_STANDS;
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc;
}

static int put_run(struct txn *txn, struct disk_op *op) {
    static const uint8_t format = 1;
    (void)op;
    return txn_put(txn, TABLE_LOCAL, LOSS_KEY, (struct slice){&format, sizeof(format)});
}

static int delete_run(struct txn *txn, struct disk_op *op) {
    (void)op;
    const int rc = txn_del(txn, TABLE_LOCAL, LOSS_KEY);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static void store_loss(struct node *n, enum journal_loss loss) {
    struct disk_op *op = calloc(1, sizeof(*op));
    CHECK(op);
    n->journal_loss = loss;
    *op = (struct disk_op){.run = loss == JOURNAL_LOSS_NONE ? delete_run : put_run, .done = stored_write_free};
    disk_write(n->params.disk, DISK_LOG, op);
}

void journal_loss_start(struct node *n) {
    uint32_t all, sole_voters;
    const bool is_accepted = n->repaired.phase == REPAIR_ROW_DONE && (n->repaired.tables & 1u << TABLE_APPLIED);
    const bool is_new = disk_report(n->params.disk, DISK_LOG)->last_record > 0 || groups_lost_raft_state(n->groups);
    (void)groups_count_passive(n->groups, &all, &sole_voters);
    if (n->journal_loss == JOURNAL_LOSS_STANDS && is_accepted) {
        store_loss(n, JOURNAL_LOSS_NONE);
    } else if (n->journal_loss == JOURNAL_LOSS_NONE && is_new && sole_voters > 0 && !is_accepted && !n->rescued.found) {
        store_loss(n, JOURNAL_LOSS_POSSIBLE);
    }

    if (n->journal_loss != JOURNAL_LOSS_NONE) {
        corruption_found(&n->corruption, CORRUPTION_JOURNAL,
                         "log/ has lost records of which no other node has a copy, so the last changes before that "
                         "may be lost; %s",
                         remedy_template(REMEDY_ACCEPT_LOSS));
    }
}

/* The lost records may have added voters. The node has then retired its replicas by the time that it serves. */
void journal_loss_check(struct node *n) {
    uint32_t all, sole_voters;
    if (n->journal_loss != JOURNAL_LOSS_POSSIBLE || groups_count_passive(n->groups, &all, &sole_voters) > 0) {
        return;
    }
    if (sole_voters > 0) {
        n->journal_loss = JOURNAL_LOSS_STANDS;
        return;
    }
    store_loss(n, JOURNAL_LOSS_NONE);
    corruption_repaired(&n->corruption, CORRUPTION_JOURNAL, "log/: other nodes have the changes of the lost records");
}
