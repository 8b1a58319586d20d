/*
 * A linearizability checker for one object, whose behaviour is given by a model. It uses the search of Wing and Gong,
 * "Testing and Verifying Concurrent Objects" (1993), with the memoization of Lowe, "Testing for linearizability"
 * (2017). Several objects can be checked one by one, because linearizability is local (Herlihy and Wing 1990, §3.1).
 *
 * An operation whose outcome is unknown may have taken effect at any moment since its call, or never.
 */
#ifndef SHOAL_LINEAR_H
#define SHOAL_LINEAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LINEAR_OPS_MAX 4096
#define LINEAR_NEVER UINT64_MAX

struct linear_span {
    uint64_t call_us, return_us; /* `return_us` is LINEAR_NEVER if the outcome is unknown. */
};

/*
 * The sequential specification. Operations are identified by their index in the history. A state is a number, and equal
 * numbers are the same state; a larger state can be represented by an index into the history.
 */
struct linear_model {
    uint64_t initial;
    /*
     * Returns whether the operation can give its recorded result in *state, and if so applies it. For an operation of
     * unknown outcome, this must either apply its effect or return false.
     */
    bool (*step)(const void *history, uint32_t op, uint64_t *state);
    /* Optional, for pruning. Returns whether two operations of unknown outcome are interchangeable. */
    bool (*alike)(const void *history, uint32_t a, uint32_t b);
    /* Optional, for pruning. Returns whether an unplaced operation needs this state, which cannot recur once left. */
    bool (*strands)(const void *history, const uint64_t *placed, uint64_t state);
};

static inline bool linear_placed(const uint64_t *placed, uint32_t op) {
    return placed[op / 64] >> (op % 64) & 1;
}

enum linear_verdict {
    LINEAR_YES,
    LINEAR_NO,
    LINEAR_UNDECIDED /* The search needs more than `steps_max` steps. */
};

/*
 * Checks at most LINEAR_OPS_MAX operations, in any order. For LINEAR_NO, the optional *ret_deepest receives the index
 * of the first operation, by return time, that no order explains.
 */
enum linear_verdict linear_check(const struct linear_model *model, const void *history, const struct linear_span *spans,
                                 size_t count, size_t steps_max, size_t *ret_deepest);

#endif
