/* Keeps slow handshakes from causing more handshakes (I14). A slow peer gets longer timeouts, and only a few handshakes
 * that this node has begun run at a time. */
#include "crypto/minmax.h"
#include "node/peers/internal.h"

#define DELAY_FACTOR 4
#define DELAY_MAX_MS (OVERLOAD_EXTRA_MAX_MS / DELAY_FACTOR)
#define DECAY_ROUNDS 32 /* of pings, after which about a third of a delay is left */
#define HANDSHAKES_MAX 16
#define CONNECT_SLOT_MS 250

static uint32_t decayed(uint32_t delay_ms) {
    return delay_ms - (delay_ms + DECAY_ROUNDS - 1) / DECAY_ROUNDS;
}

/* One stall is no overload: the machine may have slept, and must then find its peers quickly. */
void overload_note_round(struct peers *p, uint64_t late_ms) {
    const uint32_t stall_ms = (uint32_t)MIN(late_ms, DELAY_MAX_MS);
    p->overload.delay_ms = MAX(decayed(p->overload.delay_ms), MIN(stall_ms, p->overload.stall_ms));
    p->overload.stall_ms = MAX(decayed(p->overload.stall_ms), stall_ms);
}

uint64_t overload_own_timeout_ms(const struct peers *p, uint64_t usual_ms) {
    return usual_ms + DELAY_FACTOR * (uint64_t)p->overload.delay_ms;
}

uint64_t overload_timeout_ms(const struct peer *peer, uint64_t usual_ms) {
    return usual_ms + DELAY_FACTOR * (uint64_t)MAX(peer->delay_ms, peer->peers->overload.delay_ms);
}

void overload_note_delay(struct peer *peer, uint64_t delay_ms) {
    peer->delay_ms = MAX(peer->delay_ms, (uint32_t)MIN(delay_ms, DELAY_MAX_MS));
}

void overload_tick(struct peer *peer) {
    if (peers_alive(peer->peers, peer->node)) {
        peer->delay_ms = decayed(peer->delay_ms);
    }
}

bool overload_is_slow(const struct peer *peer) {
    return peer->delay_ms >= OVERLOAD_SLOW_MS;
}

/* Hosts that are off or have just frozen must not keep this node from the others, so their slots expire. */
static bool holds_slot(const struct link *link, uint64_t now_ms) {
    if (link->state == LINK_CONNECTING) {
        return now_ms < link->began_ms + overload_own_timeout_ms(link->peers, CONNECT_SLOT_MS);
    }
    if (link->state != LINK_HANDSHAKE || !link->dialled) {
        return false;
    }
    const struct peer *peer = peer_find(link->peers, link->node);
    return peer && now_ms < link->began_ms + overload_timeout_ms(peer, OVERLOAD_SLOW_MS);
}

uint32_t overload_handshakes(const struct peers *p) {
    const uint64_t now_ms = clock_now_ms(p->params.clock);
    const struct link *link;
    uint32_t count = 0;
    TAILQ_FOREACH(link, &p->links, link) {
        count += holds_slot(link, now_ms);
    }
    return count;
}

/* Slow peers leave half of the slots to the others. */
bool overload_admits(const struct peer *peer, uint32_t handshakes) {
    return handshakes < (overload_is_slow(peer) ? HANDSHAKES_MAX / 2 : HANDSHAKES_MAX);
}
