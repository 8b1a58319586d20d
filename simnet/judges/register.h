/*
 * The linearizability model of one file name: a register that is absent or holds one version. A replaced or removed
 * version can be restored while it is still kept.
 */
#ifndef SHOAL_REGISTER_H
#define SHOAL_REGISTER_H

#include "simnet/judges/linear.h"

enum register_kind { REGISTER_PUT, REGISTER_GET, REGISTER_REMOVE, REGISTER_RESTORE };
enum register_condition { REGISTER_ANY, REGISTER_ABSENT, REGISTER_MATCH };
enum register_result {
    REGISTER_DONE,    /* The put, get, remove or restore succeeded. */
    REGISTER_MISSING, /* Get, remove: the file was absent. Restore: the version is not kept. */
    REGISTER_REFUSED, /* Put, remove: the condition was false. */
    REGISTER_UNKNOWN  /* `return_us` is LINEAR_NEVER. */
};

struct register_op {
    uint64_t call_us, return_us;
    enum register_kind kind;
    enum register_condition condition;
    enum register_result result;
    bool now;         /* Remove: also deletes old versions, so it may succeed on an absent file. */
    uint64_t content; /* Identifies the bytes written or read; 0 for a get that did not read them. */
    uint64_t version; /* The version written or read, or 0 if unknown. */
    uint64_t match;   /* REGISTER_MATCH, restore: the requested version. */
};

/* Calls linear_check with this model. */
enum linear_verdict register_check(const struct register_op *ops, size_t count, size_t steps_max, size_t *ret_deepest);

#endif
