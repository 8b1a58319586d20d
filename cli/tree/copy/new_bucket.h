/* The note of `sync` on how long a bucket that it creates keeps old versions. It appears only on a terminal. */
#ifndef SHOAL_TREE_NEW_BUCKET_H
#define SHOAL_TREE_NEW_BUCKET_H

#include "cli/bucket/description.h"
#include "cli/tree/copy/transfer.h"

/* For a bucket that the run has just created. */
void new_bucket_note(const struct tree_options *options, const struct bucket_description *bucket);
/* For a listed target, whose bucket the first put may create. It prints no error. */
void new_bucket_note_if_missing(const struct transfer *t);

#endif
