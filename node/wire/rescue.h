/* The bodies of the peer requests of a rescue in place (node/swarm/RESCUE.md). */
#ifndef SHOAL_WIRE_RESCUE_H
#define SHOAL_WIRE_RESCUE_H

#include "node/raft/raft.h"
#include "node/wire/client.h"

#define RESCUE_PAGE 512 /* groups in one census request */

/* The replica ids of an era begin at this bit, so a lost majority cannot have assigned any of them (I4). */
#define RESCUE_ID_SHIFT 32

/* The era of the group's last rescue, or 0. */
static inline uint32_t rescue_era_of(const struct raft_config *config) {
    return (uint32_t)(config->next_id >> RESCUE_ID_SHIFT);
}

/* A set of groups has one bit for each. */
static inline size_t group_set_size(uint32_t groups) {
    return (size_t)groups / 8 + 1;
}
static inline bool group_set_has(const uint8_t *set, uint32_t group) {
    return (set[group / 8] & 1u << group % 8) != 0;
}
static inline void group_set_add(uint8_t *set, uint32_t group) {
    set[group / 8] |= (uint8_t)(1u << group % 8);
}

struct rescue_query {
    uint64_t ballot;       /* The receiver accepts orders only with the last one. 0: no order follows. */
    bool repeats;          /* ERR_STALE unless the receiver still has this ballot. */
    uint64_t epoch;        /* ERR_BUSY if the receiver's member table is older. */
    uint32_t first, count; /* groups */
    uint32_t lost_count;
    uint32_t lost[CLIENT_ABANDON_MAX];
};

/* One node's part of a group. */
struct survivor {
    uint32_t node; /* not sent */
    uint32_t group;
    bool is_changing; /* Its state is being replaced or wiped. */
    uint64_t tombstone;
    uint64_t id; /* 0: it has no replica, and the other fields are 0. */
    bool has_state;
    uint64_t term, last_term, last, applied;
    uint64_t wall_ms;          /* of its last command */
    struct raft_config config; /* effective */
};

struct rescue_report {
    uint64_t epoch;
    uint32_t era;                 /* the highest in its states of these groups */
    uint32_t reached;             /* a lost member that it is in contact with, or 0 */
    struct space_bytes survivors; /* a list, in the order of the groups */
};

struct rescue_order {
    uint64_t ballot;
    uint32_t group, era;
    uint64_t term;                /* the highest among the survivors */
    uint64_t id, last_term, last; /* of the heir in the census; id 0: the group starts empty */
    uint32_t learner_count;
    uint32_t learners[RAFT_REPLICAS_MAX]; /* the nodes of the heir's configuration that keep their replicas */
    struct space_bytes command;           /* the first of the new era */
};

/* The response is the set of arcs that the receiver has walked for this era and void_ms. */
struct rescue_walk {
    uint32_t era;
    uint64_t void_ms;                   /* see COMMAND_PUTS_VOID */
    struct space_bytes rescued, walked; /* sets of groups */
};

extern const struct schema rescue_query_schema, survivor_schema, rescue_report_schema, rescue_order_schema,
    rescue_walk_schema;

#endif
