/* An arc's history of clock jumps (node/base/clock_jumps.h), which relates its stamps to its dates. It is the row of
 * CLIENTS whose key is only the arc's first position. The functions return storage errors. */
#ifndef SHOAL_MACHINE_JUMPS_H
#define SHOAL_MACHINE_JUMPS_H

#include "node/base/clock_jumps.h"
#include "node/machine/machine.h"

struct apply_context;

/* With `alone`, a corrupt history counts as empty; see machine_apply. */
int machine_jumps_get(struct txn *txn, const struct machine_arc *arc, bool alone, struct clock_jumps *out);
int machine_jumps_add(struct txn *txn, const struct machine_arc *arc, bool alone, struct clock_jump jump);
int machine_jumps_decode(struct slice value, struct clock_jumps *out); /* ERR_PROTOCOL */

/* Returns the date at an earlier stamp. The history may be newer than `applied`. */
uint64_t machine_date_at(const struct clock_jumps *jumps, struct machine_time applied, uint64_t stamp_ms);
/* Gets the date by which to judge the lock of a version that was written at `modified_ms`. */
int machine_lock_date(const struct apply_context *context, const struct object_lock *lock, uint64_t modified_ms,
                      uint64_t *ret_date_ms);

#endif
