/*
 * Closes idle connections between members that do not need each other.
 *
 * Two members that share no group exchange nothing but pings, unless one is in the root group, which monitors all
 * members. In a large swarm, most pairs are like that. Both disconnect when they have had no other traffic for a minute
 * and both set `apart` in their pings. Such a "distant" peer still counts as reachable: the nodes that need it stay
 * connected, and report a failure in their pings (struct peer_ping.unheard).
 *
 *   connected ──both send `apart`──▶ distant ──a message to send, a failure report, or the peer dials──▶ connected
 *
 * A node that reaches no majority of its needed peers cannot rely on their reports, and dials all members. A node also
 * reconnects when the figures that `status` shows for it have changed. It updates a few peers with each round of pings,
 * and so all of them within seconds.
 */
#include "node/peers/internal.h"

#define NEWS_USED_BYTES (16ull * 1024 * 1024) /* a change in used space is reported above this size */
/* The threshold also grows by this fraction of the used space. */
#define NEWS_USED_PART 64
#define NEWS_CLOCK_MS 1000 /* a step of the local clock is reported above this size */
#define NEWS_FANOUT 8      /* peers updated per round of pings; each costs a handshake */

void peers_need_none(struct peers *p) {
    p->needs++;
}

void peers_need(struct peers *p, uint32_t node) {
    struct peer *peer = peer_find(p, node);
    if (peer) {
        peer->needs = p->needs;
    }
}

bool pruning_allowed(struct peers *p) {
    uint32_t needed = 0, reachable = 0;
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        bool counts = !peer->gone && peer->needs == p->needs;
        needed += counts;
        reachable += counts && peers_alive(p, peer->node);
    }
    p->news_left = NEWS_FANOUT;
    return needed == 0 || 2 * reachable > needed;
}

static bool differs(const struct peer_ping *now, const struct peer_ping *before) {
    uint64_t used = now->used > before->used ? now->used - before->used : before->used - now->used;
    return used > NEWS_USED_BYTES + before->used / NEWS_USED_PART || now->epoch != before->epoch ||
           now->led != before->led || now->healthy != before->healthy || now->under != before->under ||
           now->disk != before->disk || now->damage_found != before->damage_found ||
           now->damage_mended != before->damage_mended || now->scrub.ended_ms != before->scrub.ended_ms;
}

static bool has_news(const struct peer *peer, const struct peer_ping *own) {
    int64_t set_ms = clock_monitor_own_ms(peer->peers) - peer->knows_clock_ms;
    return differs(own, &peer->knows) || set_ms > NEWS_CLOCK_MS || set_ms < -NEWS_CLOCK_MS;
}

static bool is_busy(const struct peer *peer) {
    return !TAILQ_EMPTY(&peer->requests) || peer->call_count > 0 || peer->out[LANE_BULK] || peer->in[LANE_BULK];
}

/* After a callback session closes, one of the two could not dial the other again. Either end can open a circuit. */
static bool needs_callback(const struct peer *peer) {
    const struct link *in = peer->in[LANE_CONTROL], *out = peer->out[LANE_CONTROL];
    return (in && in->path == PATH_CALLBACK) || (out && out->path == PATH_CALLBACK);
}

/*
 * The session must stay if the peer is not UP or DRAINING, has not confirmed this node's incarnation, or needs a
 * callback.
 */
static bool is_special(const struct peer *peer) {
    const struct peers *p = peer->peers;
    const struct member *row = members_find(p->members, peer->node);
    bool settled = row && (row->state == MEMBER_UP || row->state == MEMBER_DRAINING);
    return !settled || !peer->noted || needs_callback(peer);
}

void pruning_reconnect(struct peer *peer) {
    struct peers *p = peer->peers;
    if (!peer->distant) {
        return;
    }
    uint64_t now = clock_now_ms(p->params.clock);
    peer->distant = peer->apart = false;
    peer->met_ms = now;
    peer->contact_ms = now; /* presumed alive; its first ping is due within PEERS_SETTLED_MS */
    timer_start(p->params.timers, &peer->liveness_timer, now + PEERS_SETTLED_MS);
    dial(peer, LANE_CONTROL);
}

static void part(struct peer *peer) {
    struct peers *p = peer->peers;
    peer->distant = true;
    peer->knows = p->last_ping;
    peer->knows_clock_ms = clock_monitor_own_ms(p);
    timer_stop(p->params.timers, &peer->liveness_timer);
    if (peer->out[LANE_CONTROL]) {
        link_close(peer->out[LANE_CONTROL], NULL);
    }
}

static void look_at_distant(struct peer *peer, bool wanted, const struct peer_ping *own) {
    struct peers *p = peer->peers;
    if (wanted || reach_missed(p, peer->node)) {
        pruning_reconnect(peer);
        peer->used_ms = peer->met_ms;
    } else if (p->news_left > 0 && has_news(peer, own)) {
        p->news_left--;
        pruning_reconnect(peer);
    }
}

void pruning_tick(struct peer *peer, bool fair, const struct peer_ping *own) {
    const struct peers *p = peer->peers;
    uint64_t now = clock_now_ms(p->params.clock);
    bool wanted = !fair || peer->needs == p->needs || is_special(peer);
    if (peer->distant) {
        look_at_distant(peer, wanted, own);
        return;
    }
    bool notified = peer->apart, quiet = now >= peer->used_ms + p->params.unused_ms && !is_busy(peer);
    peer->apart = peer->alive && !wanted && quiet && now >= peer->met_ms + PEERS_SETTLED_MS;
    if (peer->apart && notified && peer->ping.apart) {
        part(peer);
    }
}

void pruning_session_closed(struct peer *peer) {
    if (!peer->ping.apart) {
        peer_suspected(peer); /* messages may have been lost with the session */
    } else if (peer->apart && !peer->distant) {
        part(peer);
    } else if (!peer->distant) {
        peers_note_activity(peer->peers); /* the peer disconnected before it learned of new traffic */
    }
}
