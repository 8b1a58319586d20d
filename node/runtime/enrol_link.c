/*
 * One request and its response, between two holders of the swarm secret. The connection has the knock and the Noise
 * handshake of any other. Both ends use the static key that the secret yields, and accept no other key.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/runtime/enrol_internal.h"

#define ENROL_PROTOCOL "shoal enrol 1"
#define ENROL_ACCEPTED_MAX 32
#define ENROL_RESPONSE_MS 45000 /* a member may first have to remove another one */
#define ENROL_MESSAGE_MAX (2 * sizeof(struct enrol_response))

static void link_close(struct enrol_link *l, int status) {
    if (l->conn && !l->closing) {
        l->closing = true;
        l->status = status;
        net_close(l->conn);
    }
}

static void link_timed_out(struct timer *timer) {
    link_close(CONTAINER(timer, struct enrol_link, timeout), ERR_TIMEOUT);
}

static void link_set_timeout(struct enrol_link *l, uint64_t timeout_ms) {
    struct node *n = l->links->node;
    timer_start(&n->timers, &l->timeout, clock_now_ms(n->params.clock) + timeout_ms);
}

static void link_free(struct enrol_link *l) {
    timer_stop(&l->links->node->timers, &l->timeout);
    if (!l->done) {
        l->links->accepted--;
    }
    LIST_REMOVE(l, link);
    session_free(l->session);
    explicit_bzero(l, sizeof(*l));
    free(l);
}

static bool is_stopped(const struct enrol_link *l) {
    return l->links->node->state == NODE_STOPPED;
}

/* ---- the session ------------------------------------------------------------------------------------------------- */

static int link_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    return net_extend(((struct enrol_link *)ctx)->conn, size, ret_buffer);
}

static int first_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    CHECK(size == SESSION_FIRST_SIZE);
    *ret_buffer = ((struct enrol_link *)ctx)->first + KNOCK_SIZE;
    return 0;
}

static int session_begin(struct enrol_link *l) {
    const struct node_params *np = &l->links->node->params;
    struct session_params params = {.initiator = l->done != NULL,
                                    .self = &l->links->shared,
                                    .prologue = (const uint8_t *)ENROL_PROTOCOL,
                                    .prologue_size = sizeof(ENROL_PROTOCOL) - 1};
    random_fill(np->random, params.ephemeral_secret, sizeof(params.ephemeral_secret));
    int rc = session_new(&params, &l->session);
    explicit_bzero(params.ephemeral_secret, sizeof(params.ephemeral_secret));
    if (rc != 0) {
        return rc;
    }
    return session_start(l->session, first_reserve, l);
}

static int link_send(struct enrol_link *l, const struct schema *schema, const void *message) {
    struct buf encoded;
    buf_init(&encoded, ENROL_MESSAGE_MAX);
    schema_encode(schema, message, &encoded);
    int rc = encoded.error;
    if (rc == 0) {
        rc = session_send(l->session, encoded.bytes, encoded.size, link_reserve, l);
    }
    buf_release(&encoded);
    return rc;
}

static int link_opened(void *ctx) {
    struct enrol_link *l = ctx;
    const struct identity *shared = &l->links->shared;
    if (memcmp(session_remote_key(l->session), shared->dh_public, sizeof(shared->dh_public)) != 0) {
        return ERR_AUTH;
    }
    l->opened = true;
    link_set_timeout(l, ENROL_RESPONSE_MS);
    if (!l->done) {
        return 0;
    }
    return link_send(l, &enrol_request_schema, &l->request);
}

static int link_message(void *ctx, const uint8_t *bytes, size_t size) {
    struct enrol_link *l = ctx;
    if (l->serving || l->closing) {
        return ERR_PROTOCOL;
    }
    if (l->done) {
        int rc = schema_decode(&enrol_response_schema, bytes, size, &l->response);
        link_close(l, rc);
        return 0;
    }
    TRY(schema_decode(&enrol_request_schema, bytes, size, &l->request));
    l->serving = true;
    enrol_serve(l);
    return 0;
}

static bool knock_valid(const struct enrol_links *links, const uint8_t first[ENROL_FIRST_SIZE]) {
    return knock_verify(links->knock_key, first + KNOCK_SIZE, SESSION_FIRST_SIZE, first);
}

static int send_first(struct enrol_link *l, struct net_conn *conn) {
    if (is_stopped(l)) {
        return ERR_ABORTED;
    }
    TRY(session_begin(l));
    knock_make(l->links->knock_key, l->first + KNOCK_SIZE, SESSION_FIRST_SIZE, l->first);
    return net_send(conn, l->first, sizeof(l->first));
}

/* An accepted link gets its session only after a complete and valid knock. */
static int take_bytes(struct enrol_link *l, const uint8_t *bytes, size_t size) {
    const struct session_callbacks cb = {
        .reserve = link_reserve, .plain = link_message, .opened = link_opened, .ctx = l};
    if (l->session) {
        return session_receive(l->session, bytes, size, &cb);
    }
    if (size > sizeof(l->first) - l->first_size) {
        return ERR_PROTOCOL;
    }

    memcpy(l->first + l->first_size, bytes, size);
    l->first_size += size;
    if (l->first_size < sizeof(l->first)) {
        return 0;
    }
    if (!knock_valid(l->links, l->first)) {
        return ERR_AUTH;
    }
    TRY(session_begin(l));
    return session_receive(l->session, l->first + KNOCK_SIZE, SESSION_FIRST_SIZE, &cb);
}

/* ---- events of the net port -------------------------------------------------------------------------------------- */

static void link_connected(void *owner, struct net_conn *conn) {
    struct enrol_link *l = owner;
    int rc = send_first(l, conn);
    if (rc != 0) {
        link_close(l, rc);
    }
}

static void link_received(void *owner, struct net_conn *conn, const uint8_t *bytes, size_t size) {
    struct enrol_link *l = owner;
    (void)conn;
    if (is_stopped(l) || l->closing) {
        return;
    }
    int rc = take_bytes(l, bytes, size);
    if (rc != 0) {
        link_close(l, rc);
    }
}

/* A peer with another secret closes the connection during the handshake. */
static int unexpected_close_status(const struct enrol_link *l, int status) {
    if (l->session && !l->opened) {
        return ERR_AUTH;
    }
    if (status != 0) {
        return status;
    }
    return ERR_CLOSED;
}

static void link_closed(void *owner, struct net_conn *conn, int status) {
    struct enrol_link *l = owner;
    (void)conn;
    l->conn = NULL;
    if (!l->closing) {
        l->status = unexpected_close_status(l, status);
    }
    if (l->done && !is_stopped(l)) {
        l->done(l->ctx, l->status, l->status ? NULL : &l->response);
    }
    if (!l->serving) {
        link_free(l);
    }
}

static struct enrol_link *link_new(struct enrol_links *links, struct net_conn *conn, enrol_response_cb *done) {
    static const struct net_handler handler = {
        .connected = link_connected, .received = link_received, .closed = link_closed};
    struct enrol_link *l = calloc(1, sizeof(*l));
    CHECK(l); /* each accepted link dials at most one other, so ENROL_ACCEPTED_MAX bounds them all */
    *l = (struct enrol_link){.links = links, .conn = conn, .timeout.fire = link_timed_out, .done = done};
    if (!done) {
        links->accepted++;
    }
    LIST_INSERT_HEAD(&links->all, l, link);
    net_set_owner(conn, &handler, l);
    link_set_timeout(l, PEERS_HANDSHAKE_MS);
    return l;
}

/* ---- the interface ----------------------------------------------------------------------------------------------- */

void enrol_links_accept(struct enrol_links *links, struct net_conn *conn) {
    if (links->accepted < ENROL_ACCEPTED_MAX) {
        (void)link_new(links, conn, NULL);
    }
}

bool enrol_links_take(struct enrol_links *links, struct net_conn *conn, const uint8_t first[ENROL_FIRST_SIZE]) {
    if (links->accepted >= ENROL_ACCEPTED_MAX) {
        return false;
    }
    if (!knock_valid(links, first)) {
        return false;
    }
    struct enrol_link *l = link_new(links, conn, NULL);
    link_received(l, conn, first, ENROL_FIRST_SIZE);
    return true;
}

int enrol_call(struct enrol_links *links, const struct enrol_request *request, enrol_response_cb *done, void *ctx) {
    struct net_conn *conn;
    TRY(net_connect(links->node->params.net, request->to, &conn));
    struct enrol_link *l = link_new(links, conn, done);
    l->request = *request;
    l->ctx = ctx;
    return 0;
}

void enrol_respond(struct enrol_link *l, enum enrol_outcome outcome, const char *text) {
    CHECK(l->serving);
    l->serving = false;
    if (!l->conn) {
        link_free(l);
    } else if (!l->closing && !is_stopped(l)) {
        l->response.outcome = outcome;
        memcpy(l->response.id, l->links->node->identity.public_key, sizeof(l->response.id));
        (void)snprintf(l->response.text, sizeof(l->response.text), "%s", text);
        int rc = link_send(l, &enrol_response_schema, &l->response);
        link_close(l, rc);
    }
}

int enrol_links_init(struct enrol_links *links, struct node *n, const uint8_t secret[ENROL_SECRET_SIZE]) {
    struct digest seed;
    *links = (struct enrol_links){.node = n};
    LIST_INIT(&links->all);
    digest_keyed(secret, ENROL_PROTOCOL, sizeof(ENROL_PROTOCOL) - 1, &seed);
    int rc = identity_from_seed(seed.bytes, &links->shared);
    explicit_bzero(&seed, sizeof(seed));
    knock_key(ENROL_PROTOCOL, sizeof(ENROL_PROTOCOL) - 1, links->shared.dh_public, links->knock_key);
    return rc;
}

void enrol_links_release(struct enrol_links *links) {
    struct enrol_link *l, *next;
    LIST_FOREACH_SAFE(l, &links->all, link, next) {
        link_free(l);
    }
    identity_release(&links->shared);
}
