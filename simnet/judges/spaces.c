#include "simnet/judges/spaces.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

struct transition {
    uint64_t revision;
    struct judged_item before[JUDGED_KEYS], after[JUDGED_KEYS];
};

struct match {
    struct transition made; /* Its revision is 0 while the operation has none. */
    uint64_t visited_for;   /* The revision whose search has last tried this operation. */
};

struct judging {
    const struct judged_space *s;
    struct judged_item now[JUDGED_KEYS];
    struct match *matches; /* One for each operation. */
    char *message;
    size_t message_size;
};

/* ---- recording --------------------------------------------------------------------------------------------------- */

static void *grown(void *list, size_t count, size_t *capacity, size_t size) {
    if (count < *capacity) {
        return list;
    }
    *capacity = *capacity ? 2 * *capacity : 64;
    list = realloc(list, *capacity * size);
    CHECK(list);
    return list;
}

void judged_release(struct judged_space *s) {
    free(s->history);
    free(s->ops);
    *s = (struct judged_space){0};
}

void judged_add_change(struct judged_space *s, const struct judged_change *c) {
    s->history = grown(s->history, s->change_count, &s->change_capacity, sizeof(*c));
    s->history[s->change_count++] = *c;
}

size_t judged_add_op(struct judged_space *s, const struct judged_op *op) {
    s->ops = grown(s->ops, s->op_count, &s->op_capacity, sizeof(*op));
    s->ops[s->op_count] = *op;
    return s->op_count++;
}

static bool wrong(struct judging *j, const char *format, ...) __attribute__((format(printf, 2, 3)));
static bool wrong(struct judging *j, const char *format, ...) {
    va_list list;
    va_start(list, format);
    vsnprintf(j->message, j->message_size, format, list);
    va_end(list);
    return false;
}

/* ---- an independent model of transactions ------------------------------------------------------------------------ */

static bool relates(uint8_t relation, int64_t a, int64_t b) {
    return relation == SPACE_EQUAL     ? a == b
           : relation == SPACE_UNEQUAL ? a != b
           : relation == SPACE_LESS    ? a < b
                                       : a > b;
}

static bool holds(const struct judged_item *now, const struct judged_op *op) {
    for (uint32_t i = 0; i < op->step_count; i++) {
        const struct judged_step *s = &op->steps[i];
        if (s->when != SPACE_IF) {
            continue;
        }
        const struct judged_item *item = &now[s->key];
        uint64_t there = s->kind == SPACE_IF_CREATED   ? item->created
                         : s->kind == SPACE_IF_CHANGED ? item->changed
                                                       : item->version;
        bool holds = s->kind == SPACE_IF_VALUE
                         ? (item->version > 0 && item->value == s->value) == (s->relation == SPACE_EQUAL)
                         : relates(s->relation, (int64_t)there, (int64_t)s->number);
        if (!holds) {
            return false;
        }
    }
    return true;
}

static bool is_of(const struct judged_step *s, uint32_t key) {
    return s->key == key || s->key == JUDGED_KEYS;
}

/* Computes the state after the transaction commits at `revision`. Returns false if an addition exceeds its bounds. */
static bool play(const struct judged_item *now, const struct judged_op *op, uint64_t revision, bool held,
                 struct judged_item *out) {
    memcpy(out, now, JUDGED_KEYS * sizeof(*out));
    for (uint32_t i = 0; i < op->step_count; i++) {
        const struct judged_step *s = &op->steps[i];
        for (uint32_t key = 0; key < JUDGED_KEYS && s->when == (held ? SPACE_THEN : SPACE_ELSE); key++) {
            if (!is_of(s, key) || s->kind == SPACE_GET) {
                continue;
            }
            if (s->kind == SPACE_REMOVE) {
                out[key] = (struct judged_item){0};
                continue;
            }
            int64_t before = now[key].version > 0 ? now[key].value : 0;
            int64_t value = s->kind == SPACE_ADD ? before + s->add : s->value;
            if (s->kind == SPACE_ADD && (value < s->least || value > s->most)) {
                return false;
            }
            out[key] = (struct judged_item){.value = value,
                                            .created = now[key].version > 0 ? now[key].created : revision,
                                            .changed = revision,
                                            .version = now[key].version + 1};
        }
    }
    return true;
}

static bool same(const struct judged_item *a, const struct judged_item *b) {
    return a->version == b->version &&
           (a->version == 0 || (a->value == b->value && a->created == b->created && a->changed == b->changed));
}

bool judged_same_change(const struct judged_change *a, const struct judged_change *b) {
    return a->revision == b->revision && a->key == b->key && a->removed == b->removed && same(&a->item, &b->item);
}

static bool all_same(const struct judged_item *a, const struct judged_item *b) {
    for (uint32_t key = 0; key < JUDGED_KEYS; key++) {
        if (!same(&a[key], &b[key])) {
            return false;
        }
    }
    return true;
}

/* ---- checking one response --------------------------------------------------------------------------------------- */

/* Checks that no row is missing, that reads return the state before, and that additions return the state after. */
static bool check_rows(struct judging *j, const struct judged_op *op, const struct judged_item *after) {
    uint32_t expected = 0;
    for (uint32_t i = 0; i < op->step_count; i++) {
        const struct judged_step *s = &op->steps[i];
        for (uint32_t key = 0; key < JUDGED_KEYS && s->when == (op->held ? SPACE_THEN : SPACE_ELSE); key++) {
            expected += is_of(s, key) && (s->kind == SPACE_ADD || (s->kind == SPACE_GET && j->now[key].version > 0));
        }
    }
    for (uint32_t i = 0; i < op->row_count; i++) {
        bool reads = op->steps[op->rows[i].step].kind == SPACE_GET;
        if (!same(&op->rows[i].item, reads ? &j->now[op->rows[i].key] : &after[op->rows[i].key])) {
            return wrong(j,
                         "revision %" PRIu64 ": key %" PRIu32 " was read as %" PRId64 " of revision %" PRIu64
                         ", and was %" PRId64 " of %" PRIu64,
                         op->revision, op->rows[i].key, op->rows[i].item.value, op->rows[i].item.changed,
                         j->now[op->rows[i].key].value, j->now[op->rows[i].key].changed);
        }
    }
    return op->row_count == expected || wrong(j, "revision %" PRIu64 ": %" PRIu32 " keys were read of %" PRIu32,
                                              op->revision, op->row_count, expected);
}

static bool check_op(struct judging *j, const struct judged_op *op) {
    struct judged_item after[JUDGED_KEYS];
    bool held = holds(j->now, op), done = play(j->now, op, op->revision, held, after);
    if (held != op->held) {
        return wrong(j, "revision %" PRIu64 ": the comparisons %s", op->revision, held ? "held" : "did not hold");
    }
    return !done ? wrong(j, "revision %" PRIu64 ": an addition exceeded its bounds", op->revision)
                 : check_rows(j, op, after);
}

/* ---- checking the history ---------------------------------------------------------------------------------------- */

static bool produces(const struct judged_op *op, const struct transition *t) {
    struct judged_item played[JUDGED_KEYS];
    return play(t->before, op, t->revision, holds(t->before, op), played) && all_same(played, t->after);
}

/*
 * Matches a transition to an operation of unknown outcome. Several of those can have the same effect, so an earlier
 * transition may have to move to another one (an augmenting path). Each operation still explains only one.
 */
static bool match_unknown(struct judging *j, const struct transition *t, uint64_t searched) {
    for (size_t i = 0; i < j->s->op_count; i++) {
        const struct judged_op *op = &j->s->ops[i];
        struct match *m = &j->matches[i];
        if (op->return_us != JUDGED_NEVER || m->visited_for == searched || !produces(op, t)) {
            continue;
        }
        m->visited_for = searched;
        if (m->made.revision == 0 || match_unknown(j, &m->made, searched)) {
            m->made = *t;
            return true;
        }
    }
    return false;
}

/* Finds the operation that produced this revision: the write whose response names it, or one of unknown outcome. */
static bool explain(struct judging *j, uint64_t revision, const struct judged_item *after) {
    struct transition t = {.revision = revision};
    memcpy(t.before, j->now, sizeof(t.before));
    memcpy(t.after, after, sizeof(t.after));
    for (size_t i = 0; i < j->s->op_count; i++) {
        const struct judged_op *op = &j->s->ops[i];
        if (op->return_us == JUDGED_NEVER || op->changes == 0 || op->revision != revision) {
            continue;
        }
        if (!produces(op, &t)) {
            return wrong(j, "revision %" PRIu64 " differs from its request", revision);
        }
        j->matches[i].made = t;
        return check_op(j, op);
    }
    return match_unknown(j, &t, revision) || wrong(j, "no request explains revision %" PRIu64, revision);
}

/* Checks the operations that changed nothing against the state at their revision. */
static bool check_readers(struct judging *j, uint64_t revision) {
    for (size_t i = 0; i < j->s->op_count; i++) {
        const struct judged_op *op = &j->s->ops[i];
        if (op->return_us != JUDGED_NEVER && op->changes == 0 && op->revision == revision && !check_op(j, op)) {
            return false;
        }
    }
    return true;
}

static int by_return(const void *a, const void *b) {
    const struct judged_op *const *x = a, *const *y = b;
    return ((*x)->return_us > (*y)->return_us) - ((*x)->return_us < (*y)->return_us);
}

static int by_call(const void *a, const void *b) {
    const struct judged_op *const *x = a, *const *y = b;
    return ((*x)->call_us > (*y)->call_us) - ((*x)->call_us < (*y)->call_us);
}

/*
 * Checks real-time order. An operation that starts after another has returned must not see an earlier revision, and if
 * it writes, must get a later one.
 */
static bool check_time(struct judging *j) {
    size_t count = j->s->op_count, returned = 0;
    const struct judged_op **calls = calloc(count + 1, sizeof(*calls)), **returns = calloc(count + 1, sizeof(*returns));
    uint64_t newest = 0;
    bool good = true;
    CHECK(calls && returns);
    for (size_t i = 0; i < count; i++) {
        calls[i] = returns[i] = &j->s->ops[i];
    }
    qsort(calls, count, sizeof(*calls), by_call);
    qsort(returns, count, sizeof(*returns), by_return);
    for (size_t i = 0; i < count && good; i++) {
        while (returned < count && returns[returned]->return_us < calls[i]->call_us) {
            newest = returns[returned]->revision > newest ? returns[returned]->revision : newest;
            returned++;
        }
        bool earlier = calls[i]->revision < newest + (calls[i]->changes > 0);
        if (calls[i]->return_us != JUDGED_NEVER && earlier) {
            good = wrong(j, "revision %" PRIu64 " was returned at %" PRIu64 " us, after revision %" PRIu64,
                         calls[i]->revision, calls[i]->return_us, newest);
        }
    }
    free(calls);
    free(returns);
    return good;
}

static bool check_history(struct judging *j) {
    const struct judged_space *s = j->s;
    uint64_t revision = 0;
    if (!check_readers(j, 0)) {
        return false;
    }
    for (size_t i = 0; i < s->change_count;) {
        struct judged_item after[JUDGED_KEYS];
        if (s->history[i].revision <= revision) {
            return wrong(j, "revision %" PRIu64 " came after %" PRIu64, s->history[i].revision, revision);
        }
        revision = s->history[i].revision;
        memcpy(after, j->now, sizeof(after));
        for (; i < s->change_count && s->history[i].revision == revision; i++) {
            after[s->history[i].key] = s->history[i].removed ? (struct judged_item){0} : s->history[i].item;
        }
        if (!explain(j, revision, after)) {
            return false;
        }
        memcpy(j->now, after, sizeof(after));
        if (!check_readers(j, revision)) {
            return false;
        }
    }
    for (size_t i = 0; i < s->op_count; i++) {
        if (s->ops[i].return_us != JUDGED_NEVER &&
            (s->ops[i].revision > revision || (s->ops[i].changes > 0 && j->matches[i].made.revision == 0))) {
            return wrong(j, "revision %" PRIu64 " was returned, but no watch delivered it", s->ops[i].revision);
        }
    }
    return true;
}

bool space_history_check(const struct judged_space *s, char *message, size_t message_size) {
    struct judging j = {.s = s,
                        .matches = calloc(s->op_count + 1, sizeof(struct match)),
                        .message = message,
                        .message_size = message_size};
    CHECK(j.matches && message_size > 0);
    message[0] = '\0';
    bool good = check_history(&j) && check_time(&j);
    free(j.matches);
    return good;
}
