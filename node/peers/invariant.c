/* Checks that the counters of node/peers match the links, requests and peers that they count. */
#include "node/peers/internal.h"

static void links_invariant(const struct peers *p) {
    const struct link *link;
    uint32_t unauthenticated = 0, knocked = 0;
    TAILQ_FOREACH(link, &p->links, link) {
        bool counted = !link->dialled && link->role != LINK_MEMBER && link->role != LINK_CIRCUIT;
        if (counted && link->role == LINK_UNAUTHENTICATED) {
            unauthenticated++;
        }
        if (counted && link->role != LINK_UNAUTHENTICATED) {
            knocked++;
        }
        CHECK(link->state != LINK_OPEN || (link->session && link->opened));
        CHECK(link->state != LINK_RAW || (!link->session && link->role == LINK_CIRCUIT));
        CHECK(link->state != LINK_CONNECTING || link->dialled);
    }
    CHECK(unauthenticated == p->unauthenticated && knocked == p->knocked);
}

static void sessions_invariant(const struct peer *peer) {
    for (enum lane lane = 0; lane < LANES; lane++) {
        const struct link *in = peer->in[lane];
        const struct link *out = peer->out[lane];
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
