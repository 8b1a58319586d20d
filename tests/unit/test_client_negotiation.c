/* A local client against a scripted node: when it takes the node for an older release, and for how long; and how it
 * looks up the keys of buckets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "crypto/errors.h"
#include "cli/lib/core/call.h"
#include "cli/lib/core/keyring.h"

#define MINUTE_MS 60000

struct fixture {
    struct client *client;
    struct client_op *call;
    struct client_conn *conn;           /* the latest one */
    enum client_kind first;             /* the first message on it */
    struct client_message last, before; /* the last two that were sent, without their texts */
    uint64_t now_ms;
};

static void record(struct fixture *f, const uint8_t *bytes) {
    f->before = f->last;
    assert_int_equal(client_decode(bytes + FRAME_PREFIX_SIZE, get_u32(bytes), &f->last, NULL), 0);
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
            record(f, out.bytes);
            f->first = is_new ? f->last.kind : f->first;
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

/* ---- lookups of keys; an old node has a connection for each request ---- */

static int load_status;

static int load_no_key(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    (void)bucket;
    (void)out;
    error[0] = '\0';
    return load_status;
}

static void use_keyring(struct fixture *f) {
    static const struct client_keyring keyring = {.load = load_no_key};
    load_status = ERR_NOT_FOUND;
    client_set_keyring(f->client, &keyring);
    assert_int_equal(node_refuses(f, ERR_VERSION), CLIENT_STAT);
}

static void a_request_does_not_overtake_one_with_a_slower_lookup(void **state) {
    struct fixture *f = *state;
    const struct client_message rm = {.kind = CLIENT_RM, .u.put.name = {"b/f", 3}};
    const struct client_message stat = {.kind = CLIENT_STAT, .u.get.name = {"b/f", 3}};
    use_keyring(f);
    assert_non_null(client_file_request(f->client, NULL, &rm, NULL));
    assert_int_equal(run(f, (struct client_event){.kind = CLIENT_EVENT_WORK}), CLIENT_BUCKET_KEY);
    assert_non_null(client_file_request(f->client, NULL, &stat, NULL));
    assert_int_equal(run(f, (struct client_event){.kind = CLIENT_EVENT_WORK}), CLIENT_BUCKET_KEY);
    assert_true(keyring_busy_until_ms(f->client) > f->now_ms);
    (void)node_refuses(f, ERR_VERSION);
    assert_int_equal(f->before.kind, CLIENT_RM);
    assert_int_equal(f->last.kind, CLIENT_STAT);
    assert_int_equal(keyring_busy_until_ms(f->client), 0);
}

static int check_plain(struct fixture *f, const char *name) {
    const struct client_op *op = client_check_plain(f->client, client_text_of(name));
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    if (op->status == CLIENT_PENDING) {
        assert_true(f->last.kind == CLIENT_BUCKET_KEY && f->last.u.bucket.partition < NAME_PARTITIONS);
        (void)node_refuses(f, ERR_VERSION);
    }
    return op->status;
}

static void unreachable_keys_stop_only_buckets_that_were_never_plain(void **state) {
    use_keyring(*state);
    assert_int_equal(check_plain(*state, "b/f"), 0);
    load_status = ERR_UNREACHABLE;
    assert_int_equal(check_plain(*state, "b/f"), 0);
    assert_int_equal(check_plain(*state, "c/f"), ERR_IO);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_second_closed_negotiation_means_an_old_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_version_error_means_an_old_node, setup, teardown),
        cmocka_unit_test_setup_teardown(an_overloaded_node_is_not_an_old_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_later_request_negotiates_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_does_not_overtake_one_with_a_slower_lookup, setup, teardown),
        cmocka_unit_test_setup_teardown(unreachable_keys_stop_only_buckets_that_were_never_plain, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
