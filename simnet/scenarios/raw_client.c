#include "simnet/scenarios/raw_client.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/world/content.h"

#define RAW_WAIT_MS 90000
#define RAW_WINDOW ((uint64_t)1 << 40)

static void send_message(struct raw_client *c, const struct client_message *m) {
    struct buf b;
    buf_init(&b, FRAME_MAX);
    client_encode(m, &b);
    CHECK(!b.error);
    if (c->socket && !c->sim_fixture->script->failed) {
        (void)sim_client_send(c->socket, b.bytes, b.size);
    }
    buf_release(&b);
}

static void take_response(struct raw_request *r, const struct client_message *m) {
    r->responses++;
    r->done = m->kind != CLIENT_HEAD && m->kind != CLIENT_DATA && m->kind != CLIENT_CHANGES;
    if (m->kind == CLIENT_RESULT) {
        r->status = m->u.result.status;
        r->size = m->u.result.size;
        memcpy(r->version, m->u.result.version, sizeof(r->version));
    } else if (m->kind == CLIENT_SPACE_PAGE) {
        r->status = m->u.answer.status;
        r->revision = m->u.answer.revision;
    } else if (m->kind == CLIENT_SPACE_REPLY || m->kind == CLIENT_CHANGES) {
        r->revision = m->u.answer.revision;
    }
}

static int take_frame(void *ctx, const uint8_t *frame, size_t size) {
    struct raw_client *c = ctx;
    struct client_message m;
    int rc = client_decode(frame, size, &m, NULL);
    bool control = rc == 0 && (m.kind == CLIENT_SELECT || m.kind == CLIENT_CREDIT);
    if (rc || (control && m.u.control.id > c->opened) || (!control && c->requests[c->selected].done)) {
        return ERR_PROTOCOL;
    }
    if (m.kind == CLIENT_SELECT) {
        c->selected = m.u.control.id;
    } else if (m.kind == CLIENT_CREDIT) {
        c->requests[m.u.control.id].credit += m.u.control.bytes;
    } else {
        take_response(&c->requests[c->selected], &m);
    }
    return 0;
}

static void raw_connected(void *ctx) {
    ((struct raw_client *)ctx)->connected = true;
}

static void raw_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct raw_client *c = ctx;
    struct script *s = c->sim_fixture->script;
    if (!s->failed && frame_read(&c->frames, bytes, size, take_frame, c) != 0) {
        script_expect(s, false, "the node violates the multiplexed protocol");
    }
}

static void raw_closed(void *ctx, int status) {
    struct raw_client *c = ctx;
    (void)status;
    c->socket = NULL;
    frame_reader_release(&c->frames);
}

static bool is_connected(const void *ctx) {
    return ((const struct raw_client *)ctx)->connected;
}

struct raw_client *raw_connect(struct sim_fixture *d, uint32_t node, uint8_t session) {
    struct raw_client *c = fixture_alloc(d, sizeof(*c));
    const struct sim_client_events events = {
        .connected = raw_connected, .received = raw_received, .closed = raw_closed, .ctx = c};
    *c = (struct raw_client){.sim_fixture = d, .next = {.window = RAW_WINDOW, .protocol = SOCKET_PROTOCOL_NEWEST}};
    c->requests = fixture_alloc(d, (RAW_REQUESTS_MAX + 1) * sizeof(*c->requests));
    c->requests[0].client = c;
    frame_reader_init(&c->frames, FRAME_MAX);
    c->socket = d->script->failed ? NULL : sim_client_open(fixture_host(d, node), &events);
    script_expect(d->script, fixture_run_until(d, RAW_WAIT_MS, is_connected, c), "a client cannot connect");
    send_message(c, &(const struct client_message){.kind = CLIENT_MULTIPLEX, .u.multiplex.session = {session}});
    script_expect(d->script, raw_status(&c->requests[0]) == 0, "the node refuses to multiplex");
    return c;
}

void raw_close(struct raw_client *c) {
    if (c->socket) {
        sim_client_close(c->socket);
        raw_closed(c, 0);
    }
}

struct raw_request *raw_open(struct raw_client *c, const struct client_message *m) {
    CHECK(c->opened < RAW_REQUESTS_MAX);
    c->next.id = ++c->opened;
    c->requests[c->opened] = (struct raw_request){.client = c, .id = c->opened, .credit = MULTIPLEX_INITIAL_CREDIT};
    send_message(c, &(const struct client_message){.kind = CLIENT_OPEN, .u.open = c->next});
    send_message(c, m);
    return &c->requests[c->opened];
}

static void send_selected(const struct raw_request *r, const struct client_message *m) {
    send_message(r->client, &(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = r->id});
    send_message(r->client, m);
}

static bool can_write(const void *ctx) {
    const struct raw_request *r = ctx;
    return r->credit > 0 || r->done;
}

void raw_write(struct raw_request *r, const void *bytes, size_t size) {
    struct sim_fixture *d = r->client->sim_fixture;
    const uint8_t *next = bytes;
    while (size > 0 && !r->done && !d->script->failed) {
        script_expect(d->script, can_write(r) || fixture_run_until(d, RAW_WAIT_MS, can_write, r),
                      "an upload gets no credit");
        size_t take = size < r->credit ? size : r->credit;
        take = take < (size_t)CLIENT_DATA_MAX ? take : (size_t)CLIENT_DATA_MAX;
        send_selected(r, &(const struct client_message){.kind = CLIENT_DATA, .u.data = {next, take}});
        r->credit -= take;
        next += take;
        size -= take;
    }
}

void raw_end(struct raw_request *r) {
    send_selected(r, &(const struct client_message){.kind = CLIENT_END});
}

static bool is_done(const void *ctx) {
    return ((const struct raw_request *)ctx)->done;
}

int raw_status(struct raw_request *r) {
    struct sim_fixture *d = r->client->sim_fixture;
    script_expect(d->script, r->done || fixture_run_until(d, RAW_WAIT_MS, is_done, r), "a request gets no response");
    return r->status;
}

struct raw_request *raw_put(struct raw_client *c, const char *name, enum client_condition condition, uint64_t content,
                            size_t size) {
    uint8_t *bytes = malloc(size);
    CHECK(bytes);
    content_fill(content, 0, bytes, size);
    struct raw_request *r =
        raw_open(c, &(const struct client_message){
                        .kind = CLIENT_PUT,
                        .u.put = {.name = client_text_of(name), .condition = (uint8_t)condition, .size = size}});
    raw_write(r, bytes, size);
    raw_end(r);
    free(bytes);
    return r;
}

struct raw_request *raw_transact(struct raw_client *c, const char *space, const struct space_step *steps,
                                 uint32_t count) {
    struct buf b;
    buf_init(&b, FRAME_MAX);
    space_steps_encode(steps, count, &b);
    struct raw_request *r =
        raw_open(c, &(const struct client_message){.kind = CLIENT_TRANSACT, .u.space.name = {space, strlen(space)}});
    raw_write(r, b.bytes, b.size);
    raw_end(r);
    buf_release(&b);
    return r;
}
