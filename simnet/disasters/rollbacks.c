/* One case of rollbacks.h: some nodes go away, one is copied, and the rest store files. All lose power, the copy
 * replaces its original, and they return one by one while clients store more. The operator then follows the advice. */
#include <inttypes.h>

#include "crypto/check.h"
#include "simnet/disasters/internal.h"
#include "simnet/disasters/rollback_cases_internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"

#define ARC_BITS 2
#define OUT_AFTER_MS 40000
#define OUT_SECONDS 55 /* until a member is out, and replaced */
#define OLD_FILES 4
#define WRITTEN_SECONDS 3
#define ELECTED_SECONDS 8
#define PUTS_US (3 * (uint64_t)SIM_SECOND)
#define PUT_ROUNDS 2

struct rollback_run {
    struct disaster *d;
    struct rollback_case plan;
    uint32_t hosts[ROLLBACK_NODES_MAX];         /* in the order of their return */
    struct sim_copy *disks[ROLLBACK_NODES_MAX]; /* as the accident has left them */
    uint32_t files_before;                      /* the accident */
};

static struct sim_host *host_at(const struct rollback_run *run, uint32_t index) {
    return sim_host(run->d->stage.swarm.sim, run->hosts[index]);
}

/* The founder must be steady, so a witness is the last host. The seed rotates the others. */
static void create_hosts(struct rollback_run *run) {
    const struct rollback_case *plan = &run->plan;
    uint32_t steady = plan->count;
    disaster_create_hosts(
        run->d, (struct swarm_options){
                    .nodes = plan->count, .bits = ARC_BITS, .replicas = plan->replicas, .out_after_ms = OUT_AFTER_MS});
    run->d->stage.swarm.code_min_bytes = INLINE_MAX;
    for (uint32_t i = 0; i < plan->count; i++) {
        if (plan->nodes[i].is_witness) {
            run->hosts[i] = steady--;
            swarm_node(&run->d->stage.swarm, run->hosts[i])->role = MEMBER_WITNESS;
        }
    }
    uint64_t turn = run->d->options->seed;
    for (uint32_t i = 0; i < plan->count; i++) {
        if (!plan->nodes[i].is_witness) {
            run->hosts[i] = 1 + (uint32_t)(turn++ % steady);
        }
    }
}

static bool form_swarm(struct disaster *d) {
    const struct user_request code = {
        .kind = USER_STORAGE, .name = INVENTORY_CODED "/", .storage.storage_class = STORAGE_CODED};
    if (!stage_form_swarm(&d->stage, &d->response) || !stage_wait_healthy(&d->stage, &d->response)) {
        return false;
    }
    d->has_writers = d->has_spares_at_hand = true;
    d->file_bytes_max = INLINE_MAX + 1;
    d->stage.checking = RUN_WRITING;
    /* A swarm that is too small for a code refuses it. */
    return console_request(d, code) && inventory_store(d, OLD_FILES) && console_wait(d, WRITTEN_SECONDS);
}

static bool all_puts_acknowledged(const void *ctx) {
    const struct disaster *d = ctx;
    for (uint32_t i = 0; i < d->file_count; i++) {
        if (d->files[i].is_unacknowledged) {
            return false;
        }
    }
    return true;
}

/* It ends at the last acknowledgement, when the newest names are only in the journals. */
static bool try_puts(struct disaster *d) {
    for (int round = 0; round < PUT_ROUNDS; round++) {
        inventory_begin_puts(d);
    }
    return stage_run_until(&d->stage, PUTS_US, all_puts_acknowledged, d);
}

/* ---- the accident ---- */

static bool switch_off(struct rollback_run *run, enum return_state state, uint64_t seconds) {
    for (uint32_t i = 0; i < run->plan.count; i++) {
        if (run->plan.nodes[i].state != state) {
            continue;
        }
        console_log(run->d, "host %" PRIu32 " is switched off", run->hosts[i]);
        sim_host_crash(host_at(run, i), SIM_CRASH_POWER);
        if (!console_wait(run->d, seconds)) {
            return false;
        }
    }
    return true;
}

static void cut_power(struct rollback_run *run) {
    console_log(run->d, "all hosts lose power");
    for (uint32_t i = 0; i < run->plan.count; i++) {
        if (sim_host_up(host_at(run, i))) {
            sim_host_crash(host_at(run, i), SIM_CRASH_POWER);
        }
    }
    run->files_before = run->d->file_count;
}

/* The logs may fork from here on, which the checkers of Raft and of the member tables would report. */
static void roll_back(struct rollback_run *run, uint32_t host, const struct sim_copy *snapshot) {
    struct swarm *w = &run->d->stage.swarm;
    console_log(run->d, "host %" PRIu32 " is rolled back", host);
    run->d->has_forked = w->has_rivals = w->raft_checker->is_suspended = true;
    swarm_roll_back(w, host, snapshot, SIM_ENVS_ALL);
    for (uint32_t i = 0; i < run->plan.count; i++) {
        run->disks[i] = sim_disk_copy(host_at(run, i));
    }
}

static bool strike(struct rollback_run *run) {
    struct sim_copy *snapshot = NULL;
    uint32_t host = 0;
    if (!switch_off(run, RETURNS_FROM_OUT, OUT_SECONDS) || !switch_off(run, RETURNS_FROM_DOWN, WRITTEN_SECONDS)) {
        return false;
    }
    for (uint32_t i = 0; i < run->plan.count; i++) {
        if (run->plan.nodes[i].state == RETURNS_ROLLED_BACK) {
            host = run->hosts[i];
            snapshot = sim_disk_copy(host_at(run, i));
        }
    }
    const bool good = try_puts(run->d) && console_wait(run->d, WRITTEN_SECONDS) && try_puts(run->d);
    if (good) {
        cut_power(run);
    }
    if (good && snapshot) {
        roll_back(run, host, snapshot);
    }
    sim_copy_free(snapshot);
    return good;
}

/* ---- the return ---- */

static bool has_running_majority(struct swarm *w, const struct raft_config *config, uint8_t flag) {
    uint32_t voters = 0, running = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags & flag) {
            voters++;
            running += sim_host_up(sim_host(w->sim, copies_host(w, row->node)));
        }
    }
    return voters == 0 || 2 * running > voters;
}

/* After a plain restart, each group whose running voters are a majority must have a leader. */
static bool check_leaders(struct disaster *d) {
    struct swarm *w = &d->stage.swarm;
    d->stage.checking = RUN_HEALTH;
    for (uint32_t group = 0; group < w->raft_checker->groups; group++) {
        const struct raft_config *config = checker_config(w->raft_checker, group);
        const bool can_elect =
            has_running_majority(w, config, RAFT_VOTER) && has_running_majority(w, config, RAFT_VOTER_OLD);
        if (can_elect && stage_leader(&d->stage, group) == 0) {
            return stage_fail(&d->stage, "group %" PRIu32 " has a majority, but no leader", group);
        }
    }
    return true;
}

static bool return_node(struct rollback_run *run, uint32_t index) {
    struct disaster *d = run->d;
    const uint32_t steps = d->stage.result->operator_steps;
    console_log(d, "host %" PRIu32 " returns", run->hosts[index]);
    sim_host_start(host_at(run, index));
    if (!console_wait(d, ELECTED_SECONDS) || (run->plan.vouches && !obedient_vouch(d))) {
        return false;
    }
    if (d->stage.result->operator_steps > steps && !console_wait(d, ELECTED_SECONDS)) {
        return false;
    }
    return (d->has_forked || check_leaders(d)) && try_puts(d);
}

/* ---- the judgement ---- */

static bool was_on_disks(struct rollback_run *run, uint32_t index) {
    const struct inventory_file *file = &run->d->files[index];
    struct store *chunks[ROLLBACK_NODES_MAX];
    uint64_t stored_ms[INVENTORY_MAX] = {0};
    for (uint32_t i = 0; i < run->plan.count; i++) {
        old_disks_read_all_names(run->d, run->disks[i], stored_ms);
        chunks[i] = sim_copy_store(run->disks[i], DISK_CHUNKS);
    }
    if (stored_ms[index] == 0) {
        return false;
    }
    return file->size <= INLINE_MAX || inventory_can_rebuild(run->d, file, chunks, run->plan.count);
}

/* Only the rollback itself may cost an acknowledged file, and only by taking the last copy of its name or content. */
static bool check_files(struct rollback_run *run) {
    struct disaster *d = run->d;
    bool present[INVENTORY_MAX];
    d->stage.checking = RUN_READING;
    if (!inventory_list(d, present)) {
        return stage_fail(&d->stage, "the files cannot be listed: %s", d->response.message);
    }
    for (uint32_t i = 0; i < d->file_count; i++) {
        struct inventory_file *file = &d->files[i];
        file->has_name = file->has_content = !file->is_unacknowledged;
        const bool is_missing = file->has_name && (!present[i] || file->is_removed);
        if (is_missing && d->has_forked && i < run->files_before && !was_on_disks(run, i)) {
            file->is_unwanted = true;
            d->stage.result->lost_files++;
        }
    }
    d->has_forked = false;
    return inventory_check(d);
}

static bool recover(struct rollback_run *run) {
    struct disaster *d = run->d;
    const uint32_t vouches = d->stage.result->operator_steps;
    if (!obedient_recover(d)) {
        return false;
    }
    if (!d->has_forked && (vouches > 1 || d->stage.result->operator_steps > vouches)) {
        return stage_fail(&d->stage, "a plain restart needs more than one vouch");
    }
    for (uint32_t i = 0; i < d->file_count; i++) {
        d->files[i].spans_loss = true;
    }
    return old_disks_hand_back(d, OLD_DISKS_MAX) && check_files(run);
}

static bool play(struct rollback_run *run) {
    if (!form_swarm(run->d) || !strike(run)) {
        return false;
    }
    for (uint32_t i = 0; i < run->plan.count; i++) {
        if (!return_node(run, i)) {
            return false;
        }
    }
    return recover(run);
}

void rollbacks_play(const struct run_options *options, struct run_result *result) {
    struct rollback_run run = {.d = disaster_new(options, result)};
    rollback_case_parse(options->rollback, &run.plan);
    create_hosts(&run);
    const bool passed = play(&run);
    for (uint32_t i = 0; i < run.plan.count; i++) {
        sim_copy_free(run.disks[i]);
    }
    disaster_finish(run.d, passed);
}
