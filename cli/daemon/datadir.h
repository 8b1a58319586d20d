/* The data directory of a node: private, used by one node at a time, and the identity in it. What may be begun with it
 * says parts.h. */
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
    int fd;      /* the directory */
    int lock_fd; /* locked as long as it is open; -1: it holds nothing to lock */
    char path[PATH_MAX];
    char error[DATADIR_ERROR_MAX];
};

/* Locks it: ERR_IN_USE when a node runs in it. `make`: it is made (0700, and what leads to it) when it is missing;
 * otherwise nothing is made, no lock in a directory that holds nothing of a node, and a missing one is ERR_NOT_FOUND.
 * ERR_REFUSED when others could write in it, or when it holds files and none of them is a node's; ERR_IO.
 * ERR_VERSION, before any file is touched, when format_check.h rejects the directory or the LMDB library.
 * datadir_close() in any case. */
int datadir_open(struct datadir *d, const char *path, bool make);
void datadir_close(struct datadir *d);
/* What of a node lies in it. An environment is there when its file is: an empty directory of its name may be the place
 * of a disk that is not mounted. One of log/ and meta/ may lack its data file if its other files are there. */
void datadir_look(const struct datadir *d, struct parts *out);
/* Marks a missing store as lost, so that the next start creates it and the other nodes fill it. */
int datadir_give_up_store(struct datadir *d, enum disk_env env);
/* The same of a directory that need not be ours: does it hold the key of a node? */
bool datadir_is_node(const char *path);
/* Reads the key file of that name (0600): ERR_NOT_FOUND, ERR_REFUSED when others could read it, ERR_INVALID,
 * ERR_CORRUPT, ERR_VERSION, ERR_IO. */
int datadir_load_identity(struct datadir *d, enum parts_key key, struct identity *out);
/* Makes an identity from a fresh seed and writes the key file: whole or not at all, and durable. The seed is wiped. */
int datadir_create_identity(struct datadir *d, enum parts_key key, uint8_t seed[IDENTITY_SEED_SIZE],
                            struct identity *out);
/* A file of that name, whole or not at all, and durable. */
int datadir_write(struct datadir *d, const char *name, const char *text, size_t size);
/* Terminates the text. ERR_NOT_FOUND, ERR_TOO_LARGE, ERR_IO. */
int datadir_read(struct datadir *d, const char *name, char *out, size_t size);
/* All is there that belongs to it: the key gets its final name, durably. */
int datadir_finish(struct datadir *d, enum parts_key key);
/* Removes what an unfinished beginning left: the environments, and the key of a founding. */
int datadir_clear(struct datadir *d);

#endif
