/* Scenarios about swarms in which most pairs of members share no group, and so have no session. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/scenarios.h"

#define NODES 16
#define PRUNED_MS 70000     /* All unneeded sessions are closed after this time. */
#define REPORTED_MS 3000    /* The observers' reports have reached every member after this time. */
#define UNOBSERVED_MS 15000 /* The members do without their observers after this time. */
#define JOINS_AT_ONCE 30    /* An inviter has slots for 32 new connections. */
#define FILES 12
#define FILE_SIZE 100000

/* ---- helpers ----------------------------------------------------------------------------------------------------- */

static struct node *node_of(struct sim_fixture *d, uint32_t host) {
    return d->script->failed ? NULL : swarm_node(&d->stage.swarm, host)->node;
}

static uint32_t member_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host)->number;
}

static bool observes(struct sim_fixture *d, uint32_t host) {
    return fixture_info(d, host, GROUPS_ROOT).here;
}

static bool is_distant(struct sim_fixture *d, uint32_t from, uint32_t to) {
    struct peers_connection way;
    return node_of(d, from) && peers_connection_to(node_peers(node_of(d, from)), member_of(d, to), &way) && way.apart;
}

static uint64_t dials_of(struct sim_fixture *d, uint32_t host) {
    return node_of(d, host) ? node_metrics(node_of(d, host))->peer_dials : 0;
}

static uint64_t all_dials(struct sim_fixture *d) {
    return coded_metrics(d).peer_dials;
}

/* Returns a host outside the root group that serves an arc. */
static uint32_t plain_host(struct sim_fixture *d, uint32_t *ret_group) {
    for (uint32_t group = GROUPS_ROOT + 1; group <= 1u << d->stage.swarm.bits; group++) {
        for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
            if (!observes(d, host) && fixture_info(d, host, group).here) {
                *ret_group = group;
                return host;
            }
        }
    }
    script_require(d->script, false, "a node outside the root group serves an arc");
    *ret_group = GROUPS_ROOT + 1;
    return 1;
}

static uint32_t distant_from(struct sim_fixture *d, uint32_t host) {
    for (uint32_t other = 1; other <= d->stage.swarm.count; other++) {
        if (is_distant(d, other, host)) {
            return other;
        }
    }
    script_require(d->script, false, "some member has no session with node %" PRIu32, host);
    return 1;
}

static void join_together(struct sim_fixture *d, uint32_t first, uint32_t last) {
    for (uint32_t host = first; host <= last; host++) {
        fixture_invite(d, host, 1, 0);
    }
    for (uint32_t host = first; host <= last; host++) {
        fixture_start(d, host);
        if (host >= first + JOINS_AT_ONCE - 1) {
            (void)fixture_ready(d, host - JOINS_AT_ONCE + 1, PRUNED_MS);
        }
    }
    fixture_wait_healthy(d);
}

/* The first `members` hosts form a swarm, and close the sessions that only the formation needed. */
static struct sim_fixture *sparse_swarm(struct script *s, struct fixture_options options, uint32_t members) {
    options.founders = 3;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    join_together(d, options.founders + 1, members);
    fixture_run_for(d, PRUNED_MS);
    return d;
}

static struct user_result request(struct sim_fixture *d, uint32_t host, enum user_kind kind) {
    struct fixture_untracked *call = fixture_alloc(d, sizeof(*call));
    if (!d->script->failed) {
        fixture_untracked(d, host, &(const struct user_request){.kind = kind}, call);
        fixture_wait_untracked(d, call);
    }
    script_expect(d->script, call->received && call->result.status == 0, "node %" PRIu32 " gives no status", host);
    return call->result;
}

static void name_in_group(struct sim_fixture *d, uint32_t group, char out[USER_NAME_SIZE]) {
    uint32_t i = 0;
    do {
        (void)snprintf(out, USER_NAME_SIZE, "file %" PRIu32, i++);
    } while (!d->script->failed && fixture_group(d, out) != group);
}

/* ---- dials and pings --------------------------------------------------------------------------------------------- */

/* Counts the members that have no session with `host`, and have dialled no node since `before` was taken. */
static uint32_t count_undisturbed(struct sim_fixture *d, uint32_t host, const uint64_t before[NODES]) {
    uint32_t count = 0;
    for (uint32_t other = 1; other < NODES; other++) {
        count += is_distant(d, other, host) && dials_of(d, other) == before[other];
    }
    return count;
}

static void take_dials(struct sim_fixture *d, uint64_t out[NODES]) {
    for (uint32_t host = 1; host < NODES; host++) {
        out[host] = dials_of(d, host);
    }
}

void scenario_neighbours_join(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = NODES, .bits = 1}, NODES - 1);
    uint64_t before[NODES];
    uint32_t group;
    take_dials(d, before);
    fixture_join(d, NODES, fixture_leader(d, GROUPS_ROOT));
    fixture_run_for(d, 20000);
    /* Two arcs occupy at most six of the others, and a node that joins the root group connects to all. */
    script_expect(s, observes(d, NODES) || count_undisturbed(d, NODES, before) >= NODES - 1 - 6,
                  "a join makes members dial that share no group with the new node");
    fixture_run_for(d, PRUNED_MS);
    const uint32_t host = plain_host(d, &group), witness = distant_from(d, host);
    take_dials(d, before);
    const uint32_t distant = count_undisturbed(d, host, before);
    fixture_crash(d, host, SIM_CRASH_POWER);
    fixture_run_for(d, REPORTED_MS);
    script_expect(s, s->failed || !peers_alive(node_peers(node_of(d, witness)), member_of(d, host)),
                  "a distant member does not learn of a failure");
    fixture_start(d, host);
    fixture_run_for(d, 10000);
    script_expect(s, s->failed || peers_alive(node_peers(node_of(d, witness)), member_of(d, host)),
                  "a distant member does not learn of a return");
    script_expect(s, count_undisturbed(d, host, before) == distant, "a restart makes distant members dial");
    fixture_end(d);
}

static uint64_t control_bytes_received(struct sim_fixture *d, uint32_t host) {
    return node_of(d, host) ? node_metrics(node_of(d, host))->peer_received_bytes[LANE_CONTROL] : 0;
}

/* The observers serve the first arc, so they are busy. A member without a replica receives nothing but their pings. */
void scenario_neighbours_pings(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = 6, .bits = 0}, 6);
    const uint32_t leader = fixture_leader(d, GROUPS_ROOT), seconds = 20;
    uint32_t idle = 1;
    while (observes(d, idle)) {
        idle++;
    }
    uint64_t start = control_bytes_received(d, idle);
    fixture_run_for(d, seconds * UINT64_C(1000));
    uint64_t quiet = control_bytes_received(d, idle) - start;
    for (uint32_t i = 0; i < seconds; i++) {
        script_expect(s, fixture_put(d, leader, "a", 100) == 0, "a put fails");
        fixture_run_for(d, 1000);
    }
    uint64_t busy = control_bytes_received(d, idle) - start - quiet;
    script_expect(s, 2 * busy < 3 * quiet,
                  "puts raise the pings to an unrelated node from %" PRIu64 " to %" PRIu64 " bytes", quiet, busy);
    fixture_end(d);
}

#define RACK_MEMBERS 42
#define RACK_JOINERS 30
#define RACK_LOST 34
#define RACK_NODES (RACK_MEMBERS + RACK_JOINERS)

/* Connecting every pair would take about 5,000 dials. */
void scenario_neighbours_rack(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = RACK_NODES, .bits = 3}, RACK_MEMBERS);
    uint64_t before = all_dials(d);
    join_together(d, RACK_MEMBERS + 1, RACK_NODES);
    uint64_t dials = all_dials(d) - before;
    script_log(s, "the joins took %" PRIu64 " dials", dials);
    script_expect(s, dials < 2000, "%d joins at once take %" PRIu64 " dials", RACK_JOINERS, dials);
    fixture_run_for(d, PRUNED_MS);
    uint32_t lost = 0, spare = 0;
    for (uint32_t host = RACK_NODES; host > 0 && lost < RACK_LOST; host--) {
        if (!observes(d, host)) {
            fixture_crash(d, host, SIM_CRASH_POWER);
            lost++;
        }
    }
    before = all_dials(d);
    fixture_run_for(d, 10000);
    dials = all_dials(d) - before;
    script_log(s, "the loss took %" PRIu64 " dials", dials);
    script_expect(s, dials < 1000, "the loss of %d nodes takes %" PRIu64 " dials in 10 s", RACK_LOST, dials);
    for (uint32_t host = 1; host <= RACK_NODES; host++) {
        uint64_t reachable = node_of(d, host) ? node_metrics(node_of(d, host))->members_heard : 0;
        spare += node_of(d, host) && !observes(d, host);
        script_expect(s, !node_of(d, host) || reachable == RACK_NODES - RACK_LOST,
                      "node %" PRIu32 " counts %" PRIu64 " reachable members", host, reachable);
    }
    script_require(s, spare > 0, "a node outside the root group survives");
    fixture_end(d);
}

/* ---- reports ----------------------------------------------------------------------------------------------------- */

static void crash_observers(struct sim_fixture *d) {
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        if (observes(d, host)) {
            fixture_crash(d, host, SIM_CRASH_POWER);
        }
    }
}

void scenario_neighbours_status(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = NODES, .bits = 3, .unique = true}, NODES);
    uint32_t group;
    coded_set_class(d, STORAGE_CODED, 0);
    for (int i = 0; i < FILES; i++) {
        (void)coded_put(d);
    }
    fixture_run_for(d, 2 * (uint64_t)PRUNED_MS);
    const uint32_t host = plain_host(d, &group), other = distant_from(d, host);
    const uint64_t dials = all_dials(d);
    for (uint32_t at = 1; at <= NODES; at++) {
        const struct user_result status = request(d, at, USER_STATUS);
        const uint64_t coded = request(d, at, USER_STATUS_DETAILS).coded_chunks;
        script_expect(s, status.arcs_healthy == status.arcs_total && status.members_alive == NODES,
                      "node %" PRIu32 " reports %" PRIu32 " healthy arcs", at, status.arcs_healthy);
        script_expect(s, status.self == member_of(d, at), "node %" PRIu32 " names another node as itself", at);
        script_expect(s, coded == FILES, "node %" PRIu32 " reports %" PRIu64 " coded chunks", at, coded);
    }
    script_expect(s, all_dials(d) == dials, "a status makes nodes dial");
    crash_observers(d);
    fixture_run_for(d, REPORTED_MS);
    (void)request(d, other, USER_STATUS);
    script_expect(s, !is_distant(d, other, host), "without an observer, a status omits the distant members");
    fixture_end(d);
}

/* A forecast for a drain needs the used space of all members. */
void scenario_neighbours_usage(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = 8, .bits = 1}, 8);
    uint32_t group;
    const uint32_t host = plain_host(d, &group), other = distant_from(d, host);
    coded_fill_disk(d, host, true);
    fixture_run_for(d, 10000);
    const struct peer_ping *ping =
        s->failed ? NULL : peers_last_ping(node_peers(node_of(d, other)), member_of(d, host));
    script_expect(s, ping && ping->disk == DISK_FULL && is_distant(d, other, host),
                  "a distant member does not learn of a full disk");
    coded_fill_disk(d, host, false);
    fixture_end(d);
}

/* A node reaches only a minority of the clocks itself. It must still detect that its own is wrong. */
void scenario_neighbours_clock(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = NODES, .bits = 1}, NODES);
    uint32_t group;
    const uint32_t host = plain_host(d, &group);
    fixture_crash(d, host, SIM_CRASH_POWER);
    fixture_set_clock(d, host, -3600000);
    fixture_start(d, host);
    fixture_run_for(d, 10000);
    (void)distant_from(d, host);
    script_expect(s, s->failed || peers_clock_off(node_peers(node_of(d, host)), member_of(d, host)),
                  "a node with few neighbours trusts its wrong clock");
    fixture_set_clock(d, host, 0);
    fixture_crash(d, host, SIM_CRASH_POWER);
    const uint32_t survivor = fixture_leader(d, GROUPS_ROOT);
    for (uint32_t other = 1; other <= NODES; other++) {
        if (other != survivor && observes(d, other)) {
            fixture_crash(d, other, SIM_CRASH_POWER);
        }
    }
    fixture_start(d, host);
    fixture_run_for(d, 10000);
    script_expect(s, s->failed || peers_clocks(node_peers(node_of(d, host)))->sure,
                  "a node that reaches one observer never gets the agreed time");
    fixture_end(d);
}

/* The only replica of an arc is cut off from the root group, which reports it as unreachable. Other nodes reach it. */
void scenario_neighbours_sought(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = 6, .bits = 2, .replicas = 1}, 6);
    uint32_t group;
    char name[USER_NAME_SIZE];
    const uint32_t host = plain_host(d, &group), other = distant_from(d, host);
    name_in_group(d, group, name);
    script_expect(s, fixture_put(d, host, name, 100) == 0, "a put fails");
    fixture_run_for(d, PRUNED_MS);
    fixture_cut(d, host, fixture_leader(d, GROUPS_ROOT), true);
    fixture_run_for(d, REPORTED_MS);
    script_require(s, is_distant(d, other, host) && !peers_alive(node_peers(node_of(d, other)), member_of(d, host)),
                   "a distant member is reported as unreachable");
    const struct fixture_call *get = fixture_send(d, other, USER_GET, name, 0, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, get, 1500) && get->result.status == 0,
                  "a report keeps a node from a member that it can reach");
    fixture_end(d);
}

static uint32_t running_distant_host(struct sim_fixture *d) {
    for (uint32_t host = 1; host <= NODES; host++) {
        for (uint32_t other = 1; other <= NODES && node_of(d, host); other++) {
            if (is_distant(d, other, host)) {
                return host;
            }
        }
    }
    script_require(d->script, false, "two running members have no session");
    return 1;
}

/* Without observers, a node that still reaches most of its neighbours has only their pings to learn from. */
void scenario_neighbours_unobserved(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = NODES, .bits = 4}, NODES);
    for (uint32_t host = 1; host <= NODES; host++) {
        if (observes(d, host)) {
            fixture_crash(d, host, SIM_CRASH_POWER);
        }
    }
    fixture_run_for(d, UNOBSERVED_MS);
    const uint32_t victim = running_distant_host(d);
    fixture_crash(d, victim, SIM_CRASH_POWER);
    fixture_run_for(d, UNOBSERVED_MS);
    for (uint32_t host = 1; host <= NODES; host++) {
        script_expect(s, !node_of(d, host) || !peers_alive(node_peers(node_of(d, host)), member_of(d, victim)),
                      "node %" PRIu32 " does not learn of a failure", host);
    }
    fixture_end(d);
}

/* ---- routes ------------------------------------------------------------------------------------------------------ */

static bool route_names(struct sim_fixture *d, uint32_t at, uint32_t group, uint32_t host) {
    const struct route *route = node_of(d, at) ? groups_route(node_groups(node_of(d, at)), group) : NULL;
    bool named = false;
    for (uint32_t i = 0; route && i < route->count; i++) {
        named = named || route->nodes[i] == member_of(d, host);
    }
    return named;
}

static void expect_voters_known(struct sim_fixture *d, uint32_t at, const char *when) {
    for (uint32_t group = 0; group <= 1u << d->stage.swarm.bits; group++) {
        for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
            script_expect(d->script, route_names(d, at, group, host) == fixture_info(d, host, group).here,
                          "%s, node %" PRIu32 " has wrong voters for group %" PRIu32, when, at, group);
        }
    }
}

void scenario_neighbours_routes(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = NODES, .bits = 2}, NODES);
    uint32_t group, liar = 1;
    const uint32_t drained = plain_host(d, &group), at = distant_from(d, drained);
    fixture_crash(d, at, SIM_CRASH_PROCESS);
    fixture_start(d, at);
    fixture_run_for(d, REPORTED_MS);
    expect_voters_known(d, at, "after a restart");
    script_expect(s, fixture_member(d, drained, CLIENT_DRAIN, 0, false) == 0, "a drain is refused");
    fixture_run_for(d, 30000);
    for (uint32_t host = 1; host <= NODES; host++) {
        if (host != drained) {
            expect_voters_known(d, host, "after a drain");
        }
    }
    while (liar <= NODES && !s->failed && !observes(d, liar)) {
        liar++;
    }
    for (group = 1; group <= 4 && !s->failed; group++) {
        struct group_route forged = {group, {.config = 1000000, .count = 1, .nodes = {member_of(d, liar)}}};
        struct routes_writer w = {.out = peers_control(node_peers(node_of(d, liar)), member_of(d, at))};
        if (w.out && !fixture_info(d, liar, group).here) {
            routes_writer_add(&w, &forged);
            routes_writer_add(&w, &forged);
            routes_writer_end(&w);
        }
    }
    fixture_run_for(d, REPORTED_MS);
    expect_voters_known(d, at, "after one observer's forged report");
    fixture_end(d);
}

/* All nodes have a wrong route to the arc. Two of them have no replica, and depend on the leader's announcement. */
void scenario_route_corrected(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5});
    fixture_run_for(d, 20000); /* until the leaders are balanced */
    const uint32_t liar = fixture_leader(d, CODED_GROUP);
    for (uint32_t host = 1; host <= 5; host++) {
        if (host != liar) {
            fixture_forge_route(d, liar, host, CODED_GROUP);
        }
    }
    fixture_crash(d, liar, SIM_CRASH_PROCESS);
    fixture_run_for(d, REPORTED_MS);
    fixture_start(d, liar);
    fixture_run_for(d, REPORTED_MS);
    for (uint32_t host = 1; host <= 5; host++) {
        expect_voters_known(d, host, "after an election");
    }
    fixture_end(d);
}

/* ---- lost writes and copies (I9) --------------------------------------------------------------------------------- */

static void put_files(struct sim_fixture *d, uint32_t host) {
    char name[USER_NAME_SIZE];
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "file %d", i);
        script_expect(d->script, fixture_put(d, host, name, FILE_SIZE) == 0, "a put fails");
    }
}

/* The swarm doubles after the copy was made, so the copy knows neither its present neighbours nor the observers. */
void scenario_neighbours_old_copy(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = NODES, .bits = 3}, NODES / 2);
    uint32_t group;
    const uint32_t host = plain_host(d, &group);
    struct sim_copy *copy = fixture_copy(d, host);
    const uint64_t replica = fixture_info(d, host, group).replica;
    join_together(d, NODES / 2 + 1, NODES);
    put_files(d, 1);
    fixture_run_for(d, PRUNED_MS);
    fixture_crash(d, host, SIM_CRASH_POWER);
    fixture_roll_back(d, host, copy, SIM_ENVS_ALL);
    fixture_start(d, host);
    put_files(d, fixture_other(d, host, 0));
    fixture_wait_healthy(d);
    script_expect(s, fixture_info(d, host, group).replica != replica, "an old copy keeps its replica");
    sim_copy_free(copy);
    fixture_end(d);
}

/* A sole voter on a copied directory waits for every member, also for those that it does not need otherwise. */
void scenario_neighbours_moved(struct script *s) {
    struct sim_fixture *d = sparse_swarm(s, (struct fixture_options){.nodes = 6, .bits = 2, .replicas = 1}, 6);
    uint32_t group;
    char name[USER_NAME_SIZE];
    const uint32_t host = plain_host(d, &group);
    (void)distant_from(d, host);
    name_in_group(d, group, name);
    fixture_crash(d, host, SIM_CRASH_PROCESS);
    fixture_move(d, host);
    fixture_start(d, host);
    fixture_run_for(d, REPORTED_MS);
    for (uint32_t other = 1; other <= d->stage.swarm.count && !s->failed; other++) {
        script_expect(s, peers_confirmed(node_peers(node_of(d, host)), member_of(d, other)),
                      "node %" PRIu32 " has not confirmed a moved directory", other);
    }
    script_expect(s, fixture_put(d, host, name, 100) == 0, "a moved directory stays passive");
    fixture_end(d);
}

/* ---- a large swarm ----------------------------------------------------------------------------------------------- */

#define CHURN_CHANGES 20
#define CHURN_PAUSE_MS 15000
#define CHURN_NODES_MIN 8
#define CHURN_SETTLE_MS 10000    /* The final audit waits for this. */
#define CHURN_COMPARE_MS 3600000 /* The usual interval of the simulator would keep all groups active. */

/* Drains, joins and forced removals take turns under the file workload. --nodes and --arcs set the size. */
void scenario_churn(struct script *s) {
    const uint32_t members = s->options->nodes > CHURN_NODES_MIN ? s->options->nodes : CHURN_NODES_MIN;
    const struct fixture_options options = {.nodes = members + CHURN_CHANGES / 2,
                                            .founders = 3,
                                            .bits = s->options->bits,
                                            .settle_ms = CHURN_SETTLE_MS,
                                            .compare_ms = CHURN_COMPARE_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    join_together(d, options.founders + 1, members);
    script_log(s, "%" PRIu32 " nodes have joined, with %" PRIu64 " dials", members, all_dials(d));
    fixture_start_workload(d);
    for (uint32_t i = 0; i < CHURN_CHANGES && !s->failed; i++) {
        const uint32_t leaving = 2 + i / 2;
        if (i % 2 == 0) {
            fixture_join(d, members + 1 + i / 2, 1);
        } else if (i % 4 == 1) {
            script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, member_of(d, leaving), false) == 0,
                          "a drain is refused");
        } else {
            fixture_crash(d, leaving, SIM_CRASH_POWER);
            swarm_node(&d->stage.swarm, leaving)->left = true;
            script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, member_of(d, leaving), true) == 0,
                          "a removal is refused");
        }
        fixture_run_for(d, CHURN_PAUSE_MS);
    }
    script_log(s, "the members have changed %d times; %" PRIu64 " dials so far", CHURN_CHANGES, all_dials(d));
    fixture_end(d);
}

/* ---- limits ------------------------------------------------------------------------------------------------------ */

static void era_raised(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    (void)config;
    (void)result;
    script_require(ctx, status == 0, "the era is raised");
}

/* A rescue numbers later members above the era, which uses up the member numbers at once. */
void scenario_table_full(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .founders = 2});
    struct swarm_node *joiner = swarm_node(&d->stage.swarm, 3);
    if (node_of(d, 1)) {
        const struct command raise = {.kind = COMMAND_ERA_RAISE, .u.era = MEMBERS_MAX};
        groups_command(node_groups(node_of(d, 1)), GROUPS_ROOT + 1, &raise, REPORTED_MS, era_raised, s);
    }
    fixture_run_for(d, 10000);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    swarm_node(&d->stage.swarm, 2)->left = true;
    fixture_start_alone(d, 1);
    fixture_run_for(d, 10000);
    joiner->newcomer = true;
    fixture_join(d, 3, 1);
    fixture_run_for(d, REPORTED_MS);
    script_expect(s, joiner->exit_status == ERR_FULL, "a full member table refuses a join with %s",
                  err_name(joiner->exit_status));
    joiner->left = true;
    fixture_end(d);
}

/* The routes arrive before the table that entitles their leaders to announce them. */
void scenario_routes_after_table(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 7, .bits = 5});
    fixture_stop(d, 7);
    for (uint32_t host = 1; host <= 2; host++) {
        script_expect(s, fixture_member(d, 3, CLIENT_DRAIN, host, false) == 0, "a node cannot be drained");
    }
    fixture_run_for(d, PRUNED_MS);
    fixture_start(d, 7);
    fixture_wait_healthy(d);
    fixture_run_for(d, REPORTED_MS);
    for (uint32_t group = 0; node_of(d, 7) && group <= 1u << d->stage.swarm.bits; group++) {
        const uint64_t config = fixture_info(d, fixture_leader(d, group), group).config.index;
        script_expect(s, s->failed || groups_route(node_groups(node_of(d, 7)), group)->config == config,
                      "node 7 does not know the voters of group %" PRIu32, group);
    }
    fixture_end(d);
}
