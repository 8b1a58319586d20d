/* Who can be told something. Hearing somebody is one direction of a path, being heard the other: each node says in its
 * pings whom it does not hear. So a member that cannot be told, and is heard by another that can, is asked through that
 * one: a path that is broken between two of them is no reason to fail.
 *
 * One hop, and no more: whoever passes a question on has a path of its own, or says that there is none. What is passed
 * on are questions of which the answer does not depend on who asks. */
#include "node/peers/internal.h"

#define DEAF_MS 1000 /* from the first ping on a session until it has been heard, and that was said */

static bool is_out(const struct peers *p, uint32_t node) {
    const struct member *row = members_find(p->members, node);
    return row && row->state != MEMBER_UP && row->state != MEMBER_DRAINING;
}

static void note_unheard(const struct peers *p, bool out_too, struct peer_ping *out) {
    for (const struct peer *peer = p->peers; peer && out->unheard_count < PEER_UNHEARD_MAX; peer = peer->hh.next) {
        if (!peer->alive && !peer->gone && is_out(p, peer->node) == out_too) {
            out->unheard[out->unheard_count++] = peer->node;
        }
    }
}

/* Those first that somebody may want. */
void reach_note(const struct peers *p, struct peer_ping *out) {
    out->unheard_count = 0;
    note_unheard(p, false, out);
    note_unheard(p, true, out);
}

static bool names(const struct peer_ping *ping, uint32_t node) {
    for (uint32_t i = 0; i < ping->unheard_count; i++) {
        if (ping->unheard[i] == node) {
            return true;
        }
    }
    return false;
}

bool reach_misses(const struct peer *peer, uint32_t node) {
    return names(&peer->ping, node);
}

/* Whoever has a full list may have left out others. */
static bool hears(const struct peer *peer, uint32_t node) {
    return !names(&peer->ping, node) && peer->ping.unheard_count < PEER_UNHEARD_MAX;
}

/* It hears nothing of what it is told. Somebody who does not take this life for the one that counts does not listen for
 * that reason, and answers. */
bool reach_deaf(const struct peer *peer) {
    const struct peers *p = peer->peers;
    const struct link *l = peer->out[LANE_CONTROL];
    uint64_t now = clock_now_ms(p->params.clock);
    return l && l->state == LINK_OPEN && now >= l->opened_ms + DEAF_MS && now >= p->unfit_ms + DEAF_MS && peer->noted &&
           !hears(peer, p->self) && peer->ping.unheard_count < PEER_UNHEARD_MAX;
}

/* They were distant a moment ago: the session is being dialled. */
static bool is_met(const struct peer *peer) {
    return peer->met_ms != 0 && clock_now_ms(peer->peers->params.clock) < peer->met_ms + PEERS_SETTLED_MS;
}

bool peers_alive(const struct peers *p, uint32_t node) {
    const struct peer *peer = node == p->self ? NULL : peer_find(p, node);
    const struct link *l = peer ? peer->out[LANE_CONTROL] : NULL;
    bool told = l && l->state == LINK_OPEN && !reach_deaf(peer);
    return node == p->self || (peer && peer->alive && (told || peer->distant || is_met(peer)));
}

/* Whoever misses too many to name them all may miss anybody. */
bool reach_missed(const struct peers *p, uint32_t node) {
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        const struct peer_ping *ping = &peer->ping;
        bool full = ping->unheard_count == PEER_UNHEARD_MAX && !is_out(p, ping->unheard[PEER_UNHEARD_MAX - 1]);
        if (peer->node != node && peer->alive && !peer->distant && (full || names(ping, node))) {
            return true;
        }
    }
    return false;
}

static bool passes_on(const struct peer *peer, uint32_t node) {
    return peer->node != node && hears(peer, node) && peers_alive(peer->peers, peer->node);
}

/* Most of those who can be asked hear it: a member that is down is not, and whoever says otherwise would answer for it.
 */
static bool is_there(const struct peers *p, uint32_t node) {
    uint32_t asked = 0, hear = 0;
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        asked += peer->node != node && peers_alive(p, peer->node);
        hear += passes_on(peer, node);
    }
    return 2 * hear > asked;
}

bool peers_reaches(const struct peers *p, uint32_t node) {
    const struct peer *peer = peer_find(p, node);
    return peers_alive(p, node) || (peer && !peer->gone && is_there(p, node));
}

bool reach_may_pass(enum peer_op op) {
    return op == OP_PROPOSE || op == OP_QUERY || op == OP_CHUNK_PUT || op == OP_CHUNK_GET || op == OP_CHUNK_SIZES ||
           op == OP_CHUNK_COPIES || op == OP_POLICY_CHANGED || op == OP_CODED_BUCKET;
}

/* Any of those who can, so that none has to do it for all. */
uint32_t reach_through(const struct peers *p, uint32_t node) {
    uint32_t count = 0, chosen = 0;
    for (const struct peer *peer = is_there(p, node) ? p->peers : NULL; peer; peer = peer->hh.next) {
        if (passes_on(peer, node) && random_u64(p->params.random) % ++count == 0) {
            chosen = peer->node;
        }
    }
    return chosen;
}
