/* Estimates whether the stored data would fit after a change of the placement. Keys are hashed, so all arcs are taken
 * to be equally large. */
#include <stdlib.h>
#include <string.h>

#include "node/groups/health/coded.h"
#include "node/swarm/internal.h"

#define FORECAST_SPARE_PARTS 10 /* a tenth of each disk is reserved for metadata and uneven arcs */

struct node_load {
    uint32_t before, after; /* arcs */
};

static uint64_t times(uint64_t bytes, uint64_t count) {
    return count > 0 && bytes > UINT64_MAX / count ? UINT64_MAX : bytes * count;
}

static void count_before(const struct roster *r, struct node_load *loads) {
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(r->params.groups); group++) {
        const struct route *route = groups_route(r->params.groups, group);
        const uint32_t *nodes = route->nodes;
        unsigned count = route->count > 0 ? route->count : groups_placed(r->params.groups, group, &nodes);
        for (unsigned k = 0; k < count; k++) {
            loads[nodes[k] <= MEMBERS_MAX ? nodes[k] : 0].before++;
        }
    }
}

static void count_after(const struct roster *r, const struct placement *p, struct node_load *loads) {
    for (uint32_t arc = 0; arc < UINT32_C(1) << r->swarm.settings.bits; arc++) {
        const uint32_t *nodes = NULL;
        unsigned count = placement_of(p, arc, &nodes);
        for (unsigned k = 0; k < count; k++) {
            loads[nodes[k] <= MEMBERS_MAX ? nodes[k] : 0].after++;
        }
    }
}

/* The mean size of a replica on the reachable nodes. */
static uint64_t replica_bytes(const struct roster *r, const struct node_load *loads) {
    uint64_t used = 0, replicas = 0;
    for (uint32_t node = 1; node <= MEMBERS_MAX; node++) {
        const struct peer_ping *ping = loads[node].before > 0 ? peers_last_ping(r->params.peers, node) : NULL;
        if (ping || (node == r->swarm.self && loads[node].before > 0)) {
            uint64_t bytes = node == r->swarm.self ? disk_used_bytes(r->params.disk) : ping->used;
            used += bytes < UINT64_MAX - used ? bytes : UINT64_MAX - used;
            replicas += loads[node].before;
        }
    }
    return replicas > 0 ? used / replicas : 0;
}

/* A disk can be full below the node's capacity, if it holds other files too. */
static bool is_full(const struct roster *r, uint32_t node) {
    if (node == r->swarm.self) {
        return groups_disk_state(r->params.groups) == DISK_FULL;
    }
    const struct peer_ping *ping = peers_last_ping(r->params.peers, node);
    return ping && ping->disk == DISK_FULL;
}

static void compare(const struct roster *r, const struct node_load *loads, const struct coded_forecast *coded,
                    struct forecast *out) {
    uint64_t bytes = replica_bytes(r, loads), before = 0, after = 0;
    uint64_t uncoded = bytes - (coded->bytes_now < bytes ? coded->bytes_now : bytes);
    out->decodes = coded->bytes_peak > coded->bytes_now;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const struct node_load *load = &loads[row->node <= MEMBERS_MAX ? row->node : 0];
        uint64_t needed = times(uncoded + coded->bytes_peak, load->after);
        before += load->before;
        after += load->after;
        if (load->after <= (out->decodes ? 0 : load->before)) {
            continue;
        }
        if (needed > row->capacity - row->capacity / FORECAST_SPARE_PARTS && out->too_small == 0) {
            out->too_small = row->node;
            out->needed_bytes = needed;
        }
        if (is_full(r, row->node) && out->full == 0) {
            out->full = row->node;
        }
    }
    out->bytes_before = times(bytes, before);
    out->bytes_after = times(uncoded + coded->bytes_after, after);
}

static int place_changed(const struct roster *r, uint32_t leaving, uint32_t replicas, const struct facts *hosts,
                         struct placement **ret_placement) {
    struct members *table = NULL;
    int rc = members_new(&table);
    for (size_t i = 0; !rc && i < members_count(r->members); i++) {
        struct member row = *members_at(r->members, i);
        const struct fact *host = facts_find(hosts, FACT_UNPUBLISHED_HOST, row.node);
        if (host) {
            memcpy(row.host, host->text, sizeof(row.host)); /* members_apply() checks the terminator */
        }
        row.state = row.node == leaving ? MEMBER_DRAINING : row.state;
        rc = members_apply(table, &row, members_epoch(r->members));
    }
    rc = rc ? rc : placement_new(table, r->swarm.settings.bits, replicas, ret_placement);
    members_free(table);
    return rc;
}

static int forecast(const struct roster *r, uint32_t leaving, uint32_t replicas, const struct facts *hosts,
                    struct forecast *out) {
    struct placement *placement = NULL;
    struct node_load *loads = calloc(MEMBERS_MAX + 1, sizeof(*loads)); /* by node; 0 collects invalid numbers */
    int rc = loads ? place_changed(r, leaving, replicas, hosts, &placement) : ERR_NOMEM;
    if (!rc) {
        const uint32_t *nodes = NULL;
        struct coded_forecast coded;
        groups_coded_forecast(r->params.groups, placement_of(placement, 0, &nodes), &coded);
        *out = (struct forecast){.host_limit = placement_host_limit(placement)};
        count_before(r, loads);
        count_after(r, placement, loads);
        compare(r, loads, &coded, out);
    }
    placement_free(placement);
    free(loads);
    return rc;
}

int forecast_space(const struct roster *r, uint32_t leaving, uint32_t replicas, struct forecast *out) {
    return forecast(r, leaving, replicas, &(const struct facts){0}, out);
}

int forecast_hosts(const struct roster *r, const struct facts *hosts, struct forecast *out) {
    return forecast(r, 0, table_replicas(r).count, hosts, out);
}
