/* Passes Raft messages from peers to the replicas, including the appends that come from a leader's backlog. */
#include "node/groups/internal.h"

/* Returns the replica if that has taken it as an append or a heartbeat of its leader, and otherwise NULL. */
static struct replica *deliver_message(struct groups *g, uint32_t from, uint32_t group, struct raft_message *message) {
    if (group >= g->count) {
        return NULL;
    }
    struct replica *r = g->replicas[group];
    if (!r || r->id != message->to) {
        membership_missed(g, from, group, message->to);
        return NULL;
    }
    if (message->kind == RAFT_PREVOTE || message->kind == RAFT_VOTE) {
        membership_notify_removed(r, from, message->from);
    }
    if (!sender_transfers_leadership(r, from, message) && !sender_is_valid(r, from, message->from, message->term)) {
        return NULL;
    }

    r->time.message_s = (uint32_t)(clock_now_ms(g->params.clock) / 1000);
    message->from_node = from;
    struct raft_message taken = *message;
    if (message->kind == RAFT_APPEND) {
        const uint32_t fitting = admission_entries(r, message);
        if (fitting == 0 && message->entry_count > 0) {
            /* Nothing fits. Do not respond, because the leader would then resend the entries at once. */
            return NULL;
        }
        /* This is safe: the leader could have sent fewer. It resends the rest, as it would after a loss. */
        taken.entry_count = replica_backpressured(r) ? 0 : fitting;
    }

    struct raft_event ev = {.kind = RAFT_EV_MESSAGE, .message = &taken};
    if (replica_step(r, &ev) != 0) {
        return NULL; /* The message was dropped. */
    }
    const bool is_from_leader = message->kind == RAFT_APPEND || message->kind == RAFT_HEARTBEAT;
    if (!is_from_leader || message->term < raft_hard(r->raft).term) {
        return NULL;
    }
    r->led_ms = clock_now_ms(g->params.clock);
    if (message->floor != 0) {
        r->floor = message->floor;
    }
    return r;
}

void groups_raft(struct groups *g, uint32_t from, const uint8_t *frame, size_t size) {
    struct raft_batch_reader *reader;
    struct raft_message *message;
    uint32_t group;
    if (!g->running || g->stopped) {
        return;
    }
    if (raft_batch_open(frame, size, &reader) != 0) {
        return;
    }
    while (raft_batch_next(reader, &group, &message) == 0) {
        struct replica *follower = deliver_message(g, from, group, message);
        if (follower) {
            contact_note_commit(follower, message);
        }
    }
    raft_batch_close(reader);
}

/* ---- entries from a backlog -------------------------------------------------------------------------------------- */

/* Returns 0 if the replica can take entries now. */
static int check_ready(const struct replica *r) {
    if (r->install != INSTALL_NONE) {
        return ERR_IN_USE;
    }
    if (r->missing != RAFT_INTACT) {
        return ERR_STALE; /* It cannot apply entries, so waiting for it would keep its snapshot back for ever. */
    }
    if (r->activity == REPLICA_PASSIVE || replica_backpressured(r)) {
        return ERR_BUSY;
    }
    if (disk_level(r->groups->params.disk, 0) >= DISK_LEVEL_NO_ENTRIES) {
        return ERR_NO_SPACE;
    }
    return 0;
}

struct backlog_input {
    struct replica *replica;
    uint32_t node;
    const struct backlog_piece *piece;
};

static int take_append(const struct backlog_input *in, struct raft_message *message) {
    struct replica *r = in->replica;
    if (message->kind != RAFT_APPEND) {
        return ERR_PROTOCOL;
    }
    TRY(check_ready(r));

    message->from = in->piece->from;
    message->to = r->id;
    message->term = in->piece->term;
    message->floor = in->piece->floor;
    message->commit = message->index + message->entry_count;
    (void)deliver_message(r->groups, in->node, r->group, message);
    /* The entries are committed, so the commit index shows whether the core has accepted them. */
    if (r->commit < message->commit) {
        return ERR_STALE;
    }
    return 0;
}

static int take_appends(const struct backlog_input *in, struct raft_batch_reader *reader) {
    for (;;) {
        struct raft_message *message;
        uint32_t group;
        int rc = raft_batch_next(reader, &group, &message);
        if (rc == ERR_NOT_FOUND) {
            return 0;
        }
        if (rc) {
            return rc;
        }
        TRY(take_append(in, message));
    }
}

static int take_frame(void *ctx, const uint8_t *frame, size_t size) {
    struct raft_batch_reader *reader;
    TRY(raft_batch_open(frame, size, &reader));
    int rc = take_appends(ctx, reader);
    raft_batch_close(reader);
    return rc;
}

static int take_piece(struct replica *r, uint32_t node, const struct backlog_piece *piece) {
    struct backlog_input in = {.replica = r, .node = node, .piece = piece};
    struct frame_reader frames;
    if (piece->from == r->id) {
        return ERR_INVALID;
    }
    if (!sender_is_valid(r, node, piece->from, piece->term)) {
        return ERR_BUSY;
    }
    TRY(check_ready(r));
    if (piece->size == 0) {
        return 0;
    }

    frame_reader_init(&frames, FRAME_MAX);
    int rc = frame_read(&frames, piece->bytes, piece->size, take_frame, &in);
    if (rc == 0 && frames.partial.size > 0) {
        rc = ERR_PROTOCOL;
    }
    frame_reader_release(&frames);
    return rc;
}

/* The response paces the sender. It acknowledges nothing: the core does that once the entries are durable. */
void serve_backlog(struct groups *g, struct peers_call *call, const struct backlog_piece *piece) {
    struct replica *r = groups_replica(g, piece->group);
    if (!r || r->id != piece->to) {
        peers_reply(call, ERR_MOVED, NULL, 0);
        return;
    }
    int rc = take_piece(r, call->from, piece);
    if (rc) {
        peers_reply(call, rc, NULL, 0);
        return;
    }

    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    backlog_reply_encode(&(const struct backlog_reply){r->commit}, &body);
    groups_reply_body(call, &body);
    buf_release(&body);
}
