#include "simnet/judges/tree.h"

#include <errno.h>
#include <string.h>

#define STEPS_MAX 20000000

struct tree_state {
    struct {
        uint16_t file : 14; /* 0: none */
        uint16_t parent : 2;
    } in[TREE_DIRECTORIES];
};
_Static_assert(sizeof(struct tree_state) == sizeof(uint64_t), "a state of the model is one number");

static int move_directory(struct tree_state *s, const struct tree_call *c) {
    if (s->in[c->subject].parent != c->from) {
        return ENOENT;
    }
    for (uint32_t above = c->to; above != 0; above = s->in[above].parent) {
        if (above == c->subject) {
            return EINVAL;
        }
    }
    s->in[c->subject].parent = c->to & 3;
    return 0;
}

static int rename_file(struct tree_state *s, const struct tree_call *c) {
    const struct tree_state old = *s;
    if (old.in[c->from].file == 0 || (c->kind == TREE_EXCHANGE && old.in[c->to].file == 0)) {
        return ENOENT;
    }
    if (c->kind == TREE_NO_REPLACE && old.in[c->to].file != 0) {
        return EEXIST;
    }
    if (old.in[c->from].file != old.in[c->to].file) { /* Two names of one file both stay. */
        s->in[c->to].file = old.in[c->from].file;
        s->in[c->from].file = c->kind == TREE_EXCHANGE ? old.in[c->to].file : 0;
    }
    return 0;
}

static int add_file(struct tree_state *s, const struct tree_call *c, uint32_t tag) {
    bool exists = c->kind == TREE_CREATE;
    for (uint32_t i = 0; i < TREE_DIRECTORIES; i++) {
        exists = exists || s->in[i].file == tag;
    }
    if (s->in[c->from].file != 0 || !exists) {
        return s->in[c->from].file != 0 ? EEXIST : ENOENT;
    }
    s->in[c->from].file = tag & 0x3fff;
    return 0;
}

/* Returns the error of the call, or -1 if it has found another file. */
static int apply(struct tree_state *s, const struct tree_call *c, uint32_t index) {
    const uint32_t file = s->in[c->from].file;
    switch (c->kind) {
    case TREE_CREATE:
    case TREE_LINK:
        return add_file(s, c, c->kind == TREE_CREATE ? index + 1 : c->subject);
    case TREE_LOOKUP:
        return file == 0 ? ENOENT : file == c->subject ? 0 : -1;
    case TREE_UNLINK:
        s->in[c->from].file = 0;
        return file == 0 ? ENOENT : 0;
    case TREE_MOVE:
        return move_directory(s, c);
    default:
        return rename_file(s, c);
    }
}

/* The moves of directories, or the calls on files. Neither affects the other, so they are checked separately. */
struct part {
    const struct tree_history *history;
    uint32_t calls[TREE_CALLS_MAX];
    struct linear_span spans[TREE_CALLS_MAX];
};

static const struct tree_call *call_of(const struct part *part, uint32_t op) {
    return &part->history->calls[part->calls[op]];
}

static bool step(const void *history, uint32_t op, uint64_t *state) {
    const struct part *part = history;
    const struct tree_call *c = call_of(part, op);
    struct tree_state s;
    memcpy(&s, state, sizeof(s));
    const int error = apply(&s, c, part->calls[op]);
    memcpy(state, &s, sizeof(s));
    return error == c->error;
}

static enum linear_verdict check_part(const struct tree_history *h, bool moves, size_t *ret_call) {
    struct part part = {.history = h};
    size_t count = 0, op = 0;
    for (uint32_t i = 0; i < h->count; i++) {
        if ((h->calls[i].kind == TREE_MOVE) == moves) {
            part.calls[count] = i;
            part.spans[count++] = h->spans[i];
        }
    }
    const enum linear_verdict verdict =
        linear_check(&(const struct linear_model){.step = step}, &part, part.spans, count, STEPS_MAX, &op);
    *ret_call = part.calls[op];
    return verdict;
}

enum linear_verdict tree_check(const struct tree_history *h, size_t *ret_call) {
    const enum linear_verdict verdict = check_part(h, true, ret_call);
    return verdict == LINEAR_YES ? check_part(h, false, ret_call) : verdict;
}
