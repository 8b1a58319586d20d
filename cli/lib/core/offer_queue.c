#include "cli/lib/core/offer_queue_internal.h"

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
    for (struct queued_chunk *c = q->chunks; c < q->chunks + OFFER_QUEUE_CHUNKS; c++) {
        client_op_free(c->offer);
        *c = (struct queued_chunk){.stored = c->stored};
    }
    q->sent = q->cut = q->skipped = q->record_sent = 0;
}

bool offer_queue_is_full(const struct offer_queue *q) {
    return q->cut - q->sent == OFFER_QUEUE_CHUNKS;
}

/* An offer may wait behind the content of earlier chunks, so it has the timeout of a stream. */
static void cut(struct offer_queue *q) {
    struct queued_chunk *c = &q->chunks[q->cut++ % OFFER_QUEUE_CHUNKS];
    struct client_message m = {.kind = CLIENT_OFFER, .u.put.name = q->name};
    if (q->is_unsupported) {
        return;
    }
    chunk_header_encode(c->stored, 0, c->size);
    digest_of(c->stored, CHUNK_HEADER_SIZE + c->size, &c->digest);
    m.u.put.digest = c->digest;
    c->offer = client_call(
        q->upload->client, q->upload,
        &(const struct client_call_params){.request = &m, .verb = "put", .idle_timeout_ms = CLIENT_STREAM_TIMEOUT_MS});
    if (!c->offer) {
        client_op_fail_as(q->upload, NULL);
    }
}

size_t offer_queue_add(struct offer_queue *q, const uint8_t *bytes, size_t size) {
    struct queued_chunk *c = &q->chunks[q->cut % OFFER_QUEUE_CHUNKS];
    if (!c->stored) {
        c->stored = malloc(CHUNK_STORED_MAX);
    }
    if (!c->stored) {
        client_op_fail_as(q->upload, NULL);
        return 0;
    }
    if (offer_queue_is_full(q)) {
        return 0;
    }
    size = MIN(size, CHUNK_PLAIN_MAX - c->size);
    memcpy(c->stored + CHUNK_HEADER_SIZE + c->size, bytes, size);
    c->size += size;
    if (c->size == CHUNK_PLAIN_MAX) {
        cut(q);
    }
    return size;
}

void offer_queue_end(struct offer_queue *q) {
    if (!offer_queue_is_full(q) && q->chunks[q->cut % OFFER_QUEUE_CHUNKS].size > 0) {
        cut(q);
    }
}

bool offer_queue_is_ready(struct offer_queue *q) {
    struct queued_chunk *c = &q->chunks[q->sent % OFFER_QUEUE_CHUNKS];
    const struct client_message *m;
    if (!c->offer) {
        return q->sent < q->cut;
    }
    if (c->offer->status == CLIENT_PENDING) {
        return false;
    }
    const int rc = client_call_next(c->offer, &m, NULL);
    if (rc != 0 && rc != ERR_VERSION) {
        client_op_fail_as(q->upload, c->offer);
        return false;
    }
    c->is_known = rc == 0 && m->u.result.size == c->size;
    q->is_unsupported |= rc != 0 && !q->is_decided;
    q->is_decided = true;
    client_op_free(c->offer);
    c->offer = NULL;
    return true;
}

/* The kind of a record replaces the last byte of the chunk's header. */
static int send_record(struct offer_queue *q, struct client_op *call, uint64_t *sent_bytes) {
    struct queued_chunk *c = &q->chunks[q->sent % OFFER_QUEUE_CHUNKS];
    const bool skips = c->is_known && !q->is_unsupported;
    const size_t size = skips ? OFFER_DIGEST_RECORD_SIZE : 1 + c->size;
    uint8_t *record = c->stored + CHUNK_HEADER_SIZE - 1;
    size_t written = 0;
    record[0] = skips ? OFFER_DIGEST : OFFER_CONTENT;
    if (skips) {
        memcpy(record + 1, c->digest.bytes, sizeof(c->digest.bytes));
    }
    if (q->is_unsupported && q->record_sent == 0) {
        q->record_sent = 1; /* a plain upload has no kinds */
    }

    const int rc = client_call_write(call, record + q->record_sent, size - q->record_sent, &written);
    if (!skips && written != 0) {
        *sent_bytes += written - (q->record_sent == 0);
    }
    q->record_sent += written;
    if (q->record_sent == size) {
        *c = (struct queued_chunk){.stored = c->stored};
        q->record_sent = 0;
        q->sent++;
        q->skipped += skips;
    }
    return rc;
}

static int send_records(struct offer_queue *q, struct client_op *call, uint64_t *sent_bytes) {
    while (q->sent < q->cut) {
        if (!offer_queue_is_ready(q)) {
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
