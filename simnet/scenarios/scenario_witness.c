/* Scenarios about the chunks of a witness. Nodes 1 and 2 hold the data of the only arc. */
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/files/files.h"
#include "simnet/faults/forge.h"
#include "simnet/runner/slowness.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/holdings.h"

#define WITNESS 3
#define VOTERS 3
#define LIMIT_MS 120000
#define HANG_MS 4000 /* Shorter than the timeout of a claim. */
#define OUT_MS 10000
#define WRITER_HANG_MS 90000
#define NODE(n) (1u << (n))
#define DATA_NODES (NODE(1) | NODE(2))

static struct sim_fixture *witness_fixture(struct script *s, uint32_t nodes) {
    return sim_fixture_new(s,
                           &(const struct fixture_options){.nodes = nodes, .witnesses = NODE(WITNESS), .unique = true});
}

static uint32_t number_of(struct sim_fixture *d, uint32_t node) {
    return swarm_node(&d->stage.swarm, node)->number;
}

static void set_role(struct sim_fixture *d, uint32_t node, enum member_role role) {
    const struct member_settings settings = {.which = SETTING_ROLE, .role = role};
    const int rc = fixture_set(d, 1, number_of(d, node), &settings);
    script_expect(d->script, rc == 0, "the role cannot be set: %s", err_name(rc));
}

static void destroy(struct sim_fixture *d, uint32_t node) {
    const uint32_t number = number_of(d, node);
    fixture_crash(d, node, SIM_CRASH_POWER);
    if (!d->script->failed) {
        swarm_wipe_host(&d->stage.swarm, node);
    }
    fixture_run_for(d, 10000);
    const int rc = fixture_member(d, 1, CLIENT_DISMISS, number, true);
    script_expect(d->script, rc == 0, "a lost node cannot be removed: %s", err_name(rc));
    swarm_node(&d->stage.swarm, node)->left = true;
}

static unsigned holders(const struct coded_file *f) {
    struct swarm *w = &f->sim_fixture->stage.swarm;
    unsigned nodes = 0;
    for (uint32_t host = 1; host <= w->count; host++) {
        if (swarm_present(w, host) && holdings_form(w, host, &f->digest) != HOLDING_NONE) {
            nodes |= NODE(host);
        }
    }
    return nodes;
}

/* Exactly these nodes hold the chunk, now and for `ms`. */
static void expect_holders(const struct coded_file *f, unsigned nodes, uint64_t ms, const char *when) {
    struct script *s = f->sim_fixture->script;
    for (uint64_t at = 0; at <= ms && !s->failed; at += 100) {
        script_expect(s, holders(f) == nodes, "%s: the holders are %#x, not %#x", when, holders(f), nodes);
        fixture_run_for(f->sim_fixture, 100);
    }
}

static void await_holders(const struct coded_file *f, unsigned nodes, const char *when) {
    for (uint64_t at = 0; at < LIMIT_MS && !f->sim_fixture->script->failed && holders(f) != nodes; at += 100) {
        fixture_run_for(f->sim_fixture, 100);
    }
    expect_holders(f, nodes, 0, when);
}

static void expect_readable(const struct coded_file *f, uint32_t node) {
    struct sim_fixture *d = f->sim_fixture;
    if (!d->script->failed) {
        script_expect(d->script, fixture_get(d, node, f->put->request.name) == 0, "a file cannot be read");
    }
}

void scenario_witness_stands_in(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 3);
    coded_set_class(d, STORAGE_CODED, 0);
    const struct coded_file first = coded_put(d);
    expect_holders(&first, DATA_NODES, 5000, "with all nodes up");
    expect_readable(&first, WITNESS);
    expect_holders(&first, DATA_NODES, 2000, "after a read through the witness");
    fixture_crash(d, WITNESS, SIM_CRASH_POWER);
    fixture_start(d, WITNESS);
    expect_holders(&first, DATA_NODES, 10000, "after a restart of the witness");

    fixture_crash(d, 2, SIM_CRASH_POWER);
    const struct coded_file second = coded_put(d);
    expect_holders(&second, NODE(1) | NODE(WITNESS), 10000, "while a data node is down");
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_start(d, 2);
    script_expect(s, fixture_ready(d, 2, LIMIT_MS), "a data node and the witness do not serve");
    expect_readable(&second, 2);
    fixture_start(d, 1);
    await_holders(&second, DATA_NODES, "after the repair");

    fixture_wait_healthy(d);
    coded_fill_disk(d, 2, true);
    const struct coded_file third = coded_put(d);
    expect_holders(&third, NODE(1) | NODE(WITNESS), 10000, "while a data node is full");
    coded_fill_disk(d, 2, false);
    await_holders(&third, DATA_NODES, "when it has space again");
    fixture_end(d);
}

/* The laptop's link carries its pings, but needs minutes for a chunk. */
void scenario_witness_slow_laptop(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s,
        &(const struct fixture_options){.nodes = 3, .part_time = NODE(2), .witnesses = NODE(WITNESS), .unique = true});
    coded_throttle(d, 2, true);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "first", CODED_FILE_SIZE, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, put, HANG_MS) && put->result.status == 0, "a put waits for the laptop");
    const struct coded_file f = coded_put(d);
    expect_holders(&f, NODE(1) | NODE(WITNESS), 0, "while the laptop is slow");
    coded_throttle(d, 2, false);
    await_holders(&f, DATA_NODES, "when it is fast again");
    fixture_end(d);
}

static void expect_stand_in(struct sim_fixture *d, const struct fixture_call *put, uint64_t ms, const char *when) {
    script_expect(d->script, fixture_wait_response(d, put, ms), "a put waits for its own node %s", when);
    if (!d->script->failed) {
        script_expect(d->script, put->result.status == 0, "a put returns %s %s", err_name(put->result.status), when);
    }
}

/* The writer is a data node, and needs both its state and its chunk store for its own copy. */
void scenario_witness_hung_writer(struct script *s) {
    static const enum disk_env envs[] = {DISK_CHUNKS, DISK_META};
    struct sim_fixture *d = witness_fixture(s, 3);
    for (size_t i = 0; i < COUNT_OF(envs); i++) {
        fixture_hang_one(d, 1, envs[i], WRITER_HANG_MS);
        const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "a", CODED_FILE_SIZE, CLIENT_ANY);
        expect_stand_in(d, put, WRITER_HANG_MS / 2, envs[i] == DISK_META ? "without a state" : "without chunks");
        fixture_run_for(d, WRITER_HANG_MS);
        fixture_wait_healthy(d);
    }
    fixture_end(d);
}

/* Only the slow disk of the witness extends the timeout of the put, and the witness is briefly unreachable. */
void scenario_witness_slow_silent(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 3);
    sim_disk_slow_syncs(fixture_host(d, WITNESS), SLOWNESS_SYNC_US_MAX);
    for (int i = 0; i < 5; i++) {
        script_expect(s, fixture_put(d, 1, "small", 100) == 0, "a small put fails");
        fixture_run_for(d, HANG_MS);
    }
    script_require(s, fixture_fact(d, FACT_SLOW_DISK, WITNESS).value > 0, "the disk of the witness counts as slow");

    fixture_hang_one(d, 1, DISK_CHUNKS, WRITER_HANG_MS);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "a", CODED_FILE_SIZE, CLIENT_ANY);
    script_require(s, !fixture_wait_response(d, put, FILES_TIMEOUT_MS + 2000), "the put outlasts the usual timeout");
    fixture_pause_one(d, WITNESS, HANG_MS);
    expect_stand_in(d, put, WRITER_HANG_MS / 3, "after a silence of the witness");
    fixture_end(d);
}

void scenario_witness_full(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 3);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    const struct coded_file kept = coded_put(d), removed = coded_put(d);
    coded_fill_disk(d, WITNESS, true);
    fixture_run_for(d, 5000);
    const int rc = fixture_put(d, 1, "refused", CODED_FILE_SIZE);
    script_expect(s, rc == ERR_NO_SPACE, "a put without space for a second copy returns %s", err_name(rc));
    if (!s->failed) {
        (void)fixture_send(d, 1, USER_REMOVE, removed.put->request.name, 0, CLIENT_ANY);
    }
    await_holders(&removed, 0, "after a removal");

    fixture_start(d, 2);
    await_holders(&kept, DATA_NODES, "with a full witness");
    const struct coded_file later = coded_put(d);
    expect_holders(&later, DATA_NODES, 0, "after a put beside a full witness");
    coded_fill_disk(d, WITNESS, false);
    fixture_end(d);
}

void scenario_witness_drain_full(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 3);
    coded_fill_disk(d, 2, true);
    const struct coded_file f = coded_put(d);
    expect_holders(&f, NODE(1) | NODE(WITNESS), 10000, "while a data node is full");
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, number_of(d, WITNESS), false) == 0, "the drain begins");
    fixture_run_for(d, 30000);
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN_STOP, number_of(d, WITNESS), false) == 0, "it is cancelled");
    fixture_run_for(d, 30000);

    const int rc = fixture_put(d, 1, "later", CODED_FILE_SIZE);
    script_expect(s, rc == 0, "a put after the cancelled drain returns %s", err_name(rc));
    coded_fill_disk(d, 2, false);
    await_holders(&f, DATA_NODES, "when the data node has space again");
    fixture_end(d);
}

/* The full node would become the only voter. */
void scenario_witness_role_full(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 3);
    coded_fill_disk(d, 2, true);
    const struct coded_file f = coded_put(d);
    expect_holders(&f, NODE(1) | NODE(WITNESS), 10000, "while a data node is full");
    set_role(d, 1, MEMBER_WITNESS);
    fixture_run_for(d, 30000);
    set_role(d, 1, MEMBER_STEADY);
    fixture_run_for(d, 30000);

    const int rc = fixture_put(d, 1, "later", CODED_FILE_SIZE);
    script_expect(s, rc == 0, "a put after the change was undone returns %s", err_name(rc));
    coded_fill_disk(d, 2, false);
    await_holders(&f, DATA_NODES, "when the data node has space again");
    fixture_end(d);
}

void scenario_witness_roles(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    const struct coded_file f = coded_put_shards(d, 3);
    set_role(d, WITNESS, MEMBER_WITNESS);
    coded_await(&f, (struct coded_count){.copies = 2}, "with a witness");
    set_role(d, WITNESS, MEMBER_STEADY);
    set_role(d, 2, MEMBER_WITNESS);
    await_holders(&f, NODE(1) | NODE(3), "after two nodes have exchanged their roles");
    set_role(d, 2, MEMBER_STEADY);
    coded_await(&f, (struct coded_count){.shards = 3}, "without a witness");
    fixture_end(d);
}

void scenario_witness_rolled_back(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 3);
    struct sim_copy *old = fixture_copy(d, 2);
    const struct coded_file first = coded_put(d);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    const struct coded_file second = coded_put(d);
    fixture_roll_back(d, 2, old, SIM_ENVS_ALL);
    sim_copy_free(old);
    fixture_start(d, 2);
    await_holders(&first, DATA_NODES, "after the rebuild");
    await_holders(&second, DATA_NODES, "after the rebuild");
    fixture_end(d);
}

/* ---- replacements ---- */

#define SUCCESSOR 4

static struct sim_fixture *lose_one_of_three(struct script *s, uint32_t lost, uint64_t witnesses) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = SUCCESSOR, .founders = 3, .bits = 2, .witnesses = witnesses});
    script_require(s, fixture_put(d, 1, "file", 300000) == 0, "a file is stored");
    fixture_crash(d, lost, SIM_CRASH_POWER);
    if (!s->failed) {
        swarm_wipe_host(&d->stage.swarm, lost);
    }
    fixture_run_for(d, 10000);
    return d;
}

static void join_successor(struct sim_fixture *d) {
    fixture_join(d, SUCCESSOR, 1);
    script_require(d->script, fixture_ready(d, SUCCESSOR, LIMIT_MS), "the new node joins");
    fixture_run_for(d, 3000);
}

/* The removal needs no --force and no wait, and the swarm then survives the loss of node 1. */
static void finish_replacement(struct sim_fixture *d, uint32_t lost) {
    const int rc = fixture_member(d, 1, CLIENT_DISMISS, lost, false);
    script_expect(d->script, rc == 0, "the lost node cannot be removed: %s", err_name(rc));
    swarm_node(&d->stage.swarm, lost)->left = true;
    fixture_wait_healthy(d);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_run_for(d, 10000);
    script_expect(d->script, fixture_get(d, SUCCESSOR, "file") == 0, "the file needs node 1");
    fixture_end(d);
}

void scenario_witness_replaced(struct script *s) {
    struct sim_fixture *d = lose_one_of_three(s, WITNESS, NODE(WITNESS) | NODE(SUCCESSOR));
    script_expect(s, fixture_remedy(d, "copies") == REMEDY_START_OR_REPLACE_WITNESS, "the advice omits the role");
    join_successor(d);
    script_expect(s, fixture_remedy(d, "copies") == REMEDY_START_OR_REMOVE_WITNESS, "the advice is to wait");
    finish_replacement(d, WITNESS);
}

void scenario_witness_new_server(struct script *s) {
    struct sim_fixture *d = lose_one_of_three(s, 2, NODE(WITNESS));
    script_expect(s, fixture_remedy(d, "copies") == REMEDY_START_OR_REPLACE, "the advice is not to replace it");
    join_successor(d);
    finish_replacement(d, 2);
}

/* The witness has the only intact copy. */
void scenario_witness_rot(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    const struct coded_file f = coded_put(d);
    await_holders(&f, DATA_NODES | NODE(WITNESS), "without a witness");
    fixture_run_for(d, 5000);
    for (uint32_t node = 1; node <= 2 && !s->failed; node++) {
        script_require(s, sim_disk_rot(fixture_host(d, node), &f.digest, node), "a chunk rots");
        swarm_note_corrupt(&d->stage.swarm, node, &f.digest);
    }
    set_role(d, WITNESS, MEMBER_WITNESS);
    await_holders(&f, DATA_NODES, "with a witness");
    for (uint32_t node = 1; node <= 2 && !s->failed; node++) {
        script_expect(s, holdings_read(&d->stage.swarm, node, &f.digest).intact, "a corrupt copy has released a chunk");
    }
    fixture_end(d);
}

/* ---- a release that is under way ---- */

struct claim_result {
    bool done;
    int status;
};

static void claim_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    (void)body;
    (void)size;
    *(struct claim_result *)ctx = (struct claim_result){.done = true, .status = status};
}

static bool is_done(const void *ctx) {
    return ((const struct claim_result *)ctx)->done;
}

/* Sends the witness the claim that node 1 would send if it took itself for the witness. */
static int claim(const struct coded_file *f, uint64_t applied) {
    struct sim_fixture *d = f->sim_fixture;
    struct chunk_put_request request = {.group = CODED_GROUP, .digest = f->digest, .applied = applied};
    struct buf body;
    if (d->script->failed) {
        return 0;
    }
    struct claim_result *result = fixture_alloc(d, sizeof(*result));
    memcpy(request.version, f->put->result.version, sizeof(request.version));
    buf_init(&body, PEER_BODY_MAX);
    chunk_put_encode(&request, &body);
    peers_request(forge_peers(&d->stage.swarm, 1), number_of(d, WITNESS), LANE_BULK, OP_CHUNK_PUT, &body, HANG_MS,
                  claim_responded, result);
    buf_release(&body);
    (void)fixture_run_until(d, LIMIT_MS, is_done, result);
    return result->status;
}

struct next_commit {
    struct sim_fixture *sim_fixture;
    uint64_t after;
};

static bool has_committed(const void *ctx) {
    const struct next_commit *next = ctx;
    return fixture_info(next->sim_fixture, 1, CODED_GROUP).commit > next->after ||
           fixture_info(next->sim_fixture, 2, CODED_GROUP).commit > next->after;
}

/* Waits for the command of the next release, and delays the confirmation of node 2 by HANG_MS. */
static void hold_next_release(struct sim_fixture *d) {
    const struct next_commit next = {d, fixture_info(d, 1, CODED_GROUP).commit};
    script_require(d->script, fixture_run_until(d, LIMIT_MS, has_committed, &next), "a release begins");
    fixture_hang_one(d, 2, DISK_CHUNKS, HANG_MS);
}

void scenario_witness_relied_on(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .near = true, .settle_ms = 3600000});
    const struct coded_file f = coded_put(d);
    const unsigned all = DATA_NODES | NODE(WITNESS);
    fixture_run_for(d, 10000);
    set_role(d, WITNESS, MEMBER_WITNESS);
    fixture_run_for(d, 1500); /* A change of leader is over, and the first pass has not begun. */
    hold_next_release(d);
    script_expect(s, claim(&f, UINT64_MAX) == ERR_BUSY, "a replica confirms a copy although it lags behind");
    script_require(s, claim(&f, 1) == 0, "the witness confirms its copy");
    expect_holders(&f, all, HANG_MS + 1000, "after a claim");

    hold_next_release(d);
    set_role(d, WITNESS, MEMBER_STEADY);
    expect_holders(&f, all, HANG_MS + 1000, "after a change of role");
    fixture_end(d);
}

/* ---- moves ---- */

static bool is_joint(const void *ctx) {
    const struct groups_info info = fixture_info(((const struct coded_file *)ctx)->sim_fixture, 1, CODED_GROUP);
    return raft_config_joint(&info.committed);
}

/* The witness replaces node 4, while node 2 lacks a chunk. */
static struct coded_file begin_blocked_move(struct sim_fixture *d) {
    coded_throttle(d, 2, true);
    const struct coded_file f = coded_put(d);
    const int rc = fixture_member(d, 1, CLIENT_DRAIN, number_of(d, 4), true);
    script_require(d->script, rc == 0, "a node drains: %s", err_name(rc));
    script_require(d->script, fixture_run_until(d, LIMIT_MS, is_joint, &f), "the witness is promoted");
    coded_fill_disk(d, 2, true);
    coded_throttle(d, 2, false);
    expect_holders(&f, NODE(1) | NODE(4), 15000, "while a node that stays lacks the chunk");
    return f;
}

void scenario_witness_move(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    const struct coded_file f = begin_blocked_move(d);
    coded_fill_disk(d, 2, false);
    await_holders(&f, DATA_NODES, "after the move");
    fixture_end(d);
}

/* The new voters then have no majority of data nodes. */
void scenario_witness_needed(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    const struct coded_file f = begin_blocked_move(d);
    set_role(d, 2, MEMBER_WITNESS);
    await_holders(&f, NODE(1), "with one data node");
    coded_fill_disk(d, 2, false);
    fixture_end(d);
}

/* The other nodes cannot fetch the chunk until all three voters have their new roles. */
static void change_voters_roles(struct script *s, uint32_t nodes, const enum member_role roles[VOTERS]) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = nodes, .unique = true});
    const struct coded_file f = coded_put(d);
    fixture_wait_healthy(d);
    const unsigned voters = holders(&f);
    for (uint32_t node = 1; node <= nodes; node++) {
        if (!(voters & NODE(node))) {
            coded_fill_disk(d, node, true);
        }
    }

    unsigned changed = 0;
    for (uint32_t node = 1; node <= nodes && changed < VOTERS; node++) {
        if (voters & NODE(node)) {
            script_log(s, "node %u gets the role %d", (unsigned)node, (int)roles[changed]);
            set_role(d, node, roles[changed++]);
        }
    }
    script_require(s, changed == VOTERS, "the arc has three voters");

    for (uint32_t node = 1; node <= nodes; node++) {
        coded_fill_disk(d, node, false);
    }
    fixture_wait_healthy(d);
    expect_readable(&f, 1);
    fixture_end(d);
}

/* The first steady node that gets a vote can take those of several witnesses. */
void scenario_voters_change_roles(struct script *s) {
    static const enum member_role roles[][VOTERS] = {
        {MEMBER_WITNESS, MEMBER_WITNESS, MEMBER_WITNESS},  {MEMBER_WITNESS, MEMBER_WITNESS, MEMBER_PART_TIME},
        {MEMBER_WITNESS, MEMBER_WITNESS, MEMBER_STEADY},   {MEMBER_WITNESS, MEMBER_PART_TIME, MEMBER_PART_TIME},
        {MEMBER_WITNESS, MEMBER_PART_TIME, MEMBER_STEADY}, {MEMBER_PART_TIME, MEMBER_PART_TIME, MEMBER_PART_TIME}};
    for (uint32_t nodes = VOTERS + 2; nodes <= 2 * VOTERS; nodes++) {
        for (size_t i = 0; i < COUNT_OF(roles) && !s->failed; i++) {
            change_voters_roles(s, nodes, roles[i]);
        }
    }
}

/* The witness notices the end of the move as it begins a pass, which outlasts the rest between two passes. */
void scenario_witness_slow_pass(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    coded_throttle(d, 2, true);
    const struct coded_file f = coded_put(d);
    set_role(d, 4, MEMBER_PART_TIME);
    script_require(s, fixture_run_until(d, LIMIT_MS, is_joint, &f), "the witness is promoted");
    coded_fill_disk(d, 2, true);
    coded_throttle(d, 2, false);
    set_role(d, 2, MEMBER_WITNESS);
    for (uint64_t at = 0; at < LIMIT_MS && !s->failed && is_joint(&f); at += 100) {
        fixture_run_for(d, 100);
    }
    script_require(s, !is_joint(&f), "the move ends");
    fixture_hang_one(d, 2, DISK_CHUNKS, 2 * (uint64_t)HANG_MS);
    fixture_hang_one(d, WITNESS, DISK_CHUNKS, 2 * (uint64_t)HANG_MS);
    fixture_run_for(d, 4 * (uint64_t)HANG_MS);
    coded_fill_disk(d, 2, false);
    fixture_end(d);
}

/* Node 2 lacks a chunk and cannot fetch it, so a move of node 4's vote to the witness could not end. */
void scenario_witness_move_waits(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    coded_fill_disk(d, 2, true);
    const struct coded_file f = coded_put(d);
    expect_holders(&f, NODE(1) | NODE(4), HANG_MS, "while a data node is full");
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, number_of(d, 4), true) == 0, "the drain begins");
    fixture_run_for(d, 30000);
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN_STOP, number_of(d, 4), false) == 0, "it is cancelled");
    fixture_run_for(d, 30000);
    const struct raft_config config = fixture_info(d, 1, CODED_GROUP).config;
    script_expect(s, !raft_config_joint(&config), "a cancelled drain leaves a joint configuration behind");

    coded_fill_disk(d, 2, false);
    await_holders(&f, DATA_NODES | NODE(4), "when the data node has space again");
    coded_fill_disk(d, 2, true);
    fixture_run_for(d, HANG_MS);
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, number_of(d, 4), true) == 0, "the drain begins again");
    await_holders(&f, DATA_NODES, "after a drain beside a full node that has all chunks");
    coded_fill_disk(d, 2, false);
    fixture_end(d);
}

/* The witness could take the vote of the absent server, but the joint configuration would need the full one's chunks.
 */
void scenario_witness_out_waits(struct script *s) {
    const struct fixture_options options = {
        .nodes = 4, .witnesses = NODE(WITNESS), .out_after_ms = OUT_MS, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    coded_fill_disk(d, 2, true);
    const struct coded_file f = coded_put(d);
    expect_holders(&f, NODE(1) | NODE(4), HANG_MS, "while a data node is full");
    fixture_go_out(d, 4);
    fixture_start(d, 4);
    fixture_run_for(d, 30000);
    const struct raft_config config = fixture_info(d, 1, CODED_GROUP).config;
    script_expect(s, !raft_config_joint(&config), "an absence leaves a joint configuration behind");
    script_expect(s, fixture_put(d, 1, "later", CODED_FILE_SIZE) == 0, "a put fails after the return");
    coded_fill_disk(d, 2, false);
    fixture_end(d);
}

void scenario_witness_all_full(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    const struct coded_file f = coded_put(d);
    coded_fill_disk(d, WITNESS, true);
    coded_fill_disk(d, 4, true);
    fixture_run_for(d, HANG_MS);
    set_role(d, 4, MEMBER_PART_TIME);
    script_expect(s, !fixture_run_until(d, LIMIT_MS, is_joint, &f), "a full witness replaces a full voter");
    coded_fill_disk(d, WITNESS, false);
    coded_fill_disk(d, 4, false);
    script_require(s, fixture_run_until(d, LIMIT_MS, is_joint, &f), "the witness gets the vote once it has space");
    fixture_end(d);
}

void scenario_witness_move_loses(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    const struct coded_file f = begin_blocked_move(d);
    destroy(d, 2);
    await_holders(&f, NODE(1), "after the loss of a new voter");
    fixture_end(d);
}

void scenario_witness_move_coded(struct script *s) {
    struct sim_fixture *d = witness_fixture(s, 4);
    const struct coded_file f = coded_put_shards(d, 3);
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, number_of(d, 4), true) == 0, "a node drains");
    for (uint64_t ms = 0; ms < LIMIT_MS && !s->failed && holders(&f) != DATA_NODES; ms += 100) {
        script_expect(s, !(holders(&f) & NODE(WITNESS)), "the witness takes a shard");
        fixture_run_for(d, 100);
    }
    coded_await(&f, (struct coded_count){.copies = 2}, "after the move");
    fixture_end(d);
}
