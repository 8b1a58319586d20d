/* Sets up the swarm of a history, to judge it or to record its baseline. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "simnet/absences/internal.h"
#include "simnet/swarm/checker.h"

#define DISK_BYTES ((uint64_t)256 << 20)
#define OUT_AFTER_MS 10000
#define RECORDED_SEEDS 2

static struct absence_run *run_new(const struct run_options *options, uint64_t seed, uint32_t protocol_cap,
                                   struct run_result *result) {
    struct absence_run *run = calloc(1, sizeof(*run));
    CHECK(run);
    *result = (struct run_result){0};
    run->options = options;
    absence_plan_parse(options->absence, &run->plan);
    run->stage.result = result;
    run->stage.founders = run->plan.disk_count;

    struct swarm *w = &run->stage.swarm;
    swarm_init(w, &(const struct swarm_options){.seed = seed,
                                                .nodes = run->plan.disk_count,
                                                .bits = ABSENCE_ARC_BITS,
                                                .replicas = run->plan.replicas,
                                                .capacity = DISK_BYTES,
                                                .out_after_ms = OUT_AFTER_MS,
                                                .protocol_cap = protocol_cap,
                                                .trace = options->trace,
                                                .trace_ctx = options->trace_ctx});
    w->code_min_bytes = INLINE_MAX;
    for (uint32_t disk = 1; disk <= w->count; disk++) {
        struct swarm_node *n = swarm_node(w, disk);
        n->role = run->plan.disks[disk].role;
        n->machine = run->plan.disks[disk].host;
        n->zone = run->plan.disks[disk].zone;
    }
    history_init(&run->stage.history, w->sim);
    workload_init(&run->stage.load, w, &run->stage.history);
    return run;
}

static void run_play(struct absence_run *run) {
    struct run_result *result = run->stage.result;
    result->passed = absence_play_history(run);
    CHECK(result->passed == (result->reason[0] == '\0'));
    result->hash = sim_hash(run->stage.swarm.sim);
    result->events = sim_events_count(run->stage.swarm.sim);
    swarm_metrics(&run->stage.swarm, &result->metrics);
}

static void run_free(struct absence_run *run) {
    sim_cancel(run->stage.swarm.sim, &run->watch);
    swarm_release(&run->stage.swarm);
    history_release(&run->stage.history);
    free(run);
}

void absences_play(const struct run_options *options, struct run_result *result) {
    struct absence_baseline baseline;
    baseline_find(options->absence, &baseline);
    struct absence_run *run = run_new(options, options->seed, 0, result);
    run->baseline = &baseline;
    run_play(run);
    run_free(run);
}

/* Adds the fatal losses of one run to `outcome`, and returns the number of disks that went out. */
static uint32_t record_run(const struct run_options *options, uint64_t seed, bool is_never_out,
                           struct absence_outcome *outcome, struct run_result *result) {
    struct absence_run *run = run_new(options, seed, PROTOCOL_OLDEST, result);
    run->stage.swarm.is_never_out = is_never_out;
    run->stage.swarm.raft_checker->skips_steps = true;
    run_play(run);
    for (enum absence_measure measure = 0; measure < ABSENCE_MEASURES; measure++) {
        outcome->fatal[measure] |= run->outcome.fatal[measure];
    }
    const uint32_t out_count = run->out_count;
    run_free(run);
    return out_count;
}

/* A loss counts as survived only if it is with every seed, which makes the luck of a race less likely. */
void absences_record(const struct run_options *options, struct run_result *result) {
    struct absence_baseline baseline = {.out_count = ABSENCE_DISKS_MAX};
    for (uint64_t seed = 1; seed <= RECORDED_SEEDS; seed++) {
        const uint32_t out_count = record_run(options, seed, false, &baseline.release, result);
        baseline.out_count = MIN(baseline.out_count, out_count);
        if (!result->passed || out_count == 0) {
            return;
        }
        (void)record_run(options, seed, true, &baseline.never_out, result);
        if (!result->passed) {
            return;
        }
    }
    baseline_print(options->absence, &baseline);
}
