/* Sends a snapshot to a follower that is too far behind. A consistent view of the arc is streamed in pieces on the bulk
 * lane, and each piece is acknowledged before the next is sent. If the session breaks, the current piece is resent on
 * the next session; the receiver keeps its staged pieces for a while. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

static void out_finish(struct snapshot_out *s, bool ok) {
    struct groups *g = s->groups;
    struct replica *r = g->replicas[s->group];
    CHECK(s->view && g->snapshots_sending > 0);
    TAILQ_REMOVE(&g->snapshots, s, link);
    g->snapshots_sending--;
    g->params.metrics->snapshots_sent += ok;
    disk_view_close(s->view);
    timer_stop(g->params.timers, &s->again);
    if (r && r->id == s->from && !s->overtaken) {
        struct raft_event ev = {.kind = RAFT_EV_SNAPSHOT_SENT,
                                .sent = {.replica = s->to, .index = s->row.index, .ok = ok}};
        (void)replica_step(r, &ev);
    }
    buf_release(&s->piece);
    free(s);
    defer_flush(g);
}

static int out_run(struct txn *t, struct disk_op *op) {
    struct snapshot_out *s = CONTAINER(op, struct snapshot_out, op);
    buf_clear(&s->piece);
    int rc = s->number == 0 ? applied_row_get(t, s->group, &s->row) : 0;
    if (rc == 0 && s->row.missing != RAFT_INTACT) {
        return ERR_DAMAGED;
    }
    return rc ? rc : machine_export(t, &s->arc, &s->cursor, s->piece_bytes, &s->piece);
}

static void out_send(struct snapshot_out *s);

static void out_again_fire(struct timer *t) {
    out_send(CONTAINER(t, struct snapshot_out, again));
}

/* Continues after a pacing delay without checking the budget again. Every transfer has paid for its pieces, so none
 * waits longer than another. */
static void out_next_fire(struct timer *t) {
    struct snapshot_out *s = CONTAINER(t, struct snapshot_out, again);
    s->again.fire = out_again_fire;
    s->acked_ms = clock_now_ms(s->groups->params.clock);
    disk_view_read(s->view, &s->op);
}

static void out_acknowledged(void *ctx, int status, const uint8_t *body, size_t size) {
    struct snapshot_out *s = ctx;
    const struct groups_params *params = &s->groups->params;
    uint64_t now = clock_now_ms(params->clock);
    bool lost = status == ERR_CLOSED || status == ERR_UNREACHABLE || status == ERR_BUSY;
    (void)body;
    (void)size;
    if (lost && !s->overtaken && now < s->acked_ms + GROUPS_SNAPSHOT_MS) {
        timer_start(params->timers, &s->again, now + GROUPS_RESUME_MS);
        return;
    }
    s->acked_ms = now;
    if (status || s->cursor.done || s->overtaken) {
        out_finish(s, status == 0);
        return;
    }
    s->number++;
    const struct replica *r = s->groups->replicas[s->group];
    /* Do not throttle if the group's clients wait for this snapshot, or would after one more failure. */
    bool needed = r && r->leading && (reconcile_is_thin(r) || !reconcile_goes_on(r, s->node));
    uint64_t wait_ms = needed ? 0 : pace_wait_ms(&s->groups->pace, now, PACE_SNAPSHOTS);
    if (wait_ms == 0) {
        disk_view_read(s->view, &s->op);
        return;
    }
    s->again.fire = out_next_fire;
    timer_start(params->timers, &s->again, now + wait_ms);
}

static void out_send(struct snapshot_out *s) {
    struct groups *g = s->groups;
    struct replica *r = g->replicas[s->group];
    if (s->piece.error || s->overtaken || !r || r->id != s->from || !r->leading || r->missing != RAFT_INTACT ||
        s->row.replica != s->from) {
        out_finish(s, false);
        return;
    }
    s->index = s->row.index;
    pace_spend(&g->pace, clock_now_ms(g->params.clock), PACE_SNAPSHOTS, s->piece.size);
    struct snapshot_piece piece = {.group = s->group,
                                   .from = s->from,
                                   .to = s->to,
                                   .term = raft_hard(r->raft).term,
                                   .index = s->row.index,
                                   .index_term = s->row.term,
                                   .stamp_ms = s->row.stamp_ms,
                                   .wall_ms = s->row.wall_ms,
                                   .config = s->row.config,
                                   .number = s->number,
                                   .last = s->cursor.done,
                                   .bytes = s->piece.bytes,
                                   .size = s->piece.size};
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    snapshot_piece_encode(&piece, &body);
    peers_request(g->params.peers, s->node, LANE_BULK, OP_SNAPSHOT, &body, GROUPS_SNAPSHOT_MS, out_acknowledged, s);
    buf_release(&body);
}

static void out_give_up_fire(struct timer *t) {
    out_finish(CONTAINER(t, struct snapshot_out, again), false);
}

/* Handles corruption found while reading: every row is verified, so a snapshot never spreads it. If no other replica is
 * intact, the follower must wait until the corrupt rows are replaced, and the next attempt is delayed. */
static void out_corrupt(struct snapshot_out *s) {
    struct groups *g = s->groups;
    struct replica *r = g->replicas[s->group];
    if (r && r->id == s->from && !rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while reading a snapshot")) {
        s->again.fire = out_give_up_fire;
        timer_start(g->params.timers, &s->again, clock_now_ms(g->params.clock) + GROUPS_CORRUPT_RETRY_MS);
        return;
    }
    out_finish(s, false);
}

static void out_read(struct disk_op *op, int status) {
    struct snapshot_out *s = CONTAINER(op, struct snapshot_out, op);
    if (s->groups->stopped) {
        return;
    }
    if (state_is_corruption(status)) {
        out_corrupt(s);
    } else if (status) {
        out_finish(s, false);
    } else {
        out_send(s);
    }
}

uint64_t snapshot_send_keeps(const struct replica *r) {
    uint64_t index = UINT64_MAX;
    const struct snapshot_out *s;
    TAILQ_FOREACH(s, &r->groups->snapshots, link) {
        if (s->group == r->group && s->from == r->id && !s->overtaken && s->index != 0 && s->index < index) {
            index = s->index;
        }
    }
    return index;
}

/* Starts queued transfers, up to snapshots_max and as far as disk views are available. */
void snapshot_send_flush(struct groups *g) {
    struct snapshot_out *s;
    while (!g->stopped && g->snapshots_sending < g->params.tuning.snapshots_max &&
           (s = TAILQ_FIRST(&g->snapshots_waiting))) {
        s->view = disk_view_open(g->params.disk, DISK_META);
        if (!s->view) {
            break;
        }
        TAILQ_REMOVE(&g->snapshots_waiting, s, link);
        TAILQ_INSERT_TAIL(&g->snapshots, s, link);
        g->snapshots_sending++;
        s->acked_ms = clock_now_ms(g->params.clock);
        s->op.run = out_run;
        s->op.done = out_read;
        s->again.fire = out_again_fire;
        disk_view_read(s->view, &s->op);
    }
}

static void release_list(struct snapshot_list *list) {
    while (!TAILQ_EMPTY(list)) {
        struct snapshot_out *s = TAILQ_FIRST(list);
        TAILQ_REMOVE(list, s, link);
        timer_stop(s->groups->params.timers, &s->again);
        buf_release(&s->piece);
        free(s);
    }
}

void snapshot_send_release(struct groups *g) {
    release_list(&g->snapshots);
    release_list(&g->snapshots_waiting);
}
