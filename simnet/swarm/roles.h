/* The roles that a seed gives its hosts. The rules for their replicas are checked here, without the code of dht/. */
#ifndef SHOAL_SIM_ROLES_H
#define SHOAL_SIM_ROLES_H

#include "simnet/swarm/swarm.h"

/* Decides whether the seed uses roles, and draws the ones with which the hosts join. */
void sim_roles_init(struct swarm *w);
/* Whether the host must stay a steady member. Faults that destroy a copy rely on two of those. */
bool sim_roles_need(const struct swarm *w, uint32_t host);
/* These two are for a swarm whose members all run, and have the same table. */
bool sim_roles_in_use(const struct swarm *w);
bool sim_roles_settled(const struct swarm *w, const struct raft_config *c, uint32_t replicas);
/* Counts the voters with this role in their own tables. */
uint32_t sim_roles_voters(const struct swarm *w, const struct raft_config *c, enum member_role role);

#endif
