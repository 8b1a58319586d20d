/* Finds the groups for which waiting does not help, so that the status can advise a rescue (I23).
 *
 * Routes cannot show that an arc has lost its quorum for good: they may be outdated, and a removal erases some of them.
 * So each member counts its own replicas that could still elect a leader. If no member has one, every arc without a
 * leader has lost a majority of its voters, or all of them. */
#include "node/swarm/internal.h"

#define STRANDED_AFTER_MS 5000 /* the pings of new leaders have arrived by then */

static bool has_leader(const struct roster *r, uint32_t group) {
    const uint32_t leader = groups_known_leader(r->params.groups, group);
    return leader != 0 && peers_alive(r->params.peers, leader);
}

/* ---- this node's replicas ---------------------------------------------------------------------------------------- */

struct electorate {
    const struct groups *groups;
    const struct raft_config *config;
};

static bool is_on_member(void *ctx, uint64_t id) {
    const struct electorate *e = ctx;
    return groups_member_state(e->groups, raft_config_find(e->config, id)->node) != MEMBER_GONE;
}

static bool awaits_election(const struct roster *r, uint32_t group) {
    struct groups_summary replica;
    struct raft_status status;
    groups_summary(r->params.groups, group, &replica);
    if (!replica.raft) {
        return false;
    }
    raft_status(replica.raft, &status);
    if (status.leader_node != 0 && peers_alive(r->params.peers, status.leader_node)) {
        return false;
    }
    struct electorate e = {r->params.groups, raft_config(replica.raft)};
    return e.config->count > 0 && raft_config_quorum(e.config, is_on_member, &e);
}

static bool has_removed_members(const struct roster *r) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        if (members_at(r->members, i)->state == MEMBER_GONE) {
            return true;
        }
    }
    return false;
}

void lost_quorum_add_own_facts(const struct roster *r, struct facts *out) {
    struct fact fact = {.kind = FACT_ELECTABLE, .node = r->swarm.self};
    if (r->state != ROSTER_RUNNING || !has_removed_members(r)) {
        return;
    }
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(r->params.groups); group++) {
        if (awaits_election(r, group)) {
            fact.value++;
        }
    }
    facts_add(out, &fact);
}

/* ---- the whole swarm --------------------------------------------------------------------------------------------- */

/* A member that has not reported may have such a replica. */
static bool some_replica_may_elect(const struct roster *r, const struct facts *facts) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (member->state == MEMBER_GONE || member->state == MEMBER_JOINING) {
            continue;
        }
        const struct fact *electable = facts_find(facts, FACT_ELECTABLE, member->node);
        if (!electable || electable->value > 0) {
            return true;
        }
    }
    return false;
}

/* A node that started after the loss has no route, and goes by the placement. */
static bool reaches_root_majority(const struct roster *r) {
    const struct route *route = groups_route(r->params.groups, GROUPS_ROOT);
    const uint32_t *voters = route->nodes;
    unsigned count = route->count, reachable = 0;
    if (count == 0) {
        count = groups_placed(r->params.groups, GROUPS_ROOT, &voters);
    }
    for (unsigned i = 0; i < count; i++) {
        if (peers_alive(r->params.peers, voters[i])) {
            reachable++;
        }
    }
    return 2 * reachable > count;
}

void lost_quorum_add_facts(const struct roster *r, struct facts *facts) {
    if (r->state != ROSTER_RUNNING || !table_has_us(r)) {
        return;
    }
    const bool is_stranded = upkeep_leaderless_ms(r->upkeep) >= STRANDED_AFTER_MS && !some_replica_may_elect(r, facts);
    facts_remove(facts, FACT_ELECTABLE);
    if (is_stranded) {
        facts_add(facts, &(const struct fact){.kind = FACT_STRANDED});
    }
    if (!has_leader(r, GROUPS_ROOT) && !reaches_root_majority(r)) {
        facts_add(facts, &(const struct fact){.kind = FACT_NO_ROOT_QUORUM});
    }
}
