/* Recognizes the data directories of nodes. They hold a secret key and live databases, so file commands neither read a
 * tree from them nor write or delete there. */
#ifndef SHOAL_NODE_GUARD_H
#define SHOAL_NODE_GUARD_H

#include <stdbool.h>
#include <sys/stat.h>

#include "node/base/data_names.h"

/* The stores of the node in use, which may be on other disks behind symbolic links. */
struct node_guard {
    struct stat stores[DATA_STORES];
    int count;
};

void node_guard_init(struct node_guard *g, const char *data_directory);
/* Returns true if the open directory belongs to a node. */
bool node_guard_matches(const struct node_guard *g, int directory, const struct stat *st);
/* The same for the directory and all directories above it. */
bool node_guard_encloses(const struct node_guard *g, int directory);

#endif
