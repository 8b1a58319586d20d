/*
 * A peer session layer without a node behind it, for programs that send a swarm messages that no real node would. A
 * station has a key and an address, and acts like a healthy member unless its handlers are overridden. It runs on real
 * or simulated ports.
 */
#ifndef SHOAL_STATION_H
#define SHOAL_STATION_H

#include "dht/members.h"
#include "node/base/timers.h"
#include "node/peers/peers.h"

struct station {
    struct clock *clock;
    struct timers timers;
    struct metrics metrics;
    struct peers *peers;
    uint32_t accepted; /* Connections accepted. */
};

/*
 * Takes over the clock's wake-ups, and replaces params->timers and params->metrics with the station's own. NULL
 * handlers in params->events get defaults, which refuse requests with ERR_BUSY, confirm incarnations and send minimal
 * pings. Handlers receive the station as `ctx`; embed it as a struct's first member to add state. Returns the errors of
 * peers_new.
 */
int station_open(struct station *s, const struct peers_params *params);
/* Accepts peer connections, from members or others. Returns the errors of net_listen. */
int station_listen(struct station *s, struct net *net, const char *addr);
void station_close(struct station *s);

/* Forges a member table in which all nodes but `self` were removed at `epoch`. Returns NULL if out of memory. */
struct members *station_alone(const struct members *m, uint32_t self, uint64_t epoch);

#endif
