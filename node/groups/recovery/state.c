/* Operations on a replica's whole state: replacing it with a snapshot, marking it as corrupt, and wiping it. */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/groups/recovery/snapshot_in_internal.h"

/* ---- replacing --------------------------------------------------------------------------------------------------- */

/* Ends a disk operation of the replica. Returns whether the replica is still in use. */
static bool op_ends(struct replica *r) {
    bool in_use = r->role != REPLICA_REMOVED && !r->groups->stopped;
    replica_op_done(r);
    return in_use;
}

static void take_row(struct replica *r, const struct applied_row *row) {
    r->generation++;
    r->applied = r->saved = row->index;
    r->applied_term = row->term;
    r->applied_time = (struct machine_time){row->stamp_ms, row->wall_ms};
    stamps_installed(r, r->applied_time);
    r->applied_config = row->config;
    change_log_restart(&r->groups->changes, &r->changes, row->index);
}

static void report_missing(struct replica *r, enum raft_missing missing) {
    struct raft_event ev = {.kind = RAFT_EV_MISSING, .missing = {.missing = missing, .index = r->applied}};
    r->missing = missing;
    (void)replica_step(r, &ev);
}

/* Records that the state now comes from a snapshot. */
static void note_rebuilt(struct replica *r, uint32_t node) {
    struct groups *g = r->groups;
    char name[GROUP_NAME_SIZE];
    if (r->corrupt != 0) {
        corruption_repaired(g->params.corruption, (enum corruption_kind)(r->corrupt - 1),
                            "%s: rebuilt the local replica from node %" PRIu32, groups_name(r->group, name), node);
    }
    r->missing = RAFT_INTACT;
    r->corrupt = 0;
    g->params.metrics->snapshots_installed++;
}

/* The snapshot is durable, so the held log writes that follow it may be submitted. */
static void install_done(const struct state_job *job) {
    struct replica *r = job->ctx;
    if (!op_ends(r)) {
        return;
    }
    take_row(r, &job->row);
    r->base = job->row.index;
    replica_set_install(r, INSTALL_LOG);
    persist_held(r, false);
    if (job->failed) {
        report_missing(r, RAFT_EMPTY);
    } else {
        note_rebuilt(r, job->source);
    }
}

void state_report_replaced(struct replica *r) {
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    r->marks_fresh = r->marks_known = false;
    hooks->installed(hooks->ctx, r->group, r->applied);
    if (r->group == GROUPS_ROOT) {
        hooks->root_changed(hooks->ctx);
    }
}

static void resume_serving(struct replica *r) {
    struct raft_event ev = {.kind = RAFT_EV_APPLIED, .index = r->saved};
    (void)replica_step(r, &ev);
    state_report_replaced(r);
    read_ready(r);
    defer_apply(r);
}

/* Completes a snapshot that replaces only the state. The existing log continues it. */
static void restore_done(const struct state_job *job) {
    struct replica *r = job->ctx;
    if (!op_ends(r)) {
        return;
    }

    CHECK(r->install == INSTALL_RESTORE);
    replica_set_install(r, INSTALL_NONE);
    /* Entries up to here may be applied a second time. */
    r->recovered = MAX(r->recovered, r->applied);
    take_row(r, &job->row);
    if (job->failed) {
        report_missing(r, RAFT_EMPTY);
    } else {
        note_rebuilt(r, job->source);
        resume_serving(r);
    }
}

void state_replace(struct replica *r) {
    const struct snapshot_in *in = r->in;
    CHECK(in && r->install != INSTALL_NONE);
    r->ops++;
    state_job_start(&(const struct state_job){.groups = r->groups,
                                              .group = r->group,
                                              .left = in->diff_from != 0 ? MACHINE_MOVE : MACHINE_REPLACE,
                                              .source = in->node,
                                              .row = {.replica = r->id,
                                                      .index = in->index,
                                                      .term = in->index_term,
                                                      .stamp_ms = in->time.stamp_ms,
                                                      .wall_ms = in->time.wall_ms,
                                                      .config = in->config},
                                              .done = r->install == INSTALL_STATE ? install_done : restore_done,
                                              .ctx = r});
}

/* ---- marking a state as corrupt, so that the mark survives a crash ----------------------------------------------- */

struct state_op {
    struct disk_op op;
    struct replica *replica;
    uint32_t group;
    struct applied_row row;
    bool failed; /* No usable state is left. */
};

static struct state_op *state_op_new(struct replica *r) {
    struct state_op *s = calloc(1, sizeof(*s));
    CHECK(s);
    s->replica = r;
    s->group = r->group;
    r->ops++;
    return s;
}

/* Updates the stored row, which already reflects all applies queued before this operation. If the row is unreadable,
 * the whole state counts as lost. */
static int mark_run(struct txn *txn, struct disk_op *op) {
    struct state_op *s = (struct state_op *)op;
    struct applied_row row;
    int rc = applied_row_get(txn, s->group, &row);
    if (rc == ERR_NOT_FOUND || state_is_corruption(rc)) {
        s->row.missing = RAFT_EMPTY;
        return applied_row_put(txn, s->group, &s->row);
    }
    if (rc || row.replica != s->row.replica) {
        return rc;
    }

    row.missing = MAX(row.missing, s->row.missing);
    s->row = row;
    return applied_row_put(txn, s->group, &row);
}

static void mark_done(struct disk_op *op, int status) {
    struct state_op *s = (struct state_op *)op;
    struct replica *r = s->replica;
    CHECK(status == 0);
    const bool in_use = op_ends(r);
    if (in_use && r->install == INSTALL_NONE && r->missing != RAFT_INTACT && s->row.missing > r->missing) {
        report_missing(r, s->row.missing);
    }
    free(s);
}

void state_mark(struct replica *r) {
    struct state_op *s = state_op_new(r);
    uint64_t base, base_term;
    const struct raft_config *config;
    raft_base(r->raft, &base, &base_term, &config);
    s->op.run = mark_run;
    s->op.done = mark_done;
    s->row = (struct applied_row){
        .replica = r->id, .index = base, .term = base_term, .config = *config, .missing = r->missing};
    disk_write(r->groups->params.disk, DISK_META, &s->op);
}

static int unmark_run(struct txn *txn, struct disk_op *op) {
    struct state_op *s = (struct state_op *)op;
    int rc = applied_row_get(txn, s->group, &s->row);
    s->failed = state_is_corruption(rc) || (rc == 0 && s->row.missing == RAFT_EMPTY);
    if (s->failed) {
        return 0;
    }
    if (rc) {
        return rc;
    }
    s->row.missing = RAFT_INTACT;
    return applied_row_put(txn, s->group, &s->row);
}

static void unmark_done(struct disk_op *op, int status) {
    struct state_op *s = (struct state_op *)op;
    struct replica *r = s->replica;
    CHECK(status == 0);
    if (!op_ends(r)) {
        goto done;
    }

    CHECK(r->install == INSTALL_RESTORE);
    replica_set_install(r, INSTALL_NONE);
    if (s->failed) {
        report_missing(r, RAFT_EMPTY);
        state_mark(r);
    } else {
        take_row(r, &s->row);
        report_missing(r, RAFT_INTACT);
        resume_serving(r);
    }
done:
    free(s);
}

void state_resume_corrupt(struct replica *r) {
    struct state_op *s = state_op_new(r);
    CHECK(r->missing == RAFT_CORRUPT && r->install == INSTALL_NONE);
    replica_set_install(r, INSTALL_RESTORE);
    s->op.run = unmark_run;
    s->op.done = unmark_done;
    disk_write(r->groups->params.disk, DISK_META, &s->op);
}

/* ---- wiping ------------------------------------------------------------------------------------------------------ */

static void wipe_done(const struct state_job *job) {
    (void)op_ends(job->ctx);
}

/* Leaves an APPLIED row with the replica's id. If a crash comes before the tombstone is durable, that row shows that
 * the replica was removed. */
static void wipe(struct groups *g, uint32_t group, struct replica *r, uint64_t id) {
    struct state_job job = {.groups = g, .group = group, .left = MACHINE_WIPE, .row.replica = id};
    if (r) {
        job.done = wipe_done;
        job.ctx = r;
    }
    state_job_start(&job);
}

void state_wipe(struct replica *r) {
    r->ops++;
    wipe(r->groups, r->group, r, r->id);
}

void state_wipe_leftovers(struct groups *g, uint32_t group, uint64_t id) {
    wipe(g, group, NULL, id);
}
