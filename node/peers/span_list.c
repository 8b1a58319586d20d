/* See span_list_internal.h. */
#include "node/peers/span_list_internal.h"

#include <string.h>

#include "crypto/check.h"

static bool precedes(const struct incarnation_span *a, const struct incarnation_span *b) {
    if (a->node != b->node) {
        return a->node < b->node;
    }
    if (a->life.number != b->life.number) {
        return a->life.number > b->life.number;
    }
    return a->life.nonce < b->life.nonce;
}

/* Returns the position that the span has in the list, or would get. */
static uint32_t position_of(const struct span_list *list, const struct incarnation_span *span) {
    uint32_t at = 0;
    while (at < list->count && precedes(&list->spans[at], span)) {
        at++;
    }
    return at;
}

static struct incarnation_span *find(struct span_list *list, const struct incarnation_span *span) {
    const uint32_t at = position_of(list, span);
    if (at == list->count || precedes(span, &list->spans[at])) {
        return NULL;
    }
    return &list->spans[at];
}

/* A conflict needs an unwitnessed span, and most often a witnessed one. So each node has two sets, which do not
 * displace each other. If a limit is exceeded, the largest set loses its oldest span. Among equals it is that of the
 * lowest node, which has most likely left. The choice depends only on the content, so two full lists stop changing each
 * other. */
static void enforce_limits(struct span_list *list) {
    uint32_t oldest = 0, most = 0, witnessed = 0, unwitnessed = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (i > 0 && list->spans[i].node != list->spans[i - 1].node) {
            witnessed = unwitnessed = 0;
        }
        const uint32_t in_set = list->spans[i].is_unwitnessed ? ++unwitnessed : ++witnessed;
        if (in_set > most) {
            most = in_set;
            oldest = i;
        }
    }
    if (list->count > PEER_SPANS_MAX || most > SPANS_IN_SET_MAX) {
        list->count--;
        memmove(&list->spans[oldest], &list->spans[oldest + 1], (list->count - oldest) * sizeof(list->spans[0]));
    }
}

static bool insert(struct span_list *list, const struct incarnation_span *span) {
    const uint32_t at = position_of(list, span);
    CHECK(list->count <= PEER_SPANS_MAX);
    memmove(&list->spans[at + 1], &list->spans[at], (list->count - at) * sizeof(list->spans[0]));
    list->spans[at] = *span;
    list->count++;
    enforce_limits(list);
    return find(list, span) != NULL;
}

bool span_list_has_mark(const struct span_list *list, const struct incarnation_span *span) {
    const uint32_t at = position_of(list, span);
    return at < list->count && !precedes(span, &list->spans[at]) && list->spans[at].is_unwitnessed;
}

bool span_list_raise(struct span_list *list, uint32_t node, const struct incarnation_mark *mark) {
    struct incarnation_span *known = find(list, &(const struct incarnation_span){.node = node, .life = mark->life});
    if (!known || known->last >= mark->record) {
        return false;
    }
    known->last = mark->record;
    return true;
}

bool span_list_merge(struct span_list *list, const struct incarnation_span *span) {
    struct incarnation_span *known = find(list, span);
    if (!known) {
        return insert(list, span);
    }
    const bool gains_mark = span->is_unwitnessed && !known->is_unwitnessed;
    known->is_unwitnessed |= span->is_unwitnessed;
    const bool is_raised = span_list_raise(list, span->node, &(const struct incarnation_mark){span->life, span->last});
    enforce_limits(list);
    return is_raised || gains_mark;
}

/* Whether the incarnation `life`, which began at the counter `first`, is evidently neither `other` nor its successor.
 */
static bool breaks_with(const struct incarnation *life, uint64_t first, const struct incarnation_span *other) {
    if (life->number == other->life.number) {
        return life->nonce != other->life.nonce;
    }
    return life->number > other->life.number && first < other->last;
}

static bool forks_from(const struct incarnation_span *branch, const struct incarnation_span *trunk) {
    return branch->is_unwitnessed && breaks_with(&branch->life, branch->first, trunk);
}

bool span_list_conflict(const struct span_list *list, const struct incarnation_span *span) {
    for (const struct incarnation_span *known = list->spans; known < list->spans + list->count; known++) {
        if (known->node == span->node && (forks_from(span, known) || forks_from(known, span))) {
            return true;
        }
    }
    return false;
}

bool span_list_overlaps(const struct span_list *a, const struct span_list *b) {
    for (const struct incarnation_span *span = b->spans; span < b->spans + b->count; span++) {
        const uint32_t at = position_of(a, span);
        if (at < a->count && !precedes(span, &a->spans[at])) {
            return true;
        }
    }
    return false;
}

const struct incarnation_span *span_list_refute(const struct span_list *list, uint32_t node,
                                                const struct incarnation_claim *claim) {
    for (const struct incarnation_span *known = list->spans; known < list->spans + list->count; known++) {
        if (known->node != node) {
            continue;
        }
        if (known->life.number > claim->life.number || breaks_with(&claim->life, claim->from.record, known)) {
            return known;
        }
    }
    return NULL;
}
