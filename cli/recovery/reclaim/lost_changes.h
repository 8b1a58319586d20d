/* Describes the changes of metadata that only a source has, for files whose content the swarm has too. They may have
 * restricted access, or locked a version. Each function writes the source's values, or nothing if they are equal. */
#ifndef SHOAL_RECLAIM_LOST_CHANGES_H
#define SHOAL_RECLAIM_LOST_CHANGES_H

#include "cli/backup/format/entries.h"
#include "cli/backup/format/keys.h"
#include "cli/lib/shoal_fs.h"
#include "node/base/phrase.h"

void lost_changes_of_version(struct shoal *shoal, const char *name, const struct saved_version *saved,
                             char out[PHRASE_SIZE]);
/* For a version that the swarm lacks: compares it with the current one, if that has its content. */
void lost_changes_of_copy(struct shoal *shoal, const struct saved_keys *keys, const char *name,
                          const struct saved_version *saved, char out[PHRASE_SIZE]);
/* The caller has compared this one. */
void lost_changes_of_inode(const struct shoal_fs_stat *saved, char out[PHRASE_SIZE]);

#endif
