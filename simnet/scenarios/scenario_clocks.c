/* Scenarios about wall clocks that are wrong by up to years, and about tickets and other state that expires. */
#include <inttypes.h>
#include <stdio.h>

#include "simnet/faults/forge.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/forger.h"

#define MINUTE_MS 60000
#define HOUR_MS (60ll * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define OFF_MAX_MS 60000 /* Above the tolerated clock offset plus a ping's delay. */
#define SOON_MS 15000
#define ROOT 0
#define CHUNKY_BYTES 200000

static struct sim_fixture *begin(struct script *s, uint32_t nodes, uint32_t founders) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = nodes, .founders = founders, .bits = 3});
    if (!s->failed) {
        sim_bound_wall_clocks(d->stage.swarm.sim, OFF_MAX_MS);
    }
    fixture_run_for(d, SOON_MS); /* Lets the leaders move to their preferred nodes. */
    return d;
}

/* Checks that a put and a get succeed on every founder. */
static void use(struct sim_fixture *d, const char *when) {
    for (uint32_t node = 1; node <= d->stage.founders; node++) {
        int rc = fixture_put(d, node, "a", 100);
        script_expect(d->script, rc == 0, "a put at node %" PRIu32 " fails %s", node, when);
        script_expect(d->script, fixture_get(d, node, "a") == 0, "a get at node %" PRIu32 " fails %s", node, when);
    }
}

/* A group's time never goes back, so a leader whose clock is ahead must not stamp entries with it. */
void scenario_clock_leads(struct script *s) {
    struct sim_fixture *d = begin(s, 4, 3);
    uint32_t leader = fixture_leader(d, ROOT);
    fixture_set_clock(d, leader, 400 * DAY_MS);
    for (int i = 0; i < 6; i++) {
        fixture_invite(d, 4, leader, 0); /* Appends a stamped entry to the root group. */
        use(d, "while a leader's clock is ahead");
        fixture_run_for(d, 5000);
    }
    fixture_set_clock(d, leader, 0);
    fixture_run_for(d, 5000);
    use(d, "when all clocks are right again");
    fixture_join(d, 4, leader);
    script_expect(s, fixture_ready(d, 4, SOON_MS), "a node cannot join after a leader's clock was ahead");
    fixture_end(d);
}

static uint32_t count_led(struct sim_fixture *d, uint32_t node) {
    uint32_t led = 0;
    for (uint32_t group = 0; group <= 8; group++) {
        led += fixture_info(d, node, group).leading;
    }
    return led;
}

struct led {
    struct sim_fixture *sim_fixture;
    uint32_t node;
    bool some; /* Wait until it leads some groups, instead of none. */
};

static bool leads(const void *ctx) {
    const struct led *l = ctx;
    return (count_led(l->sim_fixture, l->node) > 0) == l->some;
}

void scenario_clock_hands_over(struct script *s) {
    struct sim_fixture *d = begin(s, 3, 0);
    for (uint32_t node = 1; node <= 3; node++) {
        const struct led some = {d, node, true}, none = {d, node, false};
        script_require(s, count_led(d, node) > 0, "node %" PRIu32 " leads", node);
        fixture_set_clock(d, node, node % 2 == 0 ? DAY_MS : -DAY_MS);
        script_expect(s, fixture_run_until(d, SOON_MS, leads, &none),
                      "node %" PRIu32 " keeps leading with a wrong clock", node);
        use(d, "while a clock is a day off");
        script_expect(s, leads(&none), "node %" PRIu32 " leads again with a wrong clock", node);
        /* With another node isolated, the node is needed for the quorum, although no majority of clocks agrees. */
        uint32_t away = fixture_other(d, node, 0);
        fixture_isolate(d, away, true);
        fixture_run_for(d, SOON_MS);
        int rc = fixture_put(d, node, "b", 100);
        script_expect(s, rc == 0, "two of three nodes, one with a wrong clock, cannot store a file: %d", rc);
        fixture_isolate(d, away, false);
        fixture_set_clock(d, node, 0);
        script_expect(s, fixture_run_until(d, 2 * SOON_MS, leads, &some), "node %" PRIu32 " never leads again", node);
        fixture_run_for(d, SOON_MS);
    }
    fixture_end(d);
}

void scenario_clock_joiner(struct script *s) {
    struct sim_fixture *d = begin(s, 5, 3);
    for (uint32_t node = 4; node <= 5; node++) {
        fixture_set_clock(d, node, node == 4 ? DAY_MS : -DAY_MS);
        fixture_join(d, node, node == 4 ? 1 : 4);
        script_expect(s, fixture_ready(d, node, SOON_MS), "a node with a wrong clock cannot join");
        fixture_run_for(d, SOON_MS);
        use(d, "with a member whose clock is off");
    }
    fixture_end(d);
}

static bool lists_joining_node(const void *ctx) {
    const struct members *table = node_members(((const struct swarm_node *)ctx)->node);
    return members_at(table, members_count(table) - 1)->state == MEMBER_JOINING;
}

/* One of three members and a joining node have the same wrong clock. The other members are down. */
void scenario_clock_joining(struct script *s) {
    enum { JOINING = 4 };
    const struct forger_script only_pings = {0};
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = JOINING, .founders = 3, .bits = 3, .join_after_ms = MINUTE_MS});
    struct swarm *w = &d->stage.swarm;
    fixture_run_for(d, SOON_MS);
    fixture_invite(d, JOINING, 1, 0);
    fixture_start(d, JOINING);
    script_require(s, fixture_run_until(d, SOON_MS, lists_joining_node, swarm_node(w, 1)), "a node is admitted");
    for (uint32_t node = 2; node <= JOINING; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    fixture_run_for(d, SOON_MS);
    if (!s->failed) {
        const struct members *table = node_members(swarm_node(w, 1)->node);
        struct swarm_node *joining = swarm_node(w, JOINING);
        joining->number = members_at(table, members_count(table) - 1)->node;
        joining->forges = &only_pings;
        sim_bound_wall_clocks(w->sim, OFF_MAX_MS);
        fixture_set_clock(d, 1, DAY_MS);
        fixture_set_clock(d, JOINING, DAY_MS);
        fixture_start(d, JOINING);
        fixture_run_for(d, SOON_MS);
        struct peers *peers = forge_peers(w, 1);
        bool sure = false;
        script_require(s, peers && peers_alive(peers, joining->number), "the joining node is reachable");
        script_expect(s, s->failed || peers_wall_ms(peers, &sure) <= sim_wall_latest_ms(w->sim),
                      "a joining node completes a majority of clocks");
        fixture_crash(d, JOINING, SIM_CRASH_POWER);
        joining->forges = NULL;
        fixture_set_clock(d, 1, 0);
        fixture_set_clock(d, JOINING, 0);
        fixture_start(d, 2);
        fixture_start(d, 3);
        fixture_run_for(d, (uint64_t)2 * MINUTE_MS); /* the unfinished join expires */
    }
    if (!s->failed) {
        swarm_wipe_host(w, JOINING);
    }
    fixture_join(d, JOINING, 1);
    fixture_end(d);
}

/* After a full restart only the wall clocks can measure the downtime, and one of them is wrong. */
void scenario_clock_restart(struct script *s) {
    struct sim_fixture *d = begin(s, 5, 3);
    uint32_t leader = fixture_leader(d, ROOT);
    fixture_invite(d, 4, leader, 0);
    fixture_set_clock(d, leader, 3 * 365 * DAY_MS);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    fixture_run_for(d, 1000);
    fixture_start(d, leader); /* First, so that it is likely to lead again. */
    fixture_run_for(d, SOON_MS);
    fixture_start(d, fixture_other(d, leader, 0));
    fixture_run_for(d, SOON_MS);
    /* Two clocks disagree, and either could be the wrong one. A new file must not get the later date. */
    script_expect(s, fixture_put(d, leader, "b", 100) == 0 && fixture_get(d, leader, "b") == 0,
                  "two of three nodes, one with a wrong clock, cannot store a file after a restart");
    fixture_start(d, fixture_other(d, leader, fixture_other(d, leader, 0)));
    script_expect(s, fixture_leader(d, ROOT) != 0, "the root group has no leader");
    fixture_run_for(d, SOON_MS);
    use(d, "after a restart with a wrong clock");
    fixture_start(d, 4); /* Uses the ticket from before the restart. */
    script_expect(s, fixture_ready(d, 4, 2 * SOON_MS), "a wrong clock expires a one-hour ticket after a minute");
    /* The opposite case: all clocks restart far behind the log's time. */
    for (uint32_t node = 1; node <= 4; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_set_clock(d, node, -DAY_MS);
        fixture_start(d, node);
    }
    fixture_run_for(d, SOON_MS);
    fixture_invite(d, 5, leader, 2 * MINUTE_MS);
    fixture_run_for(d, 3 * MINUTE_MS);
    swarm_node(&d->stage.swarm, 5)->newcomer = true; /* Its join is expected to fail. */
    fixture_start(d, 5);
    script_expect(s, !fixture_ready(d, 5, SOON_MS), "a ticket does not expire while the clocks are behind the log");
    fixture_run_for(d, SOON_MS);
    for (uint32_t node = 1; node <= 5; node++) {
        fixture_set_clock(d, node, 0);
    }
    fixture_join(d, 5, leader);
    script_expect(s, fixture_ready(d, 5, SOON_MS), "a node cannot join after the clocks are corrected");
    fixture_end(d);
}

/* A ticket keeps its lifetime when all clocks are stepped at once, as by an operator or a time server. */
void scenario_ticket_lasts(struct script *s) {
    struct sim_fixture *d = begin(s, 6, 3);
    static const int64_t offs[] = {2 * DAY_MS, -2 * DAY_MS};
    if (!s->failed) {
        sim_bound_wall_clocks(d->stage.swarm.sim, 3 * DAY_MS);
    }
    for (uint32_t i = 0; i < 2; i++) {
        fixture_invite(d, 4 + i, 1 + i, 0);
        for (uint32_t node = 1; node <= 6; node++) {
            fixture_set_clock(d, node, offs[i]);
        }
        fixture_run_for(d, 5000);
        use(d, "when all clocks were set");
        fixture_start(d, 4 + i);
        script_expect(s, fixture_ready(d, 4 + i, SOON_MS), "a ticket expires early when all clocks are stepped");
    }
    fixture_invite(d, 6, 2, MINUTE_MS);
    fixture_run_for(d, MINUTE_MS / 2);
    for (uint32_t node = 1; node <= 6; node++) {
        fixture_set_clock(d, node, -400 * DAY_MS);
    }
    fixture_run_for(d, MINUTE_MS);
    swarm_node(&d->stage.swarm, 6)->newcomer = true; /* Its join is expected to fail. */
    fixture_start(d, 6);
    script_expect(s, !fixture_ready(d, 6, SOON_MS), "a ticket does not expire when all clocks are set back");
    fixture_run_for(d, SOON_MS);
    for (uint32_t node = 1; node <= 6; node++) {
        fixture_set_clock(d, node, 0);
    }
    fixture_join(d, 6, 3);
    script_expect(s, fixture_ready(d, 6, SOON_MS), "a node cannot join after the clocks are corrected");
    fixture_end(d);
}

static bool no_refs(const void *ctx) {
    struct sim_fixture *d = ((const struct led *)ctx)->sim_fixture;
    size_t rows = 0;
    for (uint32_t node = 1; node <= 3; node++) {
        rows += fixture_rows(d, node, DISK_META, TABLE_REFS);
    }
    return (rows == 0) == !((const struct led *)ctx)->some;
}

/*
 * The log's stamps are a day ahead, and the groups are idle after a restart. Abandoned references must still expire,
 * without waiting for the wall clocks to catch up.
 */
void scenario_clock_settles(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3, .settle_ms = 5000});
    const struct led some = {d, 0, true}, none = {d, 0, false};
    if (!s->failed) {
        sim_bound_wall_clocks(d->stage.swarm.sim, 3 * DAY_MS);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_set_clock(d, node, DAY_MS);
    }
    fixture_run_for(d, SOON_MS);
    use(d, "while all clocks are a day ahead");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_hang_one(d, node, DISK_CHUNKS, 3000);
    }
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "given up", CHUNKY_BYTES, CLIENT_ANY);
    bool begun = fixture_run_until(d, 2000, no_refs, &some) && !fixture_wait_response(d, put, 500);
    script_require(s, begun, "a put in progress has references");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_set_clock(d, node, 0);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    script_expect(s, fixture_run_until(d, 2 * MINUTE_MS, no_refs, &none),
                  "the references of an abandoned put stay while their stamps are in the future");
    fixture_end(d);
}

struct admitted {
    struct sim_fixture *sim_fixture;
    enum member_state state;
};

/* Returns whether the first running founder's table has a member in this state. */
static bool some_node_is(const void *ctx) {
    const struct admitted *a = ctx;
    const struct members *m = NULL;
    for (uint32_t node = 1; node <= 3 && !m; node++) {
        const struct swarm_node *n = swarm_node(&a->sim_fixture->stage.swarm, node);
        m = n->ready ? node_members(n->node) : NULL;
    }
    for (size_t i = 0; m && i < members_count(m); i++) {
        if (members_at(m, i)->state == a->state) {
            return true;
        }
    }
    return false;
}

/* An admitted node that never comes up must be removed. Otherwise it would count as a member forever. */
void scenario_never_up(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .founders = 3, .bits = 3, .join_after_ms = MINUTE_MS});
    const struct admitted joining = {d, MEMBER_JOINING}, gone = {d, MEMBER_GONE};
    fixture_invite(d, 4, 1, 0);
    fixture_start(d, 4);
    script_require(s, fixture_run_until(d, SOON_MS, some_node_is, &joining), "a newcomer is admitted");
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_run_for(d, MINUTE_MS / 2);
    fixture_crash(d, fixture_leader(d, ROOT), SIM_CRASH_PROCESS); /* The next leader has not seen the admission. */
    script_expect(s, some_node_is(&joining) && !some_node_is(&gone), "a joining node is removed too early");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_run_for(d, 1000);
        fixture_start(d, node);
    }
    script_expect(s, fixture_run_until(d, 3 * MINUTE_MS, some_node_is, &gone),
                  "a node that never came up stays a member");
    script_expect(s, !some_node_is(&joining), "the removed node is also listed as joining");
    if (!s->failed) {
        swarm_wipe_host(&d->stage.swarm, 4);
    }
    fixture_join(d, 4, 2);
    script_expect(s, fixture_ready(d, 4, SOON_MS), "the host cannot join with a new identity");
    fixture_end(d);
}

/* After a restart, a group is idle and all clocks are behind its last entry. Its time must still advance. */
void scenario_clock_behind(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3});
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_set_clock(d, node, 400 * DAY_MS);
    }
    fixture_run_for(d, SOON_MS);
    use(d, "while all clocks are ahead");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_set_clock(d, node, 0);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, SOON_MS);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    const struct node *node = s->failed ? NULL : swarm_node(&d->stage.swarm, leader)->node;
    uint64_t before = node ? groups_stamp_ms(node_groups(node), group) : 0;
    fixture_run_for(d, SOON_MS);
    uint64_t passed = node ? groups_stamp_ms(node_groups(node), group) - before : SOON_MS;
    script_expect(s, passed >= SOON_MS - SOON_MS / 100, "in %d ms only %" PRIu64 " ms pass in a group", SOON_MS,
                  passed);
    fixture_end(d);
}
