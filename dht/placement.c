/* Runs the steps of placement (seats, shares, apportionment, leaders) and holds the resulting lists. */
#include "dht/placement.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/apportion_internal.h"
#include "dht/leaders_internal.h"
#include "dht/mix_internal.h"
#include "dht/shares_internal.h"

struct placement {
    uint64_t epoch;
    unsigned bits;
    unsigned replicas;
    unsigned length; /* of every list */
    unsigned host_limit;
    struct seats seats;
    uint32_t nodes[];
};

/* A member that returns after another has taken over its place gets a new one. */
static void displace_predecessors(const struct shares *s, const struct member *heir, uint64_t *seeds) {
    for (uint32_t i = 0; i < s->node_count; i++) {
        if (seeds[i] == heir->seed && s->nodes[i].row->node < heir->node) {
            seeds[i] = mix64(seeds[i] + s->nodes[i].row->node);
        }
    }
}

static uint64_t *seeds_of(const struct shares *s, const struct members *members) {
    uint64_t *seeds = calloc(s->node_count, sizeof(*seeds));
    if (!seeds) {
        return NULL;
    }
    for (uint32_t i = 0; i < s->node_count; i++) {
        seeds[i] = member_seed(s->nodes[i].row);
    }
    for (size_t i = 0; i < members_count(members); i++) {
        const struct member *row = members_at(members, i);
        if (row->seed != 0 && row->state != MEMBER_GONE) {
            displace_predecessors(s, row, seeds);
        }
    }
    return seeds;
}

/* Leadership follows the order of the list: steady nodes, the witness, and then part-time nodes. */
static void write_list(const struct seats *seats, const struct shares *shares, const uint32_t *picks, uint32_t *out) {
    for (unsigned k = 0; k < seats->data; k++) {
        if (!shares->nodes[picks[k]].is_part_time) {
            *out++ = shares->nodes[picks[k]].row->node;
        }
    }
    if (seats->witness) {
        *out++ = seats->witness;
    }
    for (unsigned k = 0; k < seats->data; k++) {
        if (shares->nodes[picks[k]].is_part_time) {
            *out++ = shares->nodes[picks[k]].row->node;
        }
    }
}

/* Part-time nodes and the witness are placed regardless of their machines, so they may exceed the limit. */
static void raise_host_limit(struct placement *p, const struct members *members, const uint32_t *list) {
    for (unsigned k = 0; k < p->length; k++) {
        unsigned on_host = 1;
        for (unsigned before = 0; before < k; before++) {
            if (members_share_host(members_find(members, list[before]), members_find(members, list[k]))) {
                on_host++;
            }
        }
        p->host_limit = MAX(p->host_limit, on_host);
    }
}

static int fill_lists(struct placement *p, const struct members *members) {
    const struct seats *seats = &p->seats;
    uint32_t arcs = UINT32_C(1) << p->bits;
    struct shares shares;
    int rc = shares_init(&shares, members, seats);
    if (rc != 0) {
        return rc;
    }

    p->host_limit = shares.host_limit;
    shares.tight_bounds = members_tight_bounds(members);
    uint64_t *seeds = seeds_of(&shares, members);
    uint32_t *picks = calloc((size_t)arcs * seats->data, sizeof(*picks));
    if (!seeds || !picks) {
        rc = ERR_NOMEM;
        goto done;
    }

    rc = apportion(&shares, seeds, p->bits, seats->data, picks);
    if (rc != 0) {
        goto done;
    }
    rc = leaders_spread(seeds, seats->bidders, arcs, seats->data, picks);
    if (rc != 0) {
        goto done;
    }

    for (size_t arc = 0; arc < arcs; arc++) {
        uint32_t *list = p->nodes + arc * p->length;
        write_list(seats, &shares, picks + arc * seats->data, list);
        if (seats->part_time > 0 || seats->witness) {
            raise_host_limit(p, members, list);
        }
    }
done:
    free(picks);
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

    struct seats seats;
    seats_init(&seats, members, replicas, 0);
    unsigned length = seats_voters(&seats);
    struct placement *p = calloc(1, sizeof(*p) + ((size_t)length << bits) * sizeof(p->nodes[0]));
    if (!p) {
        return ERR_NOMEM;
    }

    *p = (struct placement){.epoch = members_epoch(members),
                            .bits = bits,
                            .replicas = replicas,
                            .length = length,
                            .host_limit = 1,
                            .seats = seats};
    if (length > 0) {
        int rc = fill_lists(p, members);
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

unsigned placement_replicas(const struct placement *p) {
    return p->replicas;
}

unsigned placement_host_limit(const struct placement *p) {
    CHECK(p);
    return p->host_limit;
}

bool placement_same(const struct placement *a, const struct placement *b) {
    const struct seats *x = &a->seats, *y = &b->seats;
    if (x->learner_count != y->learner_count ||
        memcmp(x->learners, y->learners, x->learner_count * sizeof(x->learners[0])) != 0) {
        return false;
    }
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
    CHECK(arc < UINT32_C(1) << p->bits);
    *ret_nodes = p->seats.learners;
    return p->seats.learner_count;
}

unsigned placement_voters_without(const struct members *members, unsigned replicas, uint32_t node) {
    struct seats seats;
    seats_init(&seats, members, replicas, node);
    return seats_voters(&seats);
}
