/* Predictions from a placement: whether the stored data would fit after a change, how much more fits, and the effect of
 * a lost host or zone. Keys are hashed, so all arcs are taken to be equally large. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/groups/health/coded.h"
#include "node/groups/placement/rebuild_space.h"
#include "node/swarm/internal.h"

#define FORECAST_SPARE_PARTS 10 /* a tenth of each disk is reserved for metadata and uneven arcs */

struct node_load {
    uint32_t before, after; /* arcs */
    uint32_t learned;       /* further arcs before, in which it has no vote */
    uint32_t votes;         /* those of the arcs after in which it votes */
};

static const struct facts no_changes;

static uint64_t multiply_saturating(uint64_t bytes, uint64_t count) {
    if (count > 0 && bytes > UINT64_MAX / count) {
        return UINT64_MAX;
    }
    return bytes * count;
}

/* The loads are indexed by node. Index 0 collects invalid numbers. */
static uint32_t load_index(uint32_t node) {
    return node <= MEMBERS_MAX ? node : 0;
}

static enum member_role role_after(const struct roster *r, const struct facts *changes, uint32_t node) {
    const struct fact *role = facts_find(changes, FACT_ROLE, node);
    return role ? (enum member_role)role->value : groups_member_role(r->params.groups, node);
}

/* A change of role carries the node's new capacity in `other`. */
static uint64_t capacity_after(const struct facts *changes, const struct member *row) {
    const struct fact *role = facts_find(changes, FACT_ROLE, row->node);
    return role ? role->other : row->capacity;
}

/* Returns the voter that holds no share, or 0. A list that begins with a witness has no other nodes to hold the data.
 */
static uint32_t witness_of(const struct roster *r, const struct placement *placement, const struct facts *changes) {
    const uint32_t *voters = NULL;
    const unsigned count = placement_of(placement, 0, &voters);
    for (unsigned k = 0; k < count; k++) {
        if (role_after(r, changes, voters[k]) == MEMBER_WITNESS) {
            return k > 0 ? voters[k] : 0;
        }
    }
    return 0;
}

static void count_before(const struct roster *r, struct node_load *loads) {
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(r->params.groups); group++) {
        const struct route *route = groups_route(r->params.groups, group);
        const uint32_t *nodes = route->nodes;
        unsigned count = route->count;
        if (count == 0) {
            count = groups_placed(r->params.groups, group, &nodes);
        }
        for (unsigned k = 0; k < count; k++) {
            loads[load_index(nodes[k])].before++;
        }
        for (unsigned k = groups_placed_learners(r->params.groups, group, &nodes); k-- > 0;) {
            loads[load_index(nodes[k])].learned++;
        }
    }
    if (r->placement) {
        loads[load_index(witness_of(r, r->placement, &no_changes))].before = 0;
    }
}

static void count_after(const struct roster *r, const struct placement *placement, const struct facts *changes,
                        struct node_load *loads) {
    for (uint32_t arc = 0; arc < UINT32_C(1) << r->swarm.settings.bits; arc++) {
        const uint32_t *nodes = NULL;
        unsigned count = placement_of(placement, arc, &nodes);
        for (unsigned k = 0; k < count; k++) {
            loads[load_index(nodes[k])].after++;
            loads[load_index(nodes[k])].votes++;
        }
        for (unsigned k = placement_learners(placement, arc, &nodes); k-- > 0;) {
            loads[load_index(nodes[k])].after++;
        }
    }
    loads[load_index(witness_of(r, placement, changes))].after = 0;
}

/* Returns false if the node is unreachable. */
static bool find_used_bytes(const struct roster *r, uint32_t node, uint64_t *ret_bytes) {
    if (node == r->swarm.self) {
        *ret_bytes = disk_used_bytes(r->params.disk);
        return true;
    }
    const struct peer_ping *ping = peers_last_ping(r->params.peers, node);
    if (ping) {
        *ret_bytes = ping->used;
    }
    return ping != NULL;
}

/* The mean size of a replica on the reachable nodes. */
static uint64_t replica_bytes(const struct roster *r, const struct node_load *loads) {
    uint64_t used = 0, replicas = 0;
    for (uint32_t node = 1; node <= MEMBERS_MAX; node++) {
        uint64_t bytes;
        if (loads[node].before == 0 || !find_used_bytes(r, node, &bytes)) {
            continue;
        }
        used += MIN(bytes, UINT64_MAX - used);
        replicas += loads[node].before;
    }
    return replicas > 0 ? used / replicas : 0;
}

uint64_t forecast_replica_bytes(const struct roster *r) {
    struct node_load *loads = calloc(MEMBERS_MAX + 1, sizeof(*loads));
    if (!loads) {
        return 0;
    }
    count_before(r, loads);
    const uint64_t bytes = replica_bytes(r, loads);
    free(loads);
    return bytes;
}

/* A disk can be full below the node's capacity, if it holds other files too. */
static bool is_full(const struct roster *r, uint32_t node) {
    if (node == r->swarm.self) {
        return groups_disk_state(r->params.groups) == DISK_FULL;
    }
    const struct peer_ping *ping = peers_last_ping(r->params.peers, node);
    return ping && ping->disk == DISK_FULL;
}

/* A new steady node only adds a holder of the data, so the disks of the others must not prevent that change (I21). */
static bool makes_another_steady(const struct facts *changes, uint32_t node) {
    const struct fact *change = changes->count == 1 ? &changes->items[0] : NULL;
    return change && change->kind == FACT_ROLE && change->value == MEMBER_STEADY && change->node != node;
}

/* Whether the change needs more of this node's disk. A learner may fall behind when it is full, but a voter may not. */
static bool is_burdened(const struct facts *changes, uint32_t node, const struct node_load *load, bool decodes) {
    if (load->after == 0 || makes_another_steady(changes, node)) {
        return false;
    }
    return decodes || load->after > load->before + load->learned || load->votes > load->before;
}

/* The most that a node with so many arcs holds during the change. A paced arc may also be one that leaves the node. */
static uint64_t peak_bytes(const struct roster *r, uint64_t uncoded, const struct coded_forecast *coded,
                           uint32_t arcs) {
    if (!coded->is_paced || (coded->bytes_peak == coded->bytes_now && coded->bytes_peak == coded->bytes_after)) {
        return multiply_saturating(uncoded + coded->bytes_peak, arcs);
    }
    const bool holds_all = arcs == UINT32_C(1) << r->swarm.settings.bits;
    const uint64_t excess = coded->bytes_peak - (holds_all ? coded->bytes_after : 0);
    const uint64_t final = multiply_saturating(uncoded + coded->bytes_after, arcs);
    return final + MIN(excess, UINT64_MAX - final);
}

static void compare_loads(const struct roster *r, const struct facts *changes, const struct node_load *loads,
                          const struct coded_forecast *coded, struct forecast *out) {
    uint64_t bytes = replica_bytes(r, loads), before = 0, after = 0;
    uint64_t uncoded = bytes - MIN(coded->bytes_now, bytes);
    out->decodes = coded->bytes_peak > coded->bytes_now;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const struct node_load *load = &loads[load_index(row->node)];
        uint64_t needed = peak_bytes(r, uncoded, coded, load->after);
        before += load->before + load->learned;
        after += load->after;
        if (!is_burdened(changes, row->node, load, out->decodes)) {
            continue;
        }
        const uint64_t capacity = capacity_after(changes, row);
        const uint64_t usable = capacity - capacity / FORECAST_SPARE_PARTS;
        if (needed > usable && out->too_small == 0) {
            out->too_small = row->node;
            out->needed_bytes = needed;
            out->capacity = capacity;
        }
        if (is_full(r, row->node) && out->full == 0) {
            out->full = row->node;
        }
    }

    out->bytes_before = multiply_saturating(bytes, before);
    out->bytes_after = multiply_saturating(uncoded + coded->bytes_after, after);
}

static int place_changed(const struct roster *r, struct member_domain leaving, uint32_t replicas,
                         const struct facts *changes, struct placement **ret_placement) {
    struct members *table = NULL;
    int rc = members_new(&table);
    if (rc != 0) {
        goto done;
    }
    for (size_t i = 0; i < members_count(r->members); i++) {
        struct member row = *members_at(r->members, i);
        const struct fact *host = facts_find(changes, FACT_UNPUBLISHED_HOST, row.node);
        if (host) {
            memcpy(row.host, host->text, sizeof(row.host)); /* members_apply() checks the terminator */
        }
        row.capacity = capacity_after(changes, &row);
        row.role = role_after(r, changes, row.node);
        if (member_serves(&row) && members_in_domain(r->members, leaving, row.node)) {
            row.state = MEMBER_DRAINING;
        }
        rc = members_apply(table, &row, members_epoch(r->members));
        if (rc != 0) {
            goto done;
        }
    }
    rc = placement_new(table, r->swarm.settings.bits, replicas, ret_placement);
done:
    members_free(table);
    return rc;
}

static int forecast(const struct roster *r, uint32_t leaving, uint32_t replicas, const struct facts *changes,
                    struct forecast *out) {
    struct placement *placement = NULL;
    struct node_load *loads = calloc(MEMBERS_MAX + 1, sizeof(*loads));
    if (!loads) {
        return ERR_NOMEM;
    }
    int rc = place_changed(r, (struct member_domain){.node = leaving}, replicas, changes, &placement);
    if (rc != 0) {
        goto done;
    }

    *out = (struct forecast){.host_limit = placement_host_limit(placement)};
    count_before(r, loads);
    count_after(r, placement, changes, loads);

    const uint32_t *nodes = NULL;
    unsigned shards = placement_of(placement, 0, &nodes);
    if (witness_of(r, placement, changes) != 0) {
        shards = 0;
    }
    struct coded_forecast coded;
    groups_coded_forecast(r->params.groups, shards, &coded);
    compare_loads(r, changes, loads, &coded, out);
done:
    placement_free(placement);
    free(loads);
    return rc;
}

int forecast_space(const struct roster *r, uint32_t leaving, uint32_t replicas, struct forecast *out) {
    return forecast(r, leaving, replicas, &no_changes, out);
}

int forecast_role(const struct roster *r, uint32_t node, enum member_role role, uint64_t capacity,
                  struct forecast *out) {
    struct fact change = {.kind = FACT_ROLE, .node = node, .value = role, .other = capacity};
    return forecast(r, 0, table_replicas(r).count, &(const struct facts){.items = &change, .count = 1}, out);
}

int forecast_hosts(const struct roster *r, const struct facts *hosts, struct forecast *out) {
    return forecast(r, 0, table_replicas(r).count, hosts, out);
}

/* A node that is still filling up has data of arcs in which it does not vote yet, so it is no measure of their size. */
void forecast_add_small_disks(const struct roster *r, struct facts *out) {
    if (!r->placement) {
        return;
    }
    struct node_load *loads = calloc(MEMBERS_MAX + 1, sizeof(*loads));
    if (!loads) {
        return;
    }
    count_before(r, loads);
    count_after(r, r->placement, &no_changes, loads);
    for (uint32_t node = 1; node <= MEMBERS_MAX; node++) {
        if (loads[node].after > loads[node].before) {
            loads[node].before = 0;
        }
    }

    const uint64_t bytes = replica_bytes(r, loads);
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->node > MEMBERS_MAX || loads[row->node].before > 0) {
            continue;
        }
        struct fact fact = {
            .kind = FACT_TOO_SMALL, .node = row->node, .value = multiply_saturating(bytes, loads[row->node].after)};
        if (fact.value > row->capacity - row->capacity / FORECAST_SPARE_PARTS) {
            (void)snprintf(fact.text, sizeof(fact.text),
                           "node %" PRIu32 " cannot hold its share of about %" PRIu64 " MiB in its capacity of %" PRIu64
                           " MiB",
                           row->node, fact.value >> 20, row->capacity >> 20);
            facts_add(out, &fact);
        }
    }
    free(loads);
}

/* The bytes by which each arc can grow until this node is full. Nodes on one file system share its free space. */
static uint64_t arc_growth(const struct facts *facts, const struct fact *own, const struct node_load *loads) {
    uint64_t sharing = 0, bytes = own->value / loads[own->node].after;
    for (uint32_t i = 0; own->text[0] != '\0' && i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_USABLE && fact->node <= MEMBERS_MAX && strcmp(fact->text, own->text) == 0) {
            sharing += loads[fact->node].after;
        }
    }
    if (sharing > 0 && own->other / sharing < bytes) {
        return own->other / sharing;
    }
    return bytes;
}

/* A witness takes the new chunks of each arc whose reachable data voters are no majority. */
static void count_stand_in(const struct roster *r, struct node_load *loads) {
    const uint32_t witness = witness_of(r, r->placement, &no_changes);
    for (uint32_t arc = 0; witness != 0 && arc < UINT32_C(1) << r->swarm.settings.bits; arc++) {
        const uint32_t *nodes = NULL;
        const unsigned count = placement_of(r->placement, arc, &nodes);
        unsigned reachable = 0;
        for (unsigned k = 0; k < count; k++) {
            reachable += nodes[k] != witness && peers_reaches(r->params.peers, nodes[k]);
        }
        if (2 * reachable <= count) {
            loads[load_index(witness)].after++;
        }
    }
}

void forecast_add_files_fit(const struct roster *r, struct facts *facts) {
    struct fact fit = {.kind = FACT_FILES_FIT};
    if (!r->placement) {
        return;
    }
    struct node_load *loads = calloc(MEMBERS_MAX + 1, sizeof(*loads));
    if (!loads) {
        return;
    }

    count_after(r, r->placement, &no_changes, loads);
    count_stand_in(r, loads);
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind != FACT_USABLE || fact->node > MEMBERS_MAX || loads[fact->node].after == 0) {
            continue;
        }
        const uint64_t bytes =
            multiply_saturating(arc_growth(facts, fact, loads), UINT64_C(1) << r->swarm.settings.bits);
        if (fit.other == 0 || bytes < fit.value) {
            fit.value = bytes;
            fit.other = fact->node;
        }
    }
    free(loads);
    if (fit.other != 0) {
        facts_add(facts, &fit);
    }
}

/* Returns the host with the most replicas, other than `except`. */
static struct member_domain largest_host(const struct roster *r, const struct node_load *loads,
                                         struct member_domain except) {
    struct member_domain largest = {.kind = DOMAIN_HOST};
    uint64_t most = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (!member_serves(row) || members_in_domain(r->members, except, row->node)) {
            continue;
        }
        uint64_t replicas = loads[load_index(row->node)].before;
        for (size_t k = i + 1; row->host[0] != '\0' && k < members_count(r->members); k++) {
            const struct member *other = members_at(r->members, k);
            if (member_serves(other) && members_share_host(row, other)) {
                replicas += loads[load_index(other->node)].before;
            }
        }
        if (replicas > most) {
            most = replicas;
            largest.node = row->node;
        }
    }
    return largest;
}

/* Finds the node that lacks the most space for its further arcs. `out->value` is 0 if none lacks any. */
static void find_shortage(const struct roster *r, const struct facts *facts, const struct node_load *loads,
                          struct fact *out) {
    const uint64_t bytes = replica_bytes(r, loads);
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *usable = &facts->items[i];
        const struct node_load *load = &loads[load_index(usable->node)];
        const uint32_t held = load->before + load->learned;
        uint64_t used_bytes;
        if (usable->kind != FACT_USABLE || load->after <= held || !find_used_bytes(r, usable->node, &used_bytes)) {
            continue;
        }
        const uint64_t needed = multiply_saturating(bytes, load->after - held);
        const uint64_t lacking = needed - MIN(needed, rebuild_space_of(used_bytes, usable->value));
        if (lacking > out->value) {
            out->node = usable->node;
            out->value = lacking;
        }
    }
}

/* Returns whether it has added a warning. */
static bool add_loss_of(const struct roster *r, struct member_domain host, struct node_load *loads,
                        struct facts *facts) {
    struct fact fact = {.kind = FACT_NO_REBUILD, .other = host.node};
    struct placement *placement = NULL;
    if (host.node == 0 || place_changed(r, host, table_replicas(r).count, &no_changes, &placement) != 0) {
        return false;
    }
    for (uint32_t node = 0; node <= MEMBERS_MAX; node++) {
        loads[node].after = loads[node].votes = 0;
    }
    count_after(r, placement, &no_changes, loads);
    placement_free(placement);
    find_shortage(r, facts, loads, &fact);
    if (fact.value == 0) {
        return false;
    }

    (void)snprintf(fact.text, sizeof(fact.text),
                   "if the host of node %" PRIu32 " fails, its replicas cannot all be rebuilt: node %" PRIu32
                   " would lack about %" PRIu64 " MiB",
                   host.node, fact.node, (fact.value >> 20) + 1);
    facts_add(facts, &fact);
    return true;
}

/* A placement for every host would cost too much. The largest two suffice, because each node is outside one of them. */
void forecast_add_host_loss(const struct roster *r, struct facts *facts) {
    if (!r->placement || facts_find(facts, FACT_REBUILD_PAUSED, 0) || facts_find(facts, FACT_TOO_SMALL, 0)) {
        return;
    }
    if (facts_find(facts, FACT_REPLICAS_CHANGING, 0)) {
        return; /* The present size of a replica is no measure of its final one. */
    }
    struct node_load *loads = calloc(MEMBERS_MAX + 1, sizeof(*loads));
    if (!loads) {
        return;
    }
    count_before(r, loads);
    const struct member_domain largest = largest_host(r, loads, (struct member_domain){0});
    if (!add_loss_of(r, largest, loads, facts)) {
        (void)add_loss_of(r, largest_host(r, loads, largest), loads, facts);
    }
    free(loads);
}

static const char *zone_of(const struct roster *r, uint32_t node) {
    const struct member *row = members_find(r->members, node);
    return row ? row->zone : "";
}

/* Whether the arc loses its quorum with the zone. With fewer than three replicas, it does with any node. */
static bool needs_zone(const struct roster *r, uint32_t arc, const char *zone) {
    const uint32_t *nodes = NULL;
    unsigned count = placement_of(r->placement, arc, &nodes), inside = 0;
    for (unsigned k = 0; k < count; k++) {
        if (strcmp(zone_of(r, nodes[k]), zone) == 0) {
            inside++;
        }
    }
    return count >= 3 && 2 * inside >= count;
}

static bool has_several_zones(const struct roster *r) {
    const char *first = NULL;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (!member_serves(row)) {
            continue;
        }
        if (first && strcmp(first, row->zone) != 0) {
            return true;
        }
        first = row->zone;
    }
    return false;
}

static bool lists_zone(const struct facts *facts, const char *zone) {
    for (uint32_t i = 0; i < facts->count; i++) {
        if (facts->items[i].kind == FACT_FEW_ZONES && strcmp(facts->items[i].text, zone) == 0) {
            return true;
        }
    }
    return false;
}

/* Nodes without a zone, and a swarm in a single one, make no claim to survive its loss. */
void forecast_add_zone_loss(const struct roster *r, struct facts *out) {
    if (!r->placement || !has_several_zones(r)) {
        return;
    }

    const uint32_t arcs = UINT32_C(1) << r->swarm.settings.bits;
    for (uint32_t first = 0; first < arcs && out->dropped == 0; first++) {
        const uint32_t *nodes = NULL;
        for (unsigned k = placement_of(r->placement, first, &nodes); k-- > 0;) {
            const char *zone = zone_of(r, nodes[k]);
            if (zone[0] == '\0' || !needs_zone(r, first, zone) || lists_zone(out, zone)) {
                continue;
            }
            struct fact fact = {.kind = FACT_FEW_ZONES};
            for (uint32_t arc = first; arc < arcs; arc++) {
                if (needs_zone(r, arc, zone)) {
                    fact.value++;
                }
            }
            fact_set_text(&fact, zone);
            facts_add(out, &fact);
        }
    }
}
