/* A real LMDB store in a temporary directory: one file for the state, or many for the chunks. */
#ifndef SHOAL_SIM_LMDB_FILE_H
#define SHOAL_SIM_LMDB_FILE_H

#include "node/store/store.h"
#include "simnet/world/scratch.h"

struct lmdb_file {
    struct store *store;
    struct store_options options;
    struct sim_scratch directory;
    uint64_t used_bytes; /* As of the last sim_space_measure, because LMDB is slow to count them. */
};

/*
 * Opens a copy of `original` as a node would after a crash, or an empty store if that is NULL. `chunks` has the options
 * that are specific to store_open_span(), and is NULL for the state.
 */
struct lmdb_file *lmdb_file_open(const struct lmdb_file *original, const struct store_options *chunks);
void lmdb_file_reopen(struct lmdb_file *f); /* Changes f->store. */
void lmdb_file_close(struct lmdb_file *f);
/* Overwrites every occurrence of `old` in the files with as many bytes of `replacement`. There must be one. */
void lmdb_file_replace(struct lmdb_file *f, struct slice old, const uint8_t *replacement);
/* The same, but spares the home file and the index of chunks. Returns false if no other file has the bytes. */
bool lmdb_file_replace_numbered(struct lmdb_file *f, struct slice old, const uint8_t *replacement);
/* The number of chunk files that compaction has deleted. */
uint32_t lmdb_file_count_deleted(const struct lmdb_file *f);
/*
 * Makes every write of this process beyond an offset fail, and returns the previous limit. The commits of some files
 * then fail and those of others succeed, which leaves the states of a crash.
 */
uint64_t lmdb_limit_writes(uint64_t offset);

#endif
