/* What a node's disk holds of its swarm, for whoever looks at it while the node does not run: the copy of the member
 * table, and where the members are. */
#ifndef SHOAL_STORED_H
#define SHOAL_STORED_H

#include "dht/members.h"
#include "node/peers/peers.h"
#include "node/port/disk.h"
#include "node/store/txn.h"

struct stored;

int stored_new(struct disk *d, struct stored **ret_stored); /* ERR_NOMEM */
void stored_free(struct stored *s);                         /* NULL is fine */

/* In a transaction of DISK_LOG; nobody uses `s` meanwhile. */
int stored_load(struct txn *t, struct stored *s);
const struct members *stored_members(const struct stored *s);
/* NULL: no more is known than what the table says. */
const struct whereabouts *stored_place(const struct stored *s, uint32_t node);
/* From the next start on the member is looked for there first, once it is written. */
void stored_set_place(struct stored *s, uint32_t node, const char *addr);
int stored_put_places(struct txn *t, const struct stored *s);

/* This member is up, and nobody else is known any more, by a table that is newer than any that this node can have
 * missed. ERR_NOT_FOUND: it is no member, or gone itself. */
int stored_put_only(struct txn *t, const struct stored *s, uint32_t node);
/* On an empty disk: a table with this row alone, far newer than the table of epoch self->changed. */
int stored_put_first(struct txn *t, const struct member *self);

#endif
