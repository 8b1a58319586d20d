/* Decrypts saved objects that have server-side encryption, with this machine's master keys. The `system` of a version
 * in a file system must be that of inode_get_put. */
#ifndef SHOAL_BACKUP_SAVED_SSE_H
#define SHOAL_BACKUP_SAVED_SSE_H

#include "cli/backup/format/inodes.h"

/* These two take any version. */
bool saved_sse_is_ciphertext(const struct saved_version *version);
uint64_t saved_sse_plain_size(const struct saved_version *version);

int saved_sse_check_key(const char *name, const struct saved_version *version);
/* As version_read, but it passes the plain text. */
int saved_sse_read(const struct archive *archive, const char *name, const struct saved_version *version,
                   content_sink *sink, void *ctx);

#endif
