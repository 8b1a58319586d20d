/* What the running swarm knows of its past: its losses, and receipts for the items that it has reclaimed. Without a
 * receipt, the next old disk would revive an item that a user has removed since. */
#ifndef SHOAL_RECLAIM_SWARM_PAST_H
#define SHOAL_RECLAIM_SWARM_PAST_H

#include "cli/backup/format/digest_map.h"
#include "cli/lib/shoal.h"
#include "node/base/buf.h"
#include "node/recovery/fate.h"

#define RECEIPT_SIZE 8 /* the start of an item's digest */

enum { RECEIPT_OUTDATED = 1, RECEIPT_VALID = 2 }; /* the marks in `receipts` */

struct swarm_past {
    struct digest id;
    struct fate_evidence evidence; /* without the members that depend on a source */
    bool has_open_loss;
    struct buf losses; /* of struct fate_loss */
    struct digest_map lost_names, receipts;
};

/* Release it after a failure too. */
int swarm_past_read(struct shoal *shoal, struct swarm_past *out);
void swarm_past_release(struct swarm_past *past);
bool swarm_past_names(const struct swarm_past *past, const char *name);
/* The highest fate that the receipts allow for a missing item. */
enum fate swarm_past_limit(const struct swarm_past *past, const struct digest *item);
/* A failure is only a warning. */
void swarm_past_add_receipts(const struct swarm_past *past, struct shoal *shoal, const struct buf *receipts);

#endif
