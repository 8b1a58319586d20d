/* The local node through which a service instance is registered. */
#ifndef SHOAL_OWN_NODE_H
#define SHOAL_OWN_NODE_H

#include "cli/lib/shoal.h"

struct own_node {
    char id[65]; /* hexadecimal */
    bool drains; /* or has left the swarm */
};

/* Returns as shoal_finish. `out` is zeroed on failure. */
int own_node_read(struct shoal *s, uint64_t timeout_ms, struct own_node *out);

#endif
