/* The known spans of the members' incarnations, and the contradictions among them. It is pure; HISTORIES.md gives the
 * rules. */
#ifndef SHOAL_SPAN_LIST_INTERNAL_H
#define SHOAL_SPAN_LIST_INTERNAL_H

#include "node/wire/peer.h"

#define SPANS_IN_SET_MAX 32 /* the witnessed spans of one node, or its unwitnessed ones */

/* All zeros is an empty list. */
struct span_list {
    uint32_t count;
    struct incarnation_span spans[PEER_SPANS_MAX + 1]; /* by node, and then newest first; the last is scratch space */
};

/* Adds the span, or its news about a known one. A full list keeps the newest spans of each node. Returns whether the
 * list has changed. */
bool span_list_merge(struct span_list *list, const struct incarnation_span *span);
/* Returns whether the list knows the incarnation of `span` as unwitnessed. */
bool span_list_has_mark(const struct span_list *list, const struct incarnation_span *span);
/* Raises the counter of a known span to that of the mark. Returns whether it was lower. */
bool span_list_raise(struct span_list *list, uint32_t node, const struct incarnation_mark *mark);
/* Returns whether `span` and a span of the list belong to two histories of their node. */
bool span_list_conflict(const struct span_list *list, const struct incarnation_span *span);
/* Returns whether the lists have an incarnation in common. */
bool span_list_overlaps(const struct span_list *a, const struct span_list *b);
/* Returns a span of the node from which the claimed incarnation cannot descend, or NULL. */
const struct incarnation_span *span_list_refute(const struct span_list *list, uint32_t node,
                                                const struct incarnation_claim *claim);

#endif
