/* Chooses the address that this node announces: one of the machine's, or one that a router forwards. */
#ifndef SHOAL_PEERS_OWN_ADDRESS_H
#define SHOAL_PEERS_OWN_ADDRESS_H

#include "node/peers/peers.h"

struct own_address {
    struct peers *peers;
    bool is_named; /* by the operator */
    struct net_addresses all;
    uint32_t tried;                   /* one bit for each of them */
    char preferred[MEMBER_ADDR_SIZE]; /* the member table's if the machine has it, or else the first */
    uint64_t since_ms;                /* from then on, a member could have reached the announced one */
    char outer[MEMBER_ADDR_SIZE];     /* the last one at which members have reached it through a router, or "" */
    uint64_t outer_since_ms;          /* since when they reach it only at another such address, or 0 */
};

void own_address_start_named(struct own_address *a, struct peers *peers);
/* Chooses `listed` if that is not NULL and can be the machine's. Returns false if the machine has no address. */
bool own_address_start(struct own_address *a, struct peers *peers, const char *listed, char out[MEMBER_ADDR_SIZE]);
/* Call it once a second. Returns NULL to keep `current`, or else the address to pass to peers_set_addr. */
const char *own_address_check(struct own_address *a, const char *current);
bool own_address_is_known(const struct own_address *a, const char *addr);
/* Lists further addresses of the machine, the best first, and returns their number. Valid until the next check. */
unsigned own_address_list_others(const struct own_address *a, const char *announced,
                                 const char *out[NET_ADDRESSES_MAX]);

/* Call it from a peers_prove_cb. Replaces `addr` by the next address to request, if there is a choice. */
void own_address_propose(const struct own_address *a, char addr[MEMBER_ADDR_SIZE]);
/* No member could dial that address. Returns whether another request would propose a new one. */
bool own_address_reject(struct own_address *a, const char *addr);

#endif
