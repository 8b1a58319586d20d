/* Scenarios about network partitions, one-way links and idle connection pruning, with whole nodes. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define GIVEN_UP_MS 3000
#define SOON_MS 10000
#define GROUPS_MAX 17

static const struct fixture_options three = {.nodes = 3, .bits = 0};
static const struct fixture_options five = {.nodes = 5, .bits = 3};

struct terms {
    uint64_t of[GROUPS_MAX];
    uint32_t leader[GROUPS_MAX];
};

static uint32_t group_count(const struct sim_fixture *d) {
    return 1 + (1u << d->stage.swarm.bits);
}

static void note_terms(struct sim_fixture *d, struct terms *out) {
    for (uint32_t group = 0; group < group_count(d) && group < GROUPS_MAX; group++) {
        out->leader[group] = fixture_leader(d, group);
        out->of[group] = fixture_term(d, group);
    }
}

/* ---- one-way links ----------------------------------------------------------------------------------------------- */

static void one_sided(struct script *s, bool reaches, const char *description) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group), other = fixture_other(d, leader, 0);
    script_expect(s, fixture_put(d, other, "a", 100) == 0, "a put fails without faults");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_block(d, reaches ? leader : node, reaches ? node : leader, true);
    }
    uint32_t next = fixture_other_leader(d, group, leader, SOON_MS);
    script_expect(s, next != 0, "a leader that %s keeps its leadership", description);
    fixture_run_for(d, 5000);
    script_expect(s, !fixture_info(d, leader, group).leading, "a leader that %s does not step down", description);
    struct fixture_call *call = fixture_send(d, other, USER_PUT, "a", 100, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, call, SOON_MS) && call->result.status == 0,
                  "nothing can be stored while one node %s", description);
    fixture_run_for(d, 20000);
    uint64_t term = fixture_term(d, group);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_block(d, reaches ? leader : node, reaches ? node : leader, false);
    }
    fixture_run_for(d, 30000);
    script_expect(s, fixture_term(d, group) <= term + 1, "its return costs elections");
    fixture_end(d);
}

void scenario_deaf_leader(struct script *s) {
    one_sided(s, false, "receives no messages");
}

/* Returns whether node 1 considers node 2 unreachable. */
static bool is_given_up(const void *ctx) {
    const struct sim_fixture *d = ctx;
    const struct swarm_node *n = d->stage.swarm.nodes;
    return n[0].ready && !peers_alive(node_peers(n[0].node), n[1].number);
}

/*
 * Node 2 reports in its pings that it receives nothing from node 1, so node 1 learns of it long before the connection
 * times out.
 */
void scenario_deaf_member(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1});
    fixture_run_for(d, 5000);
    script_require(s, !is_given_up(d), "node 1 reaches node 2");
    fixture_block(d, 1, 2, true);
    script_expect(s, fixture_run_until(d, GIVEN_UP_MS, is_given_up, d),
                  "a node that receives nothing counts as reachable for too long");
    fixture_block(d, 1, 2, false);
    fixture_end(d);
}

void scenario_mute_leader(struct script *s) {
    one_sided(s, true, "cannot send");
}

/* ---- a bridge ---------------------------------------------------------------------------------------------------- */

/*
 * The leader and one follower are partitioned from each other, but the third node reaches both. The follower must not
 * repeatedly depose the leader.
 */
void scenario_bridge_three(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    uint32_t bridge = fixture_other(d, leader, 0), apart = fixture_other(d, leader, bridge);
    fixture_cut(d, leader, apart, true);
    fixture_run_for(d, 30000);
    uint64_t term = fixture_term(d, group);
    script_require(s, s->failed || fixture_info(d, apart, group).here, "a follower without its leader");
    uint32_t kept = fixture_other_leader(d, group, 0, SOON_MS);
    script_log(s, "node %" PRIu32 " leads in term %" PRIu64, kept, term);
    script_expect(s, kept != 0, "there is no leader, although the bridge reaches both nodes");
    for (int i = 0; i < 10; i++) {
        script_expect(s, fixture_put(d, bridge, "a", 100) == 0, "a put at the bridge fails");
        fixture_run_for(d, 3000);
    }
    script_expect(s, fixture_term(d, group) == term,
                  "a follower that cannot reach the leader deposes it: term %" PRIu64 " after %" PRIu64,
                  fixture_term(d, group), term);
    fixture_end(d);
}

void scenario_bridge_five(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &five);
    struct terms before;
    fixture_start_workload(d);
    for (uint32_t a = 1; a <= 2; a++) {
        for (uint32_t b = 4; b <= 5; b++) {
            fixture_cut(d, a, b, true);
        }
    }
    fixture_run_for(d, 30000);
    note_terms(d, &before);
    uint64_t responded = d->stage.history.responded;
    fixture_run_for(d, 60000);
    script_require(s, d->stage.history.responded > responded, "requests complete through the bridge");
    uint64_t elections = 0;
    for (uint32_t group = 0; group < group_count(d); group++) {
        elections += fixture_term(d, group) - before.of[group];
    }
    script_expect(s, elections <= 3 * group_count(d), "%" PRIu64 " elections in a minute with a bridge", elections);
    fixture_end(d);
}

/* ---- idle connection pruning ------------------------------------------------------------------------------------- */

#define DISTANT_NODES 8
#define DISTANT_MS 120000 /* All idle connections are closed after this time. */
#define MISSED_MS 8000    /* Even unconnected members detect a failure in this time. */
/* Connections that one put may open, counted at both ends: from its node to the file's replicas. */
#define PAIRS_REQUESTED 6

static bool serve_together(struct sim_fixture *d, uint32_t a, uint32_t b) {
    bool together = false;
    for (uint32_t group = 0; group < group_count(d); group++) {
        together = together || (fixture_info(d, a, group).here && fixture_info(d, b, group).here);
    }
    return together || fixture_info(d, a, GROUPS_ROOT).here || fixture_info(d, b, GROUPS_ROOT).here;
}

/*
 * Counts the ordered pairs whose connection is pruned. *ret_wrong receives the number of pairs that are connected
 * without needing it, or need a connection and lack it.
 */
static uint32_t count_apart(struct sim_fixture *d, uint32_t *ret_wrong) {
    uint32_t count = 0;
    *ret_wrong = 0;
    for (uint32_t a = 1; a <= DISTANT_NODES; a++) {
        for (uint32_t b = 1; b <= DISTANT_NODES && !d->script->failed; b++) {
            const struct swarm_node *n = &d->stage.swarm.nodes[a - 1];
            struct peers_connection way = {0};
            if (a != b && peers_connection_to(node_peers(n->node), d->stage.swarm.nodes[b - 1].number, &way)) {
                count += way.apart;
                *ret_wrong += way.open == way.apart || way.open != serve_together(d, a, b);
            }
        }
    }
    return count;
}

static bool is_missed_by_all(const void *ctx) {
    const struct sim_fixture *d = ctx;
    const struct swarm_node *nodes = d->stage.swarm.nodes;
    for (uint32_t i = 0; i < DISTANT_NODES; i++) {
        if (nodes[i].node && peers_alive(node_peers(nodes[i].node), nodes[DISTANT_NODES - 1].number)) {
            return false;
        }
    }
    return true;
}

void scenario_distant(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = DISTANT_NODES, .bits = 1});
    uint32_t wrong = 0;
    fixture_run_for(d, DISTANT_MS);
    uint32_t apart = count_apart(d, &wrong);
    script_expect(s, wrong == 0, "%" PRIu32 " connections are missing or unnecessary", wrong);
    script_require(s, apart > 0, "some connections are pruned");
    for (uint32_t node = 1; node <= DISTANT_NODES; node++) {
        uint32_t before = count_apart(d, &wrong);
        script_expect(s, fixture_put(d, node, "a", 100) == 0, "a put at node %" PRIu32 " fails", node);
        fixture_run_for(d, 1000);
        script_expect(s, count_apart(d, &wrong) + PAIRS_REQUESTED >= before,
                      "a put at node %" PRIu32 " opens too many connections", node);
    }
    fixture_run_for(d, DISTANT_MS);
    script_expect(s, count_apart(d, &wrong) == apart && wrong == 0, "a connection for one request is never pruned");
    fixture_crash(d, DISTANT_NODES, SIM_CRASH_POWER);
    script_expect(s, fixture_run_until(d, MISSED_MS, is_missed_by_all, d), "some members do not detect a failure");
    fixture_start(d, DISTANT_NODES);
    fixture_run_for(d, DISTANT_MS);
    script_expect(s, count_apart(d, &wrong) == apart && wrong == 0, "connections are not pruned after a failure");
    fixture_end(d);
}

/*
 * The clone dials every member. A member that is not connected to the original, and has no report of its failure, must
 * contact the original before it accepts the clone.
 */
void scenario_distant_clone(struct script *s) {
    const uint32_t clone = DISTANT_NODES + 1, group = GROUPS_ROOT + 2;
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = clone, .founders = DISTANT_NODES, .bits = 1});
    uint32_t original = 1;
    while (original < DISTANT_NODES &&
           (fixture_info(d, original, GROUPS_ROOT).here || !fixture_info(d, original, group).here)) {
        original++;
    }
    script_require(s, s->failed || fixture_info(d, original, group).here,
                   "a node outside the root group serves an arc");
    fixture_run_for(d, DISTANT_MS);
    struct sim_copy *copy = fixture_copy(d, original);
    uint32_t wrong = 0;
    script_require(s, count_apart(d, &wrong) > 0, "some connections are pruned");
    uint64_t replica = fixture_info(d, original, group).replica;
    fixture_clone(d, clone, original, copy);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_exited_as_clone(d, clone) && !fixture_exited_as_clone(d, original),
                  "a clone keeps running beside its original");
    for (uint32_t node = 1; node <= DISTANT_NODES; node++) {
        script_expect(s, fixture_put(d, node, "a", 100) == 0, "a put at node %" PRIu32 " fails", node);
    }
    fixture_run_for(d, DISTANT_MS);
    script_expect(s, fixture_info(d, original, group).replica == replica,
                  "a clone causes the original's replica to be rebuilt");
    sim_copy_free(copy);
    fixture_end(d);
}

/* ---- partial partitions ------------------------------------------------------------------------------------------ */

#define APART_MS 1500 /* Limit for a request: the time to detect that a peer does not respond. */

/*
 * Node 5 cannot reach nodes 1 and 2. Their leaders have a majority and stay, so node 5 must relay its requests to them
 * through other nodes. If `reaches`, only its outbound direction is blocked.
 */
static void apart(struct script *s, bool reaches) {
    struct sim_fixture *d = sim_fixture_new(s, &five);
    char name[24];
    uint32_t led = 0;
    for (uint32_t node = 1; node <= 2; node++) {
        fixture_block(d, 5, node, true);
        fixture_block(d, node, 5, !reaches);
    }
    fixture_run_for(d, 10000);
    for (int i = 0; i < 40; i++) {
        (void)snprintf(name, sizeof(name), "apart%d", i);
        uint32_t leader = fixture_leader(d, fixture_group(d, name));
        led += leader == 1 || leader == 2;
        struct fixture_call *put = fixture_send(d, 5, USER_PUT, name, i % 4 == 0 ? 300000 : 100, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, put, APART_MS) && put->result.status == 0,
                      "a node that cannot reach node %" PRIu32 " cannot write to the groups that it leads", leader);
        struct fixture_call *get = fixture_send(d, 5, USER_GET, name, 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, get, APART_MS) && get->result.status == 0,
                      "a node that cannot reach node %" PRIu32 " cannot read from the groups that it leads", leader);
    }
    script_require(s, s->failed || led > 0, "a name's leader is unreachable from the client's node");
    fixture_end(d);
}

void scenario_apart_from_leaders(struct script *s) {
    apart(s, false);
}

void scenario_unreachable_by_leaders(struct script *s) {
    apart(s, true);
}

/* ---- flapping links and long isolation --------------------------------------------------------------------------- */

void scenario_flapping(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group), flappy = fixture_other(d, leader, 0);
    uint32_t still = fixture_other(d, leader, flappy), reachable = 0;
    script_expect(s, fixture_put(d, still, "a", 100) == 0, "a put fails without faults");
    uint64_t term = fixture_term(d, group);
    for (int i = 0; i < 40; i++) {
        struct fixture_call *call = fixture_send(d, still, USER_PUT, "a", 100, CLIENT_ANY);
        fixture_isolate(d, flappy, i % 2 == 0);
        fixture_run_for(d, 700 + 100 * (uint64_t)(i % 9));
        reachable += call && call->done && call->result.status == 0;
    }
    script_expect(s, reachable >= 38, "a flapping link delays %" PRIu32 " of 40 puts that do not need it",
                  40 - reachable);
    script_expect(s, fixture_term(d, group) <= term + 3, "a flapping link costs %" PRIu64 " elections",
                  fixture_term(d, group) - term);
    fixture_end(d);
}

/*
 * Elections that a node's return may cost a group. The substitute replica, which could not lead until the group was
 * stable, takes over. It is then removed in favour of the returning node, and hands over to a voter that stays.
 * Finally, that voter hands over to the returning node.
 */
#define TERMS_OF_RETURN 3

/*
 * A node is isolated for an hour. It must not serve reads or raise its terms, nor disturb the groups when it returns.
 */
void scenario_minority_hour(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 2});
    struct terms before;
    script_expect(s, fixture_put(d, 1, "a", 100) == 0, "a put fails without faults");
    fixture_isolate(d, 5, true);
    fixture_run_for(d, 60000);
    script_expect(s, fixture_put(d, 1, "a", 200) == 0, "a majority cannot store anything");
    struct fixture_call *call = fixture_send(d, 5, USER_GET, "a", 0, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, call, 90000) && call->result.status != 0,
                  "an isolated node serves a read");
    for (int i = 0; i < 58; i++) {
        fixture_run_for(d, 60000);
        if (i % 10 == 0) {
            script_expect(s, fixture_put(d, 1 + (uint32_t)(i / 10) % 4, "a", 100) == 0,
                          "a majority cannot store anything");
        }
    }
    note_terms(d, &before);
    for (uint32_t group = 0; group < group_count(d); group++) {
        struct groups_info info = fixture_info(d, 5, group);
        script_expect(s, s->failed || !info.leading, "an isolated node leads group %" PRIu32, group);
        script_expect(s, s->failed || info.term <= before.of[group],
                      "an isolated node raises its term to %" PRIu64 " in group %" PRIu32, info.term, group);
    }
    fixture_isolate(d, 5, false);
    fixture_run_for(d, 60000);
    for (uint32_t group = 0; group < group_count(d); group++) {
        script_expect(s, fixture_term(d, group) <= before.of[group] + TERMS_OF_RETURN,
                      "the return of an isolated node costs elections");
    }
    fixture_end(d);
}

/* ---- membership changes during a partition ----------------------------------------------------------------------- */

void scenario_join_in_partition(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .founders = 3, .bits = 3});
    fixture_start_workload(d);
    fixture_isolate(d, 3, true);
    fixture_run_for(d, 5000);
    fixture_join(d, 4, 1);
    fixture_block(d, 4, 3, true);
    fixture_block(d, 3, 4, true);
    fixture_run_for(d, 15000);
    script_require(s, s->failed || swarm_node(&d->stage.swarm, 4)->ready, "a node joins while another is isolated");
    fixture_isolate(d, 2, true);
    fixture_isolate(d, 3, false);
    fixture_cut(d, 2, 3, true);
    fixture_run_for(d, 5000); /* Leaders without a quorum step down. */
    if (fixture_other_leader(d, GROUPS_ROOT, 2, 15000) == 0) {
        fixture_isolate(d, 2, false); /* The root group has no connected quorum, which a join needs. */
        fixture_run_for(d, 5000);
    }
    fixture_join(d, 5, 4);
    fixture_run_for(d, 30000);
    fixture_end(d);
}

void scenario_removal_in_partition(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &five);
    fixture_start_workload(d);
    fixture_run_for(d, 5000);
    uint32_t gone = fixture_leader(d, 1), requested = fixture_other(d, gone, 0);
    uint32_t number = s->failed ? 0 : swarm_node(&d->stage.swarm, gone)->number;
    fixture_isolate(d, gone, true);
    fixture_run_for(d, 3000);
    script_expect(s, fixture_member(d, requested, CLIENT_DISMISS, number, true) == 0,
                  "an isolated member cannot be removed");
    fixture_run_for(d, 20000);
    script_require(s, s->failed || (sim_host_up(fixture_host(d, gone)) && !swarm_node(&d->stage.swarm, gone)->left),
                   "the node does not know that it is removed");
    fixture_isolate(d, gone, false);
    fixture_run_for(d, 60000);
    script_expect(s, s->failed || swarm_node(&d->stage.swarm, gone)->left, "a removed node keeps running");
    fixture_end(d);
}

static bool has_left(const void *ctx) {
    return ((const struct swarm_node *)ctx)->left;
}

/* A member drains while another, which should take over some of its arcs, is repeatedly isolated. */
void scenario_drain_in_partition(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &five);
    fixture_start_workload(d);
    for (int i = 0; i < 4; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "drained %d", i);
        script_expect(s, fixture_put(d, 5, name, 300000) == 0, "a put fails without faults");
    }
    const struct swarm_node *leaving = swarm_node(&d->stage.swarm, 5);
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, leaving->number, false) == 0, "the drain is refused");
    for (int i = 0; i < 3; i++) {
        fixture_isolate(d, 4, true);
        fixture_run_for(d, 4000);
        script_require(s, i > 0 || !leaving->left, "a member drains while another is isolated");
        fixture_isolate(d, 4, false);
        fixture_run_for(d, 3000);
    }
    script_expect(s, fixture_run_until(d, 60000, has_left, leaving), "the drain does not end");
    for (int i = 0; i < 4; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "drained %d", i);
        script_expect(s, fixture_get(d, 1 + (uint32_t)i, name) == 0, "a drain loses a file");
    }
    fixture_end(d);
}
