/* A firewall or a router keeps established sessions after a port has closed. Only a new connection shows whether a
 * member could still serve as a relay (I22). */
#include <string.h>

#include "crypto/minmax.h"
#include "node/peers/internal.h"

#define KNOWN_PER_MEMBER_MS 100 /* All members check the same few, so a large swarm keeps its results longer (I14). */
#define CONNECT_MS 200          /* beyond the expected time */
#define OVERLOADED_PAUSE_MS 5000

static void conclude(struct peer *peer, bool is_closed) {
    peer->port.is_closed = is_closed;
    peer->port.known_ms = clock_now_ms(peer->peers->params.clock);
}

void port_check_note_open(struct peer *peer) {
    conclude(peer, false);
}

static int check_opened(struct link *link, const struct hello *hello, const uint8_t *key) {
    struct peer *peer = peer_find(link->peers, link->node);
    (void)hello;
    if (memcmp(peer->dh, key, sizeof(peer->dh)) != 0) {
        return ERR_AUTH;
    }
    conclude(peer, false);
    peer->port.connect_ms = (uint32_t)(link->began_ms - peer->port.dialled_ms);
    link_close(link, NULL);
    return 0;
}

/* Running out of descriptors or memory is no evidence. Nor is a check that a later connection has overtaken. */
static void check_closed(struct link *link, int status) {
    struct peer *peer = peer_find(link->peers, link->node);
    CHECK(peer->port.check == link);
    peer->port.check = NULL;
    if (status != ERR_NO_FILES && status != ERR_NOMEM && peer->port.known_ms < link->began_ms) {
        conclude(peer, true);
    }
}

static const struct link_events check_events = {.opened = check_opened, .closed = check_closed};

/* The session has the resolved address, so a slow name server does not count. */
static void begin_check(struct peer *peer, const struct link *control) {
    struct peer_port *port = &peer->port;
    port->dialled_ms = clock_now_ms(peer->peers->params.clock);
    port->is_overdue = false;
    if (link_dial(peer->peers, net_peer_name(control->conn), &check_events, &port->check) == 0) {
        port->check->role = LINK_TRIAL;
        port->check->node = peer->node;
        memcpy(port->check->called, peer->dh, sizeof(peer->dh));
    }
}

/* Most routers drop the dial silently. The peer's kernel responds however slow its process is, but a full uplink
 * delays that, as it did the last time. The first call after the deadline does not conclude that, because this process
 * may have been stalled, and has not polled the socket since. */
static void watch_deadline(struct peer *peer, uint64_t now) {
    struct peer_port *port = &peer->port;
    const uint64_t limit_ms = CONNECT_MS + MAX(peer->round_trip_ms, 2 * (uint64_t)port->connect_ms);
    if (port->check->state != LINK_CONNECTING || now < port->check->began_ms + limit_ms) {
        return;
    }
    if (port->is_overdue && port->known_ms < port->check->began_ms) {
        port->is_closed = true;
    }
    port->is_overdue = true;
}

/* Slow handshakes must cause no more of them (I14). */
static bool is_overloaded(const struct peer *peer) {
    return overload_is_slow(peer) || peer->peers->overload.stall_ms >= OVERLOAD_SLOW_MS;
}

static bool has_direct_session(const struct peer *peer) {
    const struct link *control = peer_open_link(peer, LANE_CONTROL);
    return control && control->path == PATH_DIRECT;
}

static bool is_known(const struct peer *peer, uint64_t now) {
    return now < peer->port.known_ms + KNOWN_PER_MEMBER_MS * members_count(peer->peers->members);
}

bool peers_check_port(struct peers *p, uint32_t node, bool is_essential) {
    struct peer *peer = peer_find(p, node);
    const uint64_t now = clock_now_ms(p->params.clock);
    if (!has_direct_session(peer) || is_known(peer, now)) {
        return false;
    }

    struct peer_port *port = &peer->port;
    if (port->check) {
        watch_deadline(peer, now);
    } else if (!is_overloaded(peer) || (is_essential && now >= port->dialled_ms + OVERLOADED_PAUSE_MS)) {
        begin_check(peer, peer_open_link(peer, LANE_CONTROL));
    }
    return port->check && !(port->is_closed && port->is_overdue);
}

uint64_t peers_port_unchecked_ms(const struct peers *p, uint32_t node) {
    const struct peer *peer = peer_find(p, node);
    const uint64_t now = clock_now_ms(p->params.clock);
    if (!has_direct_session(peer) || is_known(peer, now) || peer->port.is_closed) {
        return 0;
    }
    return now - peer->port.known_ms;
}
