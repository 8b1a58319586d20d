/* Runs the steps of placement (shares, apportionment, leaders) and holds the resulting lists. */
#include "dht/placement.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/apportion_internal.h"
#include "dht/leaders_internal.h"
#include "dht/shares_internal.h"

struct placement {
    uint64_t epoch;
    unsigned bits;
    unsigned length; /* of every list */
    unsigned host_limit;
    uint32_t nodes[];
};

static uint32_t serving_count(const struct members *members) {
    uint32_t n = 0;
    for (size_t i = 0; i < members_count(members); i++) {
        if (member_serves(members_at(members, i))) {
            n++;
        }
    }
    CHECK(n <= MEMBERS_MAX);
    return n;
}

/* A node's preferred arcs depend only on its id, so they survive a change of its address, zone or number. */
static uint64_t *seeds_of(const struct shares *s) {
    uint64_t *seeds = calloc(s->node_count, sizeof(*seeds));
    if (!seeds) {
        return NULL;
    }
    for (uint32_t i = 0; i < s->node_count; i++) {
        struct digest digest;
        digest_of(s->nodes[i].row->id, sizeof(s->nodes[i].row->id), &digest);
        seeds[i] = ring_position(&digest);
    }
    return seeds;
}

static int fill_lists(struct placement *p, const struct members *members, uint32_t serving) {
    CHECK(p->length > 0 && p->length <= serving);
    uint32_t arcs = UINT32_C(1) << p->bits;
    struct shares shares;
    int rc = shares_init(&shares, members, serving, p->length);
    if (rc != 0) {
        return rc;
    }

    p->host_limit = shares.host_limit;
    shares.tight_bounds = members_tight_bounds(members);
    uint64_t *seeds = seeds_of(&shares);
    if (!seeds) {
        rc = ERR_NOMEM;
        goto done;
    }

    rc = apportion(&shares, seeds, p->bits, p->length, p->nodes);
    if (rc != 0) {
        goto done;
    }
    rc = leaders_spread(seeds, serving, arcs, p->length, p->nodes);
    if (rc != 0) {
        goto done;
    }

    for (size_t k = 0; k < (size_t)arcs * p->length; k++) {
        p->nodes[k] = shares.nodes[p->nodes[k]].row->node;
    }
done:
    free(seeds);
    shares_release(&shares);
    return rc;
}

int placement_new(const struct members *members, unsigned bits, unsigned replicas, struct placement **ret_placement) {
    CHECK(members);
    CHECK(ret_placement);
    if (bits > RING_BITS_MAX || replicas == 0 || replicas > PLACEMENT_REPLICAS_MAX) {
        return ERR_INVALID;
    }

    uint32_t serving = serving_count(members);
    unsigned length = MIN(serving, replicas);
    struct placement *p = calloc(1, sizeof(*p) + ((size_t)length << bits) * sizeof(p->nodes[0]));
    if (!p) {
        return ERR_NOMEM;
    }

    *p = (struct placement){.epoch = members_epoch(members), .bits = bits, .length = length, .host_limit = 1};
    if (length > 0) {
        int rc = fill_lists(p, members, serving);
        if (rc != 0) {
            placement_free(p);
            return rc;
        }
    }
    *ret_placement = p;
    return 0;
}

void placement_free(struct placement *p) {
    free(p);
}

uint64_t placement_epoch(const struct placement *p) {
    CHECK(p);
    return p->epoch;
}

unsigned placement_host_limit(const struct placement *p) {
    CHECK(p);
    return p->host_limit;
}

bool placement_same(const struct placement *a, const struct placement *b) {
    size_t count = ((size_t)1 << a->bits) * a->length;
    return a->bits == b->bits && a->length == b->length && memcmp(a->nodes, b->nodes, count * sizeof(a->nodes[0])) == 0;
}

unsigned placement_of(const struct placement *p, uint32_t arc, const uint32_t **ret_nodes) {
    CHECK(p);
    CHECK(arc < UINT32_C(1) << p->bits);
    *ret_nodes = p->nodes + (size_t)arc * p->length;
    return p->length;
}

unsigned placement_learners(const struct placement *p, uint32_t arc, const uint32_t **ret_nodes) {
    const unsigned voters = placement_of(p, arc, ret_nodes);
    *ret_nodes += voters;
    return p->length - voters;
}
