/* The node on which a service instance is registered. */
#ifndef SHOAL_OWN_NODE_H
#define SHOAL_OWN_NODE_H

#include <stdbool.h>

#define OWN_NODE_ERROR_SIZE 1024

struct own_node {
    char id[65]; /* hexadecimal */
    bool drains; /* or has left the swarm */
    char error[OWN_NODE_ERROR_SIZE];
};

/* Returns 0, or an error with its message in `error`. */
int own_node_read(const char *dir, int timeout_ms, struct own_node *out);

#endif
