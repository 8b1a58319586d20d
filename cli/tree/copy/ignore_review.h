/* Finds the doubts of ignore_set.h among the local paths that a one-way run would store or delete.
 *
 * Stored paths raise no doubt, because a stored tree lacks the very files on which its lines had an effect. */
#ifndef SHOAL_TREE_IGNORE_REVIEW_H
#define SHOAL_TREE_IGNORE_REVIEW_H

#include "cli/tree/copy/transfer.h"

/* For partial listings. Only whole ones can settle such a doubt. */
bool ignore_review_has_doubt(const struct transfer *t);
/* For whole listings. Prints an error for the first doubtful line, and returns an exit code. */
int ignore_review_lines(const struct transfer *t);

#endif
