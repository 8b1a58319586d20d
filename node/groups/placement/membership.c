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
        TAILQ_REMOVE(&g->outgoing.announce, r, announce_link);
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
    replica_set_role(r, REPLICA_REMOVED);
    g->replicas[r->group] = NULL;
    g->liveness.needs_steps = UINT64_MAX;
    if (led) {
        hooks->leader(hooks->ctx, r->group, false);
    }
    hooks->removed(hooks->ctx, r->group);
}

void membership_destroy(struct replica *r, struct peers_call *call) {
    struct groups *g = r->groups;
    bool led = replica_is_leader(r);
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
void membership_discard(struct replica *r, struct peers_call *call) {
    CHECK(replica_is_blank(r) && !replica_is_leader(r));
    stop_replica(r);
    persist_remove(r, call);
    if (r->in) {
        state_discard_stage(r->groups, r->group);
    }
    unregister_replica(r, false);
}

static void create_replica(struct groups *g, struct peers_call *call, uint32_t group, uint64_t id) {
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
    uint32_t group = r->group;
    uint32_t from = removal->from;
    groups_name(group, name);
    if (verdict == INQUIRY_REMOVED) {
        log_event(g->params.log, LOG_MOVED, NULL,
                  "%s has moved to other nodes: deleting local replica %" PRIu64 ", as node %" PRIu32
                  " %s and other nodes confirm",
                  name, r->id, from ? from : g->self, from ? "reports" : "found by its own check");
        if (removal->create) {
            membership_destroy(r, NULL);
            create_replica(g, removal->call, group, removal->create);
        } else {
            membership_destroy(r, removal->call);
        }
        return;
    }

    bool pristine = replica_is_blank(r) && raft_hard(r->raft).term == 0; /* It has never voted. */
    if (pristine && verdict == INQUIRY_UNKNOWN) {
        membership_discard(r, removal->call);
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
    if (req->group >= g->count || req->replica == 0 || req->replica > REPLICA_ID_MAX) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return;
    }
    struct replica *r = g->replicas[req->group];
    if (r && r->id == req->replica) {
        persist_create(r, call); /* A retry. The first write may not be durable yet. */
        return;
    }

    const bool initialized = r && !replica_is_blank(r);
    if (req->replica <= g->tombstones[req->group] || (initialized && r->id > req->replica)) {
        peers_reply(call, ERR_STALE, NULL, 0);
        return;
    }
    if (initialized) {
        query_removal(r, NULL, call->from, req->replica, call);
        return;
    }
    const struct groups_hooks *hooks = &g->params.hooks;
    if (hooks->accepts_replica && !hooks->accepts_replica(hooks->ctx, call->from)) {
        peers_reply(call, ERR_BUSY, NULL, 0);
        return;
    }
    if (r) {
        membership_discard(r, NULL);
    }
    create_replica(g, call, req->group, req->replica);
}

/* An unknown replica needs no removal. It gets no new tombstone either, because that would make one node's report
 * permanent. */
void serve_replica_remove(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    if (req->group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return;
    }
    struct replica *r = g->replicas[req->group];
    if (!r) {
        persist_tombstone(g, req->group, call); /* A removal may be in progress. Respond once it is durable. */
        return;
    }
    if (r->id > req->replica) {
        persist_create(r, call); /* The newer replica's row holds the tombstone. Respond once it is durable. */
        return;
    }
    if (r->id < req->replica) {
        peers_reply(call, 0, NULL, 0);
        return;
    }

    const struct raft_config *config = raft_config_committed(r->raft);
    if (config->count > 0 && config->index >= req->index && raft_config_find(config, r->id)) {
        /* The local configuration is at least as new, and includes the replica. */
        peers_reply(call, ERR_STALE, NULL, 0);
        return;
    }
    query_removal(r, NULL, call->from, 0, call);
}

void serve_replica_chunks(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    const struct groups_hooks *hooks = &g->params.hooks;
    struct replica *r = groups_replica(g, req->group);
    if (!r || r->id != req->replica) {
        peers_reply(call, ERR_MOVED, NULL, 0);
        return;
    }
    if (r->missing != RAFT_INTACT || r->applied < req->index) {
        peers_reply(call, ERR_BUSY, NULL, 0); /* The state does not show all references yet. */
        return;
    }
    const bool is_complete = hooks->complete(hooks->ctx, r->group, req->index);
    peers_reply(call, is_complete ? 0 : ERR_BUSY, NULL, 0);
}

/* A replica that applies its own removal has learned it only from its leader, so this also needs confirmation. */
void membership_applied(struct replica *r, const struct raft_config *before) {
    if (!raft_config_joint(&r->applied_config) && inquiry_proves_removal(&r->applied_config, r->id)) {
        bool was_listed = raft_config_find(before, r->id) != NULL;
        query_removal(r, was_listed ? before : NULL, 0, 0, NULL);
    }
}

/* ---- orphans: a replica that has long had no leader checks whether it was removed -------------------------------- */

/* Returns whether the group is making progress. The other replicas ignore a leader that a newer leader has removed, so
 * it notices only that its entries are never committed. */
static bool makes_progress(const struct replica *r) {
    struct raft_status status;
    if (!replica_is_leader(r)) {
        return raft_trusted(r->raft) != 0;
    }
    raft_status(r->raft, &status);
    return r->commit == status.last;
}

/* Periodically checks for replicas without a leader, and for abandoned snapshot transfers. */
void membership_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, membership.timer);
    uint64_t now = clock_now_ms(g->params.clock);
    for (uint32_t i = 0; i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (!r) {
            continue;
        }
        snapshot_receive_tick(r);
        if (r->querying) {
            continue;
        }
        if (makes_progress(r)) {
            r->led_ms = now;
        } else if (now > r->led_ms + GROUPS_ORPHAN_MS) {
            r->led_ms = now;
            query_removal(r, NULL, 0, 0, NULL);
        }
    }
    timer_start(g->params.timers, &g->membership.timer, now + GROUPS_ORPHAN_MS / 4);
}

/* Returns the replica's term and committed configuration. Even a passive replica may respond, because a committed
 * configuration stays valid. */
void serve_replica_query(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    const struct replica *r = groups_replica(g, req->group);
    struct buf body;
    if (req->group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return;
    }
    if (!r || replica_is_blank(r) || r->install != INSTALL_NONE) {
        groups_reply_route(g, call, ERR_MOVED, req->group);
        return;
    }
    const struct replica_response response = {
        .replica = r->id, .term = raft_hard(r->raft).term, .config = *raft_config_committed(r->raft)};
    buf_init(&body, PEER_BODY_MAX);
    replica_response_encode(&response, &body);
    groups_reply_body(call, &body);
    buf_release(&body);
}

/* Sends a removal notice to a replica that requests votes although it was removed from the configuration. */
void membership_notify_removed(struct replica *r, uint32_t node, uint64_t id) {
    struct groups *g = r->groups;
    const struct raft_config *config = raft_config_committed(r->raft);
    uint64_t now = clock_now_ms(g->params.clock);
    if (!inquiry_proves_removal(config, id) || raft_config_find(raft_config(r->raft), id)) {
        return;
    }
    if (r->removal_notice_ms && (uint32_t)now - r->removal_notice_ms < GROUPS_RETRY_MS) {
        return;
    }
    struct replica_request req = {.group = r->group, .replica = id, .index = config->index};
    r->removal_notice_ms = (uint32_t)now;
    replica_query_send(g, node, OP_REPLICA_REMOVE, &req, GROUPS_ATTEMPT_MS, peers_ignore_reply, NULL);
}
