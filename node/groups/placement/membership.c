/* Creates and removes local replicas. Only an explicit request creates a replica, never a vote request. A removed
 * replica leaves a tombstone, so its id never votes again (I4). Reports of a removal are confirmed first
 * (inquiry.c). */
#include <inttypes.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

/* Stops the replica's activity, and fails all requests that wait for it. */
static void stop_replica(struct replica *r) {
    struct groups *g = r->groups;
    replica_leads(r, false);
    inquiry_forget(r);
    pending_fail(r, ERR_MOVED);
    while (!TAILQ_EMPTY(&r->reads)) {
        read_fail(r, TAILQ_FIRST(&r->reads), ERR_MOVED);
    }
    defer_apply_cancel(r);
    if (r->announced) {
        TAILQ_REMOVE(&g->announce, r, announce_link);
    }
    defer_reconcile_cancel(r);
    timer_stop(g->params.timers, &r->timer);
    routes_forget_leader(g->routes, r->group, g->self);
}

/* Unregisters the replica. It is freed later, because disk operations may still refer to it. */
static void unregister_replica(struct replica *r, bool led) {
    struct groups *g = r->groups;
    const struct groups_hooks *hooks = &g->params.hooks;
    char name[GROUP_NAME_SIZE];
    if (r->corrupt != 0) {
        corruption_repaired(g->params.corruption, (enum corruption_kind)(r->corrupt - 1),
                            "%s: discarded the corrupt local replica", groups_name(r->group, name));
    }
    r->dead = true;
    g->replicas[r->group] = NULL;
    g->needs_steps = UINT64_MAX;
    if (led) {
        hooks->leader(hooks->ctx, r->group, false);
    }
    hooks->removed(hooks->ctx, r->group);
}

static void destroy(struct replica *r, struct peers_call *call) {
    struct groups *g = r->groups;
    bool led = r->leading;
    if (g->tombstones[r->group] < r->id) {
        g->tombstones[r->group] = r->id;
    }
    stop_replica(r);
    persist_remove(r, call);
    state_wipe(r);
    unregister_replica(r, led);
}

/* Removes a blank replica. A learner is promoted only after catching up, so this replica was never a voter, and none of
 * its votes was counted. It leaves no tombstone, because its id came from a single node: a forged id would keep every
 * later replica of the group off this node. */
static void discard(struct replica *r, struct peers_call *call) {
    CHECK(replica_is_blank(r) && !r->leading);
    stop_replica(r);
    persist_remove(r, call);
    if (r->in) {
        state_discard_stage(r->groups, r->group);
    }
    unregister_replica(r, false);
}

static void create(struct groups *g, struct peers_call *call, uint32_t group, uint64_t id) {
    struct hard_row hard = {.replica = id, .tombstone = g->tombstones[group]};
    struct applied_row applied = {0};
    int rc = 0;
    CHECK(!g->replicas[group] && id > g->tombstones[group]);
    struct replica *r = replica_new(g, group, &hard, &applied, NULL, 0, &rc);
    if (!r) {
        if (call) {
            peers_reply(call, rc, NULL, 0);
        }
        return;
    }
    g->replicas[group] = r;
    persist_create(r, call);
}

/* Acts on the result of a removal inquiry. */
static void removal_judged(struct replica *r, const struct removal_claim *removal, enum inquiry_verdict verdict) {
    struct groups *g = r->groups;
    char name[GROUP_NAME_SIZE];
    uint32_t group = r->group, from = removal->from;
    groups_name(group, name);
    if (verdict == INQUIRY_REMOVED) {
        log_event(g->params.log, LOG_MOVED, NULL,
                  "%s has moved to other nodes: deleting local replica %" PRIu64 ", as node %" PRIu32
                  " %s and other nodes confirm",
                  name, r->id, from ? from : g->self, from ? "reports" : "found by its own check");
        destroy(r, removal->create ? NULL : removal->call);
        if (removal->create) {
            create(g, removal->call, group, removal->create);
        }
        return;
    }
    bool pristine = replica_is_blank(r) && raft_hard(r->raft).term == 0; /* It has never voted. */
    if (pristine && verdict == INQUIRY_UNKNOWN) {
        discard(r, removal->call);
        return;
    }
    if (from) {
        log_event(g->params.log, LOG_REPLICA, LOG_FIELDS({"node", from}),
                  "node %" PRIu32 " reports that local replica %" PRIu64
                  " of %s was removed, but too few other nodes confirm it; keeping the replica",
                  from, r->id, name);
    }
    if (removal->call) {
        peers_reply(removal->call, ERR_BUSY, NULL, 0);
    }
}

/* `known` is the last configuration that included the replica; NULL takes it from the log. */
static void query_removal(struct replica *r, const struct raft_config *known, uint32_t from, uint64_t create,
                          struct peers_call *call) {
    const struct removal_claim removal = {.from = from, .create = create, .call = call, .judged = removal_judged};
    inquiry_belongs(r, known, &removal);
}

/* A new replica is only an empty target for a snapshot, so any member may request one. A configuration lists a node
 * once and ids only grow, so a higher id implies that the existing replica was removed. Unless that replica is blank,
 * it is replaced only after the removal is confirmed. */
void serve_replica_create(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    if (req->group >= g->count || req->replica == 0 || req->replica > REPLICA_ID_MAX) {
        peers_reply(call, ERR_INVALID, NULL, 0);
    } else if (r && r->id == req->replica) {
        persist_create(r, call); /* A retry. The first write may not be durable yet. */
    } else if (req->replica <= g->tombstones[req->group] || (r && r->id > req->replica && !replica_is_blank(r))) {
        peers_reply(call, ERR_STALE, NULL, 0);
    } else if (r && !replica_is_blank(r)) {
        query_removal(r, NULL, call->from, req->replica, call);
    } else {
        if (r) {
            discard(r, NULL);
        }
        create(g, call, req->group, req->replica);
    }
}

/* An unknown replica needs no removal. It gets no new tombstone either, because that would make one node's report
 * permanent. */
void serve_replica_remove(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    if (req->group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return;
    }
    struct replica *r = g->replicas[req->group];
    const struct raft_config *c = r && r->id == req->replica ? raft_config_committed(r->raft) : NULL;
    if (c && c->count > 0 && c->index >= req->index && raft_config_find(c, r->id)) {
        /* The local configuration is at least as new, and includes the replica. */
        peers_reply(call, ERR_STALE, NULL, 0);
    } else if (r && r->id > req->replica) {
        persist_create(r, call); /* The newer replica's row holds the tombstone. Respond once it is durable. */
    } else if (!r) {
        persist_tombstone(g, req->group, call); /* A removal may be in progress. Respond once it is durable. */
    } else if (r->id != req->replica) {
        peers_reply(call, 0, NULL, 0);
    } else {
        query_removal(r, NULL, call->from, 0, call);
    }
}

void serve_replica_chunks(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    const struct groups_hooks *hooks = &g->params.hooks;
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    if (!r || r->id != req->replica) {
        peers_reply(call, ERR_MOVED, NULL, 0);
    } else if (r->missing != RAFT_INTACT || r->applied < req->index ||
               !hooks->complete(hooks->ctx, r->group, req->index)) {
        peers_reply(call, ERR_BUSY, NULL, 0);
    } else {
        peers_reply(call, 0, NULL, 0);
    }
}

/* A replica that applies its own removal has learned it only from its leader, so this also needs confirmation. */
void membership_applied(struct replica *r, const struct raft_config *before) {
    if (!raft_config_joint(&r->applied_config) && inquiry_proves_removal(&r->applied_config, r->id)) {
        bool was = raft_config_find(before, r->id) != NULL;
        query_removal(r, was ? before : NULL, 0, 0, NULL);
    }
}

/* ---- orphans: a replica that has long had no leader checks whether it was removed -------------------------------- */

/* Returns whether the group is making progress. The other replicas ignore a leader that a newer leader has removed, so
 * it notices only that its entries are never committed. */
static bool makes_progress(const struct replica *r) {
    struct raft_status st;
    if (!r->leading) {
        return raft_trusted(r->raft) != 0;
    }
    raft_status(r->raft, &st);
    return r->commit == st.last;
}

/* Periodically checks for replicas without a leader, and for abandoned snapshot transfers. */
void membership_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, orphans);
    uint64_t now = clock_now_ms(g->params.clock);
    for (uint32_t i = 0; i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r) {
            snapshot_receive_tick(r);
        }
        if (!r || r->querying) {
            continue;
        }
        if (makes_progress(r)) {
            r->led_ms = now;
        } else if (now > r->led_ms + GROUPS_ORPHAN_MS) {
            r->led_ms = now;
            query_removal(r, NULL, 0, 0, NULL);
        }
    }
    timer_start(g->params.timers, &g->orphans, now + GROUPS_ORPHAN_MS / 4);
}

/* Returns the replica's term and committed configuration. Even a passive replica may respond, because a committed
 * configuration stays valid. */
void serve_replica_query(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    const struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    struct buf body;
    if (req->group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return;
    }
    if (!r || replica_is_blank(r) || r->installing) {
        groups_reply_route(g, call, ERR_MOVED, req->group);
        return;
    }
    const struct replica_response response = {
        .replica = r->id, .term = raft_hard(r->raft).term, .config = *raft_config_committed(r->raft)};
    buf_init(&body, PEER_BODY_MAX);
    replica_response_encode(&response, &body);
    peers_reply(call, body.error, body.bytes, body.error ? 0 : body.size);
    buf_release(&body);
}

/* ---- replicas that are absent here, but still in other nodes' configurations ------------------------------------- */

/* Returns the highest id that this node will never accept again, for a report about replica `id`. A newer replica
 * excludes all lower ids, unless it is blank: then its id may be forged, and serve_replica_create replaces it. */
static uint64_t tombstone_for(const struct groups *g, uint32_t group, uint64_t id) {
    const struct replica *r = g->replicas[group];
    return r && r->id > id && !replica_is_blank(r) ? r->id - 1 : g->tombstones[group];
}

static void tombstone_lost_replica(struct groups *g, uint32_t group, uint64_t id) {
    struct replica *r = g->replicas[group];
    if (tombstone_for(g, group, id) >= id || (r && r->id == id)) {
        return;
    }
    if (r && r->id > id) {
        discard(r, NULL);
        r = NULL;
    }
    g->tombstones[group] = id;
    g->params.hooks.retired(g->params.hooks.ctx, group, id);
    if (r) {
        destroy(r, NULL);
    } else {
        persist_tombstone(g, group, NULL);
    }
}

/* Returns the next node to query about a lost replica, or 0: first those of the placement, then those of the route. A
 * tombstone is permanent, so it needs a second node's confirmation if one exists. If none of these nodes has a replica,
 * the group has two voters, and this node was the second. */
static uint32_t next_confirmer(struct replica_query *a) {
    const struct route *route = routes_get(a->groups->routes, a->group);
    const uint32_t *placed = NULL;
    unsigned count = groups_placed(a->groups, a->group, &placed);
    uint32_t at = a->next_to_confirm++;
    return at < count ? placed[at] : at < count + route->count ? route->nodes[at - count] : 0;
}

static void note_no_response(struct replica_query *a, uint32_t node);

/* Queries the next reachable node. Returns false if none is left. */
static bool query_another(struct replica_query *a) {
    uint32_t node;
    while ((node = next_confirmer(a)) != 0) {
        if (node == a->groups->self || node == a->first) {
            continue;
        }
        if (peers_alive(a->groups->params.peers, node)) {
            note_no_response(a, node);
            return true;
        }
        a->contested = true; /* The unreachable node might disagree. */
    }
    return false;
}

static void missed_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct replica_query *a = ctx;
    struct groups *g = a->groups;
    (void)body;
    (void)size;
    bool second = a->first != 0, sure = second && status == ERR_STALE;
    a->contested = a->contested || (second && status != ERR_MOVED);
    a->first = second || status != ERR_STALE ? a->first : a->node;
    if (!sure && a->first != 0) {
        if (query_another(a)) {
            return;
        }
        sure = !a->contested && (!g->replicas[a->group] || groups_other_members(g) < 2);
    }
    if (sure) {
        tombstone_lost_replica(g, a->group, a->target);
    }
    replica_query_free(a);
}

/* Handles a message to a replica that is not here. If its id is tombstoned, the sender must learn that, or it would
 * wait forever. Otherwise the replica is about to be created, or this node has lost all records of it. If such messages
 * continue, the sender is queried, because it knows whether the replica is a voter. */
void membership_missed(struct groups *g, uint32_t from, uint32_t group, uint64_t id) {
    uint64_t now = clock_now_ms(g->params.clock), since = now - g->missed_ms[group];
    uint64_t tombstone = tombstone_for(g, group, id);
    bool first = g->missed_ms[group] == 0 || since > GROUPS_FORGOTTEN_MS;
    if (g->all_passive || from == g->self || (!first && since < GROUPS_RETRY_MS)) {
        return;
    }
    g->missed_ms[group] = now;
    if (first && tombstone < id) {
        return;
    }
    struct replica_query *a = replica_query_new(g, group, id, OP_REPLICA_DEAD);
    if (a) {
        note_no_response(a, from);
    }
}

static void note_no_response(struct replica_query *a, uint32_t node) {
    struct groups *g = a->groups;
    uint64_t tombstone = tombstone_for(g, a->group, a->target);
    struct replica_request req = {.group = a->group, .replica = a->target, .index = tombstone};
    a->node = node;
    replica_query_send(g, node, OP_REPLICA_DEAD, &req, GROUPS_ATTEMPT_MS, missed_response, a);
}

/* Handles the request that membership_missed sends; req->index is the sender's tombstone. Returns ERR_STALE if the
 * replica is a committed voter that the sender has not tombstoned, and ERR_MOVED without a local configuration. */
void serve_replica_dead(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    const struct raft_config *c = r ? raft_config(r->raft) : NULL;
    const struct raft_replica *row = c ? raft_config_find(c, req->replica) : NULL;
    int rc = c && c->count > 0 ? 0 : ERR_MOVED;
    if (row && row->node == call->from && row->id != r->id) {
        bool votes = (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 && c == raft_config_committed(r->raft);
        if (req->index >= req->replica) {
            struct raft_event ev = {.kind = RAFT_EV_TOMBSTONED, .tombstoned = req->replica};
            (void)replica_step(r, &ev);
            r->move.dead = req->replica;
            defer_reconcile(r);
        } else if (votes) {
            rc = ERR_STALE; /* A voter was created earlier, so the sender has lost it. */
        }
    }
    peers_reply(call, rc, NULL, 0);
}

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
    return peers_contacted_within(g->params.peers, other, GROUPS_LED_LIST_MS) &&
           !peers_lost_writes(g->params.peers, other);
}

/* Returns whether the group can continue without this replica. A node that reports lost writes here may have lost
 * writes itself, for example if all nodes lost power or were restored from old copies. If each retired its replicas, no
 * data would remain. The group must therefore have a leader elsewhere, or lack one only because a voter is permanently
 * unreachable. While another voter has lost writes too, only a leader counts. With two voters, the other one can lead
 * only after this one is tombstoned, so no leader is required.
 *
 * `ahead` means that the membership has changed since this node's table. A node that its peers refuse learns neither of
 * leaders among the new members, nor that an unreachable node was removed. */
static bool is_dispensable(const struct replica *r, bool waited, bool gone, bool ahead) {
    const struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    uint32_t others = 0, away = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        if (row->id == r->id || !(row->flags & (RAFT_VOTER | RAFT_VOTER_OLD))) {
            continue;
        }
        if (peers_lost_writes(g->params.peers, row->node)) {
            return r->led_elsewhere;
        }
        others++;
        /* Tolerates sessions that break repeatedly. */
        away += !peers_contacted_within(g->params.peers, row->node, GROUPS_LED_LIST_MS);
    }
    bool pair = others == 1 || is_placed_with_one(r);
    return others == 0 || r->led_elsewhere || ahead || (away > 0 ? gone : waited && pair);
}

/* Returns whether peers have a newer member table than `epoch`. Two must report it, if there are two. */
static bool others_ahead(const struct groups *g, uint64_t epoch) {
    uint32_t others = groups_other_members(g), ahead = peers_ahead(g->params.peers, epoch, GROUPS_LED_LIST_MS);
    return ahead > 0 && ahead >= (others < 2 ? others : 2);
}

bool groups_dispensable(const struct groups *g, uint64_t epoch, bool waited, bool gone) {
    bool ahead = waited && others_ahead(g, epoch);
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (g->replicas[i] && !is_dispensable(g->replicas[i], waited, gone, ahead)) {
            return false;
        }
    }
    return true;
}

/* A blank replica gets no tombstone, as explained at discard(). If it held data that was lost, membership_missed
 * detects that from the other nodes' messages. */
static void retire(struct replica *r) {
    if (replica_is_blank(r)) {
        discard(r, NULL);
    } else {
        destroy(r, NULL);
    }
}

uint32_t groups_retire(struct groups *g, uint32_t *ret_kept) {
    uint32_t retired = 0;
    *ret_kept = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && replica_is_sole_voter(r)) {
            (*ret_kept)++;
        } else if (r) {
            retire(r);
            retired++;
        }
    }
    log_writer_flush(g);
    return retired;
}

/* Sends a removal notice to a replica that requests votes although it was removed from the configuration. */
void membership_notify_removed(struct replica *r, uint32_t node, uint64_t id) {
    struct groups *g = r->groups;
    const struct raft_config *c = raft_config_committed(r->raft);
    uint64_t now = clock_now_ms(g->params.clock);
    if (!inquiry_proves_removal(c, id) || raft_config_find(raft_config(r->raft), id) ||
        (r->removal_notice_ms && now < r->removal_notice_ms + GROUPS_RETRY_MS)) {
        return;
    }
    struct replica_request req = {.group = r->group, .replica = id, .index = c->index};
    r->removal_notice_ms = now;
    replica_query_send(g, node, OP_REPLICA_REMOVE, &req, GROUPS_ATTEMPT_MS, ignore_response, NULL);
}
