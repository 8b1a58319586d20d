/* Scenarios about the two sides of a rollback (I23), in which nodes die, join, are removed or are behind NAT.
 */
#include <inttypes.h>

#include "simnet/scenarios/scenarios.h"
#include "simnet/scenarios/sides_steps.h"

enum { NEWCOMER = ABSENT + 1 };

static void expect_running(struct sim_fixture *d, uint32_t node) {
    script_require(d->script, !swarm_node(&d->stage.swarm, node)->left, "node %" PRIu32 " leaves with its files", node);
}

static void remove_node(struct sim_fixture *d, uint32_t node, uint32_t member) {
    const int rc = fixture_member(d, node, CLIENT_DISMISS, member, false);
    script_require(d->script, rc == 0, "node %" PRIu32 " is removed", member);
    fixture_run_for(d, SOON_MS);
}

/* The keeper has seen two nodes on the other side, but only one still runs. */
void scenario_sides_third_dead(struct script *s) {
    struct sim_fixture *d = sides_fork_three(s, 0, 0);
    fixture_start(d, KEEPER);
    fixture_run_for(d, SOON_MS);
    fixture_crash(d, ABSENT, SIM_CRASH_POWER);
    fixture_run_for(d, MEETING_MS);
    sides_expect_advice(d, COPY, REMEDY_STOP_THIS_SIDE);
    sides_expect_advice(d, KEEPER, REMEDY_ABANDON_SIDE);
    fixture_crash(d, COPY, SIM_CRASH_PROCESS);
    fixture_run_for(d, MEETING_MS);
    sides_expect_advice(d, KEEPER, REMEDY_ABANDON_SIDE);
    fixture_abandon(d);
}

void scenario_sides_two_laptops(struct script *s) {
    enum { SERVER = 1, LAPTOP, SECOND_LAPTOP };
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 3, .bits = 1, .part_time = 1u << LAPTOP | 1u << SECOND_LAPTOP});
    struct sim_copy *copy = fixture_copy(d, SERVER);
    sides_put_files(d, SERVER, "first");
    sides_crash_all(d);
    sides_start_copy(d, SERVER, copy);
    fixture_run_for(d, SOON_MS);
    sides_put_files(d, SERVER, "second");
    fixture_start(d, LAPTOP);
    sides_restart(d, SECOND_LAPTOP);
    sides_expect_advice(d, SERVER, REMEDY_RECLAIM_SIDE);
    script_expect(s, fixture_put(d, SERVER, "continues", 100) == 0, "the laptops stop their server");
    fixture_crash(d, SERVER, SIM_CRASH_PROCESS);
    fixture_run_for(d, 2 * SOON_MS);
    sides_expect_advice(d, LAPTOP, REMEDY_STOP_THIS_SIDE);
    fixture_abandon(d);
}

enum first_history { KEEPS_MEMBERS, ADDS_NODE, REPLACES_ABSENT };

/* As sides_fork_three, with a spare host. */
static struct sim_fixture *fork_with_spare(struct script *s, enum first_history first) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .founders = 3, .bits = 2});
    fixture_run_for(d, SOON_MS); /* The root group gets its third voter. */
    fixture_crash(d, ABSENT, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    struct sim_copy *copy = fixture_copy(d, COPY);
    if (first != KEEPS_MEMBERS) {
        fixture_join(d, NEWCOMER, KEEPER);
        fixture_run_for(d, SOON_MS);
    }
    if (first == REPLACES_ABSENT) {
        remove_node(d, KEEPER, ABSENT);
    }
    sides_put_inline(d, KEEPER, "first");
    sides_crash_all(d);
    sides_start_copy(d, COPY, copy);
    sides_restart(d, ABSENT);
    sides_put_inline(d, COPY, "second");
    return d;
}

static void expect_outsider_reported(struct sim_fixture *d, uint32_t host, uint32_t number) {
    fixture_start(d, host);
    fixture_run_for(d, MEETING_MS);
    expect_running(d, host);
    sides_expect_advice(d, host, REMEDY_STOP_THIS_SIDE);
    sides_expect_advice(d, COPY, REMEDY_RECLAIM_OUTSIDER);
    script_expect(d->script, fixture_fact_at(d, COPY, FACT_OUTSIDER, 0).other == number, "the wrong node is named");
    script_expect(d->script, sides_has_pending_loss(d, COPY), "no loss is recorded");

    fixture_crash(d, host, SIM_CRASH_PROCESS);
    fixture_run_for(d, 2 * SOON_MS);
    sides_expect_advice(d, COPY, REMEDY_NONE);
}

/* The operator has replaced the dead keeper, and its machine is repaired after all. */
void scenario_sides_keeper_removed(struct script *s) {
    struct sim_fixture *d = fork_with_spare(s, KEEPS_MEMBERS);
    fixture_join(d, NEWCOMER, COPY);
    fixture_run_for(d, SOON_MS);
    remove_node(d, COPY, KEEPER);
    expect_outsider_reported(d, KEEPER, KEEPER);
    fixture_abandon(d);
}

/* The newcomer's table is newer than that of the second history, and has the signatures of its members. */
void scenario_sides_newcomer(struct script *s) {
    struct sim_fixture *d = fork_with_spare(s, ADDS_NODE);
    expect_outsider_reported(d, NEWCOMER, 0);
    fixture_abandon(d);
}

/* In the table of the first history, the copy's partner is gone. */
void scenario_sides_third_removed(struct script *s) {
    struct sim_fixture *d = fork_with_spare(s, REPLACES_ABSENT);
    fixture_start(d, KEEPER);
    fixture_start(d, NEWCOMER);
    fixture_run_for(d, MEETING_MS);
    expect_running(d, ABSENT);

    sides_expect_advice(d, COPY, REMEDY_STOP_THIS_SIDE);
    sides_expect_advice(d, KEEPER, REMEDY_RECLAIM_SIDE);
    fixture_crash(d, COPY, SIM_CRASH_PROCESS);
    fixture_run_for(d, SOON_MS);
    remove_node(d, KEEPER, COPY);
    sides_expect_advice(d, KEEPER, REMEDY_RECLAIM_OUTSIDER);
    fixture_abandon(d);
}

/* Either side is behind NAT. */
void scenario_sides_one_way(struct script *s) {
    for (int hides_keeper = 0; hides_keeper <= 1; hides_keeper++) {
        struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
        fixture_run_for(d, SOON_MS); /* The root group gets its third voter. */
        sides_fork(d, 0, 0);
        for (uint32_t node = KEEPER; node <= ABSENT; node++) {
            if ((node == KEEPER) == hides_keeper) {
                sim_host_set_router(fixture_host(d, node), 1);
            }
        }
        fixture_start(d, KEEPER);
        fixture_run_for(d, MEETING_MS);
        sides_expect_advice(d, KEEPER, REMEDY_STOP_THIS_SIDE);
        sides_expect_advice(d, COPY, REMEDY_RECLAIM_SIDE);
        fixture_abandon(d);
    }
}
