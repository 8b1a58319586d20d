/* Timeouts follow slow disks (I14), but not where that only prolongs an outage: after a pause of a shared storage, and
 * for the transactions of a dead node. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/runner/slowness.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/scenarios/space_exchange.h"

#define BITS 4
#define ARCS (1u << BITS)
#define NAME_SIZE 32
#define NAMES_TRIED_MAX 1000
#define SETTLE_MS 30000
#define PAUSE_MS 9000
#define BUSY_SYNC_US (250 * SIM_MS)
#define AFTER_PAUSE_MS 6000
#define DEATH_AFTER_MS 2000
#define FAILOVER_MS 8000
#define BLOCKED_MS 10000
#define WAIT_MS 120000
#define SLOW_NODE 2
#define VICTIM 4

/* Returns the name of a space in each arc. */
static char (*name_spaces(struct sim_fixture *d))[NAME_SIZE] {
    char(*names)[NAME_SIZE] = fixture_alloc(d, (size_t)ARCS * NAME_SIZE);
    uint32_t groups[ARCS], count = 0;
    for (uint32_t i = 0; i < NAMES_TRIED_MAX && count < ARCS; i++) {
        snprintf(names[count], NAME_SIZE, "pauses/%" PRIu32, i);
        groups[count] = space_test_group(d, names[count]);
        uint32_t first = 0;
        while (groups[first] != groups[count]) {
            first++;
        }
        if (first == count) {
            count++;
        }
    }
    script_require(d->script, count == ARCS, "each arc has a space");
    return names;
}

static uint64_t now_ms(const struct sim_fixture *d) {
    return sim_now_us(d->stage.swarm.sim) / SIM_MS;
}

/* Writes a key of each space at once. Returns the time until the last write has succeeded. */
static uint64_t write_all(struct sim_fixture *d, uint32_t node, char (*names)[NAME_SIZE], uint32_t count) {
    const struct space_exchange *writes[ARCS];
    const uint64_t began_ms = now_ms(d);
    for (uint32_t i = 0; i < count; i++) {
        writes[i] = space_send_step(d, node, names[i], step_add("n", 1));
    }
    for (uint32_t i = 0; i < count; i++) {
        const bool has_ended = space_exchange_wait(writes[i], WAIT_MS);
        script_expect(d->script, has_ended && writes[i]->status == 0, "a write returns %s",
                      err_name(writes[i]->status));
    }
    return now_ms(d) - began_ms;
}

static void expect_within(struct sim_fixture *d, uint64_t took_ms, uint64_t limit_ms, const char *event) {
    script_log(d->script, "all writes have succeeded %" PRIu64 " ms after %s", took_ms, event);
    script_expect(d->script, took_ms <= limit_ms, "writes wait for %" PRIu64 " ms after %s", took_ms, event);
}

/* ---- pauses ------------------------------------------------------------------------------------------------------ */

/* Returns at the end of the last pause. Each pause meets a write on every node. Some storages stay busy afterwards. */
static void pause_all(struct sim_fixture *d, char (*names)[NAME_SIZE], uint32_t nodes) {
    const uint64_t seed = d->script->seed;
    for (uint32_t pause = 0; pause < 2 + seed / 2 % 3; pause++) {
        fixture_run_for(d, 500 + prng_mix(seed + pause) % 8000);
        for (uint32_t node = 1; node <= nodes; node++) {
            fixture_hang(d, node, PAUSE_MS);
        }
        for (uint32_t i = 0; i < ARCS; i++) {
            (void)space_send_step(d, 1 + i % nodes, names[i], step_add("n", 1));
        }
        fixture_run_for(d, PAUSE_MS);
    }
    for (uint32_t node = 1; node <= nodes && seed % 5 == 0; node++) {
        sim_disk_slow_syncs(fixture_host(d, node), BUSY_SYNC_US);
    }
}

static uint32_t draw_nodes(const struct script *s) {
    return s->seed % 2 == 1 ? 3 : 5;
}

void scenario_disks_pause(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = draw_nodes(s), .bits = BITS});
    char(*names)[NAME_SIZE] = name_spaces(d);
    fixture_run_for(d, SETTLE_MS);
    pause_all(d, names, draw_nodes(s));
    expect_within(d, write_all(d, 1, names, ARCS), AFTER_PAUSE_MS, "the pauses");
    fixture_end(d);
}

void scenario_death_after_pauses(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = draw_nodes(s), .bits = BITS});
    char(*names)[NAME_SIZE] = name_spaces(d);
    fixture_run_for(d, SETTLE_MS);
    pause_all(d, names, draw_nodes(s));
    fixture_run_for(d, DEATH_AFTER_MS);
    fixture_crash(d, 2, s->seed / 6 % 2 == 0 ? SIM_CRASH_PROCESS : SIM_CRASH_POWER);
    expect_within(d, write_all(d, 1, names, ARCS), FAILOVER_MS, "the death");
    fixture_end(d);
}

/* Each disk is fast for a moment now and then, and so looks like one that has only paused. */
void scenario_uneven_disks(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = BITS});
    char(*names)[NAME_SIZE] = name_spaces(d);
    fixture_run_for(d, SETTLE_MS);
    for (uint32_t round = 0; round < 6; round++) {
        for (uint32_t node = 1; node <= 3; node++) {
            sim_disk_slow_syncs(fixture_host(d, node), SLOWNESS_SYNC_US_MAX);
        }
        if (round == 3) {
            fixture_crash(d, 2, SIM_CRASH_PROCESS);
        }
        (void)write_all(d, 1, names, ARCS);
        for (uint32_t node = 1; node <= 3; node++) {
            sim_disk_slow_syncs(fixture_host(d, node), 0);
        }
        fixture_run_for(d, 6000);
    }
    fixture_end(d);
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void make_slow(struct sim_fixture *d, char (*names)[NAME_SIZE]) {
    sim_disk_slow_syncs(fixture_host(d, SLOW_NODE), SLOWNESS_SYNC_US_MAX);
    for (uint32_t round = 0; round < 10; round++) {
        (void)write_all(d, 1, names, ARCS);
        fixture_run_for(d, 4000);
    }
    script_require(d->script, fixture_fact(d, FACT_SLOW_DISK, SLOW_NODE).value > 0, "the disk counts as slow");
}

static bool is_on_both_nodes(struct sim_fixture *d, const char *space) {
    const uint32_t group = space_test_group(d, space);
    return fixture_info(d, SLOW_NODE, group).here && fixture_info(d, VICTIM, group).here;
}

/* Leaves out the arcs whose quorum needs the slow node after the death, because their failover takes several syncs. */
static uint32_t keep_fast_arcs(struct sim_fixture *d, char (*names)[NAME_SIZE], uint32_t replicas) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < ARCS; i++) {
        if (replicas == 5 || !is_on_both_nodes(d, names[i])) {
            memmove(names[count++], names[i], NAME_SIZE);
        }
    }
    return count;
}

static size_t count_intents(struct sim_fixture *d) {
    return fixture_rows(d, 1, DISK_META, TABLE_TXNS) + fixture_rows(d, 3, DISK_META, TABLE_TXNS);
}

void scenario_txn_beside_slow(struct script *s) {
    const uint32_t replicas = s->seed % 2 == 1 ? 3 : 5;
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = BITS, .replicas = replicas});
    char(*names)[NAME_SIZE] = name_spaces(d);
    make_slow(d, names);

    const uint32_t count = keep_fast_arcs(d, names, replicas);
    for (uint32_t i = 0; i + 1 < count; i += 2) {
        const struct space_step steps[] = {step_add("n", -1), step_add("n", 1)};
        (void)send_cross_space(d, VICTIM, (const char *const[]){names[i], names[i + 1]}, steps, 2);
        fixture_run_for(d, 2);
    }
    fixture_crash(d, VICTIM, s->seed / 2 % 2 == 0 ? SIM_CRASH_PROCESS : SIM_CRASH_POWER);
    fixture_run_for(d, 1000);
    script_require(s, count_intents(d) > 0, "the dead node has left a transaction");
    expect_within(d, 1000 + write_all(d, 1, names, count), BLOCKED_MS, "the death");
    fixture_end(d);
}

/* Two of five disks are slow. The fast participant of a transaction must not abort it while the slow one prepares. */
void scenario_txn_on_slow(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = BITS});
    char(*names)[NAME_SIZE] = name_spaces(d);
    const char *spaces[3] = {0};
    uint32_t fast = 0;
    for (uint32_t i = 0; i < ARCS; i++) {
        if (is_on_both_nodes(d, names[i])) {
            spaces[2] = names[i];
        } else {
            spaces[fast++ % 2] = names[i];
        }
    }
    script_require(s, fast >= 2 && spaces[2], "only some arcs need a slow disk");
    sim_disk_slow_syncs(fixture_host(d, VICTIM), SLOWNESS_SYNC_US_MAX);
    make_slow(d, names);

    const struct space_step steps[] = {step_add("n", -2), step_add("n", 1), step_add("n", 1)};
    for (uint32_t node = 1; node <= 5 && !s->failed; node++) {
        const struct space_exchange *transfer = send_cross_space(d, node, spaces, steps, 3);
        const bool has_ended = space_exchange_wait(transfer, WAIT_MS);
        script_expect(s, has_ended && transfer->status == 0, "a transaction returns %s", err_name(transfer->status));
    }
    fixture_end(d);
}
