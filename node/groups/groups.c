/* Creates and frees struct groups, dispatches peers' messages to the replicas, and reports the groups' health. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/health/coded.h"
#include "node/groups/internal.h"

static void flush_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, flush);
    if (g->routes_changed) {
        calls_reconsider(g);
    }
    log_writer_flush(g);
    apply_flush(g);
    snapshot_send_flush(g);
    outgoing_flush(g);
}

static void review_chunks(struct timer *t) {
    coded_refresh(CONTAINER(t, struct groups, missing_check_timer));
    missing_chunks_fire(t);
}

static void review_replicas(struct timer *t) {
    log_length_review(CONTAINER(t, struct groups, orphans));
    membership_fire(t);
}

int groups_new(const struct groups_params *params, struct groups **ret_groups) {
    struct groups *g = calloc(1, sizeof(*g));
    if (!g) {
        return ERR_NOMEM;
    }
    g->params = *params;
    g->flush.fire = flush_fire;
    g->reconcile.fire = reconcile_fire;
    g->orphans.fire = review_replicas;
    g->report_timer.fire = liveness_led_list_fire;
    g->suspicion_timer.fire = liveness_suspicion_fire;
    g->missing_check_timer.fire = review_chunks;
    g->defer_timer.fire = defer_apply_fire;
    g->balancing.fire = balance_fire;
    g->grace.fire = passive_grace_fire;
    g->relay_timer.fire = route_relay_fire;
    g->dates.started_ms = g->dates.round_ms = clock_now_ms(params->clock);
    g->compare.fire = compare_fire;
    g->backlog_written = replica_compact;
    STAILQ_INIT(&g->gathered);
    TAILQ_INIT(&g->apply);
    TAILQ_INIT(&g->apply_later);
    TAILQ_INIT(&g->needs_reconcile);
    TAILQ_INIT(&g->announce);
    TAILQ_INIT(&g->requests);
    TAILQ_INIT(&g->calls);
    TAILQ_INIT(&g->comparisons);
    TAILQ_INIT(&g->snapshots);
    TAILQ_INIT(&g->snapshots_waiting);
    TAILQ_INIT(&g->open_seq_order);
    if (raft_nodes_new(&g->nodes)) {
        free(g);
        return ERR_NOMEM;
    }
    journal_init(&g->journal);
    g->client = random_u64(params->random) | 1;
    g->next_seq = 1;
    *ret_groups = g;
    return 0;
}

void groups_stop(struct groups *g) {
    g->stopped = true;
    timer_stop(g->params.timers, &g->flush);
    timer_stop(g->params.timers, &g->defer_timer);
    timer_stop(g->params.timers, &g->reconcile);
    timer_stop(g->params.timers, &g->orphans);
    timer_stop(g->params.timers, &g->report_timer);
    timer_stop(g->params.timers, &g->suspicion_timer);
    timer_stop(g->params.timers, &g->missing_check_timer);
    timer_stop(g->params.timers, &g->balancing);
    timer_stop(g->params.timers, &g->grace);
    timer_stop(g->params.timers, &g->relay_timer);
    timer_stop(g->params.timers, &g->compare);
    timer_stop(g->params.timers, &g->dates.timer);
    for (uint32_t i = 0; g->replicas && i < g->count; i++) {
        if (g->replicas[i]) {
            timer_stop(g->params.timers, &g->replicas[i]->timer);
        }
    }
}

void groups_free(struct groups *g) {
    struct open_seq *s, *next;
    if (!g) {
        return;
    }
    persist_release(g);
    calls_release(g);
    while (!TAILQ_EMPTY(&g->requests)) {
        replica_query_free(TAILQ_FIRST(&g->requests));
    }
    snapshot_send_release(g);
    missing_chunks_release(g);
    free(g->marks);
    compare_release(g);
    outgoing_release(g);
    for (uint32_t i = 0; g->replicas && i < g->count; i++) {
        if (g->replicas[i]) {
            inquiry_forget(g->replicas[i]);
            replica_free(g->replicas[i]);
        }
        free(g->disks[i].backlog);
    }
    HASH_ITER(hh, g->open_seqs, s, next) {
        HASH_DEL(g->open_seqs, s);
        free(s);
    }
    journal_release(&g->journal);
    routes_free(g->routes);
    raft_nodes_free(g->nodes);
    free(g->replicas);
    free(g->tombstones);
    free(g->disks);
    free(g->missed_ms);
    free(g->route_from);
    free(g->relayed);
    free(g);
}

int groups_record_get(struct txn *t, uint64_t *ret_count) {
    return record_number_get(t, ret_count);
}

void groups_record_raise(struct groups *g, uint64_t count) {
    g->record = count > g->record && count < UINT64_MAX / 2 ? count : g->record;
}

int groups_record_put(struct txn *t, uint64_t count) {
    uint64_t now;
    int rc = record_number_get(t, &now);
    return rc || count <= now || count >= UINT64_MAX / 2 ? rc : record_number_put(t, count);
}

void groups_begin_copy(struct groups *g) {
    CHECK(!g->running);
    g->copy = true;
}

void groups_force_single_node(struct groups *g, const struct command *rescue) {
    CHECK(!g->running && rescue->kind == COMMAND_ROOT_RESCUE);
    g->alone = true;
    g->rescue = *rescue;
}

/* ---- placement --------------------------------------------------------------------------------------------------- */

void groups_set_placement(struct groups *g, const struct members *m, const struct placement *p) {
    g->members = m;
    g->placement = p;
    g->needs_steps = UINT64_MAX;
    groups_forget_gone(g);
    g->health.calm = false;
    defer_balance_soon(g);
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (g->replicas[i]) {
            defer_reconcile(g->replicas[i]);
        }
    }
    passive_review(g);
    groups_update_required_peers(g);
    route_relay_request_missing(g);
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

static void (*const group_served[PEER_OPS])(struct groups *, struct peers_call *, const struct group_request *) = {
    [OP_PROPOSE] = serve_propose, [OP_QUERY] = serve_query};

static void (*const replica_served[PEER_OPS])(struct groups *, struct peers_call *, const struct replica_request *) = {
    [OP_REPLICA_CREATE] = serve_replica_create,  [OP_REPLICA_REMOVE] = serve_replica_remove,
    [OP_REPLICA_CHUNKS] = serve_replica_chunks,  [OP_REPLICA_QUERY] = serve_replica_query,
    [OP_REPLICA_DEAD] = serve_replica_dead,      [OP_REPLICA_DIGEST] = serve_replica_digest,
    [OP_REPLICA_DIFFERS] = serve_replica_differs};

static int serve(struct groups *g, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct group_request req;
    struct replica_request replica;
    struct snapshot_piece piece;
    struct backlog_piece entries;
    int rc;
    if (group_served[op]) {
        rc = group_request_decode(body, size, &req);
        if (!rc) {
            group_served[op](g, call, &req);
        }
    } else if (replica_served[op]) {
        rc = replica_request_decode(body, size, &replica);
        if (!rc) {
            replica_served[op](g, call, &replica);
        }
    } else if (op == OP_BACKLOG) {
        rc = backlog_piece_decode(body, size, &entries);
        if (!rc) {
            serve_backlog(g, call, &entries);
        }
    } else {
        CHECK(op == OP_SNAPSHOT);
        rc = snapshot_piece_decode(body, size, &piece);
        if (!rc) {
            snapshot_receive(g, call, &piece);
        }
    }
    return rc;
}

void groups_request(struct groups *g, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    /* Create no replica for a peer that has not confirmed this incarnation, because it may know of votes or
     * acknowledgements that this node has lost. Even a passive node answers OP_REPLICA_QUERY: a committed configuration
     * stays valid. */
    bool ready = g->running && !g->stopped && (!g->all_passive || op == OP_REPLICA_QUERY) &&
                 (op != OP_REPLICA_CREATE || peers_confirmed(g->params.peers, call->from));
    int rc = ready ? serve(g, call, op, body, size) : ERR_BUSY;
    if (rc) {
        peers_reply(call, rc, NULL, 0);
    }
}

/* ---- accessors and health ---------------------------------------------------------------------------------------- */

uint32_t groups_of(const struct groups *g, uint64_t position) {
    return ring_arc(position, g->bits) + 1;
}

uint32_t groups_count(const struct groups *g) {
    return g->count;
}

uint32_t groups_self(const struct groups *g) {
    return g->self;
}

struct pace *groups_pace(struct groups *g) {
    return &g->pace;
}

void groups_info(const struct groups *g, uint32_t group, struct groups_info *out) {
    struct replica *r = group < g->count ? g->replicas[group] : NULL;
    *out = (struct groups_info){0};
    if (r) {
        struct raft_status st;
        raft_status(r->raft, &st);
        out->here = true;
        out->leading = r->leading;
        out->replica = r->id;
        out->term = st.term;
        out->applied = r->applied;
        out->saved = r->saved;
        out->recovered = r->applied >= r->recovered && r->missing == RAFT_INTACT && !state_is_changing(g, group);
        out->missing = r->missing;
        out->commit = st.commit;
        out->config = *raft_config(r->raft);
        out->committed = *raft_config_committed(r->raft);
    }
}

void groups_summary(const struct groups *g, uint32_t group, struct groups_summary *out) {
    const struct replica *r = g->running && group < g->count ? g->replicas[group] : NULL;
    *out = (struct groups_summary){0};
    if (r) {
        *out = (struct groups_summary){.raft = r->raft, .replica = r->id, .steps = r->steps, .led_term = r->led_term};
    }
}

uint64_t groups_steps(const struct groups *g) {
    return g->steps;
}

/* Returns whether none of the conditions holds that make an arc unhealthy without a Raft step: missing chunks, or a
 * disk problem on any node. */
static bool is_calm(const struct groups *g) {
    bool calm = !missing_chunks_any(g) && groups_disk_state(g) == DISK_WORKS;
    for (size_t i = 0; calm && g->members && i < members_count(g->members); i++) {
        const struct peer_ping *ping = peers_last_ping(g->params.peers, members_at(g->members, i)->node);
        calm = !ping || ping->disk == DISK_WORKS;
    }
    return calm;
}

/* Returns whether all locally led arcs were healthy at the last check, and nothing has changed since. */
static bool still_healthy(const struct groups *g) {
    return g->health.calm && g->health.steps == g->steps && is_calm(g);
}

void groups_health(struct groups *g, uint32_t *ret_led, uint32_t *ret_healthy, uint32_t *ret_under) {
    uint32_t led = groups_leading(g), healthy = led;
    if (!still_healthy(g)) {
        uint32_t taking_over = 0;
        healthy = 0;
        for (uint32_t i = 1; g->running && i < g->count; i++) {
            const struct replica *r = g->replicas[i];
            if (r && r->leading && reconcile_healthy(r)) {
                healthy++;
            } else if (r && r->leading) {
                taking_over += reconcile_taking_over(r);
            }
        }
        g->health.calm = healthy == led && is_calm(g);
        g->health.steps = g->steps;
        healthy += taking_over;
    }
    *ret_led = led;
    *ret_healthy = healthy;
    *ret_under = led - healthy;
}

uint64_t groups_compared(const struct groups *g) {
    return g->compared_groups;
}

uint64_t groups_messages(const struct groups *g) {
    return g->messages;
}

void groups_measure(struct groups *g) {
    struct metrics *m = g->params.metrics;
    struct coded_summary coded;
    uint32_t led, healthy, under;
    groups_health(g, &led, &healthy, &under);
    groups_coded_summary(g, &coded);
    m->chunks_coded = coded.chunks;
    m->chunks_coded_bytes = coded.bytes;
    m->arcs_without_spare_shard = coded.arcs_at_k + coded.arcs_below_k;
    m->arcs_led = led;
    m->arcs_healthy = healthy;
    m->arcs_under_replicated = under;
    m->raft_messages = g->messages;
    m->raft_log_bytes = g->log_bytes;
    m->backlog_bytes = g->backlog_bytes;
    m->group_calls_waiting = g->call_count;
    m->groups_compared = g->compared_groups;
}

static void replica_invariant(const struct replica *r) {
    CHECK(r->commit >= r->applied || r->installing);
    CHECK(r->applied >= r->saved && r->saved >= r->base);
    CHECK(r->stored_last >= r->base);
    CHECK(r->log_bytes == raft_log_bytes(r->raft));
    CHECK(r->installing || !r->holding);
    CHECK(r->holding || STAILQ_EMPTY(&r->held));
    CHECK(r->leading || TAILQ_EMPTY(&r->pending));
    CHECK(r->ops > 0 || (!r->applying && !r->installing));
    raft_invariant(r->raft);
}

static void counters_invariant(const struct groups *g) {
    const struct snapshot_out *s;
    uint32_t sending = 0;
    TAILQ_FOREACH(s, &g->snapshots, link) {
        sending += s->counted;
    }
    CHECK(sending == g->snapshots_sending && sending <= g->params.tuning.snapshots_max);
    CHECK((g->call_count == 0) == TAILQ_EMPTY(&g->calls));
    CHECK((g->comparing == 0) == TAILQ_EMPTY(&g->comparisons));
    CHECK(g->known_response_bytes <= GROUPS_EARLY_RESULTS_MAX);
    CHECK(!g->stepping);
}

void groups_invariant(const struct groups *g) {
    uint64_t log_bytes = 0, usual = 0;
    uint32_t led = 0;
    bool healthy = still_healthy(g);
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (r) {
            CHECK(r->group == i && !r->dead && r->id > g->tombstones[i]);
            replica_invariant(r);
            log_bytes += r->log_bytes;
            usual += g->compact_bytes;
            led += r->leading && i != GROUPS_ROOT;
            CHECK(!healthy || !r->leading || i == GROUPS_ROOT || reconcile_healthy(r));
        }
    }
    counters_invariant(g);
    CHECK(led == g->led);
    CHECK(log_bytes <= g->log_bytes); /* A dead replica counts until it is freed. */
    CHECK(log_bytes <= g->log_excess + usual);
}
