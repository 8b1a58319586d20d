/* The chunks of an upload between its caller and its PUT. Each waits here until the node has responded to the offer of
 * its digest (node/wire/offer.h). The offers are children of the upload. */
#ifndef SHOAL_CLIENT_OFFER_QUEUE_INTERNAL_H
#define SHOAL_CLIENT_OFFER_QUEUE_INTERNAL_H

#include "cli/lib/core/link/call.h"
#include "crypto/digest.h"

#define OFFER_QUEUE_CHUNKS 4

/* It starts as zeros, apart from the first two members. */
struct offer_queue {
    struct client_op *upload;
    struct client_text name;
    struct queued_chunk {
        uint8_t *stored; /* the header and the content */
        size_t size;     /* of the content */
        struct digest digest;
        struct client_op *offer; /* NULL once it has a response */
        bool is_known;
    } chunks[OFFER_QUEUE_CHUNKS];
    uint64_t sent, cut;            /* chunks */
    size_t record_sent;            /* bytes of the next chunk's record */
    uint64_t skipped, skipped_max; /* chunks, in this attempt and in the best one */
};

void offer_queue_release(struct offer_queue *q);
/* Drops all chunks, because the upload starts again. */
void offer_queue_clear(struct offer_queue *q);
bool offer_queue_is_full(const struct offer_queue *q);
/* Returns the number of bytes that it has taken. These two may fail the upload. */
size_t offer_queue_add(struct offer_queue *q, const uint8_t *bytes, size_t size);
/* The content is complete. */
void offer_queue_end(struct offer_queue *q);
/* Writes records to the PUT, and adds their content to *sent_bytes. Returns 0 when no complete chunk is left, and
 * otherwise as client_call_write. */
int offer_queue_send(struct offer_queue *q, struct client_op *call, uint64_t *sent_bytes);

#endif
