/* Compares a run with its baseline. README.md states the rules. */
#include <inttypes.h>

#include "simnet/absences/internal.h"

/* A verdict rests on reports of other nodes, which take a few seconds to arrive. */
#define VERDICT_LAG_US (4 * (uint64_t)SIM_SECOND)

static const char *const rule_names[ABSENCE_RULES] = {[RULE_RELEASE] = "release",
                                                      [RULE_OLD_FILES] = "old-files",
                                                      [RULE_RECOVERY] = "recovery",
                                                      [RULE_VOTE] = "vote",
                                                      [RULE_VERDICT] = "verdict"};

static void note_violation(struct absence_run *run, enum absence_rule rule, enum absence_measure measure,
                           uint32_t losses) {
    char text[PHRASE_SIZE] = "";
    if (losses == 0 || run->violations[rule][0] != '\0') {
        return;
    }
    phrase_add(text, "at %" PRIu64 " s, %s, ", sim_now_us(run->stage.swarm.sim) / SIM_SECOND,
               run->absent_disks != 0 ? "absent" : "returned");
    survival_explain(run, measure, LOSS_SYMBOLS[__builtin_ctz(losses)], text);
    snprintf(run->violations[rule], RUN_REASON_SIZE, "%.*s", RUN_REASON_SIZE - 1, text);
    absence_log(run, "violates %s: %s", rule_names[rule], text);
}

static void compare(struct absence_run *run, enum absence_rule rule, enum absence_measure measure,
                    const struct absence_outcome *reference) {
    note_violation(run, rule, measure, run->outcome.fatal[measure] & ~reference->fatal[measure]);
}

/* Whether the swarm survives one more disk better than if the absent host had not gone out. */
static bool has_gained(const struct absence_run *run, enum absence_measure measure) {
    return (run->baseline->never_out.fatal[measure] & ~run->outcome.fatal[measure]) != 0;
}

static bool has_new_voter(const struct absence_run *run) {
    for (uint32_t group = 0; group <= ABSENCE_ARCS; group++) {
        if ((survival_voters(run, group) & ~run->former_voters[group]) != 0) {
            return true;
        }
    }
    return false;
}

void rules_check_away(struct absence_run *run) {
    if (!run->baseline) {
        return;
    }
    compare(run, RULE_RELEASE, AWAY_FILES, &run->baseline->release);
    compare(run, RULE_RELEASE, AWAY_QUORUM, &run->baseline->release);
    if (has_new_voter(run) || has_gained(run, AWAY_FILES) || has_gained(run, AWAY_QUORUM)) {
        return; /* The rebuild outranks the absent host's vote (I26). */
    }
    struct absence_outcome reference = run->baseline->never_out;
    if (run->plan.absence_count > 1 && run->plan.absences[0].returns_full) {
        reference.fatal[BACK_QUORUM] |= run->former_stops; /* A full host may not have got its votes back. */
    }
    compare(run, RULE_VOTE, BACK_QUORUM, &reference);
}

/* The hosts that store data, without the one that was absent. */
static unsigned count_other_hosts(const struct absence_plan *plan) {
    const uint32_t others = absence_disks_of(plan, '*');
    unsigned count = 0;
    for (char host = 'a'; absence_disks_of(plan, host) != 0; host++) {
        count += absence_count_data_disks(plan, others & absence_disks_of(plan, host)) > 0;
    }
    return count;
}

void rules_check_moment(struct absence_run *run) {
    if (!run->baseline) {
        return;
    }
    struct absence_outcome reference = run->baseline->never_out;
    if (count_other_hosts(&run->plan) >= run->plan.replicas) {
        reference.fatal[EVER_OLD] |= LOSSES_OF_OTHERS; /* A group keeps an absent host only up to the replica count. */
    }
    compare(run, RULE_OLD_FILES, EVER_OLD, &reference);
}

static bool has_full_host(const struct absence_plan *plan) {
    const struct planned_absence *first = &plan->absences[0], *last = &plan->absences[plan->absence_count - 1];
    return last->returns_full || (first->returns_full && first->host != last->host);
}

void rules_check_end(struct absence_run *run) {
    if (!run->baseline) {
        return;
    }
    struct absence_outcome release = run->baseline->release;
    if (run->plan.is_coded && has_full_host(&run->plan)) {
        /* 0.8.0 decodes an arc that has lost its third voter, and never gives a full node its vote back. Those whole
         * copies can survive a loss that the shards did not survive before the absence. */
        release.fatal[END_OLD] |= run->baseline->never_out.fatal[END_OLD];
        release.fatal[END_NEW] |= run->baseline->never_out.fatal[END_OLD];
    }
    for (enum absence_measure measure = END_OLD; measure <= END_QUORUM; measure++) {
        compare(run, RULE_RELEASE, measure, &release);
        if (!has_full_host(&run->plan)) {
            compare(run, RULE_RECOVERY, measure, &run->baseline->never_out);
        }
    }
}

/* The hosts and zones that the running nodes cannot spare, although the swarm could if no node had gone out. */
static uint32_t missing_tolerance(struct absence_run *run, enum absence_measure measure) {
    if (measure == END_NEW && run->lacks_new_files) {
        return 0; /* The other rules judge a refused put. */
    }
    return survival_fatal_losses(run, measure) & ~run->baseline->never_out.fatal[measure] & LOSSES_OF_DOMAINS;
}

/* Returns ABSENCE_MEASURES if nothing is missing. */
static enum absence_measure find_weakness(struct absence_run *run) {
    survival_read_disks(run);
    for (enum absence_measure measure = END_OLD; measure <= END_QUORUM; measure++) {
        if (missing_tolerance(run, measure) != 0) {
            return measure;
        }
    }
    return ABSENCE_MEASURES;
}

/* The running nodes take turns. */
static uint32_t choose_reporter(struct absence_run *run) {
    uint64_t turn = sim_now_us(run->stage.swarm.sim) / VERDICT_LAG_US;
    while (!swarm_node(&run->stage.swarm, 1 + turn % run->plan.disk_count)->ready) {
        turn++;
    }
    return 1 + turn % run->plan.disk_count;
}

bool rules_check_verdict(struct absence_run *run) {
    const uint64_t now_us = sim_now_us(run->stage.swarm.sim);
    struct swarm_verdict verdict;
    if (!run->baseline || run->violations[RULE_VERDICT][0] != '\0') {
        return true;
    }
    if (find_weakness(run) == ABSENCE_MEASURES) {
        run->weak_since_us = 0;
        return true;
    }
    if (run->weak_since_us == 0) {
        run->weak_since_us = now_us;
    }
    if (now_us < run->weak_since_us + VERDICT_LAG_US) {
        return true;
    }

    const uint32_t disk = choose_reporter(run);
    if (!stage_verdict(&run->stage, disk, &verdict)) {
        return false;
    }
    const enum absence_measure weakness = find_weakness(run);
    if (verdict.state == VERDICT_OK && weakness != ABSENCE_MEASURES) {
        absence_log(run, "the verdict of disk %" PRIu32 " is ok", disk);
        note_violation(run, RULE_VERDICT, weakness, missing_tolerance(run, weakness));
    }
    return true;
}

bool rules_conclude(struct absence_run *run) {
    char names[PHRASE_SIZE] = "";
    const char *first = NULL;
    for (enum absence_rule rule = 0; rule < ABSENCE_RULES; rule++) {
        if (run->violations[rule][0] == '\0') {
            continue;
        }
        phrase_add(names, " %s", rule_names[rule]);
        if (!first) {
            first = run->violations[rule];
        }
    }
    run->stage.checking = RUN_TOLERANCE;
    return !first || stage_fail(&run->stage, "violates%s: %s", names, first);
}
