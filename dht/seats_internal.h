/* Seats: how many nodes of each role an arc has. The numbers are the same for all arcs. */
#ifndef SHOAL_SEATS_H
#define SHOAL_SEATS_H

#include "dht/placement.h"

struct seats {
    uint32_t without;           /* a member that counts as not serving, or 0 */
    enum member_role main_role; /* steady; without such a member, the next role that has one acts as steady */
    unsigned data;              /* voters that keep all chunks */
    unsigned part_time;         /* the most part-time nodes among those, unless that is the main role */
    uint32_t bidders;           /* members that compete for the data seats */
    uint32_t witness;           /* the node that also votes in every arc, or 0 */
    unsigned learner_count;
    uint32_t learners[PLACEMENT_REPLICAS_MAX]; /* the nodes that copy every arc without a vote */
};

/* Deviations from the usual seats. */
struct seat_rule {
    uint32_t without; /* as in struct seats */
    bool bars_witness;
    unsigned ceded; /* seats that the steady nodes could fill, but leave to the other roles */
};

void seats_init(struct seats *s, const struct members *members, unsigned replicas, struct seat_rule rule);
unsigned seats_voters(const struct seats *s);
bool seats_has_bidder(const struct seats *s, const struct member *row);

#endif
