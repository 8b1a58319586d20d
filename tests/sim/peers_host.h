/*
 * A fixture with two nodes that run only node/peers on the simulated ports, and a third host that sends arbitrary
 * bytes.
 */
#ifndef SHOAL_TEST_PEERS_HOST_H
#define SHOAL_TEST_PEERS_HOST_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/knock.h"
#include "crypto/session.h"
#include "node/peers/peers.h"
#include "simnet/station/station.h"
#include "simnet/world/sim.h"
#include "tests/unit/test.h"

#define HOSTS 4
#define RAW 3 /* the host without a node */
#define CONNS_MAX 256
#define LARGE 100000 /* bytes of a response that needs the bulk lane */

/* The behaviour of host RAW on a connection. */
enum behaviour { MUTE, GARBAGE, AS_MEMBER, AS_JOINER, HALFWAY, UNINVITED /* knocks for the wrong key */ };

struct raw {
    struct fixture *fixture;
    enum behaviour behaviour;
    struct identity *identity;
    struct net_conn *conn; /* NULL: never dialled, or closed */
    struct session *session;
    uint8_t *knock;  /* the space for the knock, while the first message is written */
    size_t received; /* bytes received */
    struct frame_reader frames;
    int replies, removal_notices, status;
    int proof_requests;
    struct peer_incarnation life; /* the incarnation that the node reported to it */
    uint64_t closed_us;
};

struct peer_host {
    struct station station;
    struct fixture *fixture;
    uint32_t number;
    struct log log;
    struct sim_ports ports;
    struct identity identity;
    int requests, opened, lost, logs, removal_notices;
    uint64_t removal_notice_epoch;
    struct incarnation_claim claim; /* number 0 is the first incarnation */
    int noted, doubted, restarted;
    struct peer_incarnation why; /* of the last doubt */
    bool forgetful;              /* never reports an incarnation as durable */
    int alive, suspected;        /* callbacks of each kind, for any peer */
    uint64_t contact_ms;         /* as reported by the last suspected failure */
    uint64_t suspected_us;
    bool unfit;
    int pings; /* pings sent */
    uint64_t incarnation;
    uint32_t from;
    bool hold; /* do not respond */
    struct peers_call *held;
    size_t response_size;
};

struct fixture {
    struct sim *sim;
    struct members *members;
    uint8_t swarm[32];
    struct peer_host hosts[HOSTS + 1];
    struct identity outsider;
    unsigned aes; /* bit n: the processor of host n has AES instructions */
    struct raw raws[CONNS_MAX];
    uint8_t bytes[LARGE];
    int responses, status;
    size_t response_size;
};

static inline bool has_aes(const struct fixture *f, uint32_t host) {
    return (f->aes >> host & 1) != 0 && noise_aesgcm_available();
}

/* ---- a node of peers -------------------------------------------------------------------------------------------- */

static inline void on_request(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct peer_host *h = ctx;
    (void)op;
    (void)body;
    (void)size;
    h->requests++;
    h->from = call->from;
    if (h->hold) {
        h->held = call;
    } else {
        peers_reply(call, 0, h->fixture->bytes, h->response_size);
    }
}

static inline void on_opened(void *ctx, uint32_t node) {
    (void)node;
    ((struct peer_host *)ctx)->opened++;
}

static inline void on_lost(void *ctx, uint32_t node) {
    (void)node;
    ((struct peer_host *)ctx)->lost++;
}

static inline void on_alive(void *ctx, uint32_t node) {
    (void)node;
    ((struct peer_host *)ctx)->alive++;
}

static inline void on_suspected(void *ctx, uint32_t node, uint64_t contact_ms) {
    struct peer_host *h = ctx;
    (void)node;
    h->suspected++;
    h->contact_ms = contact_ms;
    h->suspected_us = sim_now_us(h->fixture->sim);
}

static inline void on_event(void *ctx, const struct log_event *e) {
    ((struct peer_host *)ctx)->logs += e->kind == LOG_UNAUTHENTICATED;
}

static inline uint64_t log_now_ms(void *ctx) {
    return clock_now_ms(((struct peer_host *)ctx)->ports.clock);
}

static inline void on_removal_notice(void *ctx, uint32_t from, uint64_t epoch, const struct member *row) {
    (void)from;
    struct peer_host *h = ctx;
    assert_int_equal(row->state, MEMBER_GONE);
    assert_memory_equal(row->id, h->identity.public_key, sizeof(row->id));
    h->removal_notices++;
    h->removal_notice_epoch = epoch;
}

static inline void on_noted(void *ctx, uint32_t node) {
    struct peer_host *h = ctx;
    (void)node;
    h->noted++;
}

static inline void on_doubted(void *ctx, uint32_t node, const struct peer_incarnation *why) {
    struct peer_host *h = ctx;
    (void)node;
    h->doubted++;
    h->why = *why;
}

static inline void on_restarted(void *ctx, uint32_t node, const struct incarnation *incarnation) {
    struct peer_host *h = ctx;
    h->restarted++;
    if (!h->forgetful) {
        peers_incarnation_durable(h->station.peers, node, incarnation);
    }
}

static inline bool on_make_ping(void *ctx, struct peer_ping *out) {
    struct peer_host *h = ctx;
    h->pings++;
    out->incarnation = h->incarnation;
    return !h->unfit;
}

static inline void boot_peers(struct peer_host *h) {
    log_init(&h->log, on_event, log_now_ms, h);
    struct peers_params pp = {.net = h->ports.net,
                              .clock = h->ports.clock,
                              .random = h->ports.random,
                              .log = &h->log,
                              .identity = &h->identity,
                              .aesgcm = has_aes(h->fixture, h->number),
                              .events = {.request = on_request,
                                         .opened = on_opened,
                                         .lost = on_lost,
                                         .alive = on_alive,
                                         .suspected = on_suspected,
                                         .noted = on_noted,
                                         .doubted = on_doubted,
                                         .restarted = on_restarted,
                                         .removal_notice = on_removal_notice,
                                         .make_ping = on_make_ping}};
    assert_int_equal(station_open(&h->station, &pp), 0);
    if (h->claim.life.number == 0) {
        h->claim.life.number = 1;
        h->claim.life.nonce = h->number;
    }
    peers_set_claim(h->station.peers, &h->claim);
}

/* ---- a host that sends arbitrary bytes --------------------------------------------------------------------------- */

/* Reserves space for the knock before the first message. */
static inline int raw_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    struct raw *r = ctx;
    size_t before = !r->knock ? KNOCK_SIZE : 0;
    int rc = net_extend(r->conn, before + size, ret_buffer);
    r->knock = !r->knock ? *ret_buffer : r->knock;
    *ret_buffer += before;
    return rc;
}

static inline int raw_frame(void *ctx, const uint8_t *frame, size_t size) {
    struct raw *r = ctx;
    struct peer_reply reply;
    enum peer_kind kind;
    assert_int_equal(peer_kind_of(frame, size, &kind), 0);
    if (kind == PEER_REMOVAL_NOTICE) {
        r->removal_notices++;
        return 0;
    }
    struct peer_request request;
    if (kind == PEER_REQUEST && peer_request_decode(frame, size, &request) == 0 && request.op == OP_TABLE_PROOF) {
        r->proof_requests++;
        return 0;
    }
    if (kind == PEER_INCARNATION) {
        return peer_incarnation_decode(frame, size, &r->life);
    }
    assert_int_equal(peer_reply_decode(frame, size, &reply), 0);
    r->replies++;
    r->status = reply.status;
    return 0;
}

static inline int raw_plain(void *ctx, const uint8_t *bytes, size_t size) {
    struct raw *r = ctx;
    return frame_read(&r->frames, bytes, size, raw_frame, r);
}

/* Host RAW never responds to a node that dials it. */
static inline void raw_accepted(void *ctx, struct net_conn *c) {
    (void)ctx;
    (void)c;
}

static inline void raw_handshake(struct raw *r) {
    struct hello hello = {.role = r->behaviour == AS_MEMBER ? HELLO_MEMBER : HELLO_JOINING,
                          .protocol_newest = PROTOCOL_NEWEST,
                          .protocol_active = PROTOCOL_NEWEST,
                          .lane = LANE_CONTROL,
                          .claim = {.life = {.number = r->behaviour == AS_MEMBER}}};
    uint8_t prologue[sizeof(WIRE_PROTOCOL) - 1 + 32];
    struct buf b;
    memcpy(prologue, WIRE_PROTOCOL, sizeof(WIRE_PROTOCOL) - 1);
    memcpy(prologue + sizeof(WIRE_PROTOCOL) - 1, r->fixture->swarm, 32);
    memcpy(hello.id, r->identity->public_key, sizeof(hello.id));
    buf_init(&b, SESSION_HELLO_MAX);
    hello_encode(&hello, &b);
    struct session_params sp = {.initiator = true,
                                .aesgcm = has_aes(r->fixture, RAW),
                                .self = r->identity,
                                .prologue = prologue,
                                .prologue_size = sizeof(prologue),
                                .ephemeral_secret = {1, 2, 3},
                                .hello = b.bytes,
                                .hello_size = b.size};
    assert_int_equal(session_new(&sp, &r->session), 0);
    assert_int_equal(session_start(r->session, raw_reserve, r), 0);
    buf_release(&b);
    uint8_t key[KNOCK_KEY_SIZE];
    const struct identity *called = r->behaviour == UNINVITED ? &r->fixture->outsider : &r->fixture->hosts[1].identity;
    knock_key(prologue, sizeof(prologue), called->dh_public, key);
    knock_make(key, r->knock + KNOCK_SIZE, SESSION_FIRST_SIZE, r->knock);
}

static inline void raw_connected(void *owner, struct net_conn *c) {
    struct raw *r = owner;
    if (r->behaviour == GARBAGE) {
        assert_int_equal(net_send(c, r->fixture->bytes, 4096), 0);
    } else if (r->behaviour != MUTE) {
        raw_handshake(r);
    }
}

static inline void raw_received(void *owner, struct net_conn *c, const uint8_t *bytes, size_t size) {
    struct raw *r = owner;
    const struct session_callbacks cb = {.reserve = raw_reserve, .plain = raw_plain, .ctx = r};
    (void)c;
    r->received += size;
    if (r->session && r->behaviour != HALFWAY) {
        assert_int_equal(session_receive(r->session, bytes, size, &cb), 0);
    }
}

static inline void raw_closed(void *owner, struct net_conn *c, int status) {
    struct raw *r = owner;
    (void)c;
    (void)status;
    r->conn = NULL;
    r->closed_us = sim_now_us(r->fixture->sim);
}

static const struct net_handler raw_handler = {
    .connected = raw_connected, .received = raw_received, .closed = raw_closed};

static inline struct raw *raw_dial(struct fixture *f, int slot, enum behaviour behaviour, struct identity *identity) {
    struct raw *r = &f->raws[slot];
    *r = (struct raw){.fixture = f, .behaviour = behaviour, .identity = identity};
    frame_reader_init(&r->frames, FRAME_MAX);
    assert_int_equal(net_connect(f->hosts[RAW].ports.net, sim_host_addr(sim_host(f->sim, 1)), &r->conn), 0);
    net_set_owner(r->conn, &raw_handler, r);
    return r;
}

static inline void raw_send(struct raw *r, struct buf *b) {
    assert_int_equal(b->error, 0);
    assert_int_equal(session_state(r->session), SESSION_OPEN);
    assert_int_equal(session_send(r->session, b->bytes, b->size, raw_reserve, r), 0);
    buf_release(b);
}

static inline void raw_request(struct raw *r, uint64_t id, enum peer_op op, size_t body_size) {
    struct peer_request req = {.id = id, .op = op, .body = r->fixture->bytes, .body_size = body_size};
    struct buf b;
    buf_init(&b, FRAME_MAX + 4);
    peer_request_frame(&req, &b);
    raw_send(r, &b);
}

/* ---- the world --------------------------------------------------------------------------------------------------- */

static inline void boot(void *ctx, struct sim_host *host, const struct sim_ports *ports) {
    struct fixture *f = ctx;
    struct peer_host *h = &f->hosts[sim_host_number(host)];
    h->ports = *ports;
    if (sim_host_number(host) == RAW) {
        assert_int_equal(net_listen(ports->net, NET_PEER, sim_host_addr(host), raw_accepted, h, NULL, 0), 0);
    } else {
        boot_peers(h);
        assert_int_equal(station_listen(&h->station, ports->net, sim_host_addr(host)), 0);
    }
}

static inline void dead(void *ctx, struct sim_host *host) {
    struct fixture *f = ctx;
    struct peer_host *h = &f->hosts[sim_host_number(host)];
    if (h->station.peers) {
        station_close(&h->station);
    }
}

static inline void set_member(struct fixture *f, uint32_t node, enum member_state state, uint64_t epoch) {
    struct member m = {.node = node, .state = state, .capacity = 1, .changed = epoch};
    const struct identity *id = &f->hosts[node].identity;
    memcpy(m.id, id->public_key, sizeof(m.id));
    memcpy(m.dh, id->dh_public, sizeof(m.dh));
    assert_true(snprintf(m.addr, sizeof(m.addr), "%s", sim_host_addr(sim_host(f->sim, node))) > 0);
    assert_int_equal(members_apply(f->members, &m, epoch), 0);
}

/* Gives the node its swarm id, its address and the member table. */
static inline void enter(struct fixture *f, uint32_t node) {
    peers_set_swarm(f->hosts[node].station.peers, f->swarm, node);
    peers_set_addr(f->hosts[node].station.peers, sim_host_addr(sim_host(f->sim, node)));
    peers_set_members(f->hosts[node].station.peers, f->members);
}

static inline void run_ms(struct fixture *f, uint64_t ms) {
    sim_run_until(f->sim, sim_now_us(f->sim) + ms * SIM_MS);
}

static inline void make_identity(struct identity *id, uint8_t tag) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    memset(seed, tag, sizeof(seed));
    assert_int_equal(identity_from_seed(seed, id), 0);
}

/* Members 1 and 2 are up and in the table, but enter() has not run. Host RAW is up and in no table. */
static inline struct fixture *fixture_new(unsigned aes) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    assert_int_equal(crypto_init(), 0);
    f->aes = aes;
    const struct sim_options options = {.seed = 1, .hosts = HOSTS, .capacity_bytes = 1u << 30};
    const struct sim_program program = {.boot = boot, .dead = dead, .ctx = f};
    f->sim = sim_new(&options, &program);
    memset(f->swarm, 0x77, sizeof(f->swarm));
    memset(f->bytes, 0xc3, sizeof(f->bytes));
    make_identity(&f->outsider, 99);
    assert_int_equal(members_new(&f->members), 0);
    for (uint32_t i = 1; i <= HOSTS; i++) {
        f->hosts[i].fixture = f;
        f->hosts[i].number = i;
        make_identity(&f->hosts[i].identity, (uint8_t)i);
        sim_host_start(sim_host(f->sim, i));
    }
    set_member(f, 1, MEMBER_UP, 1);
    set_member(f, 2, MEMBER_UP, 1);
    return f;
}

static inline void fixture_free(struct fixture *f) {
    sim_free(f->sim);
    for (int i = 0; i < CONNS_MAX; i++) {
        session_free(f->raws[i].session);
        frame_reader_release(&f->raws[i].frames);
    }
    members_free(f->members);
    free(f);
}

static inline int setup(void **state) {
    *state = fixture_new(0);
    return 0;
}

static inline int teardown(void **state) {
    fixture_free(*state);
    return 0;
}

static inline struct fixture *two_members(void **state) {
    struct fixture *f = *state;
    enter(f, 1);
    enter(f, 2);
    run_ms(f, 1000);
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
    assert_true(peers_alive(f->hosts[2].station.peers, 1));
    return f;
}

static inline void on_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct fixture *f = ctx;
    f->responses++;
    f->status = status;
    f->response_size = size;
    if (size > 0) {
        assert_memory_equal(body, f->bytes, size);
    }
}

static inline void send_request(struct fixture *f, uint32_t node, enum lane lane, uint64_t timeout_ms) {
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    buf_append(&body, "question", 8);
    peers_request(f->hosts[1].station.peers, node, lane, OP_MEMBERS, &body, timeout_ms, on_response, f);
    assert_int_equal(f->responses, 0); /* never from inside the call */
    buf_release(&body);
}

static inline void assert_responded(struct fixture *f, int status) {
    assert_int_equal(f->responses, 1);
    assert_int_equal(f->status, status);
    f->responses = 0;
}

static inline void crowd(struct fixture *f, enum behaviour behaviour) {
    int open = 0;
    for (int i = 0; i < CONNS_MAX; i++) {
        raw_dial(f, i, behaviour, &f->outsider);
        run_ms(f, 10);
    }
    run_ms(f, 500);
    for (int i = 0; i < CONNS_MAX; i++) {
        open += f->raws[i].conn != NULL;
    }
    assert_true(open > 0);
    assert_true(open <= PEERS_UNAUTHENTICATED_MAX);
    assert_non_null(f->raws[CONNS_MAX - 1].conn); /* the newest stays */
    assert_true(f->hosts[1].logs <= 20);
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
    run_ms(f, PEERS_HANDSHAKE_MS);
    for (int i = 0; i < CONNS_MAX; i++) {
        assert_null(f->raws[i].conn);
    }
}

static inline void prove(void *ctx, const uint8_t handshake[32], struct join_request *out) {
    struct fixture *f = ctx;
    (void)handshake;
    out->row = (struct member){.node = 2, .state = MEMBER_UP, .capacity = 1, .addr = "node2:7440"};
    memcpy(out->row.id, f->hosts[2].identity.public_key, sizeof(out->row.id));
    memcpy(out->row.dh, f->hosts[2].identity.dh_public, sizeof(out->row.dh));
}

static inline void join(struct fixture *f, const uint8_t *swarm, const struct identity *inviter) {
    peers_join(f->hosts[2].station.peers, swarm, sim_host_addr(sim_host(f->sim, 1)), inviter->public_key, prove, 3000,
               on_response, f);
    run_ms(f, 4000);
}

#endif
