/* The default name of the host that a node runs on, derived from the machine id (machine-id(5)). */
#ifndef SHOAL_MACHINE_ID_H
#define SHOAL_MACHINE_ID_H

#include "dht/members.h"

/* Writes 16 hex digits from which the id cannot be recovered. `paths` ends with NULL, and the first file that holds a
 * valid id is used. ERR_NOT_FOUND: there is none, as in many containers. */
int machine_id_host_from(const char *const *paths, char out[MEMBER_HOST_SIZE]);
/* The same for the system's own files. */
int machine_id_host(char out[MEMBER_HOST_SIZE]);

#endif
