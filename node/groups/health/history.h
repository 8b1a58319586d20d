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

/* The most and the least of a node's used bytes that the expiry of all such versions would free. A refusal or a warning
 * uses the first, and a promise of free space the second. */
uint64_t history_yielding_part(const struct groups *g, uint64_t used_bytes);
uint64_t history_free_part(const struct groups *g, uint64_t used_bytes);
uint64_t history_coded_bytes(const struct groups *g); /* The most coded content that this expiry takes from an arc. */

/* For a node that lacks space: whether old versions are about to expire, and it will have ample space afterwards. */
bool history_relieves(const struct groups *g, uint32_t node);
/* Whether the node's disk is full, but only until then. Puts wait for it, so the status does not show it. */
bool history_excuses(const struct groups *g, uint32_t node);
/* Whether this node is shortening the time for a rebuild or a change of code, and some of it is left. */
bool history_is_giving_way(const struct groups *g);

bool history_may_free(const struct groups *g, uint64_t size); /* Whether old versions may soon free `size` bytes. */
uint64_t history_grew_ms(const struct groups *g);             /* When the sum of old versions last rose. */
void history_note_waiting_put(struct groups *g);              /* The pings show that for a short time. */

/* Sets the sums for the arcs that this node leads. */
void history_set_sums(struct groups *g, const struct history_sums *sums);
void history_sums_add(struct history_sums *to, const struct history_sums *sums);
/* Notes that a version has just ended, which those sums may not show yet. */
void history_note_ended(struct groups *g);

#endif
