/* Reviews the patterns against a plan. A pattern without effect may be harmless, or a mistyped protection of a file's
 * only copy. It is doubtful if a loose reading of it matches a path that the plan would destroy. */
#ifndef SHOAL_FILTER_REVIEW_H
#define SHOAL_FILTER_REVIEW_H

#include "cli/tree/copy/transfer.h"

/* Prints an error for each doubtful pattern, and a warning for each other one without effect. Returns false if the plan
 * must not run. */
bool filter_review(const struct transfer *transfer);

#endif
