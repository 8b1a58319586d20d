#include "simnet/swarm/tenants.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "simnet/swarm/say_steps.h"

#define SPACE "tenants/keys"
#define TIMEOUT_US (45 * (uint64_t)SIM_SECOND)
#define AGAIN_US (300 * SIM_MS)
#define RUNS 600000  /* of a million: seeds with tenants at all */
#define PAGES 150000 /* likewise: of the questions that only read, in pages */
#define REWINDS 500000
#define STREAM ((uint64_t)7 << 48)
#define REPEATS 500000         /* of the changes: those that are asked for until somebody says what came of them, */
#define TRIES 8                /* so often, */
#define SOON_US (500 * SIM_MS) /* after so little time, mostly long before that is decided */
#define KEY_NAMES "012345"

static struct space_text text_of(const char *text) {
    return (struct space_text){text, strlen(text)};
}

static struct space_keys keys_of(uint32_t key) {
    return key == JUDGED_KEYS ? (struct space_keys){.span = SPACE_PREFIX}
                              : (struct space_keys){.key = {&KEY_NAMES[key], 1}};
}

static struct sim_host *any_host(const struct tenants *t, struct prng *p) {
    return sim_host(t->swarm->sim, 1 + (uint32_t)prng_below(p, t->swarm->count));
}

static void fail(struct tenants *t, const char *what, int status) {
    if (t->failure[0] == '\0') {
        (void)snprintf(t->failure, sizeof(t->failure), "%s: %s", what, err_name(status));
    }
}

/* ---- what is read ------------------------------------------------------------------------------------------------ */

static int64_t number_of(struct space_bytes value) {
    char digits[24] = "";
    memcpy(digits, value.bytes, value.size < sizeof(digits) ? value.size : sizeof(digits) - 1);
    return strtoll(digits, NULL, 10);
}

static struct judged_item item_of(const struct space_row *row) {
    return (struct judged_item){
        .value = number_of(row->value), .created = row->created, .changed = row->changed, .version = row->version};
}

static uint32_t key_of(struct tenants *t, struct space_text key) {
    if (key.size != 1 || !strchr(KEY_NAMES, key.bytes[0])) {
        fail(t, "a key that nobody wrote", ERR_INVALID);
        return 0;
    }
    return (uint32_t)(key.bytes[0] - '0');
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void draw_if(struct tenant *x, struct judged_step *s) {
    const struct judged_space *seen = &x->all->space;
    *s = (struct judged_step){.when = SPACE_IF, .key = (uint32_t)prng_below(&x->prng, JUDGED_KEYS)};
    s->kind = (uint8_t)prng_range(&x->prng, SPACE_IF_CREATED, SPACE_IF_VERSION);
    s->relation = prng_chance(&x->prng, 700000) ? SPACE_EQUAL : (uint8_t)prng_below(&x->prng, SPACE_RELATIONS);
    /* Often what holds, as far as anybody knows. */
    for (size_t i = seen->change_count; i > 0 && s->number == 0 && prng_chance(&x->prng, 900000); i--) {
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

/* No key is changed by two steps: each has its own, one behind the other. */
static void draw_op(struct tenant *x) {
    struct judged_op *op = &x->op;
    uint32_t key = (uint32_t)prng_below(&x->prng, JUDGED_KEYS), count = (uint32_t)prng_range(&x->prng, 1, 3);
    *op = (struct judged_op){.call_us = sim_now_us(x->all->swarm->sim), .return_us = JUDGED_NEVER};
    for (int i = 0; i < 2 && prng_chance(&x->prng, 400000); i++) {
        draw_if(x, &op->steps[op->step_count++]);
    }
    for (uint32_t i = 0; i < count; i++) {
        struct judged_step *s = &op->steps[op->step_count++];
        uint64_t at = prng_below(&x->prng, 100);
        *s = (struct judged_step){.when = SPACE_THEN, .key = (key + i) % JUDGED_KEYS};
        if (at < 40) {
            s->kind = SPACE_PUT;
            s->value = (int64_t)(prng_u64(&x->prng) >> 2);
        } else if (at < 60) {
            s->kind = SPACE_ADD;
            s->add = (int64_t)prng_below(&x->prng, 1000000) + 1;
            s->least = INT64_MIN;
            s->most = prng_chance(&x->prng, 300000) ? INT64_C(1) << 61 : INT64_MAX; /* half of the values are above */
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

static void say_op(const struct tenant *x) {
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
    say_steps(x->talk, SPACE, x->once, steps, x->op.step_count);
}

/* All keys, a few at a time; as of the revision that the first page has told. */
static void say_page(const struct tenant *x) {
    const struct client_message m = {.kind = CLIENT_KEYS,
                                     .u.space = {.name = text_of(SPACE),
                                                 .keys.span = SPACE_PREFIX,
                                                 .after = {&x->after, x->after != '\0'},
                                                 .revision = x->op.revision,
                                                 .limit = 1 + x->number % 3}};
    talk_say(x->talk, &m);
}

static void read_rows(struct tenant *x, struct rows_reader *rows) {
    struct judged_op *op = &x->op;
    struct space_row row;
    while (rows_next(rows, &row) == 0 && op->row_count < JUDGED_KEYS * JUDGED_STEPS) {
        op->rows[op->row_count].step = row.step;
        op->rows[op->row_count].key = key_of(x->all, row.key);
        op->rows[op->row_count++].item = item_of(&row);
        x->after = row.key.bytes[0];
    }
}

static void page_heard(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    struct tenant *x = ctx;
    const struct space_answer *a = &m->u.answer;
    x->heard = true;
    if (m->kind == CLIENT_SPACE_REPLY) {
        x->op.return_us = sim_now_us(x->all->swarm->sim);
        x->op.revision = a->revision;
        read_rows(x, rows);
        if (a->more) {
            say_page(x);
            return;
        }
        (void)judged_add_op(&x->all->space, &x->op);
    }
    talk_close(x->talk);
}

/* It may have been done. */
static void unsure(struct tenant *x) {
    x->again = x->once != 0 && x->tries < TRIES && x->all->working;
    if (!x->again) {
        (void)judged_add_op(&x->all->space, &x->op);
    }
}

static void tenant_heard(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    struct tenant *x = ctx;
    struct judged_op *op = &x->op;
    x->heard = true;
    if (m->kind == CLIENT_SPACE_REPLY) {
        const struct space_answer *a = &m->u.answer;
        op->return_us = sim_now_us(x->all->swarm->sim);
        op->held = a->held;
        op->revision = a->revision;
        op->changes = a->changes;
        read_rows(x, rows);
        (void)judged_add_op(&x->all->space, op);
    } else if (m->u.result.status == ERR_UNSURE || (x->tries > 1 && m->u.result.status != ERR_PRECONDITION)) {
        unsure(x);
    } else if (m->u.result.status != ERR_PRECONDITION && m->u.result.status != ERR_BUSY &&
               m->u.result.status != ERR_NO_SPACE) {
        fail(x->all, "a transaction", m->u.result.status);
    }
    talk_close(x->talk);
}

static void tenant_next(struct tenant *x) {
    if (x->again || (x->all->working && x->all->space.op_count < TENANT_OPS_MAX)) {
        sim_at(x->all->swarm->sim, &x->next, sim_now_us(x->all->swarm->sim) + 1 + prng_exponential(&x->prng, AGAIN_US));
    }
}

static void tenant_closed(void *ctx, int status) {
    struct tenant *x = ctx;
    x->talk = NULL;
    sim_cancel(x->all->swarm->sim, &x->next);
    if (!x->heard && !x->pages && (status != ERR_UNREACHABLE || x->tries > 1)) {
        unsure(x);
    }
    tenant_next(x);
}

/* The time to ask, or that it has waited long enough. */
static void tenant_event(struct event *e) {
    struct tenant *x = CONTAINER(e, struct tenant, next);
    struct sim *s = x->all->swarm->sim;
    struct talk_events events = {.heard = tenant_heard, .closed = tenant_closed, .ctx = x};
    if (x->talk) {
        talk_close(x->talk);
        return;
    }
    x->heard = false;
    x->after = '\0';
    x->pages = !x->again && prng_chance(&x->prng, PAGES);
    x->tries = x->again ? x->tries + 1 : 1;
    if (x->again) {
        x->again = false;
    } else if (x->pages) {
        x->op = (struct judged_op){.call_us = sim_now_us(s),
                                   .steps = {{.when = SPACE_THEN, .kind = SPACE_GET, .key = JUDGED_KEYS}},
                                   .step_count = 1,
                                   .held = true};
        events.heard = page_heard;
    } else {
        draw_op(x);
        x->once = prng_chance(&x->prng, REPEATS) ? prng_u64(&x->prng) | 1 : 0;
    }
    x->talk = talk_open(any_host(x->all, &x->prng), &events);
    (x->pages ? say_page : say_op)(x);
    uint64_t patience_us = x->once && !x->pages ? prng_exponential(&x->prng, SOON_US) : TIMEOUT_US;
    sim_at(s, &x->next, sim_now_us(s) + 1 + patience_us);
}

/* ---- who watches ------------------------------------------------------------------------------------------------- */

static void note_change(struct tenant_watch *w, const struct judged_change *c) {
    if (w == w->all->watches) {
        judged_add_change(&w->all->space, c);
        return;
    }
    if (w->count == w->capacity) {
        w->capacity = w->capacity ? 2 * w->capacity : 64;
        w->told = realloc(w->told, w->capacity * sizeof(*w->told));
        CHECK(w->told);
    }
    w->told[w->count++] = *c;
}

static void watch_heard(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    struct tenant_watch *w = ctx;
    const struct space_answer *a = &m->u.answer;
    struct space_row row;
    if (m->kind != CLIENT_CHANGES || a->status != 0) {
        return; /* nobody can say, or the node has no time for it */
    }
    if (a->held) {
        fail(w->all, "a watch began anew", ERR_STALE);
    }
    if (!a->held && a->since != w->revision) {
        fail(w->all, "a watch left something out", ERR_STALE);
    }
    while (rows_next(rows, &row) == 0) {
        const struct judged_change c = {.revision = row.changed,
                                        .key = key_of(w->all, row.key),
                                        .removed = row.version == 0,
                                        .item = item_of(&row)};
        if (row.changed <= w->revision) {
            fail(w->all, "a watch told something twice", ERR_EXISTS);
        }
        note_change(w, &c);
    }
    w->revision = a->revision;
    w->incarnation = a->incarnation;
}

static void watch_closed(void *ctx, int status) {
    struct tenant_watch *w = ctx;
    struct sim *s = w->all->swarm->sim;
    (void)status;
    w->talk = NULL;
    sim_at(s, &w->again, sim_now_us(s) + AGAIN_US);
}

/* Whether it was told what the first one was; not sure while that one knows less. */
static bool was_told_all(const struct tenant_watch *w) {
    const struct judged_space *s = &w->all->space;
    size_t told = 0;
    for (size_t i = 0; i < s->change_count; i++) {
        if (s->history[i].revision > w->since && s->history[i].revision <= w->revision) {
            if (told == w->count || !judged_same_change(&s->history[i], &w->told[told])) {
                return false;
            }
            told++;
        }
    }
    return told == w->count;
}

static void rewind_watch(struct tenant_watch *w) {
    const struct judged_space *s = &w->all->space;
    if (w == w->all->watches || w->revision > w->all->watches->revision || !prng_chance(&w->prng, REWINDS)) {
        return;
    }
    if (!was_told_all(w)) {
        fail(w->all, "two watches were told different things", ERR_CORRUPT);
    }
    w->count = 0;
    w->since = s->change_count > 0 ? s->history[prng_below(&w->prng, s->change_count)].revision : 1;
    w->revision = w->since;
}

/* It goes on wherever somebody listens; now and then elsewhere without need. */
static void watch_event(struct event *e) {
    struct tenant_watch *w = CONTAINER(e, struct tenant_watch, again);
    struct sim *s = w->all->swarm->sim;
    const struct talk_events events = {.heard = watch_heard, .closed = watch_closed, .ctx = w};
    if (w->talk) {
        talk_close(w->talk);
        return;
    }
    rewind_watch(w);
    const struct client_message m = {
        .kind = CLIENT_WATCH,
        .u.space = {
            .name = text_of(SPACE), .keys.span = SPACE_PREFIX, .revision = w->revision, .incarnation = w->incarnation}};
    w->talk = talk_open(any_host(w->all, &w->prng), &events);
    talk_say(w->talk, &m);
    sim_at(s, &w->again, sim_now_us(s) + prng_exponential(&w->prng, TIMEOUT_US));
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

void tenants_init(struct tenants *t, struct swarm *w) {
    struct prng p;
    *t = (struct tenants){.swarm = w};
    prng_init(&p, sim_seed(w->sim), PRNG_SCENARIO, STREAM);
    t->count = prng_chance(&p, RUNS) ? (uint32_t)prng_range(&p, 1, TENANTS_MAX) : 0;
    for (uint32_t i = 0; i < t->count; i++) {
        t->list[i] = (struct tenant){.all = t, .number = i + 1};
        prng_init(&t->list[i].prng, sim_seed(w->sim), PRNG_SCENARIO, STREAM + 1 + i);
        sim_event_init(&t->list[i].next, tenant_event, 0);
    }
    for (uint32_t i = 0; i < TENANT_WATCHES; i++) { /* no space begins so early, so nothing is left out */
        t->watches[i] = (struct tenant_watch){.all = t, .since = 1, .revision = 1};
        prng_init(&t->watches[i].prng, sim_seed(w->sim), PRNG_SCENARIO, STREAM + 1 + TENANTS_MAX + i);
        sim_event_init(&t->watches[i].again, watch_event, 0);
    }
}

void tenants_release(struct tenants *t) {
    judged_release(&t->space);
    for (uint32_t i = 0; i < TENANT_WATCHES; i++) {
        free(t->watches[i].told);
    }
}

void tenants_start(struct tenants *t) {
    t->working = true;
    for (uint32_t i = 0; i < t->count; i++) {
        tenant_next(&t->list[i]);
    }
    for (uint32_t i = 0; i < TENANT_WATCHES && t->count > 0; i++) {
        sim_at(t->swarm->sim, &t->watches[i].again, sim_now_us(t->swarm->sim) + 1);
    }
}

void tenants_stop(struct tenants *t) {
    t->working = false;
    for (uint32_t i = 0; i < t->count; i++) {
        struct tenant *x = &t->list[i];
        if (!x->talk) {
            sim_cancel(t->swarm->sim, &x->next);
        }
        if (x->again) {
            unsure(x);
        }
    }
}

bool tenants_idle(const struct tenants *t) {
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->list[i].talk) {
            return false;
        }
    }
    return true;
}

bool tenants_written_down(const struct tenants *t) {
    for (size_t i = 0; i < t->space.op_count; i++) {
        const struct judged_op *op = &t->space.ops[i];
        for (uint32_t k = 0; k < TENANT_WATCHES; k++) {
            if (op->return_us != JUDGED_NEVER && op->revision > t->watches[k].revision) {
                return false;
            }
        }
    }
    return true;
}

bool tenants_check(struct tenants *t, char *message, size_t message_size) {
    if (t->failure[0] != '\0') {
        (void)snprintf(message, message_size, "spaces: %s", t->failure);
        return false;
    }
    for (uint32_t i = 1; i < TENANT_WATCHES; i++) {
        if (!was_told_all(&t->watches[i])) {
            (void)snprintf(message, message_size, "spaces: two watches were told different things");
            return false;
        }
    }
    return judged_check(&t->space, message, message_size);
}
