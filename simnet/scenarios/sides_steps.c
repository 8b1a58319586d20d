/* See sides_steps.h. */
#include "simnet/scenarios/sides_steps.h"

#include <inttypes.h>
#include <stdio.h>

#include "simnet/swarm/checker.h"

#define FILES 8

static void put_sized(struct sim_fixture *d, uint32_t node, const char *history, uint64_t large_bytes) {
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "%s %" PRIu32, history, i);
        script_require(d->script, fixture_put(d, node, name, i % 3 == 0 ? large_bytes : 100) == 0, "'%s' is stored",
                       name);
    }
    fixture_run_for(d, SOON_MS); /* The states on the disks then have the files. */
}

void sides_put_files(struct sim_fixture *d, uint32_t node, const char *history) {
    put_sized(d, node, history, CHUNKY);
}

void sides_put_inline(struct sim_fixture *d, uint32_t node, const char *history) {
    put_sized(d, node, history, INLINE_MAX);
}

void sides_restart(struct sim_fixture *d, uint32_t node) {
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_start(d, node);
    fixture_run_for(d, SOON_MS);
}

void sides_crash_all(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
}

void sides_start_copy(struct sim_fixture *d, uint32_t node, struct sim_copy *copy) {
    fixture_crash(d, node, SIM_CRASH_POWER);
    d->stage.swarm.has_rivals = d->stage.swarm.raft_checker->is_suspended = true;
    fixture_roll_back(d, node, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    fixture_start(d, node);
}

void sides_fork(struct sim_fixture *d, uint32_t restarts_before, uint32_t restarts_after) {
    fixture_crash(d, ABSENT, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    struct sim_copy *copy = fixture_copy(d, COPY);
    sides_put_files(d, KEEPER, "first");
    for (uint32_t i = 0; i < restarts_before; i++) {
        sides_restart(d, COPY);
    }
    sides_crash_all(d);
    sides_start_copy(d, COPY, copy);
    sides_restart(d, ABSENT);
    for (uint32_t i = 0; i <= restarts_after; i++) {
        sides_put_files(d, COPY, i == 0 ? "second" : "later");
        sides_restart(d, COPY);
    }
}

struct sim_fixture *sides_fork_three(struct script *s, uint32_t restarts_before, uint32_t restarts_after) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
    sides_fork(d, restarts_before, restarts_after);
    return d;
}

void sides_expect_advice(struct sim_fixture *d, uint32_t node, enum remedy_kind remedy) {
    script_expect(d->script, fixture_remedy_at(d, node, "rollback") == remedy,
                  "node %" PRIu32 " gives the wrong advice about the two histories", node);
}

bool sides_has_pending_loss(struct sim_fixture *d, uint32_t node) {
    return fixture_fact_at(d, node, FACT_LOSS, 0).other == LOSS_BY_ROLLBACK;
}
