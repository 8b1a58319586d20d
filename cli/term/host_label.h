/* Readable names for hosts. Without --host, a node's host is a hash, but its own name starts with the machine's. Pure.
 */
#ifndef SHOAL_HOST_LABEL_H
#define SHOAL_HOST_LABEL_H

#include "cli/lib/shoal.h"

#define HOST_LABEL_SIZE 64

/* Returns a name that no other host of the swarm has, or else `host`, which may be NULL. */
const char *host_label(const struct shoal_swarm *swarm, const char *host, char out[HOST_LABEL_SIZE]);
/* The result lasts until the end of the enclosing block. */
#define HOST_LABEL(swarm, host) host_label((swarm), (host), (char[HOST_LABEL_SIZE]){0})
/* Returns the host that has this label, or else `label`. */
const char *host_of_label(const struct shoal_swarm *swarm, const char *label);

#endif
