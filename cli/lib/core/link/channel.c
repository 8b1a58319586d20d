/* The request's side of a channel: sending within its credit, and taking responses. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/connection_internal.h"
#include "crypto/minmax.h"

#define UNSENT_MAX ((size_t)256 * 1024) /* streams stop here, so that other requests do not queue behind them */
#define DATA_BLOCK ((size_t)128 * 1024) /* stays in the processor's cache */
#define CREDIT_STEPS 4                  /* credit is returned in this many parts of the window */
#define SHARED_WINDOW_MIN (2 * DATA_BLOCK)
#define SHARED_WINDOW_MS 250

void client_channel_init(struct client_channel *channel, struct client_op *op) {
    *channel = (struct client_channel){.op = op};
    STAILQ_INIT(&channel->responses);
}

void client_channel_reset(struct client_channel *channel) {
    struct client_conn *conn = channel->conn;
    bool was_open = channel->state == CHANNEL_OPEN;

    if (conn) {
        client_conn_remove_channel(channel);
    }
    if (conn && was_open) {
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_CANCEL, .u.control.id = channel->id});
    }

    for (struct client_frame *frame = STAILQ_FIRST(&channel->responses), *next; frame; frame = next) {
        next = STAILQ_NEXT(frame, link);
        client_frame_free(channel->op->client, frame);
    }
    free(channel->message);
    client_channel_init(channel, channel->op);
}

int client_channel_attach(struct client_channel *channel, bool is_separate) {
    CHECK(channel->state == CHANNEL_DETACHED);
    struct client_conn *conn = client_conn_find(channel->op->client, is_separate);
    if (!conn) {
        return ERR_NOMEM;
    }
    channel->conn = conn;
    channel->node = conn->node;
    channel->state = CHANNEL_WAITING;
    channel->active_ms = conn->client->now_ms;
    TAILQ_INSERT_TAIL(&conn->waiting, channel, waiting_link);
    return 0;
}

void client_channel_open(struct client_channel *channel, struct multiplex_open open, enum client_kind request,
                         bool has_stream, const struct buf *frame) {
    struct client_conn *conn = channel->conn;
    if (client_conn_open_channel(conn, channel) != 0) {
        client_conn_fail(conn, ERR_NOMEM, NULL);
        return;
    }

    channel->request = request;
    channel->sends_stream = has_stream;
    channel->window = open.window;
    channel->credit = MULTIPLEX_INITIAL_CREDIT;
    channel->active_ms = conn->client->now_ms;
    channel->sends_at_ms = client_charge(conn->client, 0);
    open.id = channel->id;
    client_conn_send(conn, &(const struct client_message){.kind = CLIENT_OPEN, .u.open = open});
    client_conn_send_encoded(conn, frame->bytes, frame->size);
}

size_t client_channel_writable(struct client_channel *channel) {
    struct client_conn *conn = channel->conn;
    if (channel->state != CHANNEL_OPEN || !channel->sends_stream) {
        return 0;
    }
    if (conn->client->now_ms < channel->sends_at_ms) {
        return 0;
    }

    const size_t step = throttle_step(&conn->client->throttle);
    size_t block = MIN(step, DATA_BLOCK);
    if (channel->paced_bytes > 0) {
        const size_t allowance = client_pacer_allowance(&conn->pacer);
        block = MIN(block, allowance);
    }
    channel->blocked = conn->out.size - conn->out_sent >= UNSENT_MAX;
    conn->has_blocked |= channel->blocked;
    if (channel->blocked) {
        return 0;
    }
    return (size_t)MIN(channel->credit, block);
}

void client_channel_send(struct client_channel *channel, const struct client_message *message) {
    struct client_conn *conn = channel->conn;
    CHECK(channel->state == CHANNEL_OPEN && channel->sends_stream);
    if (message->kind == CLIENT_DATA) {
        CHECK(message->u.data.size <= channel->credit);
        channel->credit -= message->u.data.size;
        channel->sends_at_ms = client_charge(conn->client, message->u.data.size);
        if (channel->sends_at_ms > conn->client->now_ms) {
            client_op_schedule(channel->op);
        }
    } else {
        CHECK(message->kind == CLIENT_END);
        channel->sends_stream = false;
    }

    channel->active_ms = conn->client->now_ms;
    if (conn->sending_id != channel->id) {
        conn->sending_id = channel->id;
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = channel->id});
    }
    client_conn_send(conn, message);
    if (message->kind == CLIENT_DATA && channel->paced_bytes > 0) {
        channel->paced_bytes -= message->u.data.size;
        const uint64_t id = client_pacer_sent(&conn->pacer, message->u.data.size, conn->client->now_ms);
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_PING, .u.control.id = id});
    }
}

/* Downloads share a connection in proportion to their windows. While the caller of one waits for content, the others
 * therefore use no larger window than it has. A slow caller always has content queued, and so sets no limit. */
static uint64_t fair_window(struct client_channel *channel, const struct client_frame *taken) {
    struct client_conn *conn = channel->conn;
    const uint64_t now_ms = conn->client->now_ms;
    const uint64_t own = MAX(channel->window, SHARED_WINDOW_MIN);
    if (channel->request == CLIENT_GET && now_ms < conn->shared_until_ms && conn->shared_window < own) {
        return conn->shared_window;
    }
    if (channel->queued == 0 && taken->message.kind == CLIENT_DATA) {
        conn->shared_window = own;
        conn->shared_until_ms = now_ms + SHARED_WINDOW_MS;
    }
    return channel->window;
}

/* Returns credit for consumed responses. It withholds the amount by which `window` is smaller than the channel's own,
 * which limits the node to the smaller window. */
static void return_credit(struct client_channel *channel, uint64_t window) {
    const uint64_t withheld = channel->window - window;
    if (channel->consumed >= withheld + window / CREDIT_STEPS) {
        const struct client_message request = {.kind = CLIENT_CREDIT,
                                               .u.control = {.id = channel->id, .bytes = channel->consumed - withheld}};
        channel->consumed = withheld;
        client_conn_send(channel->conn, &request);
    }
}

struct client_frame *client_channel_take(struct client_channel *channel) {
    struct client_frame *frame = STAILQ_FIRST(&channel->responses);
    if (!frame) {
        return NULL;
    }

    STAILQ_REMOVE_HEAD(&channel->responses, link);
    channel->queued -= client_frame_credit(frame);
    channel->consumed += client_frame_credit(frame);
    channel->active_ms = channel->op->client->now_ms;
    if (channel->state == CHANNEL_OPEN) {
        return_credit(channel, fair_window(channel, frame));
    }
    return frame;
}
