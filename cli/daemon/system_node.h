/* The system node: the node that `shoal setup` runs as a service, as the other commands see it. */
#ifndef SHOAL_SYSTEM_NODE_H
#define SHOAL_SYSTEM_NODE_H

#include <stdbool.h>
#include <stddef.h>

#define SYSTEM_NODE_USER "shoal" /* also the name of its group */
#define SYSTEM_NODE_CONFIG_DIR "/etc/shoal"
#define SYSTEM_NODE_CONFIG SYSTEM_NODE_CONFIG_DIR "/node.conf"
#define SYSTEM_NODE_DATA "/var/lib/shoal"

/* Whether `dir` holds a node or any part of one, in any state. */
bool system_node_dir_used(const char *dir);
/* Writes the data directory of the system node to `out`. Returns false, and leaves `out` alone, if there is no system
 * node. Only root can write the two paths that decide this, so no other user can redirect a client. */
bool system_node_find(char *out, size_t size);
/* If `dir` belongs to a service, explains why connecting to it failed with `error` (an errno) and returns true. */
bool system_node_explain(const char *dir, int error, char *out, size_t size);

#endif
