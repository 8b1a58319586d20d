/* Runs the steps of placement (seats, shares, apportionment, leaders) for one set of members. */
#include "dht/layer_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/apportion_internal.h"
#include "dht/domains.h"
#include "dht/leaders_internal.h"
#include "dht/mix_internal.h"
#include "dht/shares_internal.h"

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
static void raise_host_limit(struct layer *layer, const struct members *members, const uint32_t *list) {
    for (unsigned k = 0; k < layer->length; k++) {
        unsigned on_host = 1;
        for (unsigned before = 0; before < k; before++) {
            if (members_share_host(members_find(members, list[before]), members_find(members, list[k]))) {
                on_host++;
            }
        }
        layer->host_limit = MAX(layer->host_limit, on_host);
    }
}

struct kept_strengths {
    const struct members *members;
    unsigned host, zone;
};

static struct kept_strengths kept_strengths_of(const struct members *members) {
    return (struct kept_strengths){members, domains_strength_to_keep(members, DOMAIN_HOST),
                                   domains_strength_to_keep(members, DOMAIN_ZONE)};
}

static bool is_strong(const struct kept_strengths *kept, const uint32_t *list, unsigned length) {
    return domains_strength(kept->members, DOMAIN_HOST, list, length) >= kept->host &&
           domains_strength(kept->members, DOMAIN_ZONE, list, length) >= kept->zone;
}

struct reseating {
    struct kept_strengths kept;
    const struct seats *seats;
    const struct shares *shares;
    const uint64_t *seeds;
};

static bool has_strong_picks(const struct reseating *r, const uint32_t *picks) {
    uint32_t list[PLACEMENT_REPLICAS_MAX];
    write_list(r->seats, r->shares, picks, list);
    return is_strong(&r->kept, list, seats_voters(r->seats));
}

/* The shares have already divided the seats among the steady nodes, but without regard to the witness. */
static bool may_replace(const struct reseating *r, const uint32_t *picks, unsigned seat, uint32_t bidder) {
    const struct share_node *nodes = r->shares->nodes, *seated = &nodes[picks[seat]];
    unsigned part_time = 0;
    for (unsigned k = 0; k < r->seats->data; k++) {
        if (picks[k] == bidder) {
            return false;
        }
        part_time += nodes[picks[k]].is_part_time;
    }
    if (seated->is_part_time) {
        return true;
    }
    if (nodes[bidder].is_part_time) {
        return part_time < r->seats->part_time;
    }
    const struct member *witness = members_find(r->kept.members, r->seats->witness);
    return witness && (members_share_host(witness, seated->row) || strcmp(witness->zone, seated->row->zone) == 0);
}

/* Gives the seat to one of the bidders that make the arc strong, drawn by their weights, if there is any. */
static void reseat(const struct reseating *r, size_t arc, uint32_t *picks, unsigned seat) {
    const uint32_t seated = picks[seat];
    uint32_t chosen = seated;
    uint64_t nearest = UINT64_MAX;
    for (uint32_t bidder = 0; bidder < r->shares->node_count; bidder++) {
        const uint64_t distance = mix64(r->seeds[bidder] + arc) / r->shares->nodes[bidder].weight;
        if (distance >= nearest || !may_replace(r, picks, seat, bidder)) {
            continue;
        }
        picks[seat] = bidder;
        if (has_strong_picks(r, picks)) {
            nearest = distance;
            chosen = bidder;
        }
        picks[seat] = seated;
    }
    picks[seat] = chosen;
}

/* The steps before this one do not know the hosts and zones of part-time nodes and of the witness (I22). */
static void strengthen(const struct reseating *r, size_t arc, uint32_t *picks) {
    if (r->seats->part_time == 0 && r->seats->witness == 0) {
        return;
    }
    for (unsigned seat = r->seats->data; seat-- > 0 && !has_strong_picks(r, picks);) {
        reseat(r, arc, picks, seat);
    }
}

static int fill_lists(struct layer *layer, const struct members *members) {
    const struct seats *seats = &layer->seats;
    uint32_t arcs = UINT32_C(1) << layer->bits;
    struct shares shares;
    int rc = shares_init(&shares, members, seats);
    if (rc != 0) {
        return rc;
    }

    layer->host_limit = shares.host_limit;
    shares.tight_bounds = members_tight_bounds(members);
    uint64_t *seeds = seeds_of(&shares, members);
    uint32_t *picks = calloc((size_t)arcs * seats->data, sizeof(*picks));
    if (!seeds || !picks) {
        rc = ERR_NOMEM;
        goto done;
    }

    rc = apportion(&shares, seeds, layer->bits, seats->data, picks);
    if (rc != 0) {
        goto done;
    }
    rc = leaders_spread(seeds, seats->bidders, arcs, seats->data, picks);
    if (rc != 0) {
        goto done;
    }

    const struct reseating reseating = {kept_strengths_of(members), seats, &shares, seeds};
    for (size_t arc = 0; arc < arcs; arc++) {
        uint32_t *list = layer->nodes + arc * layer->length;
        strengthen(&reseating, arc, picks + arc * seats->data);
        write_list(seats, &shares, picks + arc * seats->data, list);
        if (seats->part_time > 0 || seats->witness) {
            raise_host_limit(layer, members, list);
        }
    }
done:
    free(picks);
    free(seeds);
    shares_release(&shares);
    return rc;
}

static int new_for_seats(const struct members *members, unsigned bits, struct seats seats, struct layer **ret_layer) {
    unsigned length = seats_voters(&seats);
    struct layer *layer = calloc(1, sizeof(*layer) + ((size_t)length << bits) * sizeof(layer->nodes[0]));
    if (!layer) {
        return ERR_NOMEM;
    }

    *layer = (struct layer){.bits = bits, .length = length, .host_limit = 1, .seats = seats};
    if (length > 0) {
        int rc = fill_lists(layer, members);
        if (rc != 0) {
            free(layer);
            return rc;
        }
    }
    *ret_layer = layer;
    return 0;
}

static bool is_strong_layer(const struct layer *layer, const struct members *members) {
    const struct kept_strengths kept = kept_strengths_of(members);
    for (size_t arc = 0; arc < (size_t)1 << layer->bits; arc++) {
        if (!is_strong(&kept, layer->nodes + arc * layer->length, layer->length)) {
            return false;
        }
    }
    return true;
}

/* Replaces *layer if the rule gives as many voters, and only its lists are strong. */
static int try_rule(const struct members *members, unsigned replicas, struct seat_rule rule, struct layer **layer) {
    struct seats seats;
    struct layer *other = NULL;
    seats_init(&seats, members, replicas, rule);
    if (seats_voters(&seats) != (*layer)->length || is_strong_layer(*layer, members)) {
        return 0;
    }
    TRY(new_for_seats(members, (*layer)->bits, seats, &other));
    if (!is_strong_layer(other, members)) {
        free(other);
        return 0;
    }
    free(*layer);
    *layer = other;
    return 0;
}

/* A new witness or steady node must not take the seat of a node in another host or zone that the arcs need (I22). */
int layer_new(const struct members *members, unsigned bits, unsigned replicas, struct layer **ret_layer) {
    struct seats seats;
    struct layer *layer = NULL;
    int rc = 0;
    seats_init(&seats, members, replicas, (struct seat_rule){0});
    TRY(new_for_seats(members, bits, seats, &layer));
    if (seats.witness != 0) {
        rc = try_rule(members, replicas, (struct seat_rule){.bars_witness = true}, &layer);
    }
    for (unsigned ceded = 1; ceded < replicas && rc == 0; ceded++) {
        rc = try_rule(members, replicas, (struct seat_rule){.ceded = ceded}, &layer);
    }
    if (rc != 0) {
        free(layer);
        return rc;
    }
    *ret_layer = layer;
    return 0;
}
