/*
 * Callback connections for members that cannot be dialled, such as those behind NAT.
 *
 * A node sends only on sessions that it dialled (README.md), so such a member would never receive anything. It
 * therefore dials its peers and offers an extra connection for each lane on which it has no incoming session. Once both
 * ends have proven their keys, they swap roles, and the peer starts a handshake on the same connection. The result is
 * an ordinary session.
 */
#include <string.h>

#include "node/peers/internal.h"

/* Dial a suspected clone twice in short succession, because it ignores a single report. */
#define BESIDE_AGAIN_MS 4000
#define BESIDE_PAUSE_MS 30000

/* ---- making offers ----------------------------------------------------------------------------------------------- */

static int offer_opened(struct link *l, const struct hello *hello, const uint8_t *key) {
    struct peer *peer = peer_find(l->peers, l->node);
    (void)hello;
    if (memcmp(l->called, key, sizeof(l->called)) != 0) {
        return ERR_AUTH;
    }
    peer->offers[l->lane].link = NULL;
    link_turn(l, l->peers->session_events);
    return 0;
}

static void offer_closed(struct link *l, int status) {
    (void)status;
    peer_find(l->peers, l->node)->offers[l->lane].link = NULL;
}

static const struct link_events offer_events = {.opened = offer_opened, .closed = offer_closed};

static void offer(struct peer *peer, enum lane lane, const char *addr) {
    struct offer *o = &peer->offers[lane];
    struct link *l;
    if (link_dial(peer->peers, addr, &offer_events, &l)) {
        return;
    }
    l->node = peer->node;
    memcpy(l->called, peer->dh, sizeof(l->called));
    l->role = LINK_OFFERED;
    l->path = PATH_CALLBACK;
    l->lane = lane;
    o->link = l;
}

/*
 * An incoming session has carried no ping for a long time. The peer may have lost it in a power cut, and cannot dial a
 * new one.
 */
static bool is_stale(const struct peer *peer, const struct link *in, uint64_t now) {
    return now >= peer->contact_ms + PEERS_STALE_MS && now >= in->opened_ms + PEERS_STALE_MS;
}

/*
 * Returns the address of a suspected clone of a reachable peer, or NULL. A clone learns of the duplicate only from
 * nodes that reach the original. The address is one that was signed by an incarnation at least as new as the accepted
 * one, or the member table's if that differs from the announced one.
 */
static const char *clone_address(const struct peer *peer, int lane) {
    const struct members *m = peer->peers->members;
    const struct member *row = m ? members_find(m, peer->node) : NULL;
    const struct address_list *w = &peer->at->is;
    if (lane != LANE_CONTROL || !peer->alive) {
        return NULL;
    }
    if (peer->other.life >= incarnation_accepted(peer) && strcmp(peer->other.addr, w->announced.addr) != 0) {
        return peer->other.addr;
    }
    bool listed = row && w->announced.life != 0 && strcmp(row->addr, w->announced.addr) != 0;
    return listed && strcmp(row->addr, w->addrs[0]) == 0 ? w->addrs[0] : NULL;
}

static void offer_to_clone(struct peer *peer, enum lane lane, uint64_t now) {
    struct offer *o = &peer->offers[lane];
    const char *place = clone_address(peer, lane);
    if (place && !o->link && now >= o->beside_ms) {
        o->again = !o->again;
        o->beside_ms = now + (o->again ? BESIDE_AGAIN_MS : BESIDE_PAUSE_MS);
        o->beside = true;
        offer(peer, lane, place);
    }
}

/* For how long the peer has failed to connect to this node, although this node reaches it directly. */
static uint64_t uncalled_ms(struct peer *peer, uint64_t now) {
    const struct link *in = peer->in[LANE_CONTROL], *out = peer->out[LANE_CONTROL];
    if (!out || out->state != LINK_OPEN || out->path != PATH_DIRECT || (in && in->path != PATH_RELAYED)) {
        peer->uncalled_since_ms = 0;
        return 0;
    }
    peer->uncalled_since_ms = peer->uncalled_since_ms ? peer->uncalled_since_ms : now;
    return now - peer->uncalled_since_ms;
}

/* Before FEATURE_RELAYS, peers dial any announced address and accept no offer meanwhile. A node behind NAT therefore
 * withdraws a local address that has proved useless. */
static void conceal_useless_address(struct peers *p, uint64_t waited_ms) {
    if (versions_allow_relays(p)) {
        address_conceal(p, false);
    } else if (waited_ms >= PEERS_DETOUR_MS && address_unlisted(p) && !p->reached) {
        address_conceal(p, true);
    }
}

static bool needs_offers(const struct peer *peer, uint64_t waited_ms) {
    const struct peers *p = peer->peers;
    const struct link *in = peer->in[LANE_CONTROL], *out = peer->out[LANE_CONTROL];
    if (peer->distant || (out && out->path != PATH_DIRECT) || (address_behind_nat(peer) && !peer->path.direct_works)) {
        return false;
    }
    if (address_none(p)) {
        return true;
    }
    if (in && in->path != PATH_RELAYED) {
        return in->path == PATH_CALLBACK;
    }
    return versions_allow_relays(p) && (address_unlisted(p) || waited_ms >= p->params.detour_ms);
}

/*
 * Offers go to the peer's most likely address. They also go to a peer that refuses this node for lost writes, because
 * this node needs incoming messages to recover.
 */
void callback_offer(struct peer *peer) {
    uint64_t now = clock_now_ms(peer->peers->params.clock);
    uint64_t waited_ms = uncalled_ms(peer, now);
    conceal_useless_address(peer->peers, waited_ms);
    if (!needs_offers(peer, waited_ms)) {
        return;
    }
    for (int lane = 0; lane < LANES; lane++) {
        struct offer *o = &peer->offers[lane];
        if (peer->in[lane] && is_stale(peer, peer->in[lane], now)) {
            link_close(peer->in[lane], NULL);
        } else if (peer->in[lane] && peer->in[lane]->path != PATH_RELAYED) {
            o->pause_ms = PEERS_REDIAL_MIN_MS;
            offer_to_clone(peer, (enum lane)lane, now);
        } else if (o->link && o->beside) {
            link_close(o->link, NULL); /* it goes to a suspected clone, but the peer itself needs one now */
        } else if (!peer->gone && !o->link && now >= o->next_ms) {
            o->beside = false;
            o->pause_ms = o->pause_ms * 2 < PEERS_REDIAL_MAX_MS ? o->pause_ms * 2 : PEERS_REDIAL_MAX_MS;
            o->next_ms = now + o->pause_ms;
            offer(peer, (enum lane)lane, peer->at->is.addrs[0]);
        }
    }
}

/* ---- accepting offers -------------------------------------------------------------------------------------------- */

static bool is_dead_callback(const struct peer *peer, const struct link *out) {
    return out->path == PATH_CALLBACK && out->state == LINK_OPEN && !peers_alive(peer->peers, peer->node) &&
           clock_now_ms(peer->peers->params.clock) >= out->opened_ms + PEERS_SETTLED_MS;
}

/* A router may drop a dial silently. The dial then lasts until its timeout, and the next one begins at once. */
static bool is_futile_dial(const struct peer *peer, const struct link *out) {
    const struct peers *p = peer->peers;
    return out->path == PATH_DIRECT && out->state == LINK_CONNECTING && !peer->path.direct_works &&
           peer->path.failing_since_ms != 0 &&
           clock_now_ms(p->params.clock) >= peer->path.failing_since_ms + p->params.detour_ms;
}

int callback_take(struct link *l, struct peer *peer, enum lane lane) {
    const struct link *out = peer ? peer->out[lane] : NULL;
    if (!peer || peer->gone) {
        return ERR_AUTH;
    }
    if (out && (out->path == PATH_RELAYED || is_dead_callback(peer, out) || is_futile_dial(peer, out))) {
        link_close(peer->out[lane], NULL); /* the peer's next offer takes its place */
    }
    bool relays = versions_allow_relays(l->peers);
    if (out || (relays && peer->path.direct_works)) {
        link_close(l, NULL);
        return ERR_CLOSED;
    }
    l->path = PATH_CALLBACK;
    l->node = peer->node;
    l->lane = lane;
    memcpy(l->called, peer->dh, sizeof(l->called));
    peer->out[lane] = l;
    link_turn(l, l->peers->session_events);
    return 0;
}
