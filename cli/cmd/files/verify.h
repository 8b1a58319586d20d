/* Finds the local files that a stored folder lacks. It changes neither side. */
#ifndef SHOAL_TREE_VERIFY_H
#define SHOAL_TREE_VERIFY_H

#include "cli/tree/copy/tree.h"

/* Prints each such path and a summary, and returns an exit code. `downloads` also reads the stored content. */
int tree_verify(struct tree_options *options, const struct tree *directory, const struct tree *folder, bool downloads);

#endif
