/* Keeps sessions to the members open: the control lane always, and the bulk lane on demand. */
#include "crypto/minmax.h"
#include "node/base/backoff.h"
#include "node/base/container.h"
#include "node/peers/histories.h"
#include "node/peers/internal.h"

void dial_later(struct peer *peer, enum lane lane) {
    struct redial *redial = &peer->redial[lane];
    struct peers *p = peer->peers;
    const uint64_t delay_ms = backoff_jittered_ms(redial->backoff_ms, random_u64(p->params.random));
    if (peer->gone || peer->distant || peer->out[lane] || redial->timer.slot) {
        return;
    }
    timer_start(p->params.timers, &redial->timer, clock_now_ms(p->params.clock) + delay_ms);
    redial->backoff_ms = backoff_next_ms(redial->backoff_ms, PEERS_REDIAL_MIN_MS, PEERS_REDIAL_MAX_MS);
}

static void dial_now(struct peer *peer, enum lane lane) {
    struct link *link;
    timer_stop(peer->peers->params.timers, &peer->redial[lane].timer);
    if (path_dial(peer, lane, &link)) {
        dial_later(peer, lane);
        return;
    }
    link->node = peer->node;
    peer->out[lane] = link;
}

/* A peer that is evidently running waits for this session, and would give up its own without it. */
static bool needs_slot(const struct peer *peer, enum lane lane) {
    return lane == LANE_CONTROL && !peer->alive && !peer->in[LANE_CONTROL];
}

/* A session with a node of another history ends at its first frame. Requests and that node's own dials must not repeat
 * the handshake faster than the backoff does (I14). */
static bool is_futile(const struct peer *peer, enum lane lane) {
    if (peers_other_history(peer->peers, peer->node) == 0) {
        return false;
    }
    return lane == LANE_BULK || peer->redial[lane].timer.slot != 0;
}

void dial(struct peer *peer, enum lane lane) {
    if (peer->gone || peer->out[lane] || is_futile(peer, lane)) {
        return;
    }
    if (!needs_slot(peer, lane) || overload_admits(peer, overload_handshakes(peer->peers))) {
        dial_now(peer, lane);
    } else if (!peer->awaits_slot) {
        peer->awaits_slot = true;
        TAILQ_INSERT_TAIL(&peer->peers->slot_queue, peer, slot_link);
    }
}

void dial_waiting(struct peers *p) {
    struct peer *peer, *next;
    if (p->stopped || TAILQ_EMPTY(&p->slot_queue)) {
        return;
    }
    uint32_t handshakes = overload_handshakes(p);
    TAILQ_FOREACH_SAFE(peer, &p->slot_queue, slot_link, next) {
        const bool is_wanted = !peer->gone && !peer->distant && !peer->out[LANE_CONTROL];
        if (is_wanted && !overload_admits(peer, handshakes)) {
            continue;
        }
        peer->awaits_slot = false;
        TAILQ_REMOVE(&p->slot_queue, peer, slot_link);
        if (is_wanted) {
            dial_now(peer, LANE_CONTROL);
            handshakes++;
        }
    }
}

void redial_fire(struct timer *timer) {
    struct redial *redial = CONTAINER(timer, struct redial, timer);
    if (redial->lane == LANE_CONTROL || !TAILQ_EMPTY(&redial->peer->requests)) {
        dial(redial->peer, redial->lane);
    }
}

/* Only the bulk lane closes when idle. A callback connection stays open, because the peer would offer it again. */
void dial_rest(struct peer *peer) {
    struct link *link = peer_open_link(peer, LANE_BULK);
    bool waits = !TAILQ_EMPTY(&peer->requests) || peer->call_count > 0;
    if (!link || link->path == PATH_CALLBACK || waits) {
        return;
    }
    uint64_t used_ms = MAX(link->sent_ms, link->opened_ms);
    if (clock_now_ms(peer->peers->params.clock) >= used_ms + peer->peers->params.unused_ms) {
        link_close(link, NULL);
    }
}
