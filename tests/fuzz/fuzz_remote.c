/* Everything that a remote client can send before it is admitted, against the real server and authorizer.
 *
 * The root group knows one client, and the attacker lacks its secret key, so no input may open a connection.
 *   byte 0, bits 0-1: where the rest goes (enum target); bit 2: the hello claims the known key; bit 3: it logs in
 *   byte 1: the size of the fragments in which the bytes arrive */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/service/connection_internal.h"
#include "node/service/remote.h"
#include "node/swarm/join/client_records.h"
#include "node/swarm/rescue/rivals.h"

#define CLAIMS_KNOWN_KEY 4
#define LOGS_IN 8

enum target { FIRST_MESSAGE, LAST_MESSAGE, HELLO, PLAINTEXT };

struct net_conn {
    const struct net_handler *handler;
    void *owner;
    struct buf sent;
    bool closed;
};

/* At most one call is in progress. */
struct roster {
    roster_records_cb *read;
    roster_status_cb *logged_in;
    void *ctx;
    uint8_t key[ACCESS_KEY_SIZE];
};

struct service {
    struct service_params params;
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---- the node around the server --------------------------------------------------------------------------------- */

static const uint8_t swarm[SWARM_ID_SIZE] = {9};

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters, readability-non-const-parameter) */
// clang-format off
uint64_t clock_now_ms(const struct clock *c) { return 1000; }
void random_fill(struct random *r, void *out, size_t size) { memset(out, 7, size); }
void net_set_owner(struct net_conn *c, const struct net_handler *handler, void *owner) { c->handler = handler; c->owner = owner; }
int net_extend(struct net_conn *c, size_t size, uint8_t **ret_buffer) { *ret_buffer = buf_extend(&c->sent, size); return c->sent.error; }
size_t net_unsent(const struct net_conn *c) { return 0; }
void net_pause(struct net_conn *c) {}
void net_resume(struct net_conn *c) {}
void net_set_stall_ms(struct net_conn *c, uint32_t stall_ms) { CHECK(!"admitted"); }
void net_set_bulk(struct net_conn *c) { CHECK(!"admitted"); }
void net_close(struct net_conn *c) { CHECK(!c->closed); c->closed = true; }
const char *net_peer_name(const struct net_conn *c) { return "attacker"; }
const struct service_params *service_node(const struct service *s) { return &s->params; }
const uint8_t *roster_swarm_id(const struct roster *r) { return swarm; }
bool roster_is_suspended(const struct roster *r) { return false; }
uint64_t roster_wall_ms(struct roster *r) { return 1000; }
void roster_note_connection(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE]) {}
uint32_t roster_access_nodes(struct roster *r, struct access_node out[ACCESS_NODES_MAX]) { return 0; }
int connection_new(const struct connection_params *params, struct connection **ret_connection) { CHECK(!"admitted"); return 0; }
void connection_free(struct connection *c) { CHECK(!"admitted"); }
void connection_discard(struct connection *c) { CHECK(!"admitted"); }
void connection_receive(struct connection *c, const uint8_t *bytes, size_t size) { CHECK(!"admitted"); }
void connection_drained(struct connection *c) { CHECK(!"admitted"); }
void connection_close(struct connection *c) { CHECK(!"admitted"); }
// clang-format on

const struct node_versions *roster_versions(const struct roster *r) {
    static const struct node_versions versions = {.active = PROTOCOL_NEWEST};
    return &versions;
}

void roster_find_client(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], uint64_t timeout_ms,
                        roster_records_cb *done, void *ctx) {
    *r = (struct roster){.read = done, .ctx = ctx};
    memcpy(r->key, key, sizeof(r->key));
}

/* This node has no replica of the root group. */
void roster_find_client_locally(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], roster_records_cb *done,
                                void *ctx) {
    done(ctx, 0, &(const struct client_records){0});
}

void roster_log_in(struct roster *r, const struct access_hello *hello, roster_status_cb *done, void *ctx) {
    CHECK(memchr(hello->name, '\0', sizeof(hello->name)));
    *r = (struct roster){.logged_in = done, .ctx = ctx};
}
/* NOLINTEND(misc-unused-parameters, readability-non-const-parameter) */

static void respond(struct roster *r, const struct identity *known) {
    struct access_record record = {0};
    memcpy(record.key, known->public_key, sizeof(record.key));
    const struct client_records page = {.records = &record, .count = memcmp(r->key, record.key, sizeof(r->key)) == 0};
    if (r->logged_in) {
        r->logged_in(r->ctx, ERR_AUTH);
    } else if (r->read) {
        r->read(r->ctx, 0, &page);
    }
}

/* ---- the attacker ----------------------------------------------------------------------------------------------- */

static int attacker_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    *ret_buffer = buf_extend(ctx, size);
    return ((struct buf *)ctx)->error;
}

static int attacker_plain(void *ctx, const uint8_t *bytes, size_t size) {
    return 0;
}

/* XORs the input over the bytes, and appends the rest of it. */
static void overlay(struct buf *b, const uint8_t *data, size_t size) {
    size_t common = size < b->size ? size : b->size;
    for (size_t i = 0; i < common; i++) {
        b->bytes[i] ^= data[i];
    }
    buf_append(b, data + common, size - common);
}

static struct session *attacker_new(const struct identity *known, const uint8_t *data, size_t size) {
    const struct access_prologue prologue = access_prologue_of(swarm);
    struct access_hello hello = {.logs_in = (data[0] & LOGS_IN) != 0, .name = "name"};
    struct identity self;
    struct session *session;
    struct buf payload;
    CHECK(identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){3}, &self) == 0);
    memcpy(hello.key, data[0] & CLAIMS_KNOWN_KEY ? known->public_key : self.public_key, sizeof(hello.key));
    buf_init(&payload, SESSION_HELLO_MAX);
    schema_encode(&access_hello_schema, &hello, &payload);
    overlay(&payload, data + 2, (data[0] & 3) == HELLO ? size - 2 : 0);
    const struct session_params params = {.initiator = true,
                                          .self = &self,
                                          .prologue = prologue.bytes,
                                          .prologue_size = sizeof(prologue.bytes),
                                          .ephemeral_secret = {4},
                                          .hello = payload.bytes,
                                          .hello_size = payload.size};
    CHECK(session_new(&params, &session) == 0);
    buf_release(&payload);
    return session;
}

static void attack(struct remote_server *server, struct net_conn *net, const struct identity *node,
                   struct session *session, const uint8_t *data, size_t size) {
    const struct access_prologue prologue = access_prologue_of(swarm);
    enum target target = data[0] & 3;
    uint8_t first[REMOTE_FIRST_SIZE], key[KNOCK_KEY_SIZE];
    struct buf out;
    buf_init(&out, SIZE_MAX);
    CHECK(session_start(session, attacker_reserve, &out) == 0);
    overlay(&out, data + 2, target == FIRST_MESSAGE ? size - 2 : 0);
    memcpy(first + KNOCK_SIZE, out.bytes, SESSION_FIRST_SIZE);
    buf_drop_front(&out, SESSION_FIRST_SIZE);
    knock_key(prologue.bytes, sizeof(prologue.bytes), node->dh_public, key);
    knock_make(key, first + KNOCK_SIZE, SESSION_FIRST_SIZE, first);
    CHECK(remote_server_take(server, net, first));
    const struct session_callbacks callbacks = {.reserve = attacker_reserve, .plain = attacker_plain, .ctx = &out};
    if (target != FIRST_MESSAGE) {
        CHECK(session_receive(session, net->sent.bytes, net->sent.size, &callbacks) == 0);
        overlay(&out, data + 2, target == LAST_MESSAGE ? size - 2 : 0);
        CHECK(session_send(session, data + 2, target == PLAINTEXT ? size - 2 : 0, attacker_reserve, &out) == 0);
    }
    for (size_t at = 0, step = 1 + (size_t)data[1]; at < out.size && !net->closed; at += step) {
        net->handler->received(net->owner, net, out.bytes + at, out.size - at < step ? out.size - at : step);
    }
    buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct identity node, known;
    struct timers timers;
    struct roster roster = {0};
    struct service service = {{.timers = &timers, .roster = &roster}};
    struct net_conn net = {0};
    struct remote_server *server;
    if (size < 2) {
        return 0;
    }
    CHECK(crypto_init() == 0 && identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){1}, &node) == 0 &&
          identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){2}, &known) == 0);
    timers_init(&timers, NULL, NULL);
    buf_init(&net.sent, 4096);
    CHECK(remote_server_new(&(const struct remote_params){.service = &service, .identity = &node}, &server) == 0);
    struct session *session = attacker_new(&known, data, size);
    attack(server, &net, &node, session, data, size);
    respond(&roster, &known);
    timers_run(&timers, 60000);
    CHECK(net.closed);
    net.handler->closed(net.owner, &net, 0);
    remote_server_free(server);
    session_free(session);
    buf_release(&net.sent);
    timers_release(&timers);
    return 0;
}
