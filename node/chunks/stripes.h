/* Long reads from a slow disk: the replicas read stripes of the file in turn, far ahead of the reader (STRIPES.md). */
#ifndef SHOAL_CHUNKS_STRIPES_H
#define SHOAL_CHUNKS_STRIPES_H

#include "node/chunks/chunks.h"

#define STRIPE_CHUNKS_MAX 32

/* A reader's state when one of its chunks has arrived. The offsets are bytes of the file. */
struct read_progress {
    uint64_t file;                   /* equal for all requests that read one file */
    uint64_t chunk_start, chunk_end; /* of that chunk */
    uint64_t range_start, range_end; /* of the request */
    uint64_t fetched_end;            /* The fetches of all earlier chunks have begun. */
    uint64_t known_end;              /* The reader can find the digests up to here. */
};

/* The local disk's time for a MiB of stored bytes, and for one of the file's chunks. */
struct disk_speed {
    uint64_t mib_us, chunk_us;
};

struct stripe {
    uint64_t file;
    uint64_t start, end; /* It has the chunks that begin in this range. */
    uint32_t sources;    /* the replicas that supply each chunk: 1, or the k of its code */
    struct disk_speed disk;
    struct digest chunks[STRIPE_CHUNKS_MAX];
    uint32_t count;
};

/* Call this inside the callback of a successful fetch. Returns whether another stripe is due. The caller then adds its
 * chunks, and announces it. */
bool long_read_advance(struct chunks *c, const struct fetch *x, const struct read_progress *progress,
                       struct stripe *out);
/* Has replicas read the chunks into their page caches. Later fetches of these chunks go to those replicas. */
void stripe_announce(struct chunks *c, const struct stripe *stripe);

#endif
