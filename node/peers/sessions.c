/*
 * Sessions: authorizes the other end after the handshake, dispatches the frames that its role permits, and handles the
 * close.
 */
#include <string.h>

#include "node/peers/internal.h"

/* ---- opened ----------------------------------------------------------------------------------------------------- */

/*
 * Sends the reason for a refusal: another incarnation is accepted, or the node has lost writes. Its responses about
 * committed state are still used, because they remain true and it may be the only source. It may also be the only
 * relay, so its invitations to circuits are accepted, as are its address announcements. All else is ignored.
 */
static int accept_refused(struct link *l, uint32_t node, const struct peer_incarnation *why) {
    l->node = node;
    link_open_as(l, LINK_REFUSED, FRAME_MAX);
    peer_incarnation_frame(why, &l->out);
    link_queue(l);
    return l->out.error;
}

static int accept_member(struct link *l, const struct member *m, const struct hello *hello) {
    struct peer *peer = peer_find(l->peers, m->node);
    enum lane lane = hello->lane;
    uint64_t now = clock_now_ms(l->peers->params.clock);
    struct peer_incarnation why;
    if (!peer || peer->gone || hello->claim.life.number == 0) {
        return ERR_AUTH;
    }
    pruning_reconnect(peer);
    if (peer->alive && !peer->in[LANE_CONTROL] && incarnation_may_be_clone(peer, &hello->claim)) {
        peer_used(peer);
        return ERR_BUSY; /* the distant peer may be another incarnation; give it time to reconnect */
    }
    if (peer->alive && !peer->presumed && now > peer->contact_ms + peer_timeout_ms(peer)) {
        /* This node was stalled. The previous incarnation has either ended or has messages waiting in its socket. */
        link_close(l, NULL);
        return ERR_BUSY;
    }
    bool behind = peers_lost_writes(l->peers, m->node);
    if (!incarnation_accept(peer, &hello->claim, &why)) {
        if (why.verdict == INCARNATION_BEHIND && !behind) {
            addresses_forward(peer); /* the dialled session may predate the refusal */
        }
        return accept_refused(l, m->node, &why);
    }
    timer_stop(l->peers->params.timers, &l->timer);
    l->node = m->node;
    l->lane = lane;
    link_open_as(l, LINK_MEMBER, FRAME_MAX);
    if (peer->in[lane]) {
        struct link *old = peer->in[lane];
        peer->in[lane] = NULL;
        link_close(old, NULL); /* the peer has redialled, so the older session is stale */
        if (lane == LANE_CONTROL) {
            peer_suspected(peer);
        }
    }
    peer->in[lane] = l;
    if (lane == LANE_CONTROL) {
        peer->ping.wall_ms = 0; /* the gap since its last ping is not a scheduling delay */
        peers_note_activity(l->peers);
        incarnation_confirm(peer);
    }
    dial(peer, lane); /* responses need a session in the other direction */
    return 0;
}

static int accept_gone(struct link *l, const struct member *m) {
    link_open_as(l, LINK_GONE, FRAME_MAX);
    link_notify_removed(l, m);
    return l->out.error;
}

/* As for a member that is gone, the link carries the refusal and nothing else. */
static int accept_outdated(struct link *l) {
    link_open_as(l, LINK_GONE, FRAME_MAX);
    peer_outdated_frame(&(const struct peer_outdated){l->peers->protocol_active}, &l->out);
    link_queue(l);
    return l->out.error;
}

/* The other end of a dialled session must hold the peer's key. */
static int dialled_opened(struct link *l, const uint8_t *key) {
    struct peers *p = l->peers;
    struct peer *peer = peer_find(p, l->node);
    CHECK(peer && peer->out[l->lane] == l);
    if (memcmp(peer->dh, key, sizeof(peer->dh)) != 0) {
        peer->mistaken = true;
        return ERR_AUTH;
    }
    timer_stop(p->params.timers, &l->timer);
    link_open_as(l, LINK_MEMBER, FRAME_UNAUTHENTICATED_MAX);
    peer->mistaken = false;
    if (l->lane == LANE_CONTROL) {
        /* Send this node's address and a ping at once, without waiting for the next round. */
        struct peer_ping ping = {0};
        struct peer_met met = {0};
        path_opened(peer, l);
        if (l->path == PATH_DIRECT) {
            memcpy(met.addr, peer->redial[LANE_CONTROL].addr, strlen(peer->redial[LANE_CONTROL].addr));
            peer_met_frame(&met, &l->out);
            address_reached(peer);
        }
        address_announce(l);
        addresses_forward(peer);
        relay_session_opened(peer);
        observers_send_usage(p, &l->out);
        peer->ping_due_ms = 0;
        peer->apart_sent = false;
        if (clock_monitor_ping(p, &ping)) {
            peer_ping_frame(&ping, &l->out);
            link_queue(l);
        }
        p->params.events.opened(p->params.events.ctx, peer->node);
    }
    requests_opened(peer, l->lane);
    if (l->out.size) {
        link_queue(l); /* includes responses that waited for the session */
    }
    return 0;
}

/* An accepted link is a joiner's if its hello claims that role. Otherwise its key must identify a member. */
static int session_opened(struct link *l, const struct hello *hello, const uint8_t *key) {
    const struct members *members = l->peers->members;
    if (l->dialled) {
        return dialled_opened(l, key);
    }
    if (hello->role == HELLO_JOINING) {
        memcpy(l->joiner_id, hello->id, sizeof(l->joiner_id));
        link_open_as(l, LINK_JOINER, FRAME_UNAUTHENTICATED_MAX);
        return 0;
    }
    const struct member *m = members ? members_find_dh(members, key) : NULL;
    if (m && m->state == MEMBER_GONE) {
        return accept_gone(l, m);
    }
    struct peer *peer = m ? peer_find(l->peers, m->node) : NULL;
    if (peer && !versions_accept(peer, hello)) {
        return accept_outdated(l);
    }
    if (m && hello->role == HELLO_OFFER) {
        return callback_take(l, peer, hello->lane);
    }
    if (m && hello->role == HELLO_CIRCUIT) {
        return relay_accept(l, peer, hello);
    }
    if (hello->role == HELLO_TRIAL) {
        link_close(l, NULL); /* the other end has seen this node's key, and needs no more */
        return ERR_CLOSED;
    }
    return m ? accept_member(l, m, hello) : proofs_accept_unlisted(l, hello);
}

/* ---- frames ----------------------------------------------------------------------------------------------------- */

static int ping_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    struct peer *peer = peer_find(l->peers, l->node);
    struct peer_ping ping;
    if (peer_ping_decode(frame, size, &ping)) {
        return ERR_PROTOCOL;
    }
    bool reachable = peer->alive && !peer->presumed, new_list = reach_lists_differ(&ping, &peer->ping);
    peer_pinged(peer, &ping);
    if (!reachable) {
        addresses_forward(peer);
    }
    if ((!reachable || new_list) && observers_include(l->peers, peer->node)) {
        observers_apply(l->peers);
    }
    if (!ping.apart) {
        pruning_reconnect(peer);
    }
    ev->ping(ev->ctx, l->node, &ping);
    return 0;
}

static int raft_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    struct peer *peer = peer_find(l->peers, l->node);
    peer_note_contact(peer);
    peer_active(peer);
    ev->raft(ev->ctx, l->node, frame, size);
    return 0;
}

static int routes_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    ev->routes(ev->ctx, l->node, frame, size);
    return 0;
}

static int led_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    ev->led(ev->ctx, l->node, frame, size);
    return 0;
}

static int missing_chunks_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    ev->on_missing_chunks(ev->ctx, l->node, frame, size);
    return 0;
}

static int address_frame(struct link *l, const uint8_t *frame, size_t size) {
    return address_receive(l->peers, l, frame, size);
}

/* Handles the notice that this node was removed, which arrives on a session that it dialled. */
static int removal_notice_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    const struct identity *self = l->peers->params.identity;
    struct peer_removal_notice f;
    if (peer_removal_notice_decode(frame, size, &f) || f.row.node != l->peers->self ||
        memcmp(f.row.id, self->public_key, sizeof(f.row.id)) != 0) {
        return ERR_PROTOCOL;
    }
    uint32_t from = l->node;
    link_close(l, NULL);
    ev->removal_notice(ev->ctx, from, f.epoch, &f.row);
    return ERR_CLOSED;
}

static int outdated_frame(struct link *l, const uint8_t *frame, size_t size) {
    struct peer_outdated refusal;
    if (peer_outdated_decode(frame, size, &refusal)) {
        return ERR_PROTOCOL;
    }
    versions_refused(peer_find(l->peers, l->node), refusal.protocol_active);
    link_close(l, NULL);
    return ERR_CLOSED;
}

/* The handler for each frame kind and sender. NULL makes the frame a protocol error, except in `refused`. */
typedef int frame_handler(struct link *l, const uint8_t *frame, size_t size);
static const struct {
    frame_handler *member;  /* on a session that the member dialled */
    frame_handler *called;  /* on a session that this node dialled */
    frame_handler *refused; /* from a member whose incarnation is refused; NULL ignores the frame */
    frame_handler *joiner;
} handlers[PEER_KINDS] = {
    [PEER_PING] = {.member = ping_frame},
    [PEER_RAFT] = {.member = raft_frame},
    [PEER_ROUTES] = {.member = routes_frame},
    [PEER_REQUEST] = {.member = request_frame, .called = proofs_request_frame, .joiner = proofs_request_frame},
    [PEER_REPLY] = {.member = reply_frame, .refused = reply_frame},
    [PEER_REMOVAL_NOTICE] = {.called = removal_notice_frame},
    [PEER_LED] = {.member = led_frame},
    [PEER_INCARNATION] = {.called = incarnation_frame},
    [PEER_RECORD] = {.member = record_frame},
    [PEER_MISSING_CHUNKS] = {.member = missing_chunks_frame},
    [PEER_ADDRESS] = {.member = address_frame, .refused = address_frame},
    [PEER_MET] = {.member = met_frame},
    [PEER_OUTDATED] = {.called = outdated_frame},
    [PEER_CIRCUIT] = {.member = circuit_frame, .refused = circuit_frame},
    [PEER_USAGE] = {.member = observers_usage_frame},
};

static int session_frame(struct link *l, enum peer_kind kind, const uint8_t *frame, size_t size) {
    if (l->role == LINK_GONE || (l->role == LINK_REFUSED && !handlers[kind].refused)) {
        return 0;
    }
    frame_handler *handler = l->role == LINK_REFUSED  ? handlers[kind].refused
                             : l->role == LINK_JOINER ? handlers[kind].joiner
                             : l->dialled             ? handlers[kind].called
                                                      : handlers[kind].member;
    return handler ? handler(l, frame, size) : ERR_PROTOCOL;
}

/* ---- closed ----------------------------------------------------------------------------------------------------- */

static void session_closed(struct link *l, int status) {
    struct peer *peer = l->node ? peer_find(l->peers, l->node) : NULL;
    if (!peer) {
        return;
    }
    if (!l->dialled) {
        if (peer->in[l->lane] == l) {
            peer->in[l->lane] = NULL;
            if (l->lane == LANE_CONTROL) {
                pruning_session_closed(peer);
            }
        }
        return;
    }
    CHECK(peer->out[l->lane] == l);
    peer->out[l->lane] = NULL;
    if (l->session && !l->opened && l->path == PATH_DIRECT) {
        peer->mistaken = true; /* something accepted the connection but rejected the knock: probably another node */
    }
    requests_lost(peer, l->lane, l->opened ? ERR_CLOSED : ERR_UNREACHABLE);
    if (l->opened && clock_now_ms(l->peers->params.clock) >= l->opened_ms + PEERS_SETTLED_MS) {
        /*
         * Keep the backoff after a short session: a node that does not know this one closes only after the session has
         * opened here.
         */
        peer->redial[l->lane].backoff_ms = PEERS_REDIAL_MIN_MS;
    }
    if (l->lane == LANE_BULK) {
        path_bulk_closed(peer, l, status);
    }
    if (l->lane == LANE_CONTROL) {
        path_closed(peer, l);
        if (l->opened) {
            l->peers->params.events.lost(l->peers->params.events.ctx, peer->node);
        }
        if (l->opened && peer->out[LANE_BULK]) {
            /*
             * An idle bulk lane carries nothing, so after the peer loses power it looks alive until a response is lost
             * on it. The control lane has pings, so its failure closes both.
             */
            link_close(peer->out[LANE_BULK], NULL);
        }
        dial_later(peer, l->lane);
    }
}

const struct link_events session_events = {.opened = session_opened, .frame = session_frame, .closed = session_closed};
