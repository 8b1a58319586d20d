/* The members' real space and their loads, and what another layout would make of that space. */
#ifndef SHOAL_SWARM_SURVEY_INTERNAL_H
#define SHOAL_SWARM_SURVEY_INTERNAL_H

#include "node/swarm/internal.h"

#define BURST_BYTES ((uint64_t)1 << 30) /* Clients may write this much between two looks. */
#define NEARLY_ALL(x) ((x) - (x) / 10)
#define TARGET_FILL(x) ((x) - (x) / 5)

struct node_space {
    uint64_t used_bytes;  /* without the old versions that yield to other data */
    uint64_t space_bytes; /* those, the used bytes, and the bytes that still fit */
    bool is_measured;     /* otherwise the space is that of its row */
};
/* Another member's last ping, or NULL. A peer without a session sends none, so its row may be the better source. */
const struct peer_ping *survey_ping_of(const struct roster *r, const struct member *row);
struct node_space survey_space_of(const struct roster *r, const struct member *row);
bool survey_has_shrunk(const struct member *row, struct node_space disk); /* clearly, since the row reported it */
/* Gives a copy of a row the space that its node would report as soon as its share did not fit. */
void survey_anticipate(const struct roster *r, struct member *row);
uint64_t survey_data_bytes(const struct member *row, uint64_t used_bytes); /* without the file of an empty journal */
/* Whether this node has yet to receive the copy that `placed` gives it. */
bool survey_is_arriving(const struct roster *r, uint32_t arc, struct arc_nodes placed);
/* Whether this node has a replica of the arc, but has lost its vote while it was out. */
bool survey_is_kept(const struct roster *r, uint32_t arc);

struct surveyed_node {
    struct node_space disk;
    uint32_t votes;          /* arcs, by their routes */
    uint32_t placed;         /* arcs whose data their goals give it */
    uint32_t learned;        /* those of them without a vote */
    bool is_omitted;         /* an input of survey_place */
    struct member_fit trial; /* another one */
};

struct space_survey {
    const struct roster *roster;
    uint32_t arcs;
    uint64_t arc_bytes;    /* the mean size of a replica; at least 1 */
    bool is_complete;      /* every arc has a route, and `arc_bytes` is measured */
    bool has_leaver;       /* a voter is draining, out or gone */
    uint32_t own_replicas; /* arcs on this node, complete or not */
    uint32_t size;
    struct surveyed_node nodes[]; /* by number; 0 collects the unknown ones */
};
/* NULL: the node does not run, or memory is short. Release the result with free(). */
struct space_survey *survey_new(const struct roster *r);

/* The members that are not omitted, with these settings. */
struct swarm_layout {
    uint32_t replicas;
    uint32_t node; /* gets `role`; 0: none */
    enum member_role role;
    bool is_trial; /* with the fits in `trial`; otherwise with the anticipated spaces and no limits */
    bool is_whole; /* a trial without limits, in which the members that are out or draining are up again */
};
/* NULL: no member other than a witness serves, or memory is short. The caller frees the result. */
struct placement *survey_place(const struct space_survey *s, struct swarm_layout layout);
/* The same for the present table, once the members that are out have returned. A joining node may call it. */
struct placement *survey_place_returned(const struct roster *r);

struct layout_outlook {
    uint64_t holds_bytes;    /* of files with all their copies, until the first node is full */
    uint32_t witness;        /* the one that votes, or 0 */
    unsigned voters, copies; /* of each arc; a witness is no copy */
};
/* All fields are 0 if survey_place fails. */
struct layout_outlook survey_assess(const struct space_survey *s, struct swarm_layout layout);

/* limit.c. Each function costs several placements. The first three return whether stored data stays as safe (I25). */
/* `arc_bytes` is the size of a replica by the time that this node is full; at least 1. */
bool limit_may_fall(struct space_survey *s, uint64_t arcs, uint64_t arc_bytes);
bool limit_may_rise(struct space_survey *s, uint64_t arcs);
bool limit_allows_space(struct space_survey *s, uint64_t space); /* as in struct member_fit */
/* Whether an arc in which this node is a kept learner must stop waiting for it: a voter must leave, or other nodes can
 * form as strong a quorum. */
bool limit_must_free_seats(struct space_survey *s);
/* The arcs to take, if `fitting` fit today. A copy cannot be given back, so a part of a share that leaves the weakest
 * arc as it is must also fit when the other nodes are full (I22). */
uint64_t limit_worth_taking(struct space_survey *s, uint64_t fitting);

#endif
