/* Which hosts of a simulated swarm are behind NAT. The first host never is. */
#ifndef SHOAL_SIM_NAT_H
#define SHOAL_SIM_NAT_H

#include "simnet/swarm/swarm.h"

#define NAT_ROUTERS 4 /* Few, so that some hosts share a router. */

/* Puts hosts behind routers, by the options or at random. Call it after programs_init. */
void nat_init(struct swarm *w, const struct swarm_options *options);
/* Puts the host behind that router, which forwards no port. Its sessions stay open. Router 0 ends this. */
void nat_set_closed(struct swarm *w, uint32_t host, uint32_t router);
/* Whether the swarm may depend on this host as its only relay, so that no fault may take it away permanently. */
bool nat_needs(const struct swarm *w, uint32_t host);

#endif
