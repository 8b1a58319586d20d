/* The earlier incarnations from which this data directory descends. A peer that has missed restarts cannot tell them
 * from those of an old copy, so the node looks up the peer's record here (I9).
 *
 *   LOCAL "ancestors" -> for each incarnation, oldest first: number, nonce, last journal counter (8 each) */
#ifndef SHOAL_SWARM_LINEAGE_H
#define SHOAL_SWARM_LINEAGE_H

#include "node/store/txn.h"
#include "node/wire/peer.h"

#define LINEAGE_MAX 1024

struct lineage {
    uint32_t count;
    struct incarnation_mark ends[LINEAGE_MAX]; /* with consecutive numbers */
};

/* Adds the incarnation that has just ended. After a gap in the numbers, as a clean incarnation leaves one, the lineage
 * begins anew. */
void lineage_append(struct lineage *lineage, const struct incarnation_mark *end);
/* Whether the mark shows writes that this directory never had. False for a mark from before the lineage. */
bool lineage_contradicts(const struct lineage *lineage, const struct incarnation_mark *mark);

int lineage_put(struct txn *txn, const struct lineage *lineage);
int lineage_get(struct txn *txn, struct lineage *out); /* empty if the row is missing or corrupt */

#endif
