#include "node/client/client_side.h"

#include "crypto/check.h"
#include "crypto/errors.h"

#define PREFIX_SIZE 4
#define RECEIVE_SIZE (64u * 1024) /* at once, while nothing larger is known to come */

void client_side_init(struct client_side *c) {
    *c = (struct client_side){.asked = CLIENT_NOTHING};
    buf_init(&c->in, PREFIX_SIZE + FRAME_MAX + RECEIVE_SIZE);
}

void client_side_release(struct client_side *c) {
    buf_release(&c->in);
}

void client_asked(struct client_side *c, enum client_kind question) {
    CHECK(client_answer(question) != CLIENT_NOTHING);
    c->asked = question;
    c->headed = c->over = false;
}

void client_ask(struct client_side *c, const struct client_message *m, struct buf *out) {
    if (m->kind != CLIENT_DATA && m->kind != CLIENT_END) {
        client_asked(c, m->kind);
    }
    client_encode(m, out);
}

/* The size of the next frame, as far as it is known: 0 is none. */
static size_t frame_size(const struct client_side *c) {
    return c->in.size - c->at >= PREFIX_SIZE ? get_u32(c->in.bytes + c->at) : 0;
}

uint8_t *client_room(struct client_side *c, size_t *ret_size) {
    buf_drop_front(&c->in, c->at);
    c->at = 0;
    size_t whole = PREFIX_SIZE + frame_size(c), missing = whole > c->in.size ? whole - c->in.size : 0;
    *ret_size = missing > RECEIVE_SIZE ? missing : RECEIVE_SIZE;
    uint8_t *room = buf_extend(&c->in, *ret_size);
    c->in.size -= room ? *ret_size : 0; /* client_received says how much of it is used */
    return room;
}

void client_received(struct client_side *c, size_t size) {
    CHECK(size <= c->in.capacity - c->in.size);
    c->in.size += size;
}

/* The answers to a question come in an order. */
static bool is_due(struct client_side *c, enum client_kind got) {
    if (c->asked == CLIENT_NOTHING || c->over) {
        return false;
    }
    bool reads = client_answer(c->asked) == CLIENT_HEAD;
    bool several = client_answer(c->asked) == CLIENT_CHANGES || c->asked == CLIENT_COMMIT;
    c->over = got == CLIENT_RESULT || (reads ? got == CLIENT_END : !several);
    if (got == CLIENT_RESULT) {
        return true;
    }
    if (!reads || !c->headed) {
        c->headed = true;
        return got == client_answer(c->asked);
    }
    return got == CLIENT_DATA || got == CLIENT_END;
}

int client_next(struct client_side *c, struct client_message *ret_message, struct rows_reader *ret_rows) {
    size_t size = frame_size(c);
    if (c->in.size - c->at < PREFIX_SIZE) {
        return ERR_NOT_FOUND;
    }
    if (size == 0 || size > FRAME_MAX) {
        return ERR_PROTOCOL;
    }
    if (c->in.size - c->at - PREFIX_SIZE < size) {
        return ERR_NOT_FOUND;
    }
    int rc = client_decode(c->in.bytes + c->at + PREFIX_SIZE, size, ret_message, ret_rows);
    c->at += PREFIX_SIZE + size;
    return rc ? rc : is_due(c, ret_message->kind) ? 0 : ERR_PROTOCOL;
}

bool client_is_over(const struct client_side *c) {
    return c->over;
}
