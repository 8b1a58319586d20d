#include "cli/lib/core/remote_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/knock.h"

#define BATCH_MAX ((size_t)4 * SESSION_PLAIN_MAX)
#define WIRE_KEPT ((size_t)4096) /* an idle connection frees a larger buffer */

_Static_assert(MEMBER_ADDR_SIZE <= CLIENT_ENDPOINT_SIZE && TICKET_ADDR_SIZE <= CLIENT_ENDPOINT_SIZE, "addresses fit");
_Static_assert(ACCESS_NODES_MAX + 2 <= CLIENT_ENDPOINTS_MAX, "a refreshed list keeps the endpoints in use and by hand");

static const struct client_endpoint *endpoint_of(const struct client_conn *conn) {
    return &conn->client->nodes[conn->node].endpoint;
}

static struct client_endpoint remote_endpoint(const uint8_t id[IDENTITY_PUBLIC_SIZE], const char *address) {
    struct client_endpoint e = {.remote = true};
    memcpy(e.id, id, sizeof(e.id));
    memcpy(e.address, address, strlen(address));
    return e;
}

/* ---- credentials ------------------------------------------------------------------------------------------------ */

int client_credentials_from_ticket(const struct ticket *ticket, const uint8_t seed[IDENTITY_SEED_SIZE],
                                   const char *name, struct client_credentials *out,
                                   struct client_endpoint *ret_endpoints) {
    *out = (struct client_credentials){.login.logs_in = true};
    if (!access_name_valid(name) || identity_from_seed(seed, &out->identity) != 0) {
        return ERR_INVALID;
    }
    memcpy(out->swarm, ticket->swarm, sizeof(out->swarm));
    memcpy(out->login.ticket, ticket->id, sizeof(out->login.ticket));
    memcpy(out->login.name, name, strlen(name));
    ticket_prove_login(ticket->secret, out->identity.public_key, out->login.proof);
    for (uint32_t i = 0; i < ticket->host_count; i++) {
        ret_endpoints[i] = remote_endpoint(ticket->hosts[i].id, ticket->hosts[i].addr);
    }
    return 0;
}

const struct client_credentials *client_credentials(const struct client *c) {
    return c->remote ? &c->remote->credentials : NULL;
}

const struct access_record *client_own_record(const struct client *c, uint64_t *ret_expires_ms) {
    *ret_expires_ms = c->remote ? c->remote->expires_ms : 0;
    return c->remote ? &c->remote->record : NULL;
}

const char *client_txn_ids_prefix(const struct client *c) {
    return c->remote ? c->remote->credentials.txn_ids : ACCESS_TXN_IDS;
}

/* ---- endpoints -------------------------------------------------------------------------------------------------- */

uint32_t client_endpoints(const struct client *c, struct client_endpoint out[CLIENT_ENDPOINTS_MAX]) {
    for (uint32_t i = 0; i < c->node_count; i++) {
        out[i] = c->nodes[(c->current + i) % c->node_count].endpoint;
    }
    return c->node_count;
}

uint64_t client_endpoints_revision(const struct client *c) {
    return c->remote ? c->remote->endpoints_revision : 0;
}

static bool is_endpoint(const struct client_endpoint *e, const struct access_node *node) {
    return memcmp(e->id, node->id, sizeof(e->id)) == 0 && strcmp(e->address, node->addr) == 0;
}

static void remove_endpoint(struct client *c, uint32_t index) {
    struct client_conn *conn;
    CHECK(c->node_count > 1);
    LIST_FOREACH(conn, &c->conns, link) {
        if (conn->node == index) {
            client_conn_fail(conn, ERR_CLOSED, NULL);
            conn->node = 0;
        } else {
            conn->node -= conn->node > index;
        }
    }
    c->node_count--;
    memmove(&c->nodes[index], &c->nodes[index + 1], (c->node_count - index) * sizeof(*c->nodes));
    c->current = (c->current - (c->current > index)) % c->node_count;
    c->remote->endpoints_revision++;
}

/* A member that is no longer listed may have been removed, so its key must no longer be trusted. The sender's endpoint
 * stays even if it is not listed: it works, perhaps through a forwarded port. Behind an address by hand, that keeps the
 * sender's key. */
static void replace_endpoints(struct client_conn *sender, const struct access_node *nodes, uint32_t count) {
    struct client *c = sender->client;
    bool known[ACCESS_NODES_MAX] = {0}, keeps_key = endpoint_of(sender)->by_hand;
    if (!keeps_key) { /* another connection may have exchanged the key meanwhile */
        memcpy(c->nodes[sender->node].endpoint.id, sender->session->id, IDENTITY_PUBLIC_SIZE);
    }
    for (uint32_t k = 0; k < count; k++) {
        keeps_key = keeps_key && memcmp(nodes[k].id, sender->session->id, sizeof(nodes[k].id)) != 0;
    }
    for (uint32_t i = c->node_count; i-- > 0;) {
        bool stays = i == sender->node || c->nodes[i].endpoint.by_hand;
        if (keeps_key && memcmp(c->nodes[i].endpoint.id, sender->session->id, IDENTITY_PUBLIC_SIZE) == 0) {
            stays = true;
            keeps_key = false;
        }
        for (uint32_t k = 0; k < count; k++) {
            if (!known[k] && is_endpoint(&c->nodes[i].endpoint, &nodes[k])) {
                stays = known[k] = true;
            }
        }
        if (!stays) {
            remove_endpoint(c, i);
        }
    }
    for (uint32_t k = 0; k < count; k++) {
        if (!known[k]) {
            CHECK(c->node_count < CLIENT_ENDPOINTS_MAX);
            c->nodes[c->node_count++] = (struct client_node){.endpoint = remote_endpoint(nodes[k].id, nodes[k].addr)};
            c->remote->endpoints_revision++;
        }
    }
}

/* ---- admission -------------------------------------------------------------------------------------------------- */

/* Addresses are stored as words of the credentials. */
static bool address_valid(const char *address) {
    size_t size = 0;
    while (address[size] > ' ' && address[size] <= '~') {
        size++;
    }
    return size > 0 && address[size] == '\0';
}

static void note_admission(struct client_conn *conn, const struct client_message *m) {
    struct client_remote *r = conn->client->remote;
    char txn_ids[ACCESS_TXN_IDS_SIZE] = "";
    r->record = (struct access_record){.grant.rights.access = m->u.access.access};
    memcpy(r->record.key, r->credentials.identity.public_key, sizeof(r->record.key));
    memcpy(r->record.grant.name, m->u.access.name.bytes, m->u.access.name.size);
    memcpy(r->record.grant.rights.prefixes, m->u.access.prefixes.bytes, m->u.access.prefixes.size);
    r->expires_ms = m->u.access.expires_ms;
    r->credentials.login = (struct access_hello){0};
    access_txn_ids_prefix(&r->record.grant.rights, txn_ids);
    r->endpoints_revision += strcmp(txn_ids, r->credentials.txn_ids) != 0; /* its prefixes have changed */
    memcpy(r->credentials.txn_ids, txn_ids, sizeof(txn_ids));
    r->endpoints_revision += !conn->session->admitted && conn->node != 0; /* the next process starts with this node */
    conn->session->admitted = true;
}

int client_session_access(struct client_conn *conn, const struct client_frame *frame) {
    const struct client_message *m = &frame->message;
    struct access_node nodes[ACCESS_NODES_MAX + 1];
    struct rows_reader rows = frame->rows;
    uint32_t count = 0;
    int rc;
    if (m->u.access.status != 0) {
        char message[CLIENT_ENDPOINT_SIZE + CLIENT_MESSAGE_MAX + 16];
        (void)snprintf(message, sizeof(message), "node at %s: %.*s", endpoint_of(conn)->address,
                       (int)m->u.access.message.size, m->u.access.message.bytes);
        client_conn_fail(conn, m->u.access.status, message);
        return 0;
    }
    while ((rc = rows_next(&rows, &nodes[count])) == 0 && address_valid(nodes[count].addr)) {
        count++;
    }
    if (rc != ERR_NOT_FOUND) {
        return ERR_PROTOCOL;
    }
    note_admission(conn, m);
    replace_endpoints(conn, nodes, count);
    return 0;
}

/* ---- the session ------------------------------------------------------------------------------------------------ */

static int wire_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    struct buf *wire = &((struct client_conn *)ctx)->session->wire;
    *ret_buffer = buf_extend(wire, size);
    return wire->error;
}

static int new_noise(struct client_conn *conn, const struct access_prologue *prologue) {
    const struct client_credentials *credentials = &conn->client->remote->credentials;
    struct access_hello hello = credentials->login;
    struct buf payload;
    memcpy(hello.key, credentials->identity.public_key, sizeof(hello.key));
    buf_init(&payload, SESSION_HELLO_MAX);
    schema_encode(&access_hello_schema, &hello, &payload);
    struct session_params params = {.initiator = true,
                                    .aesgcm = conn->client->aesgcm,
                                    .self = &credentials->identity,
                                    .prologue = prologue->bytes,
                                    .prologue_size = sizeof(prologue->bytes),
                                    .hello = payload.bytes,
                                    .hello_size = payload.size};
    client_random(conn->client, params.ephemeral_secret, sizeof(params.ephemeral_secret));
    int rc = payload.error ? payload.error : session_new(&params, &conn->session->noise);
    explicit_bzero(params.ephemeral_secret, sizeof(params.ephemeral_secret));
    buf_release(&payload);
    return rc;
}

void client_session_start(struct client_conn *conn) {
    const struct access_prologue prologue = access_prologue_of(conn->client->remote->credentials.swarm);
    uint8_t dh[32] = {0}, key[KNOCK_KEY_SIZE], *knock;
    struct client_session *s = conn->session = calloc(1, sizeof(*s));
    if (!s) {
        client_conn_fail(conn, ERR_NOMEM, NULL);
        return;
    }
    buf_init(&s->wire, 2 * BATCH_MAX);
    s->for_any = endpoint_of(conn)->by_hand || conn->client->nodes[conn->node].knocks_for_any;
    int rc = s->for_any ? 0 : identity_dh_public(endpoint_of(conn)->id, dh);
    rc = rc ? rc : new_noise(conn, &prologue);
    rc = rc ? rc : wire_reserve(conn, KNOCK_SIZE, &knock);
    rc = rc ? rc : session_start(s->noise, wire_reserve, conn);
    if (rc != 0) {
        client_conn_fail(conn, rc, NULL);
        return;
    }
    knock_key(prologue.bytes, sizeof(prologue.bytes), dh, key);
    knock_make(key, s->wire.bytes + KNOCK_SIZE, SESSION_FIRST_SIZE, s->wire.bytes);
}

void client_session_free(struct client_session *s) {
    if (s) {
        session_free(s->noise);
        buf_release(&s->wire);
        free(s);
    }
}

/* Returns the endpoint of the member that has proved its key, or NULL. */
static struct client_endpoint *find_proved(const struct client_conn *conn) {
    const struct client *c = conn->client;
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_endpoint *e = &c->nodes[(conn->node + i) % c->node_count].endpoint;
        uint8_t dh[32];
        if (!e->by_hand && identity_dh_public(e->id, dh) == 0 &&
            memcmp(dh, session_remote_key(conn->session->noise), sizeof(dh)) == 0) {
            return e;
        }
    }
    return NULL;
}

/* If the key is unknown, the connection closes before it sends the last handshake message, which names the client. If
 * it is that of another endpoint, the two exchange their keys, so that none is forgotten. */
static int check_node_key(void *ctx) {
    struct client_conn *conn = ctx;
    struct client_node *node = &conn->client->nodes[conn->node];
    struct client_endpoint *proved = find_proved(conn);
    if (!proved) {
        return ERR_AUTH;
    }
    memcpy(conn->session->id, proved->id, sizeof(proved->id));
    if (proved != &node->endpoint && !node->endpoint.by_hand) {
        memcpy(proved->id, node->endpoint.id, sizeof(proved->id));
        memcpy(node->endpoint.id, conn->session->id, sizeof(proved->id));
        conn->client->remote->endpoints_revision++;
    }
    node->knocks_for_any = false;
    conn->client->has_connected = true;
    return 0;
}

/* Another node, or another connection, may still work, so a failure of the session is a failure of the node. */
void client_session_receive(struct client_conn *conn, const uint8_t *bytes, size_t size, session_plain *plain) {
    const struct session_callbacks callbacks = {
        .reserve = wire_reserve, .plain = plain, .opened = check_node_key, .ctx = conn};
    char message[CLIENT_ERROR_MAX];
    int rc = session_receive(conn->session->noise, bytes, size, &callbacks);
    if (rc == 0 || conn->state == CLIENT_CONN_CLOSING) {
        return;
    }
    (void)snprintf(message, sizeof(message),
                   conn->session->admitted ? "node at %s: the connection delivered corrupt data; check the network"
                                           : "%s did not prove the key of a member that this login knows; check the "
                                             "network, or log in with a new ticket",
                   endpoint_of(conn)->address);
    client_conn_fail(conn, rc == ERR_NOMEM ? rc : ERR_CLOSED, rc == ERR_NOMEM ? NULL : message);
}

void client_session_closed(struct client_conn *conn, int status, const char *message) {
    char cause[CLIENT_ERROR_MAX];
    if (!message && session_state(conn->session->noise) == SESSION_HANDSHAKE) {
        (void)snprintf(cause, sizeof(cause),
                       "%s closed the connection before the handshake: the node is starting or overloaded, or it is "
                       "no longer a member of this swarm; retry, or log in with a new ticket",
                       endpoint_of(conn)->address);
        message = cause;
        conn->client->was_turned_away = true;
        conn->client->nodes[conn->node].knocks_for_any = !conn->session->for_any; /* an older node needs its own key */
    }
    client_conn_fail(conn, status, message);
}

const uint8_t *client_session_output(struct client_conn *conn, size_t *ret_size) {
    struct client_session *s = conn->session;
    size_t waiting = conn->out.size - conn->out_sent;
    if (s->wire.size == 0 && s->admitted && waiting > 0) {
        s->plain_size = waiting < BATCH_MAX ? waiting : BATCH_MAX;
        if (session_send(s->noise, conn->out.bytes + conn->out_sent, s->plain_size, wire_reserve, conn) != 0) {
            client_conn_fail(conn, ERR_NOMEM, NULL);
            return NULL;
        }
    }
    if (s->wire.size == 0 && conn->open_count == 0 && s->wire.capacity > WIRE_KEPT) {
        buf_release(&s->wire);
    }
    *ret_size = s->wire.size - s->wire_sent;
    return *ret_size > 0 ? s->wire.bytes + s->wire_sent : NULL;
}

size_t client_session_sent(struct client_session *s, size_t size) {
    size_t plain_size = s->plain_size;
    CHECK(size <= s->wire.size - s->wire_sent);
    s->wire_sent += size;
    if (s->wire_sent < s->wire.size) {
        return 0;
    }
    buf_clear(&s->wire);
    s->wire_sent = s->plain_size = 0;
    return plain_size;
}
