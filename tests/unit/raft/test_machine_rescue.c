/* A swarm that lost its majority continues as a new swarm, from one member's copy of the root group. */
#include "crypto/identity.h"
#include "tests/unit/machine_world.h"

#define MEMBERS 4
#define EPOCH 70000

static struct command rescue_of(uint32_t self, uint8_t swarm) {
    struct command c = {.kind = COMMAND_ROOT_RESCUE};
    c.u.rescue.settings = (struct swarm_settings){.swarm = {swarm}, .bits = 4, .replicas = 3};
    c.u.rescue.epoch = EPOCH;
    c.u.rescue.next_node = 9;
    c.u.rescue.self = member_numbered(self, MEMBER_UP);
    return c;
}

/* Four members; the second is out. */
static void found(struct world *w) {
    struct command c = {.kind = COMMAND_ROOT_INIT};
    c.u.init.settings = (struct swarm_settings){.swarm = {9}, .bits = 4, .replicas = 3};
    c.u.init.founder = member_numbered(1, MEMBER_UP);
    assert_int_equal(world_apply(w, &c).status, 0);
    c = (struct command){.kind = COMMAND_TICKET_ADD, .u.ticket = {.by = 1, .uses = MEMBERS, .lasts_ms = 10000}};
    const uint8_t secret[TICKET_SECRET_SIZE] = {1};
    ticket_key(secret, c.u.ticket.key);
    assert_int_equal(world_apply(w, &c).status, 0);
    for (uint32_t i = 2; i <= MEMBERS; i++) {
        c = (struct command){.kind = COMMAND_MEMBER_JOIN, .u.join.row = member_numbered(i, MEMBER_UP)};
        ticket_prove(secret, c.u.join.handshake, c.u.join.proof);
        assert_int_equal(world_apply(w, &c).node, i);
        c = (struct command){.kind = COMMAND_MEMBER_SET, .u.member = member_numbered(i, MEMBER_UP)};
        assert_int_equal(world_apply(w, &c).status, 0);
    }
    uint64_t epoch = 1 + 2 * (MEMBERS - 1);
    c = (struct command){.kind = COMMAND_MEMBER_STATE, .u.state = {.node = 2, .seen = epoch - 4, .to = MEMBER_OUT}};
    assert_int_equal(world_apply(w, &c).status, 0);
}

static size_t read_table(struct world *w, struct member rows[MEMBERS], struct swarm_settings *out,
                         uint64_t *ret_epoch) {
    const struct query q = {.kind = QUERY_ROOT};
    struct page_reader p = world_page(w, &q);
    size_t count = 0;
    assert_int_equal(page_root_settings(&p, out, ret_epoch), 0);
    while (count < MEMBERS && page_member_next(&p, &rows[count]) == 0) {
        count++;
    }
    return count;
}

static int set_up(void **state) {
    struct world *w = malloc(sizeof(*w));
    assert_non_null(w);
    world_open(w, root_arc());
    *state = w;
    return 0;
}

static int tear_down(void **state) {
    world_close(*state);
    free(*state);
    return 0;
}

TEST(one_goes_on_and_all_others_are_gone, set_up, tear_down) {
    struct world *w = *state;
    struct member rows[MEMBERS];
    struct swarm_settings settings;
    uint64_t epoch = 0;
    struct command c = rescue_of(3, 8);
    found(w);
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, 0);
    assert_int_equal(read_table(w, rows, &settings, &epoch), MEMBERS);
    assert_int_equal(settings.swarm[0], 8);
    assert_true(epoch > EPOCH && epoch == r.epoch);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        assert_int_equal(rows[i].state, rows[i].node == 3 ? MEMBER_UP : MEMBER_GONE);
        assert_true(rows[i].changed > EPOCH);
    }
    const struct query tickets = {.kind = QUERY_TICKETS, .from_start = true};
    assert_int_equal(world_page(w, &tickets).left, 0);
}

TEST(a_repeat_changes_nothing, set_up, tear_down) {
    struct world *w = *state;
    struct command c = rescue_of(3, 8);
    found(w);
    struct command_result first = world_apply(w, &c), again = world_apply(w, &c);
    assert_int_equal(again.status, 0);
    assert_true(again.epoch == first.epoch);
    assert_int_equal(w->effects.count, 0);
}

TEST(a_joiner_gets_an_unused_number, set_up, tear_down) {
    struct world *w = *state;
    const uint8_t secret[TICKET_SECRET_SIZE] = {2};
    struct command c = rescue_of(3, 8);
    found(w);
    assert_int_equal(world_apply(w, &c).status, 0);
    c = (struct command){.kind = COMMAND_TICKET_ADD, .u.ticket = {.id = {2}, .by = 3, .uses = 1, .lasts_ms = 10000}};
    ticket_key(secret, c.u.ticket.key);
    assert_int_equal(world_apply(w, &c).status, 0);
    c = (struct command){.kind = COMMAND_MEMBER_JOIN, .u.join = {.ticket = {2}, .row = member_numbered(7, MEMBER_UP)}};
    ticket_prove(secret, c.u.join.handshake, c.u.join.proof);
    assert_int_equal(world_apply(w, &c).node, 9);
}

TEST(a_new_table_is_begun_if_none_is_left, set_up, tear_down) {
    struct world *w = *state;
    struct member rows[MEMBERS];
    struct swarm_settings settings;
    uint64_t epoch = 0;
    struct command c = rescue_of(3, 8);
    assert_int_equal(world_apply(w, &c).status, 0);
    assert_int_equal(read_table(w, rows, &settings, &epoch), 1);
    assert_true(rows[0].node == 3 && rows[0].state == MEMBER_UP && settings.bits == 4 && epoch == EPOCH + 1);
}

TEST(invalid_rescues_are_refused, set_up, tear_down) {
    struct world *w = *state;
    struct command c = rescue_of(9, 8);
    assert_int_equal(world_apply(w, &c).status, ERR_INVALID);
    c = rescue_of(3, 8);
    c.u.rescue.next_node = MEMBERS_MAX + 2;
    assert_int_equal(world_apply(w, &c).status, ERR_INVALID);
    assert_int_equal(world_rows(w, TABLE_ROOT), 0);
}
