/* The members' real space and their loads, and what another layout would make of that space. */
#ifndef SHOAL_SWARM_SURVEY_INTERNAL_H
#define SHOAL_SWARM_SURVEY_INTERNAL_H

#include "node/swarm/internal.h"

#define BURST_BYTES ((uint64_t)1 << 30) /* Clients may write this much between two looks. */
#define NEARLY_ALL(x) ((x) - (x) / 10)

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
    uint32_t votes;          /* arcs, by their routes */
    uint32_t placed;         /* arcs whose data the placement gives it */
    bool is_omitted;         /* an input of survey_place */
    struct member_fit trial; /* another one; only its limit counts */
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

/* The members that are not omitted, with these settings. */
struct swarm_layout {
    uint32_t replicas;
    uint32_t node; /* gets `role`; 0: none */
    enum member_role role;
    bool has_limits; /* those of `trial`, with the reported spaces; otherwise none, with the anticipated spaces */
};
/* NULL: no member other than a witness serves, or memory is short. The caller frees the result. */
struct placement *survey_place(const struct space_survey *s, struct swarm_layout layout);

struct layout_outlook {
    uint64_t holds_bytes;    /* of files with all their copies, until the first node is full */
    uint32_t witness;        /* the one that votes, or 0 */
    unsigned voters, copies; /* of each arc; a witness is no copy */
};
/* All fields are 0 if survey_place fails. */
struct layout_outlook survey_assess(const struct space_survey *s, struct swarm_layout layout);

/* limit.c */
struct limit_request {
    uint32_t arcs;       /* that this node would keep */
    uint64_t arc_bytes;  /* the size of a replica by the time that it is full; at least 1 */
    bool declines_share; /* it has yet to receive the other arcs */
};
enum limit_verdict {
    LIMIT_REFUSED,
    LIMIT_HARMLESS,   /* the weakest arc gets no weaker */
    LIMIT_UNDOES_JOIN /* it gets weaker, but not weaker than with only older members */
};
enum limit_verdict limit_judge(struct space_survey *s, const struct limit_request *request);

#endif
