/* Scenarios about hosts, the replica count, and drains beside unreachable nodes. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/machines.h"
#include "simnet/swarm/checker.h"

#define CHUNKY 40000 /* Bytes. Large enough to be stored in chunks. */
#define FILES 12
#define SOON_MS 10000
#define MOVED_MS 120000
#define GRACE_MS 20000
#define NEVER_OUT_MS 3600000

static struct swarm *swarm_of(struct sim_fixture *d) {
    return &d->stage.swarm;
}

static uint32_t number_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(swarm_of(d), host)->number;
}

static uint32_t group_count(const struct sim_fixture *d) {
    return 1 + (1u << d->stage.swarm.bits);
}

static const struct raft_config *config_of(struct sim_fixture *d, uint32_t group) {
    return checker_config(swarm_of(d)->raft_checker, group);
}

static void put_files(struct sim_fixture *d, uint32_t host, const char *prefix) {
    for (int i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%d", prefix, i);
        script_expect(d->script, fixture_put(d, host, name, CHUNKY) == 0, "the put of %s fails", name);
    }
}

static void get_files(struct sim_fixture *d, uint32_t host, const char *prefix) {
    for (int i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%d", prefix, i);
        script_expect(d->script, fixture_get(d, host, name) == 0, "the get of %s fails", name);
    }
}

struct wanted {
    struct sim_fixture *sim_fixture;
    uint32_t replicas;
};

/* Every group has this many voters and no other replica, on as many machines as possible. */
static bool is_settled(const void *ctx) {
    const struct wanted *w = ctx;
    for (uint32_t group = 0; group < group_count(w->sim_fixture); group++) {
        const struct raft_config *c = config_of(w->sim_fixture, group);
        if (!c || c->count != w->replicas || !machines_spread(swarm_of(w->sim_fixture), c)) {
            return false;
        }
        for (uint32_t i = 0; i < c->count; i++) {
            if (c->replicas[i].flags != RAFT_VOTER) {
                return false;
            }
        }
    }
    return true;
}

static void await_replicas(struct sim_fixture *d, uint32_t replicas) {
    const struct wanted wanted = {d, replicas};
    script_expect(d->script, fixture_run_until(d, MOVED_MS, is_settled, &wanted),
                  "the groups do not reach %" PRIu32 " replicas on separate machines", replicas);
}

struct member_watch {
    struct sim_fixture *sim_fixture;
    uint32_t observer, host;
    enum member_state state;
};

static bool has_state(const void *ctx) {
    const struct member_watch *w = ctx;
    const struct swarm_node *n = swarm_node(swarm_of(w->sim_fixture), w->observer);
    const struct member *row =
        n->ready ? members_find(node_members(n->node), number_of(w->sim_fixture, w->host)) : NULL;
    return row && row->state == w->state;
}

static bool becomes(struct sim_fixture *d, uint32_t host, enum member_state state, uint64_t ms) {
    const struct member_watch watch = {d, 2, host, state};
    return fixture_run_until(d, ms, has_state, &watch);
}

/* ---- hosts ------------------------------------------------------------------------------------------------------- */

static void set_machine(struct sim_fixture *d, uint32_t machine, bool up) {
    for (uint32_t host = machine; host <= swarm_of(d)->count; host += swarm_of(d)->machines) {
        if (up) {
            fixture_start(d, host);
            script_expect(d->script, fixture_ready(d, host, MOVED_MS), "node %" PRIu32 " does not start", host);
        } else {
            fixture_crash(d, host, SIM_CRASH_POWER);
        }
    }
}

void scenario_host_lost(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .bits = 4, .machines = 3});
    put_files(d, 1, "a");
    for (uint32_t machine = 1; machine <= 3; machine++) {
        uint32_t survivor = machine % 3 + 1;
        set_machine(d, machine, false);
        get_files(d, survivor, "a");
        put_files(d, survivor, "a");
        set_machine(d, machine, true);
        fixture_run_for(d, SOON_MS);
    }
    fixture_end(d);
}

static bool has_shared_machine(const void *ctx) {
    struct sim_fixture *d = ((const struct wanted *)ctx)->sim_fixture;
    for (uint32_t group = 0; group < group_count(d); group++) {
        const struct raft_config *c = config_of(d, group);
        if (c && machines_most_voters(swarm_of(d), c) > 1) {
            return true;
        }
    }
    return false;
}

/* Hosts 1 and 5 share a machine, and so do 2 and 6. A new zone reshuffles many arcs. */
void scenario_host_moves(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 6, .bits = 5, .machines = 4});
    const struct wanted any = {.sim_fixture = d};
    await_replicas(d, 3);
    for (uint32_t turn = 0; turn < 4; turn++) {
        const struct member_settings small = {.which = SETTING_ALLOWED,
                                              .allowed = turn % 2 ? 0 : MEMBER_ALLOWED_MIN * 4};
        for (uint32_t host = 1; host <= 3; host++) {
            script_expect(s, fixture_set(d, 4, number_of(d, host), &small) == 0, "a capacity cannot be changed");
        }
        script_expect(s, !fixture_run_until(d, GRACE_MS, has_shared_machine, &any),
                      "a move puts two voters on one machine");
    }
    fixture_end(d);
}

/* Host 4 joins the machine and the zone of host 1. The other two must keep every arc. */
static void join_beside_first(struct sim_fixture *d) {
    fixture_join(d, 4, 1);
    script_require(d->script, fixture_ready(d, 4, MOVED_MS), "the new node starts");
    fixture_run_for(d, 3 * SOON_MS);
    await_replicas(d, 3);
    uint32_t gained = 0;
    for (uint32_t group = 0; group < group_count(d); group++) {
        const struct raft_config *c = config_of(d, group);
        const bool has_others = raft_config_find_node(c, number_of(d, 2)) && raft_config_find_node(c, number_of(d, 3));
        script_expect(d->script, has_others, "a join gives one machine or zone two voters of group %" PRIu32, group);
        gained += raft_config_find_node(c, number_of(d, 4)) != NULL;
    }
    script_expect(d->script, gained > 0, "the new node gets no arc");
    fixture_end(d);
}

void scenario_join_large_zone(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .founders = 3, .bits = 5, .small_disks = 3};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    swarm_of(d)->zones = 3;
    for (uint32_t host = 1; host <= 3; host++) {
        struct member_settings settings = {.which = SETTING_ZONE};
        (void)snprintf(settings.zone, sizeof(settings.zone), "zone-%" PRIu32, host % 3);
        script_expect(s, fixture_set(d, 1, number_of(d, host), &settings) == 0, "a zone cannot be set");
    }
    join_beside_first(d);
}

void scenario_join_shared_host(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .founders = 3, .bits = 5, .machines = 3};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    swarm_node(swarm_of(d), 4)->role = MEMBER_PART_TIME;
    join_beside_first(d);
}

/* Hosts 1 and 5 share a machine. The second is marked out without the pause that separates two failure domains. */
static void lose_machine(struct script *s, uint32_t nodes, uint32_t replicas) {
    const struct fixture_options options = {
        .nodes = nodes, .replicas = replicas, .bits = 3, .machines = 4, .out_after_ms = 6 * GRACE_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    set_machine(d, 1, false);
    script_require(s, becomes(d, 1, MEMBER_OUT, 12 * GRACE_MS), "the first node of a lost machine is out");
    script_expect(s, becomes(d, 5, MEMBER_OUT, SOON_MS / 2), "the nodes of one machine wait for each other");
    set_machine(d, 1, true);
    fixture_end(d);
}

void scenario_host_out(struct script *s) {
    lose_machine(s, 5, 3);
}

void scenario_host_out_wide(struct script *s) {
    lose_machine(s, 8, 6);
}

/* Release 0.2.0 stored no hosts in the member table. The nodes get their labels at their next start. */
static struct sim_fixture *swarm_without_hosts(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 4, .unique = true, .protocol_cap = PROTOCOL_BASE + 1});
    swarm_of(d)->machines = 3;
    return d;
}

static void upgrade_all(struct sim_fixture *d) {
    for (uint32_t host = 1; host <= 4; host++) {
        fixture_crash(d, host, SIM_CRASH_PROCESS);
        swarm_node(swarm_of(d), host)->protocol_cap = 0;
    }
    for (uint32_t host = 1; host <= 4; host++) {
        fixture_start(d, host);
    }
    for (uint32_t host = 1; host <= 4; host++) {
        script_expect(d->script, fixture_ready(d, host, MOVED_MS), "node %" PRIu32 " does not start", host);
    }
}

static void upgrade_with_space(struct script *s) {
    struct sim_fixture *d = swarm_without_hosts(s);
    const struct wanted any = {.sim_fixture = d};
    put_files(d, 1, "a");
    script_require(s, has_shared_machine(&any), "an old swarm has two replicas on one machine");
    upgrade_all(d);
    await_replicas(d, 3);
    script_expect(s, !has_shared_machine(&any), "an upgraded swarm keeps two replicas on one machine");
    fixture_end(d);
}

static bool has_published_host(const void *ctx) {
    const struct members *table =
        node_members(swarm_node(swarm_of(((const struct wanted *)ctx)->sim_fixture), 1)->node);
    for (size_t i = 0; i < members_count(table); i++) {
        if (members_at(table, i)->host[0] != '\0') {
            return true;
        }
    }
    return false;
}

/* Hosts 1 and 4 share a machine. With placement by host, the small host 3 would have to hold every arc. */
static void upgrade_without_space(struct script *s) {
    const struct member_settings small = {.which = SETTING_ALLOWED, .allowed = MEMBER_ALLOWED_MIN};
    const struct member_settings all = {.which = SETTING_ALLOWED};
    struct sim_fixture *d = swarm_without_hosts(s);
    const struct wanted any = {.sim_fixture = d};
    script_expect(s, fixture_set(d, 1, number_of(d, 3), &small) == 0, "a capacity cannot be changed");
    fixture_run_for(d, SOON_MS);
    for (char name[] = "a"; name[0] <= 't'; name[0]++) {
        script_expect(s, fixture_put(d, 1, name, MEMBER_ALLOWED_MIN / 16) == 0, "a put fails");
    }
    upgrade_all(d);
    script_expect(s, !fixture_run_until(d, 6 * SOON_MS, has_published_host, &any),
                  "an upgrade overfills a small machine");
    script_expect(s, s->failed || node_versions(swarm_node(swarm_of(d), 1)->node)->active == PROTOCOL_NEWEST,
                  "the upgrade is not finalized");
    script_expect(s, fixture_set(d, 1, number_of(d, 3), &all) == 0, "a capacity cannot be changed");
    await_replicas(d, 3);
    fixture_end(d);
}

void scenario_host_upgrade(struct script *s) {
    upgrade_with_space(s);
    upgrade_without_space(s);
}

/* ---- the replica count ------------------------------------------------------------------------------------------- */

/* Files are written and read while the groups change, and none of these operations may fail. */
static void change_count(struct sim_fixture *d, uint32_t host, uint32_t replicas) {
    const struct wanted wanted = {d, replicas};
    script_expect(d->script, fixture_replicas(d, host, replicas) == 0, "%" PRIu32 " replicas are refused", replicas);
    script_require(d->script, !is_settled(&wanted), "files are written while the count changes");
    put_files(d, host, "b");
    get_files(d, host, "a");
    await_replicas(d, replicas);
    get_files(d, host, "b");
}

void scenario_replica_count(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 4, .unique = true});
    put_files(d, 1, "a");
    fixture_start_workload(d);
    script_expect(s, fixture_replicas(d, 1, 6) == ERR_REFUSED, "more replicas than nodes are accepted");
    change_count(d, 2, 5);
    change_count(d, 3, 3);
    change_count(d, 4, 1);
    change_count(d, 5, 3);
    fixture_end(d);
}

/* The count survives the member that stores it, restarts, a node that missed the change, and a later join. */
void scenario_replica_count_kept(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 6, .founders = 5, .bits = 2});
    fixture_crash(d, 5, SIM_CRASH_POWER);
    fixture_run_for(d, 5000); /* Until the others miss it, they may make it one of the root group's two voters. */
    script_expect(s, fixture_replicas(d, 3, 2) == 0 && fixture_replicas(d, 1, 4) == 0, "a change is refused");
    fixture_start(d, 5);
    await_replicas(d, 4);
    swarm_node(swarm_of(d), 1)->leaving = true;
    script_expect(s, fixture_member(d, 2, CLIENT_DRAIN, number_of(d, 1), false) == 0, "the drain is refused");
    script_expect(s, becomes(d, 1, MEMBER_GONE, MOVED_MS), "the drain does not end");
    fixture_join(d, 6, 2);
    script_expect(s, fixture_ready(d, 6, MOVED_MS), "a node cannot join");
    for (uint32_t host = 2; host <= 6; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }
    for (uint32_t host = 2; host <= 6; host++) {
        fixture_start(d, host);
    }
    fixture_run_for(d, 3 * SOON_MS);
    await_replicas(d, 4);
    fixture_end(d);
}

/* I6. Two of five nodes miss the chunks, and their disks are slow when they return. Some arcs keep exactly these two
 * and one other node. */
void scenario_replica_count_lowered(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 4, .replicas = 5, .unique = true});
    for (uint32_t host = 4; host <= 5; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }
    put_files(d, 1, "a");
    put_files(d, 1, "b");
    for (uint32_t host = 4; host <= 5; host++) {
        fixture_start(d, host);
        fixture_hang_one(d, host, DISK_CHUNKS, 8000);
    }
    script_expect(s, fixture_replicas(d, 1, 3) == 0, "3 replicas are refused");
    for (int look = 0; look < 200 && !s->failed; look++) {
        fixture_run_for(d, 50);
        durability_check_all(&d->stage.load.durability_checker);
    }
    await_replicas(d, 3);
    fixture_end(d);
}

static bool knows_large_third(const void *ctx) {
    struct sim_fixture *d = ((const struct wanted *)ctx)->sim_fixture;
    return members_find(node_members(swarm_node(swarm_of(d), 1)->node), number_of(d, 3))->capacity > MEMBER_ALLOWED_MIN;
}

void scenario_replica_count_space(struct script *s) {
    const struct member_settings small = {.which = SETTING_ALLOWED, .allowed = MEMBER_ALLOWED_MIN};
    const struct member_settings all = {.which = SETTING_ALLOWED};
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3, .replicas = 2, .unique = true});
    script_expect(s, fixture_set(d, 1, number_of(d, 3), &small) == 0, "a capacity cannot be changed");
    fixture_run_for(d, SOON_MS);
    for (char name[] = "a"; name[0] <= 'p'; name[0]++) {
        script_expect(s, fixture_put(d, 1, name, MEMBER_ALLOWED_MIN / 16) == 0, "a put fails");
    }
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_replicas(d, 1, 3) == ERR_NO_SPACE, "a node is given more than its capacity");
    script_expect(s, fixture_set(d, 1, number_of(d, 3), &all) == 0, "a capacity cannot be changed");
    const struct wanted any = {.sim_fixture = d};
    script_expect(s, fixture_run_until(d, SOON_MS, knows_large_third, &any), "the new capacity is not reported");
    script_expect(s, fixture_replicas(d, 1, 3) == 0, "replicas that fit are refused");
    await_replicas(d, 3);
    fixture_end(d);
}

/* ---- drains ------------------------------------------------------------------------------------------------------ */

static void drain(struct sim_fixture *d, uint32_t host) {
    swarm_node(swarm_of(d), host)->leaving = true;
    script_expect(d->script, fixture_member(d, 2, CLIENT_DRAIN, number_of(d, host), false) == 0,
                  "the drain is refused");
}

void scenario_drain_beside_dead(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 4, .out_after_ms = NEVER_OUT_MS});
    put_files(d, 2, "a");
    fixture_crash(d, 5, SIM_CRASH_POWER);
    fixture_run_for(d, s->seed % 2 ? SOON_MS : 0); /* Without this wait, the dead node first becomes a learner. */
    drain(d, 1);
    script_expect(s, becomes(d, 1, MEMBER_GONE, MOVED_MS), "a drain waits for an unrelated dead node");
    for (uint32_t group = 0; group < group_count(d) && !s->failed; group++) {
        script_expect(s, config_of(d, group)->count >= 3, "a drain leaves group %" PRIu32 " with fewer replicas",
                      group);
    }
    get_files(d, 2, "a");
    fixture_start(d, 5);
    fixture_end(d);
}

/* Hosts 1 and 5 share a machine. Without 3 and 4, a third replica could only go there, so the drain must wait. */
void scenario_drain_needs_host(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .bits = 4, .machines = 4, .out_after_ms = NEVER_OUT_MS});
    const struct wanted any = {.sim_fixture = d};
    await_replicas(d, 3);
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    drain(d, 3);
    script_expect(s, !fixture_run_until(d, 6 * SOON_MS, has_shared_machine, &any),
                  "a drain puts two voters on one machine");
    script_require(s, becomes(d, 3, MEMBER_DRAINING, SOON_MS), "the drain needs the dead node");
    fixture_start(d, 4);
    script_expect(s, becomes(d, 3, MEMBER_GONE, MOVED_MS), "the drain does not end");
    fixture_end(d);
}

/* ---- health ------------------------------------------------------------------------------------------------------ */

struct takeover {
    struct sim_fixture *sim_fixture;
    uint32_t *seen; /* Leaders that were observed before their first commit. */
};

static bool counts_takeover_as_under(const void *ctx) {
    const struct takeover *t = ctx;
    struct groups *g = node_groups(swarm_node(swarm_of(t->sim_fixture), 3)->node);
    uint32_t led, healthy, under;
    for (uint32_t group = 1; group < group_count(t->sim_fixture); group++) {
        struct groups_summary summary;
        struct raft_status st;
        groups_summary(g, group, &summary);
        raft_status(summary.raft, &st);
        *t->seen += st.role == RAFT_LEADER && !st.own_term_committed;
    }
    groups_health(g, &led, &healthy, &under);
    return under > 0;
}

/* The end of a maintenance returns leaderships to node 3. */
void scenario_handover_healthy(struct script *s) {
    struct member_settings away = {.which = SETTING_AWAY, .away_for_ms = MOVED_MS};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 4});
    const struct takeover takeover = {d, fixture_alloc(d, sizeof(uint32_t))};
    script_expect(s, fixture_set(d, 1, number_of(d, 3), &away) == 0, "a node cannot be in maintenance");
    fixture_run_for(d, SOON_MS);
    away.away_for_ms = 0;
    script_expect(s, fixture_set(d, 1, number_of(d, 3), &away) == 0, "a maintenance cannot end");
    script_expect(s, !fixture_run_until(d, SOON_MS, counts_takeover_as_under, &takeover),
                  "an arc counts as under-replicated while its leadership moves");
    script_require(s, *takeover.seen > 0, "leadership moves");
    fixture_end(d);
}
