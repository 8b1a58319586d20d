/*
 * The failure detector for one peer. Only pings and Raft messages count as signs of life, because other traffic
 * continues while the peer's disk hangs.
 */
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/peers/internal.h"

#define LATE_MS 100      /* a timer that fires this late shows that this node was stalled */
#define LATE_LEAST_MS 50 /* a ping with at most this delay counts as on time */
#define LATE_PINGS 32    /* a recorded delay decays to about a third after this many pings */
#define LATE_FACTOR 3
#define LONG_STALL_MS 1000  /* a shorter stall is within the precision of ages and clocks */
#define AFTER_STALL_MS 2000 /* time to read the messages that arrived during a stall */

struct peer *peer_find(const struct peers *p, uint32_t node) {
    struct peer *peer;
    if (node < p->index_size) {
        return p->index[node];
    }
    HASH_FIND(hh, p->peers, &node, sizeof(node), peer);
    return peer;
}

struct link *peer_open_link(const struct peer *peer, enum lane lane) {
    if (!peer || !peer->out[lane] || peer->out[lane]->state != LINK_OPEN) {
        return NULL;
    }
    return peer->out[lane];
}

const struct member *peers_member(const struct peers *p, uint32_t node) {
    if (!p->members) {
        return NULL;
    }
    return members_find(p->members, node);
}

/*
 * A member may hold at most as much as remains free, which leaves a share for the next one (the dynamic threshold of
 * Choudhury and Hahne, 1998).
 */
bool peer_has_share(size_t own, size_t all, size_t more, size_t most) {
    CHECK(own <= all && all <= most);
    return own + more <= most - all;
}

static void suspect(struct peer *peer, bool only_timed_out) {
    struct peers *p = peer->peers;
    /* After a mere timeout the listeners still wait for the peer, so a definite failure is reported again. */
    bool must_report = peer->alive || (peer->liveness.stayed && !only_timed_out);
    peer->liveness.stayed = only_timed_out;
    peer->distant = false;
    timer_stop(p->params.timers, &peer->liveness.timer);
    if (must_report) {
        peer->alive = false;
        peers_note_activity(p);
        p->params.events.suspected(p->params.events.ctx, peer->node, peer->liveness.contact_ms);
    }
}

void peer_suspected(struct peer *peer) {
    suspect(peer, false);
}

/*
 * A node that was delayed is likely to be delayed again. LATE_FACTOR allows for a pause on both nodes, plus the queue
 * after it.
 */
uint32_t peer_extra_ms(const struct peer *peer) {
    uint32_t own_ms = peer->peers->late_ms;
    uint32_t most_ms = PEERS_DEAD_MAX_MS - PEERS_DEAD_MS;
    uint64_t ms = LATE_FACTOR * (uint64_t)MAX(peer->liveness.late_ms, own_ms);
    return (uint32_t)MIN(ms, most_ms);
}

uint64_t peer_timeout_ms(const struct peer *peer) {
    uint32_t pause_ms = MIN(peer->ping.pause_ms, PEERS_IDLE_PING_MS);
    uint64_t ms = PEERS_DEAD_MS + peer_extra_ms(peer);
    if (pause_ms > PEERS_PING_MS) {
        ms += pause_ms - PEERS_PING_MS;
    }
    return MIN(ms, PEERS_DEAD_MAX_MS);
}

/*
 * Decays *late_ms, and raises it if the pause between two pings exceeded usual_ms by more. A pause beyond the longest
 * timeout is ignored: the machine was suspended, or its clock was set.
 */
void peer_note_pause(uint32_t *late_ms, uint64_t pause_ms, uint32_t usual_ms) {
    uint32_t pings = MIN(usual_ms / PEERS_PING_MS, LATE_PINGS); /* elapsed ping intervals */
    usual_ms += LATE_LEAST_MS;
    *late_ms -= (*late_ms * pings + LATE_PINGS - 1) / LATE_PINGS;
    if (pause_ms > usual_ms + *late_ms && pause_ms <= PEERS_DEAD_MAX_MS) {
        *late_ms = (uint32_t)(pause_ms - usual_ms);
    }
}

bool peers_is_overdue(const struct peers *p) {
    return p->pinged_ms != 0 && clock_now_ms(p->params.clock) >= p->pinged_ms + p->pause_ms + LONG_STALL_MS;
}

uint32_t peers_own_delay_ms(const struct peers *p) {
    const uint64_t due_ms = p->pinged_ms + p->pause_ms;
    const uint64_t overdue_ms = p->pinged_ms != 0 ? saturating_sub(clock_now_ms(p->params.clock), due_ms) : 0;
    return (uint32_t)MAX(p->late_ms, MIN(overdue_ms, PEERS_DEAD_MAX_MS));
}

/* After a long stall, the first messages may be as old as the stall. They can be read before the late timer fires. */
bool peers_reads_delayed(const struct peers *p) {
    return peers_is_overdue(p) ||
           (p->resumed_ms != 0 && clock_now_ms(p->params.clock) < p->resumed_ms + AFTER_STALL_MS);
}

void peer_note_contact(struct peer *peer) {
    peer->presumed = false;
    peer->liveness.contact_ms = clock_now_ms(peer->peers->params.clock);
    if (!peers_reads_delayed(peer->peers)) {
        peer->liveness.fresh_ms = peer->liveness.contact_ms;
    }
}

static void advance_round(struct peers *p) {
    uint64_t now = clock_now_ms(p->params.clock);
    if (p->pinging.slot != 0 && p->pinging.at_ms > now) {
        timer_start(p->params.timers, &p->pinging, now);
    }
}

void peers_ping_now(struct peers *p) {
    if (p->pause_ms > PEERS_PING_MS) {
        advance_round(p);
    }
}

void peers_note_activity(struct peers *p) {
    p->used_ms = clock_now_ms(p->params.clock);
    peers_ping_now(p);
}

void peer_used(struct peer *peer) {
    peer->used_ms = clock_now_ms(peer->peers->params.clock);
    peer->pruning.apart = false; /* the peer may still disconnect on the last ping, and is then redialled */
}

void peer_active(struct peer *peer) {
    peers_note_activity(peer->peers);
    peer_used(peer);
    if (peer->used_ms >= peer->active_ms + PEERS_IDLE_MS) {
        advance_round(peer->peers); /* the peer keeps the long timeout until its next ping */
    }
    peer->active_ms = peer->used_ms;
}

void peer_reported(struct peer *peer, bool alive) {
    struct peers *p = peer->peers;
    CHECK(peer->distant);
    if (alive == peer->alive) {
        return;
    }
    peer->alive = alive;
    peer->liveness.stayed = false;
    if (alive) {
        p->params.events.alive(p->params.events.ctx, peer->node);
    } else {
        p->params.events.suspected(p->params.events.ctx, peer->node, clock_now_ms(p->params.clock));
    }
}

void peer_restarted(struct peer *peer) {
    if (!peer->presumed || !peer->alive) {
        peer_suspected(peer);
    }
}

void peer_pinged(struct peer *peer, const struct peer_ping *ping) {
    struct peers *p = peer->peers;
    if (peer->ping.incarnation != ping->incarnation) {
        peer_restarted(peer);
    }
    peer_note_contact(peer);
    if (peer->ping.incarnation == ping->incarnation && ping->wall_ms >= peer->ping.wall_ms) {
        /* The peer's own clock measures the pause, which excludes network delay. */
        peer_note_pause(&peer->liveness.late_ms, ping->wall_ms - peer->ping.wall_ms, peer->ping.pause_ms);
    }

    /* A ping that has waited makes the peer's clock seem to be behind. */
    const int64_t clock_ms = (int64_t)ping->wall_ms - (int64_t)peer->liveness.contact_ms;
    if (peer->ping.wall_ms == 0 || clock_ms > peer->clock_ms || !peers_reads_delayed(p)) {
        peer->clock_ms = clock_ms;
    }
    peer->ping = *ping;
    if (!peer->alive) {
        peer->alive = true;
        peers_note_activity(p);
        timer_start(p->params.timers, &peer->liveness.timer, peer->liveness.contact_ms + peer_timeout_ms(peer));
        p->params.events.alive(p->params.events.ctx, peer->node);
    }
}

/*
 * A late timer means that this node was stalled. The peer's messages may be waiting in the socket, so read them before
 * suspecting it.
 */
void peer_timeout_fire(struct timer *timer) {
    struct peer *peer = CONTAINER(timer, struct peer, liveness.timer);
    struct peers *p = peer->peers;
    uint64_t now = clock_now_ms(p->params.clock);
    bool was_stalled = now >= peer->liveness.timer.at_ms + LATE_MS;
    uint64_t next = peer->liveness.contact_ms + peer_timeout_ms(peer);
    if (peer->distant) {
        return; /* a last ping arrived after the two had disconnected */
    }
    if (now >= next && !was_stalled) {
        suspect(peer, true);
        return;
    }

    if (next <= now) {
        next = now + LATE_MS / 2;
    }
    timer_start(p->params.timers, &peer->liveness.timer, next);
}
