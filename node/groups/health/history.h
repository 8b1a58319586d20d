/* The swarm's present time of history, and the space that old versions would give up. node/files/HISTORY.md gives the
 * rules. Without FEATURE_HISTORY, the time is never shortened and nothing counts as free. */
#ifndef SHOAL_GROUPS_HISTORY_H
#define SHOAL_GROUPS_HISTORY_H

#include "node/groups/groups.h"

void history_review(struct groups *g); /* Call it every second. The results below change only then. */
struct peer_history history_for_ping(const struct groups *g);

uint64_t history_shortened_ms(const struct groups *g); /* At most HISTORY_MS. */
bool history_is_scarce(const struct groups *g);        /* Whether the time is below an hour. */
/* Whether space is too low for the versions that programs have ended in buckets with automatic retention. */
bool history_drops_undo(const struct groups *g);

/* The estimated part of a node's used bytes that such buckets hold for old versions. */
uint64_t history_yielding_part(const struct groups *g, uint64_t used_bytes);
/* Whether old versions are expiring now, and this node will have ample space afterwards. */
bool history_relieves_self(const struct groups *g);
/* Whether old versions may soon free `size` bytes. If so, other nodes learn that a put is waiting. */
bool history_await_space(struct groups *g, uint64_t size);

/* Sets the sums of struct peer_history for the arcs that this node leads. */
void history_set_counts(struct groups *g, uint64_t yielding_bytes, uint64_t kept_bytes);
/* Notes that a version has just ended, which those sums may not show yet. */
void history_note_ended(struct groups *g);

#endif
