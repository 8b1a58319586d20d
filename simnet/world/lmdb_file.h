/* A real LMDB store in a temporary file. The file is unlinked once it is open, so a run that dies leaves nothing. */
#ifndef SHOAL_SIM_LMDB_FILE_H
#define SHOAL_SIM_LMDB_FILE_H

#include <limits.h>

#include "node/store/store.h"

struct lmdb_file {
    struct store *store;
    int fd;
    uint64_t used_bytes; /* As of the last sim_space_measure, because LMDB is slow to count them. */
};

/* Creates an empty temporary directory, which the caller must remove. */
void lmdb_directory_make(char out[PATH_MAX]);
/* Opens a copy of `original` as a node would after a crash, or an empty store if that is NULL. */
struct lmdb_file *lmdb_file_open(const struct lmdb_file *original, bool bulk);
void lmdb_file_close(struct lmdb_file *f);
/* Overwrites every occurrence of `old` in the file with as many bytes of `replacement`. There must be one. */
void lmdb_file_replace(struct lmdb_file *f, struct slice old, const uint8_t *replacement);

#endif
