/* Compares sets of replicas by the losses of nodes, hosts and zones that they survive (I25). */
#ifndef SHOAL_STRENGTH_H
#define SHOAL_STRENGTH_H

#include "dht/members.h"

/* The replicas of one arc. Each list has at most DOMAINS_VOTERS_MAX nodes, and is borrowed. */
struct arc_nodes {
    const uint32_t *voters, *learners;
    unsigned voter_count, learner_count;
};
bool arc_nodes_has_voter(struct arc_nodes nodes, uint32_t node);
bool arc_nodes_has_learner(struct arc_nodes nodes, uint32_t node);

/* Both arrays are indexed by enum domain_kind. No field makes up for another, so the order is partial. */
struct arc_strength {
    unsigned copies[DOMAIN_KINDS]; /* the domains with a copy; a witness is none */
    unsigned quorum[DOMAIN_KINDS]; /* domains_strength of the voters. A coded chunk needs a majority too. */
};
struct arc_strength strength_of(const struct members *m, struct arc_nodes nodes);
struct arc_strength strength_min(struct arc_strength a, struct arc_strength b); /* field by field */
bool strength_reaches(struct arc_strength strength, struct arc_strength floor); /* in every field */

#endif
