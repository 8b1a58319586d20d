/* A local client against a scripted node: when it takes the node for an older release, and for how long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "crypto/errors.h"
#include "cli/lib/core/call.h"

#define MINUTE_MS 60000

struct fixture {
    struct client *client;
    struct client_op *call;
    struct client_conn *conn; /* the latest one */
    enum client_kind first;   /* the first message on it */
    uint64_t now_ms;
};

static enum client_kind first_kind(const uint8_t *bytes) {
    struct client_message m;
    assert_int_equal(client_decode(bytes + FRAME_PREFIX_SIZE, get_u32(bytes), &m, NULL), 0);
    return m.kind;
}

static void step(struct fixture *f, struct client_event event) {
    event.now_ms = f->now_ms;
    client_step(f->client, &event);
}

/* Reports the event, accepts every connection, and returns the first message on the latest one. */
static enum client_kind run(struct fixture *f, struct client_event event) {
    struct client_output out;
    bool is_new = false;
    step(f, event);
    while (client_next_output(f->client, &out)) {
        if (out.kind == CLIENT_OUTPUT_CONNECT) {
            f->conn = out.conn;
            is_new = true;
            step(f, (struct client_event){.kind = CLIENT_EVENT_CONNECTED, .conn = out.conn});
        } else if (out.kind == CLIENT_OUTPUT_SEND) {
            f->first = is_new ? first_kind(out.bytes) : f->first;
            is_new = false;
            step(f, (struct client_event){.kind = CLIENT_EVENT_SENT, .conn = out.conn, .size = out.size});
        }
    }
    return f->first;
}

static enum client_kind start_request(struct fixture *f) {
    const struct client_message request = {.kind = CLIENT_STAT, .u.get.name = {"b/f", 3}};
    step(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    f->call = client_call(f->client, NULL, &(const struct client_call_params){.request = &request, .verb = "stat"});
    assert_non_null(f->call);
    return run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
}

static enum client_kind node_closes(struct fixture *f) {
    return run(f, (struct client_event){.kind = CLIENT_EVENT_FAILED, .conn = f->conn, .status = ERR_CLOSED});
}

static enum client_kind node_refuses(struct fixture *f, int status) {
    struct buf frame;
    buf_init(&frame, FRAME_MAX);
    client_encode(&(const struct client_message){.kind = CLIENT_RESULT, .u.result = {status, .message = {"no", 2}}},
                  &frame);
    enum client_kind first =
        run(f, (struct client_event){
                   .kind = CLIENT_EVENT_RECEIVED, .conn = f->conn, .bytes = frame.bytes, .size = frame.size});
    buf_release(&frame);
    return first;
}

static int setup(void **state) {
    static struct fixture f;
    const struct client_endpoint endpoint = {.address = "socket"};
    f = (struct fixture){.now_ms = 1};
    assert_int_equal(client_new(&(const struct client_params){.endpoints = &endpoint, .endpoint_count = 1}, &f.client),
                     0);
    assert_int_equal(start_request(&f), CLIENT_MULTIPLEX);
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    client_free(((struct fixture *)*state)->client);
    return 0;
}

static void only_the_second_closed_negotiation_means_an_old_node(void **state) {
    assert_int_equal(node_closes(*state), CLIENT_MULTIPLEX);
    assert_int_equal(node_closes(*state), CLIENT_STAT);
}

static void a_version_error_means_an_old_node(void **state) {
    assert_int_equal(node_refuses(*state, ERR_VERSION), CLIENT_STAT);
}

static void an_overloaded_node_is_not_an_old_node(void **state) {
    struct fixture *f = *state;
    assert_int_equal(node_refuses(f, ERR_BUSY), CLIENT_MULTIPLEX);
    assert_int_equal(f->call->status, ERR_BUSY);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

static void a_later_request_negotiates_again(void **state) {
    struct fixture *f = *state;
    assert_int_equal(node_refuses(f, ERR_VERSION), CLIENT_STAT);
    (void)node_refuses(f, ERR_NOT_FOUND);
    assert_int_equal(f->call->status, ERR_NOT_FOUND);
    f->now_ms += MINUTE_MS;
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_second_closed_negotiation_means_an_old_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_version_error_means_an_old_node, setup, teardown),
        cmocka_unit_test_setup_teardown(an_overloaded_node_is_not_an_old_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_later_request_negotiates_again, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
