/* Creates and frees struct groups, dispatches peers' messages to the replicas, and reports the groups' state. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/recovery/passive.h"
#include "node/groups/health/coded.h"
#include "node/groups/internal.h"

#define RECORD_NUMBER_MAX (UINT64_MAX / 2) /* A higher number is ignored, so that counting on never overflows. */

static void flush_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, flush);
    if (g->routing.changed) {
        calls_reconsider(g);
    }
    log_writer_flush(g);
    apply_flush(g);
    snapshot_send_flush(g);
    outgoing_flush(g);
}

static void review_chunks(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, missing.timer);
    recoding_review(g);
    coded_refresh(g);
    missing_chunks_fire(timer);
}

static void review_replicas(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, membership.timer);
    admission_review(g);
    log_length_review(g);
    membership_fire(timer);
}

int groups_new(const struct groups_params *params, struct groups **ret_groups) {
    struct groups *g = calloc(1, sizeof(*g));
    if (!g) {
        return ERR_NOMEM;
    }

    g->params = *params;
    g->flush.fire = flush_fire;
    g->reconcile.timer.fire = reconcile_fire;
    g->membership.timer.fire = review_replicas;
    g->liveness.led_list_timer.fire = liveness_led_list_fire;
    g->suspicion.timer.fire = liveness_suspicion_fire;
    g->missing.timer.fire = review_chunks;
    g->apply.timer.fire = defer_apply_fire;
    g->balance.timer.fire = balance_fire;
    g->routing.relay_timer.fire = route_relay_fire;
    g->dates.started_ms = g->dates.round_ms = clock_now_ms(params->clock);
    g->compare.timer.fire = compare_fire;

    STAILQ_INIT(&g->log.gathered);
    TAILQ_INIT(&g->apply.now);
    TAILQ_INIT(&g->apply.later);
    TAILQ_INIT(&g->reconcile.queue);
    TAILQ_INIT(&g->outgoing.announce);
    TAILQ_INIT(&g->requests);
    TAILQ_INIT(&g->calls.list);
    LIST_INIT(&g->views);
    TAILQ_INIT(&g->compare.running);
    TAILQ_INIT(&g->snapshots.running);
    TAILQ_INIT(&g->snapshots.waiting);
    TAILQ_INIT(&g->calls.open_seq_order);

    if (raft_nodes_new(&g->nodes)) {
        free(g);
        return ERR_NOMEM;
    }
    journal_init(&g->log.journal);
    g->calls.client = random_u64(params->random) | 1;
    g->calls.next_seq = 1;
    *ret_groups = g;
    return 0;
}

void groups_stop(struct groups *g) {
    g->stopped = true;
    timer_stop(g->params.timers, &g->flush);
    timer_stop(g->params.timers, &g->apply.timer);
    timer_stop(g->params.timers, &g->reconcile.timer);
    timer_stop(g->params.timers, &g->membership.timer);
    timer_stop(g->params.timers, &g->liveness.led_list_timer);
    timer_stop(g->params.timers, &g->suspicion.timer);
    timer_stop(g->params.timers, &g->missing.timer);
    timer_stop(g->params.timers, &g->balance.timer);
    passive_stop(g);
    timer_stop(g->params.timers, &g->routing.relay_timer);
    timer_stop(g->params.timers, &g->compare.timer);
    timer_stop(g->params.timers, &g->dates.timer);
    for (uint32_t i = 0; g->replicas && i < g->count; i++) {
        if (g->replicas[i]) {
            timer_stop(g->params.timers, &g->replicas[i]->timer);
        }
    }
}

void groups_free(struct groups *g) {
    struct open_seq *seq, *next;
    if (!g) {
        return;
    }
    CHECK(g->calls.leftover_bytes == 0); /* Their modules are freed first. */
    persist_release(g);
    calls_release(g);
    while (!TAILQ_EMPTY(&g->requests)) {
        replica_query_free(TAILQ_FIRST(&g->requests));
    }

    snapshot_send_release(g);
    missing_chunks_release(g);
    free(g->marks.counts);
    free(g->recoding.arcs);
    compare_release(g);
    outgoing_release(g);
    for (uint32_t i = 0; g->replicas && i < g->count; i++) {
        if (g->replicas[i]) {
            inquiry_forget(g->replicas[i]);
            replica_free(g->replicas[i]);
        }
        free(g->disks[i].backlog);
    }

    HASH_ITER(hh, g->calls.open_seqs, seq, next) {
        HASH_DEL(g->calls.open_seqs, seq);
        free(seq);
    }
    journal_release(&g->log.journal);
    routes_free(g->routes);
    raft_nodes_free(g->nodes);
    free(g->replicas);
    free(g->tombstones);
    free(g->disks);
    free(g->membership.missed_ms);
    free(g->routing.from);
    free(g->routing.relayed);
    free(g);
}

int groups_record_get(struct txn *txn, uint64_t *ret_count) {
    return record_number_get(txn, ret_count);
}

void groups_record_raise(struct groups *g, uint64_t count) {
    if (count > g->log.record && count < RECORD_NUMBER_MAX) {
        g->log.record = count;
    }
}

int groups_record_put(struct txn *txn, uint64_t count) {
    uint64_t stored;
    TRY(record_number_get(txn, &stored));
    if (count <= stored || count >= RECORD_NUMBER_MAX) {
        return 0;
    }
    return record_number_put(txn, count);
}

void groups_begin_copy(struct groups *g) {
    CHECK(!g->running);
    g->passive.copy = true;
}

void groups_force_single_node(struct groups *g, const struct command *rescue) {
    CHECK(!g->running && rescue->kind == COMMAND_ROOT_RESCUE);
    g->startup.alone = true;
    g->startup.rescue = *rescue;
}

/* ---- placement --------------------------------------------------------------------------------------------------- */

void groups_set_placement(struct groups *g, const struct members *members, const struct placement *p) {
    g->members = members;
    g->placement = p;
    g->rescue.setting = members_rescue(members);
    g->liveness.needs_steps = UINT64_MAX;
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

static void (*const group_handlers[PEER_OPS])(struct groups *, struct peers_call *, const struct group_request *) = {
    [OP_PROPOSE] = serve_propose, [OP_QUERY] = serve_query, [OP_QUERY_STALE] = serve_stale_query};

static void (*const replica_handlers[PEER_OPS])(struct groups *, struct peers_call *,
                                                const struct replica_request *) = {
    [OP_REPLICA_CREATE] = serve_replica_create,   [OP_REPLICA_REMOVE] = serve_replica_remove,
    [OP_REPLICA_CHUNKS] = serve_replica_chunks,   [OP_REPLICA_QUERY] = serve_replica_query,
    [OP_REPLICA_DEAD] = serve_replica_dead,       [OP_REPLICA_DIGEST] = serve_replica_digest,
    [OP_REPLICA_DIFFERS] = serve_replica_differs, [OP_REPLICA_SWAPPED] = serve_replica_swapped};

static int serve(struct groups *g, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    if (group_handlers[op]) {
        struct group_request req;
        TRY(group_request_decode(body, size, &req));
        group_handlers[op](g, call, &req);
    } else if (replica_handlers[op]) {
        struct replica_request req;
        TRY(replica_request_decode(body, size, &req));
        replica_handlers[op](g, call, &req);
    } else if (op == OP_BACKLOG) {
        struct backlog_piece piece;
        TRY(backlog_piece_decode(body, size, &piece));
        serve_backlog(g, call, &piece);
    } else {
        struct snapshot_piece piece;
        CHECK(op == OP_SNAPSHOT);
        TRY(snapshot_piece_decode(body, size, &piece));
        snapshot_receive(g, call, &piece);
    }
    return 0;
}

static bool may_serve(const struct groups *g, enum peer_op op, uint32_t from) {
    if (!g->running || g->stopped) {
        return false;
    }
    if (g->passive.all) {
        return op == OP_REPLICA_QUERY; /* A committed configuration stays valid. */
    }
    /* Create no replica for a peer that has not confirmed this incarnation, because it may know of votes or
     * acknowledgements that this node has lost. */
    return op != OP_REPLICA_CREATE || peers_confirmed(g->params.peers, from);
}

void groups_request(struct groups *g, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    if (!may_serve(g, op, call->from)) {
        peers_reply(call, ERR_BUSY, NULL, 0);
        return;
    }
    int rc = serve(g, call, op, body, size);
    if (rc) {
        peers_reply(call, rc, NULL, 0);
    }
}

/* ---- accessors --------------------------------------------------------------------------------------------------- */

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
    struct replica *r = groups_replica(g, group);
    *out = (struct groups_info){0};
    if (!r) {
        return;
    }

    struct raft_status status;
    raft_status(r->raft, &status);
    out->here = true;
    out->leading = replica_is_leader(r);
    out->replica = r->id;
    out->term = status.term;
    out->applied = r->applied;
    out->saved = r->saved;
    out->recovered = r->applied >= r->recovered && r->missing == RAFT_INTACT && !state_is_changing(g, group);
    out->missing = r->missing;
    out->commit = status.commit;
    out->config = *raft_config(r->raft);
    out->committed = *raft_config_committed(r->raft);
}

void groups_summary(const struct groups *g, uint32_t group, struct groups_summary *out) {
    const struct replica *r = groups_replica(g, group);
    *out = (struct groups_summary){0};
    if (g->running && r) {
        *out = (struct groups_summary){.raft = r->raft,
                                       .replica = r->id,
                                       .steps = r->steps,
                                       .led_term = r->led_term,
                                       .is_passive = r->activity == REPLICA_PASSIVE};
    }
}

uint64_t groups_steps(const struct groups *g) {
    return g->step.count;
}

uint64_t groups_compared(const struct groups *g) {
    return g->compare.led_count;
}

uint64_t groups_messages(const struct groups *g) {
    return g->outgoing.messages;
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
    m->raft_messages = g->outgoing.messages;
    m->raft_log_bytes = g->log.bytes;
    m->backlog_bytes = g->log.backlog_bytes;
    m->group_calls_waiting = g->calls.count;
    m->groups_compared = g->compare.led_count;
}
