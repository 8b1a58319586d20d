/* Tombstones the replicas of which this node has lost all records or some writes, so that their ids never vote again
 * (I4, I9). */
#include "crypto/minmax.h"
#include "node/groups/internal.h"

/* ---- replicas that are absent here, but still in other nodes' configurations ------------------------------------- */

/* Returns the highest id that this node will never accept again, for a report about replica `id`. A newer replica
 * excludes all lower ids, unless it is blank: then its id may be forged, and serve_replica_create replaces it. */
static uint64_t tombstone_for(const struct groups *g, uint32_t group, uint64_t id) {
    const struct replica *r = g->replicas[group];
    if (r && r->id > id && !replica_is_blank(r)) {
        return r->id - 1;
    }
    return g->tombstones[group];
}

static void tombstone_lost_replica(struct groups *g, uint32_t group, uint64_t id) {
    struct replica *r = g->replicas[group];
    if (tombstone_for(g, group, id) >= id || (r && r->id == id)) {
        return;
    }
    if (r && r->id > id) {
        membership_discard(r, NULL);
        r = NULL;
    }
    g->tombstones[group] = id;
    g->params.hooks.retired(g->params.hooks.ctx, group, id);
    if (r) {
        membership_destroy(r, NULL);
    } else {
        persist_tombstone(g, group, NULL);
    }
}

/* Returns the next node to query about a lost replica, or 0: first those of the placement, then those of the route. A
 * tombstone is permanent, so it needs a second node's confirmation if one exists. If none of these nodes has a replica,
 * the group has two voters, and this node was the second. */
static uint32_t next_confirmer(struct replica_query *query) {
    const struct route *route = routes_get(query->groups->routes, query->group);
    const uint32_t *placed = NULL;
    unsigned count = groups_placed(query->groups, query->group, &placed);
    uint32_t at = query->next_to_confirm++;
    if (at < count) {
        return placed[at];
    }
    if (at >= count + route->count) {
        return 0;
    }
    return route->nodes[at - count];
}

static void report_absent_replica(struct replica_query *query, uint32_t node);

/* Queries the next reachable node. Returns false if none is left. */
static bool query_another(struct replica_query *query) {
    uint32_t node;
    while ((node = next_confirmer(query)) != 0) {
        if (node == query->groups->self || node == query->first) {
            continue;
        }
        if (peers_alive(query->groups->params.peers, node)) {
            report_absent_replica(query, node);
            return true;
        }
        query->contested = true; /* The unreachable node might disagree. */
    }
    return false;
}

/* ERR_STALE means that the responder knows the replica as a voter. The first such node needs confirmation. */
static void absence_report_done(void *ctx, int status, const uint8_t *body, size_t size) {
    struct replica_query *query = ctx;
    struct groups *g = query->groups;
    (void)body;
    (void)size;
    bool is_confirmed = false;
    if (query->first != 0) {
        is_confirmed = status == ERR_STALE;
        if (status != ERR_MOVED) {
            query->contested = true;
        }
    } else if (status == ERR_STALE) {
        query->first = query->node;
    }

    if (!is_confirmed && query->first != 0) {
        if (query_another(query)) {
            return;
        }
        /* No node is left to query. The first report suffices if no other node could disagree, but it destroys an
         * existing replica only in a swarm that has no second member to confirm it. */
        is_confirmed = !query->contested && (!g->replicas[query->group] || groups_other_members(g) < 2);
    }
    if (is_confirmed) {
        tombstone_lost_replica(g, query->group, query->target);
    }
    replica_query_free(query);
}

/* Handles a message to a replica that is not here. If its id is tombstoned, the sender must learn that, or it would
 * wait forever. Otherwise the replica is about to be created, or this node has lost all records of it. If such messages
 * continue, the sender is queried, because it knows whether the replica is a voter. */
void membership_missed(struct groups *g, uint32_t from, uint32_t group, uint64_t id) {
    uint64_t now = clock_now_ms(g->params.clock);
    uint64_t since = now - g->membership.missed_ms[group];
    uint64_t tombstone = tombstone_for(g, group, id);
    bool first = g->membership.missed_ms[group] == 0 || since > GROUPS_FORGOTTEN_MS;
    if (g->passive.all || from == g->self || (!first && since < GROUPS_RETRY_MS)) {
        return;
    }
    g->membership.missed_ms[group] = now;
    if (first && tombstone < id) {
        return;
    }
    struct replica_query *query = replica_query_new(g, group, id, OP_REPLICA_DEAD);
    if (query) {
        report_absent_replica(query, from);
    }
}

static void report_absent_replica(struct replica_query *query, uint32_t node) {
    struct groups *g = query->groups;
    uint64_t tombstone = tombstone_for(g, query->group, query->target);
    struct replica_request req = {.group = query->group, .replica = query->target, .index = tombstone};
    query->node = node;
    replica_query_send(g, node, OP_REPLICA_DEAD, &req, GROUPS_ATTEMPT_MS, absence_report_done, query);
}

/* Handles the request that membership_missed sends; req->index is the sender's tombstone. Returns ERR_STALE if the
 * replica is a committed voter that the sender has not tombstoned, and ERR_MOVED without a local configuration. */
void serve_replica_dead(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = groups_replica(g, req->group);
    if (!r || raft_config(r->raft)->count == 0) {
        peers_reply(call, ERR_MOVED, NULL, 0);
        return;
    }
    const struct raft_config *config = raft_config(r->raft);
    const struct raft_replica *row = raft_config_find(config, req->replica);
    if (!row || row->node != call->from || row->id == r->id) {
        peers_reply(call, 0, NULL, 0);
        return;
    }

    if (roles_is_lasting_learner(g, row)) {
        /* The leader tries to create it again, or replaces it. Its tombstone must not displace that of a voter. */
        if (row->is_kept) {
            r->move.refused = row->id;
        }
        defer_reconcile(r);
        peers_reply(call, 0, NULL, 0);
        return;
    }

    bool votes = (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 && config == raft_config_committed(r->raft);
    int rc = 0;
    if (req->index >= req->replica) {
        struct raft_event ev = {.kind = RAFT_EV_TOMBSTONED, .tombstoned = req->replica};
        (void)replica_step(r, &ev);
        r->move.dead = req->replica;
        defer_reconcile(r);
    } else if (votes) {
        rc = ERR_STALE; /* A voter was created earlier, so the sender has lost it. */
    }
    peers_reply(call, rc, NULL, 0);
}

/* ---- retiring all replicas after lost writes --------------------------------------------------------------------- */

/* Tolerates sessions that break repeatedly, but is shorter than the time for which an old copy must be dispensable. */
#define RECENT_CONTACT_MS 2500

/* Returns whether the placement assigns the group to this node and one other, which is reachable and has lost no
 * writes. The configuration in an old copy may date from the middle of a move, and list more voters than the group has
 * now. */
static bool is_placed_with_one(const struct replica *r) {
    const struct groups *g = r->groups;
    const uint32_t *nodes = NULL;
    if (groups_placed(g, r->group, &nodes) != 2 || !groups_places(g, r->group, g->self)) {
        return false;
    }
    uint32_t other = nodes[0] == g->self ? nodes[1] : nodes[0];
    return peers_contacted_within(g->params.peers, other, RECENT_CONTACT_MS) &&
           !peers_lost_writes(g->params.peers, other);
}

static bool has_lasting_learner(const struct replica *r) {
    const struct raft_config *config = raft_config(r->raft);
    const uint32_t *nodes = NULL;
    for (uint32_t i = 0; i < config->count; i++) {
        if (roles_is_lasting_learner(r->groups, &config->replicas[i])) {
            return true;
        }
    }
    return groups_placed_learners(r->groups, r->group, &nodes) > 0;
}

/* The lost writes of a sole voter may include a configuration with more voters. It is retired if another node leads the
 * group and the member table explains that, since one report must not delete the only replica (I10). It is kept if no
 * other node can have the lost writes. In all other cases an operator must choose between two histories. */
static bool sole_voter_is_decided(const struct replica *r, bool waited, bool ahead) {
    const struct groups *g = r->groups;
    const uint32_t *nodes = NULL;
    const bool is_placed_alone = groups_placed(g, r->group, &nodes) == 1 && nodes[0] == g->self;
    const bool may_have_grown = placement_replicas(g->placement) > 1 && (ahead || !is_placed_alone);
    if (replica_is_led_elsewhere(r)) {
        return may_have_grown;
    }
    if (groups_other_members(g) == 0) {
        return true;
    }
    return waited && !may_have_grown && !has_lasting_learner(r);
}

/* Returns whether the group can continue without this replica. A node that reports lost writes here may have lost
 * writes itself, for example if all nodes lost power or were restored from old copies. If each retired its replicas, no
 * data would remain. The group must therefore have a leader elsewhere. The same holds while another voter is
 * unreachable: the two may have committed writes that no other node has (I23). With two voters, the other one can lead
 * only after this one is tombstoned, so no leader is required.
 *
 * `ahead` means that the membership has changed since this node's table. A node that its peers refuse learns neither of
 * leaders among the new members, nor that an unreachable node was removed. After the grace period (`gone`), one peer's
 * report of such a change suffices (`may_be_replaced`). So does a placement with two voters: the table of the copy may
 * be current, while its configuration still lists a node that has left. */
static bool is_dispensable(const struct replica *r, bool waited, bool gone, bool may_be_replaced, bool ahead) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    uint32_t others = 0, unreachable = 0;
    if (replica_is_sole_voter(r)) {
        return sole_voter_is_decided(r, waited, ahead);
    }

    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (row->id == r->id || !(row->flags & (RAFT_VOTER | RAFT_VOTER_OLD))) {
            continue;
        }
        if (peers_lost_writes(g->params.peers, row->node)) {
            return replica_is_led_elsewhere(r);
        }
        others++;
        if (!peers_contacted_within(g->params.peers, row->node, RECENT_CONTACT_MS)) {
            unreachable++;
        }
    }
    if (others == 0 || replica_is_led_elsewhere(r) || ahead) {
        return true;
    }
    if (unreachable > 0) {
        return may_be_replaced || (gone && is_placed_with_one(r));
    }
    bool pair = others == 1 || is_placed_with_one(r);
    return waited && pair;
}

/* Returns whether peers have a newer member table than `epoch`. Two must report it, if there are two. */
static bool others_ahead(const struct groups *g, uint64_t epoch) {
    uint32_t others = groups_other_members(g);
    uint32_t ahead = peers_ahead(g->params.peers, epoch, GROUPS_LED_LIST_MS);
    return ahead > 0 && ahead >= MIN(others, 2);
}

bool groups_dispensable(const struct groups *g, uint64_t epoch, bool waited, bool gone) {
    bool ahead = waited && others_ahead(g, epoch);
    const bool may_be_replaced = gone && peers_ahead(g->params.peers, epoch, GROUPS_LED_LIST_MS) > 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (g->replicas[i] && !is_dispensable(g->replicas[i], waited, gone, may_be_replaced, ahead)) {
            return false;
        }
    }
    return true;
}

/* An unreachable voter counts only if it has been in contact with this incarnation. */
static bool may_share_history(void *ctx, uint64_t id) {
    const struct replica *r = ctx;
    struct peers *peers = r->groups->params.peers;
    const uint32_t node = raft_config_find(raft_config(r->raft), id)->node;
    if (id == r->id || peers_lost_writes(peers, node)) {
        return true;
    }
    return peers_confirmed(peers, node) && !peers_contacted_within(peers, node, RECENT_CONTACT_MS);
}

/* A sole voter continues without its lost writes. Several old copies may have formed a quorum, and its history ends
 * when they retire. */
bool groups_may_lose_changes(const struct groups *g, uint32_t group) {
    struct replica *r = groups_replica(g, group);
    return r && raft_config(r->raft)->count > 0 && raft_config_quorum(raft_config(r->raft), may_share_history, r);
}

/* A blank replica gets no tombstone, as explained at membership_discard(). If it held data that was lost,
 * membership_missed detects that from the other nodes' messages. */
static void retire(struct replica *r) {
    if (replica_is_blank(r)) {
        membership_discard(r, NULL);
    } else {
        membership_destroy(r, NULL);
    }
}

uint32_t groups_retire(struct groups *g, uint32_t *ret_kept) {
    uint32_t retired = 0;
    *ret_kept = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && replica_is_sole_voter(r) && !replica_is_led_elsewhere(r)) {
            (*ret_kept)++;
        } else if (r) {
            retire(r);
            retired++;
        }
    }
    log_writer_flush(g);
    return retired;
}

/* Routes are not stored, so the placement stands in for one that is unknown since a restart. */
static bool votes_by_route(const struct groups *g, uint32_t group) {
    const struct route *route = groups_route(g, group);
    return route->count > 0 ? route_has_node(route, g->self) : groups_places(g, group, g->self);
}

uint32_t groups_count_retired(const struct groups *g) {
    uint32_t count = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (!g->replicas[i] && g->tombstones[i] != 0 && votes_by_route(g, i)) {
            count++;
        }
    }
    return count;
}
