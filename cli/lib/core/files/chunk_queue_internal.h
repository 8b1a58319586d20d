/* Holds the chunks of a download until they are verified (CLIENT_CHUNK). Chunks are hashed in batches, which fill the
 * vector lanes. With a worker, one batch is hashed while the caller consumes or receives the other one. */
#ifndef SHOAL_CLIENT_CHUNK_QUEUE_INTERNAL_H
#define SHOAL_CLIENT_CHUNK_QUEUE_INTERNAL_H

#include "cli/lib/core/files/files.h"
#include "cli/lib/core/link/frames_internal.h"

struct chunk_queue;

/* `worker` may be NULL. Returns NULL if memory runs out. */
struct chunk_queue *chunk_queue_new(struct client *client, const struct client_worker *worker);
void chunk_queue_free(struct chunk_queue *q); /* NULL is fine */

bool chunk_queue_is_full(const struct chunk_queue *q);
/* Begins a chunk. The queue must not be full, and no chunk may be incomplete. */
void chunk_queue_begin(struct chunk_queue *q, const struct chunk_ref *ref);
/* The bytes that the incomplete chunk lacks; 0 if there is none. */
uint64_t chunk_queue_missing(const struct chunk_queue *q);
/* Takes over a DATA frame with at most that many bytes. Returns the size of the chunk if it is complete now, 0 if it
 * is not, or ERR_NOMEM. */
int chunk_queue_add(struct chunk_queue *q, struct client_frame *frame);
void chunk_queue_drop_incomplete(struct chunk_queue *q);

/* Frees the chunk that was taken last. */
void chunk_queue_release_taken(struct chunk_queue *q);
/* The following functions concern complete chunks only. */
bool chunk_queue_is_empty(const struct chunk_queue *q);
/* Whether waiting for more chunks would not make the next chunk_queue_take cheaper. */
bool chunk_queue_is_ready(const struct chunk_queue *q);
/* Verifies the oldest chunk, which may wait for the worker. Returns its content, which is valid until
 * chunk_queue_release_taken, or NULL if it does not match its digest. */
const uint8_t *chunk_queue_take(struct chunk_queue *q, struct chunk_ref *ret_ref);

#endif
