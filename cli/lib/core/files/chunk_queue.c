/* The chunks of a download that wait for verification. They are hashed in batches, on a worker if there is one. */
#include "cli/lib/core/files/chunk_queue_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define BATCHES 2
#define WORKER_BYTES_MIN CHUNK_PLAIN_MAX /* a smaller batch is not worth a thread */

struct held_chunk {
    struct chunk_ref ref;
    struct client_frame *frame;
    const uint8_t *content; /* in the frame */
};

/*  GATHERING ──full, and there is a worker──▶ HASHING ──▶ HASHED ──last chunk released──▶ GATHERING
 *      └──────────────────first chunk taken────────────────▲ */
enum chunk_batch_state { BATCH_GATHERING, BATCH_HASHING, BATCH_HASHED };

struct chunk_batch {
    enum chunk_batch_state state;
    void *task; /* while HASHING; the worker then uses the members below */
    uint32_t count, taken;
    uint64_t size;
    struct held_chunk chunks[DIGEST_BATCH];
    struct digest actual[DIGEST_BATCH];
};

struct chunk_queue {
    struct client *client;
    const struct client_worker *worker;
    struct chunk_batch batches[BATCHES];
    uint32_t oldest, newest; /* batches */
    struct held_chunk incomplete;
    uint64_t missing;
};

/* ---- batches ---------------------------------------------------------------------------------------------------- */

static void batch_hash(void *batch) {
    struct chunk_batch *b = batch;
    uint8_t headers[DIGEST_BATCH][CHUNK_HEADER_SIZE];
    struct digest_input inputs[DIGEST_BATCH];
    CHECK(b->count > 0 && b->count <= DIGEST_BATCH);
    for (uint32_t i = 0; i < b->count; i++) {
        const struct held_chunk *chunk = &b->chunks[i];
        chunk_header_encode(headers[i], 0, chunk->ref.size);
        inputs[i] = (struct digest_input){chunk->content, chunk->ref.size, headers[i], CHUNK_HEADER_SIZE};
    }
    digest_many(inputs, b->count, b->actual);
}

static bool batch_is_closed(const struct chunk_batch *batch) {
    return batch->state != BATCH_GATHERING || batch->count == DIGEST_BATCH;
}

static void batch_clear(struct chunk_queue *q, struct chunk_batch *batch) {
    if (batch->state == BATCH_HASHING) {
        q->worker->wait(batch->task);
    }
    for (uint32_t i = 0; i < batch->count; i++) {
        client_frame_free(q->client, batch->chunks[i].frame);
    }
    *batch = (struct chunk_batch){.state = BATCH_GATHERING};
}

/* ---- receiving -------------------------------------------------------------------------------------------------- */

/* Without a worker nothing would overlap, so one batch is enough. */
bool chunk_queue_is_full(const struct chunk_queue *q) {
    bool has_spare = q->worker && (q->newest + 1) % BATCHES != q->oldest;
    return batch_is_closed(&q->batches[q->newest]) && !has_spare;
}

void chunk_queue_begin(struct chunk_queue *q, const struct chunk_ref *ref) {
    CHECK(!chunk_queue_is_full(q) && q->missing == 0);
    CHECK(ref->size > 0 && ref->size <= CHUNK_PLAIN_MAX);
    q->incomplete = (struct held_chunk){.ref = *ref};
    q->missing = ref->size;
}

uint64_t chunk_queue_missing(const struct chunk_queue *q) {
    return q->missing;
}

static void append_chunk(struct chunk_queue *q, const struct held_chunk *chunk) {
    CHECK(!chunk_queue_is_full(q));
    if (batch_is_closed(&q->batches[q->newest])) {
        q->newest = (q->newest + 1) % BATCHES;
    }
    struct chunk_batch *batch = &q->batches[q->newest];
    batch->chunks[batch->count++] = *chunk;
    batch->size += chunk->ref.size;
    if (batch->count == DIGEST_BATCH && q->worker && batch->size >= WORKER_BYTES_MIN) {
        batch->task = q->worker->start(batch_hash, batch);
        if (batch->task) {
            batch->state = BATCH_HASHING;
        }
    }
}

/* A chunk that arrives in one frame stays in that frame. */
int chunk_queue_add(struct chunk_queue *q, struct client_frame *frame) {
    struct held_chunk *chunk = &q->incomplete;
    const size_t size = frame->message.u.data.size;
    const size_t chunk_size = chunk->ref.size;
    CHECK(frame->message.kind == CLIENT_DATA && size > 0 && size <= q->missing);
    if (size == chunk_size) {
        chunk->frame = frame;
        chunk->content = frame->message.u.data.bytes;
    } else {
        if (!chunk->frame) {
            chunk->frame = client_frame_new(q->client, chunk_size);
        }
        if (chunk->frame) {
            chunk->content = chunk->frame->bytes;
            memcpy(chunk->frame->bytes + (chunk_size - q->missing), frame->message.u.data.bytes, size);
        }
        client_frame_free(q->client, frame);
    }
    if (!chunk->frame) {
        return ERR_NOMEM;
    }

    q->missing -= size;
    if (q->missing > 0) {
        return 0;
    }
    append_chunk(q, chunk);
    chunk->frame = NULL;
    return (int)chunk_size;
}

void chunk_queue_drop_incomplete(struct chunk_queue *q) {
    client_frame_free(q->client, q->incomplete.frame);
    q->incomplete.frame = NULL;
    q->missing = 0;
}

/* ---- delivering ------------------------------------------------------------------------------------------------- */

void chunk_queue_release_taken(struct chunk_queue *q) {
    struct chunk_batch *batch = &q->batches[q->oldest];
    if (batch->taken == 0) {
        return;
    }
    client_frame_free(q->client, batch->chunks[batch->taken - 1].frame);
    batch->chunks[batch->taken - 1].frame = NULL;
    if (batch->taken == batch->count) {
        batch_clear(q, batch);
        if (q->oldest != q->newest) {
            q->oldest = (q->oldest + 1) % BATCHES;
        }
    }
}

bool chunk_queue_is_empty(const struct chunk_queue *q) {
    const struct chunk_batch *batch = &q->batches[q->oldest];
    return batch->taken == batch->count && q->oldest == q->newest;
}

bool chunk_queue_is_ready(const struct chunk_queue *q) {
    return q->batches[q->oldest].state == BATCH_HASHED || chunk_queue_is_full(q);
}

const uint8_t *chunk_queue_take(struct chunk_queue *q, struct chunk_ref *ret_ref) {
    struct chunk_batch *batch = &q->batches[q->oldest];
    CHECK(batch->taken < batch->count);
    if (batch->state == BATCH_HASHING) {
        q->worker->wait(batch->task);
    } else if (batch->state == BATCH_GATHERING) {
        batch_hash(batch);
    }
    batch->state = BATCH_HASHED;

    const uint32_t i = batch->taken++;
    *ret_ref = batch->chunks[i].ref;
    if (!digest_equal(&batch->actual[i], &ret_ref->digest)) {
        return NULL;
    }
    return batch->chunks[i].content;
}

/* ---- lifetime --------------------------------------------------------------------------------------------------- */

struct chunk_queue *chunk_queue_new(struct client *client, const struct client_worker *worker) {
    struct chunk_queue *q = calloc(1, sizeof(*q));
    if (!q) {
        return NULL;
    }
    q->client = client;
    q->worker = worker;
    return q;
}

void chunk_queue_free(struct chunk_queue *q) {
    if (!q) {
        return;
    }
    for (uint32_t i = 0; i < BATCHES; i++) {
        batch_clear(q, &q->batches[i]);
    }
    chunk_queue_drop_incomplete(q);
    client_frames_trim(q->client);
    free(q);
}
