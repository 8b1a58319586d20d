/* The rows of cross-group transactions, in TXNS:
 *
 *   position, 'i', client (8), number (8), part (4)   an intent: a prepared command that waits for the decision
 *   position, 'd', client (8), number (8), 0 (4)      a commit decision, kept until all writing parts are resolved */
#ifndef SHOAL_MACHINE_TXNS_H
#define SHOAL_MACHINE_TXNS_H

#include "node/machine/command_row_internal.h"
#include "node/machine/page_internal.h"

enum txn_tag { TXN_TAG_DECISION = 'd', TXN_TAG_INTENT = 'i' };

extern const struct schema txn_row_schema, txn_intent_schema;

/* The common prefix of all rows with that position and tag. */
void txn_key_of(uint64_t position, enum txn_tag tag, struct row_key *out);
void txn_key_intent(const struct txn_intent *intent, struct row_key *out);
void txn_key_decision(const struct txn_intent *intent, struct row_key *out);
int txn_row_get(struct slice value, struct txn_row *out); /* ERR_CORRUPT */
int txn_row_check(struct slice key, struct slice value);  /* participant.c */
/* Finds the first intent that conflicts with the claims. */
int machine_find_holder(struct txn *txn, const struct claims *mine, struct txn_intent *out, bool *ret_held);
void claims_encode(const struct claims *claims, struct buf *out);

int machine_txns(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page);

#endif
