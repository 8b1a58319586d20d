/* Recognizes the files that hold Shoal's own secrets: logins and other credentials, job, node, bucket and master keys,
 * tickets, and environment files with these or with the secret of the swarm or of an S3 key. Options and variables can
 * put them anywhere, so their content decides, not their path. */
#ifndef SHOAL_SECRET_FILE_H
#define SHOAL_SECRET_FILE_H

#include <stdbool.h>
#include <stdint.h>

#define SECRET_FILE_NOTICE "holds a secret of Shoal: left out"

/* Returns true if the regular file of `size` bytes at `path`, below the directory `root`, holds such a secret. */
bool secret_file_at(int root, const char *path, uint64_t size);
/* The same for a path that the user gave. */
bool secret_file_named(const char *path, uint64_t size);

#endif
