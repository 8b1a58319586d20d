/*
 * Assigns replicas by auction: nodes bid for arcs, each arc takes its lowest offers, and exchanges then bound the
 * loads.
 */
#include "dht/apportion_internal.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/bounds_internal.h"
#include "dht/hosts_internal.h"
#include "dht/mix_internal.h"
#include "dht/ring.h"

#define GOLDEN_RATIO_64 UINT64_C(0x9e3779b97f4a7c15)

/*
 * A node bids for OFFERS_FACTOR times as many arcs as its share, plus OFFERS_MIN. If some arc gets too few offers, the
 * factor grows by OFFERS_WIDEN for all nodes.
 */
#define OFFERS_FACTOR 8
#define OFFERS_WIDEN 4
#define OFFERS_MIN 24
#define SHUFFLE_ROUNDS 4
#define KEY_ONE_BITS 24 /* the key of an offer that is exactly at the node's share is 2^24 */

/* One node's offer to one arc. The lowest keys of an arc win it, as far as zones and hosts allow. */
struct offer {
    uint32_t key;
    uint32_t node;
    uint32_t arc : 31;
    uint32_t taken : 1;
};

struct auction {
    const struct shares *shares;
    const uint64_t *seeds;
    unsigned bits;
    unsigned replicas;
    uint32_t arcs;
    uint32_t count; /* nodes */
    struct bounds *bounds;
    struct offer *offers; /* by arc, then key */
    uint32_t offer_count;
    uint32_t *arc_first;  /* arcs + 1: where each arc's offers begin */
    uint32_t *node_first; /* count + 1: where each node's part of `mine` begins */
    uint32_t *mine;       /* indexes into offers, by node */
    uint32_t *load;       /* arcs taken by each node */
    uint8_t *in_zone;     /* scratch: replicas of one arc in each zone; all 0 between uses */
    uint8_t *on_host;     /* the same for each host */
};

/* A permutation of the arcs, selected by the seed. Each step is invertible modulo 2^bits. */
static uint32_t shuffled_arc(uint32_t rank, unsigned bits, uint64_t seed) {
    CHECK(rank < UINT32_C(1) << bits);
    uint32_t mask = (UINT32_C(1) << bits) - 1;
    uint32_t x = rank;
    for (unsigned round = 0; round < SHUFFLE_ROUNDS; round++) {
        uint64_t hash = mix64(seed + round * GOLDEN_RATIO_64);
        x = (x * ((uint32_t)hash | 1) + (uint32_t)(hash >> 32)) & mask;
        x ^= x >> MAX((bits + 1) / 2, 1u);
    }
    CHECK(x <= mask);
    return x;
}

/*
 * Pareto sampling (Rosén 1997): the key is the odds of a uniform number divided by the odds of the share. The n lowest
 * keys of an arc are then a sample that includes each node with very nearly the probability of its share, and saturated
 * nodes always. The uniform numbers are stratified: a node has exactly one in each interval of 1/arcs, assigned by its
 * shuffle. That makes its load vary far less than independent draws would.
 */
static uint32_t offer_key(const struct auction *a, uint32_t node, uint32_t arc, uint32_t rank) {
    uint64_t share = a->shares->nodes[node].share;
    CHECK(share > 0 && share <= SHARE_ONE);
    uint64_t inside = (mix64(a->seeds[node] ^ mix64(arc + UINT64_C(1))) >> 32) >> a->bits;
    uint64_t uniform = ((uint64_t)rank << (32 - a->bits)) + inside;
    if (uniform == 0) {
        uniform = 1;
    }
    CHECK(uniform < SHARE_ONE);
    uint64_t above = uniform * (SHARE_ONE - share);
    uint64_t below = (SHARE_ONE - uniform) * share >> KEY_ONE_BITS;
    uint64_t key = above / MAX(below, 1);
    return (uint32_t)MIN(key, UINT32_MAX);
}

static uint32_t offers_of(const struct auction *a, uint32_t node, uint64_t factor) {
    uint64_t share = a->shares->nodes[node].share;
    if (share == 0) {
        return 0;
    }
    if (share >= SHARE_ONE / factor) {
        return a->arcs;
    }
    uint64_t offers = (share * factor << a->bits >> 32) + OFFERS_MIN;
    return (uint32_t)MIN(offers, a->arcs);
}

/* Counts each arc's offers into arc_first[arc + 1], and returns the total. */
static uint64_t count_offers(struct auction *a, uint64_t factor) {
    uint64_t total = 0;
    memset(a->arc_first, 0, ((size_t)a->arcs + 1) * sizeof(a->arc_first[0]));
    for (uint32_t i = 0; i < a->count; i++) {
        uint32_t ranks = offers_of(a, i, factor);
        for (uint32_t rank = 0; rank < ranks; rank++) {
            a->arc_first[shuffled_arc(rank, a->bits, a->seeds[i]) + 1]++;
        }
        total += ranks;
    }
    CHECK(total > 0);
    return total;
}

static int offer_order(const void *x, const void *y) {
    const struct offer *a = x, *b = y;
    if (a->key != b->key) {
        return a->key < b->key ? -1 : 1;
    }
    return (a->node > b->node) - (a->node < b->node);
}

/* Turns the counts in arc_first into start offsets, fills in each arc's offers, and sorts them by key. */
static void fill_offers(struct auction *a, uint64_t factor) {
    for (uint32_t arc = 0; arc < a->arcs; arc++) {
        a->arc_first[arc + 1] += a->arc_first[arc];
    }
    CHECK(a->arc_first[a->arcs] == a->offer_count);
    for (uint32_t i = 0; i < a->count; i++) {
        uint32_t ranks = offers_of(a, i, factor);
        for (uint32_t rank = 0; rank < ranks; rank++) {
            uint32_t arc = shuffled_arc(rank, a->bits, a->seeds[i]);
            a->offers[a->arc_first[arc]++] = (struct offer){.key = offer_key(a, i, arc, rank), .node = i, .arc = arc};
        }
    }

    /* Filling has advanced each offset to the next arc's start, so shift them back. */
    for (uint32_t arc = a->arcs; arc > 0; arc--) {
        a->arc_first[arc] = a->arc_first[arc - 1];
    }
    a->arc_first[0] = 0;
    CHECK(a->arc_first[a->arcs] == a->offer_count);
    for (uint32_t arc = 0; arc < a->arcs; arc++) {
        qsort(a->offers + a->arc_first[arc], a->arc_first[arc + 1] - a->arc_first[arc], sizeof(a->offers[0]),
              offer_order);
    }
}

static void index_nodes(struct auction *a) {
    memset(a->node_first, 0, ((size_t)a->count + 1) * sizeof(a->node_first[0]));
    for (uint32_t k = 0; k < a->offer_count; k++) {
        a->node_first[a->offers[k].node + 1]++;
    }
    for (uint32_t i = 0; i < a->count; i++) {
        a->node_first[i + 1] += a->node_first[i];
    }
    for (uint32_t k = 0; k < a->offer_count; k++) {
        a->mine[a->node_first[a->offers[k].node]++] = k;
    }
    for (uint32_t i = a->count; i > 0; i--) {
        a->node_first[i] = a->node_first[i - 1];
    }
    a->node_first[0] = 0;
    CHECK(a->node_first[a->count] == a->offer_count);
}

static int gather(struct auction *a, uint64_t factor) {
    uint64_t total = count_offers(a, factor);
    if (total > UINT32_MAX) {
        return ERR_TOO_LARGE;
    }
    a->offer_count = (uint32_t)total;
    free(a->offers);
    free(a->mine);
    a->offers = calloc(total, sizeof(a->offers[0]));
    a->mine = calloc(total, sizeof(a->mine[0]));
    if (!a->offers || !a->mine) {
        return ERR_NOMEM;
    }
    fill_offers(a, factor);
    index_nodes(a);
    return 0;
}

static uint32_t zone_of(const struct auction *a, const struct offer *offer) {
    return a->shares->nodes[offer->node].zone;
}

static uint32_t host_of(const struct auction *a, const struct offer *offer) {
    return a->shares->nodes[offer->node].host;
}

/* The cheapest list of one arc that gives every zone from its least to its most, and no host more than the limit: first
 * the replicas that the zones must have, then the rest by key. False if there are too few offers. Hosts nest in zones,
 * so these lists are the bases of a matroid, and one more node changes at most one entry. */
static bool take_lowest(struct auction *a, uint32_t arc) {
    unsigned taken = 0;
    for (unsigned optional = 0; optional <= 1; optional++) {
        for (uint32_t k = a->arc_first[arc]; k < a->arc_first[arc + 1] && taken < a->replicas; k++) {
            struct offer *offer = &a->offers[k];
            const struct share_zone *zone = &a->shares->zones[zone_of(a, offer)];
            uint8_t *in_zone = &a->in_zone[zone_of(a, offer)];
            uint8_t *on_host = &a->on_host[host_of(a, offer)];
            const unsigned zone_limit = optional ? zone->most : zone->least;
            if (offer->taken || *in_zone >= zone_limit || *on_host >= hosts_limit(a->shares, offer->node)) {
                continue;
            }
            offer->taken = 1;
            a->load[offer->node]++;
            ++*in_zone;
            ++*on_host;
            taken++;
        }
    }

    bool all = taken == a->replicas;
    for (uint32_t k = a->arc_first[arc]; k < a->arc_first[arc + 1]; k++) {
        a->in_zone[zone_of(a, &a->offers[k])] = 0;
        a->on_host[host_of(a, &a->offers[k])] = 0;
    }
    return all;
}

/*
 * Checks that every zone got its minimum. take_lowest misses a zone with too few offers if others have filled the list.
 */
static bool minimums_kept(struct auction *a, uint32_t arc, unsigned minimums) {
    unsigned kept = 0;
    for (uint32_t k = a->arc_first[arc]; k < a->arc_first[arc + 1]; k++) {
        const struct offer *offer = &a->offers[k];
        if (!offer->taken) {
            continue;
        }
        const uint32_t zone = zone_of(a, offer);
        if (a->in_zone[zone] < a->shares->zones[zone].least) {
            kept++;
        }
        a->in_zone[zone]++;
    }

    for (uint32_t k = a->arc_first[arc]; k < a->arc_first[arc + 1]; k++) {
        a->in_zone[zone_of(a, &a->offers[k])] = 0;
    }
    CHECK(kept <= minimums);
    return kept == minimums;
}

static bool take_all(struct auction *a) {
    unsigned minimums = 0;
    for (uint32_t z = 0; z < a->shares->zone_count; z++) {
        minimums += a->shares->zones[z].least;
    }
    CHECK(minimums <= a->replicas);
    memset(a->load, 0, a->count * sizeof(a->load[0]));
    for (uint32_t arc = 0; arc < a->arcs; arc++) {
        if (!take_lowest(a, arc)) {
            return false;
        }
        if (!minimums_kept(a, arc, minimums)) {
            return false;
        }
    }
    return true;
}

/* Moves one arc's replica from the node of one offer to that of another. */
static void exchange(struct auction *a, struct offer *from, struct offer *to) {
    CHECK(from->arc == to->arc && from->taken && !to->taken);
    CHECK(a->load[from->node] > 0);
    from->taken = 0;
    to->taken = 1;
    a->load[from->node]--;
    a->load[to->node]++;
}

static bool zones_allow(const struct auction *a, const struct offer *from, const struct offer *to) {
    uint32_t loses = zone_of(a, from);
    uint32_t gains = zone_of(a, to);
    if (loses == gains) {
        return true;
    }

    unsigned in_loses = 0, in_gains = 0;
    for (uint32_t k = a->arc_first[from->arc]; k < a->arc_first[from->arc + 1]; k++) {
        const struct offer *offer = &a->offers[k];
        if (offer->taken && zone_of(a, offer) == loses) {
            in_loses++;
        }
        if (offer->taken && zone_of(a, offer) == gains) {
            in_gains++;
        }
    }
    CHECK(in_loses > 0);
    return in_loses > a->shares->zones[loses].least && in_gains < a->shares->zones[gains].most;
}

static bool hosts_allow(const struct auction *a, const struct offer *from, const struct offer *to) {
    unsigned staying = 0;
    for (uint32_t k = a->arc_first[from->arc]; k < a->arc_first[from->arc + 1]; k++) {
        const struct offer *offer = &a->offers[k];
        if (offer->taken && offer != from && host_of(a, offer) == host_of(a, to)) {
            staying++;
        }
    }
    return staying < hosts_limit(a->shares, to->node);
}

static bool may_exchange(const struct auction *a, const struct offer *from, const struct offer *to) {
    return zones_allow(a, from, to) && hosts_allow(a, from, to);
}

/*
 * Returns the best offer that can take the replica of `own`, or NULL. Its node's load may rise to its fair value or,
 * with to_bound, to its bound.
 */
static struct offer *best_loser(const struct auction *a, const struct offer *own, bool to_bound) {
    for (uint32_t k = a->arc_first[own->arc]; k < a->arc_first[own->arc + 1]; k++) {
        struct offer *other = &a->offers[k];
        const struct bounds *bounds = &a->bounds[other->node];
        const uint32_t most = to_bound ? bounds->high : bounds->fair;
        if (!other->taken && a->load[other->node] < most && may_exchange(a, own, other)) {
            return other;
        }
    }
    return NULL;
}

/* The reverse: returns the worst offer that can give its replica to `own`, or NULL. */
static struct offer *worst_winner(const struct auction *a, const struct offer *own, bool to_bound) {
    for (uint32_t k = a->arc_first[own->arc + 1]; k > a->arc_first[own->arc]; k--) {
        struct offer *other = &a->offers[k - 1];
        const struct bounds *bounds = &a->bounds[other->node];
        const uint32_t least = to_bound ? bounds->low : bounds->fair;
        if (other->taken && a->load[other->node] > least && may_exchange(a, other, own)) {
            return other;
        }
    }
    return NULL;
}

/*
 * Makes one exchange that moves a node's load toward its share, or returns false if there is none. It picks the one
 * that departs least from the order of keys, so that the same exchange recurs after a small change of the member table.
 */
static bool adjust(struct auction *a, uint32_t node, bool relieve, bool to_bound) {
    struct offer *best_from = NULL, *best_to = NULL;
    int64_t best = INT64_MAX;
    for (uint32_t k = a->node_first[node]; k < a->node_first[node + 1]; k++) {
        struct offer *own = &a->offers[a->mine[k]];
        CHECK(own->node == node);
        if (own->taken != relieve) {
            continue;
        }

        struct offer *from = own;
        struct offer *to = own;
        if (relieve) {
            to = best_loser(a, own, to_bound);
        } else {
            from = worst_winner(a, own, to_bound);
        }
        if (!from || !to) {
            continue;
        }

        int64_t cost = (int64_t)to->key - from->key;
        if (cost < best) {
            best = cost;
            best_from = from;
            best_to = to;
        }
    }

    if (!best_from) {
        return false;
    }
    exchange(a, best_from, best_to);
    return true;
}

static bool is_out_of_bounds(const struct auction *a, uint32_t node, bool above) {
    if (above) {
        return a->load[node] > a->bounds[node].high;
    }
    return a->load[node] < a->bounds[node].low;
}

static void keep_bounds(struct auction *a, bool relieve) {
    for (unsigned to_bound = 0; to_bound <= 1; to_bound++) {
        for (uint32_t i = 0; i < a->count; i++) {
            const struct bounds *bounds = &a->bounds[i];
            CHECK(bounds->low <= bounds->fair && bounds->fair <= bounds->high);
            /* Each exchange moves the load by one, so a node needs at most `arcs` of them. */
            while (is_out_of_bounds(a, i, relieve)) {
                if (!adjust(a, i, relieve, to_bound)) {
                    break;
                }
            }
        }
    }
}

static void report(const struct auction *a, uint32_t *ret_picks) {
    for (uint32_t arc = 0; arc < a->arcs; arc++) {
        unsigned picked = 0;
        for (uint32_t k = a->arc_first[arc]; k < a->arc_first[arc + 1]; k++) {
            if (!a->offers[k].taken) {
                continue;
            }
            CHECK(picked < a->replicas);
            ret_picks[(size_t)arc * a->replicas + picked++] = a->offers[k].node;
        }
        CHECK(picked == a->replicas);
    }
}

/* One arc too many is a large part of a small disk, which would then be full long before the others. */
static bool is_capped(const struct auction *a, uint32_t node) {
    const struct share_node *own = &a->shares->nodes[node];
    const uint64_t mean_share = a->replicas * SHARE_ONE / a->count;
    return own->row->strict_bound && own->share < mean_share / 2;
}

static int auction_init(struct auction *a) {
    a->bounds = calloc(a->count, sizeof(a->bounds[0]));
    a->arc_first = calloc((size_t)a->arcs + 1, sizeof(a->arc_first[0]));
    a->node_first = calloc((size_t)a->count + 1, sizeof(a->node_first[0]));
    a->load = calloc(a->count, sizeof(a->load[0]));
    a->in_zone = calloc(a->shares->zone_count, sizeof(a->in_zone[0]));
    a->on_host = calloc(a->shares->host_count, sizeof(a->on_host[0]));
    if (!a->bounds || !a->arc_first || !a->node_first || !a->load || !a->in_zone || !a->on_host) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < a->count; i++) {
        a->bounds[i] = bounds_of(a->shares->nodes[i].share, a->bits, a->seeds[i], a->shares->tight_bounds);
        if (is_capped(a, i)) {
            bounds_cap(&a->bounds[i], a->shares->nodes[i].share, a->bits);
        }
    }
    return 0;
}

static void auction_release(struct auction *a) {
    free(a->bounds);
    free(a->offers);
    free(a->mine);
    free(a->arc_first);
    free(a->node_first);
    free(a->load);
    free(a->in_zone);
    free(a->on_host);
}

/* Collects more and more offers, until every arc has its replicas. */
static int fill_arcs(struct auction *a) {
    for (uint64_t factor = OFFERS_FACTOR;; factor *= OFFERS_WIDEN) {
        TRY(gather(a, factor));
        if (take_all(a)) {
            return 0;
        }
        /* At a factor of SHARE_ONE every node bids for every arc, and shares_init guarantees that this suffices. */
        CHECK(factor < SHARE_ONE);
    }
}

int apportion(const struct shares *s, const uint64_t *seeds, unsigned bits, unsigned replicas, uint32_t *ret_picks) {
    CHECK(bits <= RING_BITS_MAX);
    CHECK(replicas > 0 && replicas <= s->node_count);
    struct auction a = {.shares = s,
                        .seeds = seeds,
                        .bits = bits,
                        .replicas = replicas,
                        .arcs = UINT32_C(1) << bits,
                        .count = s->node_count};
    int rc = auction_init(&a);
    if (rc != 0) {
        goto done;
    }

    rc = fill_arcs(&a);
    if (rc != 0) {
        goto done;
    }
    keep_bounds(&a, true);
    keep_bounds(&a, false);
    report(&a, ret_picks);
done:
    auction_release(&a);
    return rc;
}
