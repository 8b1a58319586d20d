/* The state of history.c. */
#ifndef SHOAL_GROUPS_HISTORY_INTERNAL_H
#define SHOAL_GROUPS_HISTORY_INTERNAL_H

#include "node/wire/peer.h"

/* The highest values of two consecutive windows of time. */
struct recent_max {
    uint64_t present, earlier;
    uint64_t began_ms; /* Of the present window. */
};

struct history_outlook {
    bool has_begun;
    struct peer_history own;
    uint64_t shortened_ms;            /* The swarm's. */
    struct recent_max lone;           /* Of the time that the fullest disk asks for. */
    uint64_t yielding_bytes;          /* Of content, in the whole swarm. */
    uint64_t share;                   /* The part of each disk that this content takes. */
    struct recent_max yields, shares; /* Of those two. */
    uint64_t waits_until_ms;          /* The pings show a waiting put until then. */
    uint64_t uncounted_until_ms;      /* A version that has ended may be missing from the counts until then. */
};

#endif
