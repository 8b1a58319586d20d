/* The commands about members of the swarm, against a node played by the test. */
#include "tests/unit/commands/cli_fixture.h"

/* Responds to STATUS as node 2, which is draining or has left. */
static void respond_status(struct fixture *f, enum member_state state, uint32_t replicas) {
    receive(f, CLIENT_STATUS);
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 2}};
    const struct client_member members[2] = {{.node = 1, .state = MEMBER_UP, .alive = true, .replicas = 9},
                                             {.node = 2, .state = (uint8_t)state, .replicas = replicas}};
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&m, members, 2, &b);
    send_buf(f, &b);
}

static void expect_change(struct fixture *f, enum client_action action, uint32_t node, bool force) {
    accept_command(f);
    const struct client_message *m = receive(f, CLIENT_MEMBER);
    assert_int_equal(m->u.member.action, action);
    assert_int_equal(m->u.member.node, node);
    assert_int_equal(m->u.member.force, force);
}

TEST(drain_waits_until_the_node_is_gone, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain);
    expect_change(f, CLIENT_DRAIN, 0, false);
    response_result(f, 0, "");
    respond_status(f, MEMBER_UP, 9); /* the node's table may predate the decision */
    respond_status(f, MEMBER_DRAINING, 9);
    respond_status(f, MEMBER_DRAINING, 0);
    respond_status(f, MEMBER_GONE, 0);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "node 2 has left the swarm\n");
    assert_string_equal(f->err, "");
}

TEST(a_member_is_found_by_its_name, set_up, tear_down) {
    struct fixture *f = *state;
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 1}};
    const struct client_member members[] = {{.node = 4, .name = "attic", .state = MEMBER_GONE},
                                            {.node = 5, .name = "attic", .state = MEMBER_UP}};
    for (uint32_t known = 2; known > 0; known--) { /* both members, and then only the one that has left */
        struct buf b;
        START(f, &command_set, "attic", "name=cellar", "capacity=all");
        accept_command(f);
        receive(f, CLIENT_STATUS);
        buf_init(&b, PREFIX_SIZE + FRAME_MAX);
        client_encode_rows(&m, members, known, &b);
        send_buf(f, &b);
        if (known == 1) {
            assert_int_equal(finish(f), CLI_NOT_FOUND);
            assert_string_equal(f->err, "shoal: set: no node is named attic; see 'shoal status'\n");
            return;
        }
        const struct client_message *requested = receive(f, CLIENT_MEMBER);
        assert_int_equal(requested->u.member.action, CLIENT_SET);
        assert_int_equal(requested->u.member.node, 5);
        assert_int_equal(requested->u.member.settings.which, SETTING_NAME | SETTING_ALLOWED);
        assert_string_equal(requested->u.member.settings.name, "cellar");
        response_result(f, 0, "");
        assert_int_equal(finish(f), CLI_DONE);
    }
}

TEST(drain_reports_its_cancellation, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain, "2");
    expect_change(f, CLIENT_DRAIN, 2, false);
    response_result(f, 0, "");
    respond_status(f, MEMBER_DRAINING, 9);
    respond_status(f, MEMBER_UP, 9);
    assert_int_equal(finish(f), CLI_FAILED);
    assert_non_null(strstr(f->err, "cancelled"));
}

TEST(drain_need_not_wait, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain, "--no-wait", "2");
    expect_change(f, CLIENT_DRAIN, 2, false);
    response_result(f, 0, "");
    respond_status(f, MEMBER_DRAINING, 7);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "node 2 is draining: 7 groups remain\n");
}

TEST(drain_is_cancelled, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain, "--cancel");
    expect_change(f, CLIENT_DRAIN_STOP, 0, false);
    response_result(f, 0, "");
    respond_status(f, MEMBER_UP, 7);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "node 2 is up\n");
}

TEST(a_dry_run_drains_nothing, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain, "--dry-run", "2");
    expect_change(f, CLIENT_MAY_DRAIN, 2, false);
    response_result(f, 0, "");
    respond_status(f, MEMBER_UP, 7);
    respond_details(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "node 2 may drain: 7 groups would move to other nodes, about 0 B\n");
}

TEST(a_dry_run_reports_when_replicas_would_be_dropped, set_up, tear_down) {
    struct fixture *f = *state;
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 2, .replicas = 3}};
    const struct client_member members[] = {{.node = 1, .state = MEMBER_UP, .alive = true},
                                            {.node = 2, .state = MEMBER_UP, .replicas = 7},
                                            {.node = 3, .state = MEMBER_GONE},
                                            {.node = 4, .state = MEMBER_UP, .alive = true},
                                            {.node = 5, .state = MEMBER_UP}};
    const char *const expected[] = {
        "node 2 may drain, but every arc would be left with 2 of 3 replicas; add a node first\n",
        "node 2 may drain: 7 groups would move to other nodes, about 0 B. Node 5 is unreachable, and the drain may "
        "have to wait for it\n"};
    for (uint32_t spare = 0; spare < 2; spare++) {
        struct buf b;
        START(f, &command_drain, "--dry-run");
        expect_change(f, CLIENT_MAY_DRAIN, 0, false);
        response_result(f, 0, "");
        receive(f, CLIENT_STATUS);
        buf_init(&b, PREFIX_SIZE + FRAME_MAX);
        client_encode_rows(&m, members, 4 + spare, &b);
        send_buf(f, &b);
        respond_details(f);
        assert_int_equal(finish(f), CLI_DONE);
        assert_string_equal(f->out, expected[spare]);
    }
}

TEST(whether_a_node_may_stop_is_its_exit_status, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_ok_to_stop, "2");
    expect_change(f, CLIENT_MAY_STOP, 2, false);
    response_result(f, 0, "");
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "node 2 may be stopped: every arc keeps a quorum\n"));
    START(f, &command_ok_to_stop, "2");
    expect_change(f, CLIENT_MAY_STOP, 2, false);
    response_result(f, ERR_REFUSED, "ok-to-stop: without node 2 no majority");
    assert_int_equal(finish(f), CLI_FAILED);
    assert_string_equal(f->err, "shoal: ok-to-stop: without node 2 no majority\n");
}

TEST(an_interrupted_drain_goes_on, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain);
    expect_change(f, CLIENT_DRAIN, 0, false);
    response_result(f, 0, "");
    respond_status(f, MEMBER_DRAINING, 7);
    assert_int_equal(kill(f->child, SIGINT), 0);
    assert_int_equal(finish(f), -SIGINT); /* as the caller's shell expects */
    assert_non_null(strstr(f->err, "the drain continues"));
}

TEST(a_refused_drain_reports_the_cause, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_drain, "2");
    expect_change(f, CLIENT_DRAIN, 2, false);
    response_result(f, ERR_NO_SPACE, "drain: no room");
    assert_int_equal(finish(f), CLI_FAILED);
    assert_string_equal(f->err, "shoal: drain: no room\n");
}

TEST(remove_sends_its_options, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_remove, "--force", "2");
    accept_command(f);
    respond_status(f, MEMBER_UP, 7);
    respond_details(f);
    const struct client_message *m = receive(f, CLIENT_MEMBER);
    assert_int_equal(m->u.member.action, CLIENT_DISMISS);
    assert_int_equal(m->u.member.node, 2);
    assert_true(m->u.member.force);
    response_result(f, 0, "");
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "node 2 is no longer a member\n");
    assert_string_equal(f->err, "");
}

TEST(a_refused_removal_reports_the_cause, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_remove, "2");
    accept_command(f);
    respond_status(f, MEMBER_UP, 7);
    respond_details(f);
    assert_false(receive(f, CLIENT_MEMBER)->u.member.force);
    response_result(f, ERR_REFUSED, "remove: node 2 is alive");
    assert_int_equal(finish(f), CLI_FAILED);
    assert_string_equal(f->err, "shoal: remove: node 2 is alive\n");
}
