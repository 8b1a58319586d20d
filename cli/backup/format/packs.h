/* Small blocks, many to a file. A pack is written by one run, and never changes afterwards. Its index has a line for
 * each block. A crash may tear both files, so a block can have several copies, of which a read takes an intact one.
 *
 * Threads may call packs_find, packs_read and packs_add. */
#ifndef SHOAL_BACKUP_PACKS_H
#define SHOAL_BACKUP_PACKS_H

#include "cli/backup/format/archive.h"

#define PACKED_MAX ((size_t)32 * 1024 - 1) /* bytes of a block */
#define BLOCK_FAULT_SIZE 160

/* Reads all indexes into a->packs. The blocks of one that is unreadable count as missing. */
int packs_open(struct archive *a);
void packs_close(struct archive *a);

/* Whether a pack has the block, without reading it. */
bool packs_find(const struct archive *a, const struct digest *digest, size_t *ret_size);
/* Returns the verified block, for the caller to free, or NULL. `fault` is set only if a pack should have it. */
char *packs_read(const struct archive *a, const struct digest *digest, size_t *ret_size, char fault[BLOCK_FAULT_SIZE]);
/* Stores the block, unless a pack has an intact copy. It does not sync. */
int packs_add(struct archive *a, const struct digest *digest, const void *bytes, size_t size);
/* Closes the pack that is being written. NFS may report a failed write only then. */
int packs_finish(struct archive *a);

/* Removes the packs without a used block, and rewrites those of which more than a quarter is unused. */
typedef bool block_filter(void *ctx, const struct digest *d);
int packs_sweep(struct archive *a, block_filter *is_used, void *ctx);

#endif
