/* Saves plain files (plain_file.h) without a request for each. An unchanged one keeps its earlier entry, and small ones
 * are read many at a time. The result is the same as if each listed version had been read by itself. */
#ifndef SHOAL_BACKUP_SAVE_PLAIN_H
#define SHOAL_BACKUP_SAVE_PLAIN_H

#include "cli/backup/format/listing.h"
#include "cli/backup/save/save.h"

/* Takes a name that must be saved by itself. Returns false to end the pass. */
typedef bool save_fallback(void *ctx, struct listed_name *listed);

/* Saves each name of the listing, or passes it to `fallback`. */
int save_plain_files(const struct save_context *context, struct catalog *listing, save_fallback *fallback, void *ctx);

#endif
