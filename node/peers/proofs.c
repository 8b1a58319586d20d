/* Carries a proof of the member table between two nodes of which only one knows the other's key. A member that was
 * away while the others were replaced needs it; node/swarm/rejoin.c verifies it. There are two ways to meet:
 *
 *   an unknown node keeps dialling as a member   the request goes back on that connection
 *   no majority is reachable                     this node dials its addresses as a joiner, and accepts any key
 *
 * Either connection carries one request and its response. Only a member gets a proof. */
#include <string.h>

#include "node/peers/internal.h"

#define PROOF_DELAY_MS 2000 /* a new member usually appears in the table sooner */
#define PROOF_PAUSE_MS 1000 /* with the handshake timeout, this limits the connections that may send a large frame */
#define PROOF_REQUEST_ID 1

/* ---- the client -------------------------------------------------------------------------------------------------- */

static int send_request(struct link *l) {
    const struct members *table = l->peers->members;
    size_t count = members_count(table);
    const struct proof_request request = {.epoch = members_epoch(table),
                                          .after = count > 0 ? members_at(table, count - 1)->node : 0};
    struct buf body;
    link_open_as(l, LINK_PROOF, FRAME_MAX);
    buf_init(&body, FRAME_UNAUTHENTICATED_MAX);
    proof_request_encode(&request, &body);
    const struct peer_request frame = {
        .id = PROOF_REQUEST_ID, .op = OP_TABLE_PROOF, .body = body.bytes, .body_size = body.size};
    peer_request_frame(&frame, &l->out);
    link_queue(l);
    int rc = body.error;
    buf_release(&body);
    return rc;
}

/* Returns the time for which unknown nodes have kept appearing under the current table. */
static uint64_t note_unlisted(struct peers *p) {
    uint64_t now = clock_now_ms(p->params.clock), epoch = p->members ? members_epoch(p->members) : 0;
    if (p->unlisted.epoch != epoch || now >= p->unlisted.last_ms + PEERS_UNLISTED_MS || p->unlisted.last_ms == 0) {
        p->unlisted.since_ms = now;
        p->unlisted.epoch = epoch;
    }
    p->unlisted.last_ms = now;
    return now - p->unlisted.since_ms;
}

bool peers_unlisted(const struct peers *p) {
    return p->members && p->unlisted.epoch == members_epoch(p->members) &&
           p->unlisted.last_ms >= p->unlisted.since_ms + PEERS_UNLISTED_MS &&
           clock_now_ms(p->params.clock) < p->unlisted.last_ms + PEERS_UNLISTED_MS;
}

bool peers_majority(const struct peers *p) {
    return address_majority(p);
}

static int client_opened(struct link *l, const struct hello *hello, const uint8_t *key) {
    (void)hello;
    (void)key;
    return send_request(l);
}

/* A node that dialled as a member also sends its pings and addresses. They are ignored. */
static int client_frame(struct link *l, enum peer_kind kind, const uint8_t *frame, size_t size) {
    struct peers *p = l->peers;
    struct peer_reply reply;
    struct table_proof proof;
    if (kind != PEER_REPLY) {
        return 0;
    }
    link_close(l, NULL);
    if (peer_reply_decode(frame, size, &reply) == 0 && reply.status == 0 &&
        table_proof_decode(reply.body, reply.body_size, &proof) == 0 && proof.epoch > members_epoch(p->members)) {
        (void)note_unlisted(p);
        p->params.events.table_proof(p->params.events.ctx, &proof);
    }
    return ERR_CLOSED;
}

static void client_closed(struct link *l, int status) {
    (void)l;
    (void)status;
}

static const struct link_events client_events = {
    .opened = client_opened, .frame = client_frame, .closed = client_closed};

int proofs_accept_unlisted(struct link *l, const struct hello *hello) {
    struct peers *p = l->peers;
    uint64_t now = clock_now_ms(p->params.clock), lasted_ms = note_unlisted(p);
    uint32_t version = feature_version(FEATURE_TABLE_PROOFS);
    /* This node may have missed the end of an upgrade, so the dialler's version counts. */
    bool supported = hello->protocol_active >= version && p->params.protocol_newest >= version;
    if (supported && p->members && hello->role == HELLO_MEMBER && lasted_ms >= PROOF_DELAY_MS &&
        now >= p->proofs.accept_ms) {
        p->proofs.accept_ms = now + PROOF_PAUSE_MS;
        l->events = &client_events;
        return send_request(l);
    }
    link_close(l, lasted_ms >= PEERS_UNLISTED_MS ? "it connected as a member, but its key is not in the member table"
                                                 : NULL);
    return ERR_AUTH;
}

/* The next address at which an unknown member may be: the seeds, the addresses that their domains name, and those of
 * members in whose place another node has responded. NULL if there is none. */
static const char *next_address(struct peers *p) {
    const struct address_list *seeds = &located_of(p, p->self)->is;
    size_t given = PEERS_ADDRS + PEERS_NAMED, count = given + members_count(p->members);
    for (size_t i = 0; i < count; i++) {
        size_t k = p->proofs.turn++ % count;
        const struct peer *peer = k >= given ? peer_find(p, members_at(p->members, k - given)->node) : NULL;
        bool displaced = peer && peer->mistaken && !peer->gone;
        const char *addr = k < PEERS_ADDRS ? seeds->addrs[k]
                           : k < given     ? p->named[k - PEERS_ADDRS]
                           : displaced     ? peer->at->is.addrs[0]
                                           : "";
        if (strchr(addr, ':') && strcmp(addr, p->own.addr) != 0) {
            return addr;
        }
    }
    return NULL;
}

void peers_seek_proof(struct peers *p) {
    const char *addr = peers_has_feature(p, FEATURE_TABLE_PROOFS) ? next_address(p) : NULL;
    struct link *l;
    if (addr && link_dial(p, addr, &client_events, &l) == 0) {
        l->role = LINK_PROOF; /* `called` stays zero, which selects the knock for any member */
    }
}

/* ---- the server -------------------------------------------------------------------------------------------------- */

static bool is_from_member(const struct link *l) {
    const struct members *table = l->peers->members;
    const struct member *row = !table       ? NULL
                               : l->dialled ? members_find(table, l->node)
                                            : members_find_id(table, l->joiner_id);
    return row && row->state != MEMBER_GONE;
}

int proofs_request_frame(struct link *l, const uint8_t *frame, size_t size) {
    const struct peers_events *ev = &l->peers->params.events;
    struct peer_request request;
    struct buf body;
    if (peer_request_decode(frame, size, &request)) {
        return ERR_PROTOCOL;
    }
    if (request.op != OP_TABLE_PROOF) {
        return l->dialled ? ERR_PROTOCOL : request_frame(l, frame, size);
    }
    if (l->request_seen) {
        return ERR_PROTOCOL;
    }
    l->request_seen = true;
    buf_init(&body, PEER_BODY_MAX);
    int rc = is_from_member(l) ? ev->prove_table(ev->ctx, request.body, request.body_size, &body) : ERR_AUTH;
    const struct peer_reply reply = {
        .id = request.id, .status = rc, .body = body.bytes, .body_size = rc ? 0 : body.size};
    peer_reply_frame(&reply, &l->out);
    link_queue(l);
    buf_release(&body);
    return 0;
}
