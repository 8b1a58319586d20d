/*
 * Distributes the members' addresses and selects the one to dial.
 *
 * Each member announces its address on every control session that it opens. The announcement is signed and carries a
 * rising number, and receivers forward new ones. One session with any member is thus enough to find all the others,
 * without a quorum; the member table follows later. An address is only a hint: the key identifies the node.
 *
 * Each member has a list of PEERS_ADDRS addresses, and the last is dropped when it overflows:
 *
 *   announced by the member ──▶ first ──reached there──▶ stays first
 *   from the member table ────▶ last  ──reached there──▶ first
 *
 * Every second attempt uses the first address, and the others take turns. While no majority is reachable, the other
 * members' addresses are tried too, because a router that has lost its DHCP leases may have swapped them.
 */
#include <stdlib.h>
#include <string.h>

#include "node/peers/internal.h"

#define ADDRESS_CONTEXT "shoal address 1"
#define ADDRESS_ANNOUNCEMENTS_MAX 10 /* announcements per second from a member about itself */
#define ADDRESS_PASS_MS 1000         /* minimum interval between forwarded announcements of one member */

/*
 * The signed bytes. They include the swarm id, so that an announcement cannot be replayed in a swarm that the node
 * joins later.
 */
struct address_proof {
    uint8_t context[sizeof(ADDRESS_CONTEXT)];
    uint8_t swarm[SWARM_ID_SIZE];
    uint8_t life[8], count[8];
    char addr[MEMBER_ADDR_SIZE];
};

static void prove(const struct peers *p, const struct peer_address *a, struct address_proof *out) {
    memcpy(out->context, ADDRESS_CONTEXT, sizeof(out->context));
    memcpy(out->swarm, p->swarm, sizeof(out->swarm));
    put_u64(out->life, a->life);
    put_u64(out->count, a->count);
    memcpy(out->addr, a->addr, sizeof(out->addr));
}

/* ---- this node's address ----------------------------------------------------------------------------------------- */

static void sign(struct peers *p) {
    struct address_proof proof;
    p->own.node = p->self;
    p->own.life = p->claim.life.number;
    p->own.count++;
    prove(p, &p->own, &proof);
    identity_sign(p->params.identity, &proof, sizeof(proof), p->own.signature);
}

bool address_own(struct peers *p, struct buf *out) {
    if (p->own.addr[0] == '\0') {
        return false;
    }
    if (p->own.life != p->claim.life.number) {
        sign(p);
    }
    peer_address_frame(&p->own, out);
    return true;
}

void address_announce(struct link *l) {
    if (address_own(l->peers, &l->out)) {
        link_queue(l);
    }
}

/*
 * Closes the connections dialled from this node's old address. They are dead, and the kernel would take seconds to
 * notice.
 */
static void close_dialled_links(struct peer *peer) {
    for (int lane = 0; lane < LANES; lane++) {
        struct link *l = peer->out[lane];
        peer->redial[lane].backoff_ms = PEERS_REDIAL_MIN_MS;
        if (l) {
            link_close(l, NULL);
        }
    }
}

static void announce(struct peers *p, const char *addr, bool moved) {
    struct peer *peer;
    CHECK(p->known && strlen(addr) < sizeof(p->own.addr));
    if (strcmp(p->own.addr, addr) == 0) {
        return;
    }
    memset(p->own.addr, 0, sizeof(p->own.addr));
    memcpy(p->own.addr, addr, strlen(addr));
    p->own.life = 0;
    p->reached = p->reached_from_nat = false;
    for (peer = p->peers; peer; peer = peer->hh.next) {
        struct link *l = peer->out[LANE_CONTROL];
        if (moved) {
            close_dialled_links(peer);
        } else if (l && l->state == LINK_OPEN) {
            address_announce(l);
        }
    }
}

void peers_set_addr(struct peers *p, const char *addr) {
    p->concealed[0] = '\0';
    announce(p, addr, p->reached || (address_unlisted(p) && !address_none(p)));
}

void address_conceal(struct peers *p, bool conceal) {
    if (conceal && !address_none(p)) {
        memcpy(p->concealed, p->own.addr, sizeof(p->concealed));
        announce(p, MEMBER_ADDR_NONE, false);
    } else if (!conceal && p->concealed[0] != '\0') {
        announce(p, p->concealed, false);
        p->concealed[0] = '\0';
    }
}

int met_frame(struct link *l, const uint8_t *frame, size_t size) {
    struct peers *p = l->peers;
    struct peer_met met;
    if (peer_met_decode(frame, size, &met)) {
        return ERR_PROTOCOL;
    }
    if (strcmp(met.addr, p->own.addr) == 0) {
        *(address_behind_nat(peer_find(p, l->node)) ? &p->reached_from_nat : &p->reached) = true;
    }
    return 0;
}

bool address_none(const struct peers *p) {
    return strcmp(p->own.addr, MEMBER_ADDR_NONE) == 0;
}

bool address_unlisted(const struct peers *p) {
    const struct member *row = p->members ? members_find(p->members, p->self) : NULL;
    return row && member_behind_nat(row);
}

bool address_behind_nat(const struct peer *peer) {
    return strcmp(peer->addr, MEMBER_ADDR_NONE) == 0 || strcmp(peer->at->is.addrs[0], MEMBER_ADDR_NONE) == 0;
}

/* A neighbour behind the same NAT does not prove that the address is of use to the other members. */
bool peers_reached(const struct peers *p) {
    bool alone = true, all_behind_nat = true;
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        alone = alone && peer->gone;
        all_behind_nat = all_behind_nat && (peer->gone || address_behind_nat(peer));
    }
    bool neighbours_count = all_behind_nat || !address_unlisted(p);
    return p->reached || (p->reached_from_nat && neighbours_count) || alone ||
           (address_none(p) && p->concealed[0] == '\0');
}

/* ---- the other members' addresses -------------------------------------------------------------------------------- */

struct located *located_of(struct peers *p, uint32_t node) {
    struct located *at;
    HASH_FIND(hh, p->located, &node, sizeof(node), at);
    if (!at) {
        at = calloc(1, sizeof(*at));
        CHECK(at); /* one per member, so bounded by MEMBERS_MAX */
        at->node = at->is.announced.node = node;
        HASH_ADD(hh, p->located, node, sizeof(at->node), at);
    }
    return at;
}

void peers_set_addresses(struct peers *p, uint32_t node, const struct address_list *w) {
    located_of(p, node)->is = *w;
}

bool peers_take_addresses(struct peers *p, uint32_t *ret_node, struct address_list *ret_addresses) {
    struct located *at, *next;
    if (!p->located_dirty) {
        return false;
    }
    HASH_ITER(hh, p->located, at, next) {
        if (at->dirty) {
            at->dirty = false;
            *ret_node = at->node;
            *ret_addresses = at->is;
            return true;
        }
    }
    p->located_dirty = false;
    return false;
}

static unsigned count_of(const struct address_list *w) {
    unsigned i = 0;
    while (i < PEERS_ADDRS && w->addrs[i][0] != '\0') {
        i++;
    }
    return i;
}

static void mark_dirty(struct peers *p, struct located *at) {
    at->dirty = p->located_dirty = true;
    p->params.events.located(p->params.events.ctx, at->node);
}

static void put_first(struct peers *p, struct located *at, const char *addr) {
    if (address_list_promote(&at->is, addr)) {
        mark_dirty(p, at);
    }
}

void peers_add_seed(struct peers *p, const char *addr) {
    CHECK(p->known && strlen(addr) < MEMBER_ADDR_SIZE);
    put_first(p, located_of(p, p->self), addr);
}

/*
 * The table lags behind the announcements, so its address goes last, unless the row has just changed to an unknown
 * address.
 */
void address_listed(struct peer *peer, const char *addr) {
    struct address_list *w = &peer->at->is;
    unsigned count = count_of(w);
    bool changed = peer->addr[0] != '\0';
    if (strcmp(peer->addr, addr) == 0) {
        return;
    }
    memcpy(peer->addr, addr, strlen(addr) + 1);
    peer->mistaken = false;
    peer->redial[LANE_CONTROL].backoff_ms = PEERS_REDIAL_MIN_MS;
    if (address_list_find(w, addr) < PEERS_ADDRS) {
        return;
    }
    if (changed || count == 0) {
        put_first(peer->peers, peer->at, addr);
    } else {
        count = count < PEERS_ADDRS ? count : PEERS_ADDRS - 1;
        memset(w->addrs[count], 0, sizeof(w->addrs[count]));
        memcpy(w->addrs[count], addr, strlen(addr));
    }
}

void address_found(struct peer *peer, const char *addr) {
    peer->tries = 0;
    put_first(peer->peers, peer->at, addr);
}

void address_reached(struct peer *peer) {
    address_found(peer, peer->redial[LANE_CONTROL].addr);
}

/* ---- receiving announcements ------------------------------------------------------------------------------------- */

static bool is_newer(const struct peer_address *a, const struct peer_address *than) {
    return a->life != than->life ? a->life > than->life : a->count > than->count;
}

/*
 * Redials a peer that has moved, since its direct connections are dead. A session on another path does not depend on
 * the peer's address, and is replaced when a probe finds the peer at the new one (path.c).
 */
static void follow(struct peer *peer) {
    struct peers *p = peer->peers;
    peer->tries = 0;
    peer->mistaken = false;
    peer->path.probe_pause_ms = 0;
    for (int lane = 0; lane < LANES; lane++) {
        struct redial *rd = &peer->redial[lane];
        struct link *l = peer->out[lane];
        bool stays = l && l->path != PATH_DIRECT && versions_allow_relays(p);
        if (l && !stays && strcmp(rd->addr, peer->at->is.addrs[0]) != 0) {
            rd->backoff_ms = PEERS_REDIAL_MIN_MS;
            link_close(l, NULL);
        } else if (!l && rd->timer.slot) {
            timer_start(p->params.timers, &rd->timer, clock_now_ms(p->params.clock));
        }
    }
}

/* The peer announces a real address while it is recorded as having none, perhaps on the report of an old copy of it. */
static bool is_findable(const struct peer *peer, const struct peer_address *a) {
    return strcmp(peer->at->is.addrs[0], MEMBER_ADDR_NONE) == 0 && strcmp(a->addr, MEMBER_ADDR_NONE) != 0;
}

/*
 * The peer has restarted at its expected address. This node may be dialling one of its older addresses just now, which
 * takes seconds to time out.
 */
static bool is_back(const struct peer *peer, const struct peer_address *a) {
    const struct link *l = peer->out[LANE_CONTROL];
    bool reached = l && (l->state == LINK_OPEN || l->path == PATH_CALLBACK);
    return !reached && strcmp(a->addr, peer->at->is.addrs[0]) == 0 && strcmp(a->addr, MEMBER_ADDR_NONE) != 0;
}

static void take(struct peer *peer, const struct peer_address *a) {
    struct located *at = peer->at;
    bool elsewhere =
        strcmp(a->addr, at->is.announced.life != 0 ? at->is.announced.addr : peer->addr) != 0 || is_findable(peer, a);
    if (is_newer(a, &at->is.announced)) {
        at->is.announced = *a;
        mark_dirty(peer->peers, at);
        at->news = at->news || elsewhere;
        peer->peers->located_news = peer->peers->located_news || elsewhere;
    }
    if (elsewhere || is_back(peer, a)) {
        put_first(peer->peers, at, a->addr);
        follow(peer);
    }
}

/* Limits the rate of announcements: each costs a signature verification and may close sessions. */
static bool exceeds_announce_rate(struct peer *peer) {
    struct located *at = peer->at;
    uint64_t now = clock_now_ms(peer->peers->params.clock);
    if (now >= at->second_ms + 1000) {
        at->second_ms = now;
        at->announced = 0;
    }
    return ++at->announced > ADDRESS_ANNOUNCEMENTS_MAX;
}

/*
 * Accepts an announcement from the member itself regardless of its number, because a restored copy counts from an older
 * state. Accepts a forwarded one only if it is newer. If two incarnations of one identity run, the reachable one
 * determines the address (incarnations.c), and the other's is kept in peer->other.
 */
int address_receive(struct peers *p, const struct link *l, const uint8_t *frame, size_t size) {
    struct peer_address a;
    struct address_proof proof;
    if (peer_address_decode(frame, size, &a) || a.addr[0] == '\0') {
        return ERR_PROTOCOL;
    }
    struct peer *peer = peer_find(p, a.node);
    const struct member *row = p->members ? members_find(p->members, a.node) : NULL;
    if (!peer || peer->gone || !row) {
        return 0; /* this node itself, a removed member, or one that is not known yet */
    }
    bool itself = l && a.node == l->node;
    bool beside = peer->alive && (itself ? l->role == LINK_REFUSED : a.life != incarnation_accepted(peer));
    bool newer = is_newer(&a, &peer->at->is.announced);
    bool same = strcmp(a.addr, peer->at->is.announced.addr) == 0 && !is_findable(peer, &a);
    bool other = (beside || !newer) && !itself && !same && peer->alive && a.life >= incarnation_accepted(peer) &&
                 is_newer(&a, &peer->other); /* a clone's incarnation may have the same number */
    if (!other && (beside || (!newer && (!itself || same)))) {
        return 0;
    }
    if (itself && exceeds_announce_rate(peer)) {
        return ERR_PROTOCOL;
    }
    prove(p, &a, &proof);
    if (!identity_verify(row->id, &proof, sizeof(proof), a.signature)) {
        return ERR_PROTOCOL;
    }
    if (other) {
        peer->other = a;
    } else {
        take(peer, &a);
    }
    return 0;
}

/* ---- sending announcements --------------------------------------------------------------------------------------- */

/*
 * A peer that is refused for lost writes gets all addresses: its table may be as old as its data, and it must find the
 * other members.
 */
void addresses_forward(struct peer *to) {
    struct peers *p = to->peers;
    struct link *l = to->out[LANE_CONTROL];
    bool behind = !to->alive && peers_lost_writes(p, to->node);
    if (!l || l->state != LINK_OPEN || ((!to->alive || to->presumed) && !behind)) {
        return;
    }
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        const struct peer_address *announced = &peer->at->is.announced;
        const struct member *row = members_find(p->members, peer->node);
        bool listed = row && strcmp(row->addr, announced->addr) == 0 && !behind && row->changed <= to->ping.epoch;
        if (peer != to && !peer->gone && announced->life != 0 && !listed) {
            peer_address_frame(announced, &l->out);
        }
    }
    link_queue(l);
}

const struct peer_address *address_next_to_forward(struct peers *p) {
    uint64_t now = clock_now_ms(p->params.clock);
    bool waits = false;
    for (struct located *at = p->located_news ? p->located : NULL; at; at = at->hh.next) {
        if (at->news && now >= at->passed_ms + ADDRESS_PASS_MS) {
            at->news = false;
            at->passed_ms = now;
            return &at->is.announced;
        }
        waits = waits || at->news;
    }
    p->located_news = waits;
    return NULL;
}

/* ---- selecting an address ---------------------------------------------------------------------------------------- */

/*
 * Returns true if the address belongs to this node, or to another member with a direct session. A machine that lost its
 * disk rejoins as a new member at the old address, and the table lists both until the old one is removed.
 */
static bool is_taken(const struct peer *peer, const char *addr) {
    const struct peers *p = peer->peers;
    if (strcmp(addr, p->own.addr) == 0) {
        return true;
    }
    for (const struct peer *other = p->peers; peer->mistaken && other; other = other->hh.next) {
        const struct link *l = other->out[LANE_CONTROL];
        bool reached = other != peer && l && l->state == LINK_OPEN && l->path == PATH_DIRECT;
        if (reached && strcmp(other->redial[LANE_CONTROL].addr, addr) == 0) {
            return true;
        }
    }
    return false;
}

bool address_majority(const struct peers *p) {
    uint32_t count = 1, reachable = 1;
    for (const struct peer *peer = p->peers; peer; peer = peer->hh.next) {
        count += !peer->gone;
        reachable += peer->alive;
    }
    return 2 * reachable > count;
}

/* Returns member k / 2's address from the table (even k) or from its announcement (odd k), or "" if it has none. */
static const char *member_address_at(const struct peers *p, size_t k) {
    const struct member *row = members_at(p->members, k / 2);
    const struct peer *peer = k % 2 ? peer_find(p, row->node) : NULL;
    return row->state == MEMBER_GONE ? "" : peer ? peer->at->is.announced.addr : row->addr;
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
static const char *stray(struct peer *peer) {
    const struct peers *p = peer->peers;
    size_t given = PEERS_ADDRS + PEERS_NAMED, count = given + 2 * members_count(p->members);
    if (address_majority(p)) {
        return NULL;
    }
    const struct located *seeds = located_of(peer->peers, p->self);
    for (size_t i = 0; i < count; i++) {
        size_t k = peer->strays++ % count;
        const char *addr = k < PEERS_ADDRS ? seeds->is.addrs[k]
                           : k < given     ? p->named[k - PEERS_ADDRS]
                                           : member_address_at(p, k - given);
        if (strchr(addr, ':') != NULL && address_list_find(&peer->at->is, addr) == PEERS_ADDRS) {
            return addr;
        }
    }
    return NULL;
}

/* A peer that announces no address is not dialled where it once was. Without a majority it is still searched for: it
 * may have become the only reachable node, at an address from --peer. */
bool address_guess(struct peer *peer, char out[MEMBER_ADDR_SIZE]) {
    const struct address_list *w = &peer->at->is;
    unsigned count = strcmp(w->addrs[0], MEMBER_ADDR_NONE) == 0 ? 1 : count_of(w);
    for (unsigned i = 0; i < 2 * count; i++) {
        unsigned turn = peer->tries++, other = 1 + turn / 2 % count;
        const char *addr = turn % 2 == 0 ? w->addrs[0] : other < count ? w->addrs[other] : stray(peer);
        if (addr && strcmp(addr, MEMBER_ADDR_NONE) != 0 && !is_taken(peer, addr)) {
            memcpy(out, addr, strlen(addr) + 1);
            return true;
        }
    }
    return false;
}

bool address_choose(struct peer *peer, enum lane lane) {
    const struct address_list *w = &peer->at->is;
    const struct link *control = peer->out[LANE_CONTROL];
    unsigned count = count_of(w);
    char *out = peer->redial[lane].addr;
    if (strcmp(w->addrs[0], MEMBER_ADDR_NONE) == 0) {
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
    if (lane != LANE_CONTROL && count > 0 && !is_taken(peer, w->addrs[0])) {
        memcpy(out, w->addrs[0], MEMBER_ADDR_SIZE);
        return true;
    }
    return address_guess(peer, out);
}

bool peers_connection_to(const struct peers *p, uint32_t node, struct peers_connection *out) {
    const struct peer *peer = peer_find(p, node);
    if (!peer) {
        return false;
    }
    const struct link *l = peer->out[LANE_CONTROL];
    *out = (struct peers_connection){
        .is = &peer->at->is,
        .tried = peer->redial[LANE_CONTROL].addr,
        .dialling = l && l->state != LINK_OPEN,
        .open = l && l->state == LINK_OPEN,
        .path = l ? l->path : PATH_DIRECT,
        .relay = l ? l->relay : 0,
        .apart = peer->distant,
        .heard = peer->alive,
        .silent_ms = peer->contact_ms == 0 ? UINT64_MAX : clock_now_ms(p->params.clock) - peer->contact_ms};
    return true;
}

void addresses_release(struct peers *p) {
    struct located *at, *next;
    HASH_ITER(hh, p->located, at, next) {
        HASH_DEL(p->located, at);
        free(at);
    }
}
