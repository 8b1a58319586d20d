/* The asking side of the client protocol, without IO: it is fed bytes, and gives answers. Commands that block, and
 * users of a simulated node, are small drivers of it.
 *
 *   client_ask ─▶ (send what it appended) ─▶ { client_room, receive there, client_received, client_next* }*
 *
 * One question at a time; the next one when client_is_over. */
#ifndef SHOAL_CLIENT_SIDE_H
#define SHOAL_CLIENT_SIDE_H

#include "node/wire/client.h"

struct client_side {
    struct buf in;
    size_t at;              /* of the next message in it */
    enum client_kind asked; /* NOTHING: nothing yet */
    bool headed, over;
};

void client_side_init(struct client_side *c);
void client_side_release(struct client_side *c);

/* A question, or a part of the stream that belongs to one: appends its frame. */
void client_ask(struct client_side *c, const struct client_message *m, struct buf *out);
/* For those who have the question's frame at hand already. */
void client_asked(struct client_side *c, enum client_kind question);

/* Where to receive, and how much at most; NULL: there is no memory for it. What client_next gave is not valid after it.
 */
uint8_t *client_room(struct client_side *c, size_t *ret_size);
void client_received(struct client_side *c, size_t size);
/* 0; ERR_NOT_FOUND: more has to be received first; ERR_PROTOCOL: no answer to what was asked. ret_rows may be NULL. */
int client_next(struct client_side *c, struct client_message *ret_message, struct rows_reader *ret_rows);
/* The last answer has come: a RESULT, or what the question is answered with. */
bool client_is_over(const struct client_side *c);

#endif
