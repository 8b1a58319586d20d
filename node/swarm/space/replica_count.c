/* Follows the arcs as they reach a changed replica count, by their routes and by the marks of the local ones. */
#include <inttypes.h>

#include "node/groups/placement/recoding.h"
#include "node/swarm/internal.h"

/* Such a voter may keep its vote for ever (I27). */
static bool keeps_out_voter(const struct roster *r, const struct route *route) {
    bool has_out = false;
    for (uint8_t i = 0; i < route->count; i++) {
        has_out |= groups_member_state(r->params.groups, route->nodes[i]) == MEMBER_OUT;
    }
    return has_out && route->count <= table_replicas(r).count;
}

static bool changes_voters(const struct roster *r, uint32_t group) {
    const struct route *route = groups_route(r->params.groups, group);
    const uint32_t *nodes = NULL;
    const unsigned placed = groups_placed(r->params.groups, group, &nodes);
    if (route->count < placed) {
        return true;
    }
    return route->count != placed && !keeps_out_voter(r, route);
}

/* *ret_unknown counts the arcs without a route, as after a start. */
static uint32_t count_changing(const struct roster *r, uint32_t *ret_unknown) {
    uint32_t changing = 0;
    *ret_unknown = 0;
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(r->params.groups); group++) {
        if (groups_route(r->params.groups, group)->count == 0) {
            (*ret_unknown)++;
        } else if (changes_voters(r, group) || groups_has_outdated_marks(r->params.groups, group)) {
            changing++;
        }
    }
    return changing;
}

void replica_count_add_facts(const struct roster *r, struct facts *out) {
    uint32_t unknown;
    if (table_replicas(r).epoch <= r->replica_count.reached_epoch) {
        return;
    }
    uint32_t changing = count_changing(r, &unknown);
    if (changing > 0) {
        facts_add(out, &(struct fact){.kind = FACT_REPLICAS_CHANGING, .value = changing});
    }
}

void replica_count_follow(struct roster *r) {
    struct replica_setting setting = table_replicas(r);
    uint32_t unknown;
    if (setting.epoch <= r->replica_count.reached_epoch) {
        return;
    }
    if (count_changing(r, &unknown) > 0) {
        r->replica_count.seen_changing = true;
    } else if (unknown == 0) {
        if (r->replica_count.seen_changing) {
            log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"replicas", setting.count}),
                      "the change of the replica count to %" PRIu32 " is complete", setting.count);
        }
        r->replica_count.seen_changing = false;
        r->replica_count.reached_epoch = setting.epoch;
    }
}
