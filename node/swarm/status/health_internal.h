/* The parts with which a node watches the health of its swarm. */
#ifndef SHOAL_SWARM_HEALTH_INTERNAL_H
#define SHOAL_SWARM_HEALTH_INTERNAL_H

#include "node/swarm/status/health.h"
#include "node/swarm/internal.h"

/* lasting.c. A condition is the absence of the member with that number, or LASTING_PROBLEM. */
#define LASTING_PROBLEM 0
#define LASTING_ABSENCE_MS (UINT64_C(7) * 24 * 3600 * 1000)
struct lasting *lasting_new(struct roster *r);         /* NULL without memory. Release it with free(). */
void lasting_load(struct txn *txn, struct lasting *l); /* runs on the journal's reader thread */
void lasting_set(struct lasting *l, uint32_t condition, bool holds);
uint64_t lasting_ms(const struct lasting *l, uint32_t condition); /* 0 unless it holds */
void lasting_limit(struct lasting *l, uint32_t condition, uint64_t most_ms);
void lasting_save_if_due(struct lasting *l);

/* overdue.c */
void overdue_run(struct roster *r); /* periodically */
bool overdue_includes(const struct roster *r, uint32_t node);
void overdue_add_facts(const struct roster *r, struct facts *out);
/* Corrects the own counts by the polled facts, and leaves FACT_OVERDUE only for members that no node has seen lately.
 */
void overdue_take_facts(struct roster *r, struct facts *facts);

/* status_facts.c: as roster_facts, but it opens no session and omits the costly forecasts, which only lead to notes.
 * An observer polls all members, and any other node polls one observer. */
void status_facts_gather_quietly(struct roster *r, roster_facts_cb *done, void *ctx);

/* health.c */
struct health_watch *health_new(struct roster *r); /* NULL without memory. Release it with free(). */
void health_run(struct health_watch *w);           /* periodically */
void health_add_facts(const struct roster *r, struct facts *out);

/* An observer keeps a session with every member (node/peers/observers.c). */
static inline bool roster_observes(const struct roster *r) {
    const uint32_t *nodes = NULL;
    for (unsigned i = groups_placed(r->params.groups, GROUPS_ROOT, &nodes); i-- > 0;) {
        if (nodes[i] == r->swarm.self) {
            return true;
        }
    }
    return false;
}

#endif
