/* Selects the saved versions that can repair a swarm's lost ones. */
#ifndef SHOAL_LOST_SELECTION_H
#define SHOAL_LOST_SELECTION_H

#include "cli/backup/format/keys.h"
#include "cli/recovery/lost_rows.h"

/* Fills the empty catalogue `out` from `whole`, which has no lost versions. The entries have the names and version ids
 * that the swarm uses now. Reports each row that gets none, except a removed file of a file system, and returns their
 * number. */
size_t lost_select(struct shoal *shoal, const struct lost_rows *rows, struct catalog *whole, struct saved_keys *keys,
                   struct catalog *out);

#endif
