/*
 * The corruption that the opening of the stores has found. It keeps a sole copy that has lost rows from starting, is
 * counted for `shoal status`, and ends with the deletion of the original files, once nothing depends on them (I23).
 */
#include "node/base/container.h"
#include "node/base/remedy.h"
#include "node/groups/recovery/passive.h"
#include "node/groups/storage/stopped.h"
#include "node/runtime/internal.h"
#include "node/store/repair/store_report.h"

static const enum corruption_kind kinds[DISK_ENVS] = {
    [DISK_LOG] = CORRUPTION_JOURNAL, [DISK_META] = CORRUPTION_STATE, [DISK_CHUNKS] = CORRUPTION_CHUNK};

/* ---- before the first write ---- */

bool store_damage_needs_survey(const struct node *n) {
    return disk_report(n->params.disk, DISK_META)->range_count > 0 || n->repaired.phase == REPAIR_ROW_BEGUN;
}

/* A corrupt row is no reason to wait, because its reads fail (I18). But the sweep would miss a reference whose key is
 * corrupt, and delete the chunk. */
static bool would_hide_loss(const struct node *n, const struct groups_row *row) {
    const struct store_report *report = disk_report(n->params.disk, DISK_META);
    if (!n->rescued.found && !groups_row_votes_alone(row)) {
        return false;
    }
    return report->incomplete || row->stateless || store_report_affects(report, TABLE_REFS);
}

bool store_damage_allows_start(struct node *n, const struct groups_row *rows, uint32_t count) {
    const struct store_report *report = disk_report(n->params.disk, DISK_META);
    char advice[PHRASE_SIZE] = "";
    if (n->repaired.phase == REPAIR_ROW_BEGUN) {
        remedy_print(advice, (struct remedy){.kind = REMEDY_FINISH_REPAIR});
        report_failed(&n->report, ERR_REFUSED, "a repair of meta/ was interrupted; %s", advice);
        return false;
    }
    for (uint32_t group = 0; group < count; group++) {
        if (would_hide_loss(n, &rows[group])) {
            remedy_print(advice,
                         (struct remedy){.kind = report->emptied ? REMEDY_RESTORE_STATE : REMEDY_RETRY_OR_REPAIR});
            report_failed(&n->report, ERR_REFUSED,
                          "%s. No other node can replace its rows, so it is left unchanged; %s", report->text, advice);
            return false;
        }
    }
    return true;
}

void store_damage_count(struct node *n) {
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        const struct store_report *report = disk_report(n->params.disk, env);
        if (report->text[0] != '\0') {
            n->damage[env] = (struct store_damage){.disk = n->params.disk, .env = env, .phase = DAMAGE_FOUND};
            corruption_found(&n->corruption, kinds[env], "%s; %s", report->text, store_report_outcome(report));
        }
    }
}

/* ---- while the node runs ---- */

/* A node with lost rows stays passive until the others lead without it, and then retires all but its sole voters. Their
 * losses count until an operator has accepted them. */
static bool are_rows_replaced(const struct node *n, enum disk_env env) {
    const struct store_report *report = disk_report(n->params.disk, env);
    uint32_t all, sole_voters;
    if (report->range_count == 0 && report->last_record == 0) {
        return true;
    }
    const bool is_accepted = n->repaired.phase == REPAIR_ROW_DONE || (env == DISK_LOG && n->rescued.found);
    return groups_count_passive(n->groups, &all, &sole_voters) == 0 && (sole_voters == 0 || is_accepted);
}

/* The report has started a scrub. Afterwards each chunk is present, or is reported as lost. */
static bool are_chunks_accounted_for(struct node *n) {
    struct chunks_scrub scrub;
    chunks_scrub_info(n->chunks, &scrub);
    if (scrub.running || scrub.ended_ms == 0 || chunks_are_missing(n->chunks, GROUPS_ROOT)) {
        return false;
    }
    if (groups_is_witness(n->groups, n->swarm.self)) {
        return true; /* It needs no chunks, and chunks_complete() could make it fetch them all. */
    }
    for (uint32_t group = 0; group < groups_count(n->groups); group++) {
        struct groups_info info;
        groups_info(n->groups, group, &info);
        if (info.here && !(info.recovered && chunks_complete(n->chunks, group, info.applied))) {
            return false;
        }
    }
    return true;
}

static int remove_run(struct txn *txn, struct disk_op *op) {
    const struct store_damage *damage = CONTAINER(op, struct store_damage, op);
    (void)txn;
    return disk_remove_originals(damage->disk, damage->env);
}

/* A file that stays only takes space. */
static void originals_removed(struct disk_op *op, int status) {
    (void)op;
    (void)status;
}

/* An original of the state that this start has not reported is from a repair, and is the operator's to delete. */
static bool are_originals_obsolete(struct node *n, enum disk_env env) {
    struct chunks_lost lost;
    if (env != DISK_CHUNKS) {
        return disk_report(n->params.disk, env)->incomplete;
    }
    chunks_lost(n->chunks, &lost);
    if (lost.count > 0 || lost.incomplete) {
        return false;
    }
    return !groups_is_witness(n->groups, n->swarm.self) || voter_poll_step(n);
}

static bool is_repaired(struct node *n, enum disk_env env) {
    if (env == DISK_CHUNKS) {
        return are_chunks_accounted_for(n);
    }
    return are_rows_replaced(n, env);
}

static void check_store(struct node *n, struct store_damage *damage) {
    const enum disk_env env = damage->env;
    if (damage->phase == DAMAGE_FOUND && is_repaired(n, env)) {
        damage->phase = DAMAGE_REPAIRED;
        corruption_repaired(&n->corruption, kinds[env], "%s/: the repair after the start is complete",
                            parts_env_name(env));
    }
    /* A lost chunk counts as missing again while it is retried. */
    if (damage->phase == DAMAGE_REPAIRED && are_originals_obsolete(n, env) && is_repaired(n, env)) {
        damage->phase = DAMAGE_REPLACED;
        damage->op = (struct disk_op){.run = remove_run, .done = originals_removed};
        disk_work(damage->disk, &damage->op);
    }
}

void store_damage_check(struct node *n) {
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        check_store(n, &n->damage[env]);
    }
}
