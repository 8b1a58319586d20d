/* Collects Raft messages and route announcements, and sends them once per loop iteration. Also queues snapshots. */
#include <stdlib.h>

#include "node/groups/internal.h"

#define OUTGOING_MAX (8 * 1024 * 1024) /* Limit per peer and loop iteration. An overflow breaks the session. */

static struct outgoing *outgoing_to(struct groups *g, uint32_t node) {
    struct outgoing *o;
    HASH_FIND(hh, g->outgoing.by_node, &node, sizeof(node), o);
    if (!o) {
        o = calloc(1, sizeof(*o));
        if (!o) {
            return NULL;
        }
        o->node = node;
        buf_init(&o->frames, OUTGOING_MAX);
        HASH_ADD(hh, g->outgoing.by_node, node, sizeof(o->node), o);
        o->next_queued = g->outgoing.queued;
        g->outgoing.queued = o;
    }
    return o;
}

/* Returns NULL if no peer has frames. The caller frees the entry, so a burst or a former member keeps no memory. */
static struct outgoing *outgoing_take(struct groups *g) {
    struct outgoing *o = g->outgoing.queued;
    if (o) {
        g->outgoing.queued = o->next_queued;
        CHECK(g->outgoing.by_node);
        HASH_DEL(g->outgoing.by_node, o);
    }
    return o;
}

static void outgoing_free(struct outgoing *o) {
    buf_release(&o->frames);
    free(o);
}

void outgoing_message(struct groups *g, uint32_t group, const struct raft_message *message) {
    if (message->to_node == 0 || message->to_node == g->self) {
        return;
    }
    if (groups_disk_stuck(g)) {
        return; /* A node with a stalled disk must appear unreachable. */
    }
    if (!peers_control(g->params.peers, message->to_node)) {
        return;
    }

    struct outgoing *o = outgoing_to(g, message->to_node);
    if (!o || o->frames.size > OUTGOING_MAX - FRAME_MAX) {
        peers_break(g->params.peers, message->to_node);
        return;
    }

    /* If the open frame is full, the second attempt starts a new one. */
    for (int attempt = 0; attempt < 2; attempt++) {
        if (!o->open) {
            peer_raft_begin(&o->batch, &o->frames);
            o->open = true;
        }
        if (peer_raft_add(&o->batch, group, message)) {
            g->outgoing.messages++;
            break;
        }
        peer_raft_end(&o->batch);
        o->open = false;
    }
    defer_flush(g);
}

void outgoing_announce(struct replica *r) {
    if (!r->announced && r->role != REPLICA_REMOVED) {
        r->announced = true;
        TAILQ_INSERT_TAIL(&r->groups->outgoing.announce, r, announce_link);
        defer_flush(r->groups);
    }
}

/* Leaders announce their groups' routes to all connected peers. The cached route may come from another node, and be
 * wrong. */
static void announce(struct routes_writer *writer, const struct replica *r) {
    routes_writer_add(writer, &(const struct group_route){r->group, replica_route(r)});
}

void outgoing_announce_all(struct groups *g, uint32_t node) {
    struct routes_writer writer = {.out = peers_control(g->params.peers, node)};
    for (uint32_t i = 0; writer.out && i < g->count; i++) {
        if (replica_is_leader(g->replicas[i]) && g->replicas[i]->activity != REPLICA_PASSIVE) {
            announce(&writer, g->replicas[i]);
        }
    }
    routes_writer_end(&writer);
}

static void announce_flush(struct groups *g) {
    struct buf frames;
    if (TAILQ_EMPTY(&g->outgoing.announce)) {
        return;
    }
    buf_init(&frames, OUTGOING_MAX);
    struct routes_writer writer = {.out = &frames};
    struct replica *r;
    TAILQ_FOREACH(r, &g->outgoing.announce, announce_link) {
        if (replica_is_leader(r)) {
            announce(&writer, r);
        }
    }

    routes_writer_end(&writer);
    peers_broadcast(g->params.peers, &frames);
    buf_release(&frames);
    while (!TAILQ_EMPTY(&g->outgoing.announce)) {
        r = TAILQ_FIRST(&g->outgoing.announce);
        TAILQ_REMOVE(&g->outgoing.announce, r, announce_link);
        r->announced = false;
    }
}

static void send_frames(struct groups *g, const struct outgoing *o) {
    struct buf *out = peers_control(g->params.peers, o->node);
    if (!out) {
        return;
    }
    if (o->frames.error) {
        peers_break(g->params.peers, o->node);
        return;
    }
    buf_append(out, o->frames.bytes, o->frames.size);
}

void outgoing_flush(struct groups *g) {
    announce_flush(g);
    for (struct outgoing *o = outgoing_take(g); o; o = outgoing_take(g)) {
        if (o->open) {
            peer_raft_end(&o->batch);
        }
        if (o->frames.size > 0) {
            send_frames(g, o);
        }
        outgoing_free(o);
    }
    CHECK(!g->outgoing.by_node);
}

void outgoing_release(struct groups *g) {
    for (struct outgoing *o = outgoing_take(g); o; o = outgoing_take(g)) {
        outgoing_free(o);
    }
}

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

static struct snapshot_out *find_snapshot(const struct snapshot_list *list, const struct replica *r, uint64_t to) {
    struct snapshot_out *transfer;
    TAILQ_FOREACH(transfer, list, link) {
        if (transfer->group == r->group && transfer->from == r->id && transfer->to == to && !transfer->overtaken) {
            return transfer;
        }
    }
    return NULL;
}

/* The core requests each snapshot once, but does not know of a transfer from an earlier leadership, or from before the
 * follower caught up through the log. The older transfer is abandoned, because two transfers to one replica would keep
 * interrupting each other. */
void outgoing_snapshot(struct replica *r, uint64_t to) {
    struct groups *g = r->groups;
    struct snapshot_out *under_way = find_snapshot(&g->snapshots.running, r, to);
    if (find_snapshot(&g->snapshots.waiting, r, to)) {
        return;
    }
    if (under_way) {
        under_way->overtaken = true;
    }
    const struct raft_replica *row = raft_config_find(raft_config(r->raft), to);
    CHECK(row);

    struct snapshot_out *transfer = calloc(1, sizeof(*transfer));
    CHECK(transfer);
    transfer->groups = g;
    transfer->piece_bytes = g->params.tuning.piece_bytes;
    transfer->group = r->group;
    transfer->from = r->id;
    transfer->to = to;
    transfer->node = row->node;
    groups_arc(g, r->group, &transfer->arc);
    machine_cursor_init(&transfer->cursor);
    buf_init(&transfer->piece, PEER_BODY_MAX);
    TAILQ_INSERT_TAIL(&g->snapshots.waiting, transfer, link);
    defer_flush(g);
}
