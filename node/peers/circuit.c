/*
 * The two ends of a circuit through a relay (relay.c).
 *
 *   caller: dials the relay ──its key──▶ waits for CIRCUIT_READY ──▶ knocks and starts the handshake with the callee
 *   callee: PEER_CIRCUIT ──▶ dials the relay ──its key──▶ accepts a session as on any new connection
 *
 * The session between the ends authenticates and encrypts as on a direct connection. A relay that connects the wrong
 * node, or changes a byte, only breaks it.
 */
#include <string.h>

#include "node/peers/internal.h"

#define RESPONSES_MAX \
    (PEERS_UNAUTHENTICATED_MAX / 2) /* invitations from one relay whose caller is not authenticated yet */

/* Backpressure from a slow callee closes the caller's TCP window for seconds at a time, and the kernel counts that as a
 * stall. A failed relay or callee is still noticed quickly, on the control lane. */
#define BULK_STALL_MS 30000

static int dial_relay(struct peer *relay, enum lane lane, const struct link_events *events, struct link **ret_link) {
    struct link *l;
    int rc = link_dial(relay->peers, relay->at->is.addrs[0], events, &l);
    if (rc) {
        return rc;
    }
    memcpy(l->called, relay->dh, sizeof(l->called));
    l->role = LINK_CIRCUIT;
    l->lane = lane;
    l->path = PATH_RELAYED;
    l->relay = relay->node;
    *ret_link = l;
    return 0;
}

/* ---- the caller -------------------------------------------------------------------------------------------------- */

static const struct link_events caller_events;

static int caller_opened(struct link *l, const struct hello *hello, const uint8_t *key) {
    (void)hello;
    if (memcmp(l->called, key, sizeof(l->called)) != 0) {
        return ERR_AUTH;
    }
    link_go_raw(l, &caller_events);
    return 0;
}

static int caller_spliced(struct link *l, const uint8_t *bytes, size_t size) {
    if (size != 1 || bytes[0] != CIRCUIT_READY) {
        return ERR_PROTOCOL;
    }
    if (l->lane == LANE_BULK) {
        net_set_stall_ms(l->conn, BULK_STALL_MS);
    }
    memcpy(l->called, peer_find(l->peers, l->node)->dh, sizeof(l->called));
    return link_dial_again(l, l->peers->session_events);
}

static void caller_closed(struct link *l, int status) {
    l->peers->session_events->closed(l, status);
}

static const struct link_events caller_events = {
    .opened = caller_opened, .raw = caller_spliced, .closed = caller_closed};

int circuit_dial(struct peer *relay, enum lane lane, struct link **ret_link) {
    return dial_relay(relay, lane, &caller_events, ret_link);
}

/* ---- the callee -------------------------------------------------------------------------------------------------- */

static int callee_opened(struct link *l, const struct hello *hello, const uint8_t *key) {
    (void)hello;
    if (memcmp(l->called, key, sizeof(l->called)) != 0) {
        return ERR_AUTH;
    }
    link_turn(l, l->peers->session_events);
    return 0;
}

static void callee_closed(struct link *l, int status) {
    (void)l; /* the relay closes the caller's connection, and the caller retries */
    (void)status;
}

static const struct link_events callee_events = {.opened = callee_opened, .closed = callee_closed};

static uint32_t responses_pending(const struct peer *relay) {
    uint32_t count = 0;
    const struct link *l;
    TAILQ_FOREACH(l, &relay->peers->links, link) {
        count += l->relay == relay->node && l->circuit != 0 && !(l->role == LINK_MEMBER && l->opened);
    }
    return count;
}

int circuit_frame(struct link *l, const uint8_t *frame, size_t size) {
    struct peer *relay = peer_find(l->peers, l->node);
    struct peer_circuit invitation;
    struct link *response;
    if (peer_circuit_decode(frame, size, &invitation)) {
        return ERR_PROTOCOL;
    }
    if (versions_allow_relays(l->peers) && responses_pending(relay) < RESPONSES_MAX &&
        dial_relay(relay, invitation.lane, &callee_events, &response) == 0) {
        response->circuit = invitation.id;
    }
    return 0;
}
