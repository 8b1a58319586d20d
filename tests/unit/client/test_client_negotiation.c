/* A local client against a scripted node: when it takes the node for an older release, and for how long; and how it
 * looks up the keys of buckets. */
#include "cli/lib/core/spaces.h"
#include "crypto/errors.h"
#include "cli/lib/core/call.h"
#include "cli/lib/core/keyring.h"
#include "node/wire/protocol.h"
#include "tests/unit/test.h"

#define MINUTE_MS 60000
#define PAUSE_MS 2000 /* longer than any before a retry */

struct fixture {
    struct client *client;
    struct client_op *call;
    struct client_conn *conn;           /* the latest one */
    enum client_kind first;             /* the first message on it */
    struct client_message last, before; /* the last two that were sent, without their texts */
    struct multiplex_open open;         /* of the last one */
    uint64_t now_ms;
};

static void record(struct fixture *f, const uint8_t *bytes, size_t size) {
    for (size_t at = 0; at < size; at += FRAME_PREFIX_SIZE + get_u32(bytes + at)) {
        struct client_message m;
        assert_int_equal(client_decode(bytes + at + FRAME_PREFIX_SIZE, get_u32(bytes + at), &m, NULL), 0);
        if (m.kind == CLIENT_OPEN) {
            f->open = m.u.open;
        } else if (m.kind != CLIENT_CANCEL) {
            f->before = f->last;
            f->last = m;
        }
    }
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
            record(f, out.bytes, out.size);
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

static enum client_kind node_sends(struct fixture *f, const struct client_message *m) {
    struct buf frame;
    buf_init(&frame, FRAME_MAX);
    if (m->kind == CLIENT_BUCKETS_REPLY) {
        client_encode_plain(m, &(const struct client_bucket){.name = {"b", 1}, .record.created_ms = 1}, 1, &frame);
    } else {
        client_encode(m, &frame);
    }
    enum client_kind first =
        run(f, (struct client_event){
                   .kind = CLIENT_EVENT_RECEIVED, .conn = f->conn, .bytes = frame.bytes, .size = frame.size});
    buf_release(&frame);
    return first;
}

static enum client_kind node_refuses(struct fixture *f, int status) {
    return node_sends(
        f, &(const struct client_message){.kind = CLIENT_RESULT, .u.result = {status, .message = {"no", 2}}});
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

TEST(only_the_second_closed_negotiation_means_an_old_node, setup, teardown) {
    assert_int_equal(node_closes(*state), CLIENT_MULTIPLEX);
    assert_int_equal(node_closes(*state), CLIENT_STAT);
}

TEST(a_node_that_has_multiplexed_never_seems_old_by_closing, setup, teardown) {
    struct fixture *f = *state;
    (void)node_sends(f, &(const struct client_message){.kind = CLIENT_RESULT, .u.result.size = SOCKET_PROTOCOL_NEWEST});
    (void)node_closes(f);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
    assert_int_equal(node_closes(f), CLIENT_MULTIPLEX);
    assert_int_equal(node_closes(f), CLIENT_MULTIPLEX);
    assert_int_equal(f->call->status, ERR_CLOSED);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

TEST(broken_connections_do_not_blame_an_old_release_for_a_file_system, setup, teardown) {
    struct fixture *f = *state;
    const struct client_message request = {.kind = CLIENT_FS_QUERY, .u.fs.bucket = {"b", 1}};
    client_op_free(f->call);
    f->call = client_call(f->client, NULL, &(const struct client_call_params){.request = &request, .verb = "lookup"});
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    assert_int_equal(node_closes(f), CLIENT_MULTIPLEX);
    assert_int_equal(node_closes(f), CLIENT_FS_QUERY);
    (void)node_closes(f);
    assert_int_equal(f->call->status, ERR_CLOSED);
}

TEST(a_version_error_means_an_old_node, setup, teardown) {
    assert_int_equal(node_refuses(*state, ERR_VERSION), CLIENT_STAT);
}

TEST(an_overloaded_node_is_not_an_old_node, setup, teardown) {
    struct fixture *f = *state;
    assert_int_equal(node_refuses(f, ERR_BUSY), CLIENT_MULTIPLEX);
    assert_int_equal(f->call->status, ERR_BUSY);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

TEST(a_later_request_negotiates_again, setup, teardown) {
    struct fixture *f = *state;
    assert_int_equal(node_refuses(f, ERR_VERSION), CLIENT_STAT);
    (void)node_refuses(f, ERR_NOT_FOUND);
    assert_int_equal(f->call->status, ERR_NOT_FOUND);
    f->now_ms += MINUTE_MS;
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

TEST(a_retried_change_does_not_stay_with_a_node_that_seemed_old, setup, teardown) {
    struct fixture *f = *state;
    const struct client_message request = {.kind = CLIENT_RM, .u.put.name = {"b/f", 3}};
    const struct client_call_params p = {
        .request = &request, .verb = "rm", .effect = CLIENT_EFFECT_ONCE, .retry_ms = MINUTE_MS};
    (void)node_sends(f, &(const struct client_message){.kind = CLIENT_RESULT, .u.result.size = SOCKET_PROTOCOL_NEWEST});
    client_op_free(f->call);
    f->call = client_call(f->client, NULL, &p);
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    assert_int_equal(f->last.kind, CLIENT_RM);
    (void)node_closes(f);
    f->now_ms += PAUSE_MS;
    assert_int_equal(run(f, (struct client_event){.kind = CLIENT_EVENT_TICK}), CLIENT_MULTIPLEX);
    (void)node_closes(f);
    (void)node_closes(f);
    f->first = CLIENT_RM;
    f->now_ms += PAUSE_MS;
    assert_int_equal(run(f, (struct client_event){.kind = CLIENT_EVENT_TICK}), CLIENT_MULTIPLEX);
}

/* ---- the keys of buckets; this machine has one for the bucket "k" only ---- */

static const struct client_message plain_rm = {.kind = CLIENT_RM, .u.put.name = {"b/f", 3}};
static const struct client_message keyed_rm = {.kind = CLIENT_RM, .u.put.name = {"k/f", 3}};
static const struct client_message keyed_stat = {.kind = CLIENT_STAT, .u.get.name = {"k/f", 3}};
static const struct client_message key_id = {.kind = CLIENT_BUCKET_KEY_REPLY, .u.bucket.change.kind.key_id = {1}};
static int load_status;

static int load_key(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    *out = (struct bucket_key){.id = {1}};
    error[0] = '\0';
    return strcmp(bucket, "k") == 0 ? 0 : load_status;
}

static void use_keyring(struct fixture *f, uint64_t socket_protocol) {
    static const struct client_keyring keyring = {.load = load_key};
    const struct client_message accepted = {.kind = CLIENT_RESULT,
                                            .u.result = {.message = {"", 0}, .size = socket_protocol}};
    load_status = ERR_NOT_FOUND;
    client_set_keyring(f->client, &keyring);
    (void)node_sends(f, &accepted);
}

static struct client_op *request(struct fixture *f, const struct client_message *m) {
    struct client_op *op = client_file_request(f->client, NULL, m, NULL);
    assert_non_null(op);
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    return op;
}

static void node_responds(struct fixture *f, uint64_t id, const struct client_message *m) {
    (void)node_sends(f, &(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = id});
    (void)node_sends(f, m);
}

TEST(without_a_key_a_request_is_sent_at_once, setup, teardown) {
    struct fixture *f = *state;
    const struct client_message refusal = {.kind = CLIENT_RESULT, .u.result = {ERR_ENCRYPTED, .message = {"no", 2}}};
    use_keyring(f, SOCKET_PROTOCOL_NEWEST);
    const struct client_op *op = request(f, &plain_rm);
    assert_true(f->last.kind == CLIENT_RM && f->open.plain_only);
    assert_int_equal(keyring_busy_until_ms(f->client), 0);
    node_responds(f, f->open.id, &refusal);
    assert_int_equal(op->status, ERR_ENCRYPTED);
    assert_non_null(strstr(client_op_error(op), "'shoal bucket key import b'"));
}

TEST(a_node_without_encryption_gets_no_field_that_it_would_refuse, setup, teardown) {
    struct fixture *f = *state;
    use_keyring(f, SOCKET_PROTOCOL_CHUNKS);
    (void)request(f, &plain_rm);
    assert_true(f->last.kind == CLIENT_RM && !f->open.plain_only);
}

static bool sends_local_changes(struct fixture *f, uint32_t protocol) {
    const struct client_keys_params params = {.space = "s", .keys.span = SPACE_PREFIX, .revision = 7, .stale = true};
    use_keyring(f, protocol);
    assert_non_null(client_changes(f->client, NULL, &params));
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    assert_true(f->last.kind == CLIENT_SPACE_CHANGES && f->last.u.space.revision == 7);
    return f->last.u.space.stale;
}

TEST(changes_may_come_from_the_replica_of_a_new_node, setup, teardown) {
    assert_true(sends_local_changes(*state, SOCKET_PROTOCOL_LOCAL_CHANGES));
}

TEST(an_older_node_gets_a_linearizable_read_of_changes, setup, teardown) {
    assert_false(sends_local_changes(*state, SOCKET_PROTOCOL_KINDS));
}

TEST(a_request_does_not_overtake_one_with_a_slower_lookup, setup, teardown) {
    struct fixture *f = *state;
    use_keyring(f, SOCKET_PROTOCOL_NEWEST);
    (void)request(f, &keyed_rm);
    (void)request(f, &keyed_stat);
    assert_true(f->before.kind == CLIENT_BUCKET_KEY && f->last.kind == CLIENT_BUCKET_KEY);
    assert_true(keyring_busy_until_ms(f->client) > f->now_ms);
    node_responds(f, f->open.id, &key_id);
    assert_true(f->before.kind == CLIENT_RM && f->last.kind == CLIENT_STAT && !f->open.plain_only);
    assert_int_equal(keyring_busy_until_ms(f->client), 0);
}

TEST(a_lookup_that_outlives_its_request_has_no_effect, setup, teardown) {
    struct fixture *f = *state;
    use_keyring(f, SOCKET_PROTOCOL_NEWEST);
    struct client_op *late = request(f, &keyed_rm);
    const uint64_t lookup = f->open.id;
    client_op_set_deadline(late, ++f->now_ms);
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_TICK});
    assert_int_equal(late->status, ERR_TIMEOUT);
    assert_int_equal(keyring_busy_until_ms(f->client), 0);
    node_responds(f, lookup, &key_id);
    assert_int_equal(f->open.id, lookup);

    (void)request(f, &keyed_stat);
    node_responds(f, f->open.id, &key_id);
    assert_true(f->before.kind == CLIENT_BUCKET_KEY && f->last.kind == CLIENT_STAT); /* and never the removal */
    assert_int_equal(late->status, ERR_TIMEOUT);
    client_op_free(late);
    assert_int_equal(keyring_busy_until_ms(f->client), 0);
}

TEST(a_node_that_seems_old_does_not_discredit_a_key, setup, teardown) {
    static const struct client_keyring keyring = {.load = load_key};
    struct fixture *f = *state;
    client_set_keyring(f->client, &keyring);
    (void)node_closes(f);
    assert_int_equal(node_closes(f), CLIENT_STAT);
    (void)node_refuses(f, ERR_NOT_FOUND);
    const struct client_op *op = request(f, &keyed_stat);
    assert_int_equal(f->last.kind, CLIENT_BUCKET_KEY);
    (void)node_closes(f);
    assert_int_equal(op->status, ERR_VERSION);
    assert_null(strstr(client_op_error(op), "forget"));
}

TEST(unreachable_keys_stop_only_buckets_that_were_never_plain, setup, teardown) {
    struct fixture *f = *state;
    use_keyring(f, SOCKET_PROTOCOL_NEWEST);
    assert_int_equal(request(f, &plain_rm)->status, CLIENT_PENDING);
    load_status = ERR_UNREACHABLE;
    assert_int_equal(request(f, &plain_rm)->status, CLIENT_PENDING);
    assert_int_equal(request(f, &(const struct client_message){.kind = CLIENT_RM, .u.put.name = {"c/f", 3}})->status,
                     ERR_IO);
}

/* ---- missing data never means that a bucket has no rules ---- */

static bool keys_are_set(void) {
    return true;
}

static const struct client_master_keys master_keys = {.are_set = keys_are_set};
static const struct client_keyring with_master_keys = {.master_keys = &master_keys};

static void expect_no_guess(struct fixture *f, const struct client_keyring *keyring) {
    client_set_keyring(f->client, keyring);
    (void)node_closes(f);
    assert_int_equal(node_closes(f), CLIENT_MULTIPLEX);
    assert_int_equal(f->call->status, ERR_CLOSED);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

TEST(a_gateway_does_not_take_a_starting_node_for_an_old_one, setup, teardown) {
    static const struct client_keyring keyring = {.is_of_gateway = true};
    expect_no_guess(*state, &keyring);
}

TEST(a_client_with_master_keys_does_not_take_a_starting_node_for_an_old_one, setup, teardown) {
    expect_no_guess(*state, &with_master_keys);
}

TEST(a_response_without_the_requested_record_is_an_error, setup, teardown) {
    struct fixture *f = *state;
    struct client_bucket bucket;
    (void)node_refuses(f, ERR_VERSION);
    (void)node_refuses(f, ERR_NOT_FOUND);
    struct client_op *op = client_bucket_head(f->client, NULL, "b");
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    assert_int_equal(f->last.kind, CLIENT_BUCKETS);
    (void)node_sends(f, &(const struct client_message){.kind = CLIENT_BUCKETS_REPLY});
    assert_int_equal(client_buckets_next(op, &bucket), ERR_UNAVAILABLE);
}

TEST(a_put_is_not_sent_if_the_default_encryption_is_unreadable, setup, teardown) {
    struct fixture *f = *state;
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = {"b/f", 3}, .condition = CLIENT_ABSENT, .size = 1}};
    const struct client_message refusal = {.kind = CLIENT_RESULT, .u.result = {ERR_DAMAGED, .message = {"no", 2}}};
    use_keyring(f, SOCKET_PROTOCOL_NEWEST);
    client_set_keyring(f->client, &with_master_keys);
    const struct client_op *op = client_put(f->client, NULL, &put, true);
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    node_responds(f, f->open.id, &refusal);
    assert_int_equal(op->status, ERR_DAMAGED);
    assert_int_equal(f->last.kind, CLIENT_BUCKET_KEY);
}

/* ---- the nodes of one machine ------------------------------------------------------------------------------------ */

static void find_two_nodes(struct fixture *f, enum client_endpoint_origin second) {
    const struct client_endpoint endpoints[] = {{.address = "a", .origin = CLIENT_ENDPOINT_FOUND},
                                                {.address = "b", .origin = second}};
    client_free(f->client);
    assert_int_equal(client_new(&(const struct client_params){.endpoints = endpoints, .endpoint_count = 2}, &f->client),
                     0);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

/* Returns whether a node of this swarm gets the request. 0 stands for a node of release 0.6.0, which shows none. */
static bool uses_node_of(struct fixture *f, uint8_t swarm) {
    assert_int_equal(f->before.kind, CLIENT_SWARM_ID);
    if (swarm == 0) {
        (void)node_refuses(f, ERR_VERSION);
    } else {
        (void)node_sends(f, &(const struct client_message){.kind = CLIENT_SWARM_ID_REPLY, .u.swarm_id = {swarm}});
    }
    if (f->call->status == CLIENT_PENDING) {
        (void)node_sends(
            f, &(const struct client_message){.kind = CLIENT_RESULT, .u.result.size = SOCKET_PROTOCOL_NEWEST});
    }
    return f->last.kind == CLIENT_STAT;
}

TEST(a_client_moves_only_to_a_node_that_shows_its_swarm, setup, teardown) {
    for (uint8_t first = 0; first <= 1; first++) {
        for (uint8_t second = 0; second <= 2; second++) {
            find_two_nodes(*state, CLIENT_ENDPOINT_FOUND);
            assert_true(uses_node_of(*state, first));
            (void)node_closes(*state);
            assert_int_equal(uses_node_of(*state, second), first == 1 && second == 1);
        }
    }
}

TEST(a_spare_node_never_decides_the_swarm, setup, teardown) {
    find_two_nodes(*state, CLIENT_ENDPOINT_SPARE);
    (void)node_refuses(*state, ERR_BUSY);
    assert_false(uses_node_of(*state, 1));
}
