/* Computes the shares: by space, capped for each node and host, and then rebalanced between zones. */
#include "dht/shares_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/domains.h"
#include "dht/hosts_internal.h"
#include "dht/placement.h"

/* A weight of 28 bits times 7 replicas times SHARE_ONE stays below 2^63, and so does the sum of all weights. */
#define WEIGHT_BITS 28
/*
 * A small zone's share may exceed its capacity's by up to a third, so that more arcs have their replicas in separate
 * zones. Surviving the loss of a zone is worth a disk that fills a third sooner. A zone that is smaller still is absent
 * from some arcs.
 */
#define ZONE_LIFT_DIVISOR 3
#define SPREAD_ROUNDS_MAX 40 /* They lift a share 100,000 times. */
#define HALF_SHARE_BITS 16
#define RATIO_BITS 29 /* finer than one replica of a million arcs */
#define POOL_COMMON 0 /* a host at its limit has the pool 1 + its index */

static int by_zone_then_number(const void *a, const void *b) {
    const struct share_node *x = a, *y = b;
    int zone = strcmp(x->zone_name, y->zone_name);
    if (zone != 0) {
        return zone;
    }
    return (x->row->node > y->row->node) - (x->row->node < y->row->node);
}

static void collect(struct shares *s, const struct members *members, const struct seats *seats) {
    uint64_t largest = 1;
    uint32_t n = 0;
    for (size_t i = 0; i < members_count(members); i++) {
        const struct member *row = members_at(members, i);
        if (!seats_has_bidder(seats, row)) {
            continue;
        }
        CHECK(n < s->node_count);
        s->nodes[n++] = (struct share_node){.row = row, .is_part_time = row->role != seats->main_role};
        largest = MAX(largest, member_space(row));
    }

    CHECK(n == s->node_count);
    unsigned shift = 0;
    while (largest >> shift >= UINT64_C(1) << WEIGHT_BITS) {
        shift++;
    }
    for (uint32_t i = 0; i < n; i++) {
        uint64_t weight = member_space(s->nodes[i].row) >> shift;
        s->nodes[i].weight = MAX(weight, 1);
    }
}

/*
 * Divides the *left replicas by weight among the pool's uncapped nodes. A node that would exceed one replica per arc is
 * capped at SHARE_ONE. Returns true if that happened, and the remainder must be divided again.
 */
static bool earn_round(struct shares *s, uint32_t pool, unsigned *left) {
    uint64_t total = 0;
    for (uint32_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i].pool == pool && s->nodes[i].earned != SHARE_ONE) {
            total += s->nodes[i].weight;
        }
    }

    bool found = false;
    unsigned still = *left;
    for (uint32_t i = 0; i < s->node_count; i++) {
        struct share_node *node = &s->nodes[i];
        if (node->pool != pool || node->earned == SHARE_ONE) {
            continue;
        }
        /* A capped node weighs at least 1/still of the total, so there are never more of them than replicas left. */
        if (node->weight >= (total + still - 1) / still) {
            CHECK(*left > 0);
            node->earned = SHARE_ONE;
            --*left;
            found = true;
        } else {
            node->earned = still * node->weight * SHARE_ONE / total;
            CHECK(node->earned < SHARE_ONE);
        }
    }
    return found;
}

/* Replicas go by weight, but no node can hold an arc twice. At most `replicas` rounds cap a node. */
static void earn_in_pool(struct shares *s, uint32_t pool, unsigned replicas) {
    unsigned left = replicas;
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i].pool == pool) {
            s->nodes[i].earned = 0;
            count++;
        }
    }

    CHECK(replicas > 0 && replicas <= count);
    while (left > 0) {
        if (!earn_round(s, pool, &left)) {
            break;
        }
        CHECK(left < replicas);
    }
    CHECK(left > 0 || count == replicas);
}

/* Gives the first host that earned more than its limit a pool of its own, and returns that limit; 0 if there is none.
 * The nodes are ordered by host. */
static unsigned cap_a_host(struct shares *s) {
    for (uint32_t first = 0, end = 0; first < s->node_count; first = end) {
        uint32_t host = s->nodes[first].host;
        uint64_t earned = 0;
        for (; end < s->node_count && s->nodes[end].host == host; end++) {
            earned += s->nodes[end].earned;
        }
        const unsigned limit = hosts_limit(s, first);
        if (earned > limit * SHARE_ONE) {
            for (uint32_t i = first; i < end; i++) {
                s->nodes[i].pool = 1 + host;
            }
            earn_in_pool(s, 1 + host, limit);
            return limit;
        }
    }
    return 0;
}

/* The excess of a host goes to the other hosts, which may then exceed the limit in turn. */
static void earn(struct shares *s, unsigned replicas) {
    unsigned left = replicas;
    earn_in_pool(s, POOL_COMMON, left);
    for (unsigned capped = cap_a_host(s); capped > 0; capped = cap_a_host(s)) {
        CHECK(left > capped);
        left -= capped;
        earn_in_pool(s, POOL_COMMON, left);
    }
}

static void group_by_zone(struct shares *s) {
    qsort(s->nodes, s->node_count, sizeof(s->nodes[0]), by_zone_then_number);
    for (uint32_t i = 0; i < s->node_count; i++) {
        struct share_node *node = &s->nodes[i];
        if (i == 0 || strcmp(node->zone_name, s->nodes[i - 1].zone_name) != 0) {
            s->zones[s->zone_count++] = (struct share_zone){.name = node->zone_name, .first = i};
        }
        CHECK(s->zone_count > 0);
        node->zone = s->zone_count - 1;
        s->zones[node->zone].earned += node->earned;
        s->zones[node->zone].share += node->earned;
        s->zones[node->zone].count++;
    }
    CHECK(s->zone_count <= s->node_count);
}

static uint64_t surplus(const struct share_zone *zone) {
    return saturating_sub(zone->share, SHARE_ONE);
}

static uint64_t free_space(const struct share_zone *zone) {
    return MIN(saturating_sub(SHARE_ONE, zone->share), zone->share / ZONE_LIFT_DIVISOR);
}

/* Computes part * numerator / denominator within 64 bits. Parts and sums stay below 2^35 here. */
static uint64_t portion(uint64_t part, uint64_t numerator, uint64_t denominator) {
    CHECK(part <= denominator && numerator <= denominator);
    if (denominator == 0) {
        return 0;
    }
    uint64_t ratio = (numerator << RATIO_BITS) / denominator;
    return part * ratio >> RATIO_BITS;
}

/*
 * Zones above one replica per arc give to those below, as far as ZONE_LIFT_DIVISOR allows. That separates each arc's
 * replicas: with at least as many zones as replicas, no zone should be above one; with fewer, none should be below.
 * Returns whether any share has changed.
 */
static bool spread(struct shares *s) {
    uint64_t offered = 0, taken = 0;
    for (uint32_t z = 0; z < s->zone_count; z++) {
        offered += surplus(&s->zones[z]);
        taken += free_space(&s->zones[z]);
    }
    uint64_t moved = MIN(offered, taken);
    for (uint32_t z = 0; z < s->zone_count; z++) {
        struct share_zone *zone = &s->zones[z];
        zone->share = zone->share - portion(surplus(zone), moved, offered) + portion(free_space(zone), moved, taken);
        if (zone->earned <= SHARE_ONE) {
            CHECK(zone->share <= SHARE_ONE);
        } else {
            CHECK(zone->share >= SHARE_ONE);
        }
    }
    return moved > 0;
}

static bool has_zone_above(const struct shares *s, unsigned replicas) {
    for (uint32_t z = 0; z < s->zone_count; z++) {
        if (s->zones[z].share > replicas * SHARE_ONE) {
            return true;
        }
    }
    return false;
}

/* Whether each zone that could gain more has the space for its present share of `swarm_bytes`. */
static bool zones_hold(const struct shares *s, uint64_t swarm_bytes) {
    for (const struct share_zone *zone = s->zones; zone < s->zones + s->zone_count; zone++) {
        uint64_t lacking = (swarm_bytes >> HALF_SHARE_BITS) * (MIN(zone->share, SHARE_ONE) >> HALF_SHARE_BITS);
        for (uint32_t i = zone->first; i < zone->first + zone->count; i++) {
            lacking = saturating_sub(lacking, member_space(s->nodes[i].row));
        }
        if (zone->share < SHARE_ONE && lacking > 0) {
            return false;
        }
    }
    return true;
}

/* A zone that has grown since a join keeps giving, until the arcs are as strong as they were then (I22). After a loss
 * of nodes, the small zones may lack the space for that, and the rebuild must not wait for them. */
static void spread_as_at_join(struct shares *s, const struct member_fit *found, unsigned replicas) {
    const unsigned most = domains_voters_max(found->zone_strength, replicas);
    for (int round = 0; round < SPREAD_ROUNDS_MAX; round++) {
        if (!has_zone_above(s, most) || !zones_hold(s, found->swarm_bytes) || !spread(s)) {
            return;
        }
    }
}

/* For each strength, the latest join that has found it counts. */
static void spread_zones(struct shares *s, const struct members *members, unsigned replicas) {
    unsigned strength = DOMAINS_ALL_IN_ONE;
    (void)spread(s);
    for (size_t i = members_count(members); i-- > 0;) {
        const struct member *row = members_at(members, i);
        if (member_serves(row) && row->fit.zone_strength > strength) {
            strength = row->fit.zone_strength;
            spread_as_at_join(s, &row->fit, replicas);
        }
    }
}

/* The node's part of the share that its zone has gained, which can be several times the earned one. */
static uint64_t lift_of(const struct share_node *node, const struct share_zone *zone) {
    const uint64_t lift = zone->share - zone->earned;
    return node->earned * (lift / zone->earned) + portion(node->earned, lift % zone->earned, zone->earned);
}

static void share_out(struct shares *s) {
    for (uint32_t i = 0; i < s->node_count; i++) {
        struct share_node *node = &s->nodes[i];
        const struct share_zone *zone = &s->zones[node->zone];
        node->share = node->earned;
        if (zone->share < zone->earned) {
            node->share -= portion(node->earned, zone->earned - zone->share, zone->earned);
        }
        if (zone->share > zone->earned) {
            node->share += lift_of(node, zone);
        }
        CHECK(node->share <= SHARE_ONE);
    }
}

static void set_zone_limits(struct share_zone *zone) {
    zone->least = (unsigned)(zone->share / SHARE_ONE);
    zone->most = zone->least;
    if (zone->share % SHARE_ONE > 0) {
        zone->most++;
    }
    CHECK(zone->most <= zone->count);
}

int shares_init(struct shares *s, const struct members *members, const struct seats *seats) {
    const unsigned replicas = seats->data;
    CHECK(replicas > 0 && replicas <= PLACEMENT_REPLICAS_MAX);
    *s = (struct shares){.node_count = seats->bidders, .part_time_limit = seats->part_time};
    s->nodes = calloc(s->node_count, sizeof(s->nodes[0]));
    s->zones = calloc(s->node_count, sizeof(s->zones[0]));
    if (!s->nodes || !s->zones) {
        shares_release(s);
        return ERR_NOMEM;
    }

    collect(s, members, seats);
    hosts_assign(s, replicas);
    earn(s, replicas);
    group_by_zone(s);
    spread_zones(s, members, replicas);
    share_out(s);
    for (uint32_t z = 0; z < s->zone_count; z++) {
        set_zone_limits(&s->zones[z]);
    }
    return 0;
}

void shares_release(struct shares *s) {
    free(s->nodes);
    free(s->zones);
    *s = (struct shares){0};
}
