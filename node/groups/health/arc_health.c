/* Judges the health of the locally led groups: whether their followers keep up, and whether they match the
 * placement. */
#include "dht/domains.h"
#include "node/groups/health/history.h"
#include "node/groups/internal.h"
#include "node/groups/placement/voter_plan_internal.h"

const struct raft_progress *replica_progress_of(const struct raft_status *status, uint64_t id) {
    for (uint32_t i = 0; i < status->progress_count; i++) {
        if (status->progress[i].id == id) {
            return &status->progress[i];
        }
    }
    return NULL;
}

static bool is_near(const struct raft_status *status, const struct raft_progress *progress) {
    return progress && !progress->snapshot && progress->missing == RAFT_INTACT &&
           progress->match + GROUPS_SLACK >= status->commit && progress->match > 0;
}

bool replica_caught_up(const struct raft_status *status, uint64_t id) {
    const struct raft_progress *progress = replica_progress_of(status, id);
    return is_near(status, progress) && progress->active;
}

/* Returns whether a follower is up to date. One that was idle is not `active` until it acknowledges the entry that woke
 * the group, although it is missing nothing else. */
static bool keeps_up(const struct replica *r, const struct raft_status *status, const struct raft_replica *row) {
    const struct groups *g = r->groups;
    bool steady = raft_nodes_alive(g->nodes, row->node) &&
                  clock_now_ms(g->params.clock) >= raft_nodes_since_ms(g->nodes, row->node) + GROUPS_STEADY_MS;
    return replica_caught_up(status, row->id) || (steady && is_near(status, replica_progress_of(status, row->id)));
}

/* Returns whether a majority of the replicas with `flag` is outside `without`, up to date and fit. An empty set passes,
 * because only a joint configuration has old voters. */
static bool has_fit_majority(const struct replica *r, const struct raft_status *status, uint8_t flag,
                             struct member_domain without) {
    const struct groups *g = r->groups;
    const struct raft_half voters = raft_config_half(raft_config(r->raft), flag);
    uint32_t fit[RAFT_REPLICAS_MAX], count = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        const struct raft_replica *row = voters.rows[i];
        bool current = row->id == r->id || (peers_alive(g->params.peers, row->node) && keeps_up(r, status, row));
        if (current && !groups_is_unfit(g, row->node)) {
            fit[count++] = row->node;
        }
    }
    return voters.count == 0 || domains_keep_majority(g->members, without, fit, count, voters.count);
}

bool reconcile_goes_on(const struct replica *r, struct member_domain without) {
    struct raft_status status;
    raft_status(r->raft, &status);
    return has_fit_majority(r, &status, RAFT_VOTER, without) && has_fit_majority(r, &status, RAFT_VOTER_OLD, without);
}

/* A new leader knows nothing of a follower's log before its first response. */
static bool is_unqueried(const struct replica *r, const struct raft_status *status, const struct raft_replica *row) {
    const struct raft_progress *progress = replica_progress_of(status, row->id);
    return progress && progress->match == 0 && !progress->snapshot && progress->missing == RAFT_INTACT &&
           peers_alive(r->groups->params.peers, row->node);
}

static bool is_placed(const struct replica *r, const struct raft_replica *row) {
    if (row->flags & RAFT_VOTER) {
        return groups_places(r->groups, r->group, row->node);
    }
    return roles_places_learner(r->groups, r->group, row->node);
}

static bool is_excused(const struct groups *g, uint32_t node) {
    return node != g->self && !raft_nodes_alive(g->nodes, node) && groups_member_role(g, node) == MEMBER_PART_TIME;
}

/* Whether the replica is outside the placement, and stays for a member that is or was out (I27). */
static bool is_retained(const struct replica *r, const struct raft_replica *row) {
    if (groups_places(r->groups, r->group, row->node) || roles_places_learner(r->groups, r->group, row->node)) {
        return false;
    }
    if (row->flags & RAFT_VOTER) {
        return plan_keeps_votes(r);
    }
    if (!roles_is_lasting_learner(r->groups, row)) {
        return false;
    }
    return groups_member_state(r->groups, row->node) == MEMBER_OUT || plan_keeps_replica(r, raft_config(r->raft), row);
}

/* A learner that has left before it joined the group is not expected. */
static unsigned count_expected(const struct replica *r) {
    const struct raft_config *config = raft_config(r->raft);
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(r->groups, r->group, &nodes);
    for (uint32_t i = 0; i < config->count; i++) {
        count += is_retained(r, &config->replicas[i]);
    }
    for (unsigned i = groups_placed_learners(r->groups, r->group, &nodes); i-- > 0;) {
        if (!is_excused(r->groups, nodes[i]) || raft_config_find_node(config, nodes[i])) {
            count++;
        }
    }
    return count;
}

/* The absence of a part-time node leaves an arc healthy, and so does any state of a retained replica.
 * The status counts the reachable copies separately. */
static bool is_healthy(const struct replica *r, bool taking_over) {
    struct raft_status status;
    const struct raft_config *config = raft_config(r->raft);
    const unsigned placed = count_expected(r);
    raft_status(r->raft, &status);
    if (status.role != RAFT_LEADER || r->missing != RAFT_INTACT || (!status.own_term_committed && !taking_over)) {
        return false;
    }
    if (config->index > status.commit || config->count != placed || raft_config_joint(config)) {
        return false;
    }

    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        bool current = row->id == r->id || keeps_up(r, &status, row) || (taking_over && is_unqueried(r, &status, row));
        if (is_retained(r, row)) {
            continue;
        }
        if (!is_placed(r, row)) {
            return false;
        }
        if (is_excused(r->groups, row->node)) {
            continue;
        }
        const bool is_unfit = groups_is_unfit(r->groups, row->node) && !history_excuses(r->groups, row->node);
        if (is_unfit || missing_chunks_at(r->groups, row->node, r->group)) {
            return false;
        }
        if (!current) {
            return false;
        }
    }
    return true;
}

bool reconcile_healthy(const struct replica *r) {
    return is_healthy(r, false);
}

bool reconcile_taking_over(const struct replica *r) {
    return r->handed_over && clock_now_ms(r->groups->params.clock) < r->groups->balance.takeover_until_ms &&
           is_healthy(r, true);
}

/* ---- all locally led arcs ---------------------------------------------------------------------------------------- */

/* Returns whether none of the conditions holds that make an arc unhealthy without a Raft step: missing chunks, or a
 * fault of a disk or a link on any node. */
static bool is_calm(const struct groups *g) {
    if (missing_chunks_any(g)) {
        return false;
    }
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        if (groups_is_unfit(g, members_at(g->members, i)->node)) {
            return false;
        }
    }
    return true;
}

/* Returns whether all locally led arcs were healthy at the last check, and nothing has changed since. */
bool arcs_still_healthy(const struct groups *g) {
    return g->health.calm && g->health.steps == g->step.count && is_calm(g);
}

void groups_health(struct groups *g, uint32_t *ret_led, uint32_t *ret_healthy, uint32_t *ret_under) {
    uint32_t led = groups_leading(g);
    uint32_t healthy = led;
    if (!arcs_still_healthy(g)) {
        uint32_t taking_over = 0;
        healthy = 0;
        for (uint32_t i = 1; g->running && i < g->count; i++) {
            const struct replica *r = g->replicas[i];
            if (!replica_is_leader(r)) {
                continue;
            }
            if (reconcile_healthy(r)) {
                healthy++;
            } else if (reconcile_taking_over(r)) {
                taking_over++;
            }
        }
        g->health.calm = healthy == led && is_calm(g);
        g->health.steps = g->step.count;
        healthy += taking_over;
    }
    *ret_led = led;
    *ret_healthy = healthy;
    *ret_under = led - healthy;
}
