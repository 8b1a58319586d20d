/* A swarm has two histories if nodes that a rescue has given up run again (node/swarm/RESCUE.md). */
#ifndef SHOAL_FORK_H
#define SHOAL_FORK_H

#include <stdbool.h>

/* A rescue of the root group skips these epochs: the lost majority may have made tables that no survivor has seen. */
#define RESCUE_EPOCH_GAP 512

/* The position of a node towards one of another history. */
struct stance {
    bool has_given_up; /* the receiver */
    bool has_yielded;  /* an operator has ended the sender's history */
};

/* A node's stored knowledge of a member. All but the first and the last suspend its writes. */
enum fork_mark {
    FORK_NONE,
    FORK_SUSPENDED,  /* the member has marked another with FORK_GAVE_US_UP */
    FORK_YIELDED,    /* `shoal yield` has run on it */
    FORK_GAVE_US_UP, /* it has continued without this node, and has not yielded */
    FORK_IGNORED     /* it is gone, and an operator wants no more reports of it */
};

/* The state of a running node of another history, for the status. */
enum rival_state {
    RIVAL_REMOVED_US, /* it is a member here */
    RIVAL_RETURNED,   /* it was given up here */
    RIVAL_MUTUAL,     /* each side has given up the other */
    RIVAL_YIELDED
};

#endif
