/*
 * A linearizability checker for long histories of one register in which all writes are distinct. Each read then
 * identifies its write, and the check reduces to sorting: Gibbons and Korach, "Testing Shared Memories" (1997), §4.1.
 * For short histories with conditions, removals or repeated values, see linear.h.
 *
 * A write and the reads of its value, called a cluster, must be adjacent in the order. Let `first` be the cluster's
 * earliest return, and `last` its latest call. Cluster A must precede B if A.first < B.last. Any cycle in this relation
 * contains a cycle of two clusters (otherwise the cycle's least `first` would be less than itself). So the history is
 * linearizable if no read returned before its write was called, and no two clusters have
 *
 *   A.first < B.last  and  B.first < A.last
 *
 * As intervals: forward clusters (first < last) must not overlap each other or contain one with last <= first.
 *
 * Operations that touch (one returns at the moment the other is called) overlap.
 */
#ifndef SHOAL_ZONES_H
#define SHOAL_ZONES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ZONES_NEVER UINT64_MAX /* No return: the write may have taken effect at any time since its call, or never. */
#define ZONES_ABSENT 0         /* The value before the first write. It is never written. */

struct zones_op {
    uint64_t call, ret; /* 0 < call <= ret */
    uint64_t value;
    bool writes; /* False for a read. Omit reads that did not return. */
};

enum zones_verdict {
    ZONES_LINEARIZABLE,
    ZONES_NO_WRITE,      /* `culprit` read a value that was never written. */
    ZONES_FROM_FUTURE,   /* `culprit` returned a value before its write, `other`, was called. */
    ZONES_OUT_OF_ORDER,  /* The values of `culprit` and `other` must each precede the other. */
    ZONES_WRITTEN_TWICE, /* `culprit` and `other` wrote the same value, so this check does not apply. */
};

struct zones_fault {
    size_t culprit, other; /* Indexes into `ops`. */
    /*
     * For ZONES_OUT_OF_ORDER, the earliest returns in the two clusters. `own_first` returned before `other` was called,
     * and `other_first` before `culprit` was.
     */
    size_t own_first, other_first;
};

/* Accepts the operations in any order. Takes O(n log n) time and O(n) memory. */
enum zones_verdict zones_check(const struct zones_op *ops, size_t count, struct zones_fault *ret_fault);

#endif
