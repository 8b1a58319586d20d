/* The files whose data a rescue has lost. The rescued node keeps their names until each is replaced or removed, or
 * its chunk is back, and `shoal status` reports them until then. Repair reports any further lost chunks of the file.
 *
 *   LOCAL of DISK_META  "unreadable/" version (16)  ->  name [0, the digest of a missing chunk]
 *
 * Without a digest, the missing chunks may have no references, so `shoal lost` may not list the file. Releases up to
 * 0.5.0 write no digest, and skip a row that has one. They then find the chunk by its reference and report it as lost,
 * so the digest needs no gate. */
#ifndef SHOAL_UNREADABLE_H
#define SHOAL_UNREADABLE_H

#include "node/machine/machine.h"

/* `missing` is zero for no digest. */
int unreadable_put(struct txn *txn, const struct name *name, const struct version *version,
                   const struct digest *missing);

#endif
