/* The root group: settings, tickets, admission, and what members may change about themselves. */
#include "crypto/identity.h"
#include "crypto/ticket.h"
#include "node/machine/rows/rows_internal.h"
#include "node/wire/peer.h"
#include "tests/unit/machine_world.h"

#define START_MS 1000 /* the initial stamp of a world */
#define EXPIRES_MS 10000
#define TICKETS 64

static const uint8_t secret[TICKET_SECRET_SIZE] = {1, 2, 3};

static void ticket_id(uint32_t number, uint8_t out[TICKET_ID_SIZE]) {
    memset(out, 0, TICKET_ID_SIZE);
    put_u32(out, number);
}

static struct command root_init(void) {
    struct command c = {.kind = COMMAND_ROOT_INIT};
    c.u.init.settings = (struct swarm_settings){.swarm = {9}, .bits = 4, .replicas = 3};
    c.u.init.founder = member_numbered(1, MEMBER_UP);
    return c;
}

/* Builds a ticket that expires at `expires_ms` if the command is applied at START_MS. */
static struct command ticket_add(uint32_t number, uint32_t uses, uint64_t expires_ms) {
    struct command c = {.kind = COMMAND_TICKET_ADD};
    ticket_id(number, c.u.ticket.id);
    ticket_key(secret, c.u.ticket.key);
    c.u.ticket.by = number % 2 + 1;
    c.u.ticket.uses = uses;
    c.u.ticket.lasts_ms = expires_ms - START_MS;
    return c;
}

/* `member` selects the keys of the joining node, not the number that it gets. */
static struct command join(uint32_t number, uint32_t member, uint8_t session) {
    struct command c = {.kind = COMMAND_MEMBER_JOIN};
    ticket_id(number, c.u.join.ticket);
    memset(c.u.join.handshake, session, sizeof(c.u.join.handshake));
    ticket_prove(secret, c.u.join.handshake, c.u.join.proof);
    c.u.join.row = member_numbered(member, MEMBER_UP);
    return c;
}

static struct command set(struct member row) {
    struct command c = {.kind = COMMAND_MEMBER_SET};
    c.u.member = row;
    return c;
}

static struct command step(uint32_t node, uint64_t seen, enum member_state to) {
    return (struct command){.kind = COMMAND_MEMBER_STATE, .u.state = {.node = node, .seen = seen, .to = to}};
}

static int setup_empty(void **state) {
    struct world *w = malloc(sizeof(*w));
    assert_non_null(w);
    world_open(w, root_arc());
    *state = w;
    return 0;
}

static int setup(void **state) {
    struct command c = root_init();
    setup_empty(state);
    assert_int_equal(world_apply(*state, &c).status, 0);
    return 0;
}

static int teardown(void **state) {
    world_close(*state);
    free(*state);
    return 0;
}

static struct command_result apply(struct world *w, struct command c) {
    return world_apply(w, &c);
}

/* Reads the whole member table, and returns the number of members. */
static size_t read_root(struct world *w, struct member *rows, size_t max, uint64_t *ret_epoch) {
    const struct query q = {.kind = QUERY_ROOT};
    struct page_reader p = world_page(w, &q);
    struct swarm_settings settings;
    size_t count = 0;
    assert_int_equal(page_root_settings(&p, &settings, ret_epoch), 0);
    assert_int_equal(settings.bits, 4);
    assert_int_equal(settings.replicas, 3);
    assert_int_equal(settings.swarm[0], 9);
    while (count < max && page_member_next(&p, &rows[count]) == 0) {
        count++;
    }
    assert_int_equal(page_member_next(&p, rows), ERR_NOT_FOUND);
    return count;
}

TEST(test_init_writes_settings_and_founder, setup_empty, teardown) {
    struct world *w = *state;
    struct member rows[3];
    uint64_t epoch = 0;
    struct command_result r = apply(w, root_init());
    assert_int_equal(r.status, 0);
    assert_int_equal(r.node, 1);
    assert_true(r.epoch == 1);
    assert_int_equal(effects_of(w, EFFECT_ROOT), 1);
    assert_int_equal(read_root(w, rows, 2, &epoch), 1);
    assert_true(epoch == 1 && rows[0].changed == 1 && rows[0].node == 1 && rows[0].state == MEMBER_UP);
    assert_string_equal(rows[0].addr, "10.0.0.1:7000");
}

TEST(test_init_only_once, setup, teardown) {
    struct world *w = *state;
    struct digest before = world_digest(w);
    struct command_result r = apply(w, root_init());
    assert_int_equal(r.status, ERR_EXISTS);
    assert_true(r.epoch == 1);
    assert_int_equal(w->effects.count, 0);
    assert_true(same_digest(before, world_digest(w)));
}

TEST(test_founder_must_be_first_and_well_formed, setup_empty, teardown) {
    struct world *w = *state;
    struct command c = root_init();
    c.u.init.founder.node = 2;
    assert_int_equal(apply(w, c).status, ERR_INVALID);
    c = root_init();
    c.u.init.founder.state = MEMBER_GONE;
    assert_int_equal(apply(w, c).status, ERR_INVALID);
    assert_int_equal(world_rows(w, TABLE_ROOT), 0);
}

TEST(test_nothing_works_before_init, setup_empty, teardown) {
    struct world *w = *state;
    struct page_reader p;
    const struct query q = {.kind = QUERY_ROOT};
    assert_int_equal(apply(w, ticket_add(1, 1, EXPIRES_MS)).status, ERR_NOT_FOUND);
    assert_int_equal(apply(w, join(1, 2, 1)).status, ERR_AUTH);
    assert_int_equal(apply(w, set(member_numbered(1, MEMBER_UP))).status, ERR_NOT_FOUND);
    assert_int_equal(apply(w, step(1, 1, MEMBER_GONE)).status, ERR_NOT_FOUND);
    assert_int_equal(world_rows(w, TABLE_ROOT), 0);
    assert_int_equal(world_query(w, &q), 0);
    assert_int_equal(page_open(w->response.bytes, w->response.size, &p), ERR_NOT_FOUND);
}

TEST(test_arc_command_at_the_root, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, put_inline("f", 1, "x")).status, ERR_INVALID);
    assert_int_equal(apply(w, rm("f")).status, ERR_INVALID);
}

/* ---- admission ---- */

TEST(test_join, setup, teardown) {
    struct world *w = *state;
    struct member rows[4];
    uint64_t epoch = 0;
    struct command_result r = apply(w, ticket_add(1, 2, EXPIRES_MS));
    assert_int_equal(r.status, 0);
    assert_true(r.epoch == 1);
    assert_int_equal(w->effects.count, 0);
    r = apply(w, join(1, 7, 1));
    assert_int_equal(r.status, 0);
    assert_int_equal(r.node, 2);
    assert_true(r.epoch == 2);
    assert_int_equal(effects_of(w, EFFECT_ROOT), 1);
    r = apply(w, join(1, 8, 2));
    assert_int_equal(r.node, 3);
    assert_int_equal(read_root(w, rows, 3, &epoch), 3);
    assert_true(epoch == 3);
    assert_int_equal(rows[1].node, 2);
    assert_int_equal(rows[1].state, MEMBER_JOINING);
    assert_true(rows[1].changed == 2 && rows[2].changed == 3);
    assert_string_equal(rows[1].addr, "10.0.0.7:7000");
}

TEST(test_join_with_an_unknown_ticket, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, join(1, 2, 1)).status, ERR_AUTH);
}

TEST(test_join_with_a_wrong_proof, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 1, EXPIRES_MS)).status, 0);
    struct digest before = world_digest(w);
    struct command c = join(1, 2, 1);
    c.u.join.handshake[5] ^= 1; /* a proof made for another session */
    assert_int_equal(apply(w, c).status, ERR_AUTH);
    c = join(1, 2, 1);
    c.u.join.proof[31] ^= 1;
    assert_int_equal(apply(w, c).status, ERR_AUTH);
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(apply(w, join(1, 2, 1)).status, 0);
}

TEST(test_join_with_an_expired_ticket, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 2, EXPIRES_MS)).status, 0);
    w->stamp_ms = EXPIRES_MS - 1;
    assert_int_equal(apply(w, join(1, 2, 1)).status, 0);
    w->stamp_ms = EXPIRES_MS;
    assert_int_equal(apply(w, join(1, 3, 2)).status, ERR_EXPIRED);
}

TEST(test_join_with_a_used_up_ticket, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 1, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, join(1, 2, 1)).status, 0);
    struct command_result r = apply(w, join(1, 3, 2));
    assert_int_equal(r.status, ERR_USED_UP);
    assert_int_equal(r.node, 0);
    assert_true(r.epoch == 2);
}

TEST(test_join_again_after_a_lost_response, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 2, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, join(1, 2, 1)).node, 2);
    struct digest before = world_digest(w);
    struct command_result r = apply(w, join(1, 2, 9));
    assert_int_equal(r.status, 0);
    assert_int_equal(r.node, 2);
    assert_true(r.epoch == 2);
    assert_int_equal(w->effects.count, 0);
    assert_true(same_digest(before, world_digest(w)));
    /* the retry took no second use, so another member may still join */
    assert_int_equal(apply(w, join(1, 3, 3)).node, 3);
    assert_int_equal(apply(w, join(1, 2, 9)).node, 2);
    w->stamp_ms = EXPIRES_MS;
    assert_int_equal(apply(w, join(1, 2, 9)).node, 2);
}

TEST(test_join_of_a_removed_member, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 5, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, join(1, 2, 1)).node, 2);
    assert_int_equal(apply(w, step(2, 2, MEMBER_GONE)).status, 0);
    assert_int_equal(apply(w, join(1, 2, 2)).status, ERR_REFUSED);
    assert_int_equal(apply(w, set(member_numbered(2, MEMBER_UP))).status, ERR_REFUSED);
}

TEST(test_join_with_a_known_key, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 5, EXPIRES_MS)).status, 0);
    struct command c = join(1, 2, 1);
    memcpy(c.u.join.row.dh, member_numbered(1, MEMBER_UP).dh, 32);
    assert_int_equal(apply(w, c).status, ERR_REFUSED);
    c = join(1, 2, 1);
    memcpy(c.u.join.row.id, member_numbered(1, MEMBER_UP).id, 32);
    assert_int_equal(apply(w, c).status, ERR_REFUSED);
}

TEST(test_numbers_are_never_given_twice, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 5, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, join(1, 2, 1)).node, 2);
    assert_int_equal(apply(w, step(2, 2, MEMBER_GONE)).status, 0);
    assert_int_equal(apply(w, join(1, 3, 1)).node, 3);
}

/* ---- tickets ---- */

TEST(test_ticket_refusals, setup, teardown) {
    struct world *w = *state;
    struct digest before = world_digest(w);
    assert_int_equal(apply(w, ticket_add(1, 0, EXPIRES_MS)).status, ERR_INVALID);
    assert_int_equal(apply(w, ticket_add(1, 1, w->stamp_ms)).status, ERR_INVALID);
    assert_int_equal(apply(w, ticket_add(1, 1, UINT64_MAX)).status, ERR_INVALID);
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(apply(w, ticket_add(1, 1, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, ticket_add(1, 9, EXPIRES_MS)).status, ERR_EXISTS);
    assert_int_equal(apply(w, join(1, 2, 1)).status, 0);
    assert_int_equal(apply(w, join(1, 3, 1)).status, ERR_USED_UP);
}

TEST(test_expired_tickets_free_their_slots, setup, teardown) {
    struct world *w = *state;
    size_t empty = world_rows(w, TABLE_ROOT);
    for (uint32_t i = 0; i < TICKETS; i++) {
        assert_int_equal(apply(w, ticket_add(i, 1, i % 2 ? EXPIRES_MS : 2 * EXPIRES_MS)).status, 0);
    }
    assert_int_equal(world_rows(w, TABLE_ROOT), empty + TICKETS);
    w->stamp_ms = EXPIRES_MS;
    assert_int_equal(apply(w, ticket_add(5000, 1, 3 * EXPIRES_MS)).status, 0);
    assert_int_equal(world_rows(w, TABLE_ROOT), empty + TICKETS / 2 + 1);
}

static uint32_t count_tickets(struct world *w, struct query q, struct ticket_row *ret_last) {
    struct page_reader page = world_page(w, &q);
    uint32_t count = 0;
    while (page_ticket_next(&page, ret_last) == 0) {
        count++;
    }
    return count;
}

TEST(test_tickets_are_read, setup, teardown) {
    struct world *w = *state;
    struct ticket_row row;
    struct query one = {.kind = QUERY_TICKET}, all = {.kind = QUERY_TICKETS, .from_start = true};
    for (uint32_t i = 1; i <= 5; i++) {
        assert_int_equal(apply(w, ticket_add(i, i, EXPIRES_MS)).status, 0);
    }
    ticket_id(3, one.u.ticket);
    assert_int_equal(count_tickets(w, one, &row), 1);
    assert_memory_equal(row.id, one.u.ticket, sizeof(row.id));
    assert_int_equal(row.value.uses, 3);
    assert_int_equal(row.value.by, 2);
    assert_true(row.value.made_ms == START_MS && row.value.lasts_ms == EXPIRES_MS - START_MS);
    assert_true(row.value.expires_ms == EXPIRES_MS);
    ticket_id(9, one.u.ticket);
    assert_int_equal(count_tickets(w, one, &row), 0);
    assert_int_equal(count_tickets(w, all, &row), 5);
    all.limit = 2;
    assert_int_equal(count_tickets(w, all, &row), 2);
    all.from_start = false;
    all.limit = 0;
    memcpy(all.u.ticket, row.id, sizeof(row.id));
    assert_int_equal(count_tickets(w, all, &row), 3);
}

TEST(test_a_revoked_ticket_admits_no_node, setup, teardown) {
    struct world *w = *state;
    struct command c = {.kind = COMMAND_TICKET_DEL};
    assert_int_equal(apply(w, ticket_add(1, 2, EXPIRES_MS)).status, 0);
    ticket_id(1, c.u.ticket.id);
    assert_int_equal(apply(w, c).status, 0);
    assert_int_equal(apply(w, c).status, ERR_NOT_FOUND);
    assert_int_equal(apply(w, join(1, 2, 1)).status, ERR_AUTH);
}

/* Node 2 issues the tickets with odd numbers. */
TEST(test_the_tickets_of_a_removed_member_are_revoked, setup, teardown) {
    struct world *w = *state;
    struct command c = step(2, 2, MEMBER_GONE);
    for (uint32_t i = 1; i <= 4; i++) {
        assert_int_equal(apply(w, ticket_add(i, 2, EXPIRES_MS)).status, 0);
    }
    assert_int_equal(apply(w, join(1, 2, 1)).node, 2);
    c.u.state.revokes = true;
    assert_int_equal(apply(w, c).status, 0);
    assert_int_equal(apply(w, join(1, 3, 1)).status, ERR_AUTH);
    assert_int_equal(apply(w, join(3, 3, 1)).status, ERR_AUTH);
    assert_int_equal(apply(w, join(2, 3, 1)).status, 0);
}

TEST(test_the_tickets_of_a_removed_member_may_stay, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 2, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, join(1, 2, 1)).node, 2);
    assert_int_equal(apply(w, step(2, 2, MEMBER_GONE)).status, 0);
    assert_int_equal(apply(w, join(1, 3, 1)).status, 0);
}

TEST(test_a_joiner_that_never_comes_up_is_removed, setup, teardown) {
    struct world *w = *state;
    struct command c = {.kind = COMMAND_JOIN_EXPIRE, .u.expire = {.node = 2, .lasts_ms = 500}};
    size_t rows = world_rows(w, TABLE_ROOT);
    assert_int_equal(apply(w, ticket_add(1, 2, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, c).status, ERR_NOT_FOUND);
    assert_int_equal(apply(w, join(1, 2, 1)).node, 2);
    w->stamp_ms = START_MS + 499;
    assert_int_equal(apply(w, c).status, ERR_PRECONDITION);
    w->stamp_ms = START_MS + 500;
    assert_int_equal(apply(w, c).status, 0);
    assert_int_equal(apply(w, c).status, ERR_NOT_FOUND);
    assert_int_equal(apply(w, join(1, 2, 1)).status, ERR_REFUSED);
    assert_int_equal(world_rows(w, TABLE_ROOT), rows + 2); /* the ticket and the member */
    /* A member that has come up cannot be expired. */
    c.u.expire.node = 3;
    assert_int_equal(apply(w, join(1, 3, 1)).node, 3);
    struct member up = member_numbered(3, MEMBER_UP);
    assert_int_equal(apply(w, set(up)).status, 0);
    w->stamp_ms = START_MS + 5000;
    assert_int_equal(apply(w, c).status, ERR_NOT_FOUND);
}

/* ---- changes by members ------------------------------------------------------------------------------------------ */

TEST(test_member_set, setup, teardown) {
    struct world *w = *state;
    struct member row = member_numbered(1, MEMBER_UP), rows[2];
    uint64_t epoch = 0;
    snprintf(row.addr, sizeof(row.addr), "host.example:1");
    struct command_result r = apply(w, set(row));
    assert_int_equal(r.status, 0);
    assert_true(r.epoch == 2);
    assert_int_equal(effects_of(w, EFFECT_ROOT), 1);
    assert_int_equal(read_root(w, rows, 1, &epoch), 1);
    assert_string_equal(rows[0].addr, "host.example:1");
    assert_true(epoch == 2 && rows[0].changed == 2);
}

TEST(test_member_set_without_a_change, setup, teardown) {
    struct world *w = *state;
    struct digest before = world_digest(w);
    struct member row = member_numbered(1, MEMBER_UP);
    row.changed = 99;
    struct command_result r = apply(w, set(row));
    assert_int_equal(r.status, 0);
    assert_true(r.epoch == 1);
    assert_int_equal(w->effects.count, 0);
    assert_true(same_digest(before, world_digest(w)));
}

TEST(a_row_for_another_epoch_is_refused, setup, teardown) {
    struct world *w = *state;
    struct member row = member_numbered(1, MEMBER_UP);
    row.changed = 1;
    row.fit.space = 1000;
    assert_int_equal(apply(w, set(row)).status, 0);
    const struct digest before = world_digest(w);
    row.fit.space = 2000;
    assert_int_equal(apply(w, set(row)).status, ERR_STALE);
    assert_true(same_digest(before, world_digest(w)));
}

TEST(test_member_set_refusals, setup, teardown) {
    struct world *w = *state;
    struct digest before = world_digest(w);
    struct member row = member_numbered(1, MEMBER_UP);
    assert_int_equal(apply(w, set(member_numbered(2, MEMBER_UP))).status, ERR_NOT_FOUND);
    row.id[0] ^= 1;
    assert_int_equal(apply(w, set(row)).status, ERR_REFUSED);
    row = member_numbered(1, MEMBER_UP);
    row.dh[0] ^= 1;
    assert_int_equal(apply(w, set(row)).status, ERR_REFUSED);
    row = member_numbered(1, MEMBER_UP);
    row.node = 0;
    assert_int_equal(apply(w, set(row)).status, ERR_INVALID);
    assert_true(same_digest(before, world_digest(w)));
}

/* ---- member state transitions ------------------------------------------------------------------------------------ */

#define STATES (MEMBER_GONE + 1)

/* Members 1 to `count`, all up. The epoch of the last step is in *ret_epoch. */
static void swarm_of(struct world *w, uint32_t count, uint64_t *ret_epoch) {
    struct member rows[8];
    assert_true(count <= 8);
    assert_int_equal(apply(w, ticket_add(1, 20, EXPIRES_MS)).status, 0);
    for (uint32_t node = 2; node <= count; node++) {
        assert_int_equal(apply(w, join(1, node, 1)).node, node);
        assert_int_equal(apply(w, set(member_numbered(node, MEMBER_UP))).status, 0);
    }
    assert_int_equal(read_root(w, rows, count, ret_epoch), count);
}

static struct member row_of(struct world *w, uint32_t node) {
    struct member rows[8];
    uint64_t epoch = 0;
    size_t count = read_root(w, rows, 8, &epoch);
    assert_true(node >= 1 && node <= count && rows[node - 1].node == node);
    return rows[node - 1];
}

/* Changes a member's state, conditional on its current row. */
static int go(struct world *w, uint32_t node, enum member_state to) {
    return apply(w, step(node, row_of(w, node).changed, to)).status;
}

/* Moves a member from up to this state. The others stay up. */
static void bring(struct world *w, uint32_t node, enum member_state to) {
    if (to != MEMBER_UP) {
        assert_int_equal(go(w, node, to), 0);
    }
}

TEST(steps_are_exactly_those_allowed, setup, teardown) {
    static const char *const allowed[STATES] = {
        [MEMBER_JOINING] = "joining up gone",
        [MEMBER_UP] = "up draining out gone",
        [MEMBER_DRAINING] = "draining up gone",
        [MEMBER_OUT] = "out up gone",
        [MEMBER_GONE] = "gone",
    };
    (void)state;
    for (enum member_state from = MEMBER_JOINING; from <= MEMBER_GONE; from++) {
        for (enum member_state to = MEMBER_JOINING; to <= MEMBER_GONE; to++) {
            void *fresh = NULL;
            uint64_t epoch = 0;
            assert_int_equal(setup(&fresh), 0);
            struct world *w = fresh;
            swarm_of(w, 4, &epoch);
            uint32_t node = 4;
            if (from == MEMBER_JOINING) {
                assert_int_equal(apply(w, join(1, 5, 1)).node, 5);
                node = 5;
            } else {
                bring(w, node, from);
            }
            struct digest before = world_digest(w);
            int rc = go(w, node, to);
            bool expected = strstr(allowed[from], member_state_name(to)) != NULL;
            assert_int_equal(rc, expected ? 0 : ERR_REFUSED);
            assert_int_equal(row_of(w, node).state, expected ? to : from);
            assert_int_equal(effects_of(w, EFFECT_ROOT), expected && to != from);
            assert_int_equal(same_digest(before, world_digest(w)), !expected || to == from);
            teardown(&fresh);
        }
    }
}

TEST(a_step_keeps_the_rest_of_the_row, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    swarm_of(w, 3, &epoch);
    struct member before = row_of(w, 2);
    struct command_result r = apply(w, step(2, before.changed, MEMBER_DRAINING));
    assert_int_equal(r.status, 0);
    assert_int_equal(r.node, 2);
    assert_true(r.epoch == epoch + 1);
    struct member after = row_of(w, 2);
    assert_true(after.changed == epoch + 1);
    assert_int_equal(after.state, MEMBER_DRAINING);
    after.state = before.state;
    after.changed = before.changed;
    assert_memory_equal(&after, &before, sizeof(after));
}

TEST(a_step_decided_on_an_older_row_is_refused, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    swarm_of(w, 3, &epoch);
    uint64_t seen = row_of(w, 2).changed;
    assert_int_equal(apply(w, step(2, seen, MEMBER_DRAINING)).status, 0);
    assert_int_equal(apply(w, step(2, seen, MEMBER_DRAINING)).status, 0); /* a retry */
    assert_int_equal(go(w, 2, MEMBER_UP), 0);                             /* cancelled */
    struct digest before = world_digest(w);
    assert_int_equal(apply(w, step(2, seen, MEMBER_DRAINING)).status, ERR_STALE); /* a late retry */
    assert_int_equal(apply(w, step(2, seen + 100, MEMBER_DRAINING)).status, ERR_STALE);
    assert_true(same_digest(before, world_digest(w)));
}

TEST(a_repeat_by_sequence_gets_the_first_response, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    swarm_of(w, 3, &epoch);
    struct command c = step(2, row_of(w, 2).changed, MEMBER_DRAINING);
    c.client = 9;
    c.seq = 1;
    struct command_result first = apply(w, c);
    assert_int_equal(first.status, 0);
    assert_int_equal(go(w, 2, MEMBER_UP), 0);
    struct command_result again = apply(w, c);
    assert_int_equal(again.status, 0);
    assert_true(again.epoch == first.epoch);
    assert_int_equal(row_of(w, 2).state, MEMBER_UP);
}

TEST(the_last_one_up_stays, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    static const enum member_state leaving[] = {MEMBER_DRAINING, MEMBER_OUT, MEMBER_GONE};
    swarm_of(w, 3, &epoch);
    assert_int_equal(go(w, 2, MEMBER_DRAINING), 0);
    assert_int_equal(go(w, 3, MEMBER_DRAINING), 0);
    struct digest before = world_digest(w);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(go(w, 1, leaving[i]), ERR_PRECONDITION);
    }
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(go(w, 2, MEMBER_GONE), 0);
    assert_int_equal(go(w, 3, MEMBER_UP), 0);
    assert_int_equal(go(w, 1, MEMBER_DRAINING), 0); /* the founder is a member like any other */
    assert_int_equal(go(w, 1, MEMBER_GONE), 0);
    assert_int_equal(go(w, 3, MEMBER_GONE), ERR_PRECONDITION);
}

static struct member come_up(struct world *w, uint32_t node, const char *host) {
    struct member row = member_numbered(node, MEMBER_UP);
    struct command joining = join(1, node, 1);
    joining.u.join.protocol_newest = PROTOCOL_NEWEST;
    snprintf(row.host, sizeof(row.host), "%s", host);
    assert_int_equal(apply(w, joining).node, node);
    assert_int_equal(apply(w, set(row)).status, 0);
    assert_int_equal(apply(w, set(row)).status, 0); /* a later report keeps the place */
    return row_of(w, node);
}

TEST(each_lost_place_is_taken_over_once_and_first_on_its_own_host, setup_empty, teardown) {
    struct world *w = *state;
    struct command init = root_init();
    init.u.init.settings.protocol = STORED_PLACES;
    assert_int_equal(apply(w, init).status, 0);
    assert_int_equal(apply(w, ticket_add(1, 20, EXPIRES_MS)).status, 0);
    const struct member out = come_up(w, 2, "a"), gone = come_up(w, 3, "a"), gone_elsewhere = come_up(w, 4, "b");
    assert_true(out.seed == 0 && out.strict_bound && row_of(w, 1).strict_bound);
    bring(w, 2, MEMBER_OUT);
    bring(w, 3, MEMBER_GONE);
    bring(w, 4, MEMBER_GONE);

    assert_int_equal(come_up(w, 5, "a").seed, member_seed(&gone));
    assert_int_equal(come_up(w, 6, "c").seed, member_seed(&gone_elsewhere));
    assert_int_equal(come_up(w, 7, "c").seed, 0);
    assert_int_equal(come_up(w, 8, "a").seed, member_seed(&out));
}

TEST(no_place_is_taken_over_before_the_upgrade, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    swarm_of(w, 3, &epoch);
    bring(w, 3, MEMBER_GONE);
    const struct member heir = come_up(w, 4, "a");
    assert_true(heir.seed == 0 && !heir.strict_bound);
}

TEST(a_majority_is_never_out, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    swarm_of(w, 5, &epoch);
    assert_int_equal(go(w, 5, MEMBER_DRAINING), 0); /* still counts as in */
    assert_int_equal(go(w, 2, MEMBER_OUT), 0);
    assert_int_equal(go(w, 3, MEMBER_OUT), 0);
    assert_int_equal(go(w, 4, MEMBER_OUT), ERR_PRECONDITION);
    assert_int_equal(go(w, 3, MEMBER_GONE), 0); /* one member fewer to count */
    assert_int_equal(go(w, 4, MEMBER_OUT), ERR_PRECONDITION);
    assert_int_equal(go(w, 2, MEMBER_UP), 0);
    assert_int_equal(go(w, 4, MEMBER_OUT), 0);
}

TEST(of_two_none_is_out, setup, teardown) {
    struct world *w = *state;
    uint64_t epoch = 0;
    swarm_of(w, 2, &epoch);
    assert_int_equal(go(w, 2, MEMBER_OUT), ERR_PRECONDITION);
    assert_int_equal(go(w, 2, MEMBER_DRAINING), 0);
}

TEST(a_step_without_a_member, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, step(2, 0, MEMBER_GONE)).status, ERR_NOT_FOUND);
    assert_int_equal(apply(w, step(0, 0, MEMBER_GONE)).status, ERR_NOT_FOUND);
}

TEST(a_member_may_only_report_that_it_came_up, setup, teardown) {
    static const enum member_state expected[STATES][STATES] = {
        /* reported:          joining          up               draining         out              gone */
        [MEMBER_UP] = {MEMBER_UP, MEMBER_UP, MEMBER_UP, MEMBER_UP, MEMBER_UP},
        [MEMBER_DRAINING] = {MEMBER_DRAINING, MEMBER_DRAINING, MEMBER_DRAINING, MEMBER_DRAINING, MEMBER_DRAINING},
        [MEMBER_OUT] = {MEMBER_OUT, MEMBER_UP, MEMBER_OUT, MEMBER_OUT, MEMBER_OUT},
    };
    (void)state;
    for (enum member_state is = MEMBER_UP; is <= MEMBER_OUT; is++) {
        for (enum member_state reported = MEMBER_JOINING; reported <= MEMBER_GONE; reported++) {
            void *fresh = NULL;
            uint64_t epoch = 0;
            assert_int_equal(setup(&fresh), 0);
            struct world *w = fresh;
            swarm_of(w, 4, &epoch);
            bring(w, 4, is);
            struct member row = member_numbered(4, reported);
            row.capacity = 77; /* the capacity changes whatever state it reports */
            assert_int_equal(apply(w, set(row)).status, 0);
            assert_int_equal(row_of(w, 4).state, expected[is][reported]);
            assert_true(row_of(w, 4).capacity == 77);
            teardown(&fresh);
        }
    }
}

TEST(test_exactly_once, setup, teardown) {
    struct world *w = *state;
    struct command c = ticket_add(1, 5, EXPIRES_MS);
    c.client = 3;
    c.seq = 1;
    assert_int_equal(apply(w, c).status, 0);
    assert_int_equal(apply(w, c).status, 0);
    c.client = 4;
    assert_int_equal(apply(w, c).status, ERR_EXISTS);
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 0);
}

static uint32_t active_protocol(struct world *w) {
    struct page_reader p = world_page(w, &(const struct query){.kind = QUERY_ROOT});
    struct swarm_settings settings;
    uint64_t epoch;
    assert_int_equal(page_root_settings(&p, &settings, &epoch), 0);
    return protocol_from_field(settings.protocol);
}

static struct command upgrade(uint32_t protocol, uint64_t epoch) {
    return (struct command){.kind = COMMAND_ROOT_UPGRADE, .u.upgrade = {.protocol = protocol, .epoch = epoch}};
}

TEST(test_an_upgrade_needs_the_member_table_that_was_polled, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(apply(w, ticket_add(1, 1, START_MS + 1000)).status, 0);
    uint64_t epoch = apply(w, join(1, 2, 0)).epoch;
    assert_int_equal(apply(w, upgrade(8, epoch - 1)).status, ERR_STALE);
    assert_int_equal(active_protocol(w), PROTOCOL_BASE);
    assert_int_equal(apply(w, upgrade(8, epoch)).status, 0);
    assert_int_equal(apply(w, upgrade(7, epoch)).status, 0);
    assert_int_equal(active_protocol(w), 8);
}

TEST(test_a_join_from_before_the_upgrade_is_refused_after_it, setup, teardown) {
    struct world *w = *state;
    struct command c = join(1, 2, 0);
    assert_int_equal(apply(w, ticket_add(1, 1, START_MS + 1000)).status, 0);
    assert_int_equal(apply(w, upgrade(7, 1)).status, 0);
    assert_int_equal(apply(w, c).status, ERR_VERSION);
    c.u.join.protocol_newest = 7;
    assert_int_equal(apply(w, c).status, 0);
}

TEST(test_a_rescue_without_root_state_keeps_the_version, setup_empty, teardown) {
    struct command c = {.kind = COMMAND_ROOT_RESCUE,
                        .u.rescue = {.settings = root_init().u.init.settings, .next_node = 5}};
    c.u.rescue.settings.protocol = 7;
    c.u.rescue.self = member_numbered(4, MEMBER_UP);
    assert_int_equal(apply(*state, c).status, 0);
    assert_int_equal(active_protocol(*state), 7);
}

static void rot_ticket(struct world *w, uint32_t number) {
    struct row_key key;
    uint8_t id[TICKET_ID_SIZE];
    ticket_id(number, id);
    row_key_root(ROOT_TICKET, id, sizeof(id), &key);
    assert_int_equal(store_mem_flip(w->store, TABLE_ROOT, row_key_slice(&key), 3), 0);
}

/* Otherwise one corrupt ticket would keep a single node from ever gaining the members that would hold its replicas. */
TEST(last_copy_corrupt_ticket_blocks_no_other, setup, teardown) {
    struct world *w = *state;
    struct command del = {.kind = COMMAND_TICKET_DEL};
    assert_int_equal(apply(w, ticket_add(1, 1, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, ticket_add(2, 1, EXPIRES_MS)).status, 0);
    w->effects.alone = true;
    rot_ticket(w, 1);
    assert_int_equal(apply(w, ticket_add(3, 1, EXPIRES_MS)).status, 0);
    assert_int_equal(apply(w, join(3, 2, 1)).status, 0);
    rot_ticket(w, 2);
    ticket_id(2, del.u.ticket.id);
    assert_int_equal(apply(w, del).status, 0);
    assert_int_equal(apply(w, del).status, ERR_NOT_FOUND);
}

static struct command abandon_second(uint32_t era) {
    return (struct command){
        .kind = COMMAND_ROOT_ABANDON,
        .u.abandon = {{.bits = 4, .replicas = 3, .protocol = 12}, 1, era, {(const uint8_t *)"\0\0\0\2", 4}}};
}

TEST(test_only_the_latest_rescue_can_end, setup, teardown) {
    struct world *w = *state;
    struct command end = {.kind = COMMAND_ROOT_RESCUED, .u.abandon = {.node = 3, .era = 5}};
    uint64_t epoch;
    swarm_of(w, 3, &epoch);
    epoch = apply(w, abandon_second(5)).epoch;
    assert_int_equal(row_of(w, 2).state, MEMBER_GONE);
    assert_int_equal(apply(w, abandon_second(0)).status, 0);
    assert_int_equal(apply(w, set(member_numbered(1, MEMBER_UP))).status, 0);
    assert_int_equal(row_of(w, 1).rescue.epoch, epoch);
    assert_int_equal(apply(w, end).status, ERR_STALE);
    end.u.abandon.era = 6;
    assert_int_equal(apply(w, end).status, 0);
    assert_int_equal(row_of(w, 3).rescue.ended, 6);
    assert_int_equal(apply(w, abandon_second(0)).status, 0);
    struct rescue_setting repeated = row_of(w, 1).rescue;
    rescue_setting_merge(&repeated, row_of(w, 3).rescue);
    assert_int_equal(repeated.epoch, 0);
}

TEST(test_a_stale_heir_takes_the_members_that_it_has_missed, setup, teardown) {
    struct world *w = *state;
    struct command abandon = abandon_second(5);
    struct member late = member_numbered(3, MEMBER_UP);
    struct members *table;
    struct buf encoded;
    uint64_t epoch;
    swarm_of(w, 2, &epoch);
    late.changed = epoch; /* The heir has used this epoch for an entry that was never committed. */
    assert_int_equal(members_new(&table), 0);
    assert_int_equal(members_apply(table, &late, late.changed), 0);
    buf_init(&encoded, PEER_BODY_MAX);
    members_delta_encode(table, 4, 3, 0, &encoded);
    abandon.u.abandon.table = (struct space_bytes){encoded.bytes, encoded.size};
    assert_int_equal(apply(w, abandon).status, 0);
    assert_int_equal(row_of(w, 3).changed, late.changed);
    assert_true(row_of(w, 2).changed > late.changed);
    assert_int_equal(apply(w, join(1, 4, 1)).status, ERR_AUTH);
    assert_int_equal(apply(w, ticket_add(2, 1, EXPIRES_MS)).status, 0);
    struct command next = join(2, 4, 1);
    next.u.join.protocol_newest = 12;
    assert_int_equal(apply(w, next).node, 4);
    buf_release(&encoded);
    members_free(table);
}
