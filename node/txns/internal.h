/* Definitions that the coordinator (txns.c) and transaction recovery (recovery.c) share. */
#ifndef SHOAL_TXNS_INTERNAL_H
#define SHOAL_TXNS_INTERNAL_H

#include <bsd/sys/queue.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/groups/leader_task.h"
#include "node/txns/txns.h"

#define TXNS_TIMEOUT_MS 20000
/* Longest wait for an undecided transaction before pushing it. recovery.c ends it slightly sooner. */
#define TXNS_WAIT_MAX_MS 2000

struct txns {
    struct txns_params params;
    bool stopped;
    size_t held; /* Total size of the commands of running transactions. */
    TAILQ_HEAD(, transaction) transactions;
    struct leader_task *txn_recovery;
};

int recovery_new(struct txns *txns); /* ERR_NOMEM */

#endif
