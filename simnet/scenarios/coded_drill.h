/* Helpers for scenarios about erasure coding. Their swarms have one arc, and their files one chunk. */
#ifndef SHOAL_CODED_DRILL_H
#define SHOAL_CODED_DRILL_H

#include "simnet/scenarios/drill.h"

#define CODED_BUCKET "photos"
#define CODED_GROUP 1
#define CODED_FILE_SIZE 300000
#define CODED_PASSES_MS 25000 /* at least two passes of the conversion */

struct coded_file {
    struct drill *drill;
    const struct drill_call *put;
    struct digest digest; /* of its chunk */
};

struct coded_count {
    uint32_t copies, shards;
};

/* `founders` of `nodes` hosts form a swarm with one replica on each. */
struct drill *coded_drill(struct script *s, uint32_t nodes, uint32_t founders);
void coded_set_class(struct drill *d, enum storage_class storage_class, uint64_t after_ms);
/* Stores a new file in CODED_BUCKET through node 1. */
struct coded_file coded_put(struct drill *d);
/* The same for a scenario that starts from a shard on each of `shards` nodes. */
struct coded_file coded_put_shards(struct drill *d, uint32_t shards);

/* Counts on the disks of all members. */
struct coded_count coded_count(const struct coded_file *f);
/* Fails the script unless the disks soon hold exactly this. */
void coded_await(const struct coded_file *f, struct coded_count wanted, const char *when);
/* Fails the script unless the disks hold at least this, now and for CODED_PASSES_MS. */
void coded_expect_kept(const struct coded_file *f, struct coded_count least, const char *when);

/* Other files leave no space for chunks on the node's disk, or go away again. */
void coded_fill_disk(struct drill *d, uint32_t node, bool full);
/* The links to the node carry messages but are too narrow for a chunk, or are normal again. */
void coded_throttle(struct drill *d, uint32_t node, bool narrow);
/* The node loses power and its chunk store, and stays down. */
void coded_lose_chunks(struct drill *d, uint32_t node);
struct metrics coded_metrics(struct drill *d); /* of all nodes */

#endif
