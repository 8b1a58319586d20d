/* Where the system node lives: the node that `shoal setup` runs as a service. */
#ifndef SHOAL_SYSTEM_DIR_H
#define SHOAL_SYSTEM_DIR_H

#include <stdbool.h>
#include <stddef.h>

#define SYSTEM_NODE_CONFIG_DIR "/etc/shoal"
#define SYSTEM_NODE_CONFIG SYSTEM_NODE_CONFIG_DIR "/node.conf"
#define SYSTEM_NODE_DISKS SYSTEM_NODE_CONFIG_DIR "/disks" /* links to the data directories of `setup --disk` */
#define SYSTEM_NODE_DATA "/var/lib/shoal"

/* A node's Unix socket, in its data directory. */
#define NODE_SOCKET_NAME "shoal.sock"
#define NODE_SOCKET_PATH_SIZE 108 /* with the terminator, unix(7) */

/* Writes the data directory of the system node to `out`. Returns false, and leaves `out` alone, if there is no system
 * node. Without the default one, it is the node of a disk, preferably a running one. Only root can write the paths that
 * decide this, so no other user can redirect a client. */
bool system_node_find(char *out, size_t size);
/* The same for the node of shoal.service alone. */
bool system_node_find_default(char *out, size_t size);
/* Passes the data directory of each disk to `visit`, until that returns false. */
void system_node_each_disk(bool (*visit)(void *ctx, const char *dir), void *ctx);

#endif
