/* Removes a name with all its versions: rm --now. */
#ifndef SHOAL_TREE_PURGE_H
#define SHOAL_TREE_PURGE_H

#include "cli/cmd/files/batch.h"

/* As shoal_remove, but it blocks, and accepts any number of versions under object lock. */
batch_change purge_name;

#endif
