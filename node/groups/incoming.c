/* Passes Raft messages from peers to the replicas, including the appends that come from a leader's backlog. */
#include "node/groups/internal.h"

static void one_message(struct groups *g, uint32_t from, uint32_t group, struct raft_message *m) {
    struct replica *r = group < g->count ? g->replicas[group] : NULL;
    if (!r || r->id != m->to) {
        if (group < g->count) {
            membership_missed(g, from, group, m->to);
        }
        return;
    }
    if (m->kind == RAFT_PREVOTE || m->kind == RAFT_VOTE) {
        membership_notify_removed(r, from, m->from);
    }
    if (!sender_transfers_leadership(r, from, m) && !sender_is_valid(r, from, m->from, m->term)) {
        return;
    }
    struct raft_message taken = *m;
    taken.from_node = from;
    if (m->kind == RAFT_APPEND) {
        const uint32_t fitting = admission_entries(r, m);
        if (fitting == 0 && m->entry_count > 0) {
            return; /* After a response, the leader would resend the entries at once. */
        }
        /* This is safe: the leader could have sent fewer. It resends the rest, as it would after a loss. */
        taken.entry_count = replica_backpressured(r) ? 0 : fitting;
    }
    struct raft_event ev = {.kind = RAFT_EV_MESSAGE, .message = &taken};
    int rc = replica_step(r, &ev); /* ERR_PROTOCOL means that the message was dropped. */
    if (!rc && (m->kind == RAFT_APPEND || m->kind == RAFT_HEARTBEAT) && m->term >= raft_hard(r->raft).term) {
        r->led_ms = clock_now_ms(g->params.clock);
        r->floor = m->floor != 0 ? m->floor : r->floor;
    }
}

void groups_raft(struct groups *g, uint32_t from, const uint8_t *frame, size_t size) {
    struct raft_batch_reader *reader;
    struct raft_message *m;
    uint32_t group;
    if (!g->running || g->stopped || raft_batch_open(frame, size, &reader)) {
        return;
    }
    while (raft_batch_next(reader, &group, &m) == 0) {
        one_message(g, from, group, m);
    }
    raft_batch_close(reader);
}

/* ---- entries from a backlog -------------------------------------------------------------------------------------- */

/* Returns 0 if the replica can take entries now. */
static int readiness(const struct replica *r) {
    if (r->installing) {
        return ERR_IN_USE;
    }
    if (r->passive || replica_backpressured(r)) {
        return ERR_BUSY;
    }
    return disk_level(r->groups->params.disk, 0) < DISK_LEVEL_NO_ENTRIES ? 0 : ERR_NO_SPACE;
}

struct backlog_input {
    struct replica *replica;
    uint32_t node;
    const struct backlog_piece *piece;
};

/* The entries are committed, so the commit index shows whether the core has accepted them. */
static int take_append(const struct backlog_input *in, struct raft_message *m) {
    struct replica *r = in->replica;
    int rc = m->kind == RAFT_APPEND ? readiness(r) : ERR_PROTOCOL;
    if (rc) {
        return rc;
    }
    m->from = in->piece->from;
    m->to = r->id;
    m->term = in->piece->term;
    m->floor = in->piece->floor;
    m->commit = m->index + m->entry_count;
    one_message(r->groups, in->node, r->group, m);
    return r->commit >= m->commit ? 0 : ERR_STALE;
}

static int take_frame(void *ctx, const uint8_t *frame, size_t size) {
    struct raft_batch_reader *reader = NULL;
    struct raft_message *m;
    uint32_t group;
    int rc = raft_batch_open(frame, size, &reader);
    while (rc == 0 && (rc = raft_batch_next(reader, &group, &m)) == 0) {
        rc = take_append(ctx, m);
    }
    raft_batch_close(reader);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int take_piece(struct replica *r, uint32_t node, const struct backlog_piece *piece) {
    struct backlog_input in = {.replica = r, .node = node, .piece = piece};
    struct frame_reader frames;
    if (piece->from == r->id) {
        return ERR_INVALID;
    }
    int rc = sender_is_valid(r, node, piece->from, piece->term) ? readiness(r) : ERR_BUSY;
    if (rc || piece->size == 0) {
        return rc;
    }
    frame_reader_init(&frames, FRAME_MAX);
    rc = frame_read(&frames, piece->bytes, piece->size, take_frame, &in);
    rc = rc == 0 && frames.partial.size > 0 ? ERR_PROTOCOL : rc;
    frame_reader_release(&frames);
    return rc;
}

/* The response paces the sender. It acknowledges nothing: the core does that once the entries are durable. */
void serve_backlog(struct groups *g, struct peers_call *call, const struct backlog_piece *piece) {
    struct replica *r = piece->group < g->count ? g->replicas[piece->group] : NULL;
    struct buf body;
    int rc = r && r->id == piece->to ? take_piece(r, call->from, piece) : ERR_MOVED;
    buf_init(&body, PEER_BODY_MAX);
    if (rc == 0) {
        backlog_reply_encode(&(const struct backlog_reply){r->commit}, &body);
        rc = body.error;
    }
    peers_reply(call, rc, body.bytes, rc ? 0 : body.size);
    buf_release(&body);
}
