/* Replaces or wipes a group's state in small steps, so that neither the memory of a transaction nor the wait of other
 * groups grows with the size of the state.
 *
 * Each step stores the remaining work, and an APPLIED row that marks the state as missing; the last step stores the
 * real row. A partial state is therefore never used (I1), also by a rescue or an older release. load.c resumes a job
 * that a crash has interrupted.
 *
 * The steps are lazy writes: a crash leaves the old state or an earlier step. Moves thus share the commits of applied
 * entries, and a small state adds no sync that would delay clients. */
#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/requests/read_internal.h"

struct step_op {
    struct disk_op op;
    struct state_job *job;
    struct machine_arc arc;
    size_t budget;
    bool continued; /* A later step completes the job. */
};

bool state_is_corruption(int status) {
    return status == ERR_DAMAGED || status == ERR_CORRUPT;
}

static int step_run(struct txn *txn, struct disk_op *op) {
    const struct step_op *s = (const struct step_op *)op;
    struct state_job *job = s->job;
    int rc = machine_job_step(txn, job->group, &s->arc, s->budget, &job->left);
    /* The staged rows are read again, and may have become corrupt. The replica is then left without any state. */
    if (state_is_corruption(rc) && job->left == MACHINE_MOVE) {
        job->failed = true;
        job->left = MACHINE_WIPE;
        rc = machine_job_step(txn, job->group, &s->arc, s->budget, &job->left);
    }
    if (rc) {
        return rc;
    }
    if (!job->changes_state) {
        return 0;
    }

    struct applied_row row = job->row;
    if (row.index > 0 && (job->failed || job->left != MACHINE_DONE)) {
        row.missing = RAFT_EMPTY;
    }
    return applied_row_put(txn, job->group, &row);
}

static void finish(struct state_job *job) {
    struct groups *g = job->groups;
    struct group_disk *disk = &g->disks[job->group];
    if (disk->job == job) {
        disk->job = NULL;
    }
    if (job->changes_state) {
        g->states_changed++;
    }
    if (job->done) {
        job->done(job);
    }

    while (!TAILQ_EMPTY(&job->reads)) {
        struct read *read = TAILQ_FIRST(&job->reads);
        TAILQ_REMOVE(&job->reads, read, link);
        if (g->stopped) {
            read_free(read);
        } else {
            read_submit(read);
        }
    }
    free(job);
}

static void step_done(struct disk_op *op, int status) {
    struct step_op *s = (struct step_op *)op;
    CHECK(status == 0);
    if (!s->continued) {
        finish(s->job);
    }
    free(s);
}

static void step_begin(struct state_job *job);

/* The next step queues behind the operations of other groups. */
static void step_ran(struct disk_op *op) {
    struct step_op *s = (struct step_op *)op;
    struct state_job *job = s->job;
    const bool is_superseded = job->groups->disks[job->group].job != job;
    s->continued = job->left != MACHINE_DONE && !job->groups->stopped && !is_superseded;
    if (s->continued) {
        state_views_review(job->groups);
        step_begin(job);
    }
}

static void step_begin(struct state_job *job) {
    const struct groups *g = job->groups;
    struct step_op *s = calloc(1, sizeof(*s));
    CHECK(s);
    s->op = (struct disk_op){.run = step_run, .ran = step_ran, .done = step_done};
    s->job = job;
    s->budget = (size_t)GROUPS_STEP_PIECES * g->params.tuning.piece_bytes;
    groups_arc(g, job->group, &s->arc);
    disk_write_lazy(g->params.disk, DISK_META, &s->op);
}

void state_job_start(const struct state_job *job) {
    struct group_disk *disk = &job->groups->disks[job->group];
    CHECK(job->left != MACHINE_DONE && (!disk->job || job->left == MACHINE_WIPE));
    disk->job = malloc(sizeof(*job));
    CHECK(disk->job);
    *disk->job = *job;
    disk->job->changes_state = job->left != MACHINE_DISCARD;
    TAILQ_INIT(&disk->job->reads);
    step_begin(disk->job);
}

/* A running job makes a new one unnecessary, because every job leaves the stage empty. */
void state_discard_stage(struct groups *g, uint32_t group) {
    if (!g->disks[group].job) {
        state_job_start(&(const struct state_job){.groups = g, .group = group, .left = MACHINE_DISCARD});
    }
}

bool state_is_changing(const struct groups *g, uint32_t group) {
    return g->disks[group].job && g->disks[group].job->changes_state;
}

bool state_job_repeats(struct read *read) {
    struct group_disk *disk = &read->groups->disks[read->group];
    if (state_is_changing(read->groups, read->group)) {
        buf_clear(&read->response);
        TAILQ_INSERT_TAIL(&disk->job->reads, read, link);
        return true;
    }
    if (read->states_changed != read->groups->states_changed) {
        buf_clear(&read->response);
        read_submit(read);
        return true;
    }
    return false;
}
