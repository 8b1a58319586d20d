/*
 * Checks the responses from a space against its change history, which a watch has recorded. Each response must match
 * the history at its revision: the comparisons, reads and writes are replayed on an independent model. Revisions must
 * also agree with real-time order.
 */
#ifndef SHOAL_JUDGE_SPACES_H
#define SHOAL_JUDGE_SPACES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/space.h"

#define JUDGED_KEYS 6  /* The keys are named "0" to "5". */
#define JUDGED_STEPS 6 /* Most steps in a transaction. */
#define JUDGED_NEVER UINT64_MAX

struct judged_item { /* The state of one key. */
    int64_t value;   /* All values are numbers. */
    uint64_t created, changed, version;
};

struct judged_change {
    uint64_t revision;
    uint32_t key;
    bool removed;
    struct judged_item item;
};

struct judged_step {
    uint8_t when, kind, relation;
    uint32_t key;  /* For GET and REMOVE, JUDGED_KEYS means all keys. */
    int64_t value; /* For PUT and IF_VALUE. */
    uint64_t number;
    int64_t add, least, most;
};

struct judged_op {
    uint64_t call_us, return_us; /* `return_us` is JUDGED_NEVER if the outcome is unknown. */
    struct judged_step steps[JUDGED_STEPS];
    uint32_t step_count;
    bool held;
    uint64_t revision;
    uint32_t changes;
    uint32_t row_count;
    struct {
        uint32_t step, key;
        struct judged_item item;
    } rows[JUDGED_KEYS * JUDGED_STEPS];
};

struct judged_space {
    struct judged_change *history;
    size_t change_count, change_capacity;
    struct judged_op *ops;
    size_t op_count, op_capacity;
};

void judged_release(struct judged_space *s);
void judged_add_change(struct judged_space *s, const struct judged_change *c);
bool judged_same_change(const struct judged_change *a, const struct judged_change *b);
size_t judged_add_op(struct judged_space *s, const struct judged_op *op);
/* On failure, returns false and describes the first violation in one line. */
bool space_history_check(const struct judged_space *s, char *message, size_t message_size);

#endif
