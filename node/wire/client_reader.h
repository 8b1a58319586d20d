/*
 * Parses a client's byte stream, split at arbitrary points, into the messages of client.h.
 *
 * The content of a DATA message is not buffered: it is passed on as it arrives, as several DATA messages if necessary.
 * All other messages are short, and are buffered until they are complete.
 */
#ifndef SHOAL_CLIENT_READER_H
#define SHOAL_CLIENT_READER_H

#include "node/wire/client.h"

/* Size limits of a frame other than DATA. Only a system part or a filter makes one exceed CLIENT_REQUEST_SHORT. */
#define CLIENT_REQUEST_SHORT 4096
#define CLIENT_REQUEST_MAX (CLIENT_REQUEST_SHORT + SYSTEM_SUMMARY_MAX + SYSTEM_DETAILS_MAX)
_Static_assert(FEED_FILTER_MAX + CLIENT_REQUEST_SHORT / 2 <= CLIENT_REQUEST_MAX, "a request holds any filter");

struct client_reader {
    struct frame_reader frames;
    size_t left; /* bytes of the current DATA message that have not arrived yet */
};

/* The message and its pointers are valid only during the call. An unknown request has the kind CLIENT_NOTHING. */
typedef int client_sink(void *ctx, const struct client_message *m);

void client_reader_init(struct client_reader *r);
void client_reader_release(struct client_reader *r);
/*
 * Calls `sink` for each message, and stops at its first error. Returns that error, or ERR_PROTOCOL for malformed input.
 * After an error, only client_reader_release() may be called.
 */
int client_reader_add(struct client_reader *r, const uint8_t *bytes, size_t size, client_sink *sink, void *ctx);

#endif
