/* The cases that rollbacks.c runs. */
#ifndef SHOAL_ROLLBACK_CASES_INTERNAL_H
#define SHOAL_ROLLBACK_CASES_INTERNAL_H

#include "simnet/disasters/rollbacks.h"

#define ROLLBACK_NODES_MAX 5

/* The values are the letters of a name. */
enum return_state { RETURNS_CURRENT = 'c', RETURNS_ROLLED_BACK = 'r', RETURNS_FROM_DOWN = 'd', RETURNS_FROM_OUT = 'o' };

struct rollback_case {
    uint32_t replicas, count;
    struct returning_node {
        enum return_state state;
        bool is_witness;
    } nodes[ROLLBACK_NODES_MAX]; /* in the order of their return */
    bool vouches;                /* The operator vouches when that is advised, and does not wait for the next node. */
};

void rollback_case_parse(const char *name, struct rollback_case *out);
uint32_t rollback_case_count(const struct rollback_case *c, enum return_state state);

#endif
