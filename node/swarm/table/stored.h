/* The member table and the members' addresses on the local disk. `struct stored` accesses those of a stopped node. */
#ifndef SHOAL_STORED_H
#define SHOAL_STORED_H

#include "dht/members.h"
#include "node/peers/peers.h"
#include "node/port/disk.h"
#include "node/store/txn.h"

struct stored;

int stored_new(struct disk *disk, struct stored **ret_stored); /* ERR_NOMEM */
void stored_free(struct stored *s);                            /* accepts NULL */

/* Loads both in a transaction of DISK_LOG. Nothing else may use `s` meanwhile. */
int stored_load(struct txn *txn, struct stored *s);
/* Loads the spare table instead, in a transaction of DISK_META. */
int stored_load_spare(struct txn *txn, struct stored *s);
const struct members *stored_members(const struct stored *s);
/* Returns a member's stored addresses, or NULL if only the table's address is known. */
const struct address_list *stored_place(const struct stored *s, uint32_t node);
/*
 * Makes addr the first address at which the member is tried after the next start. stored_put_places writes the change.
 */
void stored_set_place(struct stored *s, uint32_t node, const char *addr);
int stored_put_places(struct txn *txn, const struct stored *s);

/*
 * Writes a table whose only member is `node`, in state UP. Its epoch is above any that this node can have missed.
 * Returns ERR_NOT_FOUND if the node is not a member or was removed.
 */
int stored_put_only(struct txn *txn, const struct stored *s, uint32_t node);
/* Writes the first table to an empty disk: this row alone, with an epoch far above self->changed. */
int stored_put_first(struct txn *txn, const struct member *self);

/* The `done` of a write that nothing waits for. It frees the allocation that begins with `op`. */
void stored_write_free(struct disk_op *op, int status);

#endif
