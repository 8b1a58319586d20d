/* Scenarios about the arcs that a small node takes and keeps (node/swarm/SPACE.md). */
#include <stdio.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/store/disk_budget.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/holdings.h"
#include "simnet/world/disk_space.h"

#define BITS 4
#define ARCS (1u << BITS)
#define SMALL_BYTES ((uint64_t)32 << 20)
#define LARGE_BYTES ((uint64_t)1600 << 20)
#define WITNESS_FREE_BYTES ((uint64_t)4 << 20)
#define FILE_BYTES 400000
#define FILES 75 /* more than a small disk holds */
#define PAUSE_MS 300
#define SETTLE_MS 30000
#define RARE_LOOKS_MS 6000

static void join_with(struct sim_fixture *d, uint32_t host, uint64_t disk_bytes) {
    sim_disk_resize(fixture_host(d, host), disk_bytes);
    fixture_join(d, host, 1);
    script_require(d->script, fixture_ready(d, host, SETTLE_MS), "the new node starts");
    fixture_run_for(d, SETTLE_MS);
}

/* The founder has a small disk. */
static struct sim_fixture *found(struct script *s, uint32_t nodes) {
    const struct fixture_options options = {.nodes = nodes, .founders = 1, .bits = BITS, .small_disks = 1};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    d->stage.swarm.low_on_disk = true;
    return d;
}

/* Returns the error of the first put that fails. */
static int fill(struct sim_fixture *d, int files, uint64_t pause_ms) {
    const uint32_t first = d->call_count;
    int rc = 0;
    for (int i = 0; i < files && rc == 0; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "file%d", (int)first + i);
        rc = fixture_put(d, 1, name, FILE_BYTES);
        fixture_run_for(d, pause_ms);
    }
    fixture_run_for(d, SETTLE_MS);
    return rc;
}

/* The final checks require that all limits are lifted. */
static void enlarge_and_end(struct sim_fixture *d) {
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        sim_disk_resize(fixture_host(d, host), 8 * SMALL_BYTES);
        sim_disk_fill(fixture_host(d, host), SIM_DISK_EMPTY);
    }
    fixture_run_for(d, 3 * SETTLE_MS);
    fixture_end(d);
}

/* Nodes 2 and 4 share a zone, and have the space for more arcs. */
void scenario_limit_zones(struct script *s) {
    struct sim_fixture *d = found(s, 4);
    d->stage.swarm.zones = 2;
    for (uint32_t host = 2; host <= 4; host++) {
        join_with(d, host, host == 3 ? SMALL_BYTES : SMALL_BYTES / 8 * 7);
    }
    script_require(s, fixture_count_votes(d, 1) + fixture_count_votes(d, 3) == 2 * ARCS, "every arc is in three zones");
    script_expect(s, fill(d, FILES, PAUSE_MS) == ERR_NO_SPACE, "the disks do not fill up");
    script_expect(s, fixture_count_votes(d, 1) + fixture_count_votes(d, 3) == 2 * ARCS, "an arc has lost a zone");
    enlarge_and_end(d);
}

void scenario_limit_founder(struct script *s) {
    struct sim_fixture *d = found(s, 2);
    join_with(d, 2, 8 * SMALL_BYTES);
    script_expect(s, fill(d, FILES, PAUSE_MS) == ERR_NO_SPACE, "the founder does not fill up");
    script_expect(s, fixture_count_votes(d, 1) == ARCS, "an arc has lost its second copy");
    enlarge_and_end(d);
}

void scenario_limit_second(struct script *s) {
    struct sim_fixture *d = found(s, 2);
    join_with(d, 2, SMALL_BYTES / 2);
    script_expect(s, fill(d, FILES * 2 / 3, PAUSE_MS) == ERR_NO_SPACE, "the second node does not fill up");
    script_expect(s, fixture_count_votes(d, 2) == ARCS, "an arc has lost its second copy");
    script_expect(s, fixture_replicas(d, 1, 1) == 0, "the operator cannot choose fewer copies");
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, fill(d, FILES / 10, PAUSE_MS) == 0, "a put fails with one copy");
    enlarge_and_end(d);
}

/* The rare looks stand for a disk that is fast enough to fill up before the first one. */
void scenario_limit_early(struct script *s) {
    struct sim_fixture *d = found(s, 2);
    sim_disk_resize(fixture_host(d, 1), 2 * SMALL_BYTES);
    script_require(s, fill(d, FILES / 2, 0) == 0, "the founder has more data than the new node can hold");
    d->stage.swarm.look_every_ms = RARE_LOOKS_MS;
    join_with(d, 2, SMALL_BYTES / 2);
    const uint32_t votes = fixture_count_votes(d, 2);
    script_expect(s, votes > 0, "the new node takes no part of its share");
    script_expect(s, fill(d, FILES * 2 / 3, 0) == 0, "a put fails that the founder has the space for");
    script_expect(s, fixture_count_votes(d, 2) == votes, "an arc has lost its second copy");
    enlarge_and_end(d);
}

/* The file of a journal grows with the capacity, and takes much of the little space that other programs leave. */
void scenario_limit_journal(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .founders = 1, .bits = BITS});
    d->stage.swarm.low_on_disk = true;
    script_require(s, fill(d, FILES / 3, 0) == 0, "the founder has data");
    const uint64_t kept_bytes = disk_budget_reserve(LARGE_BYTES) + disk_budget_segment(LARGE_BYTES);
    sim_disk_resize(fixture_host(d, 2), LARGE_BYTES);
    sim_disk_fill(fixture_host(d, 2), kept_bytes + (uint64_t)FILES / 3 * FILE_BYTES);
    join_with(d, 2, LARGE_BYTES);
    script_expect(s, fill(d, FILES / 10, 0) == 0, "a put fails that the founder has the space for");
    sim_disk_fill(fixture_host(d, 2), SIM_DISK_EMPTY);
    fixture_run_for(d, 3 * SETTLE_MS);
    fixture_end(d);
}

static void restart_short_of_space(struct sim_fixture *d, uint64_t free_bytes, uint64_t pause_ms) {
    struct script *s = d->script;
    script_require(s, fixture_replicas(d, 1, 1) == 0, "the swarm keeps one copy");
    sim_disk_resize(fixture_host(d, 1), 4 * SMALL_BYTES);
    join_with(d, 2, 4 * SMALL_BYTES);
    script_require(s, fixture_count_votes(d, 2) > 0, "the second node has arcs");
    fixture_crash(d, 2, SIM_CRASH_POWER);
    sim_disk_fill(fixture_host(d, 2), disk_budget_reserve(4 * SMALL_BYTES) + free_bytes);
    fixture_start(d, 2);
    script_require(s, fixture_ready(d, 2, SETTLE_MS), "the second node starts");
    script_expect(s, fill(d, FILES, pause_ms) == 0, "a put fails that the founder has the space for");
    enlarge_and_end(d);
}

/* The disk still has some space at the start, and fills up within the minute that a passing shortage may last. */
void scenario_limit_restart(struct script *s) {
    restart_short_of_space(found(s, 2), SMALL_BYTES / 4, PAUSE_MS);
}

/* It fills up before the node's first look. */
void scenario_limit_first_look(struct script *s) {
    struct sim_fixture *d = found(s, 2);
    d->stage.swarm.look_every_ms = RARE_LOOKS_MS;
    restart_short_of_space(d, WITNESS_FREE_BYTES, 0);
}

void scenario_limit_witness(struct script *s) {
    struct sim_fixture *d = found(s, 3);
    join_with(d, 2, SMALL_BYTES / 2);
    swarm_node(&d->stage.swarm, 3)->role = MEMBER_WITNESS;
    join_with(d, 3, SMALL_BYTES / 2);
    sim_disk_fill(fixture_host(d, 3), disk_budget_reserve(SMALL_BYTES / 2) + WITNESS_FREE_BYTES);
    script_expect(s, fill(d, FILES * 2 / 3, PAUSE_MS) == ERR_NO_SPACE, "the witness does not fill up");
    script_expect(s, fixture_count_votes(d, 2) == ARCS, "an arc has lost its second copy");
    enlarge_and_end(d);
}

void scenario_limit_learner(struct script *s) {
    struct sim_fixture *d = found(s, 2);
    swarm_node(&d->stage.swarm, 2)->role = MEMBER_PART_TIME;
    join_with(d, 2, SMALL_BYTES / 2);
    script_expect(s, fill(d, FILES * 2 / 3, PAUSE_MS) == 0, "a full learner stops a put");
    for (uint32_t group = 1; group <= ARCS; group++) {
        script_expect(s, fixture_info(d, 2, group).here, "an arc has lost its second copy");
    }
    enlarge_and_end(d);
}

/* Node 1 must report its real space. A limit would place its arcs as if node 2 were the only steady node, with both
 * part-time nodes as learners. Node 4 cannot hold them, and would then prevent a lower limit. */
void scenario_limit_unused(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .founders = 1, .bits = BITS, .replicas = 1, .small_disks = 1};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    d->stage.swarm.low_on_disk = true;
    sim_disk_resize(fixture_host(d, 1), 100 * SMALL_BYTES);
    fixture_run_for(d, SETTLE_MS);
    sim_disk_fill(fixture_host(d, 1), disk_budget_reserve(100 * SMALL_BYTES) + 2 * WITNESS_FREE_BYTES);
    swarm_node(&d->stage.swarm, 3)->role = swarm_node(&d->stage.swarm, 4)->role = MEMBER_PART_TIME;
    join_with(d, 2, SMALL_BYTES);
    join_with(d, 3, SMALL_BYTES);
    join_with(d, 4, SMALL_BYTES);
    script_require(s, fixture_count_votes(d, 1) == ARCS, "the weights give node 1 all arcs");
    sim_disk_fill(fixture_host(d, 4), disk_budget_reserve(SMALL_BYTES) + WITNESS_FREE_BYTES / 2);
    script_expect(s, fill(d, FILES / 2, PAUSE_MS) == 0, "a put fails although node 2 has space");
    script_require(s, fixture_count_votes(d, 1) < ARCS, "node 1 gives up arcs");
    fixture_abandon(d);
}

/* Node 3 is alone in its zone. With a smaller weight, it would lose arcs to the zone of nodes 2 and 4. */
void scenario_limit_weight(struct script *s) {
    struct sim_fixture *d = found(s, 4);
    d->stage.swarm.zones = 2;
    for (uint32_t host = 2; host <= 4; host++) {
        join_with(d, host, SMALL_BYTES);
    }
    script_require(s, fill(d, FILES / 8, 0) == 0 && fixture_count_votes(d, 3) == ARCS, "every arc is in three zones");
    sim_disk_fill(fixture_host(d, 3), disk_budget_reserve(SMALL_BYTES));
    fixture_run_for(d, 4 * SETTLE_MS);
    script_expect(s, fixture_count_votes(d, 3) == ARCS, "an arc has lost a zone");
    sim_disk_resize(fixture_host(d, 2), 8 * SMALL_BYTES);
    sim_disk_resize(fixture_host(d, 4), 8 * SMALL_BYTES);
    fixture_run_for(d, 3 * SETTLE_MS);
    script_expect(s, fixture_count_votes(d, 3) == ARCS, "an arc has lost a zone to larger disks");
    enlarge_and_end(d);
}

static void limit_committed(void *is_done, int status, const struct raft_config *config,
                            const struct command_result *result) {
    (void)config;
    *(bool *)is_done = status == 0 && result->status == 0;
}

/* The node has space, so it lifts this limit after some seconds. */
static void impose_limit(struct sim_fixture *d, uint32_t host, uint32_t arcs) {
    if (d->script->failed) {
        return;
    }
    bool *is_committed = fixture_alloc(d, sizeof(*is_committed));
    const struct node *node = swarm_node(&d->stage.swarm, host)->node;
    struct command command = {.kind = COMMAND_MEMBER_SET, .u.member = *members_find(node_members(node), host)};
    command.u.member.changed = 0;
    command.u.member.fit.is_limited = true;
    command.u.member.fit.arcs_max = arcs;
    groups_command(node_groups(node), GROUPS_ROOT, &command, SETTLE_MS, limit_committed, is_committed);
    fixture_run_for(d, RARE_LOOKS_MS);
    script_require(d->script, *is_committed, "the limit is in the table");
}

/* Release 0.7.0 sets such a limit, also beside upgraded leaders. */
void scenario_limit_void(struct script *s) {
    struct sim_fixture *d = found(s, 2);
    join_with(d, 2, SMALL_BYTES);
    script_require(s, fixture_count_votes(d, 2) == ARCS, "the second node has all arcs");
    impose_limit(d, 2, ARCS / 2);
    script_expect(s, fixture_count_votes(d, 2) == ARCS, "an arc has lost its second copy");
    enlarge_and_end(d);
}

/* Without node 1, the part-time node would be a learner in every arc. Node 2 has no space for them. */
void scenario_limit_extra_copy(struct script *s) {
    const struct fixture_options options = {.nodes = 3, .bits = BITS, .replicas = 1, .part_time = 1u << 3};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    script_require(s, fill(d, FILES / 2, 0) == 0, "the swarm has data");
    coded_fill_disk(d, 2, true);
    impose_limit(d, 1, 0);
    script_require(s, fixture_count_votes(d, 1) > 0, "some arcs wait for node 2");
    for (uint32_t group = 1; group <= ARCS; group++) {
        const struct raft_config *config = checker_config(d->stage.swarm.raft_checker, group);
        script_expect(s, !raft_config_find_node(config, 1) || !raft_config_find_node(config, 3),
                      "an extra copy precedes the move that causes it");
    }
    coded_fill_disk(d, 2, false);
    fixture_run_for(d, 3 * SETTLE_MS);
    fixture_end(d);
}

/* Nodes 2 and 3 share a host. Node 2 has been too full for the file, and the weights prefer node 4 to node 3. */
void scenario_limit_last_copy(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .founders = 3, .layout = "abba", .bits = 2, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct coded_file files[FILES / 8];
    sim_disk_resize(fixture_host(d, 3), SMALL_BYTES);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_start(d, 3);
    fixture_run_for(d, SETTLE_MS);
    coded_fill_disk(d, 2, true);
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        files[i] = coded_put(d);
    }
    fixture_run_for(d, RARE_LOOKS_MS);
    script_require(s, holdings_form(&d->stage.swarm, 2, &files[0].digest) == HOLDING_NONE, "node 2 lacks a chunk");
    fixture_join(d, 4, 1);
    fixture_run_for(d, SETTLE_MS);
    for (size_t i = 0; i < COUNT_OF(files) && !s->failed; i++) {
        script_expect(s, holdings_form(&d->stage.swarm, 3, &files[i].digest) == HOLDING_FULL,
                      "the only copy on the second host is deleted");
    }
    coded_fill_disk(d, 2, false);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, !fixture_info(d, 3, CODED_GROUP).here, "the arc does not move once node 2 has its chunks");
    fixture_end(d);
}

void scenario_limit_new_witness(struct script *s) {
    const struct fixture_options options = {
        .nodes = 4, .founders = 3, .part_time = 1 << 3, .witnesses = 1 << 4, .bits = BITS, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    coded_fill_disk(d, 2, true);
    script_require(s, fill(d, FILES / 8, 0) == 0, "two voters store the files");
    join_with(d, 4, 8 * SMALL_BYTES);
    script_expect(s, fixture_count_votes(d, 3) == ARCS, "new files have only one voter that keeps them");
    coded_fill_disk(d, 2, false);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, fixture_count_votes(d, 4) == ARCS, "the witness gets no vote once the server has space");
    fixture_end(d);
}
