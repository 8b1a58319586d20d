/* Commits the steps of a transaction of the space. Only if they exceed the usual limits does it send them again as a
 * large transaction. Likewise, it requests the higher limits on removals only after the usual ones have refused,
 * because those need free disk space (I21). */
#include <string.h>

#include "cli/gateways/etcd/internal.h"

struct pending_commit {
    struct etcd_task *task;
    struct shoal_step *steps;
    size_t count;
    bool is_large, removes_many;
    const char *cause; /* why the usual limits on removals have refused */
    struct etcd_commit *out;
    etcd_step *next;
    void *ctx;
};

static bool has_step(const struct pending_commit *commit, enum shoal_step_kind kind) {
    for (size_t i = 0; i < commit->count; i++) {
        if (commit->steps[i].kind == (int)kind) {
            return true;
        }
    }
    return false;
}

static bool may_exceed_usual_limits(const struct pending_commit *commit, int status) {
    return status == SHOAL_ERR_INVALID || (status == SHOAL_ERR_FULL && has_step(commit, SHOAL_STEP_GRANT));
}

static void commit_ready(void *ctx);

static void send_steps(struct pending_commit *commit) {
    const struct etcd_gateway *gateway = commit->task->gateway;
    struct shoal_op *op;
    if (commit->is_large) {
        op = shoal_txn_large(gateway->shoal, gateway->space, commit->steps, commit->count);
    } else {
        op = shoal_txn(gateway->shoal, gateway->space, commit->steps, commit->count, NULL);
    }
    etcd_task_drop_op(commit->task);
    etcd_task_follow(commit->task, op, commit_ready, commit);
}

static void send_as_large(struct pending_commit *commit) {
    commit->is_large = true;
    send_steps(commit);
}

static void request_many_removals(struct pending_commit *commit) {
    commit->removes_many = true;
    commit->cause = http_arena_printf(&commit->task->arena, "%s", shoal_op_error(commit->task->op));
    for (size_t i = 0; i < commit->count; i++) {
        if (commit->steps[i].kind == SHOAL_STEP_REMOVE) {
            commit->steps[i].number = SHOAL_LARGE_REMOVE_MAX;
        }
    }
}

static void commit_failed(struct pending_commit *commit, int status) {
    struct etcd_task *task = commit->task;
    if (!commit->is_large && may_exceed_usual_limits(commit, status)) {
        send_as_large(commit);
    } else if (status == SHOAL_ERR_TOO_LARGE && !commit->removes_many && has_step(commit, SHOAL_STEP_REMOVE)) {
        request_many_removals(commit);
        send_as_large(commit);
    } else if (status == SHOAL_ERR_NO_SPACE && commit->removes_many) {
        /* Smaller deletes work, so the history can stay. */
        task->failed(task, etcd_error_of(SHOAL_ERR_TOO_LARGE), commit->cause);
    } else if (status == SHOAL_ERR_INVALID) {
        etcd_task_fail(task, ETCD_TOO_MANY_OPS);
    } else {
        etcd_task_fail_op(task, status);
    }
}

static void commit_ready(void *ctx) {
    struct pending_commit *commit = ctx;
    const struct shoal_txn_result *result;
    const int rc = shoal_txn_result(commit->task->op, &result);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc != 0) {
        commit_failed(commit, rc);
        return;
    }
    *commit->out = (struct etcd_commit){.succeeded = result->succeeded,
                                        .revision = etcd_note_revision(commit->task->gateway, result->revision),
                                        .changes = result->changes};
    etcd_task_drop_op(commit->task);
    commit->next(commit->ctx);
}

void etcd_commit(struct etcd_task *task, const struct shoal_step *steps, size_t count, struct etcd_commit *out,
                 etcd_step *next, void *ctx) {
    CHECK(!task->op && count > 0);
    struct pending_commit *commit = ETCD_NEW(task, struct pending_commit);
    *commit = (struct pending_commit){.task = task, .count = count, .out = out, .next = next, .ctx = ctx};
    commit->steps = memcpy(http_arena_alloc(&task->arena, count * sizeof(*steps)), steps, count * sizeof(*steps));
    send_steps(commit);
}
