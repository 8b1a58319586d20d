/*
 * Finds the nodes that run on this machine, so that an error about a wrong directory can name the right one before it
 * suggests creating another node.
 */
#ifndef SHOAL_RUNNING_H
#define SHOAL_RUNNING_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/lib/system_dir.h"

#define RUNNING_MAX 3 /* more are only counted */

struct running {
    unsigned count;
    char dirs[RUNNING_MAX][NODE_SOCKET_PATH_SIZE]; /* their data directories, spelled as the nodes were given them */
};

/* Finds the nodes whose sockets are visible in /proc/net/unix; see proc(5). */
void running_find(struct running *out);
/* The same from another file of that format, for tests. */
void running_read(const char *list_path, struct running *out);
/* Writes "a node is running in A", "nodes are running in A, B, C and 4 more", or "" if there is none. */
void running_describe(const struct running *r, char *out, size_t size);
/* Whether a node holds the lock of this data directory, as it does before it has a socket. A member of the node's group
 * sees only a node that has its socket. */
bool running_holds_lock(const char *dir);

#endif
