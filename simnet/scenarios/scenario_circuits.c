/* Scenarios in which the script itself dials a relay, with the keys of members. Host 1 is the relay. The callee, host
 * 3, is paused, so its circuits wait for the script. */
#include <inttypes.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/knock.h"
#include "crypto/session.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define CALLER 2
#define CALLEE 3
#define IDS_MAX 400 /* More than the connections that the relay has had when a scenario guesses circuit ids. */
#define ENDS_MAX 1024
#define BATCH 16 /* Concurrent handshakes: below the relay's limit on unauthenticated connections. */
#define BATCH_MS 25
#define STALLED 80                /* Circuits whose full buffers would exceed half of the relay's limit. */
#define STREAM_BYTES (600 * 1024) /* More than the network and one full buffer hold. */

struct end {
    struct net_conn *conn; /* NULL once closed. */
    struct session *session;
    uint8_t knock_key[KNOCK_KEY_SIZE];
    uint8_t *knock;
    bool is_caller;
    size_t received; /* Bytes after the handshake. */
};

struct ends {
    struct sim_fixture *sim_fixture;
    uint32_t count;
    struct end all[ENDS_MAX];
};

static int end_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    struct end *e = ctx;
    size_t before = e->knock ? 0 : KNOCK_SIZE;
    int rc = net_extend(e->conn, before + size, ret_buffer);
    if (!rc) {
        e->knock = e->knock ? e->knock : *ret_buffer;
        *ret_buffer += before;
    }
    return rc;
}

static void end_connected(void *owner, struct net_conn *c) {
    struct end *e = owner;
    (void)c;
    CHECK(session_start(e->session, end_reserve, e) == 0);
    knock_make(e->knock_key, e->knock + KNOCK_SIZE, SESSION_FIRST_SIZE, e->knock);
}

static int end_plain(void *ctx, const uint8_t *bytes, size_t size) {
    (void)ctx;
    (void)bytes;
    (void)size;
    return 0;
}

static void end_received(void *owner, struct net_conn *c, const uint8_t *bytes, size_t size) {
    struct end *e = owner;
    const struct session_callbacks callbacks = {.reserve = end_reserve, .plain = end_plain, .ctx = e};
    if (session_state(e->session) == SESSION_OPEN) {
        e->received += size;
    } else if (session_receive(e->session, bytes, size, &callbacks)) {
        net_close(c);
    }
}

static void end_closed(void *owner, struct net_conn *c, int status) {
    (void)c;
    (void)status;
    ((struct end *)owner)->conn = NULL;
}

static const struct net_handler end_handler = {
    .connected = end_connected, .received = end_received, .closed = end_closed};

/* Without a circuit id, the end is a caller. */
static struct end *dial_relay(struct ends *ends, const struct identity *identity, uint64_t circuit) {
    struct swarm *w = &ends->sim_fixture->stage.swarm;
    struct hello hello = {.role = HELLO_CIRCUIT,
                          .lane = LANE_BULK,
                          .protocol_newest = PROTOCOL_NEWEST,
                          .protocol_active = PROTOCOL_NEWEST,
                          .callee = circuit == 0 ? swarm_node(w, CALLEE)->number : 0,
                          .circuit = circuit};
    uint8_t prologue[sizeof(WIRE_PROTOCOL) - 1 + sizeof(w->id)];
    struct buf b;
    CHECK(ends->count < ENDS_MAX);
    struct end *e = &ends->all[ends->count++];
    e->is_caller = circuit == 0;
    memcpy(prologue, WIRE_PROTOCOL, sizeof(WIRE_PROTOCOL) - 1);
    memcpy(prologue + sizeof(WIRE_PROTOCOL) - 1, w->id, sizeof(w->id));
    memcpy(hello.id, identity->public_key, sizeof(hello.id));
    buf_init(&b, SESSION_HELLO_MAX);
    hello_encode(&hello, &b);
    const struct session_params params = {.initiator = true,
                                          .self = identity,
                                          .prologue = prologue,
                                          .prologue_size = sizeof(prologue),
                                          .ephemeral_secret = {1, 2, 3},
                                          .hello = b.bytes,
                                          .hello_size = b.size};
    CHECK(session_new(&params, &e->session) == 0);
    buf_release(&b);
    knock_key(prologue, sizeof(prologue), swarm_node(w, 1)->identity.dh_public, e->knock_key);
    CHECK(net_connect(swarm_node(w, CALLER)->ports.net, sim_host_addr(swarm_node(w, 1)->host), &e->conn) == 0);
    net_set_owner(e->conn, &end_handler, e);
    if (ends->count % BATCH == 0) {
        fixture_run_for(ends->sim_fixture, BATCH_MS);
    }
    return e;
}

static const struct identity *key_of(struct ends *ends, uint32_t host) {
    return &swarm_node(&ends->sim_fixture->stage.swarm, host)->identity;
}

static void guess_ids(struct ends *ends, uint32_t host) {
    for (uint64_t id = 1; id <= IDS_MAX; id++) {
        (void)dial_relay(ends, key_of(ends, host), id);
    }
    fixture_run_for(ends->sim_fixture, BATCH_MS);
}

static const struct metrics *relay_metrics(struct ends *ends) {
    return node_metrics(swarm_node(&ends->sim_fixture->stage.swarm, 1)->node);
}

static struct ends *ends_begin(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1});
    struct ends *ends = fixture_alloc(d, sizeof(*ends));
    ends->sim_fixture = d;
    fixture_pause_one(d, CALLEE, 4000);
    return ends;
}

static void ends_finish(struct ends *ends) {
    for (uint32_t i = 0; i < ends->count; i++) {
        if (ends->all[i].conn && ends->all[i].is_caller) {
            net_close(ends->all[i].conn);
        }
    }
    fixture_run_for(ends->sim_fixture, 5000);
    script_expect(ends->sim_fixture->script,
                  ends->sim_fixture->script->failed || relay_metrics(ends)->relay_circuits == 0,
                  "the relay keeps circuits whose callers have closed");
    for (uint32_t i = 0; i < ends->count; i++) {
        if (ends->all[i].conn) {
            net_close(ends->all[i].conn);
        }
        session_free(ends->all[i].session);
    }
    fixture_end(ends->sim_fixture);
}

void scenario_circuit_forged(struct script *s) {
    struct ends *ends = ends_begin(s);
    const uint8_t seed[IDENTITY_SEED_SIZE] = {1};
    struct identity unknown;
    CHECK(identity_from_seed(seed, &unknown) == 0);
    if (!s->failed) {
        const struct end *outsider = dial_relay(ends, &unknown, 0);
        const struct end *hasty = dial_relay(ends, key_of(ends, CALLER), 0);
        const struct end *caller = dial_relay(ends, key_of(ends, CALLER), 0);
        fixture_run_for(ends->sim_fixture, 100);
        script_expect(s, !outsider->conn, "a node that is no member gets a circuit");
        script_require(s, hasty->conn && net_send(hasty->conn, (const uint8_t *)"early", 5) == 0, "a caller waits");
        guess_ids(ends, CALLER);
        script_expect(s, !hasty->conn, "the relay takes data before the callee is connected");
        script_expect(s, caller->conn && caller->received == 0, "another member takes the callee's place");
        guess_ids(ends, CALLEE);
        script_require(s, caller->received == 1, "the callee's key completes the circuit with one of the same ids");
    }
    ends_finish(ends);
    identity_release(&unknown);
}

static void set_callees_reading(struct ends *ends, bool reading) {
    for (uint32_t i = STALLED; i < ends->count; i++) {
        if (ends->all[i].conn) {
            (reading ? net_resume : net_pause)(ends->all[i].conn);
        }
    }
}

void scenario_circuit_buffers(struct script *s) {
    struct ends *ends = ends_begin(s);
    const uint8_t *stream = fixture_alloc(ends->sim_fixture, STREAM_BYTES);
    size_t received = 0;
    if (s->failed) {
        ends_finish(ends);
        return;
    }
    for (uint32_t i = 0; i < STALLED; i++) {
        (void)dial_relay(ends, key_of(ends, CALLER), 0);
    }
    fixture_run_for(ends->sim_fixture, 100);
    guess_ids(ends, CALLEE);
    set_callees_reading(ends, false);
    for (uint32_t i = 0; i < STALLED; i++) {
        const struct end *caller = &ends->all[i];
        script_require(s, caller->received == 1 && caller->conn && net_send(caller->conn, stream, STREAM_BYTES) == 0,
                       "circuit %" PRIu32 " is connected", i);
    }
    fixture_run_for(ends->sim_fixture, 1000);
    uint64_t buffered = relay_metrics(ends)->relay_buffered_bytes;
    script_require(s, buffered > PEERS_RELAY_BYTES_MAX / 8, "the relay queues data");
    script_expect(s, buffered <= PEERS_RELAY_BYTES_MAX / 2, "one member fills %" PRIu64 " bytes of the relay",
                  buffered);
    set_callees_reading(ends, true);
    fixture_run_for(ends->sim_fixture, 2000);
    for (uint32_t i = STALLED; i < ends->count; i++) {
        received += ends->all[i].received;
    }
    script_expect(s, received == (size_t)STALLED * STREAM_BYTES, "the relay delivers only %zu bytes", received);
    ends_finish(ends);
}
