/* Reads the results of a committed transaction. An operation sees the writes that precede it, and no others. The space
 * has the states before and after all of them, so a range between two writes that concern it combines both. */
#include "cli/gateways/etcd/txn_internal.h"

struct txn_results {
    struct etcd_task *task;
    const struct etcd_plan *plan;
    uint64_t before, after; /* the revisions around the commit */
    size_t removed_count;   /* of keys, by all deletes */
    size_t delete_count;
    struct etcd_action *action; /* the current one */
    bool has_changed;           /* An action up to the current one has changed a key. */
    struct etcd_read old, new;  /* of its keys, at those two revisions */
    struct etcd_rows rows;
    etcd_step *next;
    void *ctx;
};

static bool is_write(const struct etcd_action *action) {
    return action->op->kind_case != PB__OP__KIND_REQUEST_RANGE;
}

static bool has_write(const struct etcd_action *from, const struct etcd_action *end, struct etcd_span span) {
    for (const struct etcd_action *action = from; action < end; action++) {
        if (is_write(action) && etcd_spans_overlap(action->span, span)) {
            return true;
        }
    }
    return false;
}

/* Adds those rows whose keys the earlier actions have written, or else the others. */
static void add_rows(struct txn_results *results, const struct etcd_rows *rows, bool written) {
    for (size_t i = 0; i < rows->count; i++) {
        const struct etcd_span key = {.key = rows->at[i]->key};
        if (has_write(results->plan->actions, results->action, key) == written) {
            etcd_rows_add(results->task, &results->rows, rows->at[i]);
        }
    }
}

static Pb__Header *header_new(const struct txn_results *results) {
    return etcd_header_new(results->task, results->has_changed ? results->after : results->before);
}

static void read_action(struct txn_results *results);

static void next_action(struct txn_results *results) {
    results->action++;
    read_action(results);
}

static void read_old(struct txn_results *results, enum etcd_read_kind kind, etcd_step *next) {
    results->old = (struct etcd_read){.kind = kind, .span = results->action->span, .revision = results->before};
    etcd_read(results->task, &results->old, next, results);
}

/* ---- puts -------------------------------------------------------------------------------------------------------- */

static void put_ready(void *ctx) {
    struct txn_results *results = ctx;
    Pb__PutResponse *response = ETCD_NEW(results->task, Pb__PutResponse);
    *response = (Pb__PutResponse)PB__PUT_RESPONSE__INIT;
    results->has_changed = true;
    response->header = header_new(results);
    if (results->rows.count > 0) {
        response->prev_kv = &results->rows.at[0]->kv;
    }
    results->action->result->kind_case = PB__OP_RESULT__KIND_RESPONSE_PUT;
    results->action->result->response_put = response;
    next_action(results);
}

static void replaced_key_read(void *ctx) {
    struct txn_results *results = ctx;
    results->rows = results->old.rows;
    etcd_load(results->task, results->rows.at, results->rows.count, put_ready, results);
}

/* ---- deletes ----------------------------------------------------------------------------------------------------- */

static void finish_delete(struct txn_results *results, size_t count) {
    Pb__DeleteResponse *response = ETCD_NEW(results->task, Pb__DeleteResponse);
    *response = (Pb__DeleteResponse)PB__DELETE_RESPONSE__INIT;
    results->has_changed |= count > 0;
    response->header = header_new(results);
    response->deleted = (int64_t)count;
    if (results->action->op->request_delete_range->prev_kv) {
        response->n_prev_kvs = results->rows.count;
        response->prev_kvs = etcd_key_values(results->task, &results->rows);
    }
    results->action->result->kind_case = PB__OP_RESULT__KIND_RESPONSE_DELETE_RANGE;
    results->action->result->response_delete_range = response;
    next_action(results);
}

static void deleted_values_loaded(void *ctx) {
    struct txn_results *results = ctx;
    finish_delete(results, results->rows.count);
}

static void deleted_keys_read(void *ctx) {
    struct txn_results *results = ctx;
    add_rows(results, &results->old.rows, false);
    const size_t load_count = results->old.kind == ETCD_READ_VALUES ? results->rows.count : 0;
    etcd_load(results->task, results->rows.at, load_count, deleted_values_loaded, results);
}

static void read_delete(struct txn_results *results) {
    const bool needs_values = results->action->op->request_delete_range->prev_kv;
    if (results->removed_count == 0 || (results->delete_count == 1 && !needs_values)) {
        finish_delete(results, results->removed_count);
        return;
    }
    read_old(results, needs_values ? ETCD_READ_VALUES : ETCD_READ_KEYS, deleted_keys_read);
}

/* ---- ranges ------------------------------------------------------------------------------------------------------ */

static void range_ready(void *ctx) {
    struct txn_results *results = ctx;
    struct etcd_action *action = results->action;
    action->range->response.header = header_new(results);
    action->result->kind_case = PB__OP_RESULT__KIND_RESPONSE_RANGE;
    action->result->response_range = &action->range->response;
    next_action(results);
}

static void new_keys_read(void *ctx) {
    struct txn_results *results = ctx;
    add_rows(results, &results->old.rows, false);
    add_rows(results, &results->new.rows, true);
    etcd_range_select(results->action->range, results->rows, range_ready, results);
}

static void old_keys_read(void *ctx) {
    struct txn_results *results = ctx;
    results->new = (struct etcd_read){.span = results->action->span, .revision = results->after};
    etcd_read(results->task, &results->new, new_keys_read, results);
}

static void read_range(struct txn_results *results) {
    const struct etcd_plan *plan = results->plan;
    struct etcd_action *action = results->action;
    if (action->range) {
        range_ready(results);
        return;
    }
    const bool follows_write = has_write(plan->actions, action, action->span);
    const bool precedes_write = has_write(action, plan->actions + plan->count, action->span);
    action->range =
        etcd_range_new(results->task, action->op->request_range, precedes_write ? results->before : results->after);
    if (follows_write && precedes_write) {
        read_old(results, ETCD_READ_VALUES, old_keys_read);
    } else {
        etcd_range_run(action->range, range_ready, results);
    }
}

/* ---- all actions ------------------------------------------------------------------------------------------------- */

static void read_action(struct txn_results *results) {
    const struct etcd_plan *plan = results->plan;
    if (results->action == plan->actions + plan->count) {
        *plan->response->header = etcd_header(results->task->gateway, results->after);
        results->next(results->ctx);
        return;
    }
    const Pb__Op *op = results->action->op;
    results->rows = (struct etcd_rows){0};
    if (op->kind_case == PB__OP__KIND_REQUEST_RANGE) {
        read_range(results);
    } else if (op->kind_case == PB__OP__KIND_REQUEST_DELETE_RANGE) {
        read_delete(results);
    } else if (op->request_put->prev_kv) {
        read_old(results, ETCD_READ_VALUES, replaced_key_read);
    } else {
        put_ready(results);
    }
}

void etcd_txn_results(struct etcd_task *task, const struct etcd_plan *plan, struct etcd_commit commit, etcd_step *next,
                      void *ctx) {
    struct txn_results *results = ETCD_NEW(task, struct txn_results);
    size_t put_count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        put_count += plan->actions[i].op->kind_case == PB__OP__KIND_REQUEST_PUT;
        results->delete_count += plan->actions[i].op->kind_case == PB__OP__KIND_REQUEST_DELETE_RANGE;
    }
    results->task = task;
    results->plan = plan;
    results->before = commit.changes > 0 ? MAX(commit.revision - 1, ETCD_ORIGIN) : commit.revision;
    results->after = commit.revision;
    results->removed_count = commit.changes - MIN(put_count, commit.changes);
    results->action = plan->actions;
    results->next = next;
    results->ctx = ctx;
    task->has_committed = commit.changes > 0;
    read_action(results);
}
