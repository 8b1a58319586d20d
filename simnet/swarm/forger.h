/*
 * A program that impersonates a member's node. It has the member's key and address, but none of its data. It responds
 * to requests as a script directs, and otherwise pings like a healthy node.
 */
#ifndef SHOAL_FORGER_H
#define SHOAL_FORGER_H

#include "node/peers/peers.h"
#include "simnet/swarm/swarm.h"
#include "simnet/world/sim.h"

struct forger;

/* Responds to a request, or returns false to have it refused with ERR_BUSY. */
typedef bool forger_response(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size);

struct forger_script {
    bool sends_removal;            /* Send a removal notice to every node that connects. */
    uint64_t epoch;                /* Epoch in its pings, or 0 for that of its table. */
    struct incarnation_mark heard; /* Incarnation mark that it reports for all other nodes, unless 0. */
    forger_response *response;     /* May be NULL. */
    void *ctx;
};

/* Called at the start of a host whose `forges` is set. The member table is copied from another node. */
struct forger *forger_new(const struct sim_ports *ports, struct swarm_node *n, const struct forger_script *script);
void forger_free(struct forger *f);
struct peers *forger_peers(struct forger *f);

#endif
