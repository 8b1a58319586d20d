/*
 * Shares: the part of all replicas that each zone and each node should hold.
 *
 * A share is the probability that an arc has a replica there, in units of 2^-32, so SHARE_ONE means every arc. A zone's
 * share may exceed SHARE_ONE, and some arcs then have several replicas in it. All shares add up to replicas *
 * SHARE_ONE, apart from rounding down.
 */
#ifndef SHOAL_SHARES_H
#define SHOAL_SHARES_H

#include <stddef.h>
#include <stdint.h>

#include "dht/seats_internal.h"

#define SHARE_ONE (UINT64_C(1) << 32)

struct share_node {
    const struct member *row;
    const char *zone_name; /* the zone that it counts in; see hosts.c */
    uint32_t zone;         /* index into zones */
    uint32_t host;         /* below host_count */
    bool is_part_time;     /* all such nodes count as one host */
    uint32_t pool;         /* the nodes of a pool divide a number of replicas by weight */
    uint64_t weight;       /* space, scaled so that all products fit; at least 1 */
    uint64_t earned;       /* share by weight, within the limit of its host; at most SHARE_ONE */
    uint64_t share;        /* after zones above one replica per arc gave to those below; at most SHARE_ONE */
};

struct share_zone {
    const char *name;
    uint64_t earned;
    uint64_t share;
    uint32_t first; /* its nodes: nodes[first .. first + count - 1] */
    uint32_t count;
    unsigned least; /* replicas that every arc has here: the integer part of share */
    unsigned most;  /* one more where share has a fraction */
};

struct shares {
    struct share_node *nodes; /* by zone name, then node number */
    struct share_zone *zones;
    uint32_t node_count;
    uint32_t zone_count;
    uint32_t host_count;
    unsigned host_limit;      /* the most replicas of one arc on a host: 1, or the least that gives complete lists */
    unsigned part_time_limit; /* the same for the host of the part-time nodes */
    bool tight_bounds;        /* see bounds.c */
};

/*
 * Computes the bidders' shares of the data seats. Each zone can hold `most` replicas on nodes that have a share, within
 * the limit of each host. The number of seats lies between the sum of all `least` and the sum of all `most`. After
 * ERR_NOMEM there is nothing to release.
 */
int shares_init(struct shares *s, const struct members *members, const struct seats *seats);
void shares_release(struct shares *s);

#endif
