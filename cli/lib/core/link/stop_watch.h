/* Keeps a STOP_WATCH (node/wire/multiplex.h) open at some node, so that a gateway learns of a planned stop before it
 * loses its last node. The operation ends only if memory runs out. See shoal_watch_stops.
 *
 *   watching ──notice──▶ searching ──another node accepts──▶ watching, and the first node may exit
 *                            └──none does──▶ stranded ──any node accepts later──▶ watching */
#ifndef SHOAL_CLIENT_STOP_WATCH_H
#define SHOAL_CLIENT_STOP_WATCH_H

#include "cli/lib/core/link/op.h"

/* With `is_late`, as shoal_watch_stops_late. */
struct client_op *client_stop_watch(struct client *client, bool is_late);
bool client_is_stranded(const struct client_op *op);
/* Lets the stopping node exit. */
void client_allow_stop(struct client_op *op);

#endif
