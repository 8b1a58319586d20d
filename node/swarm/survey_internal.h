/* The members' real space and their loads, and what another layout would make of that space. */
#ifndef SHOAL_SWARM_SURVEY_INTERNAL_H
#define SHOAL_SWARM_SURVEY_INTERNAL_H

#include "node/swarm/internal.h"

struct node_space {
    uint64_t used_bytes;
    uint64_t space_bytes; /* the used bytes, and those that still fit */
    bool is_measured;     /* otherwise the space is that of its row */
};
struct node_space survey_space_of(const struct roster *r, const struct member *row);
bool survey_has_shrunk(const struct member *row, struct node_space disk); /* clearly, since the row reported it */
/* Gives a copy of a row the space that its node would report as soon as its share did not fit. */
void survey_anticipate(const struct roster *r, struct member *row);
uint64_t survey_data_bytes(const struct member *row, uint64_t used_bytes); /* without the file of an empty journal */

struct surveyed_node {
    struct node_space disk;
    uint32_t votes;  /* arcs, by their routes */
    uint32_t placed; /* arcs whose data the placement gives it */
    bool is_omitted; /* an input of survey_assess */
};

struct space_survey {
    const struct roster *roster;
    uint32_t arcs;
    uint64_t arc_bytes; /* the mean size of a replica; at least 1 */
    bool is_complete;   /* every arc has a route, and `arc_bytes` is measured */
    bool has_leaver;    /* a voter is draining, out or gone */
    uint32_t size;
    struct surveyed_node nodes[]; /* by number; 0 collects the unknown ones */
};
/* NULL: the node does not run, or memory is short. Release the result with free(). */
struct space_survey *survey_new(const struct roster *r);

/* The members that are not omitted, without their limits, and with these settings. */
struct swarm_layout {
    uint32_t replicas;
    uint32_t node; /* gets `role`; 0: none */
    enum member_role role;
};

struct layout_outlook {
    uint64_t holds_bytes; /* of files with all their copies, until `tightest` is full */
    uint32_t tightest;
    unsigned host_limit;
    uint32_t witness;        /* the one that votes, or 0 */
    unsigned voters, copies; /* of each arc; a witness is no copy */
};
/* All fields are 0 if no member other than a witness serves, or if memory is short. */
struct layout_outlook survey_assess(const struct space_survey *s, struct swarm_layout layout);

#endif
