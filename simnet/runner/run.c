#include "simnet/runner/run.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "simnet/runner/filling.h"
#include "simnet/runner/history_json.h"
#include "simnet/runner/losses.h"
#include "simnet/runner/options.h"
#include "simnet/runner/redundancy.h"
#include "simnet/runner/slowness.h"
#include "simnet/runner/stage.h"
#include "simnet/runner/survival.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/stores.h"

#define RUN_SEGMENT_MIN (32u << 10)
#define RUN_LMDB_HOSTS_MAX 24 /* Each host needs up to 30 file descriptors. */
#define RUN_LMDB_EVERY 7      /* A prime, so that these seeds meet all other choices that depend on a remainder. */
#define RUN_CAPACITY ((uint64_t)1 << 30)
#define RUN_CLOCKS_MIN 3          /* With this many nodes, one wrong clock is a minority. */
#define RUN_CLOCKS_OFF_MS 300000u /* The few minutes that faults_host.c gives other clocks, plus a margin. */

struct run {
    const struct run_options *options;
    struct stage stage;
    struct plan plan;
    struct space_load spaces;
};

/* ---- the phases -------------------------------------------------------------------------------------------------- */

/* Returns the host that leads the group of a random name in use, or 0. */
static uint32_t leader_of_a_name(void *ctx, uint64_t random) {
    struct run *r = ctx;
    const char *text = r->stage.history.names[r->stage.load.names[random % r->stage.load.name_count]].text;
    return stage_leader(&r->stage, stage_group_of(&r->stage, text));
}

static bool all_idle(const void *ctx) {
    const struct run *r = ctx;
    return workload_idle(&r->stage.load);
}

static bool break_everything(struct run *r) {
    r->stage.checking = RUN_RESPONSE;
    r->stage.result->faults_from_us = sim_now_us(r->stage.swarm.sim);
    plan_start(&r->plan);
    workload_start(&r->stage.load);
    space_load_start(&r->spaces);
    if (!stage_run_until(&r->stage, r->options->faults_us, NULL, NULL)) {
        return false;
    }
    workload_stop(&r->stage.load);
    space_load_stop(&r->spaces);
    plan_heal(&r->plan);
    return stage_run_until(&r->stage, 2 * STAGE_CALL_US, all_idle, r) &&
           (all_idle(r) || stage_fail(&r->stage, "a request still has no response after the faults"));
}

static bool phases(struct run *r, struct user_result *first, struct user_result *response) {
    const bool has_small_disks = filling_draw_disks(&r->stage.swarm);
    if (!stage_form_swarm(&r->stage, response) || !stage_wait_healthy(&r->stage, response) ||
        (has_small_disks && !filling_check_drawn(&r->stage, response)) ||
        !stage_draw_policies(&r->stage, false, response) || !losses_store(&r->stage, response) ||
        !break_everything(r)) {
        return false;
    }
    sim_note(r->stage.swarm.sim, "healed");
    /* The histories are checked even after a failure, for the trace. The first failure remains the reason. */
    bool good = stage_wait_healthy(&r->stage, response) && stage_write_all(&r->stage, response) &&
                stage_read_all_back(&r->stage, first, response) && stage_list_all(&r->stage, response) &&
                stage_check_invite(&r->stage, response) && losses_check(&r->stage, response) &&
                stage_draw_policies(&r->stage, true, response);
    good = stage_check_history(&r->stage) && good;
    good = stage_check_spaces(&r->stage, &r->spaces) && good;
    return good && stage_wait_audit(&r->stage) && stage_wait_idle(&r->stage) &&
           redundancy_check_drawn(&r->stage, response) && slowness_check_drawn(&r->stage, response) &&
           survival_check(&r->stage, response);
}

/* Journal files have 32 to 256 KiB, so that crashes often meet a change of files. */
static void choose_stores(struct sim *s) {
    sim_use_segments(s, RUN_SEGMENT_MIN << prng_mix(sim_seed(s)) % 4);
    if (sim_seed(s) % RUN_LMDB_EVERY == 0 && sim_hosts(s) <= RUN_LMDB_HOSTS_MAX) {
        sim_use_lmdb(s);
    }
}

static void start_run(struct run *r, const struct run_options *options) {
    const struct swarm_shape shape = options_shape(options);
    const struct swarm_options so = {.seed = options->seed,
                                     .nodes = shape.nodes,
                                     .bits = shape.bits,
                                     .replicas = options->replicas,
                                     .capacity = RUN_CAPACITY,
                                     .seeded_tuning = true,
                                     .trace = options->trace,
                                     .trace_ctx = options->trace_ctx};
    r->options = options;
    swarm_init(&r->stage.swarm, &so);
    choose_stores(r->stage.swarm.sim);
    history_init(&r->stage.history, r->stage.swarm.sim);
    workload_init(&r->stage.load, &r->stage.swarm, &r->stage.history);
    plan_init(&r->plan, &r->stage.swarm);
    space_load_init(&r->spaces, &r->stage.swarm, 0);
    if (r->spaces.groups[SPACE_LOAD_RANGE_READERS]) {
        plan_prefer(&r->plan, PLAN_RANGE_HOLDER);
    }
    r->stage.plan = &r->plan;
    r->stage.founders = r->plan.founders;
    if (r->stage.founders >= RUN_CLOCKS_MIN && options->replicas >= RUN_CLOCKS_MIN) {
        sim_bound_wall_clocks(r->stage.swarm.sim, RUN_CLOCKS_OFF_MS);
    }
    if (r->stage.load.hot && options->seed % 2 == 0) {
        plan_hunt(&r->plan);
    }
    r->plan.aim = leader_of_a_name;
    r->plan.aim_ctx = r;
    r->plan.select = &options->faults;
    r->stage.load.interrupts = true;
    r->stage.load.select = options->requests;
    r->stage.load.acknowledged = plan_acknowledged;
    r->stage.load.acknowledged_ctx = &r->plan;
    r->plan.log_line = r->stage.load.log_line = options->schedule;
    r->plan.log_ctx = r->stage.load.log_ctx = options->trace_ctx;
}

static void report_spaces(const struct run *r, struct run_result *result) {
    const struct task_group *kv_workload = r->spaces.groups[SPACE_LOAD_KV_WORKLOAD];
    const struct task_group *txn_workload = r->spaces.groups[SPACE_LOAD_TXN_WORKLOAD];
    FILE *history = r->options->history;
    result->transactions = kv_workload ? kv_workload_history(kv_workload)->op_count : 0;
    result->revisions = kv_workload ? kv_workload_history(kv_workload)->change_count : 0;
    result->turns = space_load_completed(&r->spaces, SPACE_LOAD_LOCKERS);
    result->trades = space_load_completed(&r->spaces, SPACE_LOAD_TXN_WORKLOAD);
    result->passages = space_load_completed(&r->spaces, SPACE_LOAD_PARTIES);
    result->deliveries = space_load_completed(&r->spaces, SPACE_LOAD_QUEUE_WORKLOAD);
    result->registrations = space_load_completed(&r->spaces, SPACE_LOAD_INSTANCES);
    if (history && kv_workload) {
        history_json_space(kv_workload_history(kv_workload), history);
    }
    if (history && txn_workload) {
        size_t count;
        const struct serial_op *ops = txn_workload_history(txn_workload, &count);
        history_json_trades(ops, count, history);
    }
    if (history) {
        (void)fflush(history);
    }
}

void run_seed(const struct run_options *options, struct run_result *result) {
    CHECK(options->nodes >= 1 && options->replicas >= 1);
    struct run *r = calloc(1, sizeof(*r));
    struct user_result *responses = calloc(2, sizeof(*responses));
    CHECK(r && responses);
    *result = (struct run_result){0};
    r->stage.result = result;
    start_run(r, options);
    result->passed = phases(r, &responses[0], &responses[1]);
    CHECK(result->passed == (result->reason[0] == '\0'));
    result->hash = sim_hash(r->stage.swarm.sim);
    stage_record_progress(&r->stage);
    result->events = sim_events_count(r->stage.swarm.sim);
    result->calls = r->stage.load.calls;
    result->bytes_put = r->stage.load.bytes_put;
    result->compacted_files = sim_deleted_chunk_files(r->stage.swarm.sim);
    result->clock_boots = r->plan.counts[PLAN_CLOCK_BOOT];
    report_spaces(r, result);
    for (uint32_t i = 0; i < r->stage.swarm.doomed_count; i++) {
        result->lost_files += r->stage.swarm.doomed[i].lost;
    }
    result->responded = r->stage.history.responded;
    result->pending = r->stage.history.pending;
    swarm_metrics(&r->stage.swarm, &result->metrics);
    workload_stop(&r->stage.load);
    space_load_release(&r->spaces);
    swarm_release(&r->stage.swarm);
    plan_release(&r->plan);
    history_release(&r->stage.history);
    free(responses);
    free(r);
}
