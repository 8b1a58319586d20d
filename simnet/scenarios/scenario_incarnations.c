/*
 * Scenarios about incarnations (I9): nodes that return with less data than they acknowledged, copied or moved data
 * directories, and clones that run with one identity.
 */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "node/groups/recovery/passive.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/copies.h"

#define CHUNKY 300000 /* Bytes. Large enough to be stored in chunks. */
#define FILES 30
#define ALL_GROUPS 5 /* The root group and four arcs. */
/* More starts than any scenario has. A node that recovers from lost writes jumps to a far higher incarnation. */
#define STARTS 100

static const struct fixture_options three = {.nodes = 3, .bits = 2};

static void file_name(char out[USER_NAME_SIZE], uint32_t i) {
    snprintf(out, USER_NAME_SIZE, "file %" PRIu32, i);
}

static void put_files(struct sim_fixture *d, uint32_t node, uint32_t first, uint32_t count) {
    for (uint32_t i = first; i < first + count; i++) {
        char name[USER_NAME_SIZE];
        file_name(name, i);
        int rc = fixture_put(d, node, name, i % 5 == 0 ? CHUNKY : 100);
        script_require(d->script, rc == 0, "file %" PRIu32 " is acknowledged", i);
    }
}

static void get_files(struct sim_fixture *d, uint32_t node, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        char name[USER_NAME_SIZE];
        file_name(name, i);
        int rc = fixture_get(d, node, name);
        script_expect(d->script, rc == 0, "file %" PRIu32 ", which was acknowledged, returns %s at node %" PRIu32, i,
                      err_name(rc), node);
    }
}

/* Starts node 1 several times in isolation, which raises its incarnation unseen. */
static void start_unreachable(struct sim_fixture *d, uint32_t starts) {
    for (uint32_t i = 0; i < starts; i++) {
        fixture_cut(d, 1, 2, true);
        fixture_cut(d, 1, 3, true);
        fixture_start(d, 1);
        fixture_run_for(d, 2000);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        fixture_cut(d, 1, 2, false);
        fixture_cut(d, 1, 3, false);
    }
}

/*
 * Node 1 is copied, while `stopped` or running. Files are then acknowledged while node 3 is down. Node 1 is rolled back
 * in `envs`, starts `unreachable` times in isolation, and returns beside node `with`: 2 has the files, and 3 does not.
 * No read may report an acknowledged file as missing.
 */
static void old_copy(struct script *s, unsigned envs, bool stopped, uint32_t with, uint32_t unreachable) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    if (stopped) {
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
    }
    struct sim_copy *copy = fixture_copy(d, 1);
    fixture_start(d, 1);
    fixture_run_for(d, 2000);
    put_files(d, 1, 5, 2);
    fixture_run_for(d, 3000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 2000);
    put_files(d, 1, 7, FILES - 7);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    if (with == 3) {
        fixture_crash(d, 2, SIM_CRASH_POWER);
        fixture_start(d, 3);
    }
    fixture_roll_back(d, 1, copy, envs);
    start_unreachable(d, unreachable);
    fixture_start(d, 1);
    fixture_run_for(d, 6000);
    for (uint32_t i = 5; i < FILES; i += 6) {
        char name[USER_NAME_SIZE];
        file_name(name, i);
        struct fixture_call *call = fixture_send(d, with, USER_GET, name, 0, CLIENT_ANY);
        bool gone = fixture_wait_response(d, call, 3000) && call->result.status == ERR_NOT_FOUND;
        script_expect(s, !gone, "file %" PRIu32 ", which was acknowledged, is lost after a rollback", i);
    }
    fixture_start(d, 2);
    fixture_start(d, 3);
    fixture_run_for(d, 20000);
    for (uint32_t node = 1; node <= 3; node++) {
        get_files(d, node, FILES);
    }
    sim_copy_free(copy);
    fixture_end(d);
}

void scenario_old_copy(struct script *s) {
    old_copy(s, SIM_ENVS_ALL, true, 3, 0);
}

void scenario_old_copy_holder(struct script *s) {
    old_copy(s, SIM_ENVS_ALL, true, 2, 0);
}

void scenario_old_copy_restarts(struct script *s) {
    old_copy(s, SIM_ENVS_ALL, true, 3, 3);
}

void scenario_old_snapshot(struct script *s) {
    old_copy(s, SIM_ENVS_ALL, false, 3, 0);
}

void scenario_old_log(struct script *s) {
    old_copy(s, 1u << DISK_LOG, false, 3, 0);
}

/*
 * Node 3 accepts no connections, so it must dial the others. Its old copy has a stale address for node 2, and does not
 * know the later members. It must not act on the report of node 1 alone.
 */
void scenario_old_copy_hidden(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .founders = 3, .bits = 3, .replicas = 3, .hidden = 3});
    struct sim_copy *copy = fixture_copy(d, 3);
    put_files(d, 1, 0, 5);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    ticket_release(&swarm_node(&d->stage.swarm, 3)->ticket); /* It would let the node fetch the member table. */
    fixture_readdress(d, 2, 6);
    fixture_run_for(d, 5000);
    for (uint32_t joiner = 4; joiner <= 5; joiner++) {
        fixture_join(d, joiner, 1);
        script_require(s, fixture_ready(d, joiner, 20000), "node %" PRIu32 " joins", joiner);
    }
    fixture_run_for(d, 20000);
    fixture_roll_back(d, 3, copy, SIM_ENVS_ALL);
    fixture_start(d, 3);
    sim_copy_free(copy);
    fixture_end(d);
}

/* The member table lists an address for node 3, but a firewall blocks it by the time that the old copy starts. */
void scenario_old_copy_firewalled(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .detours = true});
    struct sim_copy *copy = fixture_copy(d, 3);
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_roll_back(d, 3, copy, SIM_ENVS_ALL);
    sim_host_set_router(fixture_host(d, 3), 1);
    fixture_start(d, 3);
    fixture_run_for(d, 30000);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    get_files(d, 3, 5);
    fixture_start(d, 1);
    sim_copy_free(copy);
    fixture_end(d);
}

/*
 * An old copy of node 1 runs briefly on a host that accepts no connections, while node 1 is down. The address that the
 * copy announces must not outlast it: node 1 returns at its original address.
 */
void scenario_old_copy_gone(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .founders = 3, .bits = 2, .hidden = 4, .settle_ms = 5000});
    struct sim_copy *copy = fixture_copy(d, 1);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_start(d, 1);
    fixture_run_for(d, 10000);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_run_for(d, 10000);
    fixture_clone(d, 4, 1, copy);
    fixture_run_for(d, 150); /* Too short for the copy to be accepted. */
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_start(d, 1);
    sim_copy_free(copy);
    fixture_end(d);
}

/*
 * With two replicas, node 3 is rolled back to before any of its replicas existed. It has no record that it is a voter,
 * and in each group only one other node knows.
 */
void scenario_old_copy_of_two(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .founders = 2, .bits = 2, .replicas = 2});
    put_files(d, 1, 0, 5);
    fixture_join(d, 3, 1);
    script_require(s, fixture_ready(d, 3, 20000), "node 3 joins");
    struct sim_copy *copy = fixture_copy(d, 3);
    fixture_run_for(d, 20000);
    uint32_t held = 0;
    for (uint32_t group = 0; group < ALL_GROUPS; group++) {
        held += fixture_info(d, 3, group).here;
    }
    script_require(s, held > 0, "node 3 holds replicas");
    put_files(d, 1, 5, FILES - 5);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_roll_back(d, 3, copy, SIM_ENVS_ALL);
    fixture_start(d, 3);
    fixture_run_for(d, 60000);
    for (uint32_t node = 1; node <= 3; node++) {
        get_files(d, node, FILES);
    }
    sim_copy_free(copy);
    fixture_end(d);
}

static void put_all_back(struct sim_fixture *d, struct sim_copy *const copies[3]) {
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_roll_back(d, node, copies[node - 1], SIM_ENVS_ALL);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
}

/*
 * All three nodes are rolled back to copies taken one after another, with elections in between. Each has lost writes
 * that another one saw. If each retired its replicas, no data would remain. They must wait instead, and continue once a
 * consistent set of copies is restored.
 */
void scenario_all_old_copies(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct sim_copy *running[3], *last[3];
    uint64_t held[3][ALL_GROUPS];
    put_files(d, 1, 0, 10);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_run_for(d, 5000);
        running[node - 1] = fixture_copy(d, node);
        fixture_crash(d, 1 + node % 3, SIM_CRASH_PROCESS);
        fixture_run_for(d, 2000);
        fixture_start(d, 1 + node % 3);
    }
    fixture_run_for(d, 2000);
    for (uint32_t node = 1; node <= 3; node++) {
        for (uint32_t group = 0; group < ALL_GROUPS; group++) {
            held[node - 1][group] = fixture_info(d, node, group).replica;
        }
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        last[node - 1] = fixture_copy(d, node);
    }
    put_all_back(d, running);
    fixture_run_for(d, 20000);
    for (uint32_t node = 1; node <= 3; node++) {
        for (uint32_t group = 0; group < ALL_GROUPS; group++) {
            script_expect(s, s->failed || fixture_info(d, node, group).replica == held[node - 1][group],
                          "node %" PRIu32 " retires its replica of group %" PRIu32 ", which has no leader without it",
                          node, group);
        }
    }
    put_all_back(d, last);
    fixture_run_for(d, 10000);
    for (uint32_t node = 1; node <= 3; node++) {
        get_files(d, node, 10);
        sim_copy_free(last[node - 1]);
        sim_copy_free(running[node - 1]);
    }
    fixture_end(d);
}

static void name_in(struct sim_fixture *d, uint32_t group, uint32_t i, char out[USER_NAME_SIZE]) {
    for (uint32_t at = 0; at < 1000; at++) {
        snprintf(out, USER_NAME_SIZE, "name %" PRIu32 " of %" PRIu32, i, at);
        if (fixture_group(d, out) == group) {
            return;
        }
    }
}

static void put_in(struct sim_fixture *d, uint32_t node, uint32_t group) {
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        name_in(d, group, i, name);
        script_require(d->script, fixture_put(d, node, name, 100) == 0, "a file of group %" PRIu32 " is acknowledged",
                       group);
    }
}

/*
 * Three of five voters acknowledge writes. One of them is rolled back, and returns with the two that missed the writes.
 * One of those knows that it has lost data, but the copy cannot reach that node. The copy must stay passive until
 * enough voters have confirmed it.
 */
void scenario_old_copy_unreachable(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .replicas = 5, .bits = 1});
    fixture_run_for(d, 10000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 2000);
    struct sim_copy *copy = fixture_copy(d, 1);
    put_in(d, 1, 1);
    fixture_run_for(d, 3000);
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_run_for(d, 2000);
    put_in(d, 1, 2);
    for (uint32_t node = 1; node <= 5; node += node == 2 ? 3 : 1) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    fixture_roll_back(d, 1, copy, SIM_ENVS_ALL);
    fixture_cut(d, 1, 4, true);
    for (uint32_t node = 1; node <= 4; node += node == 1 ? 2 : 1) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 20000);
    fixture_cut(d, 1, 4, false);
    fixture_run_for(d, 5000);
    fixture_start(d, 2);
    fixture_start(d, 5);
    fixture_run_for(d, 20000);
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        name_in(d, 2, i, name);
        script_expect(s, fixture_get(d, 1 + i % 5, name) == 0, "'%s', which was acknowledged, is lost", name);
    }
    sim_copy_free(copy);
    fixture_end(d);
}

/*
 * An old copy also has an old member table. Some arcs are now led by members that it does not know and whose
 * connections it rejects, so it must not wait for their messages. If it is cut off from them, they cannot prove the
 * table to it either.
 */
static void old_table(struct script *s, bool is_cut_off) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 6, .founders = 3, .bits = 3});
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 3000);
    struct sim_copy *copy = fixture_copy(d, 1);
    for (uint32_t node = 4; node <= 6; node++) {
        fixture_join(d, node, 2);
        script_require(s, fixture_ready(d, node, 30000), "another node joins");
    }
    fixture_run_for(d, 20000); /* Arcs and leaderships move to the new nodes. */
    put_files(d, 2, 5, FILES - 5);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_roll_back(d, 1, copy, SIM_ENVS_ALL);
    for (uint32_t node = 4; node <= 6; node++) {
        fixture_cut(d, 1, node, is_cut_off);
    }
    fixture_start(d, 1);
    fixture_run_for(d, 20000);
    script_expect(s, s->failed || members_count(node_members(swarm_node(&d->stage.swarm, 1)->node)) == 6,
                  "the copy does not learn the new members");
    if (is_cut_off) {
        fixture_isolate(d, 1, false);
        fixture_run_for(d, 20000);
    }
    get_files(d, 1, FILES);
    sim_copy_free(copy);
    fixture_end(d);
}

void scenario_old_table(struct script *s) {
    old_table(s, false);
    old_table(s, true);
}

/* ---- lost journal records ---------------------------------------------------------------------------------------- */

/*
 * Files are acknowledged while node 3 is down. Node 1 then loses journal records, and node 2 fails. Nodes 1 and 3 are a
 * majority without the files, and must not report them as missing.
 */
static void lost_records(struct script *s, uint32_t behind, uint32_t count) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 3000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 2000);
    fixture_keep_records(d, 1);
    put_files(d, 1, 5, FILES - 5);
    fixture_lose_records(d, 1, behind, count);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_start(d, 3);
    fixture_start(d, 1);
    fixture_run_for(d, 6000);
    for (uint32_t i = 5; i < FILES; i += 6) {
        char name[USER_NAME_SIZE];
        file_name(name, i);
        struct fixture_call *call = fixture_send(d, 3, USER_GET, name, 0, CLIENT_ANY);
        bool gone = fixture_wait_response(d, call, 3000) && call->result.status == ERR_NOT_FOUND;
        script_expect(s, !gone, "file %" PRIu32 ", which was acknowledged, is lost with journal records", i);
    }
    fixture_start(d, 2);
    fixture_run_for(d, 20000);
    for (uint32_t node = 1; node <= 3; node++) {
        get_files(d, node, FILES);
    }
    fixture_end(d);
}

void scenario_journal_tail(struct script *s) {
    lost_records(s, 0, 20);
}

void scenario_journal_hole(struct script *s) {
    lost_records(s, 10, 20);
}

/*
 * A single node loses a record whose entry is already applied. It must keep the later records, of which no other copy
 * exists.
 */
void scenario_journal_applied(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 2});
    fixture_keep_records(d, 1);
    put_files(d, 1, 0, 20);
    fixture_run_for(d, 5000);
    uint32_t before = s->failed ? 0 : (uint32_t)sim_journal_since_mark(fixture_host(d, 1));
    put_files(d, 1, 20, FILES - 20);
    uint32_t kept = s->failed ? 1 : (uint32_t)sim_journal_since_mark(fixture_host(d, 1));
    script_require(s, kept > before && before > 10, "the lost record has predecessors and successors");
    fixture_lose_records(d, 1, s->failed ? 0 : kept - before + 5, 1);
    fixture_start(d, 1);
    fixture_run_for(d, 5000);
    get_files(d, 1, FILES);
    fixture_end(d);
}

/*
 * A node crashes milliseconds after its start, sometimes twice, and loses the journal records of these starts.
 * Whichever peers saw those incarnations, they must not take it for a clone.
 */
void scenario_journal_moment(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t lost = 0;
    put_files(d, 1, 0, 5);
    for (uint32_t round = 0; round < 80 && !s->failed; round++) {
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        fixture_keep_records(d, 1);
        for (uint32_t starts = 0; starts <= round % 2; starts++) {
            fixture_crash(d, 1, SIM_CRASH_PROCESS);
            fixture_start(d, 1);
            fixture_run_for(d, 1 + (round / 2 + 3 * starts) % 8);
        }
        uint32_t kept = sim_journal_since_mark(fixture_host(d, 1));
        if (kept > 0) {
            fixture_lose_records(d, 1, 0, kept);
            fixture_start(d, 1);
            lost++;
        }
        script_expect(s, fixture_ready(d, 1, 20000), "node 1 does not serve after losing records");
    }
    script_require(s, lost > 20, "records of a start are lost");
    get_files(d, 1, 5);
    fixture_end(d);
}

/* All records since the last start are lost, including that of the start itself. The other stores still record it. */
void scenario_journal_start(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_keep_records(d, 1);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_start(d, 1);
    fixture_run_for(d, 3000);
    put_files(d, 1, 5, 5);
    fixture_lose_records(d, 1, 0, s->failed ? 1 : sim_journal_since_mark(fixture_host(d, 1)));
    fixture_start(d, 1);
    fixture_run_for(d, 20000);
    for (uint32_t node = 1; node <= 3; node++) {
        get_files(d, node, 10);
    }
    fixture_end(d);
}

/*
 * Two nodes join, and node 1 loses the journal records about the first. It must not consider its member table current
 * just because it contains the second.
 */
void scenario_journal_members(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .founders = 3, .bits = 2});
    fixture_run_for(d, 3000);
    fixture_keep_records(d, 1);
    for (uint32_t node = 4; node <= 5; node++) {
        fixture_join(d, node, 2);
        script_require(s, fixture_ready(d, node, 30000), "another node joins");
    }
    uint32_t half = s->failed ? 1 : (uint32_t)sim_journal_since_mark(fixture_host(d, 1)) / 2;
    fixture_lose_records(d, 1, half, half);
    fixture_start(d, 1);
    fixture_run_for(d, 20000);
    put_files(d, 1, 0, 10);
    get_files(d, 4, 10);
    fixture_end(d);
}

static void note_replicas(struct sim_fixture *d, uint32_t node, uint64_t held[ALL_GROUPS]) {
    for (uint32_t group = 0; group < ALL_GROUPS; group++) {
        held[group] = fixture_info(d, node, group).replica;
    }
}

static void expect_replicas(struct sim_fixture *d, uint32_t node, const uint64_t held[ALL_GROUPS], const char *why) {
    for (uint32_t group = 0; group < ALL_GROUPS; group++) {
        script_expect(d->script, d->script->failed || fixture_info(d, node, group).replica == held[group],
                      "node %" PRIu32 " retires its replica of group %" PRIu32 ", %s", node, group, why);
    }
}

/*
 * Both nodes of a swarm lose acknowledged journal records in a power cut, and one restarts before the other. If each
 * retired its replicas in favour of the other's, no data would remain. Both must keep them and wait, and continue once
 * the disks are restored.
 */
void scenario_journals_both(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = 2});
    struct sim_copy *whole[2];
    uint64_t held[2][ALL_GROUPS];
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 3000);
    for (uint32_t node = 1; node <= 2; node++) {
        fixture_keep_records(d, node);
    }
    put_files(d, 1, 5, FILES - 5);
    for (uint32_t node = 1; node <= 2; node++) {
        note_replicas(d, node, held[node - 1]);
        fixture_crash(d, node, SIM_CRASH_POWER);
        whole[node - 1] = fixture_copy(d, node);
        fixture_lose_records(d, node, 10, 5);
    }
    for (uint32_t node = 1; node <= 2; node++) {
        fixture_start(d, node);
        fixture_run_for(d, 20000);
    }
    for (uint32_t node = 1; node <= 2; node++) {
        expect_replicas(d, node, held[node - 1], "although the other node has lost records too");
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_roll_back(d, node, whole[node - 1], SIM_ENVS_ALL);
        sim_copy_free(whole[node - 1]);
    }
    for (uint32_t node = 1; node <= 2; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 10000);
    get_files(d, 2, FILES);
    fixture_end(d);
}

/*
 * Only node 4 sees the last writes of node 1, and then fails. Node 1 is rolled back, and starts a new incarnation based
 * on the other nodes' knowledge. When node 4 returns, its older mark must not force another recovery.
 */
void scenario_clean_incarnation(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .replicas = 5, .bits = 2});
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 3000);
    struct sim_copy *copy = fixture_copy(d, 1);
    uint64_t held[ALL_GROUPS];
    note_replicas(d, 1, held);
    put_files(d, 1, 5, 5);
    fixture_run_for(d, 3000);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_cut(d, 1, 5, true); /* Node 5 completes the quorum, but does not see the progress of node 1. */
    fixture_run_for(d, 10000);
    for (uint32_t i = 0; i < 300; i++) {
        char name[USER_NAME_SIZE];
        file_name(name, 10 + i);
        script_require(s, fixture_put(d, 4, name, 100) == 0, "node 1 acknowledges a file");
    }
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_cut(d, 1, 5, false);
    fixture_roll_back(d, 1, copy, SIM_ENVS_ALL);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 40000);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_start(d, 1);
    fixture_run_for(d, 5000);
    uint64_t incarnation = s->failed ? 0 : copies_incarnation_mark(&d->stage.swarm, 2, 1).life.number;
    script_require(s, s->failed || incarnation > STARTS, "the old copy starts a new incarnation");
    for (uint32_t group = 0; group < ALL_GROUPS; group++) {
        script_expect(s, s->failed || fixture_info(d, 1, group).replica != held[group],
                      "the old copy keeps its replica of group %" PRIu32, group);
    }
    fixture_start(d, 4);
    fixture_run_for(d, 8000);
    script_expect(s, s->failed || copies_incarnation_mark(&d->stage.swarm, 2, 1).life.number == incarnation,
                  "the node recovers a second time");
    sim_copy_free(copy);
    fixture_end(d);
}

/* ---- clones ------------------------------------------------------------------------------------------------------ */

#define NAMES 12
#define CLONE_HOST 4 /* The host that runs the clone. */

static const struct fixture_options three_and_a_clone = {.nodes = CLONE_HOST, .founders = 3, .bits = 2};

/* Partitions nodes 1 and 2 from node 3 and the clone of node 1. For node 3, the clone has the address of node 1. */
static void cut_halves(struct sim_fixture *d, bool cut) {
    if (!d->script->failed) {
        sim_link_redirect(d->stage.swarm.sim, 3, 1, cut ? CLONE_HOST : 0);
    }
    for (uint32_t left = 1; left <= 2; left++) {
        for (uint32_t right = 3; right <= CLONE_HOST; right++) {
            fixture_cut(d, left, right, cut);
        }
    }
}

/* Starts node 1 and its clone on opposite sides of the partition. */
static struct sim_copy *start_clones(struct sim_fixture *d) {
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    struct sim_copy *copy = fixture_copy(d, 1);
    cut_halves(d, true);
    fixture_start(d, 1);
    fixture_clone(d, CLONE_HOST, 1, copy);
    return copy;
}

static void request_for_names(struct sim_fixture *d, const uint32_t nodes[2], uint64_t ms, uint32_t ret_won[2]) {
    struct fixture_call *calls[2][NAMES];
    for (uint32_t i = 0; i < NAMES; i++) {
        char name[USER_NAME_SIZE];
        file_name(name, 100 + i);
        for (int side = 0; side < 2; side++) {
            calls[side][i] = fixture_send(d, nodes[side], USER_PUT, name, 100, CLIENT_ABSENT);
        }
    }
    fixture_run_for(d, ms);
    for (uint32_t i = 0; i < NAMES && !d->script->failed; i++) {
        bool won[2];
        for (int side = 0; side < 2; side++) {
            won[side] = calls[side][i]->done && calls[side][i]->result.status == 0;
            ret_won[side] += won[side];
        }
        script_expect(d->script, !won[0] || !won[1], "name %" PRIu32 " is created on both sides of a partition", i);
    }
}

void scenario_clone_cut(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three_and_a_clone);
    uint32_t won[2] = {0};
    struct sim_copy *copy = start_clones(d);
    fixture_run_for(d, 3000);
    request_for_names(d, (const uint32_t[2]){2, 3}, 20000, won);
    script_require(s, won[0] > 0, "the original and its neighbour are a majority");
    cut_halves(d, false);
    fixture_run_for(d, 20000);
    script_expect(s, fixture_exited_as_clone(d, CLONE_HOST) && !fixture_exited_as_clone(d, 1),
                  "the clone keeps running, or the original exits");
    sim_copy_free(copy);
    fixture_end(d);
}

/* Like clone-cut, but node 2 accepts no connections. Without node 3 as a relay, only an offer of node 2 can report
 * the original to the clone. */
static void clone_called_back(struct script *s, bool has_relay) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .founders = 3, .bits = 2, .hidden = 2});
    struct sim_copy *copy = start_clones(d);
    fixture_run_for(d, 10000);
    if (has_relay) {
        cut_halves(d, false);
    } else {
        fixture_cut(d, 3, CLONE_HOST, true);
        fixture_isolate(d, 2, false); /* Node 3 still passes on the address of the clone. */
    }
    fixture_run_for(d, 90000);
    script_expect(s, fixture_exited_as_clone(d, CLONE_HOST) != fixture_exited_as_clone(d, 1),
                  "both the clone and the original run, or neither does");
    cut_halves(d, false);
    sim_copy_free(copy);
    fixture_end(d);
}

void scenario_clone_called_back(struct script *s) {
    clone_called_back(s, true);
    clone_called_back(s, false);
}

/*
 * Node 3 has accepted the clone. When the partition heals, it reaches the original first, and the clone later. The
 * original must not exit yet: its arcs have no quorum without it until node 3 reaches node 2.
 */
void scenario_clone_met(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three_and_a_clone);
    struct sim_copy *copy = start_clones(d);
    fixture_run_for(d, 5000);
    fixture_cut(d, 3, CLONE_HOST, true);
    fixture_run_for(d, 5000);
    fixture_cut(d, 1, 3, false);
    fixture_run_for(d, 5000);
    fixture_cut(d, 3, CLONE_HOST, false);
    fixture_run_for(d, 10000);
    script_expect(s, !fixture_exited_as_clone(d, 1), "the original exits while its arcs have no leader without it");
    cut_halves(d, false);
    fixture_run_for(d, 20000);
    script_expect(s, fixture_exited_as_clone(d, CLONE_HOST) != fixture_exited_as_clone(d, 1),
                  "both the clone and the original run, or neither does");
    get_files(d, 2, 5);
    sim_copy_free(copy);
    fixture_end(d);
}

/*
 * Node 2 was isolated with a clone of node 3 while the swarm changed. It now rejects the original. Without a proof of
 * the table, it still needs the original's report beside that of node 1.
 */
static void refused_reports(struct script *s, bool has_proof) {
    const uint32_t newcomer = CLONE_HOST + 1;
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = newcomer, .founders = 3, .bits = 4});
    put_files(d, 1, 0, 5);
    fixture_crash(d, 3, SIM_CRASH_PROCESS);
    struct sim_copy *copy = fixture_copy(d, 3);
    fixture_isolate(d, 2, true);
    fixture_isolate(d, CLONE_HOST, true);
    fixture_start(d, 3);
    if (!s->failed) {
        sim_link_redirect(d->stage.swarm.sim, 2, 3, CLONE_HOST);
    }
    fixture_cut(d, 2, CLONE_HOST, false);
    fixture_clone(d, CLONE_HOST, 3, copy);
    fixture_run_for(d, 5000);
    fixture_crash(d, CLONE_HOST, SIM_CRASH_PROCESS);
    fixture_join(d, newcomer, 1);
    script_expect(s, fixture_ready(d, newcomer, 30000), "the new node is not ready");
    fixture_run_for(d, 20000);
    if (!has_proof) {
        fixture_spoil_proof(d, 1, newcomer);
        fixture_start(d, 1);
        fixture_run_for(d, 5000);
    }
    if (!s->failed) {
        sim_link_redirect(d->stage.swarm.sim, 2, 3, 0);
    }
    fixture_isolate(d, 2, false);
    fixture_cut(d, 2, newcomer, !has_proof);
    fixture_run_for(d, 10000);
    script_expect(s, s->failed || members_count(node_members(swarm_node(&d->stage.swarm, 2)->node)) == 4,
                  "node 2 does not learn of the new member");
    fixture_cut(d, 2, newcomer, false);
    fixture_run_for(d, 20000);
    get_files(d, 2, 5);
    sim_copy_free(copy);
    fixture_end(d);
}

void scenario_refused_reports(struct script *s) {
    refused_reports(s, true);
    refused_reports(s, false);
}

static uint64_t replica_of(struct sim_fixture *d, uint32_t node, uint32_t group) {
    return fixture_info(d, node, group).replica;
}

/* A clone starts while the other nodes are connected to the original. The clone must exit without any effect. */
void scenario_clone_late(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three_and_a_clone);
    uint32_t group = fixture_group(d, "file 0");
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    fixture_crash(d, 3, SIM_CRASH_PROCESS);
    struct sim_copy *copy = fixture_copy(d, 3);
    fixture_start(d, 3);
    fixture_run_for(d, 3000);
    uint64_t before = replica_of(d, 3, group);
    fixture_clone(d, CLONE_HOST, 3, copy);
    fixture_run_for(d, 3000);
    put_files(d, 1, 5, 5);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_exited_as_clone(d, CLONE_HOST) && !fixture_exited_as_clone(d, 3),
                  "a clone keeps running beside its original");
    script_expect(s, replica_of(d, 3, group) == before, "a clone causes the original's replica to be rebuilt");
    put_files(d, 3, 10, 5);
    sim_copy_free(copy);
    fixture_end(d);
}

/*
 * An old copy starts right after its node crashed, so the previous incarnation still seems to be running. One peer
 * reports that at once, and a paused peer much later. The node must not exit as a clone.
 */
void scenario_old_copy_doubted(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    struct sim_copy *copy = fixture_copy(d, 1);
    put_files(d, 1, 5, 5);
    fixture_run_for(d, 2000);
    fixture_pause_one(d, 2, 5000);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_roll_back(d, 1, copy, SIM_ENVS_ALL);
    fixture_start(d, 1);
    fixture_run_for(d, 20000);
    script_expect(s, !fixture_exited_as_clone(d, 1), "a node exits as a clone of its previous incarnation");
    get_files(d, 1, 10);
    sim_copy_free(copy);
    fixture_end(d);
}

/*
 * The original has lost journal records and is isolated, so it cannot recover. Meanwhile the swarm accepts a copy of it
 * and rebuilds that copy's replicas. The original must exit.
 */
void scenario_clone_of_lossy(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three_and_a_clone);
    fixture_keep_records(d, 3);
    put_files(d, 1, 0, FILES);
    fixture_lose_records(d, 3, 10, 5);
    fixture_isolate(d, 3, true);
    fixture_start(d, 3);
    fixture_run_for(d, 2000);
    struct sim_copy *copy = fixture_copy(d, 3);
    fixture_clone(d, CLONE_HOST, 3, copy);
    fixture_run_for(d, 5000);
    fixture_isolate(d, 3, false);
    fixture_run_for(d, 30000);
    script_expect(s, fixture_exited_as_clone(d, 3) && !fixture_exited_as_clone(d, CLONE_HOST),
                  "a superseded original keeps running");
    get_files(d, 2, FILES);
    sim_copy_free(copy);
    fixture_end(d);
}

/* Counts the arcs that lack a quorum because the node's replicas are passive. */
static uint32_t blocked_arcs(struct sim_fixture *d, uint32_t node) {
    if (d->script->failed || !sim_host_up(fixture_host(d, node))) {
        return 0;
    }
    return groups_blocked(node_groups(swarm_node(&d->stage.swarm, node)->node));
}

void scenario_moved(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t group = fixture_group(d, "file 0");
    put_files(d, 1, 0, 5);
    uint64_t before[3];
    for (uint32_t node = 1; node <= 3; node++) {
        before[node - 1] = replica_of(d, node, group);
    }
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_move(d, 2);
    for (int i = 0; i < 2; i++) { /* The directory still counts as a copy at the second start. */
        fixture_crash(d, 2, SIM_CRASH_PROCESS);
        fixture_start(d, 2);
        fixture_run_for(d, 4000);
    }
    struct fixture_call *call = fixture_send(d, 1, USER_PUT, "alone", 100, CLIENT_ANY);
    script_expect(s, !fixture_wait_response(d, call, 5000), "a copy acts before its peers have confirmed it");
    script_expect(s, blocked_arcs(d, 2) == ALL_GROUPS - 1, "a passive copy does not count the arcs that wait for it");
    script_expect(s, blocked_arcs(d, 1) == 0, "an active node counts arcs as waiting for it");
    fixture_start(d, 3);
    script_expect(s, fixture_wait_response(d, call, 20000), "a copy stays passive after its peers have confirmed it");
    put_files(d, 2, 5, 5);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
        fixture_move(d, node);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
        fixture_run_for(d, 1000);
    }
    fixture_run_for(d, 10000);
    get_files(d, 3, 10);
    for (uint32_t node = 1; node <= 3; node++) {
        script_expect(s, replica_of(d, node, group) == before[node - 1], "a complete copy is rebuilt");
    }
    fixture_end(d);
}

/*
 * The peers report the moved node's previous incarnation as running, and are then paused. When they resume, their
 * knowledge is stale, and must not make the node exit.
 */
void scenario_moved_held_up(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_move(d, 2);
    fixture_start(d, 2);
    fixture_run_for(d, 100);
    fixture_pause_one(d, 1, 5000);
    fixture_pause_one(d, 3, 5000);
    fixture_run_for(d, 20000);
    script_expect(s, !fixture_exited_as_clone(d, 2), "a node exits as a clone after its peers were paused");
    get_files(d, 2, 5);
    fixture_end(d);
}

/* A pause extends the timeouts of node 1, and another one delays the last ping of the node that then moves. */
void scenario_moved_starved(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_pause_one(d, 1, 3000);
    fixture_run_for(d, 3500);
    fixture_pause_one(d, 1, 2000);
    fixture_run_for(d, 500);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_move(d, 2);
    fixture_start(d, 2);
    fixture_run_for(d, 20000);
    script_expect(s, !fixture_exited_as_clone(d, 2), "a moved node exits as a clone beside a starved peer");
    get_files(d, 2, 5);
    fixture_end(d);
}

/* Counts the node's replicas that are active, as opposed to passive until confirmed. */
static uint32_t active_hosts(struct sim_fixture *d, uint32_t node) {
    const struct swarm_node *n = swarm_node(&d->stage.swarm, node);
    uint32_t all = 0, alone = 0, idle = 0;
    if (!d->script->failed && n->node && n->ready) {
        idle = groups_count_passive(node_groups(n->node), &all, &alone);
    }
    return all - idle;
}

/*
 * All hosts are paused before the peers detect that the moved node's previous incarnation is gone. They still have not
 * detected it when they resume.
 */
void scenario_moved_paused(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_move(d, 2);
    fixture_start(d, 2);
    fixture_run_for(d, 150);
    fixture_pause(d, 8000);
    fixture_run_for(d, 20000);
    script_expect(s, s->failed || active_hosts(d, 2) > 0, "a node stays passive after it was moved and paused");
    get_files(d, 2, 5);
    fixture_end(d);
}

/*
 * A node moves so quickly that a peer reports its previous incarnation as running. That peer then fails, and its report
 * must not keep the node passive forever.
 */
void scenario_moved_doubted(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 4});
    put_files(d, 1, 0, 5);
    fixture_run_for(d, 2000);
    uint32_t before = active_hosts(d, 2);
    for (uint32_t node = 3; node <= 5; node++) {
        fixture_cut(d, 2, node, true);
    }
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_move(d, 2);
    fixture_start(d, 2);
    fixture_run_for(d, 350);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    for (uint32_t node = 3; node <= 5; node++) {
        fixture_cut(d, 2, node, false);
    }
    fixture_run_for(d, 30000);
    script_require(s, before > 0, "node 2 holds replicas");
    script_expect(s, s->failed || active_hosts(d, 2) > 0, "a failed peer's report keeps a node passive forever");
    fixture_end(d);
}
