/* Scenarios about hung and slow disks, power cuts, and the durability of acknowledged writes. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define CHUNKY 300000 /* Bytes. Large enough to be stored in chunks. */
#define SOON_MS 10000

static const struct fixture_options three = {.nodes = 3, .bits = 2};

/* ---- hung disks -------------------------------------------------------------------------------------------------- */

void scenario_hung_disk(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t group = fixture_group(d, "a");
    uint32_t leader = fixture_leader(d, group);
    uint32_t other = fixture_other(d, leader, 0);
    script_expect(s, fixture_put(d, other, "a", 100) == 0, "a put fails without faults");
    fixture_hang(d, leader, 60000);
    struct fixture_call *call = fixture_send(d, other, USER_PUT, "a", 100, CLIENT_ANY);
    uint32_t next = fixture_other_leader(d, group, leader, SOON_MS);
    script_expect(s, next != 0, "a leader with a hung disk keeps its leadership");
    script_require(s, s->failed || sim_host_up(fixture_host(d, leader)), "the leader runs while its disk hangs");
    script_expect(s, fixture_wait_response(d, call, SOON_MS), "nothing can be stored while a leader's disk hangs");
    script_expect(s, !call || call->result.status == 0, "a put fails while one disk hangs");
    script_expect(s, fixture_get(d, other, "a") == 0, "a get fails while one disk hangs");
    fixture_end(d);
}

/* Only the leader's state store hangs. Its log still commits, but it cannot apply the removal and return a result. */
void scenario_hung_state(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint32_t group = fixture_group(d, "a");
    script_expect(s, fixture_put(d, 1, "a", 100) == 0, "a put fails without faults");
    fixture_run_for(d, 10000); /* Lets the leaders move to their preferred nodes. */
    uint32_t leader = fixture_leader(d, group);
    uint32_t other = fixture_other(d, leader, 0);
    fixture_hang_one(d, leader, DISK_META, 60000);
    struct fixture_call *call = fixture_send(d, other, USER_REMOVE, "a", 0, CLIENT_ANY);
    uint32_t next = fixture_other_leader(d, group, leader, 2 * SOON_MS);
    script_expect(s, next != 0, "a leader whose state store hangs keeps its leadership");
    script_require(s, s->failed || sim_host_up(fixture_host(d, leader)), "the leader runs while its state store hangs");
    script_expect(s, fixture_wait_response(d, call, SOON_MS), "a removal stalls while a leader's state store hangs");
    script_expect(s, !call || call->result.status == 0, "a removal fails while one state store hangs");
    script_expect(s, fixture_put(d, other, "a", 100) == 0, "a put fails while one state store hangs");
    script_expect(s, fixture_get(d, other, "a") == 0, "a get fails while one state store hangs");
    fixture_run_for(d, SOON_MS);
    script_expect(s, s->failed || !peers_alive(node_peers(swarm_node(&d->stage.swarm, other)->node), leader),
                  "a node whose state store hangs stays reachable");
    fixture_end(d);
}

/* Each chunk is on three of five nodes. One holder's disk suddenly takes seconds, and no get may wait for it. */
void scenario_late_copy(struct script *s) {
    enum { FILES = 12, LATE_MS = 4000 };
    static const struct fixture_options five = {.nodes = 5, .bits = 2};
    struct sim_fixture *d = sim_fixture_new(s, &five);
    char name[16];
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "f%d", i);
        script_expect(s, fixture_put(d, 1, name, CHUNKY) == 0, "a put fails without faults");
    }
    for (uint32_t node = 1; node <= 5; node++) { /* Lets every node measure its peers' latency. */
        for (int i = 0; i < FILES; i++) {
            (void)snprintf(name, sizeof(name), "f%d", i);
            script_expect(s, fixture_get(d, node, name) == 0, "a get fails without faults");
        }
    }
    fixture_hang_one(d, 1, DISK_CHUNKS, LATE_MS);
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "f%d", i);
        struct fixture_call *call = fixture_send(d, 2 + (uint32_t)i % 4, USER_GET, name, 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, call, LATE_MS / FILES), "a get waits for a copy that is late");
        script_expect(s, !call || call->result.status == 0, "a get fails while one copy is late");
    }
    fixture_end(d);
}

/* Only the chunk store hangs. The node must keep serving from the other nodes' copies. */
void scenario_hung_chunks(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "a", CHUNKY) == 0, "a put fails without faults");
    fixture_run_for(d, 2000);
    fixture_hang_one(d, 1, DISK_CHUNKS, 120000);
    struct fixture_call *first = fixture_send(d, 1, USER_GET, "a", 0, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, first, SOON_MS), "a get waits for a disk that hangs");
    script_expect(s, !first || first->result.status == 0, "a get fails while one chunk store hangs");
    for (int i = 0; i < 20; i++) {
        struct fixture_call *get = fixture_send(d, 1 + i % 3, USER_GET, "a", 0, CLIENT_ANY);
        struct fixture_call *put = fixture_send(d, 1 + i % 3, USER_PUT, "b", CHUNKY, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, get, SOON_MS) && get->result.status == 0,
                      "a get fails at a hung disk");
        script_expect(s, fixture_wait_response(d, put, SOON_MS) && put->result.status == 0,
                      "a put fails at a hung disk");
        fixture_run_for(d, 2000);
    }
    fixture_end(d);
}

/* Finds a file name that belongs to this group. */
static void find_name(struct sim_fixture *d, uint32_t group, char *out, size_t out_size) {
    for (int i = 0; i < 1000; i++) {
        snprintf(out, out_size, "turn %d", i);
        if (fixture_group(d, out) == group) {
            return;
        }
    }
}

/* Each group gets a request, because a hung disk may go unnoticed while it is idle. */
void scenario_hung_disks_in_turn(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 2});
    uint32_t deposed = 0;
    fixture_start_workload(d);
    for (uint32_t group = 1; group <= 4; group++) {
        char name[USER_NAME_SIZE];
        uint32_t leader = fixture_leader(d, group);
        find_name(d, group, name, sizeof(name));
        fixture_hang(d, leader, 12000);
        struct fixture_call *call = fixture_send(d, fixture_other(d, leader, 0), USER_PUT, name, 100, CLIENT_ANY);
        uint32_t next = fixture_other_leader(d, group, leader, SOON_MS);
        script_expect(s, next != 0, "group %" PRIu32 " stays with a leader whose disk hangs", group);
        script_expect(s, fixture_wait_response(d, call, SOON_MS) && call->result.status == 0,
                      "nothing can be stored while the disk of a leader hangs");
        deposed += next != 0;
        fixture_run_for(d, 15000);
    }
    script_require(s, deposed == 4, "every group lost a leader");
    fixture_end(d);
}

/* ---- power cuts -------------------------------------------------------------------------------------------------- */

static void cut_all(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
}

static void start_all(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        fixture_start(d, node);
    }
}

/* The power fails in the same event in which the client receives the acknowledgement. */
void scenario_power_cut_single(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1});
    for (uint32_t i = 0; i < 12; i++) {
        enum disk_env slow = (enum disk_env)(i % DISK_ENVS);
        fixture_slow(d, slow, 300);
        uint64_t size = i % 2 == 0 ? 100 : CHUNKY;
        struct fixture_call *call = fixture_send(d, 1, USER_PUT, "a", size, CLIENT_ANY);
        script_require(s, fixture_wait_response(d, call, 60000) && call->result.status == 0, "a put is acknowledged");
        cut_all(d);
        fixture_slow(d, slow, 1);
        fixture_run_for(d, 100);
        start_all(d);
        fixture_run_for(d, 3000);
        script_expect(s, fixture_get(d, 1, "a") == 0, "an acknowledged file is lost in a power cut");
    }
    fixture_end(d);
}

void scenario_power_cut_all(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 3});
    for (uint32_t i = 0; i < 9; i++) {
        char name[USER_NAME_SIZE];
        enum disk_env slow = (enum disk_env)(i % DISK_ENVS);
        snprintf(name, sizeof(name), "a %" PRIu32, i);
        fixture_slow(d, slow, 300);
        struct fixture_call *call = fixture_send(d, 1 + i % 5, USER_PUT, name, i % 2 == 0 ? CHUNKY : 100, CLIENT_ANY);
        script_require(s, fixture_wait_response(d, call, 60000) && call->result.status == 0, "a put is acknowledged");
        cut_all(d);
        fixture_slow(d, slow, 1);
        fixture_run_for(d, 500);
        start_all(d);
        fixture_run_for(d, 5000);
        script_expect(s, fixture_get(d, 1 + (i + 1) % 5, name) == 0, "an acknowledged file is lost in a power cut");
    }
    fixture_end(d);
}

void scenario_blackout(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 3});
    fixture_start_workload(d);
    for (int i = 0; i < 4; i++) {
        fixture_run_for(d, 8000);
        cut_all(d);
        fixture_run_for(d, 2000);
        start_all(d);
    }
    fixture_run_for(d, 8000);
    script_require(s, d->stage.history.pending > 0, "a request is in flight when the power fails");
    fixture_end(d);
}

static bool no_chunks(const void *ctx) {
    return fixture_rows(*(struct sim_fixture *const *)ctx, 1, DISK_CHUNKS, TABLE_CHUNKS) == 0;
}

/*
 * A chunk's last reference is removed and its bytes are deleted. A new put then stores it again. A power cut loses the
 * applied state of both, and replaying the removal from the log must not delete the bytes.
 */
void scenario_stored_again(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 0, .replicas = 1});
    uint32_t group = fixture_group(d, "a"), taken_back = 0;
    for (uint32_t i = 0; i < 16; i++) {
        struct fixture_call *put = fixture_send(d, 1, USER_PUT, "a", CHUNKY, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, put, 60000) && put->result.status == 0, "a put fails without faults");
        fixture_run_for(d, 3000);
        uint64_t before = fixture_info(d, 1, group).saved;
        struct fixture_call *rm = fixture_send(d, 1, USER_REMOVE, "a", 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, rm, 60000) && rm->result.status == 0,
                      "a removal fails without faults");
        script_expect(s, fixture_run_until(d, 60000, no_chunks, &d), "the chunks of a removed file stay");
        struct fixture_call *again = fixture_send_same(d, 1, put, "b");
        script_expect(s, fixture_wait_response(d, again, 60000) && again->result.status == 0,
                      "a put fails without faults");
        /* If the durable applied index has not moved, the restart replays the removal. */
        taken_back += !s->failed && fixture_info(d, 1, group).saved == before;
        cut_all(d);
        fixture_run_for(d, 100);
        start_all(d);
        fixture_run_for(d, 3000);
        script_expect(s, fixture_get(d, 1, "b") == 0, "a file that was stored again is lost in a power cut");
        (void)fixture_send(d, 1, USER_REMOVE, "b", 0, CLIENT_ANY);
        fixture_run_for(d, 3000);
    }
    script_require(s, taken_back > 0, "a power cut loses the applied removal");
    fixture_end(d);
}

/* ---- I1: a replica's state and its applied index are atomic ------------------------------------------------------ */

struct lag {
    struct sim_fixture *sim_fixture;
    uint32_t node, group;
};

static bool lags(const void *ctx) {
    const struct lag *l = ctx;
    struct groups_info info = fixture_info(l->sim_fixture, l->node, l->group);
    return info.here && info.commit > info.applied;
}

static void cut_all_power(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
}

/* No replica can get these entries from another one, so each journal must still have them. */
static void crash_before_saving(struct sim_fixture *d, uint32_t group) {
    struct script *s = d->script;
    struct groups_info info = {0};
    for (int i = 0; i < 50 && info.applied < info.saved + 3; i++) {
        script_expect(s, fixture_put(d, 1, "unsaved", 40) == 0, "a put fails");
        info = fixture_info(d, 1, group);
    }
    script_require(s, s->failed || info.applied > info.saved, "the state has entries that are not durable");
    cut_all_power(d);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 5000);
    const int rc = fixture_get(d, 1, "unsaved");
    script_expect(s, rc == 0, "after all nodes have lost power, a get returns %s", err_name(rc));
}

static bool is_loaded(const void *ctx) {
    const struct lag *l = ctx;
    return fixture_info(l->sim_fixture, l->node, l->group).here;
}

/* A replica that resumes at an earlier index would apply some entries twice. */
static void crash_after_saving(struct sim_fixture *d, uint32_t group) {
    struct script *s = d->script;
    script_expect(s, fixture_put(d, 1, "saved", 40) == 0, "a put fails");
    fixture_run_for(d, 5000);
    const uint64_t saved = fixture_info(d, 1, group).saved;
    cut_all_power(d);
    fixture_start(d, 1);
    script_require(s, fixture_run_until(d, 5000, is_loaded, &(const struct lag){d, 1, group}), "the node starts");
    script_expect(s, fixture_info(d, 1, group).saved >= saved, "a state is ahead of its applied index");
    fixture_start(d, 2);
    fixture_start(d, 3);
}

void scenario_applied_apart(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    uint32_t group = fixture_group(d, "a"), hit = 0;
    fixture_slow(d, DISK_META, 40);
    for (uint32_t i = 0; i < 30; i++) {
        const struct lag lag = {d, 1 + i % 3, group};
        uint32_t requested = fixture_other(d, lag.node, 0);
        struct fixture_call *calls[3] = {fixture_send(d, requested, USER_PUT, "a", 40, CLIENT_ANY),
                                         fixture_send(d, requested, USER_PUT, "b", 40, CLIENT_ABSENT),
                                         fixture_send(d, requested, USER_REMOVE, "b", 0, CLIENT_ANY)};
        hit += fixture_run_until(d, 2000, lags, &lag);
        fixture_crash(d, lag.node, i % 2 == 0 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        fixture_run_for(d, 50);
        fixture_start(d, lag.node);
        for (int k = 0; k < 3; k++) {
            script_expect(s, fixture_wait_response(d, calls[k], 60000), "a request gets no response");
        }
        fixture_run_for(d, 500);
    }
    fixture_slow(d, DISK_META, 1);
    script_require(s, hit >= 10, "replicas crashed between commit and application, %" PRIu32 " times", hit);
    fixture_run_for(d, 5000);
    crash_before_saving(d, group);
    crash_after_saving(d, group);
    fixture_end(d);
}

/* ---- mass deletion ----------------------------------------------------------------------------------------------- */

#define MANY 240
#define ONE_PIECE 60000     /* Bytes. Fits in one row of the chunk store. */
#define DELETES_SLOWLY 600u /* Slowdown factor: about 55 ms per chunk, and 13 s for all. */
#define BESIDE_MS 5000      /* Time limit for a put during the deletions. */

/* All files are removed on disks that delete slowly. The next put must not wait for the deletions. */
void scenario_much_to_delete(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct fixture_call *calls[MANY];
    char name[USER_NAME_SIZE];
    for (uint32_t i = 0; i < MANY; i++) {
        snprintf(name, sizeof(name), "%" PRIu32, i);
        calls[i] = fixture_send(d, 1 + i % 3, USER_PUT, name, ONE_PIECE, CLIENT_ANY);
    }
    for (uint32_t i = 0; i < MANY; i++) {
        script_expect(s, fixture_wait_response(d, calls[i], SOON_MS) && calls[i]->result.status == 0,
                      "a file cannot be stored");
    }
    const struct fixture_call *last = calls[MANY - 1];
    fixture_slow(d, DISK_CHUNKS, DELETES_SLOWLY);
    for (uint32_t i = 0; i < MANY && !s->failed; i++) {
        calls[i] = fixture_send(d, 1 + i % 3, USER_REMOVE, calls[i]->request.name, 0, CLIENT_ANY);
    }
    for (uint32_t i = 0; i < MANY; i++) {
        script_expect(s, fixture_wait_response(d, calls[i], SOON_MS), "a file cannot be removed");
    }
    fixture_run_for(d, 1000); /* Lets the nodes release the chunk references. */
    struct fixture_call *next = fixture_send(d, 1, USER_PUT, "next", ONE_PIECE, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, next, BESIDE_MS) && next->result.status == 0,
                  "a put waits for a mass deletion");
    script_require(s, fixture_rows(d, 1, DISK_CHUNKS, TABLE_CHUNKS) > MANY / 2, "most chunks are still to be deleted");
    struct fixture_call *again = fixture_send_same(d, 1, last, "again"); /* Cancels the deletion of its chunk. */
    script_expect(s, fixture_wait_response(d, again, SOON_MS) && again->result.status == 0, "a file cannot be stored");
    fixture_slow(d, DISK_CHUNKS, 1);
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_rows(d, 1, DISK_CHUNKS, TABLE_CHUNKS) == 2,
                  "unreferenced chunks are not deleted, or a referenced one is");
    fixture_end(d);
}

/* ---- I6: acknowledged chunks are on a majority ------------------------------------------------------------------- */

/*
 * One of three disks lags far behind. The power fails at the acknowledgement, and one of the two other nodes stays
 * down.
 */
void scenario_stored_on_one(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    for (uint32_t i = 0; i < 6; i++) {
        char name[USER_NAME_SIZE];
        uint32_t lame = 1 + i % 3, away = 1 + (i + 1 + i / 3) % 3;
        snprintf(name, sizeof(name), "stored %" PRIu32, i);
        sim_disk_slow(fixture_host(d, lame), DISK_CHUNKS, 3000);
        struct fixture_call *call = fixture_send(d, away, USER_PUT, name, 2 * CHUNKY, CLIENT_ANY);
        script_require(s, fixture_wait_response(d, call, 60000) && call->result.status == 0, "a put is acknowledged");
        script_require(s,
                       s->failed || fixture_rows(d, lame, DISK_CHUNKS, TABLE_CHUNKS) <
                                        fixture_rows(d, away, DISK_CHUNKS, TABLE_CHUNKS),
                       "one disk lacks an acknowledged chunk");
        cut_all(d);
        sim_disk_slow(fixture_host(d, lame), DISK_CHUNKS, 1);
        fixture_run_for(d, 500);
        for (uint32_t node = 1; node <= 3; node++) {
            if (node != away) {
                fixture_start(d, node);
            }
        }
        fixture_run_for(d, 5000);
        script_expect(s, fixture_get(d, lame, name) == 0, "an acknowledged chunk was on one disk only");
        fixture_start(d, away);
        fixture_run_for(d, 5000);
    }
    fixture_end(d);
}
