/* Measures how well a set of voters is spread over hosts or zones. */
#ifndef SHOAL_DOMAINS_H
#define SHOAL_DOMAINS_H

#include "dht/members.h"

/* A strength orders sets of voters by the losses that they survive. Each value above DOMAINS_KEEP_COPY stands for one
 * more domain that a majority survives. */
enum {
    DOMAINS_ALL_IN_ONE,
    DOMAINS_KEEP_COPY /* The loss of any domain leaves a voter, but not always a majority. */
};
#define DOMAINS_VOTERS_MAX 32

unsigned domains_strength(const struct members *m, enum domain_kind kind, const uint32_t *voters, unsigned count);
/* The same for voters in `count` domains, at most DOMAINS_VOTERS_MAX, of which each has `votes[i]`. It is at least
 * DOMAINS_KEEP_COPY. */
unsigned domains_strength_of_votes(const unsigned *votes, unsigned count);
/* Whether those of the working voters that are outside `lost` are a majority of all `voter_count` voters. */
bool domains_keep_majority(const struct members *m, struct member_domain lost, const uint32_t *working,
                           unsigned working_count, unsigned voter_count);
/* A number of the `count` voters that each domain may have, so that they reach `strength`. It is at least 1. */
unsigned domains_voters_max(unsigned strength, unsigned count);
/* The highest strength that a serving member has found at its join, for DOMAIN_HOST or DOMAIN_ZONE. */
unsigned domains_strength_to_keep(const struct members *m, enum domain_kind kind);

#endif
