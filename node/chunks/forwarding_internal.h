/* The chunks that this replica keeps in memory for the replicas that will fetch them. */
#ifndef SHOAL_CHUNKS_FORWARDING_INTERNAL_H
#define SHOAL_CHUNKS_FORWARDING_INTERNAL_H

#include "node/base/blob.h"
#include "node/chunks/chunks.h"

#define FORWARDING_KEPT_MAX 24  /* The chunks of a commit, up to 20, are acknowledged and then fetched together. */
#define FORWARDING_KEPT_MS 1000 /* A fetch follows the acknowledgement after three one-way trips. */

struct forwarding {
    struct timer timer;
    uint64_t kept_count, served_count; /* since the start */
    struct kept_chunk {
        struct digest digest;
        struct blob *bytes; /* NULL: unused */
        uint32_t fetches;   /* that are still expected */
        uint64_t until_ms;
    } kept[FORWARDING_KEPT_MAX]; /* a ring, in which a new chunk displaces the oldest */
};

/* Call this when a whole copy that `writer` has sent is verified and stored. The caller keeps its reference. */
void forwarding_keep(struct chunks *c, uint32_t writer, const struct digest *digest, struct blob *bytes);
/* Responds to an OP_CHUNK_GET and returns true, if the chunk is in memory. */
bool forwarding_respond(struct chunks *c, struct peers_call *call, const struct digest *digest);
void forwarding_release(struct chunks *c);

#endif
