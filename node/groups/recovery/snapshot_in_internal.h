/* A snapshot that a replica is receiving. */
#ifndef SHOAL_SNAPSHOT_IN_INTERNAL_H
#define SHOAL_SNAPSHOT_IN_INTERNAL_H

#include "node/groups/internal.h"

/* Compares the size of a snapshot with that of the state that it replaces. */
struct snapshot_sizes {
    uint64_t new_bytes, old_bytes;
    struct machine_cursor old; /* The old state is measured up to here. */
};

struct snapshot_in {
    uint64_t from, term, index, index_term;
    struct machine_time time;
    struct raft_config config;
    uint32_t node;       /* The sender. */
    uint32_t next;       /* Number of the next expected piece. */
    bool staging;        /* A piece is being written. */
    uint64_t contact_ms; /* Arrival time of the last piece. */
    struct snapshot_sizes sizes;
    uint64_t diff_from; /* Only the differences from the state at this index are staged; 0 if all rows are. */
    struct machine_diff diff;

    bool only_measures;                /* It does not fit beside the old state, so its pieces are not staged. */
    uint32_t polls;                    /* Rounds of requests to the other voters. */
    bool confirmed[RAFT_REPLICAS_MAX]; /* By row of `config`: the voter has the snapshot's state, or a newer one. */
};

/* state_drop.c. Returns whether the state may give way to a snapshot at `index`, if the other voters confirm it. */
bool state_is_droppable(const struct replica *r, uint64_t index);
/* Drops the state in favour of r->in, once a quorum of other voters has confirmed that snapshot. Returns ERR_BUSY while
 * the call must be repeated, and ERR_NO_SPACE if the state must stay. */
int state_drop(struct replica *r);

#endif
