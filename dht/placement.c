/* Gives each arc the list of the first layer whose nodes all have room for it within their limits. The next layer lacks
 * the nodes that have reached theirs, so the remaining arcs are placed as if those had never joined (I22). */
#include "dht/placement.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/domains.h"
#include "dht/layer_internal.h"

#define LAYERS_MAX 8 /* The last one lacks all members that have a limit. */
#define UNPLACED LAYERS_MAX
#define NO_LIMIT UINT32_MAX

struct placed_node {
    uint32_t node;
    uint32_t load, limit; /* arcs */
    bool is_witness;
};

struct placement {
    uint64_t epoch;
    uint32_t arcs, placed_arcs, short_arcs;
    unsigned replicas;
    unsigned host_limit;
    struct layer *layers[LAYERS_MAX];
    struct placed_node *nodes; /* parallel to the member table */
    size_t node_count;
    uint8_t layer_of[]; /* by arc */
};

static int by_number(const void *key, const void *item) {
    const uint32_t a = *(const uint32_t *)key, b = ((const struct placed_node *)item)->node;
    return (a > b) - (a < b);
}

static struct placed_node *find_node(const struct placement *p, uint32_t node) {
    return bsearch(&node, p->nodes, p->node_count, sizeof(p->nodes[0]), by_number);
}

/* Limits hold only while some member can take the remaining arcs. */
static void list_nodes(struct placement *p, const struct members *members) {
    bool has_data_node = false, has_unlimited = false;
    for (size_t i = 0; i < p->node_count; i++) {
        const struct member *row = members_at(members, i);
        has_data_node |= member_keeps_data(row);
        has_unlimited |= member_keeps_data(row) && !row->fit.is_limited;
    }
    for (size_t i = 0; i < p->node_count; i++) {
        const struct member *row = members_at(members, i);
        const bool is_limited = has_unlimited && member_keeps_data(row) && row->fit.is_limited;
        p->nodes[i] = (struct placed_node){.node = row->node,
                                           .limit = is_limited ? row->fit.arcs_max : NO_LIMIT,
                                           .is_witness = has_data_node && row->role == MEMBER_WITNESS};
    }
}

static int add_layer(struct placement *p, const struct members *members, unsigned bits, unsigned index) {
    struct members *rest = NULL;
    if (index == 0) {
        return layer_new(members, bits, p->replicas, &p->layers[0]);
    }
    int rc = members_new(&rest);
    for (size_t i = 0; i < p->node_count && rc == 0; i++) {
        const struct placed_node *node = &p->nodes[i];
        struct member row = *members_at(members, i);
        if (node->load == node->limit || (index == LAYERS_MAX - 1 && node->limit != NO_LIMIT)) {
            row.state = MEMBER_DRAINING;
        }
        rc = members_apply(rest, &row, p->epoch);
    }
    if (rc == 0) {
        rc = layer_new(rest, bits, p->replicas, &p->layers[index]);
    }
    members_free(rest);
    return rc;
}

static void place_if_room(struct placement *p, uint32_t arc, unsigned index) {
    const struct layer *layer = p->layers[index];
    struct placed_node *holders[2 * PLACEMENT_REPLICAS_MAX];
    unsigned count = 0;
    for (unsigned k = 0; k < layer->length; k++) {
        holders[count++] = find_node(p, layer->nodes[(size_t)arc * layer->length + k]);
    }
    for (unsigned k = 0; k < layer->seats.learner_count; k++) {
        holders[count++] = find_node(p, layer->seats.learners[k]);
    }
    for (unsigned k = 0; k < count; k++) {
        if (holders[k]->load == holders[k]->limit) {
            return;
        }
    }

    for (unsigned k = 0; k < count; k++) {
        holders[k]->load += !holders[k]->is_witness;
    }
    p->layer_of[arc] = (uint8_t)index;
    p->placed_arcs++;
    p->short_arcs += count < placement_replicas_wanted(p) || layer->length < p->layers[0]->length;
    p->host_limit = MAX(p->host_limit, layer->host_limit);
}

static int place_arcs(struct placement *p, const struct members *members, unsigned bits) {
    p->nodes = calloc(p->node_count + 1, sizeof(p->nodes[0]));
    if (!p->nodes) {
        return ERR_NOMEM;
    }
    list_nodes(p, members);
    memset(p->layer_of, UNPLACED, p->arcs);
    for (unsigned index = 0; p->placed_arcs < p->arcs; index++) {
        CHECK(index < LAYERS_MAX);
        TRY(add_layer(p, members, bits, index));
        for (uint32_t arc = 0; arc < p->arcs; arc++) {
            if (p->layer_of[arc] == UNPLACED) {
                place_if_room(p, arc, index);
            }
        }
    }
    return 0;
}

int placement_new(const struct members *members, unsigned bits, unsigned replicas, struct placement **ret_placement) {
    CHECK(members);
    CHECK(ret_placement);
    if (bits > RING_BITS_MAX || replicas == 0 || replicas > PLACEMENT_REPLICAS_MAX) {
        return ERR_INVALID;
    }

    const uint32_t arcs = UINT32_C(1) << bits;
    struct placement *p = calloc(1, sizeof(*p) + arcs);
    if (!p) {
        return ERR_NOMEM;
    }
    *p = (struct placement){
        .epoch = members_epoch(members), .arcs = arcs, .replicas = replicas, .node_count = members_count(members)};
    const int rc = place_arcs(p, members, bits);
    if (rc != 0) {
        placement_free(p);
        return rc;
    }
    *ret_placement = p;
    return 0;
}

void placement_free(struct placement *p) {
    if (!p) {
        return;
    }
    for (unsigned i = 0; i < LAYERS_MAX; i++) {
        free(p->layers[i]);
    }
    free(p->nodes);
    free(p);
}

uint64_t placement_epoch(const struct placement *p) {
    CHECK(p);
    return p->epoch;
}

unsigned placement_replicas(const struct placement *p) {
    return p->replicas;
}

unsigned placement_host_limit(const struct placement *p) {
    CHECK(p);
    return p->host_limit;
}

unsigned placement_replicas_wanted(const struct placement *p) {
    return MIN(p->layers[0]->length + p->layers[0]->seats.learner_count, p->replicas);
}

uint32_t placement_short_arcs(const struct placement *p) {
    return p->short_arcs;
}

uint32_t placement_load(const struct placement *p, uint32_t node) {
    const struct placed_node *found = find_node(p, node);
    return found ? found->load : 0;
}

unsigned placement_strength(const struct placement *p, const struct members *members, enum domain_kind kind) {
    unsigned least = PLACEMENT_REPLICAS_MAX;
    for (uint32_t arc = 0; arc < p->arcs; arc++) {
        const uint32_t *voters = NULL;
        const unsigned count = placement_of(p, arc, &voters);
        const unsigned strength = domains_strength(members, kind, voters, count);
        least = MIN(least, strength);
    }
    return least;
}

uint64_t placement_holds_bytes(const struct placement *p, const struct members *members) {
    uint64_t arc_bytes = UINT64_MAX / p->arcs;
    for (size_t i = 0; i < p->node_count; i++) {
        if (p->nodes[i].load > 0) {
            const uint64_t space = member_space(members_find(members, p->nodes[i].node));
            arc_bytes = MIN(arc_bytes, space / p->nodes[i].load);
        }
    }
    return p->layers[0]->length > 0 ? arc_bytes * p->arcs : 0;
}

uint32_t placement_witness(const struct placement *p) {
    for (unsigned i = 0; i < LAYERS_MAX && p->layers[i]; i++) {
        if (p->layers[i]->seats.witness != 0) {
            return p->layers[i]->seats.witness;
        }
    }
    return 0;
}

static bool lists_same(const struct placement *a, const struct placement *b,
                       unsigned (*list)(const struct placement *, uint32_t, const uint32_t **)) {
    for (uint32_t arc = 0; arc < a->arcs; arc++) {
        const uint32_t *x = NULL, *y = NULL;
        const unsigned count = list(a, arc, &x);
        if (list(b, arc, &y) != count || memcmp(x, y, count * sizeof(*x)) != 0) {
            return false;
        }
    }
    return true;
}

bool placement_same(const struct placement *a, const struct placement *b) {
    return a->arcs == b->arcs && lists_same(a, b, placement_of) && lists_same(a, b, placement_learners);
}

static struct arc_nodes nodes_in(const struct layer *layer, uint32_t arc) {
    return (struct arc_nodes){.voters = layer->nodes + (size_t)arc * layer->length,
                              .voter_count = layer->length,
                              .learners = layer->seats.learners,
                              .learner_count = layer->seats.learner_count};
}

struct arc_nodes placement_nodes(const struct placement *p, uint32_t arc) {
    CHECK(p && arc < p->arcs);
    return nodes_in(p->layers[p->layer_of[arc]], arc);
}

struct arc_nodes placement_without_limits(const struct placement *p, uint32_t arc) {
    CHECK(arc < p->arcs);
    return nodes_in(p->layers[0], arc);
}

unsigned placement_of(const struct placement *p, uint32_t arc, const uint32_t **ret_nodes) {
    const struct arc_nodes nodes = placement_nodes(p, arc);
    *ret_nodes = nodes.voters;
    return nodes.voter_count;
}

unsigned placement_learners(const struct placement *p, uint32_t arc, const uint32_t **ret_nodes) {
    const struct arc_nodes nodes = placement_nodes(p, arc);
    *ret_nodes = nodes.learners;
    return nodes.learner_count;
}

/* A learner may lag by days, so it does not make up for a voter. */
static struct arc_strength strength_of_voters(const struct members *members, struct arc_nodes nodes) {
    nodes.learner_count = 0;
    return strength_of(members, nodes);
}

/* The first layer has no limits. It may weaken the arc, because a lower replica count or a new role must apply. */
struct arc_nodes placement_goal(const struct placement *p, const struct members *members, uint32_t arc,
                                const uint32_t *voters, unsigned count) {
    CHECK(arc < p->arcs && count <= DOMAINS_VOTERS_MAX);
    const struct arc_nodes unlimited = nodes_in(p->layers[0], arc);
    if (p->layer_of[arc] == 0) {
        return unlimited;
    }
    uint32_t serving[DOMAINS_VOTERS_MAX];
    struct arc_nodes present = {.voters = serving};
    for (unsigned i = 0; i < count; i++) {
        const struct member *row = members_find(members, voters[i]);
        if (row && member_serves(row)) {
            serving[present.voter_count++] = voters[i];
        }
    }

    const struct arc_strength floor =
        strength_min(strength_of(members, present), strength_of_voters(members, unlimited));
    for (unsigned index = p->layer_of[arc]; index > 0; index--) {
        const struct arc_nodes nodes = nodes_in(p->layers[index], arc);
        if (strength_reaches(strength_of_voters(members, nodes), floor)) {
            return nodes;
        }
    }
    return unlimited;
}

unsigned placement_voters_without(const struct members *members, unsigned replicas, uint32_t node) {
    struct seats seats;
    seats_init(&seats, members, replicas, (struct seat_rule){.without = node});
    return seats_voters(&seats);
}
