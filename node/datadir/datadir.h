/*
 * A node's data directory and the identity in it. The node's files are private, and one node uses it at a time. parts.h
 * decides whether a node may be started, founded or joined in it.
 */
#ifndef SHOAL_DATADIR_H
#define SHOAL_DATADIR_H

#include <limits.h>
#include <stdbool.h>

#include "crypto/identity.h"
#include "node/runtime/parts.h"

#define DATADIR_LOCK_NAME "lock"
#define DATADIR_RESCUE_NAME "rescue.tmp" /* exists until `shoal rescue --from` has finished */
#define DATADIR_ERROR_MAX (PATH_MAX + 256)

struct datadir {
    int fd;                 /* the directory */
    int lock_fd;            /* holds the lock until the directory is closed; -1 if it is not locked */
    bool key_was_readable;  /* by others than the volume's group, until it was opened */
    bool is_world_writable; /* and this user cannot change that */
    char path[PATH_MAX];
    char error[DATADIR_ERROR_MAX];
};

/*
 * Opens and locks the directory. With `make`, creates a missing one (mode 0700) and its parents. Otherwise creates
 * nothing, and takes no lock in a directory without any file of a node. Call datadir_close() in either case.
 * If others have access to the key or can write to the directory, it makes the node's files private.
 * It waits for a node that is stopping there.
 *
 * ERR_IN_USE     a node runs in it, or holds files that were deleted from it
 * ERR_NOT_FOUND  it is missing, and `make` is false
 * ERR_REFUSED    it or a part of the node is another user's, or it holds only unrelated files
 * ERR_VERSION    format_check.h rejects the directory or the LMDB library; no file was touched
 * ERR_INVALID    the path is empty or too long
 * ERR_IO         a system call failed, or a store is a dangling link
 */
int datadir_open(struct datadir *d, const char *path, bool make);
void datadir_close(struct datadir *d);
/*
 * Reports which parts of a node exist. A store exists if its data file does, because an empty directory may be the
 * mount point of an unmounted disk. One of log/ and meta/ may lack its data file if its other files exist.
 */
void datadir_find_parts(const struct datadir *d, struct parts *out);
/* Marks a missing store as lost, so that the next start creates it and the other nodes fill it. */
int datadir_mark_store_lost(struct datadir *d, enum disk_env env);
/* Returns whether the directory holds a node's final key file. It need not be open. */
bool datadir_is_node(const char *path);
/*
 * Reads a key file. ERR_REFUSED if other users have any access to it. Other errors are ERR_NOT_FOUND, ERR_INVALID,
 * ERR_CORRUPT, ERR_VERSION and ERR_IO.
 */
int datadir_load_identity(struct datadir *d, enum parts_key key, struct identity *out);
/* Derives an identity from a fresh seed, wipes the seed, and writes the key file atomically and durably. */
int datadir_create_identity(struct datadir *d, enum parts_key key, uint8_t seed[IDENTITY_SEED_SIZE],
                            struct identity *out);
/* Writes a file atomically and durably. */
int datadir_write(struct datadir *d, const char *name, const char *text, size_t size);
/* Reads a file as terminated text. Fails with ERR_NOT_FOUND, ERR_TOO_LARGE or ERR_IO. */
int datadir_read(struct datadir *d, const char *name, char *out, size_t size);
/* Durably renames the key to its final name. Call it once the rest of the node is durable. */
int datadir_finish(struct datadir *d, enum parts_key key);
/* Removes the stores and the key of an unfinished founding. */
int datadir_clear(struct datadir *d);

#endif
