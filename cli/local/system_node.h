/* The system node: the node that `shoal setup` runs as a service, as the other commands see it. */
#ifndef SHOAL_SYSTEM_NODE_H
#define SHOAL_SYSTEM_NODE_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/lib/system_dir.h"

#define SYSTEM_NODE_USER "shoal" /* also the name of its group */

/* Whether `dir` holds a node or any part of one, in any state. */
bool system_node_dir_used(const char *dir);
/* If `dir` belongs to a service, explains why connecting to it failed with `error` (an errno) and returns true. */
bool system_node_explain(const char *dir, int error, char *out, size_t size);

#endif
