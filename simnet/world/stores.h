/* Selects how the hosts of a world store their data. Call sim_use_... before any host starts. */
#ifndef SHOAL_SIM_STORES_H
#define SHOAL_SIM_STORES_H

#include <stdint.h>

#include "node/port/disk.h"
#include "node/store/inspect.h"

struct sim;
struct sim_host;

/* Keeps the state and the chunks in real LMDB files, with the heap and hole punching, instead of in memory. */
void sim_use_lmdb(struct sim *s);
/* Sets the size of the journal's files, which otherwise follows from the capacity. */
void sim_use_segments(struct sim *s, uint32_t bytes);
/* The chunk files that compaction has deleted in the present stores. */
uint32_t sim_deleted_chunk_files(const struct sim *s);
/* Adds this latency to each read of a view, so that a small state takes as long to read as a large one. */
void sim_disk_slow_views(struct sim_host *h, uint64_t latency_us);

/* The totals of an environment over all boots. The reads of views are not included. */
struct sim_disk_work {
    uint64_t operations;
    uint64_t read_bytes; /* Of keys and values. */
    uint64_t lookups;    /* In files of chunks. */
};
struct sim_disk_work sim_disk_work(const struct sim_host *h, enum disk_env env);
/* The work on the host's files of chunks since its last crash. It needs sim_use_lmdb. */
struct span_counts sim_chunk_file_counts(const struct sim_host *h);
/* Flips a bit in the keys of a chunk, but not in the index. Returns false if no numbered file has it. */
struct digest;
bool sim_hide_chunk(struct sim_host *h, const struct digest *digest);

#endif
