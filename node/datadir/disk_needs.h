/* Tries what a node needs of a file system, so that a command can refuse before it has created anything.
 *
 * A missing directory is tried in its nearest parent. No file stays behind. Only a missing feature counts: the caller's
 * next step reports a full disk or a missing right. */
#ifndef SHOAL_DISK_NEEDS_H
#define SHOAL_DISK_NEEDS_H

#include <stdbool.h>
#include <stddef.h>

/* These return true, with the cause and the remedy in `out`, if a feature is missing. Otherwise `out` is unchanged. */

/* For a data directory and its stores, which may be on other disks. */
bool disk_needs_refuse_node(const char *dir, char *out, size_t size);
/* For a directory that holds only stores, and so neither a key nor a socket. */
bool disk_needs_refuse_store(const char *dir, char *out, size_t size);

#endif
