/* One history: a swarm stores files, a host is absent while it stores more, and the host returns free or full. */
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/chunk_header.h"
#include "node/base/container.h"
#include "node/store/disk_budget.h"
#include "node/store/store.h"
#include "simnet/absences/internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/disk_space.h"

#define KIB ((uint64_t)1 << 10)
#define SECONDS(count) ((count) * (uint64_t)SIM_SECOND)
#define SMALL_FILE_BYTES (40 * KIB)
#define LARGE_FILE_BYTES (192 * KIB)
#define SHARD_BYTES_MIN (LARGE_FILE_BYTES / 3)
#define LEFT_BYTES (CHUNK_STORED_MAX + SHARD_BYTES_MIN / 2) /* A node is full once a whole chunk no longer fits. */
#define OUT_US SECONDS(70)                                  /* until all disks of a host are out, also part-time ones */
#define STEP_US SECONDS(2)
#define WATCH_US (5 * SIM_MS)
#define WRITTEN_US SECONDS(5)     /* until every replica has the last file on its disk */
#define QUIET_US SECONDS(35)      /* longer than the pauses of a move and of the sweep */
#define QUIET_FULL_US SECONDS(75) /* A node waits for a minute before it follows other programs' files. */
#define MOVES_US SECONDS(600)

void absence_log(struct absence_run *run, const char *format, ...) {
    char line[2 * PHRASE_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    sim_remark(run->stage.swarm.sim, "%s", line);
    if (run->options->schedule) {
        run->options->schedule(run->options->trace_ctx, sim_now_us(run->stage.swarm.sim), line);
    }
}

static bool is_absent(const struct absence_run *run, uint32_t disk) {
    return run->absent_disks >> disk & 1;
}

static uint32_t first_running(const struct absence_run *run) {
    return (uint32_t)__builtin_ctz(~run->absent_disks & ~1u);
}

static const struct members *table_of(struct absence_run *run) {
    return node_members(swarm_node(&run->stage.swarm, first_running(run))->node);
}

static uint32_t count_out(struct absence_run *run) {
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(table_of(run)); i++) {
        count += members_at(table_of(run), i)->state == MEMBER_OUT;
    }
    return count;
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

static void log_groups(struct absence_run *run) {
    const struct raft_checker *checker = run->stage.swarm.raft_checker;
    char line[PHRASE_SIZE] = "voters/learners:";
    for (uint32_t group = 0; group < checker->groups; group++) {
        const struct raft_config *config = checker_config(checker, group);
        char voters[PHRASE_SIZE] = "", learners[PHRASE_SIZE] = "";
        for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
            phrase_add(row->flags == RAFT_LEARNER ? learners : voters, "%" PRIu32, row->node);
        }
        phrase_add(line, " %s/%s%s", voters, learners, raft_config_joint(config) ? "(joint)" : "");
    }
    absence_log(run, "%s", line);
}

/* Covers the member table, the configurations, and the size of the chunks on each disk. */
static uint64_t hash_moves(struct absence_run *run) {
    const struct swarm *w = &run->stage.swarm;
    uint64_t hash = members_epoch(table_of(run));
    for (uint32_t group = 0; group < w->raft_checker->groups; group++) {
        hash = sim_fold(hash, &checker_config(w->raft_checker, group)->index, sizeof(uint64_t));
    }
    for (uint32_t disk = 1; disk <= w->count; disk++) {
        const uint64_t bytes = store_used_bytes(sim_host_store(sim_host(w->sim, disk), DISK_CHUNKS));
        hash = sim_fold(hash, &bytes, sizeof(bytes));
    }
    return hash;
}

/* Waits until the moves have ended or paused. The verdict is checked meanwhile, if `checks_verdict`. */
static bool await_quiet(struct absence_run *run, uint64_t quiet_us, bool checks_verdict) {
    const struct sim *sim = run->stage.swarm.sim;
    const uint64_t began_us = sim_now_us(sim);
    uint64_t moved_us = began_us, hash = hash_moves(run);
    run->stage.checking = RUN_HEALTH;
    run->weak_since_us = 0;
    while (sim_now_us(sim) < moved_us + quiet_us) {
        if (!stage_run_until(&run->stage, STEP_US, NULL, NULL) || (checks_verdict && !rules_check_verdict(run))) {
            return false;
        }
        if (hash_moves(run) != hash) {
            hash = hash_moves(run);
            moved_us = sim_now_us(sim);
            log_groups(run);
        }
        if (moved_us > began_us + MOVES_US) {
            return stage_fail(&run->stage, "the moves neither end nor pause");
        }
    }
    return true;
}

static bool await_out(struct absence_run *run) {
    const uint32_t absent = (uint32_t)__builtin_popcount(run->absent_disks);
    for (uint64_t waited_us = 0; waited_us < OUT_US && count_out(run) < absent; waited_us += STEP_US) {
        if (!stage_run_until(&run->stage, STEP_US, NULL, NULL)) {
            return false;
        }
    }
    return true;
}

/* ---- the judgement ----------------------------------------------------------------------------------------------- */

static void measure(struct absence_run *run, enum absence_measure first, enum absence_measure last) {
    survival_read_disks(run);
    for (enum absence_measure each = first; each <= last; each++) {
        run->outcome.fatal[each] |= survival_fatal_losses(run, each);
    }
}

static void watch_old_files(struct event *event) {
    struct absence_run *run = CONTAINER(event, struct absence_run, watch);
    if (survival_disks_changed(run)) {
        measure(run, EVER_OLD, EVER_OLD);
        rules_check_moment(run);
    }
    sim_at(run->stage.swarm.sim, &run->watch, sim_now_us(run->stage.swarm.sim) + WATCH_US);
}

static bool require_out(struct absence_run *run) {
    run->out_count = MIN(run->out_count, count_out(run));
    run->stage.checking = RUN_SITUATION;
    if (run->baseline && run->out_count < run->baseline->out_count) {
        return stage_fail(&run->stage, "the situation did not arise: %" PRIu32 " disks of the absent host go out",
                          run->baseline->out_count);
    }
    return true;
}

/* ---- the phases -------------------------------------------------------------------------------------------------- */

static bool form_swarm(struct absence_run *run) {
    if (!stage_form_swarm(&run->stage, &run->response) || !stage_wait_healthy(&run->stage, &run->response)) {
        return false;
    }
    if (run->plan.is_coded && !absence_code_bucket(run)) {
        return false;
    }
    if (!absence_store_files(run, 1, 0, SMALL_FILE_BYTES) || !await_quiet(run, WRITTEN_US, false)) {
        return false;
    }
    log_groups(run);
    return true;
}

static void switch_off(struct absence_run *run, char host) {
    absence_log(run, "host %c is switched off", host);
    for (uint32_t group = 0; group <= ABSENCE_ARCS; group++) {
        run->former_voters[group] = survival_voters(run, group);
    }
    run->former_stops = survival_fatal_losses(run, END_QUORUM);
    run->absent_disks = absence_disks_of(&run->plan, host);
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        if (is_absent(run, disk)) {
            sim_host_crash(sim_host(run->stage.swarm.sim, disk), SIM_CRASH_POWER);
        }
    }
}

static bool store_new_files(struct absence_run *run, uint32_t index) {
    const uint64_t size_bytes = run->plan.absences[index].returns_full ? LARGE_FILE_BYTES : SMALL_FILE_BYTES;
    if (survival_fatal_losses(run, AWAY_QUORUM) & LOSSES_OF_NOTHING) {
        absence_log(run, "a group has no quorum, so no files are stored");
        run->lacks_new_files = true;
        return true;
    }
    return absence_store_files(run, first_running(run), 1 + index, size_bytes);
}

/* Other programs leave so little space that one shard of a new file fills the node. */
static bool start_full(struct absence_run *run, uint32_t disk) {
    const struct swarm_node *n = swarm_node(&run->stage.swarm, disk);
    const uint64_t spare_bytes = sim_disk_chunk_bytes(n->host) - store_used_bytes(sim_host_store(n->host, DISK_CHUNKS));
    sim_disk_fill(n->host, disk_budget_reserve(sim_disk_size_bytes(n->host)) + LEFT_BYTES - spare_bytes);
    if (!stage_start_node(&run->stage, disk)) {
        return false;
    }
    if (disk_space(n->ports.disk).usable_bytes >= CHUNK_STORED_MAX + SHARD_BYTES_MIN) {
        return stage_fail(&run->stage, "the situation did not arise: the data outgrows disk %" PRIu32, disk);
    }
    return true;
}

static bool start_disk(struct absence_run *run, uint32_t disk, bool is_full) {
    if (is_full && run->plan.disks[disk].role != MEMBER_WITNESS) {
        return start_full(run, disk);
    }
    sim_disk_fill(sim_host(run->stage.swarm.sim, disk), SIM_DISK_EMPTY);
    return stage_start_node(&run->stage, disk);
}

static bool switch_on(struct absence_run *run, const struct planned_absence *absence) {
    const uint32_t disks = absence_disks_of(&run->plan, absence->host);
    absence_log(run, "host %c returns %s", absence->host, absence->returns_full ? "full" : "free");
    run->stage.checking = RUN_SITUATION;
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        if ((disks >> disk & 1) && !start_disk(run, disk, absence->returns_full)) {
            return false;
        }
    }
    return true;
}

/* Only the last absence is judged, because the first one of two is a history of its own. */
static bool play_absence(struct absence_run *run, uint32_t index) {
    const struct planned_absence *absence = &run->plan.absences[index];
    const bool is_judged = index + 1 == run->plan.absence_count;
    switch_off(run, absence->host);
    if (!await_out(run)) {
        return false;
    }
    absence_log(run, "%" PRIu32 " disks are out", count_out(run));
    if (!store_new_files(run, index) || !await_quiet(run, QUIET_US, is_judged) || !require_out(run)) {
        return false;
    }
    if (is_judged) {
        measure(run, AWAY_FILES, BACK_QUORUM);
        rules_check_away(run);
    }

    run->absent_disks = 0;
    if (is_judged) {
        measure(run, EVER_OLD, EVER_OLD);
        rules_check_moment(run);
        watch_old_files(&run->watch);
    }
    if (!switch_on(run, absence)) {
        return false;
    }
    const bool was_filled = absence->returns_full || run->plan.absences[0].returns_full;
    return await_quiet(run, was_filled ? QUIET_FULL_US : QUIET_US, is_judged);
}

bool absence_play_history(struct absence_run *run) {
    sim_event_init(&run->watch, watch_old_files, 0);
    run->out_count = ABSENCE_DISKS_MAX;
    if (!form_swarm(run)) {
        return false;
    }
    for (uint32_t index = 0; index < run->plan.absence_count; index++) {
        if (!play_absence(run, index)) {
            return false;
        }
    }
    measure(run, EVER_OLD, END_QUORUM);
    rules_check_moment(run);
    rules_check_end(run);
    return rules_conclude(run);
}
