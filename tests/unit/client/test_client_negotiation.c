/* A local client against a scripted node: the nodes and swarms that it refuses, and how it looks up the keys of
 * buckets. */
#include "cli/lib/core/spaces/spaces.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/files/keyring.h"
#include "node/wire/protocol.h"
#include "tests/unit/test.h"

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
    client_encode(m, &frame);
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

static void node_accepts(struct fixture *f, uint32_t socket_protocol, uint32_t swarm_protocol) {
    (void)node_sends(f, &(const struct client_message){
                            .kind = CLIENT_RESULT,
                            .u.result = {.message = {"", 0}, .size = socket_protocol, .before = swarm_protocol}});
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

static void expect_failure(const struct fixture *f, int status, const char *advice) {
    assert_int_equal(f->call->status, status);
    assert_non_null(strstr(client_op_error(f->call), advice));
    assert_int_equal(f->last.kind, CLIENT_MULTIPLEX);
}

TEST(a_node_of_the_previous_release_gets_the_request, setup, teardown) {
    struct fixture *f = *state;
    node_accepts(f, SOCKET_PROTOCOL_OLDEST, PROTOCOL_OLDEST);
    assert_int_equal(f->last.kind, CLIENT_STAT);
    assert_int_equal(f->open.protocol, SOCKET_PROTOCOL_NEWEST);
}

TEST(an_older_node_is_refused, setup, teardown) {
    node_accepts(*state, SOCKET_PROTOCOL_OLDEST - 1, PROTOCOL_OLDEST);
    expect_failure(*state, ERR_VERSION, "upgrade and restart the node");
}

TEST(a_node_that_closes_the_connection_gets_no_request, setup, teardown) {
    (void)node_closes(*state);
    expect_failure(*state, ERR_CLOSED, "closed the connection");
}

TEST(an_overloaded_node_is_tried_again, setup, teardown) {
    struct fixture *f = *state;
    assert_int_equal(node_refuses(f, ERR_BUSY), CLIENT_MULTIPLEX);
    assert_int_equal(f->call->status, ERR_BUSY);
    assert_int_equal(start_request(f), CLIENT_MULTIPLEX);
}

TEST(an_older_swarm_is_refused_until_its_upgrade, setup, teardown) {
    struct fixture *f = *state;
    node_accepts(f, SOCKET_PROTOCOL_OLDEST, PROTOCOL_OLDEST - 1);
    expect_failure(f, ERR_VERSION, "'shoal upgrade finalize'");
    (void)start_request(f);
    node_accepts(f, SOCKET_PROTOCOL_OLDEST, PROTOCOL_OLDEST);
    assert_int_equal(f->last.kind, CLIENT_STAT);
}

TEST(a_node_that_lags_behind_the_upgrade_is_only_unavailable, setup, teardown) {
    struct fixture *f = *state;
    node_accepts(f, SOCKET_PROTOCOL_OLDEST, PROTOCOL_OLDEST);
    (void)node_closes(f);
    (void)start_request(f);
    node_accepts(f, SOCKET_PROTOCOL_OLDEST, PROTOCOL_OLDEST - 1);
    expect_failure(f, ERR_UNAVAILABLE, "retry");
}

TEST(a_change_that_was_sent_without_a_key_is_not_repeated, setup, teardown) {
    struct fixture *f = *state;
    const struct client_message move = {.kind = CLIENT_COPY, .u.copy = {{"b/f", 3}, {"b/g", 3}, .moves = true}};
    const struct client_call_params params = {
        .request = &move, .verb = "mv", .effect = CLIENT_EFFECT_ONCE, .retry_ms = CLIENT_RETRY_MS};
    client_op_free(f->call);
    f->call = client_call(f->client, NULL, &params);
    node_accepts(f, SOCKET_PROTOCOL_NEWEST, PROTOCOL_NEWEST);
    assert_true(f->last.kind == CLIENT_COPY && f->open.key == 0);
    (void)node_closes(f);
    assert_int_equal(f->call->status, ERR_CLOSED);
}

static bool reaches_older_swarm(struct fixture *f, struct client_message request) {
    client_op_free(f->call);
    f->call = client_call(f->client, NULL, &(const struct client_call_params){.request = &request, .verb = "test"});
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    node_accepts(f, SOCKET_PROTOCOL_OLDEST, PROTOCOL_OLDEST - 1);
    return f->last.kind == request.kind;
}

TEST(an_older_swarm_gets_only_the_requests_that_lead_to_its_upgrade, setup, teardown) {
    for (int action = 0; action < CLIENT_ACTIONS; action++) {
        const struct client_message request = {.kind = CLIENT_MEMBER, .u.member.action = (uint8_t)action};
        assert_int_equal(reaches_older_swarm(*state, request),
                         action == CLIENT_DISMISS || action == CLIENT_MAY_DISMISS);
    }
    assert_true(reaches_older_swarm(*state, (struct client_message){.kind = CLIENT_UPGRADE}));
    assert_true(reaches_older_swarm(*state, (struct client_message){.kind = CLIENT_STATUS}));
    assert_true(reaches_older_swarm(*state, (struct client_message){.kind = CLIENT_STATUS_DETAILS}));
    assert_false(reaches_older_swarm(*state, (struct client_message){.kind = CLIENT_VOUCH}));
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

static void use_keyring(struct fixture *f) {
    static const struct client_keyring keyring = {.load = load_key};
    load_status = ERR_NOT_FOUND;
    client_set_keyring(f->client, &keyring);
    node_accepts(f, SOCKET_PROTOCOL_NEWEST, PROTOCOL_NEWEST);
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
    use_keyring(f);
    const struct client_op *op = request(f, &plain_rm);
    assert_true(f->last.kind == CLIENT_RM && f->open.plain_only);
    assert_int_equal(keyring_busy_until_ms(f->client), 0);
    node_responds(f, f->open.id, &refusal);
    assert_int_equal(op->status, ERR_ENCRYPTED);
    assert_non_null(strstr(client_op_error(op), "'shoal bucket key import b'"));
}

TEST(changes_may_come_from_the_replica_of_the_node, setup, teardown) {
    struct fixture *f = *state;
    const struct client_keys_params params = {.space = "s", .keys.span = SPACE_PREFIX, .revision = 7, .stale = true};
    use_keyring(f);
    assert_non_null(client_changes(f->client, NULL, &params));
    (void)run(f, (struct client_event){.kind = CLIENT_EVENT_WORK});
    assert_true(f->last.kind == CLIENT_SPACE_CHANGES && f->last.u.space.revision == 7 && f->last.u.space.stale);
}

TEST(a_request_does_not_overtake_one_with_a_slower_lookup, setup, teardown) {
    struct fixture *f = *state;
    use_keyring(f);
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
    use_keyring(f);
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

TEST(unreachable_keys_stop_only_buckets_that_were_never_plain, setup, teardown) {
    struct fixture *f = *state;
    use_keyring(f);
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

TEST(a_put_is_not_sent_if_the_default_encryption_is_unreadable, setup, teardown) {
    struct fixture *f = *state;
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = {"b/f", 3}, .condition = CLIENT_ABSENT, .size = 1}};
    const struct client_message refusal = {.kind = CLIENT_RESULT, .u.result = {ERR_DAMAGED, .message = {"no", 2}}};
    use_keyring(f);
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

/* Returns whether a node of this swarm gets the request. */
static bool uses_node_of(struct fixture *f, uint8_t swarm) {
    assert_int_equal(f->before.kind, CLIENT_SWARM_ID);
    (void)node_sends(f, &(const struct client_message){.kind = CLIENT_SWARM_ID_REPLY, .u.swarm_id = {swarm}});
    if (f->call->status == CLIENT_PENDING) {
        node_accepts(f, SOCKET_PROTOCOL_NEWEST, PROTOCOL_NEWEST);
    }
    return f->last.kind == CLIENT_STAT;
}

TEST(a_client_moves_only_to_a_node_that_shows_its_swarm, setup, teardown) {
    for (uint8_t second = 1; second <= 2; second++) {
        find_two_nodes(*state, CLIENT_ENDPOINT_FOUND);
        assert_true(uses_node_of(*state, 1));
        (void)node_closes(*state);
        assert_int_equal(uses_node_of(*state, second), second == 1);
    }
}

TEST(a_spare_node_never_decides_the_swarm, setup, teardown) {
    find_two_nodes(*state, CLIENT_ENDPOINT_SPARE);
    (void)node_refuses(*state, ERR_BUSY);
    assert_false(uses_node_of(*state, 1));
}
