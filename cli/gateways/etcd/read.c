#include <string.h>

#include "cli/gateways/etcd/internal.h"

#define ROWS_CAPACITY_MIN 4

void etcd_rows_add(struct etcd_task *task, struct etcd_rows *rows, struct etcd_row *row) {
    if (rows->count == rows->capacity) {
        rows->capacity = MAX(2 * rows->capacity, ROWS_CAPACITY_MIN);
        struct etcd_row **grown = http_arena_alloc(&task->arena, rows->capacity * sizeof(*grown));
        if (rows->count > 0) {
            memcpy(grown, rows->at, rows->count * sizeof(*grown));
        }
        rows->at = grown;
    }
    rows->at[rows->count++] = row;
}

struct etcd_row *etcd_read_row(const struct etcd_read *read) {
    CHECK(read->rows.count <= 1);
    return read->rows.count == 1 ? read->rows.at[0] : NULL;
}

/* Compacting to a revision keeps the changes of that revision. A rescue or a restore starts a new incarnation, which
 * cuts off the earlier revisions as a compaction does. */
uint64_t etcd_first_revision(const struct shoal_kv_summary *summary) {
    return MAX(summary->oldest_revision + 1, summary->incarnation);
}

static void set_value(struct etcd_task *task, const struct shoal_key *key, struct etcd_row *row) {
    struct etcd_label label = {0};
    const bool has_label = !etcd_key_is_hidden(key->key) && etcd_label_parse(key->value, key->value_size, &label);
    const size_t skipped = has_label ? ETCD_LABEL_SIZE : 0;
    if (key->lease != 0) {
        row->kv.lease = has_label && label.lease != 0 ? label.lease : (int64_t)etcd_lease_mask(key->lease);
    }
    if (has_label && label.parts[0] != '\0') {
        row->parts = http_arena_copy(&task->arena, label.parts, strlen(label.parts));
        row->kv.value.len = label.size;
        return;
    }
    row->kv.value.len = key->value_size - skipped;
    row->kv.value.data = (uint8_t *)http_arena_copy(&task->arena, key->value + skipped, row->kv.value.len);
}

/* Returns NULL after it has failed the task. */
static struct etcd_row *row_new(struct etcd_task *task, const struct shoal_key *key) {
    if (!etcd_task_hold(task, sizeof(struct etcd_row) + key->key_size + key->value_size)) {
        return NULL;
    }
    struct etcd_row *row = ETCD_NEW(task, struct etcd_row);
    char *stored = http_arena_copy(&task->arena, key->key, key->key_size);
    row->key = stored;
    row->lease = key->lease;
    row->kv = (Pb__KeyValue)PB__KEY_VALUE__INIT;
    row->kv.key = etcd_key_decode(&task->arena, stored);
    row->kv.create_revision = (int64_t)key->created;
    row->kv.mod_revision = (int64_t)key->revision;
    row->kv.version = (int64_t)key->version;
    set_value(task, key, row);
    return row;
}

/* Returns false after it has failed the task. */
static bool add_key(struct etcd_read *read, const struct shoal_key *key) {
    struct etcd_row *row = row_new(read->task, key);
    if (!row) {
        return false;
    }
    etcd_rows_add(read->task, &read->rows, row);
    if (key->previous) {
        row->previous = row_new(read->task, key->previous);
        return row->previous != NULL;
    }
    return true;
}

static void set_revisions(struct etcd_read *read) {
    for (size_t i = 0; i < read->rows.count; i++) {
        struct etcd_row *row = read->rows.at[i];
        row->revision = read->kind == ETCD_READ_CHANGES ? (uint64_t)row->kv.mod_revision : read->summary.revision;
        row->is_stale = read->stale;
        if (row->previous) {
            row->previous->revision = row->revision - 1;
        }
    }
}

/* Judges the revision of a read that a node has responded to with this status. */
static enum etcd_error check_revision(struct etcd_read *read, int status) {
    const uint64_t first = etcd_first_revision(&read->summary);
    const bool is_origin = read->revision <= ETCD_ORIGIN && read->summary.oldest_revision == 0;
    if (read->kind == ETCD_READ_CHANGES) {
        const bool has_earlier_incarnation =
            read->rows.count > 0 && (uint64_t)read->rows.at[0]->kv.mod_revision < first;
        read->is_compacted = is_origin ? has_earlier_incarnation : read->revision + 1 < first;
        return ETCD_OK;
    }
    if (is_origin) {
        return ETCD_OK;
    }
    if (!read->is_requested) {
        return status == SHOAL_ERR_STALE || status == SHOAL_ERR_INVALID ? ETCD_OVERTAKEN : ETCD_OK;
    }
    if (read->revision > read->summary.latest_revision) {
        return ETCD_FUTURE_REVISION;
    }
    if (status == SHOAL_ERR_STALE || read->revision < MIN(first, read->summary.latest_revision)) {
        return ETCD_COMPACTED;
    }
    return ETCD_OK;
}

static void keys_ended(struct etcd_read *read, int status) {
    struct etcd_task *task = read->task;
    const struct shoal_kv_summary *summary;
    const bool has_response = status == SHOAL_DONE || status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_STALE ||
                              status == SHOAL_ERR_INVALID;
    if (!has_response) {
        etcd_task_fail_op(task, status);
        return;
    }
    const int rc = shoal_kv_summary(task->op, &summary);
    if (rc != 0) {
        etcd_task_fail_op(task, rc);
        return;
    }
    read->summary = *summary;
    read->summary.revision = MAX(summary->revision, ETCD_ORIGIN);
    read->summary.latest_revision = etcd_note_revision(task->gateway, summary->latest_revision);
    etcd_task_drop_op(task);

    enum etcd_error error = check_revision(read, status);
    const bool is_cut_short =
        status != SHOAL_DONE && (read->rows.count > 0 || (read->revision == 0 && status == SHOAL_ERR_STALE));
    if (error == ETCD_OK && is_cut_short && read->kind != ETCD_READ_CHANGES) {
        error = ETCD_OVERTAKEN; /* A later page has lost the revision of the first. */
    }
    if (error != ETCD_OK) {
        etcd_task_fail(task, error);
        return;
    }
    set_revisions(read);
    read->next(read->ctx);
}

static bool replica_has_served(const struct etcd_read *read) {
    const struct shoal_kv_summary *summary;
    return shoal_kv_summary(read->task->op, &summary) == 0 && summary->latest_revision >= read->least_revision;
}

static void repeat_at_leader(struct etcd_read *read) {
    etcd_task_drop_op(read->task);
    read->rows.count = 0;
    read->least_revision = 0;
    etcd_read_slots(read->task, read, read->next, read->ctx);
}

static void keys_ready(void *ctx) {
    struct etcd_read *read = ctx;
    const size_t count_before = read->rows.count;
    const struct shoal_key *key;
    int rc;
    while ((rc = shoal_key_next(read->task->op, &key)) == 0) {
        if (!add_key(read, key)) {
            return;
        }
    }
    if (rc == SHOAL_PENDING) {
        if (read->rows.count > count_before) {
            (void)shoal_op_set_timeout(read->task->op, read->task->timeout_ms);
        }
        return;
    }
    if (read->least_revision != 0 && !replica_has_served(read)) {
        repeat_at_leader(read);
        return;
    }
    keys_ended(read, rc);
}

static struct shoal_op *start(const struct etcd_gateway *gateway, const struct etcd_read *read) {
    const char *key = read->span.key ? read->span.key : ETCD_ABSENT_KEY;
    struct shoal_read_options options = {.size = sizeof(options),
                                         .end = read->span.end,
                                         .revision = read->revision,
                                         .stale = read->stale || read->least_revision != 0};
    if (read->kind == ETCD_READ_CHANGES) {
        options.wait_ms = read->wait_ms;
        options.previous = read->previous;
        options.local = read->local;
        return shoal_kv_changes(gateway->shoal, gateway->space, key, &options);
    }
    if (read->kind == ETCD_READ_KEYS) {
        options.value_size_max = ETCD_LABEL_SIZE;
    }
    if (!read->span.end) {
        return shoal_kv_get(gateway->shoal, gateway->space, key, &options);
    }
    options.limit = read->limit;
    options.count = read->kind == ETCD_READ_COUNT;
    return shoal_kv_list(gateway->shoal, gateway->space, key, &options);
}

void etcd_read_slots(struct etcd_task *task, struct etcd_read *read, etcd_step *next, void *ctx) {
    CHECK(read->rows.count == 0 && (read->kind != ETCD_READ_COUNT || read->span.end));
    CHECK(read->least_revision == 0 || !read->span.end);
    read->task = task;
    read->next = next;
    read->ctx = ctx;
    etcd_task_follow(task, start(task->gateway, read), keys_ready, read);
}
