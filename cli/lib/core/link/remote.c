/* Connections over the network: the Noise handshake, admission, and the list of trusted nodes. */
#include "cli/lib/core/link/remote_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/knock.h"
#include "crypto/minmax.h"
#include "node/base/address_text.h"

#define BATCH_MAX ((size_t)4 * SESSION_PLAIN_MAX)
#define LAN_ADDRESSES_MAX 8
#define WIRE_KEPT ((size_t)4096) /* an idle connection frees a larger buffer */

_Static_assert(MEMBER_ADDR_SIZE <= CLIENT_ENDPOINT_SIZE && TICKET_ADDR_SIZE <= CLIENT_ENDPOINT_SIZE, "addresses fit");
_Static_assert(ACCESS_NODES_MAX + 2 + LAN_ADDRESSES_MAX <= CLIENT_ENDPOINTS_MAX,
               "a refreshed list keeps the endpoints in use, by hand and on the LAN");

static const struct client_endpoint *endpoint_of(const struct client_conn *conn) {
    return &conn->client->nodes[conn->node].endpoint;
}

static struct client_endpoint remote_endpoint(const uint8_t id[IDENTITY_PUBLIC_SIZE], const char *address) {
    struct client_endpoint endpoint = {.remote = true};
    memcpy(endpoint.id, id, sizeof(endpoint.id));
    memcpy(endpoint.address, address, strlen(address));
    return endpoint;
}

/* ---- credentials ------------------------------------------------------------------------------------------------ */

int client_credentials_from_ticket(const struct ticket *ticket, const uint8_t seed[IDENTITY_SEED_SIZE],
                                   const char *name, struct client_credentials *out,
                                   struct client_endpoint *ret_endpoints) {
    *out = (struct client_credentials){.login.logs_in = true};
    if (!access_name_valid(name)) {
        return ERR_INVALID;
    }
    if (identity_from_seed(seed, &out->identity) != 0) {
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

const struct client_credentials *client_credentials(const struct client *client) {
    return client->remote ? &client->remote->credentials : NULL;
}

/* A handle that acts for another client gets that client's attestation, and lacks its key. */
void client_sign_token(const struct client *client, const struct digest *purpose, struct attestation *attestation) {
    const struct client_credentials *own = client_credentials(client);
    if (!own || memcmp(attestation->client, own->identity.public_key, sizeof(attestation->client)) != 0) {
        return;
    }
    struct attestation_context context = {.purpose = *purpose};
    memcpy(context.swarm, own->swarm, sizeof(context.swarm));
    if (attestation_client_may_sign(&context)) {
        attestation->node = ATTESTATION_BY_CLIENT;
        attestation_sign(attestation, &context, &own->identity);
    }
}

const struct access_record *client_own_record(const struct client *client, uint64_t *ret_expires_ms) {
    if (!client->remote) {
        *ret_expires_ms = 0;
        return NULL;
    }
    *ret_expires_ms = client->remote->expires_ms;
    return &client->remote->record;
}

const char *client_txn_ids_prefix(const struct client *client) {
    return client->remote ? client->remote->credentials.txn_ids : ACCESS_TXN_IDS;
}

/* ---- endpoints -------------------------------------------------------------------------------------------------- */

uint32_t client_endpoints(const struct client *client, struct client_endpoint out[CLIENT_ENDPOINTS_MAX]) {
    for (uint32_t i = 0; i < client->node_count; i++) {
        out[i] = client->nodes[(client->current + i) % client->node_count].endpoint;
    }
    return client->node_count;
}

uint64_t client_endpoints_revision(const struct client *client) {
    return client->remote ? client->remote->endpoints_revision : 0;
}

static bool is_endpoint(const struct client_endpoint *endpoint, const struct access_node *node) {
    return memcmp(endpoint->id, node->id, sizeof(endpoint->id)) == 0 && strcmp(endpoint->address, node->addr) == 0;
}

static void remove_endpoint(struct client *client, uint32_t index) {
    struct client_conn *conn;
    CHECK(client->node_count > 1);
    LIST_FOREACH(conn, &client->conns, link) {
        if (conn->node == index) {
            client_conn_fail(conn, ERR_CLOSED, NULL);
            conn->node = 0;
        } else if (conn->node > index) {
            conn->node--;
        }
    }

    client->node_count--;
    memmove(&client->nodes[index], &client->nodes[index + 1], (client->node_count - index) * sizeof(*client->nodes));
    if (client->current > index) {
        client->current--;
    }
    client->current %= client->node_count;
    client->remote->endpoints_revision++;
}

/* Only a member itself knows its LAN address, so the list of another one does not replace that. */
static bool is_unlisted_lan_address(const struct client_conn *sender, const struct client_endpoint *endpoint,
                                    const struct access_node *nodes, uint32_t count) {
    bool is_member = false;
    if (!address_is_private(endpoint->address) ||
        memcmp(endpoint->id, sender->session->id, sizeof(endpoint->id)) == 0) {
        return false;
    }
    for (uint32_t k = 0; k < count; k++) {
        if (memcmp(nodes[k].id, endpoint->id, sizeof(endpoint->id)) != 0) {
            continue;
        }
        if (address_is_private(nodes[k].addr)) {
            return false;
        }
        is_member = true;
    }
    return is_member;
}

/* Replaces the endpoints with the list that a node has sent. An unlisted member may have been removed, so its key must
 * no longer be trusted. The sender's endpoint stays in any case: it works, perhaps through a forwarded port. */
static void replace_endpoints(struct client_conn *sender, const struct access_node *nodes, uint32_t count) {
    struct client *client = sender->client;
    bool known[ACCESS_NODES_MAX] = {0};
    uint32_t lan_count = 0;
    /* An address that the user gave has no key of its own. If its node is unlisted, another endpoint with that node's
     * key must stay, or the next handshake with it would fail. */
    bool keeps_key = endpoint_of(sender)->by_hand;
    if (!keeps_key) { /* another connection may have exchanged the key meanwhile */
        memcpy(client->nodes[sender->node].endpoint.id, sender->session->id, IDENTITY_PUBLIC_SIZE);
    }
    for (uint32_t k = 0; k < count; k++) {
        if (memcmp(nodes[k].id, sender->session->id, sizeof(nodes[k].id)) == 0) {
            keeps_key = false;
        }
    }

    for (uint32_t i = client->node_count; i-- > 0;) {
        bool stays = i == sender->node || client->nodes[i].endpoint.by_hand;
        if (keeps_key && memcmp(client->nodes[i].endpoint.id, sender->session->id, IDENTITY_PUBLIC_SIZE) == 0) {
            stays = true;
            keeps_key = false;
        }
        for (uint32_t k = 0; k < count; k++) {
            if (!known[k] && is_endpoint(&client->nodes[i].endpoint, &nodes[k])) {
                stays = known[k] = true;
            }
        }
        if (!stays && lan_count < LAN_ADDRESSES_MAX &&
            is_unlisted_lan_address(sender, &client->nodes[i].endpoint, nodes, count)) {
            lan_count++;
        } else if (!stays) {
            remove_endpoint(client, i);
        }
    }

    for (uint32_t k = 0; k < count; k++) {
        if (!known[k]) {
            CHECK(client->node_count < CLIENT_ENDPOINTS_MAX);
            client->nodes[client->node_count++] =
                (struct client_node){.endpoint = remote_endpoint(nodes[k].id, nodes[k].addr)};
            client->remote->endpoints_revision++;
        }
    }
}

/* ---- admission -------------------------------------------------------------------------------------------------- */

/* Accepts only printable ASCII without spaces, because each address is stored as one word of the credentials. */
static bool address_valid(const char *address) {
    size_t size = 0;
    while (address[size] > ' ' && address[size] <= '~') {
        size++;
    }
    return size > 0 && address[size] == '\0';
}

static void note_admission(struct client_conn *conn, const struct client_message *message) {
    struct client_remote *remote = conn->client->remote;
    char txn_ids[ACCESS_TXN_IDS_SIZE] = "";

    remote->record = (struct access_record){.grant.rights.access = message->u.access.access};
    memcpy(remote->record.key, remote->credentials.identity.public_key, sizeof(remote->record.key));
    memcpy(remote->record.grant.name, message->u.access.name.bytes, message->u.access.name.size);
    memcpy(remote->record.grant.rights.prefixes, message->u.access.prefixes.bytes, message->u.access.prefixes.size);
    remote->expires_ms = message->u.access.expires_ms;
    remote->credentials.login = (struct access_hello){0};
    access_txn_ids_prefix(&remote->record.grant.rights, txn_ids);
    if (strcmp(txn_ids, remote->credentials.txn_ids) != 0) {
        remote->endpoints_revision++; /* its prefixes have changed */
    }
    memcpy(remote->credentials.txn_ids, txn_ids, sizeof(txn_ids));
    if (!conn->session->admitted && conn->node != 0) {
        remote->endpoints_revision++; /* the next process starts with this node */
    }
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

    int rc = payload.error;
    if (rc == 0) {
        rc = session_new(&params, &conn->session->noise);
    }
    explicit_bzero(params.ephemeral_secret, sizeof(params.ephemeral_secret));
    buf_release(&payload);
    return rc;
}

static int begin_handshake(struct client_conn *conn) {
    const struct access_prologue prologue = access_prologue_of(conn->client->remote->credentials.swarm);
    uint8_t dh[32] = {0}, key[KNOCK_KEY_SIZE], *knock;
    struct client_session *session = calloc(1, sizeof(*session));
    if (!session) {
        return ERR_NOMEM;
    }
    conn->session = session;
    buf_init(&session->wire, 2 * BATCH_MAX);
    if (!endpoint_of(conn)->by_hand && !conn->client->nodes[conn->node].knocks_for_any) {
        TRY(identity_dh_public(endpoint_of(conn)->id, dh));
    }

    /* The knock precedes the first message but depends on it, so it is filled in last. */
    TRY(new_noise(conn, &prologue));
    TRY(wire_reserve(conn, KNOCK_SIZE, &knock));
    TRY(session_start(session->noise, wire_reserve, conn));
    knock_key(prologue.bytes, sizeof(prologue.bytes), dh, key);
    knock_make(key, session->wire.bytes + KNOCK_SIZE, SESSION_FIRST_SIZE, session->wire.bytes);
    return 0;
}

void client_session_start(struct client_conn *conn) {
    const int rc = begin_handshake(conn);
    if (rc != 0) {
        client_conn_fail(conn, rc, NULL);
    }
}

void client_session_free(struct client_session *session) {
    if (session) {
        session_free(session->noise);
        buf_release(&session->wire);
        free(session);
    }
}

/* Returns the endpoint of the member that has proved its key, or NULL. */
static struct client_endpoint *find_proved(const struct client_conn *conn) {
    const struct client *client = conn->client;
    for (uint32_t i = 0; i < client->node_count; i++) {
        struct client_endpoint *endpoint = &client->nodes[(conn->node + i) % client->node_count].endpoint;
        uint8_t dh[32];
        if (endpoint->by_hand) {
            continue;
        }
        if (identity_dh_public(endpoint->id, dh) != 0) {
            continue;
        }
        if (memcmp(dh, session_remote_key(conn->session->noise), sizeof(dh)) == 0) {
            return endpoint;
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
    if (rc == ERR_NOMEM) {
        client_conn_fail(conn, rc, NULL);
        return;
    }

    const char *address = endpoint_of(conn)->address;
    if (conn->session->admitted) {
        (void)snprintf(message, sizeof(message), "node at %s: the connection delivered corrupt data; check the network",
                       address);
    } else {
        (void)snprintf(message, sizeof(message),
                       "%s did not prove the key of a member that this login knows; check the "
                       "network, or log in with a new ticket",
                       address);
    }
    client_conn_fail(conn, ERR_CLOSED, message);
}

void client_session_closed(struct client_conn *conn, int status, const char *message) {
    char cause[CLIENT_ERROR_MAX];
    if (!message && session_state(conn->session->noise) == SESSION_HANDSHAKE) {
        (void)snprintf(
            cause, sizeof(cause),
            "%s closed the connection before the handshake: the node is starting or overloaded, or it is "
            "no longer a member of this swarm, or now belongs to another; retry, or log in with a new ticket",
            endpoint_of(conn)->address);
        message = cause;
        conn->client->was_turned_away = true;
        conn->client->nodes[conn->node].knocks_for_any = true;
    }
    client_conn_fail(conn, status, message);
}

const uint8_t *client_session_output(struct client_conn *conn, size_t *ret_size) {
    struct client_session *session = conn->session;
    size_t waiting = conn->out.size - conn->out_sent;

    if (session->wire.size == 0 && session->admitted && waiting > 0) {
        session->plain_size = client_pacer_batch(&conn->pacer, MIN(waiting, BATCH_MAX));
        if (session_send(session->noise, conn->out.bytes + conn->out_sent, session->plain_size, wire_reserve, conn) !=
            0) {
            client_conn_fail(conn, ERR_NOMEM, NULL);
            return NULL;
        }
    }
    if (session->wire.size == 0 && conn->open_count == 0 && session->wire.capacity > WIRE_KEPT) {
        buf_release(&session->wire);
    }
    *ret_size = session->wire.size - session->wire_sent;
    return *ret_size > 0 ? session->wire.bytes + session->wire_sent : NULL;
}

size_t client_session_sent(struct client_session *session, size_t size) {
    size_t plain_size = session->plain_size;
    CHECK(size <= session->wire.size - session->wire_sent);
    session->wire_sent += size;
    if (session->wire_sent < session->wire.size) {
        return 0;
    }
    buf_clear(&session->wire);
    session->wire_sent = session->plain_size = 0;
    return plain_size;
}
