/*
 * Changes to a store that stay in memory. A dry run applies commands to an overlay and reads the result, while the
 * store itself is only read. The store must not change while its overlay is in use. For one thread at a time.
 */
#ifndef SHOAL_STORE_OVERLAY_H
#define SHOAL_STORE_OVERLAY_H

#include "node/store/txn.h"

struct overlay;

int overlay_new(struct overlay **ret_overlay); /* ERR_NOMEM */
void overlay_free(struct overlay *o);          /* NULL is fine */
/*
 * Returns a write transaction that shows `below` with all earlier changes of the overlay. It is valid while `below` is,
 * and until the next call. It needs no commit, and cannot be aborted.
 */
struct txn *overlay_on(struct overlay *o, struct txn *below);

#endif
