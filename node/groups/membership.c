/* Replicas come to this node and leave it. A replica is created only by an explicit message, never by a vote request;
 * a removed one leaves a tombstone, so that its id never votes again (I4). */
#include <inttypes.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

/* It says nothing any more, and nobody waits for it. */
static void take_leave(struct replica *r) {
    struct groups *g = r->groups;
    replica_leads(r, false);
    inquiry_forget(r);
    pending_fail(r, ERR_MOVED);
    while (!TAILQ_EMPTY(&r->reads)) {
        read_fail(r, TAILQ_FIRST(&r->reads), ERR_MOVED);
    }
    agenda_apply_drop(r);
    if (r->announced) {
        TAILQ_REMOVE(&g->announce, r, announce_link);
    }
    agenda_reconcile_drop(r);
    timer_stop(g->params.timers, &r->timer);
    routes_forget_leader(g->routes, r->group, g->self);
}

/* Frees nothing yet: operations at the disk may still refer to it. */
static void bow_out(struct replica *r, bool led) {
    struct groups *g = r->groups;
    const struct groups_hooks *hooks = &g->params.hooks;
    char name[GROUP_NAME_SIZE];
    if (r->damaged != 0) {
        damage_mended(g->params.damage, (enum damage_kind)(r->damaged - 1), "%s: discarded the corrupt local replica",
                      groups_name(r->group, name));
    }
    r->dead = true;
    g->replicas[r->group] = NULL;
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
    take_leave(r);
    persist_remove(r, call);
    state_wipe(r);
    bow_out(r, led);
}

/* A learner becomes a voter only once it has caught up, so this one never was one, and if it gave votes they were
 * counted by nobody. Without a tombstone, because its id was only one node's word: a forged one would keep every later
 * replica of the group off this node. */
static void discard(struct replica *r, struct peers_call *call) {
    CHECK(replica_is_blank(r) && !r->leading);
    take_leave(r);
    persist_remove(r, call);
    bow_out(r, false);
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

/* What others say of whether the replica was removed. */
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
    bool pristine = replica_is_blank(r) && raft_hard(r->raft).term == 0; /* it has no vote to forget */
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

/* known: the last configuration in which it was, NULL: as its log knows. */
static void ask_if_removed(struct replica *r, const struct raft_config *known, uint32_t from, uint64_t create,
                           struct peers_call *call) {
    const struct removal_claim removal = {.from = from, .create = create, .call = call, .judged = removal_judged};
    inquiry_belongs(r, known, &removal);
}

/* A replica that is created is nothing but a place for a snapshot, so whoever asks for it gets it. But it takes the
 * place of another only when that one is known to be no member any more: a configuration holds a node once, and ids
 * only grow. */
void serve_replica_create(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    if (req->group >= g->count || req->replica == 0 || req->replica > REPLICA_ID_MAX) {
        peers_reply(call, ERR_INVALID, NULL, 0);
    } else if (r && r->id == req->replica) {
        persist_create(r, call); /* asked again: the first time may not be durable yet */
    } else if (req->replica <= g->tombstones[req->group] || (r && r->id > req->replica && !replica_is_blank(r))) {
        peers_reply(call, ERR_STALE, NULL, 0);
    } else if (r && !replica_is_blank(r)) {
        ask_if_removed(r, NULL, call->from, req->replica, call);
    } else {
        if (r) {
            discard(r, NULL);
        }
        create(g, call, req->group, req->replica);
    }
}

/* What is not here needs no removal, nor a tombstone: that would be one node's word for good. */
void serve_replica_remove(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    if (req->group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return;
    }
    struct replica *r = g->replicas[req->group];
    const struct raft_config *c = r && r->id == req->replica ? raft_config_committed(r->raft) : NULL;
    if (c && c->count > 0 && c->index >= req->index && raft_config_find(c, r->id)) {
        peers_reply(call, ERR_STALE, NULL, 0); /* what is known here is newer, and this replica is in it */
    } else if (r && r->id > req->replica) {
        persist_create(r, call); /* the tombstone came with this replica: the answer waits until both are durable */
    } else if (!r) {
        persist_tombstone(g, req->group, call); /* it may just be going: the answer waits until that is durable */
    } else if (r->id != req->replica) {
        peers_reply(call, 0, NULL, 0);
    } else {
        ask_if_removed(r, NULL, call->from, 0, call);
    }
}

void serve_replica_chunks(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    const struct groups_hooks *hooks = &g->params.hooks;
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    if (!r || r->id != req->replica) {
        peers_reply(call, ERR_MOVED, NULL, 0);
    } else if (r->lack != RAFT_WHOLE || r->applied < req->index || !hooks->complete(hooks->ctx, r->group, req->index)) {
        peers_reply(call, ERR_BUSY, NULL, 0);
    } else {
        peers_reply(call, 0, NULL, 0);
    }
}

/* A replica that applied its own removal has heard of it from whoever leads it: from one node, again. */
void membership_applied(struct replica *r, const struct raft_config *before) {
    if (!raft_config_joint(&r->applied_config) && inquiry_proves_removal(&r->applied_config, r->id)) {
        bool was = raft_config_find(before, r->id) != NULL;
        ask_if_removed(r, was ? before : NULL, 0, 0, NULL);
    }
}

/* ---- orphans: whoever hears of no leader for long asks whether it still belongs ---------------------------------- */

/* A leader that was removed by a newer one is a stranger to the others, who answer it nothing: it notices only that
 * what it appends is never committed. */
static bool gets_on(const struct replica *r) {
    struct raft_status st;
    if (!r->leading) {
        return raft_trusted(r->raft) != 0;
    }
    raft_status(r->raft, &st);
    return r->commit == st.last;
}

/* Now and then: who has no leader, and whose snapshot broke off? */
void membership_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, orphans);
    uint64_t now = clock_now_ms(g->params.clock);
    for (uint32_t i = 0; i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r) {
            snapshot_receive_tick(r);
        }
        if (!r || r->asking) {
            continue;
        }
        if (gets_on(r)) {
            r->led_ms = now;
        } else if (now > r->led_ms + GROUPS_ORPHAN_MS) {
            r->led_ms = now;
            ask_if_removed(r, NULL, 0, 0, NULL);
        }
    }
    timer_start(g->params.timers, &g->orphans, now + GROUPS_ORPHAN_MS / 4);
}

/* What is committed stays true, whoever says it. */
void serve_replica_ask(struct groups *g, struct peers_call *call, const struct replica_request *req) {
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
    const struct replica_answer answer = {
        .replica = r->id, .term = raft_hard(r->raft).term, .config = *raft_config_committed(r->raft)};
    buf_init(&body, PEER_BODY_MAX);
    replica_answer_encode(&answer, &body);
    peers_reply(call, body.error, body.bytes, body.error ? 0 : body.size);
    buf_release(&body);
}

/* ---- replicas that are dead here, and others do not know it ------------------------------------------------------ */

static void bury_forgotten(struct groups *g, uint32_t group, uint64_t id) {
    struct replica *r = g->replicas[group];
    if (g->tombstones[group] >= id || (r && r->id >= id)) {
        return;
    }
    g->tombstones[group] = id;
    g->params.hooks.retired(g->params.hooks.ctx, group, id);
    if (r) {
        destroy(r, NULL);
    } else {
        persist_tombstone(g, group, NULL);
    }
}

/* A tombstone is for good, so one node's word is not enough for it, where there is a second one: those are asked, one
 * after the other, who should serve the group, or are said to. When all of them say that they have nothing of it, the
 * group has two voters, and this node was the other. */
static uint32_t next_witness(struct ask *a) {
    const struct route *route = routes_get(a->groups->routes, a->group);
    const uint32_t *placed = NULL;
    unsigned count = groups_placed(a->groups, a->group, &placed);
    uint32_t at = a->witness++;
    return at < count ? placed[at] : at < count + route->count ? route->nodes[at - count] : 0;
}

static void ask_missed(struct ask *a, uint32_t node);

/* False: nobody is left to ask. */
static bool ask_another(struct ask *a) {
    uint32_t node;
    while ((node = next_witness(a)) != 0) {
        if (node == a->groups->self || node == a->first) {
            continue;
        }
        if (peers_alive(a->groups->params.peers, node)) {
            ask_missed(a, node);
            return true;
        }
        a->contested = true; /* it may know otherwise */
    }
    return false;
}

static void missed_answer(void *ctx, int status, const uint8_t *body, size_t size) {
    struct ask *a = ctx;
    struct groups *g = a->groups;
    (void)body;
    (void)size;
    bool second = a->first != 0, sure = second && status == ERR_STALE;
    a->contested = a->contested || (second && status != ERR_MOVED);
    a->first = second || status != ERR_STALE ? a->first : a->node;
    if (!sure && a->first != 0) {
        if (ask_another(a)) {
            return;
        }
        sure = !a->contested && (!g->replicas[a->group] || groups_other_members(g) < 2);
    }
    if (sure) {
        bury_forgotten(g, a->group, a->target);
    }
    ask_free(a);
}

/* Somebody's configuration holds a replica that is not here. When it is buried here, the others must hear it, or they
 * wait for it for ever. When it is not even that, it is about to be created, or all that this node knew of it is lost;
 * the one who wrote knows whether it votes. */
void membership_missed(struct groups *g, uint32_t from, uint32_t group, uint64_t id) {
    const struct replica *r = g->replicas[group];
    uint64_t now = clock_now_ms(g->params.clock), since = now - g->missed_ms[group];
    uint64_t tombstone = r && r->id > id ? r->id - 1 : g->tombstones[group];
    bool first = g->missed_ms[group] == 0 || since > GROUPS_FORGOTTEN_MS;
    if (g->silenced || from == g->self || (!first && since < GROUPS_RETRY_MS)) {
        return;
    }
    g->missed_ms[group] = now;
    if (first && tombstone < id) {
        return;
    }
    struct ask *a = ask_new(g, group, id, OP_REPLICA_DEAD);
    if (a) {
        ask_missed(a, from);
    }
}

static void ask_missed(struct ask *a, uint32_t node) {
    struct groups *g = a->groups;
    const struct replica *r = g->replicas[a->group];
    uint64_t tombstone = r && r->id > a->target ? r->id - 1 : g->tombstones[a->group];
    struct replica_request req = {.group = a->group, .replica = a->target, .index = tombstone};
    a->node = node;
    ask_send(g, node, OP_REPLICA_DEAD, &req, GROUPS_ATTEMPT_MS, missed_answer, a);
}

/* The other side of it. */
void serve_replica_dead(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    const struct raft_config *c = r ? raft_config(r->raft) : NULL;
    const struct raft_replica *row = c ? raft_config_find(c, req->replica) : NULL;
    int rc = c && c->count > 0 ? 0 : ERR_MOVED;
    if (row && row->node == call->from && row->id != r->id) {
        bool votes = (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 && c == raft_config_committed(r->raft);
        if (req->index >= req->replica) {
            struct raft_event ev = {.kind = RAFT_EV_BURIED, .buried = req->replica};
            (void)replica_step(r, &ev);
            r->move.dead = req->replica;
            agenda_reconcile(r);
        } else if (votes) {
            rc = ERR_STALE; /* it was created before it voted */
        }
    }
    peers_reply(call, rc, NULL, 0);
}

/* The configuration of an old copy may date from the middle of a move, and have more voters than the group has now. */
static bool is_placed_with_one(const struct replica *r) {
    const struct groups *g = r->groups;
    const uint32_t *nodes = NULL;
    if (groups_placed(g, r->group, &nodes) != 2 || !groups_places(g, r->group, g->self)) {
        return false;
    }
    uint32_t other = nodes[0] == g->self ? nodes[1] : nodes[0];
    return peers_heard(g->params.peers, other, GROUPS_TELL_MS) && !peers_behind(g->params.peers, other);
}

/* Who says that this node has forgotten something may have forgotten something itself: when all lost power, or all have
 * old copies. Were each to retire what it has, nothing would be left. So a group must have a leader without this
 * replica, or want for one because somebody is away for good; and while another of its voters has forgotten promises,
 * too, only the leader counts. Of two that vote, the other one leads only when this one is buried.
 *
 * `ahead`: the members have changed since. A node that is refused hears neither of leaders among the new ones, nor that
 * whoever is away has left for good. */
static bool is_dispensable(const struct replica *r, bool waited, bool gone, bool ahead) {
    const struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    uint32_t others = 0, away = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        if (row->id == r->id || !(row->flags & (RAFT_VOTER | RAFT_VOTER_OLD))) {
            continue;
        }
        if (peers_behind(g->params.peers, row->node)) {
            return r->led_elsewhere;
        }
        others++;
        away += !peers_heard(g->params.peers, row->node, GROUPS_TELL_MS); /* whose sessions break again and again */
    }
    bool pair = others == 1 || is_placed_with_one(r);
    return others == 0 || r->led_elsewhere || ahead || (away > 0 ? gone : waited && pair);
}

/* One member's word is not enough, where there is a second one. */
static bool others_ahead(const struct groups *g, uint64_t epoch) {
    uint32_t others = groups_other_members(g), ahead = peers_ahead(g->params.peers, epoch, GROUPS_TELL_MS);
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

/* Of a blank one the id is only one node's word, as in discard(). Had it been more than blank, and that was lost,
 * others say so as of any replica that is missing here: membership_missed. */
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
        if (r && silence_alone(r)) {
            (*ret_kept)++;
        } else if (r) {
            retire(r);
            retired++;
        }
    }
    log_writer_flush(g);
    return retired;
}

/* A replica that asks for votes and is in no configuration of ours any more has missed its removal. */
void membership_stranger(struct replica *r, uint32_t node, uint64_t id) {
    struct groups *g = r->groups;
    const struct raft_config *c = raft_config_committed(r->raft);
    uint64_t now = clock_now_ms(g->params.clock);
    if (!inquiry_proves_removal(c, id) || raft_config_find(raft_config(r->raft), id) ||
        (r->stranger_ms && now < r->stranger_ms + GROUPS_RETRY_MS)) {
        return;
    }
    struct replica_request req = {.group = r->group, .replica = id, .index = c->index};
    r->stranger_ms = now;
    ask_send(g, node, OP_REPLICA_REMOVE, &req, GROUPS_ATTEMPT_MS, ask_told, NULL);
}
