/* Clients that change the history settings of a space, compact it, and read it with every option, while others write
 * it. A watch records the state after each revision. If the history is trimmed ahead of the watch, the record has a
 * gap, and the rows of reads within that gap are not checked. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/lib/core/spaces/watch.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "simnet/swarm/space_load.h"

#define SPACE "tenants/history"
#define KEY_NAMES "abcdef"
#define KEYS 6
#define WRITERS 2
#define READERS 3
#define READS_MAX 2000
#define WRITES_MAX 2000
#define TIMEOUT_MS 45000
#define CLOCK_SLACK 20 /* A node's clock may gain 1 in this many on the true time, and round by CLOCK_SLACK_MS. */
#define CLOCK_SLACK_MS 10

struct history_item {
    char value[8];
    uint64_t created, changed, version, lease;
};

struct history_state {
    uint64_t from, until; /* It holds at least from one revision to the other. */
    bool is_listed;       /* It comes from a listing, so changes before it may be missing. */
    struct history_item items[KEYS];
};

struct history_row {
    uint32_t key;
    bool is_previous;
    struct history_item item;
};

enum history_read_kind { READ_KEYS, READ_COUNT, READ_CHANGES, READ_LEASE, READ_KINDS };

struct history_read {
    enum history_read_kind kind;
    struct client_keys_params params; /* The keys are a range of KEY_NAMES. */
    uint32_t first, end;
    struct history_lease {
        uint64_t id, lasts_ms, requested_us;
    } lease;
    uint64_t call_us, known_revision, known_trimmed; /* When it began. */
    struct space_response summary;
    struct buf rows;
};

struct history_task {
    struct task task;
    struct history_read read;
    struct history_lease lease; /* That a writer requests. */
    uint64_t compaction;        /* That the keeper requests, or 0. */
    bool is_large;              /* The transaction of a writer. */
};

struct history_workload {
    struct task_group group;
    struct history_task keeper, watch, writers[WRITERS], readers[READERS];
    bool has_limits;            /* The settings may trim the history. */
    bool exists;                /* The first settings have created the space. */
    uint64_t revision, trimmed; /* The highest of any response. */
    uint64_t compaction;        /* The highest that may have been applied. */
    struct history_lease lease; /* The latest. */
    uint32_t writes;
    struct buf states, reads;
    struct history_state watched; /* The watch's current state, which `states` lacks. */
    uint64_t incarnation;
};

static struct history_workload *workload_of(const struct task *t) {
    return (struct history_workload *)t->group;
}

static struct history_row row_of(const struct space_row *row) {
    struct history_row out = {.key = (uint32_t)(row->key.bytes[0] - KEY_NAMES[0]),
                              .is_previous = row->step != 0,
                              .item = {"", row->created, row->changed, row->version, row->lease}};
    CHECK(row->key.size == 1 && out.key < KEYS && row->value.size < sizeof(out.item.value));
    if (row->value.size > 0) {
        memcpy(out.item.value, row->value.bytes, row->value.size);
    }
    return out;
}

static struct client_op *with_deadline(struct client *c, struct client_op *op) {
    CHECK(op);
    client_op_set_deadline(op, client_now_ms(c) + TIMEOUT_MS);
    return op;
}

/* ---- settings and compactions ------------------------------------------------------------------------------------ */

static struct space_history draw_history(struct task *t) {
    struct space_history history = {UINT64_MAX, UINT64_MAX, UINT64_MAX};
    if (workload_of(t)->has_limits) {
        uint64_t *limits[] = {&history.ms, &history.changes, &history.bytes};
        const uint64_t most[] = {20000, 100, 20000}, which = prng_below(&t->prng, 3);
        *limits[which] = prng_range(&t->prng, 1, most[which]);
    }
    return history;
}

static struct client_op *keeper_start(struct task *t, struct client *c) {
    struct history_task *x = (struct history_task *)t;
    const struct history_workload *all = workload_of(t);
    x->compaction = 0;
    if (all->revision > all->trimmed && prng_chance(&t->prng, 800000)) {
        x->compaction = prng_range(&t->prng, MAX(all->trimmed, 1), all->revision);
        return with_deadline(c, client_space_compact(c, NULL, SPACE, x->compaction));
    }
    const struct space_history history = draw_history(t);
    return with_deadline(c, client_space_set(c, NULL, SPACE, 0, &history));
}

static void keeper_ended(struct task *t, int status) {
    const struct history_task *x = (struct history_task *)t;
    struct history_workload *all = workload_of(t);
    if (status == 0) {
        all->exists = true;
        all->trimmed = MAX(all->trimmed, x->compaction);
    } else if (status != ERR_STALE) {
        task_expect_fault(t, status);
    } else if (!all->has_limits && x->compaction > all->compaction) {
        task_group_fail(t->group, "the first compaction up to revision %" PRIu64 " was refused", x->compaction);
    }
    all->compaction = MAX(all->compaction, x->compaction);
}

/* ---- writes ------------------------------------------------------------------------------------------------------ */

static struct client_op *writer_start(struct task *t, struct client *c) {
    struct history_task *x = (struct history_task *)t;
    struct history_workload *all = workload_of(t);
    struct space_step steps[KEYS + 1];
    char value[8];
    uint32_t count = 0;
    if (!all->exists || all->writes == WRITES_MAX) {
        return NULL;
    }
    (void)snprintf(value, sizeof(value), "v%" PRIu32, all->writes++);
    x->lease = (struct history_lease){.requested_us = task_now_us(t)};
    if (prng_chance(&t->prng, 150000)) {
        x->lease.lasts_ms = task_draw_ttl_ms(t);
        steps[count++] = (struct space_step){
            .when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = x->lease.lasts_ms};
    }
    const uint64_t chosen = prng_range(&t->prng, 1, (1 << KEYS) - 1);
    for (uint32_t key = 0; key < KEYS; key++) {
        struct space_step step = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = {&KEY_NAMES[key], 1}};
        if (prng_chance(&t->prng, 650000)) {
            step.kind = SPACE_PUT;
            step.value = space_bytes_from(value);
            step.number = x->lease.lasts_ms > 0 ? LEASE_NEW : 0;
        }
        if (chosen >> key & 1) {
            steps[count++] = step;
        }
    }
    x->is_large = prng_chance(&t->prng, 200000);
    const struct client_txn_params params = {.space = SPACE, .steps = steps, .count = count, .large = x->is_large};
    return with_deadline(c, client_txn(c, NULL, &params));
}

static void writer_ended(struct task *t, int status) {
    struct history_task *x = (struct history_task *)t;
    struct history_workload *all = workload_of(t);
    if (status != 0) {
        task_expect_fault(t, status);
        return;
    }
    x->lease.id = client_txn_response(t->op, NULL)->revision;
    all->revision = MAX(all->revision, x->lease.id);
    if (x->lease.lasts_ms > 0) {
        all->lease = x->lease;
    }
}

/* ---- the record -------------------------------------------------------------------------------------------------- */

static void begin_state(struct history_workload *all, uint64_t revision, bool is_listed) {
    if (all->watched.until > 0) {
        buf_append(&all->states, &all->watched, sizeof(all->watched));
    }
    all->watched.is_listed = is_listed;
    all->watched.from = revision;
}

static void record_batch(struct history_workload *all, const struct space_response *batch, struct rows_reader *rows) {
    struct history_state *state = &all->watched;
    struct space_row received;
    if (client_watch_is_reset(batch)) {
        begin_state(all, batch->revision, true);
        memset(state->items, 0, sizeof(state->items));
    }
    while (rows_next(rows, &received) == 0) {
        const struct history_row row = row_of(&received);
        if (!batch->held && row.item.changed != state->from) {
            state->until = row.item.changed - 1;
            begin_state(all, row.item.changed, false);
        }
        state->items[row.key] = row.item;
    }
    state->until = batch->more && batch->held ? 0 : batch->revision; /* An unfinished listing shows no state. */
    all->incarnation = batch->incarnation;
}

static struct client_op *watch_start(struct task *t, struct client *c) {
    const struct history_workload *all = workload_of(t);
    const struct client_watch_params params = {
        .space = SPACE, .keys.span = SPACE_PREFIX, .revision = all->watched.until, .incarnation = all->incarnation};
    return all->exists ? client_watch(c, NULL, &params) : NULL;
}

static void watch_progress(struct task *t) {
    struct space_response batch;
    struct rows_reader rows;
    while (client_watch_next(t->op, &batch, &rows) == 0) {
        if (batch.status == 0) {
            record_batch(workload_of(t), &batch, &rows);
        }
    }
}

/* Returns NULL within a gap. */
static const struct history_state *state_at(const struct history_workload *all, uint64_t revision) {
    const struct history_state *states = (const void *)all->states.bytes;
    for (size_t i = 0; i < all->states.size / sizeof(*states); i++) {
        if (states[i].from <= revision && revision <= states[i].until) {
            return &states[i];
        }
    }
    return NULL;
}

/* ---- reads ------------------------------------------------------------------------------------------------------- */

static void draw_read(struct task *t, struct history_read *read) {
    const struct history_workload *all = workload_of(t);
    struct prng *prng = &t->prng;
    *read = (struct history_read){.kind = (enum history_read_kind)prng_below(prng, READ_KINDS),
                                  .first = (uint32_t)prng_below(prng, KEYS / 2),
                                  .end = (uint32_t)prng_range(prng, KEYS / 2, KEYS),
                                  .lease = all->lease,
                                  .call_us = task_now_us(t),
                                  .known_revision = all->revision,
                                  .known_trimmed = all->trimmed};
    buf_init(&read->rows, SIZE_MAX);
    struct client_keys_params *params = &read->params;
    params->space = SPACE;
    params->keys = (struct space_keys){SPACE_UNTIL, {&KEY_NAMES[read->first], 1}, {&(KEY_NAMES "g")[read->end], 1}};
    if (prng_chance(prng, 600000)) {
        params->revision = prng_range(prng, all->trimmed - MIN(all->trimmed, 2), all->revision + 2);
    } else if (read->kind == READ_CHANGES) {
        params->revision = all->revision;
    }
    if (read->kind == READ_KEYS) {
        params->limit = prng_range(prng, 1, KEYS);
        params->page_size = (uint32_t)prng_below(prng, 4);
        params->options.value_size_max = (uint32_t)prng_below(prng, 4);
    }
    params->options.counts = read->kind == READ_COUNT;
    if (read->kind != READ_LEASE) {
        params->stale = prng_chance(prng, PRNG_MILLION / 3);
    }
    if (read->kind == READ_CHANGES) {
        params->options.previous = prng_chance(prng, PRNG_MILLION / 2);
        const uint64_t wait_ms = prng_exponential(prng, 1000);
        params->options.wait_ms = (uint32_t)MIN(wait_ms, SPACE_WAIT_MS_MAX);
    }
}

static struct client_op *reader_start(struct task *t, struct client *c) {
    struct history_read *read = &((struct history_task *)t)->read;
    const struct history_workload *all = workload_of(t);
    if (all->revision == 0 || all->reads.size / sizeof(*read) >= READS_MAX) {
        return NULL;
    }
    draw_read(t, read);
    if (read->kind == READ_LEASE) {
        return with_deadline(c, client_lease_inspect(c, NULL, SPACE, read->lease.id, true));
    }
    if (read->kind == READ_CHANGES) {
        return with_deadline(c, client_changes(c, NULL, &read->params));
    }
    return with_deadline(c, client_keys(c, NULL, &read->params));
}

static void reader_progress(struct task *t) {
    struct space_row received;
    while (client_keys_next(t->op, &received) == 0) {
        const struct history_row row = row_of(&received);
        buf_append(&((struct history_task *)t)->read.rows, &row, sizeof(row));
    }
}

/* The most time that a node's clock can have counted. */
static uint64_t node_ms_since(const struct task *t, uint64_t since_us) {
    const uint64_t ms = (task_now_us(t) - since_us) / SIM_MS;
    return ms + ms / CLOCK_SLACK + CLOCK_SLACK_MS;
}

static int expected_status(const struct history_read *read) {
    const struct space_response *page = &read->summary;
    if (read->kind == READ_CHANGES) {
        return read->params.revision < page->summary.trimmed ? ERR_STALE : 0;
    }
    if (page->status == ERR_INVALID) {
        return read->params.revision > page->summary.latest ? ERR_INVALID : 0;
    }
    return page->revision < MAX(page->summary.trimmed, page->incarnation) ? ERR_STALE : 0;
}

/* A replica that is behind may lack the space. After a failover, it may also lack the revision of the first page. */
static bool was_refused_by_replica(const struct history_read *read) {
    const int status = read->summary.status;
    return read->params.stale && read->kind != READ_CHANGES &&
           (status == ERR_NOT_FOUND || (status == ERR_INVALID && read->rows.size > 0));
}

/* Such a read may show any earlier state, but must show that one exactly. A replica responds only with later changes.
 */
static bool may_be_behind(const struct history_read *read) {
    const bool has_changes = read->summary.status == 0 && read->summary.summary.latest > read->params.revision;
    return read->params.stale && (read->kind != READ_CHANGES || has_changes);
}

/* Returns what is wrong with the summary of a read that has just ended, or NULL. */
static const char *summary_fault(const struct task *t, const struct history_read *read) {
    const struct history_workload *all = workload_of(t);
    const struct space_summary *summary = &read->summary.summary;
    if (was_refused_by_replica(read)) {
        return NULL;
    }
    if (summary->latest < read->known_revision && !may_be_behind(read)) {
        return "it missed an acknowledged revision";
    }
    if (summary->trimmed < read->known_trimmed && !may_be_behind(read)) {
        return "the oldest revision has fallen";
    }
    if (!all->has_limits && summary->trimmed > MAX(all->compaction, all->keeper.compaction)) {
        return "a history without limits was trimmed";
    }
    if (read->kind == READ_LEASE) {
        if (summary->left_ms + node_ms_since(t, read->lease.requested_us) < read->lease.lasts_ms) {
            return "a lease has too little time left";
        }
        const bool is_right = summary->lasts_ms == read->lease.lasts_ms && summary->left_ms <= summary->lasts_ms;
        return is_right || read->summary.status == ERR_EXPIRED ? NULL : "a lease has the wrong duration";
    }
    if (summary->latest <= read->params.revision && node_ms_since(t, read->call_us) < read->params.options.wait_ms) {
        return "a wait ended early";
    }
    if (read->kind != READ_CHANGES && read->summary.status == 0 &&
        read->summary.revision != (read->params.revision ? read->params.revision : summary->latest)) {
        return "it shows another revision";
    }
    return read->summary.status == expected_status(read) ? NULL : "its status does not match the history";
}

static void reader_ended(struct task *t, int status) {
    struct history_read *read = &((struct history_task *)t)->read;
    struct history_workload *all = workload_of(t);
    const struct space_response *summary = t->op ? client_keys_summary(t->op) : NULL;
    if (!summary || summary->status != status) {
        task_expect_fault(t, status);
        buf_release(&read->rows);
        return;
    }
    read->summary = *summary;
    const char *fault = summary_fault(t, read);
    if (fault) {
        task_group_fail(t->group, "a read of kind %d at revision %" PRIu64 ": %s", read->kind, read->params.revision,
                        fault);
    }
    all->revision = MAX(all->revision, summary->summary.latest);
    all->trimmed = MAX(all->trimmed, summary->summary.trimmed);
    buf_append(&all->reads, read, sizeof(*read));
    read->rows = (struct buf){0};
}

/* ---- checking the rows ------------------------------------------------------------------------------------------- */

static void expect_row(struct buf *rows, uint32_t key, bool is_previous, const struct history_item *item) {
    const struct history_row row = {key, is_previous, *item};
    buf_append(rows, &row, sizeof(row));
}

/* Returns false if the summary does not match the state. */
static bool expect_keys(const struct history_read *read, const struct history_state *state, struct buf *rows) {
    const uint32_t size_max = read->params.options.value_size_max;
    uint64_t count = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        struct history_item item = state->items[key];
        if (read->kind == READ_LEASE && item.version > 0 && item.lease == read->lease.id) {
            expect_row(rows, key, false, &(const struct history_item){0});
        }
        if (read->kind == READ_LEASE || item.version == 0 || key < read->first || key >= read->end) {
            continue;
        }
        if (size_max > 0) {
            memset(item.value + size_max, 0, sizeof(item.value) - size_max);
        }
        if (++count <= read->params.limit) {
            expect_row(rows, key, false, &item);
        }
    }
    if (read->kind == READ_COUNT) {
        return read->summary.summary.count == count;
    }
    return read->summary.more == (count > read->params.limit);
}

/* Returns false if the page reaches into a gap. */
static bool expect_changes(const struct history_workload *all, const struct history_read *read, struct buf *rows) {
    const struct history_state *before = state_at(all, read->params.revision);
    while (before && before->until < read->summary.revision) {
        const struct history_state *after = state_at(all, before->until + 1);
        for (uint32_t key = read->first; after && key < read->end; key++) {
            if (after->items[key].changed != after->from) {
                continue;
            }
            if (read->params.options.previous && before->items[key].version > 0) {
                expect_row(rows, key, true, &before->items[key]);
            }
            expect_row(rows, key, false, &after->items[key]);
        }
        before = after && !after->is_listed ? after : NULL;
    }
    return before != NULL;
}

/* The order of the changes within a revision is not specified, so changes are compared as sets. */
static bool same_rows(const struct buf *a, const struct buf *b, bool in_order) {
    const struct history_row *x = (const void *)a->bytes, *y = (const void *)b->bytes;
    const size_t count = a->size / sizeof(*x);
    size_t found = 0;
    for (size_t i = 0; a->size == b->size && i < count; i++) {
        bool is_found = false;
        for (size_t k = in_order ? i : 0; k < (in_order ? i + 1 : count) && !is_found; k++) {
            is_found = x[i].key == y[k].key && x[i].is_previous == y[k].is_previous &&
                       memcmp(&x[i].item, &y[k].item, sizeof(x[i].item)) == 0;
        }
        found += is_found;
    }
    return a->size == b->size && found == count;
}

static void check_read(struct history_workload *all, const struct history_read *read) {
    const struct history_state *state = state_at(all, read->summary.revision);
    struct buf expected;
    bool is_known = state != NULL, is_right = true;
    buf_init(&expected, SIZE_MAX);
    if (read->kind == READ_CHANGES) {
        is_known = expect_changes(all, read, &expected);
        is_right = read->summary.more || read->summary.revision == read->summary.summary.latest;
    } else if (is_known) {
        is_right = expect_keys(read, state, &expected);
    }
    if (is_known && (!is_right || !same_rows(&expected, &read->rows, read->kind != READ_CHANGES))) {
        task_group_fail(&all->group,
                        "a read of kind %d from revision %" PRIu64 " differs from the watched history at %" PRIu64,
                        read->kind, read->params.revision, read->summary.revision);
    }
    all->group.completed += is_known;
    buf_release(&expected);
}

static const char *history_awaited(const struct task_group *g) {
    const struct history_workload *all = (const struct history_workload *)g;
    return all->watched.until < all->revision ? "the watch to deliver all changes" : NULL;
}

static void history_check(struct task_group *g) {
    struct history_workload *all = (struct history_workload *)g;
    const struct history_read *reads = (const void *)all->reads.bytes;
    begin_state(all, all->watched.from, false);
    for (size_t i = 0; i < all->reads.size / sizeof(*reads); i++) {
        if (reads[i].summary.status == 0) {
            check_read(all, &reads[i]);
        }
    }
}

static void history_init(struct task_group *g) {
    static const struct task_type keeper = {.start = keeper_start, .ended = keeper_ended, .pause_us = 2 * SIM_SECOND};
    static const struct task_type writer = {.start = writer_start, .ended = writer_ended, .pause_us = 500 * SIM_MS};
    static const struct task_type reader = {
        .start = reader_start, .progress = reader_progress, .ended = reader_ended, .pause_us = 300 * SIM_MS};
    static const struct task_type watch = {.start = watch_start,
                                           .progress = watch_progress,
                                           .ended = task_expect_fault,
                                           .pause_us = 300 * SIM_MS,
                                           .background = true};
    struct history_workload *all = (struct history_workload *)g;
    all->has_limits = prng_chance(&g->prng, PRNG_MILLION / 2);
    buf_init(&all->states, SIZE_MAX);
    buf_init(&all->reads, SIZE_MAX);
    task_add(g, &all->keeper.task, &keeper);
    task_add(g, &all->watch.task, &watch);
    for (uint32_t i = 0; i < WRITERS; i++) {
        task_add(g, &all->writers[i].task, &writer);
    }
    for (uint32_t i = 0; i < READERS; i++) {
        task_add(g, &all->readers[i].task, &reader);
    }
}

static void history_release(struct task_group *g) {
    struct history_workload *all = (struct history_workload *)g;
    struct history_read *reads = (void *)all->reads.bytes;
    for (size_t i = 0; i < all->reads.size / sizeof(*reads); i++) {
        buf_release(&reads[i].rows);
    }
    for (uint32_t i = 0; i < READERS; i++) {
        buf_release(&all->readers[i].read.rows);
    }
    buf_release(&all->reads);
    buf_release(&all->states);
}

const struct task_group_type history_workload_type = {.name = "history",
                                                      .size = sizeof(struct history_workload),
                                                      .chance = 300000,
                                                      .init = history_init,
                                                      .awaited = history_awaited,
                                                      .check = history_check,
                                                      .release = history_release};
