/* The state of history.c. */
#ifndef SHOAL_GROUPS_HISTORY_INTERNAL_H
#define SHOAL_GROUPS_HISTORY_INTERNAL_H

#include "node/wire/peer.h"

/* The highest values of a quantity in two consecutive windows of time. */
struct recent_max {
    uint64_t present, earlier;
    uint64_t began_ms; /* Of the present window. */
};

struct history_outlook {
    bool has_begun;
    struct peer_history own;
    uint64_t shortened_ms;            /* The swarm's. */
    struct recent_max lone_ms;        /* The time that the fullest disk asks for. */
    struct recent_max space_bytes;    /* This node's, used or not. */
    struct recent_max yielding_bytes; /* Of content, in the whole swarm. */
    struct recent_max least_part;     /* The bounds of the part of each disk that this content takes. */
    struct recent_max most_part;
    uint64_t coded_bytes;        /* The coded content that would leave each arc. */
    uint64_t grew_ms;            /* When yielding_bytes last rose. */
    uint64_t lowered_ms;         /* The time that this node asks for while a move waits for space. */
    uint64_t stepped_ms;         /* When lowered_ms last fell; 0 if it never has. */
    uint64_t waits_until_ms;     /* The pings show a waiting put until then. */
    uint64_t uncounted_until_ms; /* A version that has ended may be missing from the counts until then. */
};

#endif
