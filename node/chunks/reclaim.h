/* Takes a lost chunk back from a disk that is no longer part of the swarm. */
#ifndef SHOAL_CHUNKS_RECLAIM_H
#define SHOAL_CHUNKS_RECLAIM_H

#include "node/chunks/chunks.h"

struct reclaim;
struct reclaim_params {
    struct lost_cursor chunk;
    unsigned shards; /* 0: the bytes are the whole chunk */
    /* 0: a replica has stored the chunk. ERR_NOT_FOUND: there are still too few shards. */
    void (*done)(void *ctx, int status);
    void *ctx;
};

/* `bytes` hold the stored chunk, or shards of equal size, to which those of the replicas are added. They are copied.
 * After an error, `done` is not called. */
int reclaim_begin(struct chunks *c, const struct reclaim_params *params, const struct buf *bytes,
                  struct reclaim **ret_reclaim);
void reclaim_forget(struct reclaim *r); /* suppresses its callback */

/* As fetch_begin with FETCH_READ, with `count` further shards of equal size. Cancel it with fetch_cancel. */
struct fetch *reclaim_fetch(struct chunks *c, const struct digest *digest, const struct buf *shards, unsigned count,
                            fetch_cb *cb, void *ctx);

#endif
