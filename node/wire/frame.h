/*
 * Framing for peer and client connections: a 4-byte big-endian length, followed by that many bytes with one CBOR item.
 * The reader buffers at most one partial frame. It rejects a length over its limit before allocating anything, and its
 * memory grows only with the bytes received, unless the owner sets `reserves`.
 */
#ifndef SHOAL_FRAME_H
#define SHOAL_FRAME_H

#include <stdbool.h>

#include "node/base/blob.h"
#include "node/base/buf.h"

#define FRAME_MAX (2 * 1024 * 1024)
#define FRAME_PREFIX_SIZE 4
#define FRAME_UNAUTHENTICATED_MAX 4096 /* before a peer is known to be a member */

struct frame_reader {
    struct buf partial; /* length prefix included */
    size_t limit;       /* may be raised by the owner, up to FRAME_MAX */
    bool reserves;      /* for a trusted sender: allocate the whole frame once its length is known */
};

typedef int frame_sink(void *ctx, const uint8_t *frame, size_t size);

void frame_reader_init(struct frame_reader *r, size_t limit);
void frame_reader_release(struct frame_reader *r);
/*
 * Calls `sink` for every complete frame, in order, and stops at its first error. Returns that error, or ERR_PROTOCOL
 * for a length of 0 or over the limit. Frames that are complete within `bytes` are not copied. The sink may call only
 * frame_reader_keep() on the reader. After an error, only frame_reader_release() may be called.
 */
int frame_read(struct frame_reader *r, const uint8_t *bytes, size_t size, frame_sink *sink, void *ctx);
/* Where the next `size` bytes of the stream will be stored; NULL unless all of them fall into reserved memory. A caller
 * that writes them there, and passes that place to frame_read, saves a copy. */
uint8_t *frame_reader_place(const struct frame_reader *r, size_t size);
/*
 * Keeps `size` > 0 bytes of the current frame. The sink may call it at most once. If the bytes make up most of a
 * buffered frame, the blob takes over the buffer, and the frame stays valid as long as the blob. Otherwise, or if `r`
 * is NULL, they are copied. Returns NULL if memory runs out.
 */
struct blob *frame_reader_keep(struct frame_reader *r, const uint8_t *bytes, size_t size);

/* Reserves the length prefix of a new frame. Pass the result to frame_end(), which fills it in. */
size_t frame_begin(struct buf *b);
void frame_end(struct buf *b, size_t mark); /* sets b->error ERR_TOO_LARGE when over FRAME_MAX */

#endif
