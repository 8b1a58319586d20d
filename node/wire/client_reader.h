/* What a node reads of a client: messages of client.h, one after the other, from a stream that is cut anywhere.
 *
 * Of a DATA message nothing is kept but its head: its bytes are handed on as they come, in as many messages as that
 * takes. Every other message is short, and kept until it is whole. */
#ifndef SHOAL_CLIENT_READER_H
#define SHOAL_CLIENT_READER_H

#include "node/wire/client.h"

/* Bytes of a frame that is not DATA. Only a system part makes one longer than CLIENT_QUESTION_SHORT. */
#define CLIENT_QUESTION_SHORT 4096
#define CLIENT_QUESTION_MAX (CLIENT_QUESTION_SHORT + SYSTEM_SUMMARY_MAX + SYSTEM_DETAILS_MAX)

struct client_reader {
    struct frame_reader frames;
    size_t left; /* bytes to come of the DATA message that was begun */
};

/* What m points to is valid during the call only. */
typedef int client_sink(void *ctx, const struct client_message *m);

void client_reader_init(struct client_reader *r);
void client_reader_release(struct client_reader *r);
/* Stops at the first error of the sink and returns it. ERR_PROTOCOL for what is no message; after an error only
 * client_reader_release is left. */
int client_reader_add(struct client_reader *r, const uint8_t *bytes, size_t size, client_sink *sink, void *ctx);

#endif
