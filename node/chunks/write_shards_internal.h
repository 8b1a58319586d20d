/* Sends every holder of a configuration its shard of one chunk, and marks the chunk when all have it (CODING.md). */
#ifndef SHOAL_CHUNKS_WRITE_SHARDS_H
#define SHOAL_CHUNKS_WRITE_SHARDS_H

#include "node/chunks/internal.h"

enum shard_write_event {
    SHARDS_PROGRESS, /* one more voter has its shard */
    SHARDS_STORED,   /* all have, and none had the chunk before */
    SHARDS_FOUND,    /* all have, and some had the chunk before */
    SHARDS_FAILED    /* a voter is unreachable, full or slow, or holds another shard */
};

struct shard_write_params {
    uint32_t group;
    struct digest digest;
    struct version version;
    struct blob *chunk;               /* verified; a reference is taken */
    const struct raft_config *config; /* in which the coded reference was committed */
    uint8_t k;
    uint64_t coded_index; /* of that reference */
    bool marked;          /* the chunk has a mark with this k already */
    bool claims;          /* a voter gets the bytes only if it reports that it lacks them */
    /* Never called from inside shard_write_begin. Every event but SHARDS_PROGRESS ends the write. */
    void (*report)(void *ctx, enum shard_write_event event);
    void *ctx;
};

struct shard_write *shard_write_begin(struct chunks *c, const struct shard_write_params *params);
void shard_write_cancel(struct shard_write *w); /* no event follows */
void shard_write_release(struct chunks *c);

#endif
