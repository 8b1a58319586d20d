/* Scenarios about the two sides of a rollback (I9, I23), beyond the cases that simnet/disasters/rollbacks.h enumerates.
 */
#include <inttypes.h>

#include "node/peers/histories.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/scenarios/sides_steps.h"
#include "simnet/scenarios/space_exchange.h"

#define NODES_MAX 5

struct kept_rows {
    size_t names[NODES_MAX + 1], references[NODES_MAX + 1];
};

static struct kept_rows count_rows(struct sim_fixture *d) {
    struct kept_rows rows = {0};
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        rows.names[node] = fixture_rows(d, node, DISK_META, TABLE_NAMES);
        rows.references[node] = fixture_rows(d, node, DISK_META, TABLE_REFS);
    }
    return rows;
}

static void expect_kept(struct sim_fixture *d, const struct kept_rows *before, uint32_t node) {
    const struct kept_rows now = count_rows(d);
    script_require(d->script, before->names[node] > 0, "node %" PRIu32 " has names", node);
    script_expect(d->script, now.names[node] == before->names[node] && now.references[node] == before->references[node],
                  "node %" PRIu32 " changes its history", node);
}

static void meet_keeper(struct sim_fixture *d) {
    const struct kept_rows before = count_rows(d);
    fixture_start(d, KEEPER);
    fixture_run_for(d, MEETING_MS);
    for (uint32_t node = KEEPER; node <= ABSENT; node++) {
        expect_kept(d, &before, node);
    }
}

void scenario_sides_met(struct script *s) {
    struct sim_fixture *d = sides_fork_three(s, 0, 0);
    const uint64_t events = sim_events_count(d->stage.swarm.sim);
    meet_keeper(d);
    script_expect(s, sim_events_count(d->stage.swarm.sim) - events < MEETING_MS, "the sides redial without a pause");
    sides_expect_advice(d, KEEPER, REMEDY_STOP_THIS_SIDE);
    sides_expect_advice(d, COPY, REMEDY_RECLAIM_SIDE);
    script_expect(s, fixture_put(d, COPY, "after", CHUNKY) == 0, "the larger side stops serving");
    script_expect(s, sides_has_pending_loss(d, COPY), "no loss is recorded");

    /* The advice must outlast its first step, and a restart. */
    fixture_crash(d, KEEPER, SIM_CRASH_PROCESS);
    fixture_crash(d, COPY, SIM_CRASH_POWER);
    sides_restart(d, ABSENT);
    sides_restart(d, COPY);
    sides_expect_advice(d, ABSENT, REMEDY_RECLAIM_SIDE);
    fixture_abandon(d);
}

/* Only the stored spans of the third node show the keeper what has happened. */
void scenario_sides_hearsay(struct script *s) {
    struct sim_fixture *d = sides_fork_three(s, 0, 0);
    fixture_crash(d, COPY, SIM_CRASH_POWER);
    sides_restart(d, ABSENT);
    meet_keeper(d);
    fixture_start(d, COPY);
    fixture_run_for(d, SOON_MS);
    sides_expect_advice(d, ABSENT, REMEDY_RECLAIM_SIDE);
    fixture_abandon(d);
}

/* Either history may have the higher incarnation, and the second has the higher counter. */
void scenario_sides_restarts(struct script *s) {
    for (uint32_t restarts_before = 1; restarts_before <= 5; restarts_before += 4) {
        struct sim_fixture *d = sides_fork_three(s, restarts_before, 2);
        fixture_crash(d, COPY, SIM_CRASH_POWER);
        meet_keeper(d);
        script_expect(s, fixture_remedy_at(d, ABSENT, "rollback") != REMEDY_NONE, "the fork is not reported");
        fixture_abandon(d);
    }
}

static void cut_from(struct sim_fixture *d, uint32_t node, uint32_t a, uint32_t b, bool is_cut) {
    fixture_cut(d, node, a, is_cut);
    fixture_cut(d, node, b, is_cut);
}

static bool is_rival(const struct peers *peers, uint32_t node) {
    return peers_other_history(peers, node) == COPY && !peers_alive(peers, node);
}

/* Nodes 4 and 5 were down throughout. They connect to each other before either knows of the rollback. Each then reaches
 * only one history, so their session is the only path between the two. */
void scenario_sides_bystanders(struct script *s) {
    enum { FIRST = 4, SECOND };
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 4});
    for (uint32_t node = ABSENT; node <= SECOND; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    fixture_run_for(d, SOON_MS);
    struct sim_copy *copy = fixture_copy(d, COPY);
    sides_restart(d, COPY);
    sides_crash_all(d);
    sides_start_copy(d, COPY, copy);
    sides_restart(d, ABSENT);
    sides_crash_all(d);
    fixture_start(d, FIRST);
    sides_restart(d, SECOND);

    cut_from(d, KEEPER, COPY, ABSENT, true);
    cut_from(d, FIRST, COPY, ABSENT, true);
    fixture_cut(d, KEEPER, SECOND, true);
    fixture_start(d, KEEPER);
    sides_restart(d, ABSENT);
    const struct peers *first = node_peers(swarm_node(&d->stage.swarm, FIRST)->node);
    const struct peers *second = node_peers(swarm_node(&d->stage.swarm, SECOND)->node);
    const int breaks = is_rival(first, KEEPER) + is_rival(first, SECOND) + is_rival(second, ABSENT);
    script_expect(s, breaks == 1, "the chain of sessions between the two histories has %d breaks", breaks);
    fixture_abandon(d);
}

/* Nodes 1 and 2 are a majority only in their old copies, and all groups have leaders without them. */
void scenario_sides_outgrown(struct script *s) {
    enum { OLD = 2 };
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = NODES_MAX, .founders = 3, .bits = 2, .out_after_ms = OUT_AFTER_MS});
    sides_crash_all(d);
    struct sim_copy *copies[] = {NULL, fixture_copy(d, 1), fixture_copy(d, OLD)};
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_wait_healthy(d);
    fixture_join(d, NODES_MAX - 1, 1);
    fixture_join(d, NODES_MAX, 1);
    for (uint32_t node = 1; node <= OLD; node++) {
        fixture_run_for(d, MEETING_MS);
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    fixture_run_for(d, MEETING_MS);

    sim_partition(d->stage.swarm.sim, (const bool[2 * NODES_MAX]){[1] = true, [OLD] = true});
    sides_start_copy(d, 1, copies[1]);
    sides_start_copy(d, OLD, copies[OLD]);
    fixture_run_for(d, SOON_MS);
    sides_put_inline(d, 1, "second");
    const struct kept_rows before = count_rows(d);
    sim_heal(d->stage.swarm.sim);
    fixture_run_for(d, MEETING_MS);
    expect_kept(d, &before, 1);
    expect_kept(d, &before, OLD);
    sides_expect_advice(d, NODES_MAX, REMEDY_RECLAIM_SIDE);
    sides_expect_advice(d, 1, REMEDY_STOP_THIS_SIDE);
    script_expect(s, fixture_put(d, NODES_MAX, "continues", 100) == 0, "the larger side stops serving");
    script_expect(s, fixture_put(d, 1, "refused", 100) != 0, "both sides accept writes");
    fixture_abandon(d);
}

/* The copy is from the time when a server had only a laptop beside it. */
void scenario_sides_sole_voter(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .founders = 2, .bits = 2, .part_time = 1u << 2});
    struct sim_copy *copy = fixture_copy(d, 1);
    for (uint32_t node = 3; node <= 4; node++) {
        fixture_join(d, node, 1);
        fixture_run_for(d, SOON_MS);
    }
    sides_put_files(d, 1, "first");
    fixture_isolate(d, 1, true);
    sides_start_copy(d, 1, copy);
    fixture_run_for(d, SOON_MS);
    sides_put_inline(d, 1, "second");
    sides_put_inline(d, 1, "later");
    const struct kept_rows before = count_rows(d);
    fixture_isolate(d, 1, false);
    fixture_run_for(d, MEETING_MS);
    expect_kept(d, &before, 1);
    script_expect(s, fixture_remedy_at(d, 2, "rollback") == REMEDY_RECLAIM_SIDE, "the server's files are not reported");
    fixture_abandon(d);
}

void scenario_sides_laptop(struct script *s) {
    enum { SERVER = 1, LAPTOP };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = 1, .part_time = 1u << LAPTOP});
    struct sim_copy *copy = fixture_copy(d, SERVER);
    sides_put_files(d, SERVER, "first");
    sides_crash_all(d);
    sides_start_copy(d, SERVER, copy);
    fixture_run_for(d, SOON_MS);
    sides_put_files(d, SERVER, "second");
    const struct kept_rows before = count_rows(d);
    fixture_start(d, LAPTOP);
    fixture_run_for(d, MEETING_MS);
    expect_kept(d, &before, SERVER);
    expect_kept(d, &before, LAPTOP);
    sides_expect_advice(d, SERVER, REMEDY_RECLAIM_SIDE);
    sides_expect_advice(d, LAPTOP, REMEDY_STOP_THIS_SIDE);
    fixture_abandon(d);
}

/* ---- avoiding a second history ---- */

/* The third node never meets the copy's original again, but the keeper has told it of the later writes. */
void scenario_old_copy_hearsay(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
    fixture_crash(d, ABSENT, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    struct sim_copy *copy = fixture_copy(d, COPY);
    sides_put_files(d, KEEPER, "first");
    fixture_crash(d, COPY, SIM_CRASH_POWER);
    sides_restart(d, ABSENT);
    fixture_crash(d, KEEPER, SIM_CRASH_POWER);
    fixture_roll_back(d, COPY, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    sides_restart(d, COPY);
    script_expect(s, fixture_remedy_at(d, ABSENT, "leaderless") == REMEDY_START_OR_FIND_ORIGINAL,
                  "the old copy is not refused");
    fixture_end(d);
}

static struct sim_fixture *three_with_one_out(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .out_after_ms = OUT_AFTER_MS});
    fixture_run_for(d, SOON_MS); /* The root group gets its third voter. */
    fixture_go_out(d, ABSENT);
    sides_put_files(d, KEEPER, "first");
    return d;
}

void scenario_old_copy_retired(struct script *s) {
    struct sim_fixture *d = three_with_one_out(s);
    struct sim_copy *copy = fixture_copy(d, COPY);
    sides_put_files(d, KEEPER, "later");
    fixture_stop(d, COPY); /* The keeper then leads all groups, so the copy retires its replicas. */
    fixture_roll_back(d, COPY, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    for (int starts = 0; starts < 2; starts++) {
        sides_restart(d, COPY);
        script_require(s, !fixture_info(d, COPY, 1).here, "the copy retires its replicas");
        script_expect(s, fixture_fact_at(d, KEEPER, FACT_RETIRED, COPY).value > 0, "the rolled-back node is not named");
    }
    fixture_end(d);
}

void scenario_restart_beside_out(struct script *s) {
    struct sim_fixture *d = three_with_one_out(s);
    sides_crash_all(d);
    fixture_start(d, COPY);
    sides_restart(d, ABSENT);
    for (uint32_t node = COPY; node <= ABSENT; node++) {
        script_expect(s, fixture_remedy_at(d, node, "leaderless") == REMEDY_START_OR_CONTINUE,
                      "node %" PRIu32 " does not advise a vouch", node);
    }
    const int rc =
        space_exchange_status(space_send_message(d, COPY, &(const struct client_message){.kind = CLIENT_VOUCH}));
    script_expect(s, rc == 0 && fixture_get(d, ABSENT, "first 0") == 0, "the vouch does not help");
    fixture_end(d);
}

static bool has_returned(const void *ctx) {
    const struct swarm_node *absent = ctx;
    return members_find(node_members(absent->node), absent->number)->state == MEMBER_UP;
}

/* The table of the restarting node still has the third one as out. */
void scenario_restart_beside_returned(struct script *s) {
    struct sim_fixture *d = three_with_one_out(s);
    fixture_crash(d, COPY, SIM_CRASH_POWER);
    sides_restart(d, ABSENT);
    script_require(s, fixture_run_until(d, MEETING_MS, has_returned, swarm_node(&d->stage.swarm, ABSENT)),
                   "the third node is up again");
    fixture_crash(d, KEEPER, SIM_CRASH_POWER);
    sides_restart(d, COPY);
    script_expect(s, fixture_get(d, COPY, "first 0") == 0, "a restart waits although no member is out");
    fixture_end(d);
}
