/* A connection to one node: negotiation, liveness, and the frames of its channels. */
#include "cli/lib/core/link/connection_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/address_text.h"
#include "node/base/backoff.h"
#include "node/base/container.h"
#include "cli/lib/core/link/remote_internal.h"
#include "crypto/minmax.h"

#define OUT_MAX ((size_t)256 * 1024 * 1024)      /* of unsent requests; streams stop much earlier */
#define OUT_KEPT ((size_t)2 * 1024 * 1024)       /* an emptied buffer above this size is freed */
#define OVERDRAFT_MAX ((uint64_t)16 * FRAME_MAX) /* responses beyond the window; a COMMIT has many large ones */
#define OPEN_CAPACITY_MIN 16
#define PING_AFTER_MS 2000
#define LIVENESS_MS 3000 /* for a connection to become ready, and for a PING */
#define DOUBLINGS_MAX 4
#define CONN_TIMERS 2
#define RACE_AFTER_MS 10
#define NODE_TOO_OLD                                                \
    "the node's release is too old for this client (" SHOAL_VERSION \
    "); upgrade and restart the node, or use the node's own program; see 'shoal help upgrade'"
#define RIVALS_MAX 3 /* each may cost the driver a blocking name lookup */

static struct client_conn *conn_new(struct client *client, uint32_t node);

/* ---- liveness --------------------------------------------------------------------------------------------------- */

/* A client with one local node has no alternative to waiting for it. */
static bool checks_liveness(const struct client_conn *conn) {
    const struct client *client = conn->client;
    return client->node_count > 1 || client->nodes[conn->node].endpoint.remote;
}

static uint64_t liveness_ms(const struct client *client) {
    return backoff_doubled_ms(LIVENESS_MS, client->slow_nodes / client->node_count, DOUBLINGS_MAX);
}

/* An idle watcher would otherwise spend half of its traffic on PINGs. */
static uint64_t ping_due_ms(const struct client_conn *conn) {
    const uint64_t held_ms = conn->open_count == 1 ? conn->open[0]->held_ms : 0;
    return conn->received_ms + held_ms + PING_AFTER_MS;
}

/* Sends a PING if a connection with open requests has been silent. Fails the connection if it has not become ready in
 * time, or if nothing has arrived since the PING. */
static void liveness_due(struct timer *t) {
    struct client_conn *conn = CONTAINER(t, struct client_conn, timer);
    struct client *client = conn->client;
    const bool is_idle = conn->state == CLIENT_CONN_READY && conn->open_count == 0;

    if (conn->state == CLIENT_CONN_CLOSING || is_idle) {
        conn->pinged_ms = 0;
    } else if (conn->state != CLIENT_CONN_READY || conn->pinged_ms != 0) {
        client->slow_nodes++;
        client_conn_fail(conn, ERR_TIMEOUT, NULL);
    } else if (client->now_ms < ping_due_ms(conn)) {
        timer_start(&client->timers, t, MIN(ping_due_ms(conn), client->now_ms + PING_AFTER_MS));
    } else {
        conn->pinged_ms = client->now_ms;
        timer_start(&client->timers, t, client->now_ms + liveness_ms(client));
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_PING});
    }
}

static void ping_later(struct client_conn *conn) {
    conn->pinged_ms = 0;
    if (checks_liveness(conn)) {
        timer_start(&conn->client->timers, &conn->timer, conn->client->now_ms + PING_AFTER_MS);
    } else {
        timer_stop(&conn->client->timers, &conn->timer);
    }
}

int client_conn_open_channel(struct client_conn *conn, struct client_channel *channel) {
    CHECK(conn->state == CLIENT_CONN_READY && channel->state == CHANNEL_WAITING);
    if (conn->open_count == conn->open_capacity) {
        size_t capacity = conn->open_capacity ? 2 * conn->open_capacity : OPEN_CAPACITY_MIN;
        struct client_channel **open = reallocarray(conn->open, capacity, sizeof(struct client_channel *));
        if (!open) {
            return ERR_NOMEM;
        }
        conn->open = open;
        conn->open_capacity = capacity;
    }

    TAILQ_REMOVE(&conn->waiting, channel, waiting_link);
    conn->open[conn->open_count++] = channel;
    channel->state = CHANNEL_OPEN;
    channel->id = conn->sending_id = ++conn->last_id;
    if (conn->timer.slot == 0) {
        ping_later(conn);
    }
    return 0;
}

/* ---- the nearest node ------------------------------------------------------------------------------------------- */

/* It may be on this client's LAN, while the current node is not. */
static bool may_be_nearer(const struct client *client, uint32_t node) {
    return !client->nodes[node].has_failed && address_is_private(client->nodes[node].endpoint.address) &&
           address_is_public(client->nodes[client->current].endpoint.address);
}

static uint64_t race_delay_ms(const struct client *client) {
    for (uint32_t node = 0; node < client->node_count; node++) {
        if (may_be_nearer(client, node)) {
            return 0;
        }
    }
    return RACE_AFTER_MS;
}

/* Returns how many it has dialled. */
static uint32_t dial_rivals(struct client *client, bool are_nearer, uint32_t most) {
    uint32_t first, rivals = 0;
    client_random(client, &first, sizeof(first));
    for (uint32_t i = 0; i < client->node_count && rivals < most; i++) {
        const uint32_t node = (first % client->node_count + i) % client->node_count;
        if (node == client->current || client->nodes[node].has_failed || may_be_nearer(client, node) != are_nearer) {
            continue;
        }
        if (conn_new(client, node)) {
            rivals++;
        }
    }
    return rivals;
}

/* If a remote node is slow to accept a connection, a few others are dialled too (as in RFC 8305). The first to accept
 * continues beside it, and the first to admit the client gets its requests. A login stores that node as its first. */
static void race_due(struct timer *timer) {
    struct client_conn *conn = CONTAINER(timer, struct client_conn, race_timer);
    struct client *client = conn->client;
    if (conn->state != CLIENT_CONN_CONNECTING || conn->node != client->current) {
        return;
    }
    if (client->now_ms >=
        timer->at_ms + RACE_AFTER_MS) { /* the driver was blocked, so the socket is younger than the timer */
        timer_start(&client->timers, timer, client->now_ms + RACE_AFTER_MS);
        return;
    }
    const uint32_t nearer = dial_rivals(client, true, RIVALS_MAX - 1);
    (void)dial_rivals(client, false, RIVALS_MAX - nearer);
}

/* Closes the connection. Its waiting channels attach again. */
static void detach_waiting(struct client_conn *conn) {
    while (!TAILQ_EMPTY(&conn->waiting)) {
        struct client_channel *channel = TAILQ_FIRST(&conn->waiting);
        client_conn_remove_channel(channel);
        channel->state = CHANNEL_DETACHED;
        client_op_schedule(channel->op);
    }
    client_conn_fail(conn, ERR_CLOSED, NULL);
}

/* Makes the winner's node the current one if the connection to the current node is still not ready. */
static void win_race(struct client_conn *winner) {
    struct client *client = winner->client;
    struct client_conn *conn;
    LIST_FOREACH(conn, &client->conns, link) {
        if (conn->node == client->current && conn->state < CLIENT_CONN_READY && conn->node != winner->node &&
            !client->nodes[winner->node].has_failed) {
            client->current = winner->node;
            client->remote->endpoints_revision++;
            detach_waiting(conn);
        }
    }
}

/* ---- sending ---------------------------------------------------------------------------------------------------- */

static void output_queued(struct client_conn *conn) {
    if (conn->out.error) {
        client_conn_fail(conn, ERR_NOMEM, "out of memory: too many requests wait to be sent");
    }
    client_conn_mark_output(conn);
}

void client_conn_send(struct client_conn *conn, const struct client_message *message) {
    client_encode(message, &conn->out);
    output_queued(conn);
}

void client_conn_send_encoded(struct client_conn *conn, const uint8_t *frames, size_t size) {
    buf_append(&conn->out, frames, size);
    output_queued(conn);
}

static void bytes_sent(struct client_conn *conn, size_t size) {
    CHECK(size <= conn->out.size - conn->out_sent);
    conn->out_sent += size;
    conn->socket_full = conn->out_sent < conn->out.size;
    if (conn->out_sent < conn->out.size - conn->out_sent) {
        return; /* moving the rest now would copy each byte many times */
    }

    buf_drop_front(&conn->out, conn->out_sent);
    conn->out_sent = 0;
    if (conn->out.size == 0 && conn->out.capacity > OUT_KEPT) {
        buf_release(&conn->out);
    }
    for (size_t i = 0; conn->has_blocked && i < conn->open_count; i++) {
        if (conn->open[i]->blocked) {
            conn->open[i]->active_ms = conn->client->now_ms;
            client_op_schedule(conn->open[i]->op);
        }
    }
    conn->has_blocked = false;
}

/* ---- receiving -------------------------------------------------------------------------------------------------- */

static bool may_follow(const struct client_channel *channel, enum client_kind kind) {
    enum client_kind first = client_response_kind(channel->request);
    if (first == CLIENT_HEAD && channel->has_response) {
        return kind == CLIENT_CHUNK || kind == CLIENT_DATA || kind == CLIENT_END || kind == CLIENT_RESULT;
    }
    return kind == first || kind == CLIENT_RESULT;
}

static bool is_last(const struct client_channel *channel, enum client_kind kind) {
    enum client_kind first = client_response_kind(channel->request);
    bool has_several =
        first == CLIENT_HEAD || multiplex_is_watch(channel->request) || channel->request == CLIENT_COMMIT;
    return kind == CLIENT_RESULT || kind == CLIENT_END || !has_several;
}

/* Ends a channel after its last response. After an early refusal the node still expects the rest of the stream, so the
 * stream is cancelled. */
static void end_channel(struct client_conn *conn, struct client_channel *channel) {
    client_conn_remove_channel(channel);
    if (channel->sends_stream) {
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_CANCEL, .u.control.id = channel->id});
    }
}

static void pass_warning(const struct client_channel *channel, const struct client_message *response) {
    if (response->kind == CLIENT_RESULT && response->u.result.status == 0 && response->u.result.message.size > 0) {
        client_op_warn(channel->op, response->u.result.message.bytes, response->u.result.message.size);
    }
}

/* Queues the frame on the channel that the node has selected, or frees it. Returns 0 or ERR_PROTOCOL. */
static int queue_response(struct client_conn *conn, struct client_frame *frame) {
    struct client_channel *channel = client_conn_channel(conn, conn->receiving_id);
    enum client_kind kind = frame->message.kind;
    conn->is_stopping |= multiplex_is_stop_refusal(&frame->message);
    if (!channel) {
        /* Responses to a cancelled request may still be on their way. */
        const bool was_cancelled = conn->receiving_id != 0;
        client_frame_free(conn->client, frame);
        return was_cancelled ? 0 : ERR_PROTOCOL;
    }
    if (!may_follow(channel, kind) || channel->queued > channel->window + OVERDRAFT_MAX) {
        client_frame_free(conn->client, frame);
        return ERR_PROTOCOL;
    }

    pass_warning(channel, &frame->message);
    STAILQ_INSERT_TAIL(&channel->responses, frame, link);
    channel->queued += client_frame_credit(frame);
    channel->has_response = true;
    channel->active_ms = conn->client->now_ms;
    client_op_schedule(channel->op);
    if (is_last(channel, kind)) {
        end_channel(conn, channel);
    }
    return 0;
}

/* The shortest body continues first, so that a small write does not wait for an upload. */
static void wake_paced(struct client_conn *conn) {
    const struct client_channel *shortest = NULL;
    for (size_t i = 0; i < conn->open_count; i++) {
        const struct client_channel *channel = conn->open[i];
        if (channel->paced_bytes > 0 && (!shortest || channel->paced_bytes < shortest->paced_bytes)) {
            shortest = channel;
        }
    }
    if (!shortest) {
        return;
    }
    client_op_schedule(shortest->op);
    for (size_t i = 0; i < conn->open_count; i++) {
        if (conn->open[i]->paced_bytes > 0) {
            client_op_schedule(conn->open[i]->op);
        }
    }
}

static int handle_control(struct client_conn *conn, const struct client_message *message) {
    if (message->kind == CLIENT_PONG) {
        client_pacer_acknowledge(&conn->pacer, message->u.control.id, conn->client->now_ms);
        wake_paced(conn);
        return 0;
    }
    if (message->kind == CLIENT_STALE_AGE) {
        conn->client->stale_age_ms = MAX(conn->client->stale_age_ms, message->u.stale.age_ms);
        return 0;
    }
    if (message->u.control.id > conn->last_id) {
        return ERR_PROTOCOL;
    }
    if (message->kind == CLIENT_SELECT) {
        conn->receiving_id = message->u.control.id;
        return 0;
    }

    struct client_channel *channel = client_conn_channel(conn, message->u.control.id);
    if (channel) {
        channel->credit += MIN(message->u.control.bytes, UINT64_MAX - channel->credit);
        channel->active_ms = conn->client->now_ms;
        client_op_schedule(channel->op);
    }
    return 0;
}

static void become_ready(struct client_conn *conn) {
    struct client_channel *channel;
    conn->state = CLIENT_CONN_READY;
    conn->client->has_connected = true;
    conn->client->connections++;
    if (conn->session) {
        win_race(conn);
        client_close_unused(conn->client, NULL);
    }
    ping_later(conn);
    TAILQ_FOREACH(channel, &conn->waiting, waiting_link) {
        client_op_schedule(channel->op);
    }
}

/* Returns whether the client may use this node; see enum client_endpoint_origin. */
static bool accept_swarm(const struct client_conn *conn, const uint8_t shown[SWARM_ID_SIZE]) {
    static const uint8_t unknown[SWARM_ID_SIZE];
    struct client *client = conn->client;
    if (memcmp(client->swarm, unknown, sizeof(unknown)) != 0) {
        return memcmp(shown, client->swarm, sizeof(client->swarm)) == 0;
    }
    if (client->nodes[conn->node].endpoint.origin == CLIENT_ENDPOINT_SPARE) {
        return false;
    }

    memcpy(client->swarm, shown, sizeof(client->swarm));
    for (uint32_t i = 0; i < client->node_count; i++) {
        client->nodes[i].endpoint.origin = i == conn->node ? CLIENT_ENDPOINT_FOUND : CLIENT_ENDPOINT_SPARE;
    }
    return true;
}

static void check_swarm(struct client_conn *conn, const struct client_message *response) {
    conn->awaits_swarm = false;
    if (response->kind == CLIENT_RESULT && response->u.result.status == ERR_VERSION) {
        client_conn_fail(conn, ERR_VERSION, NODE_TOO_OLD);
    } else if (response->kind != CLIENT_SWARM_ID_REPLY || !accept_swarm(conn, response->u.swarm_id)) {
        client_conn_fail(conn, ERR_UNREACHABLE,
                         "no running node of this machine is known to belong to the swarm in use; start one, or choose "
                         "a node with -d");
    }
}

static int finish_negotiation(struct client_conn *conn, const struct client_message *response) {
    if (response->kind != CLIENT_RESULT || !err_known(response->u.result.status)) {
        return ERR_PROTOCOL;
    }

    if (response->u.result.status != 0) {
        char message[CLIENT_MESSAGE_MAX + 1] = "";
        size_t size = response->u.result.message.size;
        memcpy(message, response->u.result.message.bytes, MIN(size, CLIENT_MESSAGE_MAX));
        client_conn_fail(conn, response->u.result.status, size > 0 ? message : NULL);
        return 0;
    }
    if (response->u.result.size < SOCKET_PROTOCOL_OLDEST) {
        client_conn_fail(conn, ERR_VERSION, NODE_TOO_OLD);
        return 0;
    }

    conn->has_history = response->u.result.size >= SOCKET_HISTORY;
    conn->has_old_swarm = response->u.result.before < PROTOCOL_OLDEST;
    conn->client->is_swarm_upgraded |= !conn->has_old_swarm;
    become_ready(conn);
    return 0;
}

/* Dispatches a frame, and takes ownership of it. An error ends the connection. */
static int handle_frame(struct client_conn *conn, struct client_frame *frame) {
    enum client_kind kind = frame->message.kind;
    if (conn->session && (kind == CLIENT_ACCESS || !conn->session->admitted)) {
        int rc = ERR_PROTOCOL;
        if (kind == CLIENT_ACCESS) {
            rc = client_session_access(conn, frame);
        }
        client_frame_free(conn->client, frame);
        return rc;
    }

    if (kind == CLIENT_SHARED_DATA) {
        const int rc = client_memory_resolve(conn->memory, frame);
        if (rc != 0) {
            client_frame_free(conn->client, frame);
            return rc;
        }
    }

    bool is_control = kind == CLIENT_SELECT || kind == CLIENT_CREDIT || kind == CLIENT_PONG || kind == CLIENT_STALE_AGE;
    if (conn->state == CLIENT_CONN_READY && !is_control) {
        return queue_response(conn, frame);
    }
    int rc = 0;
    if (conn->state == CLIENT_CONN_READY) {
        rc = handle_control(conn, &frame->message);
    } else if (conn->awaits_swarm) {
        check_swarm(conn, &frame->message);
    } else {
        rc = finish_negotiation(conn, &frame->message);
    }
    client_frame_free(conn->client, frame);
    return rc;
}

static int plaintext_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct client_conn *conn = ctx;
    struct client *client = conn->client;
    while (size > 0 && conn->state != CLIENT_CONN_CLOSING) {
        struct client_frame *frame;
        int rc = frame_assembler_add(&conn->in, client, &bytes, &size, &frame);
        if (rc == 0 && frame) {
            rc = handle_frame(conn, frame);
        }
        if (rc != 0) {
            client_conn_fail(conn, rc, NULL);
        }
    }
    return 0;
}

static void bytes_received(struct client_conn *conn, const uint8_t *bytes, size_t size) {
    struct client *client = conn->client;
    conn->received_ms = client->now_ms;
    if (conn->pinged_ms != 0) {
        if (client->now_ms - conn->pinged_ms < LIVENESS_MS) {
            client->slow_nodes = 0;
        }
        ping_later(conn);
    }
    if (conn->session) {
        client_session_receive(conn, bytes, size, plaintext_received);
        client_conn_mark_output(conn);
    } else {
        (void)plaintext_received(conn, bytes, size);
    }
}

uint8_t *client_conn_buffer(struct client_conn *conn, size_t *ret_size) {
    if (conn->session) {
        return NULL;
    }
    return frame_assembler_buffer(&conn->in, ret_size);
}

/* ---- events and outputs ----------------------------------------------------------------------------------------- */

static void socket_connected(struct client_conn *conn) {
    struct client_message request = {.kind = CLIENT_MULTIPLEX};
    CHECK(conn->state == CLIENT_CONN_CONNECTING);

    conn->state = CLIENT_CONN_NEGOTIATING;
    conn->awaits_swarm = conn->client->nodes[conn->node].endpoint.origin != CLIENT_ENDPOINT_GIVEN;
    if (conn->awaits_swarm) {
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_SWARM_ID});
    }
    memcpy(request.u.multiplex.session, conn->client->session, sizeof(request.u.multiplex.session));
    memcpy(request.u.multiplex.acts_for, conn->client->acts_for, sizeof(request.u.multiplex.acts_for));
    client_conn_send(conn, &request);
    if (conn->client->remote) {
        client_close_unused(conn->client, conn);
        client_session_start(conn);
    }
}

static void socket_sent(struct client_conn *conn, size_t size) {
    if (conn->session) {
        size = client_session_sent(conn->session, size);
    }
    bytes_sent(conn, size);
    if (conn->session) {
        conn->socket_full = conn->session->wire.size > 0;
        client_conn_mark_output(conn);
    }
}

static void socket_failed(struct client_conn *conn, int status, const char *message) {
    CHECK(status < 0);
    if (conn->session) {
        client_session_closed(conn, status, message);
    } else {
        client_conn_fail(conn, status, message);
    }
}

void client_conn_handle(struct client_conn *conn, const struct client_event *event) {
    CHECK(conn->announced);
    if (conn->state == CLIENT_CONN_CLOSING) {
        return;
    }

    switch (event->kind) {
    case CLIENT_EVENT_CONNECTED:
        socket_connected(conn);
        break;
    case CLIENT_EVENT_RECEIVED:
        bytes_received(conn, event->bytes, event->size);
        break;
    case CLIENT_EVENT_SENT:
        socket_sent(conn, event->size);
        break;
    case CLIENT_EVENT_WRITABLE:
        conn->socket_full = false;
        client_conn_mark_output(conn);
        break;
    default:
        CHECK(event->kind == CLIENT_EVENT_FAILED);
        socket_failed(conn, event->status, event->message);
    }
}

/* Returns false if the connection has nothing to report. */
static bool output_of(struct client_conn *conn, struct client_output *out) {
    struct client *client = conn->client;
    *out = (struct client_output){.conn = conn, .socket = conn->socket};
    if (conn->state == CLIENT_CONN_NEW) {
        conn->state = CLIENT_CONN_CONNECTING;
        conn->announced = true;
        if (checks_liveness(conn)) {
            timer_start(&client->timers, &conn->timer, client->now_ms + liveness_ms(client));
        }
        if (client->remote && !conn->is_separate && !client->remote->credentials.login.logs_in) {
            timer_start(&client->timers, &conn->race_timer, client->now_ms + race_delay_ms(client));
        }
        out->kind = CLIENT_OUTPUT_CONNECT;
        out->endpoint = &client->nodes[conn->node].endpoint;
        return true;
    }
    if (conn->socket_full) {
        return false;
    }

    if (conn->session) {
        out->bytes = client_session_output(conn, &out->size);
    } else if (conn->out_sent < conn->out.size) {
        out->bytes = conn->out.bytes + conn->out_sent;
        out->size = conn->out.size - conn->out_sent;
    }
    conn->socket_full = out->bytes != NULL; /* until SENT reports otherwise */
    out->kind = CLIENT_OUTPUT_SEND;
    return out->bytes != NULL;
}

bool client_conns_next_output(struct client *client, struct client_output *out) {
    for (struct client_conn *conn = TAILQ_FIRST(&client->outputs), *next; conn; conn = next) {
        if (conn->state == CLIENT_CONN_READY) {
            client_memory_report(conn->memory);
        }
        next = TAILQ_NEXT(conn, output_link);
        if (conn->state == CLIENT_CONN_CLOSING) {
            *out = (struct client_output){.kind = CLIENT_OUTPUT_CLOSE, .socket = conn->socket};
            client_conn_free(conn);
            if (out->socket) {
                return true;
            }
        } else if (output_of(conn, out)) {
            return true;
        } else if (conn->state == CLIENT_CONN_CLOSING) {
            next = conn; /* encryption has failed */
        } else {
            TAILQ_REMOVE(&client->outputs, conn, output_link);
            conn->has_output = false;
        }
    }
    return false;
}

void client_conn_set_socket(struct client_conn *conn, void *socket) {
    conn->socket = socket;
}

/* ---- lifetime --------------------------------------------------------------------------------------------------- */

static bool takes_channel(const struct client_conn *conn) {
    return conn->node == conn->client->current && conn->state != CLIENT_CONN_CLOSING && !conn->has_old_swarm;
}

struct client_conn *client_conn_find(struct client *client, bool is_separate) {
    struct client_conn *conn;
    LIST_FOREACH(conn, &client->conns, link) {
        if (conn->is_separate == is_separate && takes_channel(conn)) {
            return conn;
        }
    }
    conn = conn_new(client, client->current);
    if (conn) {
        conn->is_separate = is_separate;
    }
    return conn;
}

static struct client_conn *conn_new(struct client *client, uint32_t node) {
    struct client_conn *conn = malloc(sizeof(*conn));
    if (!conn) {
        return NULL;
    }
    if (client_reserve_timers(client, CONN_TIMERS) != 0) {
        free(conn);
        return NULL;
    }

    *conn =
        (struct client_conn){.client = client, .node = node, .timer.fire = liveness_due, .race_timer.fire = race_due};
    buf_init(&conn->out, OUT_MAX);
    client_pacer_init(&conn->pacer);
    TAILQ_INIT(&conn->waiting);
    LIST_INSERT_HEAD(&client->conns, conn, link);
    client_conn_mark_output(conn);
    return conn;
}

void client_conn_free(struct client_conn *conn) {
    struct client *client = conn->client;
    CHECK(conn->open_count == 0 && TAILQ_EMPTY(&conn->waiting));
    if (conn->has_output) {
        TAILQ_REMOVE(&client->outputs, conn, output_link);
    }
    LIST_REMOVE(conn, link);
    timer_stop(&client->timers, &conn->timer);
    timer_stop(&client->timers, &conn->race_timer);
    client->timers_reserved -= CONN_TIMERS;
    client_frame_free(client, conn->in.frame);
    client_memory_detach(conn->memory);
    client_session_free(conn->session);
    buf_release(&conn->out);
    free(conn->open);
    free(conn);
}
