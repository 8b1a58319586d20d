/* Keeps outdated programs out of an upgraded swarm, such as an old program on a directory restored from a backup.
 *
 * Release 361ed56 rejects a handshake with version fields, so a node sends them only after finalization, and only when
 * it dials: an old joiner must still be able to connect and learn why it cannot join. A current node that has missed
 * the finalization sends no version fields either. It is refused once, and sends them to that peer from then on. */
#include <inttypes.h>

#include "node/peers/internal.h"

#define OUTDATED_LOG_MS 5000 /* long enough for a current program to have learned the version */
#define OUTDATED_LOG_AGAIN_MS 60000

void peers_set_protocol(struct peers *p, uint32_t active) {
    CHECK(active >= p->protocol_active && active <= p->params.protocol_newest);
    p->protocol_active = active;
}

bool peers_has_feature(const struct peers *p, enum feature feature) {
    return p->protocol_active >= feature_version(feature);
}

/* A node that has lost its record of the active version reads it from the root group, and behind NAT it needs callbacks
 * and circuits to get there (I12). One member's report is enough for those, because nothing is stored. */
bool versions_allow_relays(const struct peers *p) {
    return p->relays_reported || peers_has_feature(p, FEATURE_RELAYS);
}

void versions_fill_hello(const struct link *link, struct hello *hello) {
    const struct peers *p = link->peers;
    const struct peer *peer = NULL;
    if (link->node) {
        peer = peer_find(p, link->node);
    }
    bool to_member = link->dialled && (peer || link->role == LINK_CIRCUIT);
    bool checked =
        peers_has_feature(p, FEATURE_VERSION_CHECKS) || p->relays_reported || (peer && peer->versions.wanted);
    if (to_member && checked) {
        hello->protocol_newest = p->params.protocol_newest;
        hello->protocol_active = p->protocol_active;
    }
}

static void log_outdated(struct peer *peer, uint32_t node, uint32_t newest, uint32_t active) {
    const struct peers *p = peer->peers;
    uint64_t now_ms = clock_now_ms(p->params.clock);
    if (peer->versions.log_ms == 0) {
        peer->versions.log_ms = now_ms + OUTDATED_LOG_MS;
    } else if (now_ms >= peer->versions.log_ms) {
        peer->versions.log_ms = now_ms + OUTDATED_LOG_AGAIN_MS;
        log_event(p->params.log, LOG_UPGRADE, LOG_FIELDS({"node", node}, {"protocol", active}),
                  "node %" PRIu32 " is refused: its program supports protocol version %" PRIu32
                  ", but the swarm runs version %" PRIu32 "; install a newer release on it",
                  node, newest, active);
    }
}

bool versions_accept(struct peer *peer, const struct hello *hello) {
    const struct peers *p = peer->peers;
    uint32_t newest = protocol_from_field(hello->protocol_newest);
    if (hello->protocol_active > p->params.protocol_newest) {
        log_outdated(peer, p->self, p->params.protocol_newest, hello->protocol_active);
        return false;
    }
    /* An offer carries no messages, and is the only way to dial a node behind NAT. */
    if (hello->role == HELLO_OFFER) {
        return true;
    }
    if (newest < p->protocol_active) {
        log_outdated(peer, peer->node, newest, p->protocol_active);
        return false;
    }
    peer->versions.log_ms = 0;
    return true;
}

void versions_refused(struct peer *peer, uint32_t active) {
    struct peers *p = peer->peers;
    peer->versions.wanted = active > PROTOCOL_BASE && active <= p->params.protocol_newest;
    if (peer->versions.wanted && active >= feature_version(FEATURE_RELAYS)) {
        p->relays_reported = true;
    }
    if (active > p->params.protocol_newest) {
        log_outdated(peer, p->self, p->params.protocol_newest, active);
    }
}
