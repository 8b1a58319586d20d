/* Measures how long conditions have lasted, across restarts.
 *
 * Only the monotonic clock counts, so a wrong date has no effect (I10), and neither has this node's downtime. A row of
 * LOCAL keeps the totals. It is written rarely, and a restart loses the time since then. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/swarm/status/health_internal.h"

#define CONDITIONS_MAX 64 /* A further condition counts from the time at which another has ended. */
#define ITEM_SIZE (sizeof(uint32_t) + sizeof(uint64_t))
#define SAVE_GAP_MIN_MS 60000
#define SAVE_GAP_MAX_MS 3600000

static const struct slice ROW_KEY = {.bytes = (const uint8_t *)"durations", .size = 9};

struct lasting {
    struct roster *roster;
    uint32_t count;
    struct lasting_item {
        uint32_t condition;
        uint64_t earlier_ms; /* the total before since_ms */
        uint64_t since_ms;   /* within this incarnation */
        uint64_t saved_ms;
    } items[CONDITIONS_MAX];
    uint64_t started_ms;
    bool is_row_wrong; /* It is corrupt, or has a condition that has ended. */
    bool is_saving;    /* The disk owns the next three fields. */
    struct disk_op op;
    uint8_t row[CONDITIONS_MAX * ITEM_SIZE];
    size_t row_size;
};

static uint64_t total_ms(const struct lasting *l, const struct lasting_item *item) {
    return item->earlier_ms + (clock_now_ms(l->roster->params.clock) - item->since_ms);
}

/* Returns l->count if the condition does not hold. */
static uint32_t index_of(const struct lasting *l, uint32_t condition) {
    uint32_t i = 0;
    while (i < l->count && l->items[i].condition != condition) {
        i++;
    }
    return i;
}

uint64_t lasting_ms(const struct lasting *l, uint32_t condition) {
    const uint32_t i = index_of(l, condition);
    return i < l->count ? total_ms(l, &l->items[i]) : 0;
}

void lasting_set(struct lasting *l, uint32_t condition, bool holds) {
    const uint32_t i = index_of(l, condition);
    const uint32_t count_max = condition == LASTING_PROBLEM ? CONDITIONS_MAX : CONDITIONS_MAX - 1;
    if (holds && i == l->count && l->count < count_max) {
        l->items[l->count++] =
            (struct lasting_item){.condition = condition, .since_ms = clock_now_ms(l->roster->params.clock)};
    } else if (!holds && i < l->count) {
        l->is_row_wrong |= l->items[i].saved_ms > 0;
        l->items[i] = l->items[--l->count];
    }
}

void lasting_limit(struct lasting *l, uint32_t condition, uint64_t most_ms) {
    if (lasting_ms(l, condition) <= most_ms) {
        return;
    }
    struct lasting_item *item = &l->items[index_of(l, condition)];
    item->earlier_ms = most_ms;
    item->since_ms = clock_now_ms(l->roster->params.clock);
    l->is_row_wrong |= item->saved_ms > most_ms;
}

/* ---- the row ---------------------------------------------------------------------------------------------------- */

/* The gap grows with the uptime, so that a node that restarts often still makes progress. Beyond its limit, a total
 * decides nothing, and the disk may rest. */
static bool needs_saving(const struct lasting *l, const struct lasting_item *item) {
    const uint64_t limit_ms = item->condition == LASTING_PROBLEM ? HEALTH_LASTING_MS : LASTING_ABSENCE_MS;
    const uint64_t uptime_ms = clock_now_ms(l->roster->params.clock) - l->started_ms;
    const uint64_t gap_ms = MIN(MAX(uptime_ms / 4, SAVE_GAP_MIN_MS), SAVE_GAP_MAX_MS);
    return item->saved_ms < limit_ms && total_ms(l, item) >= MIN(item->saved_ms + gap_ms, limit_ms);
}

static int row_put(struct txn *txn, struct disk_op *op) {
    const struct lasting *l = CONTAINER(op, struct lasting, op);
    return txn_put(txn, TABLE_LOCAL, ROW_KEY, (struct slice){l->row, l->row_size});
}

static void row_saved(struct disk_op *op, int status) {
    struct lasting *l = CONTAINER(op, struct lasting, op);
    CHECK(l->is_saving);
    l->is_saving = false;
    l->is_row_wrong |= status != 0;
}

void lasting_save_if_due(struct lasting *l) {
    struct disk *disk = l->roster->params.disk;
    bool is_due = l->is_row_wrong;
    for (uint32_t i = 0; i < l->count; i++) {
        is_due |= needs_saving(l, &l->items[i]);
    }
    if (!is_due || l->is_saving || disk_level(disk, 0) == DISK_LEVEL_NO_ENTRIES) {
        return;
    }

    for (uint32_t i = 0; i < l->count; i++) {
        l->items[i].saved_ms = total_ms(l, &l->items[i]);
        put_u32(l->row + i * ITEM_SIZE, l->items[i].condition);
        put_u64(l->row + i * ITEM_SIZE + sizeof(uint32_t), l->items[i].saved_ms);
    }
    l->row_size = l->count * ITEM_SIZE;
    l->is_row_wrong = false;
    l->is_saving = true;
    l->op = (struct disk_op){.run = row_put, .done = row_saved};
    disk_write(disk, DISK_LOG, &l->op);
}

/* A corrupt row only delays a warning, so it does not stop the node. */
void lasting_load(struct txn *txn, struct lasting *l) {
    struct slice row;
    const int rc = txn_get(txn, TABLE_LOCAL, ROW_KEY, &row);
    if (rc != 0 || row.size > sizeof(l->row)) {
        l->is_row_wrong = rc != ERR_NOT_FOUND;
        return;
    }
    for (l->count = 0; l->count < row.size / ITEM_SIZE; l->count++) {
        const uint8_t *item = row.bytes + l->count * ITEM_SIZE;
        const uint64_t saved_ms = get_u64(item + sizeof(uint32_t));
        l->items[l->count] = (struct lasting_item){
            .condition = get_u32(item), .earlier_ms = saved_ms, .since_ms = l->started_ms, .saved_ms = saved_ms};
    }
}

struct lasting *lasting_new(struct roster *r) {
    struct lasting *l = calloc(1, sizeof(*l));
    if (l) {
        l->roster = r;
        l->started_ms = clock_now_ms(r->params.clock);
    }
    return l;
}
