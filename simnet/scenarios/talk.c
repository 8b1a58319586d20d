#include "simnet/scenarios/talk.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define TALK_BUFFER_MAX (32u << 20)
#define TALK_WINDOW ((uint64_t)1 << 40)

struct talk {
    struct sim_client *client;
    struct talk_events events;
    struct frame_reader frames;
    struct buf queue;          /* The frames of talk_send that are not sent yet. */
    size_t data_sent;          /* Content of the first one. */
    uint64_t opened, selected; /* Ids of requests. */
    uint64_t credit;           /* Of the last request. */
    bool connected, is_deaf;
    int status; /* The close status if this side ends the connection, or 0. */
};

static void send_now(struct talk *t, const struct client_message *m) {
    struct buf frame;
    buf_init(&frame, TALK_BUFFER_MAX);
    client_encode(m, &frame);
    CHECK(frame.error == 0);
    (void)sim_client_send(t->client, frame.bytes, frame.size); /* On error, `closed` follows. */
    buf_release(&frame);
}

static void open_request(struct talk *t) {
    if (t->opened == 0) {
        send_now(t, &(const struct client_message){.kind = CLIENT_MULTIPLEX});
    }
    const struct multiplex_open open = {.id = ++t->opened, .window = TALK_WINDOW, .protocol = SOCKET_PROTOCOL_NEWEST};
    t->credit = MULTIPLEX_INITIAL_CREDIT;
    send_now(t, &(const struct client_message){.kind = CLIENT_OPEN, .u.open = open});
}

/* Returns whether the credit has sufficed for the rest of the content. */
static bool send_data(struct talk *t, const struct client_message *m) {
    const size_t size = (size_t)MIN(m->u.data.size - t->data_sent, t->credit);
    if (size > 0) {
        send_now(t,
                 &(const struct client_message){.kind = CLIENT_DATA, .u.data = {m->u.data.bytes + t->data_sent, size}});
    }
    t->credit -= size;
    t->data_sent += size;
    return t->data_sent == m->u.data.size;
}

static void send_queued(struct talk *t) {
    CHECK(t->queue.error == 0);
    while (t->connected && t->status == 0 && t->queue.size > 0) {
        const size_t size = get_u32(t->queue.bytes);
        struct client_message m;
        CHECK(client_decode(t->queue.bytes + FRAME_PREFIX_SIZE, size, &m, NULL) == 0);
        if (client_response_kind(m.kind) != CLIENT_NOTHING) {
            open_request(t);
        }
        if (m.kind != CLIENT_DATA) {
            send_now(t, &m);
        } else if (!send_data(t, &m)) {
            return;
        }
        t->data_sent = 0;
        buf_drop_front(&t->queue, FRAME_PREFIX_SIZE + size);
    }
}

static void on_connected(void *ctx) {
    struct talk *t = ctx;
    t->connected = true;
    send_queued(t);
    if (t->is_deaf) {
        sim_client_pause(t->client);
    }
}

static void take_message(struct talk *t, const struct client_message *m, struct rows_reader *rows) {
    if (m->kind == CLIENT_SELECT) {
        t->selected = m->u.control.id;
    } else if (m->kind == CLIENT_CREDIT) {
        t->credit += m->u.control.id == t->opened ? m->u.control.bytes : 0;
    } else if (t->selected != 0) {
        if (m->kind == CLIENT_RESULT && t->selected == t->opened) {
            t->credit = UINT64_MAX; /* The node discards the rest of the body. */
        }
        t->events.received(t->events.ctx, m, rows);
    }
}

static int take_frame(void *ctx, const uint8_t *frame, size_t size) {
    struct talk *t = ctx;
    struct client_message m;
    struct rows_reader rows;
    TRY(client_decode(frame, size, &m, &rows));
    take_message(t, &m, &rows);
    send_queued(t);
    return t->status;
}

static void on_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct talk *t = ctx;
    if (t->status == 0 && frame_read(&t->frames, bytes, size, take_frame, t) != 0 && t->status == 0) {
        t->status = ERR_PROTOCOL;
        sim_client_close(t->client);
    }
}

static void on_closed(void *ctx, int status) {
    struct talk *t = ctx;
    t->events.closed(t->events.ctx, t->status ? t->status : status);
    frame_reader_release(&t->frames);
    buf_release(&t->queue);
    free(t);
}

struct talk *talk_open(struct sim_host *h, const struct talk_events *events) {
    struct talk *t = calloc(1, sizeof(*t));
    CHECK(t && events->received && events->closed);
    t->events = *events;
    frame_reader_init(&t->frames, FRAME_MAX);
    buf_init(&t->queue, TALK_BUFFER_MAX);
    const struct sim_client_events client = {
        .connected = on_connected, .received = on_received, .closed = on_closed, .ctx = t};
    t->client = sim_client_open(h, &client);
    return t;
}

void talk_send(struct talk *t, const struct client_message *m) {
    client_encode(m, &t->queue);
    send_queued(t);
}

void talk_stop_reading(struct talk *t) {
    CHECK(!t->connected);
    t->is_deaf = true;
}

void talk_close(struct talk *t) {
    t->status = t->status ? t->status : ERR_CLOSED;
    sim_client_close(t->client);
}
