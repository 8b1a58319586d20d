/* A rescue needs access to a node's disk, and cannot be proposed over the network. */
#include "tests/sim/group_host.h"

TEST(a_rescue_cannot_be_proposed, setup, teardown) {
    struct fixture *f = world(state, true);
    struct command c = {.kind = COMMAND_ROOT_RESCUE};
    struct buf bytes, b;
    c.u.rescue.settings = (struct swarm_settings){.swarm = {7}, .bits = BITS, .replicas = 1};
    c.u.rescue.next_node = 3;
    c.u.rescue.self = *members_find(f->members, 2);
    buf_init(&bytes, BODY_MAX);
    buf_init(&b, BODY_MAX);
    command_encode(&c, &bytes);
    assert_int_equal(bytes.error, 0);
    struct group_request req = {.group = ARC, .bytes = bytes.bytes, .size = bytes.size};
    group_request_encode(&req, &b);
    expect(f, send_request(f, OP_PROPOSE, &b), ERR_INVALID);
    buf_release(&bytes);
    buf_release(&b);
}
