/* The request's side of a channel: sending within its credit, and taking responses. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/connection_internal.h"

#define UNSENT_MAX ((size_t)256 * 1024) /* streams stop here, so that other requests do not queue behind them */
#define DATA_BLOCK ((size_t)128 * 1024) /* stays in the processor's cache */
#define CREDIT_STEPS 4                  /* credit is returned in this many parts of the window */
#define SHARED_WINDOW_MIN (2 * DATA_BLOCK)
#define SHARED_WINDOW_MS 250

void client_channel_init(struct client_channel *ch, struct client_op *op) {
    *ch = (struct client_channel){.op = op};
    STAILQ_INIT(&ch->responses);
}

void client_channel_reset(struct client_channel *ch) {
    struct client_conn *conn = ch->conn;
    bool was_open = ch->state == CHANNEL_OPEN;
    if (conn) {
        client_conn_remove_channel(ch);
    }
    if (conn && was_open && conn->plain) {
        client_conn_fail(conn, ERR_ABORTED, NULL);
    } else if (conn && was_open) {
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_CANCEL, .u.control.id = ch->id});
    }
    for (struct client_frame *frame = STAILQ_FIRST(&ch->responses), *next; frame; frame = next) {
        next = STAILQ_NEXT(frame, link);
        client_frame_free(ch->op->client, frame);
    }
    free(ch->message);
    client_channel_init(ch, ch->op);
}

int client_channel_attach(struct client_channel *ch) {
    CHECK(ch->state == CHANNEL_DETACHED);
    struct client_conn *conn = client_conn_find(ch->op->client);
    if (!conn) {
        return ERR_NOMEM;
    }
    ch->conn = conn;
    ch->node = conn->node;
    ch->plain = conn->plain;
    ch->state = CHANNEL_WAITING;
    ch->active_ms = conn->client->now_ms;
    TAILQ_INSERT_TAIL(&conn->waiting, ch, waiting_link);
    return 0;
}

void client_channel_open(struct client_channel *ch, struct multiplex_open open, enum client_kind request,
                         bool has_stream, const struct buf *frame) {
    struct client_conn *conn = ch->conn;
    if (client_conn_open_channel(conn, ch) != 0) {
        client_conn_fail(conn, ERR_NOMEM, NULL);
        return;
    }
    ch->request = request;
    ch->sends_stream = has_stream;
    ch->window = open.window;
    ch->credit = conn->plain ? UINT64_MAX : MULTIPLEX_INITIAL_CREDIT;
    ch->active_ms = conn->client->now_ms;
    ch->sends_at_ms = client_charge(conn->client, 0);
    open.id = ch->id;
    if (!conn->plain) {
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_OPEN, .u.open = open});
    }
    client_conn_send_encoded(conn, frame->bytes, frame->size);
}

size_t client_channel_writable(struct client_channel *ch) {
    struct client_conn *conn = ch->conn;
    if (ch->state != CHANNEL_OPEN || !ch->sends_stream || conn->client->now_ms < ch->sends_at_ms) {
        return 0;
    }
    const size_t step = throttle_step(&conn->client->throttle), block = step < DATA_BLOCK ? step : DATA_BLOCK;
    ch->blocked = conn->out.size - conn->out_sent >= UNSENT_MAX;
    conn->has_blocked |= ch->blocked;
    return ch->blocked ? 0 : ch->credit < block ? (size_t)ch->credit : block;
}

void client_channel_send(struct client_channel *ch, const struct client_message *m) {
    struct client_conn *conn = ch->conn;
    CHECK(ch->state == CHANNEL_OPEN && ch->sends_stream);
    if (m->kind == CLIENT_DATA) {
        CHECK(m->u.data.size <= ch->credit);
        ch->credit -= m->u.data.size;
        ch->sends_at_ms = client_charge(conn->client, m->u.data.size);
        if (ch->sends_at_ms > conn->client->now_ms) {
            client_op_schedule(ch->op);
        }
    } else {
        CHECK(m->kind == CLIENT_END);
        ch->sends_stream = false;
    }
    ch->active_ms = conn->client->now_ms;
    if (conn->sending_id != ch->id) {
        conn->sending_id = ch->id;
        client_conn_send(conn, &(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = ch->id});
    }
    client_conn_send(conn, m);
}

/* Downloads share a connection in proportion to their windows. While the caller of one waits for content, the others
 * therefore use no larger window than it has. A slow caller always has content queued, and so limits nobody. */
static uint64_t fair_window(struct client_channel *ch, const struct client_frame *taken) {
    struct client_conn *conn = ch->conn;
    const uint64_t now_ms = conn->client->now_ms;
    const uint64_t own = ch->window > SHARED_WINDOW_MIN ? ch->window : SHARED_WINDOW_MIN;
    if (ch->request == CLIENT_GET && now_ms < conn->shared_until_ms && conn->shared_window < own) {
        return conn->shared_window;
    }
    if (ch->queued == 0 && taken->message.kind == CLIENT_DATA) {
        conn->shared_window = own;
        conn->shared_until_ms = now_ms + SHARED_WINDOW_MS;
    }
    return ch->window;
}

static void return_credit(struct client_channel *ch, uint64_t window) {
    const uint64_t withheld = ch->window - window;
    if (ch->consumed >= withheld + window / CREDIT_STEPS) {
        const struct client_message m = {.kind = CLIENT_CREDIT,
                                         .u.control = {.id = ch->id, .bytes = ch->consumed - withheld}};
        ch->consumed = withheld;
        client_conn_send(ch->conn, &m);
    }
}

struct client_frame *client_channel_take(struct client_channel *ch) {
    struct client_frame *frame = STAILQ_FIRST(&ch->responses);
    if (!frame) {
        return NULL;
    }
    STAILQ_REMOVE_HEAD(&ch->responses, link);
    ch->queued -= FRAME_PREFIX_SIZE + frame->size;
    ch->consumed += FRAME_PREFIX_SIZE + frame->size;
    ch->active_ms = ch->op->client->now_ms;
    if (ch->state == CHANNEL_OPEN && ch->conn->plain) {
        client_conn_set_reading(ch->conn, ch->queued <= ch->window);
    } else if (ch->state == CHANNEL_OPEN) {
        return_credit(ch, fair_window(ch, frame));
    }
    return frame;
}
