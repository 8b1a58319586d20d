/* Hashes chunks on the disk port's pool, several at once, because digest_many is fastest with full vector lanes.
 *
 * - A full batch starts in the same turn of the loop.
 * - A partial batch starts when no other batch is running, if it has been flushed.
 *
 * hashing_submit flushes. hashing_defer does not: it is for a job that further ones are likely to follow, and the
 * caller must flush it later. */
#ifndef SHOAL_CHUNKS_HASHING_H
#define SHOAL_CHUNKS_HASHING_H

#include <bsd/sys/queue.h>

#include "node/chunks/chunks.h"

struct hashing;

/* The caller owns the job and its bytes, and must not touch them until `done`. */
struct hash_job {
    const uint8_t *bytes;
    size_t size;
    /* On the loop, never from inside a call of this header. The status is not 0 only if the disk has stopped. */
    void (*done)(struct hash_job *job, int status);
    struct digest digest; /* the result */
    STAILQ_ENTRY(hash_job) link;
};

int hashing_new(const struct chunks_params *params, struct hashing **ret_hashing); /* keeps params; ERR_NOMEM */
/* Starts no more batches. Jobs that are still queued get no callback, and their owners free them. */
void hashing_stop(struct hashing *h);
void hashing_free(struct hashing *h); /* after the disk has stopped; NULL is fine */

void hashing_submit(struct hashing *h, struct hash_job *job);
void hashing_defer(struct hashing *h, struct hash_job *job);
void hashing_flush(struct hashing *h);
/* Flushes after this time at the latest, unless the queued jobs have started by then. */
void hashing_flush_within(struct hashing *h, uint64_t wait_ms);

#endif
