/* The catalogue value of a plain file, which nearly all files are: it has one version, and that is current, intact, and
 * without a lock, a revision, an inode or composed content. A backup handles each value several times, and JSON trees
 * would take most of its time. The text is exactly that of record_text. */
#ifndef SHOAL_BACKUP_PLAIN_FILE_H
#define SHOAL_BACKUP_PLAIN_FILE_H

#include "cli/backup/format/entries.h"

bool plain_file_accepts(const struct shoal_file *file);
/* Returns the value, for the caller to free. `block` has the whole content, and is NULL for an empty file. */
char *plain_file_encode(const struct shoal_file *file, const struct digest *block);
/* Returns out->blocks, for the caller to release. For any other value, valid or not, it returns NULL. */
json_t *plain_file_decode(const char *value, struct saved_version *out);
/* Whether a valid value has this version as its current one. It may miss a value that is not plain. */
bool plain_file_has_version(const char *value, const struct shoal_version *id);

#endif
