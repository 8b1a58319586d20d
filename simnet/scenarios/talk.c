#include "simnet/scenarios/talk.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define TALK_BUFFER_MAX (4u << 20)

struct talk {
    struct sim_client *client;
    struct talk_events events;
    struct frame_reader frames;
    struct buf sent; /* Buffered until the connection is established. */
    bool connected;
    int status; /* The close status if this side ends the connection, or 0. */
};

static void send_buffered(struct talk *t) {
    CHECK(t->sent.error == 0);
    if (t->connected && t->sent.size > 0) {
        (void)sim_client_send(t->client, t->sent.bytes, t->sent.size); /* On error, `closed` follows. */
        buf_clear(&t->sent);
    }
}

static void on_connected(void *ctx) {
    struct talk *t = ctx;
    t->connected = true;
    send_buffered(t);
}

static int take_frame(void *ctx, const uint8_t *frame, size_t size) {
    struct talk *t = ctx;
    struct client_message m;
    struct rows_reader rows;
    int rc = client_decode(frame, size, &m, &rows);
    if (rc == 0) {
        t->events.received(t->events.ctx, &m, &rows);
    }
    return rc ? rc : t->status;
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
    buf_release(&t->sent);
    free(t);
}

struct talk *talk_open(struct sim_host *h, const struct talk_events *events) {
    struct talk *t = calloc(1, sizeof(*t));
    CHECK(t && events->received && events->closed);
    t->events = *events;
    frame_reader_init(&t->frames, FRAME_MAX);
    buf_init(&t->sent, TALK_BUFFER_MAX);
    const struct sim_client_events client = {
        .connected = on_connected, .received = on_received, .closed = on_closed, .ctx = t};
    t->client = sim_client_open(h, &client);
    return t;
}

void talk_send(struct talk *t, const struct client_message *m) {
    client_encode(m, &t->sent);
    send_buffered(t);
}

void talk_close(struct talk *t) {
    t->status = t->status ? t->status : ERR_CLOSED;
    sim_client_close(t->client);
}
