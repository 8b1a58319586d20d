/* Cuts an upload into chunks and offers their digests. Only the chunks that the swarm lacks are then sent. */
#include "cli/lib/core/files/offer_queue_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/base/chunk_header.h"
#include "node/wire/offer.h"
#include "crypto/minmax.h"

void offer_queue_release(struct offer_queue *q) {
    for (size_t i = 0; i < OFFER_QUEUE_CHUNKS; i++) {
        free(q->chunks[i].stored);
    }
}

void offer_queue_clear(struct offer_queue *q) {
    for (struct queued_chunk *chunk = q->chunks; chunk < q->chunks + OFFER_QUEUE_CHUNKS; chunk++) {
        client_op_free(chunk->offer);
        *chunk = (struct queued_chunk){.stored = chunk->stored};
    }
    q->sent = q->cut = q->skipped = q->record_sent = 0;
}

bool offer_queue_is_full(const struct offer_queue *q) {
    return q->cut - q->sent == OFFER_QUEUE_CHUNKS;
}

/* An offer may wait behind the content of earlier chunks, so it has the timeout of a stream. */
static void cut(struct offer_queue *q) {
    struct queued_chunk *chunk = &q->chunks[q->cut % OFFER_QUEUE_CHUNKS];
    struct client_message request = {.kind = CLIENT_OFFER, .u.put.name = q->name};

    q->cut++;
    chunk_header_encode(chunk->stored, 0, chunk->size);
    digest_of(chunk->stored, CHUNK_HEADER_SIZE + chunk->size, &chunk->digest);
    request.u.put.digest = chunk->digest;
    chunk->offer = client_call(q->upload->client, q->upload,
                               &(const struct client_call_params){
                                   .request = &request, .verb = "put", .idle_timeout_ms = CLIENT_STREAM_TIMEOUT_MS});
    if (!chunk->offer) {
        client_op_fail_as(q->upload, NULL);
    }
}

size_t offer_queue_add(struct offer_queue *q, const uint8_t *bytes, size_t size) {
    struct queued_chunk *chunk = &q->chunks[q->cut % OFFER_QUEUE_CHUNKS];
    if (!chunk->stored) {
        chunk->stored = malloc(CHUNK_STORED_MAX);
    }
    if (!chunk->stored) {
        client_op_fail_as(q->upload, NULL);
        return 0;
    }
    if (offer_queue_is_full(q)) {
        return 0;
    }

    size = MIN(size, CHUNK_PLAIN_MAX - chunk->size);
    memcpy(chunk->stored + CHUNK_HEADER_SIZE + chunk->size, bytes, size);
    chunk->size += size;
    if (chunk->size == CHUNK_PLAIN_MAX) {
        cut(q);
    }
    return size;
}

void offer_queue_end(struct offer_queue *q) {
    if (!offer_queue_is_full(q) && q->chunks[q->cut % OFFER_QUEUE_CHUNKS].size > 0) {
        cut(q);
    }
}

/* Whether the next chunk has its response. */
static bool is_ready(struct offer_queue *q) {
    struct queued_chunk *chunk = &q->chunks[q->sent % OFFER_QUEUE_CHUNKS];
    const struct client_message *message;
    if (!chunk->offer) {
        return true;
    }
    if (chunk->offer->status == CLIENT_PENDING) {
        return false;
    }
    const int rc = client_call_next(chunk->offer, &message, NULL);
    if (rc != 0) {
        client_op_fail_as(q->upload, chunk->offer);
        return false;
    }

    chunk->is_known = message->u.result.size == chunk->size;
    client_op_free(chunk->offer);
    chunk->offer = NULL;
    return true;
}

/* Sends the oldest chunk as a record: one byte for the kind, and then the digest or the content. */
static int send_record(struct offer_queue *q, struct client_op *call, uint64_t *sent_bytes) {
    struct queued_chunk *chunk = &q->chunks[q->sent % OFFER_QUEUE_CHUNKS];
    const bool skips = chunk->is_known;
    const size_t size = skips ? OFFER_DIGEST_RECORD_SIZE : 1 + chunk->size;
    /* The kind overwrites the last byte of the chunk's header, so the record is contiguous without a copy. */
    uint8_t *record = chunk->stored + CHUNK_HEADER_SIZE - 1;
    size_t written = 0;
    record[0] = skips ? OFFER_DIGEST : OFFER_CONTENT;
    if (skips) {
        memcpy(record + 1, chunk->digest.bytes, sizeof(chunk->digest.bytes));
    }

    const int rc = client_call_write(call, record + q->record_sent, size - q->record_sent, &written);
    if (!skips && written != 0) {
        const size_t kind_size = q->record_sent == 0 ? 1 : 0;
        *sent_bytes += written - kind_size;
    }
    q->record_sent += written;
    if (q->record_sent == size) {
        *chunk = (struct queued_chunk){.stored = chunk->stored};
        q->record_sent = 0;
        q->sent++;
        if (skips) {
            q->skipped++;
        }
    }
    return rc;
}

static int send_records(struct offer_queue *q, struct client_op *call, uint64_t *sent_bytes) {
    while (q->sent < q->cut) {
        if (!is_ready(q)) {
            return CLIENT_PENDING;
        }
        TRY(send_record(q, call, sent_bytes));
    }
    return 0;
}

/* An attempt that skips more than all earlier ones shows progress, so the upload may retry for as long as that lasts.
 */
int offer_queue_send(struct offer_queue *q, struct client_op *call, uint64_t *sent_bytes) {
    const int rc = send_records(q, call, sent_bytes);
    if (q->skipped > q->skipped_max) {
        q->skipped_max = q->skipped;
        client_call_note_progress(call);
    }
    return rc;
}
