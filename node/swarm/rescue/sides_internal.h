/* The two sides into which a rollback can divide the members. node/peers/HISTORIES.md gives the rules. */
#ifndef SHOAL_SIDES_INTERNAL_H
#define SHOAL_SIDES_INTERNAL_H

#include "node/swarm/internal.h"

void sides_init(struct roster *r);
int sides_load(struct txn *txn, struct roster *r);
int sides_hand_over(struct roster *r); /* Passes the loaded rows to node/peers. ERR_CORRUPT: they are malformed. */
void sides_start(struct roster *r);
void sides_release(struct roster *r);
void sides_add_facts(const struct roster *r, struct facts *out);

#endif
