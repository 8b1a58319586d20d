/* Corrupts rows of the groups' replicated state. */
#ifndef SHOAL_ROT_H
#define SHOAL_ROT_H

#include "node/store/txn.h"
#include "simnet/swarm/swarm.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/prng.h"

/* Returns whether the host's state of the group is expendable, because a majority of the voters keeps a good one. */
bool rot_state_expendable(struct swarm *w, uint32_t host, uint32_t group);
/*
 * Flips a bit in a random expendable row of the host, and returns its table and group. Returns false if none is found.
 */
bool rot_any(struct swarm *w, uint32_t host, struct prng *prng, enum txn_table *ret_table, uint32_t *ret_group);
/*
 * Flips the last bit of a name's row, expendable or not. For an inline file, that is content. Returns false if the row
 * does not exist.
 */
bool rot_name(struct swarm *w, uint32_t host, const char *name, enum checker_state how);
/* Flips a bit in the group's first row of a table. Returns false if there is none. */
bool rot_first(struct swarm *w, uint32_t host, enum txn_table table, uint32_t group);

#endif
