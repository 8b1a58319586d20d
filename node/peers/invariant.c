/* Checks that the counters of node/peers match the links, requests and peers that they count. */
#include "node/peers/internal.h"

static void links_invariant(const struct peers *p) {
    const struct link *l;
    uint32_t unauthenticated = 0, knocked = 0;
    TAILQ_FOREACH(l, &p->links, link) {
        bool counted = !l->dialled && l->role != LINK_MEMBER && l->role != LINK_CIRCUIT;
        unauthenticated += counted && l->role == LINK_UNAUTHENTICATED;
        knocked += counted && l->role != LINK_UNAUTHENTICATED;
        CHECK(l->state != LINK_OPEN || (l->session && l->opened));
        CHECK(l->state != LINK_RAW || (!l->session && l->role == LINK_CIRCUIT));
        CHECK(l->state != LINK_CONNECTING || l->dialled);
    }
    CHECK(unauthenticated == p->unauthenticated && knocked == p->knocked);
}

static void sessions_invariant(const struct peer *peer) {
    for (enum lane lane = 0; lane < LANES; lane++) {
        const struct link *in = peer->in[lane], *out = peer->out[lane];
        CHECK(!in || (!in->dialled && in->role == LINK_MEMBER && in->node == peer->node && in->lane == lane));
        CHECK(!out || (out->node == peer->node && out->lane == lane));
    }
}

void peers_invariant(const struct peers *p) {
    size_t calls = 0, relayed = 0, loans = 0, circuits = 0;
    links_invariant(p);
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        sessions_invariant(peer);
        calls += peer->call_count;
        relayed += peer->relayed;
        loans += peer->relay_loans;
        circuits += peer->circuit_count;
    }
    CHECK(calls <= p->call_count); /* This node and the joiners have no struct peer. */
    CHECK((p->call_count == 0) == TAILQ_EMPTY(&p->calls));
    CHECK(relayed == p->relayed && loans == p->relay_loans);
    CHECK((circuits == 0) == (p->circuits == NULL));
}
