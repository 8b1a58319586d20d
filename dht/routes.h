/*
 * Routes: this node's cached view of each group's voters and leader. The newest configuration wins. A route is only a
 * hint: a node that does not serve the group responds with ERR_MOVED.
 */
#ifndef SHOAL_ROUTES_H
#define SHOAL_ROUTES_H

#include <stdbool.h>
#include <stdint.h>

#define ROUTE_NODES_MAX 16

struct route {
    uint64_t config; /* index of the group's configuration entry; 0: nothing known */
    uint64_t term;   /* of the leader hint */
    uint32_t leader; /* node number, 0 when unknown */
    uint8_t count;   /* voters, both halves of a joint configuration */
    uint32_t nodes[ROUTE_NODES_MAX];
};

bool route_has_node(const struct route *route, uint32_t node);

struct routes;

int routes_new(uint32_t groups, struct routes **ret_routes); /* group numbers 0 .. groups-1 */
void routes_free(struct routes *r);
const struct route *routes_get(const struct routes *r, uint32_t group); /* never NULL; group < groups is checked */
/*
 * Merges a reported route. A higher config replaces the voters. A higher term replaces the leader, as does an equal
 * term if no leader was known. Returns true if anything changed.
 */
bool routes_learn(struct routes *r, uint32_t group, const struct route *reported);
/* Clears the leader hint if it is `node`, which did not respond or is no longer the leader. */
void routes_forget_leader(struct routes *r, uint32_t group, uint32_t node);

/* Clears the group's route. */
void routes_forget(struct routes *r, uint32_t group);

#endif
