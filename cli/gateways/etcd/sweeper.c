/* Removes the parts that no key refers to. Every gateway does so, without coordination: it lists the values, then the
 * writers, and then reads each value's key. In this order, a value without a writer and a label is garbage for good.
 *
 * A delete only moves a value into the history. So when a disk is full, a sweep first drops the older half of that
 * (I21). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/internal.h"
#include "cli/gateways/etcd/lanes_internal.h"
#include "cli/gateways/etcd/parts_internal.h"
#include "cli/term/command.h"

#define INTERVAL_MS 10000
#define FULL_DELAY_MS 500                        /* after a write that the space has refused */
#define INTERVAL_MS_PER_VALUE 20                 /* so that a gateway checks at most 50 values a second on average */
#define KEPT_HISTORY_BYTES ((uint64_t)256 << 10) /* even on a full disk */
#define UPLOAD_BYTES_MAX ((uint64_t)2 << 20)     /* through this gateway, after which it sweeps at once */
#define UPLOAD_BYTES_PER_VALUE ((uint64_t)8192)  /* raises that limit */

struct etcd_sweeper {
    struct etcd_task task;
    uv_timer_t timer;
    bool is_running;
    bool drops_history; /* in the next sweep */
    int status;
    uint64_t uploaded_bytes; /* since the last sweep began */
    size_t value_count;      /* that the last sweep has kept */
    struct etcd_read values, writers;
    struct etcd_rows finished; /* the values without a writer */
};

struct value_check {
    struct etcd_sweeper *sweeper;
    struct etcd_lane *lane;
    const struct etcd_row *value;
    struct etcd_read owner;
    struct etcd_commit commit;
};

static void sweep_due(uv_timer_t *timer);

static void schedule(struct etcd_sweeper *sweeper) {
    const bool is_urgent = sweeper->uploaded_bytes > UPLOAD_BYTES_MAX + sweeper->value_count * UPLOAD_BYTES_PER_VALUE;
    if (sweeper->is_running) {
        return;
    }
    if (is_urgent) {
        (void)uv_timer_start(&sweeper->timer, sweep_due, 0, 0);
    } else if (!uv_is_active((uv_handle_t *)&sweeper->timer)) {
        (void)uv_timer_start(&sweeper->timer, sweep_due, INTERVAL_MS + sweeper->value_count * INTERVAL_MS_PER_VALUE, 0);
    }
}

static void finish(void *ctx) {
    struct etcd_sweeper *sweeper = ctx;
    etcd_task_release(&sweeper->task);
    sweeper->is_running = false;
    schedule(sweeper);
}

/* The next sweep starts again, and the health check reports a lasting cause. */
static void sweep_failed(struct etcd_task *task, enum etcd_error error, const char *cause) {
    (void)error, (void)cause;
    finish(CONTAINER(task, struct etcd_sweeper, task));
}

static const char *parts_of(const struct etcd_row *value) {
    return value->key + strlen(ETCD_VALUE_PREFIX);
}

static bool has_writer(const struct etcd_sweeper *sweeper, const struct etcd_row *value) {
    for (size_t i = 0; i < sweeper->writers.rows.count; i++) {
        const char *writer = sweeper->writers.rows.at[i]->key + strlen(ETCD_WRITER_PREFIX);
        if (strncmp(writer, parts_of(value), ETCD_WRITER_DIGITS) == 0) {
            return true;
        }
    }
    return false;
}

static void value_removed(void *lane) {
    etcd_lane_done(lane);
}

static void owner_read(void *ctx) {
    struct value_check *check = ctx;
    struct etcd_task *task = &check->lane->task;
    const struct etcd_row *owner = etcd_read_row(&check->owner);
    if (owner && owner->parts && strcmp(owner->parts, parts_of(check->value)) == 0) {
        check->sweeper->value_count++;
        etcd_lane_done(check->lane);
        return;
    }
    const struct etcd_span parts = etcd_parts_span(&task->arena, parts_of(check->value));
    const struct shoal_step steps[] = {{.kind = SHOAL_STEP_REMOVE, .key = parts.key, .end = parts.end},
                                       {.kind = SHOAL_STEP_REMOVE, .key = check->value->key}};
    etcd_commit(task, steps, 2, &check->commit, value_removed, check->lane);
}

/* An older state than that of the writers may not have the value's label yet. */
static void check_value(struct etcd_lane *lane, size_t index, void *ctx) {
    struct etcd_sweeper *sweeper = ctx;
    const struct etcd_row *value = sweeper->finished.at[index];
    struct value_check *check = ETCD_NEW(&lane->task, struct value_check);
    *check = (struct value_check){.sweeper = sweeper,
                                  .lane = lane,
                                  .value = value,
                                  .owner = {.kind = ETCD_READ_KEYS,
                                            .span.key = (const char *)value->kv.value.data,
                                            .least_revision = sweeper->writers.summary.revision}};
    etcd_read(&lane->task, &check->owner, owner_read, check);
}

static void writers_listed(void *ctx) {
    struct etcd_sweeper *sweeper = ctx;
    const struct etcd_rows *values = &sweeper->values.rows;
    sweeper->value_count = 0;
    sweeper->finished = (struct etcd_rows){0};
    for (size_t i = 0; i < values->count; i++) {
        if (!has_writer(sweeper, values->at[i])) {
            etcd_rows_add(&sweeper->task, &sweeper->finished, values->at[i]);
        }
    }
    etcd_lanes_run(&sweeper->task, sweeper->finished.count, check_value, finish, sweeper);
}

static void values_listed(void *ctx) {
    struct etcd_sweeper *sweeper = ctx;
    sweeper->writers = (struct etcd_read){.span = etcd_span_under(&sweeper->task.arena, ETCD_WRITER_PREFIX)};
    etcd_read(&sweeper->task, &sweeper->writers, writers_listed, sweeper);
}

static void list_values(void *ctx) {
    struct etcd_sweeper *sweeper = ctx;
    sweeper->values = (struct etcd_read){.span = etcd_span_under(&sweeper->task.arena, ETCD_VALUE_PREFIX)};
    etcd_read(&sweeper->task, &sweeper->values, values_listed, sweeper);
}

static void space_ready(void *ctx) {
    struct etcd_sweeper *sweeper = ctx;
    const struct etcd_gateway *gateway = sweeper->task.gateway;
    const struct shoal_space *space;
    const int rc = shoal_space_next(sweeper->task.op, &space);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc != 0 || space->history_bytes <= KEPT_HISTORY_BYTES) {
        etcd_task_drop_op(&sweeper->task);
        list_values(sweeper);
        return;
    }
    const uint64_t oldest = MAX(space->oldest_revision, space->incarnation);
    const uint64_t middle = space->revision - (space->revision - oldest) / 2;
    cli_log("etcd: a disk is full; compacting space %s to revision %" PRIu64, gateway->space, middle);
    etcd_task_drop_op(&sweeper->task);
    struct shoal_op *op = shoal_space_compact(gateway->shoal, gateway->space, middle);
    etcd_await(&sweeper->task, op, SHOAL_ERR_STALE, &sweeper->status, list_values, sweeper);
}

static void sweep_due(uv_timer_t *timer) {
    struct etcd_sweeper *sweeper = timer->data;
    const struct etcd_gateway *gateway = sweeper->task.gateway;
    sweeper->is_running = true;
    sweeper->uploaded_bytes = 0;
    if (!sweeper->drops_history) {
        list_values(sweeper);
        return;
    }
    sweeper->drops_history = false;
    etcd_task_follow(&sweeper->task, shoal_space_stat(gateway->shoal, gateway->space), space_ready, sweeper);
}

void etcd_sweeper_note_upload(struct etcd_sweeper *sweeper, size_t bytes) {
    sweeper->uploaded_bytes += bytes;
    schedule(sweeper);
}

void etcd_sweeper_note_full(struct etcd_sweeper *sweeper, bool is_disk) {
    sweeper->drops_history |= is_disk;
    if (!sweeper->is_running && uv_timer_get_due_in(&sweeper->timer) > FULL_DELAY_MS) {
        (void)uv_timer_start(&sweeper->timer, sweep_due, FULL_DELAY_MS, 0);
    }
}

struct etcd_sweeper *etcd_sweeper_open(struct etcd_gateway *gateway) {
    struct etcd_sweeper *sweeper = calloc(1, sizeof(*sweeper));
    CHECK(sweeper);
    etcd_task_init(&sweeper->task, gateway, sweep_failed);
    etcd_timer_init(gateway, &sweeper->timer, sweeper);
    schedule(sweeper);
    return sweeper;
}

void etcd_sweeper_close(struct etcd_sweeper *sweeper) {
    etcd_task_release(&sweeper->task);
    etcd_timer_close(&sweeper->timer);
}
