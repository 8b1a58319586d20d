/* Chooses among the machine's addresses, for a node whose operator has named none. */
#ifndef SHOAL_PEERS_OWN_ADDRESS_H
#define SHOAL_PEERS_OWN_ADDRESS_H

#include "node/peers/peers.h"

/* All zeros until own_address_start, and so for a node with a named address. */
struct own_address {
    struct peers *peers;
    struct net_addresses all;
    uint32_t tried;                   /* one bit for each of them */
    char preferred[MEMBER_ADDR_SIZE]; /* the member table's if the machine has it, or else the first */
    uint64_t since_ms;                /* from then on, a member could have reached the announced one */
};

/* Chooses `listed` if that is not NULL and the machine has it. Returns false if the machine has no address. */
bool own_address_start(struct own_address *a, struct peers *peers, const char *listed, char out[MEMBER_ADDR_SIZE]);
/* Call it once a second. Returns NULL to keep `current`, or else the address to pass to peers_set_addr. */
const char *own_address_check(struct own_address *a, const char *current);
bool own_address_is_known(const struct own_address *a, const char *addr);

/* Call it from a peers_prove_cb. Replaces `addr` by the next address to request, if there is a choice. */
void own_address_propose(const struct own_address *a, char addr[MEMBER_ADDR_SIZE]);
/* No member could dial that address. Returns whether another request would propose a new one. */
bool own_address_reject(struct own_address *a, const char *addr);

#endif
