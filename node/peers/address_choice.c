/*
 * Selects the address at which to dial a member, from the list that addresses.c maintains.
 *
 * Every second attempt uses the first address, and the others take turns. While no majority is reachable, the other
 * members' addresses are tried too, because a router that has lost its DHCP leases may have swapped them.
 */
#include <stdio.h>
#include <string.h>

#include "crypto/majority.h"
#include "node/base/address_text.h"
#include "node/peers/internal.h"

/*
 * Returns true if the address belongs to this node, or to another member with a direct session. A machine that lost its
 * disk rejoins as a new member at the old address, and the table lists both until the old one is removed.
 */
static bool is_taken(const struct peer *peer, const char *addr) {
    const struct peers *p = peer->peers;
    if (strcmp(addr, p->own.addr) == 0) {
        return true;
    }
    if (!peer->search.mistaken) {
        return false;
    }
    for (const struct peer *other = p->peers; other; other = other->hh.next) {
        const struct link *link = other->out[LANE_CONTROL];
        bool reached = other != peer && link && link->state == LINK_OPEN && link->path == PATH_DIRECT;
        if (reached && strcmp(other->redial[LANE_CONTROL].addr, addr) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_part_time(const struct peers *p, uint32_t node) {
    const struct member *row = p->members ? members_find(p->members, node) : NULL;
    return row && row->role == MEMBER_PART_TIME;
}

/* A part-time node searches for the others, so they need not search for it. */
bool address_majority(const struct peers *p) {
    uint32_t count = 1, reachable = 1;
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        const bool is_excused = !peer->alive && is_part_time(p, peer->node) && !is_part_time(p, p->self);
        if (!peer->gone && !is_excused) {
            count++;
        }
        if (peer->alive) {
            reachable++;
        }
    }
    return is_majority(reachable, count);
}

/* Returns member k / 2's address from the table (even k) or from its announcement (odd k), or "" if it has none. */
static const char *member_address_at(const struct peers *p, size_t k) {
    const struct member *row = members_at(p->members, k / 2);
    if (row->state == MEMBER_GONE) {
        return "";
    }
    const struct peer *peer = peer_find(p, row->node);
    if (peer && k % 2 == 1) {
        return peer->at->is.announced.addr;
    }
    return row->addr;
}

/* A seed without a port is a domain. */
const char *address_domain(struct peers *p, size_t *at) {
    const struct address_list *seeds = &located_of(p, p->self)->is;
    while (*at < PEERS_ADDRS) {
        const char *seed = seeds->addrs[(*at)++];
        if (seed[0] != '\0' && !strchr(seed, ':')) {
            return seed;
        }
    }
    return NULL;
}

void address_named(struct peers *p, const char *addr) {
    for (size_t i = 0; i < PEERS_NAMED; i++) {
        if (strcmp(p->named[i], addr) == 0) {
            return;
        }
    }
    memset(p->named[p->named_next], 0, sizeof(p->named[0]));
    memcpy(p->named[p->named_next], addr, strlen(addr));
    p->named_next = (p->named_next + 1) % PEERS_NAMED;
}

/*
 * While no majority is reachable, returns the next address at which any member might be: a seed, an address from a seed
 * domain, or another member's listed or announced address. Otherwise returns NULL.
 */
static const char *next_stray_address(struct peer *peer) {
    const struct peers *p = peer->peers;
    size_t given = PEERS_ADDRS + PEERS_NAMED;
    size_t count = given + 2 * members_count(p->members);
    if (address_majority(p)) {
        return NULL;
    }

    const struct located *seeds = located_of(peer->peers, p->self);
    for (size_t i = 0; i < count; i++) {
        size_t k = peer->search.strays++ % count;
        const char *addr;
        if (k < PEERS_ADDRS) {
            addr = seeds->is.addrs[k];
        } else if (k < given) {
            addr = p->named[k - PEERS_ADDRS];
        } else {
            addr = member_address_at(p, k - given);
        }
        if (strchr(addr, ':') != NULL && address_list_find(&peer->at->is, addr) == PEERS_ADDRS) {
            return addr;
        }
    }
    return NULL;
}

/* A peer that announces no address is not dialled where it once was. Without a majority it is still searched for: it
 * may have become the only reachable node, at an address from --peer. */
bool address_guess(struct peer *peer, char out[MEMBER_ADDR_SIZE]) {
    const struct address_list *list = &peer->at->is;
    unsigned count = 1;
    if (strcmp(list->addrs[0], MEMBER_ADDR_NONE) != 0) {
        count = address_list_count(list);
    }

    for (unsigned i = 0; i < 2 * count; i++) {
        /* Even turns use the first address. Odd turns cycle through the others, and then through one stray address. */
        unsigned turn = peer->search.tries++;
        unsigned other = 1 + turn / 2 % count;
        const char *addr;
        if (turn % 2 == 0) {
            addr = list->addrs[0];
        } else if (other < count) {
            addr = list->addrs[other];
        } else {
            addr = next_stray_address(peer);
        }
        if (addr && strcmp(addr, MEMBER_ADDR_NONE) != 0 && !is_taken(peer, addr)) {
            memcpy(out, addr, strlen(addr) + 1);
            return true;
        }
    }
    return false;
}

/* The router from which the peer dials may forward the port that the peer announces. A name is left to work again,
 * because it enters the table only when a member dials it. */
bool address_at_source(const struct peer *peer, char out[MEMBER_ADDR_SIZE]) {
    const struct link *in = peer->in[LANE_CONTROL];
    const char *announced = peer->at->is.announced.addr, *port = strrchr(announced, ':');
    if (!in || in->path != PATH_DIRECT || !address_is_numeric(announced)) {
        return false;
    }
    const char *source = net_peer_name(in->conn);
    if (!address_is_numeric(source) || address_is_loopback(source)) {
        return false;
    }
    (void)snprintf(out, MEMBER_ADDR_SIZE, "%.*s%s", (int)(strrchr(source, ':') - source), source, port);
    return strcmp(out, peer->at->is.addrs[0]) != 0 && !is_taken(peer, out);
}

bool address_choose(struct peer *peer, enum lane lane) {
    const struct address_list *list = &peer->at->is;
    const struct link *control = peer->out[LANE_CONTROL];
    unsigned count = address_list_count(list);
    char *out = peer->redial[lane].addr;
    if (strcmp(list->addrs[0], MEMBER_ADDR_NONE) == 0) {
        return false; /* the peer will offer a connection */
    }
    if (lane != LANE_CONTROL && control && control->state == LINK_OPEN) {
        memcpy(out, peer->redial[LANE_CONTROL].addr, MEMBER_ADDR_SIZE);
        return true;
    }

    /*
     * Only the control lane searches. Both lanes are dialled at once after a disconnection, and the second would
     * otherwise get a stale address.
     */
    if (lane != LANE_CONTROL && count > 0 && !is_taken(peer, list->addrs[0])) {
        memcpy(out, list->addrs[0], MEMBER_ADDR_SIZE);
        return true;
    }
    return address_guess(peer, out);
}
