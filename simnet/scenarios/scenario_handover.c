/* Scenarios about interrupted background work: log truncation, releasing references, and moving chunks. */
#include <inttypes.h>
#include <stdio.h>

#include "node/files/files.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/sim.h"

#define CHUNKY 60000 /* Bytes. One chunk, too large to be stored inline. */
#define FILES 24

static void name_of(uint32_t i, char out[USER_NAME_SIZE]) {
    snprintf(out, USER_NAME_SIZE, "kept %" PRIu32, i);
}

static void put_files(struct sim_fixture *d, uint32_t count, uint32_t nodes) {
    for (uint32_t i = 0; i < count; i++) {
        char name[USER_NAME_SIZE];
        name_of(i, name);
        script_expect(d->script, fixture_put(d, 1 + i % nodes, name, CHUNKY) == 0, "a put fails without faults");
    }
}

/* ---- logs -------------------------------------------------------------------------------------------------------- */

struct tail { /* The end of one replica's log. */
    struct sim_fixture *sim_fixture;
    uint32_t node, group;
    uint64_t last;
};

static uint64_t last_of(struct sim_fixture *d, uint32_t node, uint32_t group, uint64_t *ret_durable) {
    const struct node *n = swarm_node(&d->stage.swarm, node)->node;
    struct groups_summary summary = {0};
    struct raft_status status = {0};
    if (n) {
        groups_summary(node_groups(n), group, &summary);
    }
    if (summary.raft) {
        raft_status(summary.raft, &status);
        *ret_durable = raft_durable(summary.raft);
    }
    return status.last;
}

static bool is_longer(const void *ctx) {
    const struct tail *t = ctx;
    uint64_t durable = 0, last = last_of(t->sim_fixture, t->node, t->group, &durable);
    return last >= t->last && durable == last;
}

/* Returns whether the log has been truncated, and its new entries are durable. */
static bool is_shorter(const void *ctx) {
    const struct tail *t = ctx;
    uint64_t durable = 0, last = last_of(t->sim_fixture, t->node, t->group, &durable);
    return last > 0 && last < t->last && durable == last;
}

void scenario_truncated(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    uint32_t group = fixture_group(d, "a"), old = fixture_leader(d, group);
    struct tail tail = {.sim_fixture = d, .node = old, .group = group};
    uint64_t durable = 0;
    fixture_isolate(d, old, true);
    tail.last = s->failed ? 0 : last_of(d, old, group, &durable) + 12;
    for (int i = 0; i < 12; i++) {
        (void)fixture_send(d, old, USER_PUT, "a", 100, CLIENT_ANY);
    }
    script_require(s, fixture_run_until(d, 1000, is_longer, &tail), "the isolated leader has entries of its own");
    script_require(s, fixture_other_leader(d, group, old, 10000) != 0, "another leader is elected");
    /* Otherwise the node would propose the puts again, and its log would not shrink. */
    fixture_run_for(d, FILES_TIMEOUT_MS);
    fixture_isolate(d, old, false);
    script_require(s, fixture_run_until(d, 10000, is_shorter, &tail), "the log is truncated");
    fixture_crash(d, old, SIM_CRASH_POWER);
    fixture_run_for(d, 100);
    fixture_start(d, old);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_put(d, old, "a", 100) == 0, "nothing can be stored after a truncation and a restart");
    fixture_end(d);
}

/* ---- removals ---------------------------------------------------------------------------------------------------- */

#define ARC_BITS 4

static uint32_t groups_shared(struct sim_fixture *d, uint32_t a, uint32_t b) {
    uint32_t count = 0;
    for (uint32_t group = 1; group <= 1u << ARC_BITS; group++) {
        count += fixture_info(d, a, group).here && fixture_info(d, b, group).here;
    }
    return count;
}

/* Finds the two nodes that share the most groups. An arbitrary pair may share none. */
static void find_pair(struct sim_fixture *d, uint32_t ret_pair[2]) {
    uint32_t most = 0;
    ret_pair[0] = 4;
    ret_pair[1] = 5;
    for (uint32_t a = 1; a <= 5; a++) {
        for (uint32_t b = a + 1; b <= 5; b++) {
            uint32_t shared = groups_shared(d, a, b);
            if (shared > most) {
                most = shared;
                ret_pair[0] = a;
                ret_pair[1] = b;
            }
        }
    }
}

/*
 * Two nodes are isolated, so the groups that they share have no quorum. The releases of removed files' chunks in those
 * groups must wait in the outbox, long after the removing requests have timed out.
 */
void scenario_outbox_alone(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = ARC_BITS, .settle_ms = 30000});
    uint32_t removed = 0, away[2];
    size_t waiting = 0;
    put_files(d, FILES, 5);
    fixture_run_for(d, 60000); /* Until the references are confirmed, so that only the outbox can release them. */
    find_pair(d, away);
    fixture_isolate(d, away[0], true);
    fixture_isolate(d, away[1], true);
    fixture_cut(d, away[0], away[1], false);
    fixture_run_for(d, 8000);
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        name_of(i, name);
        struct fixture_call *call =
            fixture_send(d, fixture_other(d, away[0], away[1]), USER_REMOVE, name, 0, CLIENT_ANY);
        removed += fixture_wait_response(d, call, 1000) && call->result.status == 0;
    }
    fixture_run_for(d, 60000);
    for (uint32_t node = 1; !s->failed && node <= 5; node++) {
        waiting += node == away[0] || node == away[1] ? 0 : fixture_rows(d, node, DISK_META, TABLE_OUTBOX);
    }
    fixture_isolate(d, away[0], false);
    fixture_isolate(d, away[1], false);
    fixture_run_for(d, 30000);
    fixture_end(d);
    /* Checked last: if the releases were dropped, the audit in fixture_end should report that first. */
    script_require(s, removed > 0 && waiting > 0,
                   "removals cannot reach their chunks' groups: %" PRIu32 ", of which %zu wait", removed, waiting);
}

/*
 * The power fails when a reference is applied but not yet durable. The nodes restart in isolation, so they cannot
 * replay it, and their tables lack it. The sweep must not delete its chunk.
 */
void scenario_sweep_unrecovered(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    uint32_t group = fixture_group(d, "a"), behind = 0;
    uint64_t applied[4] = {0};
    put_files(d, 4, 3);
    fixture_run_for(d, 1000);
    script_expect(s, fixture_put(d, 1, "a", CHUNKY) == 0, "a put fails without faults");
    for (uint32_t node = 1; node <= 3; node++) {
        applied[node] = fixture_info(d, node, group).applied;
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_isolate(d, node, true);
    }
    fixture_run_for(d, 100);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 40000);
    for (uint32_t node = 1; node <= 3; node++) {
        behind += fixture_info(d, node, group).applied < applied[node];
        fixture_isolate(d, node, false);
    }
    script_require(s, behind >= 2, "the tables lack an acknowledged write on %" PRIu32 " disks", behind);
    fixture_run_for(d, 5000);
    fixture_end(d);
}

/* ---- chunks ------------------------------------------------------------------------------------------------------ */

void scenario_slow_newcomer(struct script *s) {
    /* Repair tracks few chunks at once, so the audits of some groups must wait for those of others. */
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .founders = 3, .bits = 3, .repair_items = 4});
    put_files(d, FILES, 3);
    fixture_run_for(d, 70000); /* The files are old when the moves begin. */
    fixture_join(d, 4, 1);
    sim_disk_slow(fixture_host(d, 4), DISK_CHUNKS, 500);
    sim_disk_slow(fixture_host(d, 4), DISK_META, 20);
    fixture_run_for(d, 60000);
    sim_disk_slow(fixture_host(d, 4), DISK_CHUNKS, 1);
    sim_disk_slow(fixture_host(d, 4), DISK_META, 1);
    fixture_run_for(d, 20000);
    fixture_end(d);
}

/*
 * A node that holds the newly written chunks drains, while one remaining voter barely writes chunks and the new voter
 * is slow.
 */
void scenario_old_half_goes(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .bits = 0});
    uint32_t group = fixture_group(d, "a"), here[4] = {0}, count = 0, newcomer = 0;
    for (uint32_t node = 1; node <= 4; node++) {
        if (fixture_info(d, node, group).here && count < 4) {
            here[count++] = node;
        } else {
            newcomer = node;
        }
    }
    script_require(s, count == 3 && newcomer != 0, "one of four holds no replica");
    put_files(d, 2, 4);
    if (!s->failed) {
        sim_disk_slow(fixture_host(d, here[0]), DISK_CHUNKS, 30000);
        sim_disk_slow(fixture_host(d, newcomer), DISK_CHUNKS, 3000);
        (void)fixture_member(d, here[1], CLIENT_DRAIN, swarm_node(&d->stage.swarm, here[2])->number, false);
    }
    for (uint32_t i = 2; i < 40; i++) {
        char name[USER_NAME_SIZE];
        name_of(i, name);
        (void)fixture_send(d, here[1], USER_PUT, name, CHUNKY, CLIENT_ANY);
        fixture_run_for(d, 200);
    }
    fixture_run_for(d, 20000);
    if (!s->failed) {
        sim_disk_slow(fixture_host(d, here[0]), DISK_CHUNKS, 1);
        sim_disk_slow(fixture_host(d, newcomer), DISK_CHUNKS, 1);
    }
    fixture_run_for(d, 60000);
    fixture_end(d);
}

/* A chunk reaches a follower late. Its reference is still in the table, but the removal is queued for the disk. */
void scenario_chunk_after_removal(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .unique = true});
    for (int round = 0; round < 10 && !s->failed; round++) {
        const uint32_t leader = fixture_leader(d, fixture_group(d, "brief"));
        const uint32_t writer = fixture_other(d, leader, leader), follower = fixture_other(d, leader, writer);
        fixture_block(d, writer, follower, true);
        script_require(s, fixture_put(d, writer, "brief", 100000) == 0, "the file is stored");
        fixture_run_for(d, 50);
        const struct fixture_call *removal = fixture_send(d, leader, USER_REMOVE, "brief", 0, CLIENT_ANY);
        fixture_hang_one(d, follower, DISK_META, 1500);
        script_require(s, fixture_wait_response(d, removal, 10000), "the file is removed");
        fixture_block(d, writer, follower, false);
        fixture_run_for(d, 3000);
        script_require(s, fixture_rows(d, follower, DISK_META, TABLE_REFS) == 0, "the reference is released");
        script_expect(s, fixture_rows(d, follower, DISK_CHUNKS, TABLE_CHUNKS) == 0, "a chunk waits for the sweep");
    }
    fixture_end(d);
}
