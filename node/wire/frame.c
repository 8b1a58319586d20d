/* Length-prefixed frames. A frame that arrives whole is delivered in place, and any other is gathered in a buffer. */
#include "node/wire/frame.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

void frame_reader_init(struct frame_reader *r, size_t limit) {
    CHECK(limit > 0);
    CHECK(limit <= FRAME_MAX);
    r->limit = limit;
    r->reserves = false;
    /* The owner may raise r->limit once it knows the peer, so the buffer must allow the largest frame. */
    buf_init(&r->partial, FRAME_PREFIX_SIZE + FRAME_MAX);
}

void frame_reader_release(struct frame_reader *r) {
    buf_release(&r->partial);
}

/* Returns the bytes needed to complete the length prefix or, once that is known, the frame. */
static int partial_missing(const struct frame_reader *r, size_t *ret_missing) {
    size_t have = r->partial.size;
    if (have < FRAME_PREFIX_SIZE) {
        *ret_missing = FRAME_PREFIX_SIZE - have;
        return 0;
    }
    size_t length = get_u32(r->partial.bytes);
    if (length == 0 || length > r->limit) {
        return ERR_PROTOCOL;
    }
    CHECK(have <= FRAME_PREFIX_SIZE + length);
    *ret_missing = FRAME_PREFIX_SIZE + length - have;
    return 0;
}

static int partial_deliver(struct frame_reader *r, frame_sink *sink, void *ctx) {
    CHECK(r->partial.size > FRAME_PREFIX_SIZE);
    int rc = sink(ctx, r->partial.bytes + FRAME_PREFIX_SIZE, r->partial.size - FRAME_PREFIX_SIZE);
    buf_release(&r->partial);
    return rc;
}

static int partial_reserve(struct frame_reader *r, size_t missing) {
    if (!r->reserves) {
        return r->partial.error;
    }
    if (buf_extend(&r->partial, missing)) {
        r->partial.size -= missing;
    }
    return r->partial.error;
}

uint8_t *frame_reader_place(const struct frame_reader *r, size_t size) {
    size_t missing = 0;
    if (!r->reserves || r->partial.size < FRAME_PREFIX_SIZE) {
        return NULL;
    }
    if (partial_missing(r, &missing) != 0) {
        return NULL;
    }
    if (size > missing || size > r->partial.capacity - r->partial.size) {
        return NULL;
    }
    return r->partial.bytes + r->partial.size;
}

struct blob *frame_reader_keep(struct frame_reader *r, const uint8_t *bytes, size_t size) {
    uint8_t *memory;
    CHECK(size > 0);
    /* Take over the reader's buffer instead of copying, if that wastes at most an eighth of it. */
    const bool fills_buffer = r && r->partial.size > 0 && size >= r->partial.capacity - r->partial.capacity / 8;
    if (fills_buffer) {
        size_t at = (size_t)(bytes - r->partial.bytes);
        size_t gathered;
        buf_detach(&r->partial, &memory, &gathered);
        CHECK(at < gathered && size <= gathered - at);
        return blob_take_part(memory, memory + at, size);
    }

    memory = malloc(size);
    if (!memory) {
        return NULL;
    }
    memcpy(memory, bytes, size);
    return blob_take(memory, size);
}

/* Appends input up to the end of the partial frame, and delivers the frame if it is complete. */
static int partial_feed(struct frame_reader *r, const uint8_t *bytes, size_t size, size_t *ret_used, frame_sink *sink,
                        void *ctx) {
    size_t missing = 0;
    TRY(partial_missing(r, &missing));
    CHECK(missing > 0);
    size_t take = MIN(missing, size);
    if (bytes == frame_reader_place(r, take)) {
        r->partial.size += take;
    } else {
        buf_append(&r->partial, bytes, take);
    }
    if (r->partial.error) {
        return r->partial.error;
    }

    *ret_used = take;
    TRY(partial_missing(r, &missing));
    if (missing > 0) {
        return partial_reserve(r, missing);
    }
    return partial_deliver(r, sink, ctx);
}

/* Returns the length of a complete frame at the start of the input, or 0 if there is none. */
static size_t whole_frame(const struct frame_reader *r, const uint8_t *bytes, size_t size) {
    if (r->partial.size > 0 || size < FRAME_PREFIX_SIZE) {
        return 0;
    }
    size_t length = get_u32(bytes);
    if (length > r->limit || length > size - FRAME_PREFIX_SIZE) {
        return 0;
    }
    return length;
}

int frame_read(struct frame_reader *r, const uint8_t *bytes, size_t size, frame_sink *sink, void *ctx) {
    CHECK(r->limit > 0);
    CHECK(r->limit <= FRAME_MAX);
    for (size_t at = 0; at < size;) {
        size_t length = whole_frame(r, bytes + at, size - at);
        if (length > 0) {
            TRY(sink(ctx, bytes + at + FRAME_PREFIX_SIZE, length));
            at += FRAME_PREFIX_SIZE + length;
            continue;
        }
        size_t used = 0;
        TRY(partial_feed(r, bytes + at, size - at, &used, sink, ctx));
        at += used;
    }
    return 0;
}

size_t frame_begin(struct buf *b) {
    size_t mark = b->size;
    uint8_t *prefix = buf_extend(b, FRAME_PREFIX_SIZE);
    if (prefix) {
        put_u32(prefix, 0);
    }
    return mark;
}

void frame_end(struct buf *b, size_t mark) {
    if (b->error) {
        return;
    }
    CHECK(b->size > FRAME_PREFIX_SIZE);
    CHECK(mark < b->size - FRAME_PREFIX_SIZE);
    size_t length = b->size - FRAME_PREFIX_SIZE - mark;
    if (length > FRAME_MAX) {
        b->error = ERR_TOO_LARGE;
        return;
    }
    put_u32(b->bytes + mark, (uint32_t)length);
}
