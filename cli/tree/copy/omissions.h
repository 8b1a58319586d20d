/* Warnings of the metadata that a copy lacks. */
#ifndef SHOAL_TREE_OMISSIONS_H
#define SHOAL_TREE_OMISSIONS_H

#include "cli/tree/copy/transfer.h"

/* For one file with METADATA_MORE_XATTRS. */
void omissions_warn_of_xattrs(const char *name);
/* For a run whose plan has been applied. */
void omissions_warn(struct transfer *t);
/* `folder` and `name` together are the stored name that has a substitute on this volume. */
void omissions_warn_of_name(const struct volume *volume, const char *folder, const char *name, const char *substitute);
/* Takes the result of volume_losses, which may be 0. */
void omissions_warn_of_volume(const char *path, uint32_t losses);

#endif
