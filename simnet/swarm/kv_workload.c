/* Clients that change and read a few keys of one space, and watches that follow them. The first watch records the
 * history, against which simnet/judges/spaces.h checks every response. The other watches often begin again at an
 * earlier revision, and must receive the same changes. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/watch.h"
#include "simnet/swarm/space_load.h"

#define SPACE "tenants/keys"
#define KEY_NAMES "012345"
#define KV_CLIENTS_MAX 4
#define WATCHES 3
#define OPS_MAX 3000
#define TIMEOUT_MS 45000
#define PAUSE_US (300 * SIM_MS)
#define PAGED_READS 150000 /* Per million operations. */
#define WITH_ID 400000     /* Per million transactions. The client retries these itself. */
#define TRIES_MAX 8
#define SHORT_TIMEOUT_MS 500 /* Mean timeout of an attempt with an id. */

struct kv_client {
    struct task task;
    struct judged_op op;
    bool reads_pages, retries;
    char id[24]; /* Empty if it has none. */
    uint32_t tries;
};

struct kv_client_watch {
    struct task task;
    uint64_t since, revision, incarnation;
    struct judged_space received; /* Only the changes after `since`. Unused by the first watch. */
};

struct kv_workload {
    struct task_group group;
    struct kv_client all[KV_CLIENTS_MAX];
    struct kv_client_watch watches[WATCHES];
    struct judged_space space;
    uint64_t revision; /* The highest of any response. */
};

static struct kv_workload *kv_workload_of(const struct task *t) {
    return (struct kv_workload *)t->group;
}

static struct space_keys keys_of(uint32_t key) {
    return key == JUDGED_KEYS ? (struct space_keys){.span = SPACE_PREFIX}
                              : (struct space_keys){.key = {&KEY_NAMES[key], 1}};
}

static struct judged_item item_of(const struct space_row *row) {
    return (struct judged_item){.value = task_parse_number(row->value),
                                .created = row->created,
                                .changed = row->changed,
                                .version = row->version};
}

static uint32_t key_of(struct task *t, struct space_text key) {
    if (key.size != 1 || !strchr(KEY_NAMES, key.bytes[0])) {
        task_group_fail(t->group, "a response has a key that no client wrote");
        return 0;
    }
    return (uint32_t)(key.bytes[0] - '0');
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void draw_if(struct kv_client *x, struct judged_step *s) {
    const struct judged_space *seen = &kv_workload_of(&x->task)->space;
    *s = (struct judged_step){.when = SPACE_IF, .key = (uint32_t)prng_below(&x->task.prng, JUDGED_KEYS)};
    s->kind = (uint8_t)prng_range(&x->task.prng, SPACE_IF_CREATED, SPACE_IF_VERSION);
    s->relation =
        prng_chance(&x->task.prng, 700000) ? SPACE_EQUAL : (uint8_t)prng_below(&x->task.prng, SPACE_RELATIONS);
    /* The condition usually holds in the history so far. */
    for (size_t i = seen->change_count; i > 0 && s->number == 0 && prng_chance(&x->task.prng, 900000); i--) {
        if (seen->history[i - 1].key == s->key) {
            const struct judged_change *c = &seen->history[i - 1];
            s->number = c->removed                    ? 0
                        : s->kind == SPACE_IF_CHANGED ? c->item.changed
                        : s->kind == SPACE_IF_CREATED ? c->item.created
                                                      : c->item.version;
            break;
        }
    }
}

/* The steps use consecutive keys, so no key is changed twice. */
static void draw_op(struct kv_client *x) {
    struct judged_op *op = &x->op;
    uint32_t key = (uint32_t)prng_below(&x->task.prng, JUDGED_KEYS), count = (uint32_t)prng_range(&x->task.prng, 1, 3);
    *op = (struct judged_op){.call_us = task_now_us(&x->task), .return_us = JUDGED_NEVER};
    for (int i = 0; i < 2 && prng_chance(&x->task.prng, 400000); i++) {
        draw_if(x, &op->steps[op->step_count++]);
    }
    for (uint32_t i = 0; i < count; i++) {
        struct judged_step *s = &op->steps[op->step_count++];
        uint64_t at = prng_below(&x->task.prng, 100);
        *s = (struct judged_step){.when = SPACE_THEN, .key = (key + i) % JUDGED_KEYS};
        if (at < 40) {
            s->kind = SPACE_PUT;
            s->value = (int64_t)(prng_u64(&x->task.prng) >> 2);
        } else if (at < 60) {
            s->kind = SPACE_ADD;
            s->add = (int64_t)prng_below(&x->task.prng, 1000000) + 1;
            s->least = INT64_MIN;
            s->most = prng_chance(&x->task.prng, 300000) ? INT64_C(1) << 61
                                                         : INT64_MAX; /* Half of the values are above this bound. */
        } else if (at < 75) {
            s->kind = SPACE_REMOVE;
        } else {
            s->kind = SPACE_GET;
            s->key = JUDGED_KEYS;
        }
    }
    if (op->steps[0].when == SPACE_IF) {
        op->steps[op->step_count++] = (struct judged_step){.when = SPACE_ELSE, .kind = SPACE_GET, .key = JUDGED_KEYS};
    }
}

static struct client_op *send_op(const struct kv_client *x, struct client *c) {
    struct space_step steps[JUDGED_STEPS];
    char values[JUDGED_STEPS][24];
    for (uint32_t i = 0; i < x->op.step_count; i++) {
        const struct judged_step *s = &x->op.steps[i];
        steps[i] = (struct space_step){.when = s->when,
                                       .kind = s->kind,
                                       .relation = s->relation,
                                       .keys = keys_of(s->key),
                                       .number = s->number,
                                       .add = s->add,
                                       .least = s->least,
                                       .most = s->most};
        if (s->when != SPACE_IF && s->kind == SPACE_PUT) {
            int size = snprintf(values[i], sizeof(values[i]), "%" PRId64, s->value);
            steps[i].value = (struct space_bytes){(const uint8_t *)values[i], (size_t)size};
        }
    }
    const struct client_txn_params p = {
        .space = SPACE, .steps = steps, .count = x->op.step_count, .id = x->id[0] ? x->id : NULL};
    return client_txn(c, NULL, &p);
}

static struct client_op *read_pages(struct kv_client *x, struct client *c) {
    const struct client_keys_params p = {
        .space = SPACE, .keys.span = SPACE_PREFIX, .page_size = 1 + x->task.number % 3};
    x->op = (struct judged_op){.call_us = task_now_us(&x->task),
                               .steps = {{.when = SPACE_THEN, .kind = SPACE_GET, .key = JUDGED_KEYS}},
                               .step_count = 1,
                               .held = true};
    return client_keys(c, NULL, &p);
}

static struct client_op *kv_client_start(struct task *t, struct client *c) {
    struct kv_client *x = (struct kv_client *)t;
    if (!x->retries && kv_workload_of(t)->space.op_count >= OPS_MAX) {
        return NULL;
    }
    x->tries = x->retries ? x->tries + 1 : 1;
    x->reads_pages = !x->retries && prng_chance(&t->prng, PAGED_READS);
    if (!x->retries) {
        x->id[0] = '\0';
        draw_op(x);
    }
    if (!x->retries && !x->reads_pages && prng_chance(&t->prng, WITH_ID)) {
        (void)snprintf(x->id, sizeof(x->id), "%" PRIx64, prng_u64(&t->prng));
    }
    struct client_op *op = x->reads_pages ? read_pages(x, c) : send_op(x, c);
    CHECK(op);
    client_op_set_deadline(op, client_now_ms(c) + 1 +
                                   (x->id[0] ? prng_exponential(&t->prng, SHORT_TIMEOUT_MS) : TIMEOUT_MS));
    return op;
}

static void add_row(struct kv_client *x, const struct space_row *row) {
    struct judged_op *op = &x->op;
    if (op->row_count < JUDGED_KEYS * JUDGED_STEPS) {
        op->rows[op->row_count].step = row->step;
        op->rows[op->row_count].key = key_of(&x->task, row->key);
        op->rows[op->row_count++].item = item_of(row);
    }
}

static void kv_client_progress(struct task *t) {
    struct kv_client *x = (struct kv_client *)t;
    struct space_row row;
    while (x->reads_pages && client_keys_next(t->op, &row) == 0) {
        add_row(x, &row);
    }
}

static void record_response(struct kv_client *x) {
    struct kv_workload *all = kv_workload_of(&x->task);
    struct rows_reader rows;
    struct space_row row;
    if (x->reads_pages) {
        x->op.revision = client_keys_response(x->task.op)->revision;
    } else {
        const struct space_response *a = client_txn_response(x->task.op, &rows);
        x->op.held = a->held;
        x->op.revision = a->revision;
        x->op.changes = a->changes;
        while (rows_next(&rows, &row) == 0) {
            add_row(x, &row);
        }
    }
    x->op.return_us = task_now_us(&x->task);
    all->revision = x->op.revision > all->revision ? x->op.revision : all->revision;
    all->group.completed++;
    (void)judged_add_op(&all->space, &x->op);
}

/* A transaction that has failed with a definite error is not recorded, so the checker rejects any effect of it. */
static void kv_client_ended(struct task *t, int status) {
    struct kv_client *x = (struct kv_client *)t;
    const bool is_unknown = status != 0 && status != ERR_PRECONDITION && (status == ERR_UNSURE || x->tries > 1);
    x->retries = is_unknown && x->id[0] != '\0' && x->tries < TRIES_MAX;
    if (status == 0) {
        record_response(x);
    } else if (status != (x->reads_pages ? ERR_NOT_FOUND : ERR_PRECONDITION)) {
        task_expect_fault(t, status);
    }
    if (is_unknown && !x->retries && !x->reads_pages) {
        (void)judged_add_op(&kv_workload_of(t)->space, &x->op);
    }
}

/* ---- watches ----------------------------------------------------------------------------------------------------- */

static void take_batch(struct kv_client_watch *w, const struct space_response *batch, struct rows_reader *rows) {
    struct kv_workload *all = kv_workload_of(&w->task);
    struct space_row row;
    if (batch->held || batch->since != w->revision) {
        task_group_fail(&all->group, "a watch did not continue at revision %" PRIu64, w->revision);
    }
    while (rows_next(rows, &row) == 0) {
        const struct judged_change c = {.revision = row.changed,
                                        .key = key_of(&w->task, row.key),
                                        .removed = row.version == 0,
                                        .item = item_of(&row)};
        if (row.changed <= w->revision) {
            task_group_fail(&all->group, "a watch delivered revision %" PRIu64 " twice", row.changed);
        }
        judged_add_change(w == all->watches ? &all->space : &w->received, &c);
    }
    w->revision = batch->revision;
    w->incarnation = batch->incarnation;
}

static void watch_progress(struct task *t) {
    struct space_response batch;
    struct rows_reader rows;
    while (client_watch_next(t->op, &batch, &rows) == 0) {
        if (batch.status == 0) {
            take_batch((struct kv_client_watch *)t, &batch, &rows);
        }
    }
}

/* The first watch must have reached this one's revision. */
static void compare_with_history(const struct kv_client_watch *w) {
    const struct judged_space *s = &kv_workload_of(&w->task)->space;
    size_t count = 0;
    bool same = true;
    for (size_t i = 0; i < s->change_count && same; i++) {
        if (s->history[i].revision > w->since && s->history[i].revision <= w->revision) {
            same =
                count < w->received.change_count && judged_same_change(&s->history[i], &w->received.history[count++]);
        }
    }
    if (!same || count != w->received.change_count) {
        task_group_fail(w->task.group, "two watches received different changes");
    }
}

static struct client_op *watch_start(struct task *t, struct client *c) {
    struct kv_client_watch *w = (struct kv_client_watch *)t;
    const struct kv_workload *all = kv_workload_of(t);
    const struct judged_space *s = &all->space;
    if (w != all->watches && w->revision <= all->watches->revision && prng_chance(&t->prng, PRNG_MILLION / 2)) {
        compare_with_history(w);
        w->received.change_count = 0;
        w->revision = w->since = s->change_count > 0 ? s->history[prng_below(&t->prng, s->change_count)].revision : 1;
    }
    task_set_timer(t, prng_exponential(&t->prng, TIMEOUT_MS * SIM_MS));
    const struct client_watch_params p = {
        .space = SPACE, .keys.span = SPACE_PREFIX, .revision = w->revision, .incarnation = w->incarnation};
    return client_watch(c, NULL, &p);
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

static const char *kv_workload_awaited(const struct task_group *g) {
    const struct kv_workload *all = (const struct kv_workload *)g;
    for (const struct kv_client_watch *w = all->watches; w < all->watches + WATCHES; w++) {
        if (w->revision < all->revision || w->revision > all->watches->revision) {
            return "the watches to deliver all changes";
        }
    }
    return NULL;
}

static void kv_workload_check(struct task_group *g) {
    struct kv_workload *all = (struct kv_workload *)g;
    char message[SWARM_MESSAGE_SIZE];
    for (uint32_t i = 0; i < KV_CLIENTS_MAX; i++) {
        if (all->all[i].retries) {
            (void)judged_add_op(&all->space, &all->all[i].op);
        }
    }
    for (uint32_t i = 1; i < WATCHES; i++) {
        compare_with_history(&all->watches[i]);
    }
    if (!space_history_check(&all->space, message, sizeof(message))) {
        task_group_fail(g, "%s", message);
    }
}

static void kv_workload_init(struct task_group *g) {
    static const struct task_type kv_client = {
        .start = kv_client_start, .progress = kv_client_progress, .ended = kv_client_ended, .pause_us = PAUSE_US};
    static const struct task_type watch = {.start = watch_start,
                                           .progress = watch_progress,
                                           .timer = task_abandon,
                                           .ended = task_expect_fault,
                                           .pause_us = PAUSE_US,
                                           .background = true};
    struct kv_workload *all = (struct kv_workload *)g;
    for (uint64_t i = 0, count = prng_range(&g->prng, 1, KV_CLIENTS_MAX); i < count; i++) {
        task_add(g, &all->all[i].task, &kv_client);
    }
    for (struct kv_client_watch *w = all->watches; w < all->watches + WATCHES; w++) {
        task_add(g, &w->task, &watch);
        w->since = w->revision = 1; /* No space is created this early. */
    }
}

static void kv_workload_release(struct task_group *g) {
    struct kv_workload *all = (struct kv_workload *)g;
    judged_release(&all->space);
    for (uint32_t i = 0; i < WATCHES; i++) {
        judged_release(&all->watches[i].received);
    }
}

const struct judged_space *kv_workload_history(const struct task_group *kv_workload) {
    return &((const struct kv_workload *)kv_workload)->space;
}

const struct task_group_type kv_workload_type = {.name = "space",
                                                 .size = sizeof(struct kv_workload),
                                                 .chance = 550000,
                                                 .init = kv_workload_init,
                                                 .awaited = kv_workload_awaited,
                                                 .check = kv_workload_check,
                                                 .release = kv_workload_release};
