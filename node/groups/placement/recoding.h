/* Paces the change of the arcs' code after a change of the replica count (node/chunks/CODING.md). It only protects the
 * free space: the safety of no chunk depends on it. */
#ifndef SHOAL_GROUPS_RECODING_H
#define SHOAL_GROUPS_RECODING_H

#include "node/groups/groups.h"

/* What the leader of an arc may do about chunks whose code does not fit the placement. */
enum recoding {
    RECODING_WAITS,   /* Nothing. The hook must_decode reports the end of this state. */
    RECODING_BATCHES, /* It decodes them, and codes them again, one batch at a time. */
    RECODING_UNPACED  /* Batches are not possible, so a code that is too wide can only be decoded as a whole. */
};
enum recoding groups_recoding(const struct groups *g, uint32_t group);

/* For the leader to poll before each batch. Returns false while a voter has yet to rebuild the chunks that were decoded
 * before the first call, or to swap those that were marked. *ret_bytes is the size of the next batch, and may be 0. */
bool groups_recoding_poll(struct groups *g, uint32_t group, uint64_t *ret_bytes);

/* Whether the local replica of the arc has marks whose code does not fit the placement. */
bool groups_has_outdated_marks(const struct groups *g, uint32_t group);
/* The node for whose lack of space all recoding that this node sees is paused, or 0. */
uint32_t groups_recoding_obstacle(const struct groups *g);
/* Whether there is such a node, or a local arc lacks the space to be decoded as a whole. */
bool groups_recoding_lacks_space(const struct groups *g);

#endif
