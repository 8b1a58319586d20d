/* The distances between nodes, as round trips of the network alone. */
#ifndef SHOAL_PEERS_DISTANCE_H
#define SHOAL_PEERS_DISTANCE_H

#include <stdbool.h>
#include <stdint.h>

struct peers;

/* The last known round trip to another node, rounded up. 0: unknown, as through a relay. */
uint32_t peers_round_trip_ms(const struct peers *p, uint32_t node);
/* Whether a round trip is so much longer than the shortest one that it probably leads to another site. */
bool distance_is_far(uint32_t ms, uint32_t shortest_ms);
/* Whether this node, or a reachable one, is much further from a majority of the members than another node is. */
bool peers_is_far(const struct peers *p, uint32_t node);

#endif
