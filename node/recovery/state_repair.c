/* Each of the two steps is a list of passes. One disk operation is pending at a time, and makes as many calls as fit.
 */
#include "node/recovery/state_repair.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/base/container.h"
#include "node/groups/storage/stopped.h"
#include "node/recovery/rescue_internal.h"
#include "node/runtime/local_rows.h"
#include "node/recovery/repair_passes_internal.h"
#include "node/store/repair/store_report.h"

#define OP_CALLS 1024
#define OP_NAMES 64
#define NO_GROUP UINT32_MAX
/* A node drops these rows by itself. A staged snapshot without its corrupt row would pass for complete. */
#define TRANSIENT_TABLES (TABLE_BIT(TABLE_STAGE) | TABLE_BIT(TABLE_LOG))

/* The rows of the other tables follow from these, or hold nothing that a copy could bring back. */
#define CONTENT_TABLES                                                                                \
    (FILE_TABLES | TABLE_BIT(TABLE_BUCKETS) | TABLE_BIT(TABLE_FS_IN_HARD) | TABLE_BIT(TABLE_SPACES) | \
     TABLE_BIT(TABLE_APPLIED))

_Static_assert(TABLE_COUNT <= 32, "a set of tables fits a number");

struct state_repair {
    struct disk_op op;
    struct disk *disk;
    const struct rescue *node;
    struct file_audit_events events;
    struct repair_report report;
    unsigned bits;
    uint32_t group_count;
    bool *is_affected; /* by group: the repair may change its rows */
    bool *no_arcs;
    bool is_stopped, is_resumed;
    enum journal_loss journal_loss;
    uint32_t era;               /* the highest one that may have been used */
    struct machine_time latest; /* of any group */
    uint64_t rows_deleted;
    struct loss_row event; /* for each affected arc */
    bool has_nameless_row; /* a corrupt one, of a file */
    struct file_audit *audit;

    repair_pass *const *pass; /* the list ends with NULL */
    void (*passes_ended)(struct state_repair *r);
    uint32_t item; /* the pass's table or group */
    struct repair_walk walk;
};

static struct state_repair *repair_of(struct repair_walk *walk) {
    return CONTAINER(walk, struct state_repair, walk);
}

/* ---- groups ---- */

static bool has_lost(const struct state_repair *r, uint32_t tables) {
    return repair_has_lost(&r->walk, tables);
}

static bool is_held(const struct state_repair *r, uint32_t group) {
    return rescue_group(r->node, group)->replica != 0;
}

static bool is_sole(const struct state_repair *r, uint32_t group) {
    return is_held(r, group) && (rescue_is_pending(r->node) || groups_row_votes_alone(rescue_group(r->node, group)));
}

static uint32_t group_at(const struct state_repair *r, uint64_t position) {
    return ring_arc(position, r->bits) + 1;
}

static uint32_t group_of_row(const struct state_repair *r, enum txn_table table, struct slice key) {
    if (table == TABLE_ROOT) {
        return GROUPS_ROOT;
    }
    if (table == TABLE_LOCAL || table == TABLE_APPLIED || key.size < sizeof(uint64_t)) {
        return NO_GROUP;
    }
    return group_at(r, get_u64(key.bytes));
}

static struct machine_arc arc_of(const struct state_repair *r, uint32_t group) {
    struct machine_arc arc = {.root = group == GROUPS_ROOT};
    if (!arc.root) {
        ring_arc_range(group - 1, r->bits, &arc.first, &arc.last);
    }
    return arc;
}

/* Moves the cursor to the next row, which is in the table r->item. ERR_DAMAGED: that row is corrupt. */
static int next_row(struct state_repair *r, struct txn *txn, struct slice *ret_key) {
    for (; r->item < TABLE_COUNT; r->item++, r->walk.cursor.key_size = 0) {
        struct slice key, value;
        if (TABLE_BIT(r->item) & TRANSIENT_TABLES) {
            continue;
        }
        const int rc =
            txn_next(txn, r->item, (struct slice){r->walk.cursor.key, r->walk.cursor.key_size}, &key, &value);
        if (rc == 0 || rc == ERR_DAMAGED) {
            memcpy(r->walk.cursor.key, key.bytes, key.size);
            r->walk.cursor.key_size = key.size;
            *ret_key = (struct slice){r->walk.cursor.key, key.size};
        }
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return ERR_NOT_FOUND;
}

/* ---- the passes that list the losses ---- */

static int find_corrupt_row(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    struct slice key;
    const int rc = next_row(r, txn, &key);
    if (rc != ERR_DAMAGED) {
        return rc;
    }
    const uint32_t group = group_of_row(r, r->item, key);
    if (group != NO_GROUP) {
        r->is_affected[group] = is_held(r, group);
    }
    r->report.tables |= TABLE_BIT(r->item);
    r->report.corrupt_rows++;
    struct name name;
    if (!salvage_name_of(r->item, key, &name)) {
        r->has_nameless_row |= r->item == TABLE_NAMES;
        return 0;
    }
    return repair_note_loss(walk, FILE_ROW_LOST, &name);
}

static int find_lost_tables(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    struct repair_row earlier;
    TRY(repair_row_get(txn, &earlier));
    r->is_resumed = earlier.phase == REPAIR_ROW_BEGUN;
    if (r->is_resumed) {
        r->report.tables |= earlier.tables;
    }
    for (enum txn_table table = 0; table < TABLE_COUNT; table++) {
        if (store_report_affects(disk_report(r->disk, DISK_META), table)) {
            r->report.tables |= TABLE_BIT(table);
        }
    }
    return ERR_NOT_FOUND;
}

/* The group of a missing row is unknown, and the restoring of references may write in any arc. */
static int survey_group(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    const uint32_t group = r->item++;
    if (group == r->group_count) {
        return ERR_NOT_FOUND;
    }
    const struct groups_row *row = rescue_group(r->node, group);
    const bool affects_all = disk_report(r->disk, DISK_META)->incomplete || has_lost(r, TABLE_BIT(TABLE_REFS));
    if (affects_all || is_sole(r, group) || row->applied.missing == RAFT_CORRUPT) {
        r->is_affected[group] = is_held(r, group);
    }
    if (is_sole(r, group) && (row->stateless || disk_report(r->disk, DISK_LOG)->last_record > 0)) {
        r->report.tables |= TABLE_BIT(TABLE_APPLIED);
    }
    r->latest.stamp_ms = MAX(r->latest.stamp_ms, row->stamp_ms);
    r->latest.wall_ms = MAX(r->latest.wall_ms, row->wall_ms);

    const struct machine_arc arc = arc_of(r, group);
    const int rc = salvage_raise_number(txn, &arc, &r->era);
    return rc == ERR_DAMAGED ? 0 : rc;
}

static enum repair_verdict judge(const struct state_repair *r) {
    const struct store_report *state = disk_report(r->disk, DISK_META);
    bool has_sole = false, has_learner = false, has_all_names = true;
    for (uint32_t group = 0; group < r->group_count; group++) {
        const struct groups_row *row = rescue_group(r->node, group);
        if (is_sole(r, group)) {
            has_sole = true;
            has_learner |= row->config.count > 1 && !rescue_is_pending(r->node);
        } else if (group != GROUPS_ROOT && (!is_held(r, group) || row->stateless)) {
            has_all_names = false;
        }
    }

    if (r->report.tables == 0) {
        return REPAIR_NEEDLESS;
    }
    if (state->incomplete && !has_sole && !r->is_resumed) {
        return REPAIR_REPLICATED;
    }
    if (state->emptied) {
        return REPAIR_NO_ROWS;
    }
    if (has_learner || (has_lost(r, TABLE_BIT(TABLE_REFS)) && !has_all_names)) {
        return REPAIR_NEEDS_OTHERS;
    }
    return REPAIR_POSSIBLE;
}

/* ---- the passes that write ---- */

static int record_begin(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    for (uint32_t group = 0; group < r->group_count; group++) {
        if (r->is_affected[group] && !is_sole(r, group)) {
            TRY(groups_distrust_state(txn, group, rescue_group(r->node, group)));
        }
    }
    TRY(repair_row_put(txn, (struct repair_row){REPAIR_ROW_BEGUN, r->report.tables}));
    return ERR_NOT_FOUND;
}

static bool records_loss(const struct state_repair *r) {
    return has_lost(r, CONTENT_TABLES);
}

/* Whether files may be missing from a bucket that the report does not name. */
static bool has_unknown_buckets(const struct state_repair *r) {
    const bool lacks_counts = has_lost(r, TABLE_BIT(TABLE_NAMES)) && has_lost(r, TABLE_BIT(TABLE_BUCKETS));
    const bool may_lack_trees = store_report_affects(disk_report(r->disk, DISK_META), TABLE_FS_IN_HARD);
    const bool lacks_notes = r->is_resumed || r->has_nameless_row || r->walk.notes.rows.error;
    return lacks_counts || may_lack_trees || lacks_notes || has_lost(r, TABLE_BIT(TABLE_APPLIED));
}

static int record_loss_of_arc(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    const uint32_t group = ++r->item;
    if (group == r->group_count || !records_loss(r)) {
        return ERR_NOT_FOUND;
    }
    if (!r->is_affected[group]) {
        return 0;
    }
    const struct machine_arc arc = arc_of(r, group);
    return losses_add(txn, &arc, &r->event);
}

static int record_lost_name(struct repair_walk *walk, struct txn *txn) {
    if (!records_loss(repair_of(walk))) {
        return ERR_NOT_FOUND;
    }
    return loss_notes_store(&walk->notes, txn, walk->scope.bits);
}

/* If more rows fail than were listed, the disk is getting worse, and the operator has not given those up. */
static int delete_corrupt_row(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    struct slice key;
    const int rc = next_row(r, txn, &key);
    if (rc != ERR_DAMAGED) {
        return rc;
    }
    if (r->rows_deleted == r->report.corrupt_rows) {
        return ERR_IO;
    }
    r->rows_deleted++;
    return txn_del(txn, r->item, key);
}

/* The log is applied now, because the names in it need their references too. */
static int restore_group(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    const uint32_t group = r->item++;
    if (group == r->group_count) {
        return ERR_NOT_FOUND;
    }
    if (!r->is_affected[group]) {
        return 0;
    }
    const struct groups_row *row = rescue_group(r->node, group);
    const struct machine_arc arc = arc_of(r, group);
    if (arc.root && has_lost(r, TABLE_BIT(TABLE_ROOT))) {
        TRY(salvage_restore_root(txn, &rescue_swarm_row(r->node)->settings, rescue_members(r->node),
                                 rescue_last_node(r->node) + 1));
    }
    if (has_lost(r, TABLE_BIT(TABLE_OLD_VERSIONS) | TABLE_BIT(TABLE_ABORTED))) {
        TRY(salvage_index_retained(txn, &arc));
    }
    if (!is_sole(r, group)) {
        return 0;
    }

    TRY(groups_complete_state(txn, group, &arc, row, r->latest));
    if (!arc.root && has_lost(r, TABLE_BIT(TABLE_SPACES) | TABLE_BIT(TABLE_LEASES))) {
        TRY(salvage_begin_era(txn, &arc, row->last, r->era + 1));
    }
    if (has_lost(r, TABLE_BIT(TABLE_REFS))) {
        return salvage_abort_uploads(txn, &arc); /* the audit does not follow their parts */
    }
    return 0;
}

/* A lost file's chunk stays until the loss is accepted. The leader settles any other, and then frees it. */
static int release_orphan(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    struct salvage_ref ref;
    if (!has_lost(r, FILE_TABLES | TABLE_BIT(TABLE_OUTBOX))) {
        return ERR_NOT_FOUND;
    }
    TRY(salvage_next_ref(txn, &r->walk.cursor, &ref));
    if (!r->is_affected[group_at(r, ring_position(&ref.digest))] || !repair_is_orphan(walk, txn, &ref)) {
        return 0;
    }
    if (records_loss(r)) {
        const struct machine_arc arc = loss_arc_at(ring_position(&ref.digest), r->bits);
        return losses_keep_ref(txn, &arc, &ref.digest, &ref.version);
    }
    return salvage_doubt_ref(txn, &ref);
}

static int record_end(struct repair_walk *walk, struct txn *txn) {
    struct state_repair *r = repair_of(walk);
    TRY(repair_row_put(txn, (struct repair_row){REPAIR_ROW_DONE, r->report.tables}));
    return ERR_NOT_FOUND;
}

/* ---- running them ---- */

static void finish(struct state_repair *r, int status) {
    r->events.done(r->events.ctx, status);
}

static int pass_run(struct txn *txn, struct disk_op *op) {
    struct state_repair *r = CONTAINER(op, struct state_repair, op);
    for (uint32_t i = 0; i < OP_CALLS && r->walk.loss_count < OP_NAMES; i++) {
        const int rc = (*r->pass)(&r->walk, txn);
        txn_forget(txn);
        if (rc == ERR_NOT_FOUND) {
            r->pass++;
            r->item = 0;
            r->walk.cursor = (struct salvage_cursor){0};
            return 0;
        }
        if (rc != 0 || (r->walk.scope.repairs && txn_space_left(txn) == 0)) {
            return rc;
        }
    }
    return 0;
}

static void submit(struct state_repair *r);

static void pass_advanced(struct disk_op *op, int status) {
    struct state_repair *r = CONTAINER(op, struct state_repair, op);
    if (r->is_stopped) {
        return;
    }
    repair_flush_losses(&r->walk, &r->events);
    if (status != 0) {
        finish(r, status);
    } else if (*r->pass) {
        submit(r);
    } else {
        r->passes_ended(r);
    }
}

static void submit(struct state_repair *r) {
    r->op = (struct disk_op){.run = pass_run, .done = pass_advanced};
    if (r->walk.scope.repairs) {
        disk_write(r->disk, DISK_META, &r->op);
    } else {
        disk_read(r->disk, DISK_META, &r->op);
    }
}

static void run_passes(struct state_repair *r, repair_pass *const *passes, void (*ended)(struct state_repair *r)) {
    r->pass = passes;
    r->passes_ended = ended;
    submit(r);
}

/* The node has served since that loss, so to accept it changes no row of any group. */
static void add_journal_loss(struct state_repair *r) {
    if (r->report.verdict == REPAIR_NEEDLESS) {
        memset(r->is_affected, 0, r->group_count * sizeof(bool));
        r->report.verdict = REPAIR_POSSIBLE;
    }
    r->report.tables |= TABLE_BIT(TABLE_APPLIED);
}

static void losses_listed(struct state_repair *r) {
    static const enum remedy_kind remedies[] = {[REPAIR_NO_ROWS] = REMEDY_RESTORE_STATE,
                                                [REPAIR_REPLICATED] = REMEDY_START_TO_REBUILD,
                                                [REPAIR_NEEDS_OTHERS] = REMEDY_COMBINE_NOW};
    r->report.verdict = judge(r);
    if (r->journal_loss != JOURNAL_LOSS_NONE) {
        add_journal_loss(r);
    }
    r->report.remedy = remedies[r->report.verdict];
    finish(r, 0);
}

static void end_durable(struct state_repair *r) {
    finish(r, 0);
}

static void refs_restored(void *ctx, int status) {
    static repair_pass *const passes[] = {record_end, NULL};
    struct state_repair *r = ctx;
    if (status != 0) {
        finish(r, status);
    } else {
        run_passes(r, passes, end_durable);
    }
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    const struct state_repair *r = ctx;
    r->events.lost(r->events.ctx, kind, name);
}

static bool audit_progress(void *ctx, uint64_t size_bytes) {
    const struct state_repair *r = ctx;
    return r->events.progress(r->events.ctx, size_bytes);
}

static void rows_restored(struct state_repair *r) {
    const struct file_audit_params params = {
        .disk = r->disk,
        .mode = AUDIT_RESTORE,
        .bits = r->bits,
        .lost_arcs = r->no_arcs,
        .events = {.lost = file_lost, .progress = audit_progress, .done = refs_restored, .ctx = r}};
    if (!has_lost(r, TABLE_BIT(TABLE_REFS))) {
        refs_restored(r, 0);
        return;
    }
    const int rc = file_audit_new(&params, &r->audit);
    if (rc != 0) {
        finish(r, rc);
    }
}

/* The repair's own row now keeps the node from starting, so the store's report has only new losses from here on. */
static void begin_durable(struct state_repair *r) {
    static repair_pass *const passes[] = {delete_corrupt_row,
                                          repair_check_tree_row,
                                          repair_relink_tree,
                                          repair_restore_markers,
                                          repair_restore_partition,
                                          restore_group,
                                          repair_check_space,
                                          record_loss_of_arc,
                                          record_lost_name,
                                          release_orphan,
                                          NULL};
    disk_settle(r->disk, DISK_META);
    run_passes(r, passes, rows_restored);
}

void state_repair_apply(struct state_repair *r, uint64_t now_ms) {
    static repair_pass *const passes[] = {record_begin, NULL};
    CHECK(r->report.verdict == REPAIR_POSSIBLE && !*r->pass && !r->walk.scope.repairs);
    loss_notes_add_buckets(&r->walk.notes, &r->report);
    r->event = (struct loss_row){
        .kind = LOSS_PENDING, .cause = LOSS_BY_REPAIR, .is_whole = has_unknown_buckets(r), .time_ms = now_ms};
    r->walk.scope.repairs = true;
    run_passes(r, passes, begin_durable);
}

static int journal_loss_run(struct txn *txn, struct disk_op *op) {
    return journal_loss_get(txn, &CONTAINER(op, struct state_repair, op)->journal_loss);
}

int state_repair_new(struct disk *disk, const struct rescue *node, const struct file_audit_events *events,
                     struct state_repair **ret_repair) {
    static repair_pass *const passes[] = {find_corrupt_row,
                                          find_lost_tables,
                                          survey_group,
                                          repair_find_short_partition,
                                          repair_find_referenced_name,
                                          repair_find_old_name,
                                          repair_check_tree_row,
                                          repair_check_space,
                                          NULL};
    struct state_repair *r = calloc(1, sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->disk = disk;
    r->node = node;
    r->events = *events;
    r->bits = rescue_swarm_row(node)->settings.bits;
    r->group_count = (1u << r->bits) + 1;
    r->era = rescue_last_node(node) + 1;
    r->is_affected = calloc(r->group_count, sizeof(bool));
    r->no_arcs = calloc(r->group_count, sizeof(bool));
    if (!r->is_affected || !r->no_arcs) {
        state_repair_free(r);
        return ERR_NOMEM;
    }
    r->walk = (struct repair_walk){.scope = {.arcs = r->is_affected + 1, .bits = r->bits}, .report = &r->report};
    loss_notes_init(&r->walk.notes);
    r->pass = passes;
    r->passes_ended = losses_listed;
    r->op = (struct disk_op){.run = journal_loss_run, .done = pass_advanced};
    disk_read(disk, DISK_LOG, &r->op);
    *ret_repair = r;
    return 0;
}

const struct repair_report *state_repair_report(const struct state_repair *r) {
    return &r->report;
}

void state_repair_stop(struct state_repair *r) {
    r->is_stopped = true;
    if (r->audit) {
        file_audit_stop(r->audit);
    }
}

void state_repair_free(struct state_repair *r) {
    if (r) {
        file_audit_free(r->audit);
        repair_flush_losses(&r->walk, NULL);
        loss_notes_release(&r->walk.notes);
        free(r->report.buckets);
        free(r->is_affected);
        free(r->no_arcs);
        free(r);
    }
}
