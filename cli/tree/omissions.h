/* Warnings of the metadata that a copy lacks. */
#ifndef SHOAL_TREE_OMISSIONS_H
#define SHOAL_TREE_OMISSIONS_H

#include "cli/tree/transfer.h"

/* For one file with METADATA_MORE_XATTRS. */
void omissions_warn_of_xattrs(const char *name);
/* For a run whose plan has been applied. */
void omissions_warn(struct transfer *t);

#endif
