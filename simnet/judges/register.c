#include "simnet/judges/register.h"

#include <stdlib.h>

#include "crypto/check.h"

#define NO_OWNER UINT32_MAX /* The state of an absent file. Any other state is the index of the current put. */

/* Facts about one operation, computed before the search. */
struct register_hint {
    uint32_t wanted;      /* REGISTER_MATCH, restore: the put of that version, or NOBODY if unknown. */
    bool restored;        /* Put: some operation restores it. */
    uint32_t reader;      /* Put: the first of the gets that can only have read this put, or NOBODY. */
    uint32_t next_reader; /* Get: the next get in that list. */
    bool unobserved;      /* The outcome is unknown, and no get can have seen its effect. */
};

struct register_history {
    const struct register_op *ops;
    size_t count;
    struct register_hint *hints;
};

static bool versions_agree(uint64_t a, uint64_t b) {
    return a == 0 || b == 0 || a == b;
}

/*
 * Returns whether the operation's condition can be true in this state, or false if `want_false`. An unknown version
 * allows both.
 */
static bool condition_may(const struct register_history *h, uint64_t state, uint32_t index, bool want_false) {
    const struct register_op *op = &h->ops[index];
    uint32_t wanted = h->hints[index].wanted;
    bool absent = state == NO_OWNER;
    if (op->condition == REGISTER_ANY) {
        return !want_false;
    }
    if (op->condition == REGISTER_ABSENT) {
        return absent != want_false;
    }
    if (wanted != NO_OWNER) {
        return (state == wanted) != want_false;
    }
    uint64_t there = absent ? 0 : h->ops[state].version;
    if (want_false) {
        return absent || there == 0 || there != op->match;
    }
    return !absent && versions_agree(there, op->match);
}

/* Returns whether the get's result is consistent with this put. */
static bool may_see(const struct register_op *get, const struct register_op *put) {
    return (get->content == 0 || put->content == get->content) && versions_agree(put->version, get->version);
}

/* A restore may report any old version as no longer kept, but never the current version. */
static bool restore(const struct register_history *h, uint32_t index, uint64_t *state) {
    uint32_t wanted = h->hints[index].wanted;
    if (h->ops[index].result == REGISTER_MISSING) {
        return *state != wanted || wanted == NO_OWNER;
    }
    *state = wanted;
    return wanted != NO_OWNER;
}

static bool step(const void *history, uint32_t index, uint64_t *state) {
    const struct register_history *h = history;
    uint64_t before = *state;
    const struct register_op *op = &h->ops[index];
    if (op->kind == REGISTER_RESTORE) {
        return restore(h, index, state);
    }
    if (op->result == REGISTER_MISSING) {
        return before == NO_OWNER;
    }
    if (op->kind == REGISTER_GET) {
        return op->result != REGISTER_UNKNOWN && before != NO_OWNER && may_see(op, &h->ops[before]);
    }
    if (op->result == REGISTER_REFUSED) {
        return condition_may(h, before, index, true);
    }
    if (!condition_may(h, before, index, false) || (op->kind == REGISTER_REMOVE && before == NO_OWNER && !op->now)) {
        return false;
    }
    *state = op->kind == REGISTER_PUT ? index : NO_OWNER;
    return true;
}

static bool alike(const void *history, uint32_t a, uint32_t b) {
    const struct register_history *h = history;
    const struct register_op *x = &h->ops[a], *y = &h->ops[b];
    return h->hints[a].unobserved && h->hints[b].unobserved && x->kind == y->kind && x->condition == y->condition &&
           x->match == y->match;
}

/*
 * A replaced version never returns unless it is restored, so all of its readers must be placed before it is replaced.
 */
static bool strands(const void *history, const uint64_t *placed, uint64_t state) {
    const struct register_history *h = history;
    uint32_t reader = state == NO_OWNER || h->hints[state].restored ? NO_OWNER : h->hints[state].reader;
    while (reader != NO_OWNER && linear_placed(placed, reader)) {
        reader = h->hints[reader].next_reader;
    }
    return reader != NO_OWNER;
}

/* ---- before the search ------------------------------------------------------------------------------------------- */

static bool is_unobserved(const struct register_history *h, const struct register_op *op) {
    if (op->result != REGISTER_UNKNOWN || op->kind == REGISTER_GET || op->version != 0) {
        return false;
    }
    for (size_t i = 0; i < h->count && op->kind == REGISTER_PUT; i++) {
        const struct register_op *get = &h->ops[i];
        if (get->kind == REGISTER_GET && get->result == REGISTER_DONE &&
            (get->content == 0 || get->content == op->content)) {
            return false;
        }
    }
    return true;
}

static uint32_t find_wanted(const struct register_history *h, const struct register_op *op) {
    uint32_t found = NO_OWNER;
    bool wants = op->condition == REGISTER_MATCH || op->kind == REGISTER_RESTORE;
    for (uint32_t i = 0; i < h->count && wants; i++) {
        if (h->ops[i].kind == REGISTER_PUT && h->ops[i].version != 0 && h->ops[i].version == op->match) {
            found = i;
        }
    }
    return found;
}

static void find_source(struct register_history *h, uint32_t index) {
    const struct register_op *get = &h->ops[index];
    uint32_t candidates = 0, source = NO_OWNER;
    for (uint32_t i = 0; i < h->count && get->kind == REGISTER_GET && get->result == REGISTER_DONE; i++) {
        if (h->ops[i].kind == REGISTER_PUT && may_see(get, &h->ops[i])) {
            candidates++;
            source = i;
        }
    }
    if (candidates == 1) {
        h->hints[index].next_reader = h->hints[source].reader;
        h->hints[source].reader = index;
    }
}

enum linear_verdict register_check(const struct register_op *ops, size_t count, size_t steps_max, size_t *ret_deepest) {
    static const struct linear_model model = {.initial = NO_OWNER, .step = step, .alike = alike, .strands = strands};
    struct register_history h = {.ops = ops, .count = count, .hints = calloc(count + 1, sizeof(*h.hints))};
    struct linear_span *spans = calloc(count + 1, sizeof(*spans));
    CHECK(h.hints && spans);
    for (uint32_t i = 0; i < count; i++) {
        CHECK((ops[i].result == REGISTER_UNKNOWN) == (ops[i].return_us == LINEAR_NEVER));
        spans[i] = (struct linear_span){.call_us = ops[i].call_us, .return_us = ops[i].return_us};
        h.hints[i] = (struct register_hint){.wanted = find_wanted(&h, &ops[i]),
                                            .reader = NO_OWNER,
                                            .next_reader = NO_OWNER,
                                            .unobserved = is_unobserved(&h, &ops[i])};
    }
    for (uint32_t i = 0; i < count; i++) {
        find_source(&h, i);
        if (ops[i].kind == REGISTER_RESTORE && h.hints[i].wanted != NO_OWNER) {
            h.hints[h.hints[i].wanted].restored = true;
        }
    }
    enum linear_verdict verdict = linear_check(&model, &h, spans, count, steps_max, ret_deepest);
    free(h.hints);
    free(spans);
    return verdict;
}
