/* A node hides the counts of a bucket from a client whose prefixes cover only a part of it, and sends zeros. */
#ifndef SHOAL_BUCKET_USAGE_H
#define SHOAL_BUCKET_USAGE_H

#include "cli/term/connect.h"

/* Replaces such zeros with the counts of the names that the client may list. Prints errors and returns an exit code. */
int bucket_usage_complete(struct shoal *shoal, struct shoal_bucket *bucket);

#endif
