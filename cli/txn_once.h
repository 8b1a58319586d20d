/* Idempotency keys for transactions over several spaces or files.
 *
 * The transaction gets one more part, which creates a marker key and fails if the marker exists. The marker is named by
 * a digest of the id and the transaction, expires after 24 hours, and holds the result for retries. */
#ifndef SHOAL_TXN_ONCE_H
#define SHOAL_TXN_ONCE_H

#include "cli/spaces.h"

#define TXN_ONCE_STEPS 3

struct txn_once {
    char space[16], key[HEX_SIZE(sizeof(struct digest))];
    struct space_step steps[TXN_ONCE_STEPS]; /* the additional part */
};

/* `encoded` is the transaction without the additional part. */
void txn_once_init(struct txn_once *once, const char *id, const struct buf *encoded);
/* Stores the output of the committed transaction; `lease` is the revision of the additional part. If that fails, or the
 * output exceeds 32 KiB, retries learn only that the transaction committed. */
void txn_once_record(const struct txn_once *once, struct local *l, uint64_t lease, const struct buf *output);
/* Handles a refusal, whose message is in l->error. If this is the first attempt, records and returns the refusal, so
 * that no delayed attempt can commit later. Otherwise returns the first attempt's status, with its message in l->error
 * or its output (empty if unknown) in `ret_output`. Returns ERR_UNSURE if the marker cannot be read. */
int txn_once_settle(const struct txn_once *once, struct local *l, int status, struct buf *ret_output);

#endif
