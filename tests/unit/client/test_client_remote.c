/* A remote client against a scripted node: it checks the node's key, and follows the list of members. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "crypto/knock.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/link/remote.h"
#include "cli/lib/core/spaces/spaces.h"
#include "tests/unit/test.h"

struct fixture {
    struct client *client;
    struct client_conn *conn; /* the first one */
    struct session *node;
    struct buf to_client;
    size_t received; /* by the node */
};

static struct identity identity_of(uint8_t number) {
    struct identity id;
    assert_int_equal(identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){number}, &id), 0);
    return id;
}

static int node_reserve(void *ctx, size_t size, uint8_t **ret_buffer) {
    *ret_buffer = buf_extend(ctx, size);
    return 0;
}

static int node_plain(void *ctx, const uint8_t *bytes, size_t size) {
    (void)ctx;
    (void)bytes;
    (void)size;
    return 0;
}

/* The node ignores the knock, as an impostor would. */
static void carry_out(struct fixture *f) {
    const struct session_callbacks callbacks = {.reserve = node_reserve, .plain = node_plain, .ctx = &f->to_client};
    struct client_output out;
    while (client_next_output(f->client, &out)) {
        if (out.kind == CLIENT_OUTPUT_CONNECT && !f->conn) {
            f->conn = out.conn;
            client_step(f->client, &(const struct client_event){.kind = CLIENT_EVENT_CONNECTED, .conn = f->conn});
        } else if (out.kind == CLIENT_OUTPUT_SEND) {
            size_t knock = f->received == 0 ? KNOCK_SIZE : 0;
            assert_int_equal(session_receive(f->node, out.bytes + knock, out.size - knock, &callbacks), 0);
            f->received += out.size;
            client_step(f->client,
                        &(const struct client_event){.kind = CLIENT_EVENT_SENT, .conn = f->conn, .size = out.size});
        }
    }
}

static void deliver(struct fixture *f) {
    client_step(f->client, &(const struct client_event){.kind = CLIENT_EVENT_RECEIVED,
                                                        .conn = f->conn,
                                                        .bytes = f->to_client.bytes,
                                                        .size = f->to_client.size});
    buf_clear(&f->to_client);
    carry_out(f);
}

/* The client knows members 1 and 2, and dials member 1. The node there has the key `actual`. */
static void shake_hands(struct fixture *f, uint8_t actual) {
    const struct client_credentials credentials = {.identity = identity_of(9)};
    const struct access_prologue prologue = access_prologue_of(credentials.swarm);
    const struct identity node = identity_of(actual);
    struct client_endpoint endpoints[] = {{.address = "one:1", .remote = true}, {.address = "two:1", .remote = true}};
    memcpy(endpoints[0].id, identity_of(1).public_key, IDENTITY_PUBLIC_SIZE);
    memcpy(endpoints[1].id, identity_of(2).public_key, IDENTITY_PUBLIC_SIZE);
    const struct client_params params = {.endpoints = endpoints, .endpoint_count = 2, .credentials = &credentials};
    const struct session_params responder = {
        .self = &node, .prologue = prologue.bytes, .prologue_size = sizeof(prologue.bytes), .ephemeral_secret = {5}};
    *f = (struct fixture){0};
    buf_init(&f->to_client, FRAME_MAX);
    assert_int_equal(client_new(&params, &f->client), 0);
    assert_int_equal(session_new(&responder, &f->node), 0);
    assert_int_equal(session_start(f->node, node_reserve, &f->to_client), 0);
    assert_non_null(client_call(f->client, NULL, &(const struct client_call_params){.verb = "connect"}));
    client_step(f->client, &(const struct client_event){.kind = CLIENT_EVENT_WORK});
    carry_out(f);
    deliver(f);
}

static void release(struct fixture *f) {
    client_free(f->client);
    session_free(f->node);
    buf_release(&f->to_client);
}

static const struct client_message multiplexed = {
    .kind = CLIENT_RESULT, .u.result = {.message = {"", 0}, .size = SOCKET_PROTOCOL_NEWEST, .before = PROTOCOL_NEWEST}};

TEST(an_impostor_does_not_learn_the_clients_identity) {
    struct fixture f;
    (void)state;
    shake_hands(&f, 7);
    assert_int_equal(f.received, KNOCK_SIZE + SESSION_FIRST_SIZE);
    assert_int_equal(session_state(f.node), SESSION_HANDSHAKE);
    release(&f);
}

TEST(a_known_member_is_accepted_at_the_address_of_another) {
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    struct fixture f;
    (void)state;
    shake_hands(&f, 2);
    assert_int_equal(session_state(f.node), SESSION_OPEN);
    assert_int_equal(client_endpoints(f.client, endpoints), 2);
    assert_memory_equal(endpoints[0].id, identity_of(2).public_key, IDENTITY_PUBLIC_SIZE);
    assert_memory_equal(endpoints[1].id, identity_of(1).public_key, IDENTITY_PUBLIC_SIZE);
    release(&f);
}

TEST(a_new_list_drops_removed_members_and_keeps_the_working_address) {
    const struct client_message access = {.kind = CLIENT_ACCESS,
                                          .u.access = {.message = {"", 0}, .name = {"me", 2}, .prefixes = {"", 0}}};
    struct access_node nodes[] = {{.addr = "inside:1"}, {.addr = "three:1"}};
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    struct fixture f;
    struct buf frame;
    (void)state;
    shake_hands(&f, 1);
    assert_int_equal(session_state(f.node), SESSION_OPEN);
    memcpy(nodes[0].id, identity_of(1).public_key, IDENTITY_PUBLIC_SIZE);
    memcpy(nodes[1].id, identity_of(3).public_key, IDENTITY_PUBLIC_SIZE);
    buf_init(&frame, FRAME_MAX);
    client_encode_rows(&access, nodes, 2, &frame);
    assert_int_equal(session_send(f.node, frame.bytes, frame.size, node_reserve, &f.to_client), 0);
    deliver(&f);
    assert_int_equal(client_endpoints(f.client, endpoints), 3);
    assert_string_equal(endpoints[0].address, "one:1");
    assert_string_equal(endpoints[1].address, "inside:1");
    assert_string_equal(endpoints[2].address, "three:1");
    assert_true(client_endpoints_revision(f.client) > 0);
    buf_release(&frame);
    release(&f);
}

/* Member 1 lists itself, and member 2 at that address unless it is NULL. Returns the client's addresses. */
static const char *list_second(struct fixture *f, const char *address, char text[static 128]) {
    const struct client_message access = {.kind = CLIENT_ACCESS,
                                          .u.access = {.message = {"", 0}, .name = {"me", 2}, .prefixes = {"", 0}}};
    struct access_node nodes[2] = {{.addr = "one:1"}};
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    struct buf frame;
    memcpy(nodes[0].id, identity_of(1).public_key, IDENTITY_PUBLIC_SIZE);
    memcpy(nodes[1].id, identity_of(2).public_key, IDENTITY_PUBLIC_SIZE);
    snprintf(nodes[1].addr, sizeof(nodes[1].addr), "%s", address ? address : "");
    buf_init(&frame, FRAME_MAX);
    client_encode_rows(&access, nodes, address ? 2 : 1, &frame);
    assert_int_equal(session_send(f->node, frame.bytes, frame.size, node_reserve, &f->to_client), 0);
    buf_release(&frame);
    deliver(f);

    const uint32_t count = client_endpoints(f->client, endpoints);
    text[0] = '\0';
    for (uint32_t i = 1; i < count; i++) {
        snprintf(text + strlen(text), 128 - strlen(text), "%.32s ", endpoints[i].address);
    }
    return text;
}

TEST(the_lan_address_of_a_member_stays_until_it_has_another_or_leaves) {
    struct fixture f;
    char text[128];
    (void)state;
    shake_hands(&f, 1);
    assert_string_equal(list_second(&f, "192.168.1.2:1", text), "192.168.1.2:1 ");
    assert_string_equal(list_second(&f, "198.51.100.2:1", text), "192.168.1.2:1 198.51.100.2:1 ");
    assert_string_equal(list_second(&f, "198.51.100.3:1", text), "192.168.1.2:1 198.51.100.3:1 ");
    assert_string_equal(list_second(&f, "192.168.1.3:1", text), "192.168.1.3:1 ");
    assert_string_equal(list_second(&f, NULL, text), "");
    release(&f);
}

TEST(a_lan_address_is_dialled_at_once_beside_a_public_one) {
    const struct client_credentials credentials = {.identity = identity_of(9)};
    const struct client_endpoint endpoints[] = {{.address = "198.51.100.1:1", .remote = true},
                                                {.address = "192.168.1.2:1", .remote = true}};
    const struct client_params params = {.endpoints = endpoints, .endpoint_count = 2, .credentials = &credentials};
    struct client *client;
    struct client_output out;
    (void)state;
    assert_int_equal(client_new(&params, &client), 0);
    assert_non_null(client_call(client, NULL, &(const struct client_call_params){.verb = "connect"}));
    client_step(client, &(const struct client_event){.kind = CLIENT_EVENT_WORK});
    for (size_t i = 0; i < 2; i++) {
        assert_true(client_next_output(client, &out));
        assert_int_equal(out.kind, CLIENT_OUTPUT_CONNECT);
        assert_string_equal(out.endpoint->address, endpoints[i].address);
        client_step(client, &(const struct client_event){.kind = CLIENT_EVENT_TICK});
    }
    client_free(client);
}

static void node_sends(struct fixture *f, const struct client_message *m) {
    struct buf frame;
    buf_init(&frame, FRAME_MAX);
    if (m->kind == CLIENT_ACCESS) {
        client_encode_rows(m, NULL, 0, &frame);
    } else {
        client_encode(m, &frame);
    }
    assert_int_equal(session_send(f->node, frame.bytes, frame.size, node_reserve, &f->to_client), 0);
    buf_release(&frame);
    deliver(f);
}

TEST(a_revocation_leaves_the_outcome_of_a_sent_change_unknown) {
    struct client_message access = {.kind = CLIENT_ACCESS,
                                    .u.access = {.message = {"", 0}, .name = {"me", 2}, .prefixes = {"", 0}}};
    const struct client_message rm = {.kind = CLIENT_RM, .u.put.name = {"a", 1}};
    const struct client_message stat = {.kind = CLIENT_STAT, .u.get.name = {"a", 1}};
    struct fixture f;
    (void)state;
    shake_hands(&f, 1);
    struct client_op *change = client_call(
        f.client, NULL, &(const struct client_call_params){.request = &rm, .verb = "rm", .effect = CLIENT_EFFECT_ONCE});
    struct client_op *read =
        client_call(f.client, NULL, &(const struct client_call_params){.request = &stat, .verb = "stat"});
    node_sends(&f, &access);
    node_sends(&f, &multiplexed);
    access.u.access.status = ERR_AUTH;
    access.u.access.message = client_text_of("revoked");
    node_sends(&f, &access);
    assert_int_equal(read->status, ERR_AUTH);
    assert_int_equal(change->status, ERR_UNSURE);
    assert_non_null(strstr(client_op_error(change), "revoked"));
    release(&f);
}

static void advance(struct fixture *f, uint64_t ms) {
    const uint64_t now_ms = client_now_ms(f->client) + ms;
    client_step(f->client, &(const struct client_event){.kind = CLIENT_EVENT_WORK, .now_ms = now_ms});
}

TEST(a_refused_retry_leaves_the_outcome_of_an_idempotent_change_unknown) {
    const struct client_message access = {.kind = CLIENT_ACCESS,
                                          .u.access = {.message = {"", 0}, .name = {"me", 2}, .prefixes = {"", 0}}};
    const struct client_message rm = {.kind = CLIENT_RM, .u.put.name = {"a", 1}};
    const struct client_call_params params = {
        .request = &rm, .verb = "rm", .effect = CLIENT_EFFECT_IDEMPOTENT, .reports_unsure = true, .retry_ms = 1000};
    struct fixture f;
    (void)state;
    shake_hands(&f, 1);
    struct client_op *change = client_call(f.client, NULL, &params);
    node_sends(&f, &access);
    node_sends(&f, &multiplexed);
    client_call_fail_over(change, ERR_CLOSED, NULL);
    advance(&f, 1000); /* ends the backoff */
    assert_int_equal(change->status, CLIENT_PENDING);
    client_call_fail_over(change, ERR_NO_SPACE, NULL);
    assert_int_equal(change->status, ERR_UNSURE);
    release(&f);
}

TEST(a_failed_repetition_leaves_the_outcome_of_a_transaction_unknown) {
    const struct client_message access = {.kind = CLIENT_ACCESS,
                                          .u.access = {.message = {"", 0}, .name = {"me", 2}, .prefixes = {"", 0}}};
    const struct space_step step = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = {"a", 1}};
    const struct client_txn_params params = {.space = "s", .steps = &step, .count = 1, .persist_until_ms = 2000};
    struct fixture f;
    (void)state;
    shake_hands(&f, 1);
    struct client_op *txn = client_txn(f.client, NULL, &params);
    node_sends(&f, &access);
    node_sends(&f, &multiplexed);
    client_op_fail(LIST_FIRST(&txn->children), ERR_UNSURE, "no response");
    advance(&f, 1);
    client_step(f.client, &(const struct client_event){.kind = CLIENT_EVENT_TICK, .now_ms = 3000}); /* ends the pause */
    assert_true(client_txn_was_repeated(txn));
    client_op_fail(LIST_FIRST(&txn->children), ERR_UNREACHABLE, "no node");
    advance(&f, 1);
    assert_int_equal(txn->status, ERR_UNSURE);
    release(&f);
}

TEST(a_long_upload_is_retried_a_limited_number_of_times) {
    const struct client_message access = {.kind = CLIENT_ACCESS,
                                          .u.access = {.message = {"", 0}, .name = {"me", 2}, .prefixes = {"", 0}}};
    const struct client_message put = {.kind = CLIENT_PUT, .u.put.name = {"a", 1}};
    const struct client_call_params params = {
        .request = &put, .verb = "put", .streams = true, .idle_timeout_ms = CLIENT_NEVER, .retry_ms = CLIENT_RETRY_MS};
    struct access_node node = {.addr = "one:1"};
    struct fixture f;
    struct buf frame;
    int attempts = 0;
    (void)state;
    shake_hands(&f, 1);
    memcpy(node.id, identity_of(1).public_key, IDENTITY_PUBLIC_SIZE);
    buf_init(&frame, FRAME_MAX);
    client_encode_rows(&access, &node, 1, &frame);
    assert_int_equal(session_send(f.node, frame.bytes, frame.size, node_reserve, &f.to_client), 0);
    deliver(&f);
    node_sends(&f, &multiplexed);
    struct client_op *op = client_call(f.client, NULL, &params);
    for (; op->status == CLIENT_PENDING && attempts < 100; attempts++) {
        size_t written = 0;
        advance(&f, 1000); /* ends the backoff */
        advance(&f, CLIENT_RETRY_MS);
        assert_int_equal(client_call_write(op, (const uint8_t *)"x", 1, &written), 0);
        assert_int_equal(written, 1);
        client_call_fail_over(op, ERR_UNAVAILABLE, NULL);
        if (client_call_needs_restart(op)) {
            client_call_restart(op, NULL);
        }
    }
    assert_int_equal(op->status, ERR_UNAVAILABLE);
    assert_int_equal(attempts, 9);
    buf_release(&frame);
    release(&f);
}
