/* Keeps sessions to the members open: the control lane always, and the bulk lane on demand. */
#include "node/base/container.h"
#include "node/peers/internal.h"

void dial_later(struct peer *peer, enum lane lane) {
    struct redial *rd = &peer->redial[lane];
    struct peers *p = peer->peers;
    uint64_t jitter = random_u64(p->params.random) % (rd->backoff_ms + 1);
    if (peer->gone || peer->distant || peer->out[lane] || rd->timer.slot) {
        return;
    }
    timer_start(p->params.timers, &rd->timer, clock_now_ms(p->params.clock) + rd->backoff_ms / 2 + jitter);
    rd->backoff_ms = rd->backoff_ms * 2 < PEERS_REDIAL_MAX_MS ? rd->backoff_ms * 2 : PEERS_REDIAL_MAX_MS;
}

void dial(struct peer *peer, enum lane lane) {
    struct link *l;
    if (peer->gone || peer->out[lane]) {
        return;
    }
    timer_stop(peer->peers->params.timers, &peer->redial[lane].timer);
    if (path_dial(peer, lane, &l)) {
        dial_later(peer, lane);
        return;
    }
    l->node = peer->node;
    peer->out[lane] = l;
}

void redial_fire(struct timer *t) {
    struct redial *rd = CONTAINER(t, struct redial, timer);
    if (rd->lane == LANE_CONTROL || !TAILQ_EMPTY(&rd->peer->requests)) {
        dial(rd->peer, rd->lane);
    }
}

/* Only the bulk lane closes when idle. A callback connection stays open, because the peer would offer it again. */
void dial_rest(struct peer *peer) {
    struct link *l = peer->out[LANE_BULK];
    bool waits = !TAILQ_EMPTY(&peer->requests) || peer->call_count > 0;
    if (l && l->state == LINK_OPEN && l->path != PATH_CALLBACK && !waits) {
        uint64_t used_ms = l->sent_ms > l->opened_ms ? l->sent_ms : l->opened_ms;
        if (clock_now_ms(peer->peers->params.clock) >= used_ms + peer->peers->params.unused_ms) {
            link_close(l, NULL);
        }
    }
}
