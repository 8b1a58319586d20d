/* Helpers for scenarios about erasure coding. Their swarms have one arc, and their files one chunk. */
#ifndef SHOAL_CODED_FIXTURE_H
#define SHOAL_CODED_FIXTURE_H

#include "simnet/scenarios/fixture.h"

#define CODED_BUCKET "photos"
#define CODED_GROUP 1
#define CODED_FILE_SIZE 300000
#define CODED_PASSES_MS 25000 /* At least two passes of the conversion. */

struct coded_file {
    struct sim_fixture *sim_fixture;
    const struct fixture_call *put;
    struct digest digest; /* Of its only chunk. */
};

struct coded_count {
    uint32_t copies, shards;
};

/* `founders` of `nodes` hosts form a swarm with one replica on each. */
struct sim_fixture *coded_fixture_new(struct script *s, uint32_t nodes, uint32_t founders);
void coded_set_class(struct sim_fixture *d, enum storage_class storage_class, uint64_t after_ms);
/* Stores a new file in CODED_BUCKET through node 1. */
struct coded_file coded_put(struct sim_fixture *d);
/* Makes the bucket coded and stores a file. Requires that `shards` nodes then hold a shard, and none a copy. */
struct coded_file coded_put_shards(struct sim_fixture *d, uint32_t shards);

/* Counts the file's full copies and shards on the disks of all members. */
struct coded_count coded_count(const struct coded_file *f);
/* Fails the script unless the disks soon hold exactly this. */
void coded_await(const struct coded_file *f, struct coded_count wanted, const char *when);
/* Fails the script unless the disks hold at least this, now and for CODED_PASSES_MS. */
void coded_expect_kept(const struct coded_file *f, struct coded_count least, const char *when);

/* Fills the node's disk so that it accepts no chunks, or frees it again. */
void coded_fill_disk(struct sim_fixture *d, uint32_t node, bool full);
/* Throttles the links to the node so that they carry messages but no chunks, or restores them. */
void coded_throttle(struct sim_fixture *d, uint32_t node, bool narrow);
/* Cuts the node's power and deletes its chunk store. The node stays down. */
void coded_lose_chunks(struct sim_fixture *d, uint32_t node);
struct metrics coded_metrics(struct sim_fixture *d); /* Summed over all nodes. */

#endif
