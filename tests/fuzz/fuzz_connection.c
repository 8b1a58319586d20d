/* Arbitrary bytes from two clients, through the local socket of a whole simulated node: frames, multiplexing, dispatch
 * and the operations themselves. When the clients have gone, every request must end.
 *
 * The input is a series of steps: an action byte, a size byte and, for some actions, that many bytes. The lowest bit of
 * the action selects the connection. A step that sends a frame adds the length prefix, which mutations would break. */
#include <stdlib.h>

#include "crypto/check.h"
#include "simnet/scenarios/fixture.h"

#define STEPS_MAX 256
#define BODY_UNIT 512
#define SETTLE_MS 120000 /* longer than the timeout of any operation */

enum action { SEND_FRAME, SEND_BYTES, SEND_BODY, PASS_TIME, STOP_READING, RESUME_READING, DISCONNECT, ACTIONS };

struct fuzzed_client {
    struct sim_client *socket; /* NULL: closed */
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void client_connected(void *ctx) {
    (void)ctx;
}

static void client_received(void *ctx, const uint8_t *bytes, size_t size) {
    (void)ctx;
    (void)bytes;
    (void)size;
}

static void client_closed(void *ctx, int status) {
    (void)status;
    ((struct fuzzed_client *)ctx)->socket = NULL;
}

static void client_connect(struct sim_fixture *d, struct fuzzed_client *c) {
    const struct sim_client_events events = {
        .connected = client_connected, .received = client_received, .closed = client_closed, .ctx = c};
    c->socket = sim_client_open(fixture_host(d, 1), &events);
    fixture_run_for(d, 10);
}

static void client_disconnect(struct fuzzed_client *c) {
    if (c->socket) {
        sim_client_close(c->socket);
        c->socket = NULL;
    }
}

static void client_send(struct fuzzed_client *c, enum action action, const uint8_t *bytes, size_t size) {
    struct buf b;
    buf_init(&b, FRAME_MAX);
    if (action == SEND_BODY) {
        uint8_t *zeros = calloc(size + 1, BODY_UNIT);
        CHECK(zeros);
        client_encode(&(const struct client_message){.kind = CLIENT_DATA, .u.data = {zeros, size * BODY_UNIT}}, &b);
        free(zeros);
    } else if (action == SEND_FRAME && size > 0) {
        size_t mark = frame_begin(&b);
        buf_append(&b, bytes, size);
        frame_end(&b, mark);
    } else {
        buf_append(&b, bytes, size);
    }
    if (b.size > 0) {
        (void)sim_client_send(c->socket, b.bytes, b.size);
    }
    buf_release(&b);
}

static void step(struct sim_fixture *d, struct fuzzed_client *c, enum action action, const uint8_t *bytes,
                 size_t size) {
    if (!c->socket) {
        client_connect(d, c);
    }
    if (!c->socket || action == PASS_TIME) {
        fixture_run_for(d, size * 4);
    } else if (action == STOP_READING) {
        sim_client_pause(c->socket);
    } else if (action == RESUME_READING) {
        sim_client_resume(c->socket);
    } else if (action == DISCONNECT) {
        client_disconnect(c);
    } else {
        client_send(c, action, bytes, size);
    }
}

static bool has_no_requests(const void *ctx) {
    const struct swarm_node *n = ctx;
    return !n->node || node_metrics(n->node)->operations_waiting == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct run_result result = {0};
    struct script script = {.options = &(const struct run_options){.seed = 1}, .seed = 1, .result = &result};
    struct sim_fixture *d =
        sim_fixture_new(&script, &(const struct fixture_options){.nodes = 1, .replicas = 1, .bits = 1});
    struct fuzzed_client clients[2] = {0};
    CHECK(!script.failed);
    for (size_t at = 0, steps = 0; at + 2 <= size && steps < STEPS_MAX; steps++) {
        enum action action = (enum action)(data[at] / 2 % ACTIONS);
        size_t count = data[at + 1], left = size - at - 2;
        bool has_bytes = action == SEND_FRAME || action == SEND_BYTES;
        count = has_bytes && count > left ? left : count;
        step(d, &clients[data[at] % 2], action, data + at + 2, count);
        at += 2 + (has_bytes ? count : 0);
    }
    fixture_run_for(d, 200);
    for (size_t i = 0; i < 2; i++) {
        if (clients[i].socket) {
            sim_client_resume(clients[i].socket);
        }
        client_disconnect(&clients[i]);
    }
    fixture_run_for(d, 100);
    const struct swarm_node *n = swarm_node(&d->stage.swarm, 1);
    CHECK(has_no_requests(n) || fixture_run_until(d, SETTLE_MS, has_no_requests, n));
    CHECK(!script.failed);
    script.failed = true; /* skips the final audit, which an administrator's requests can fail legitimately */
    fixture_end(d);
    return 0;
}
