/*
 * Settings in the member table, and how they interact with a member's own report: name, zone, capacity limit and
 * maintenance.
 */
#include "crypto/identity.h"
#include "crypto/ticket.h"
#include "node/machine/rows/rows_internal.h"
#include "tests/unit/machine_world.h"

#define GIB (UINT64_C(1) << 30)
#define HOUR_MS ((uint64_t)3600 * 1000)

/* Founded by node 1, which is called "box". */
static int setup(void **state) {
    struct command c = {.kind = COMMAND_ROOT_INIT};
    struct world *w = malloc(sizeof(*w));
    assert_non_null(w);
    world_open(w, root_arc());
    c.u.init.settings = (struct swarm_settings){.swarm = {9}, .bits = 4, .replicas = 3};
    c.u.init.founder = member_numbered(1, MEMBER_UP);
    memcpy(c.u.init.founder.name, "box", 4);
    assert_int_equal(world_apply(w, &c).status, 0);
    *state = w;
    return 0;
}

static int teardown(void **state) {
    world_close(*state);
    free(*state);
    return 0;
}

static struct member row_of(struct world *w, uint32_t node) {
    const struct query q = {.kind = QUERY_ROOT};
    struct page_reader p = world_page(w, &q);
    struct swarm_settings settings;
    struct member row;
    uint64_t epoch = 0;
    assert_int_equal(page_root_settings(&p, &settings, &epoch), 0);
    do {
        assert_int_equal(page_member_next(&p, &row), 0);
    } while (row.node != node);
    return row;
}

/* Joins with a new ticket. */
static struct command_result join(struct world *w, uint32_t number, const char *name) {
    static const uint8_t secret[TICKET_SECRET_SIZE] = {1, 2, 3};
    struct command add = {.kind = COMMAND_TICKET_ADD}, c = {.kind = COMMAND_MEMBER_JOIN};
    add.u.ticket.id[0] = c.u.join.ticket[0] = (uint8_t)number;
    ticket_key(secret, add.u.ticket.key);
    add.u.ticket.by = add.u.ticket.uses = 1;
    add.u.ticket.lasts_ms = HOUR_MS;
    (void)world_apply(w, &add);
    ticket_prove(secret, c.u.join.handshake, c.u.join.proof);
    c.u.join.row = member_numbered(number, MEMBER_UP);
    memcpy(c.u.join.row.name, name, strlen(name) + 1);
    return world_apply(w, &c);
}

/* Applies the member's own report. */
static int send_message(struct world *w, uint32_t node, const char *name, uint64_t allowed, const char *zone) {
    struct command c = {.kind = COMMAND_MEMBER_SET, .u.member = member_numbered(node, MEMBER_UP)};
    memcpy(c.u.member.name, name, strlen(name) + 1);
    memset(c.u.member.zone, 0, sizeof(c.u.member.zone));
    memcpy(c.u.member.zone, zone, strlen(zone) + 1);
    c.u.member.allowed = allowed;
    return world_apply(w, &c).status;
}

static int set(struct world *w, uint32_t node, struct member_settings change) {
    const struct command c = {.kind = COMMAND_MEMBER_SETTINGS, .u.settings = {.node = node, .change = change}};
    return world_apply(w, &c).status;
}

static struct member_settings called(const char *name) {
    struct member_settings s = {.which = SETTING_NAME};
    memcpy(s.name, name, strlen(name) + 1);
    return s;
}

TEST(a_member_reports_its_settings_once, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(join(w, 2, "").node, 2);
    assert_int_equal(send_message(w, 2, "tin", GIB / 2, "elsewhere"), 0);
    struct member row = row_of(w, 2);
    assert_string_equal(row.name, "tin");
    assert_string_equal(row.zone, "rack2"); /* as it joined */
    assert_true(row.allowed == GIB / 2 && row.capacity == GIB / 2);
    assert_int_equal(send_message(w, 2, "can", GIB, "elsewhere"), 0);
    row = row_of(w, 2);
    assert_string_equal(row.name, "tin");
    assert_true(row.allowed == GIB / 2 && row.capacity == GIB / 2);
}

TEST(settings_made_before_its_first_report_stay, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(join(w, 2, "").node, 2);
    assert_int_equal(set(w, 2, (struct member_settings){.which = SETTING_ALLOWED, .allowed = GIB / 4}), 0);
    assert_int_equal(send_message(w, 2, "tin", GIB / 2, ""), 0);
    assert_true(row_of(w, 2).allowed == GIB / 4);
}

TEST(a_member_named_before_its_first_report_offers_no_more, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(join(w, 2, "").node, 2);
    assert_int_equal(set(w, 2, called("tin")), 0);
    assert_true(row_of(w, 2).allowed == GIB);
    assert_int_equal(send_message(w, 2, "box", GIB / 2, ""), 0);
    struct member row = row_of(w, 2);
    assert_string_equal(row.name, "tin");
    assert_true(row.allowed == GIB && row.capacity == GIB);
}

TEST(members_of_one_host_get_numbers, setup, teardown) {
    struct world *w = *state;
    for (uint32_t node = 2; node <= 3; node++) {
        assert_int_equal(join(w, node, "").node, node);
        assert_int_equal(send_message(w, node, "box", 0, ""), 0);
    }
    assert_string_equal(row_of(w, 1).name, "box");
    assert_string_equal(row_of(w, 2).name, "box-2");
    assert_string_equal(row_of(w, 3).name, "box-3");
}

TEST(no_two_have_one_name, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(join(w, 2, "box").status, ERR_EXISTS);
    assert_int_equal(join(w, 2, "tin").node, 2);
    struct digest before = world_digest(w);
    assert_int_equal(set(w, 2, called("box")), ERR_EXISTS);
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(set(w, 2, called("tin")), 0);
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(set(w, 1, called("can")), 0);
    assert_int_equal(set(w, 2, called("box")), 0);
}

TEST(the_name_of_a_removed_member_is_free, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(join(w, 2, "tin").node, 2);
    const struct command gone = {.kind = COMMAND_MEMBER_STATE,
                                 .u.state = {.node = 2, .seen = row_of(w, 2).changed, .to = MEMBER_GONE}};
    assert_int_equal(world_apply(w, &gone).status, 0);
    assert_int_equal(set(w, 2, called("can")), ERR_REFUSED);
    assert_int_equal(join(w, 3, "tin").node, 3);
}

TEST(a_capacity_is_never_more_than_allowed, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(set(w, 1, (struct member_settings){.which = SETTING_ALLOWED, .allowed = GIB / 2}), 0);
    assert_true(row_of(w, 1).capacity == GIB / 2);
    assert_int_equal(send_message(w, 1, "box", 0, ""), 0); /* it does not know the new limit yet */
    assert_true(row_of(w, 1).capacity == GIB / 2);
    assert_int_equal(set(w, 1, (struct member_settings){.which = SETTING_ALLOWED}), 0);
    assert_true(row_of(w, 1).capacity == GIB / 2);
    assert_int_equal(send_message(w, 1, "box", 0, ""), 0); /* now it does */
    assert_true(row_of(w, 1).capacity == GIB);
    assert_int_equal(set(w, 1, (struct member_settings){.which = SETTING_ALLOWED, .allowed = 1}), 0);
    assert_true(row_of(w, 1).capacity == MEMBER_ALLOWED_MIN); /* with less it could not start again */
}

TEST(maintenance_goes_by_the_stamp, setup, teardown) {
    struct world *w = *state;
    w->stamp_ms = 5 * HOUR_MS;
    assert_int_equal(set(w, 1, (struct member_settings){.which = SETTING_AWAY, .away_for_ms = HOUR_MS}), 0);
    struct member row = row_of(w, 1);
    assert_true(row.away_for_ms == HOUR_MS && row.away_until_ms == 6 * HOUR_MS);
    assert_int_equal(send_message(w, 1, "box", 0, ""), 0);
    assert_true(row_of(w, 1).away_until_ms == 6 * HOUR_MS);
    struct command end = {.kind = COMMAND_MEMBER_SETTINGS, .u.settings = {.node = 1, .seen = row.changed - 1}};
    end.u.settings.change.which = SETTING_AWAY;
    assert_int_equal(world_apply(w, &end).status, ERR_STALE); /* the maintenance may have been extended */
    end.u.settings.seen = row.changed;
    assert_int_equal(world_apply(w, &end).status, 0);
    assert_true(row_of(w, 1).away_until_ms == 0);
}

TEST(only_an_up_member_enters_maintenance, setup, teardown) {
    struct world *w = *state;
    const struct member_settings away = {.which = SETTING_AWAY, .away_for_ms = HOUR_MS};
    assert_int_equal(join(w, 2, "tin").node, 2);
    assert_int_equal(set(w, 2, away), ERR_REFUSED);
    assert_int_equal(send_message(w, 2, "tin", 0, ""), 0);
    assert_int_equal(set(w, 2, away), 0);
    const struct command drain = {.kind = COMMAND_MEMBER_STATE,
                                  .u.state = {.node = 2, .seen = row_of(w, 2).changed, .to = MEMBER_DRAINING}};
    assert_int_equal(world_apply(w, &drain).status, 0);
    assert_true(row_of(w, 2).away_until_ms == 0);
    assert_int_equal(set(w, 7, away), ERR_NOT_FOUND);
}
