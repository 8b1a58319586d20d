/* Frames: a 4-byte big-endian length and that many bytes (one CBOR item), on both sealed peer streams and local
 * sockets. The reader keeps at most one partial frame and refuses a length over its limit before it takes any memory
 * for it; memory grows only with bytes that really arrived, unless the owner sets `reserves`. */
#ifndef SHOAL_FRAME_H
#define SHOAL_FRAME_H

#include <stdbool.h>

#include "node/base/blob.h"
#include "node/base/buf.h"

#define FRAME_MAX (2 * 1024 * 1024)
#define FRAME_PREFIX_SIZE 4
#define FRAME_GUEST_MAX 4096 /* before a peer is known to be a member */

struct frame_reader {
    struct buf partial; /* length prefix included */
    size_t limit;       /* may be raised by the owner, up to FRAME_MAX */
    bool reserves; /* set by the owner for a trusted sender: a frame gets all its memory when its length is known */
};

typedef int frame_sink(void *ctx, const uint8_t *frame, size_t size);

void frame_reader_init(struct frame_reader *r, size_t limit);
void frame_reader_release(struct frame_reader *r);
/* Calls sink for every complete frame, in order; stops at its first error and returns it. ERR_PROTOCOL for a length of
 * 0 or over the limit. Whole frames inside `bytes` are passed without copying. The sink may only call
 * frame_reader_keep; after an error the stream is out of step, and only frame_reader_release is left. */
int frame_read(struct frame_reader *r, const uint8_t *bytes, size_t size, frame_sink *sink, void *ctx);
/* Where the next `size` bytes of the stream will be stored; NULL unless all of them fall into reserved memory. A caller
 * that writes them there, and passes that place to frame_read, saves a copy. */
uint8_t *frame_reader_place(const struct frame_reader *r, size_t size);
/* From the sink, at most once: keeps `size` > 0 bytes of its frame. If they make up most of a frame that the reader has
 * gathered, the blob takes the frame's memory over, and the frame is then valid as long as the blob. Otherwise they are
 * copied, as they are if `r` is NULL. NULL if there is no memory. */
struct blob *frame_reader_keep(struct frame_reader *r, const uint8_t *bytes, size_t size);

/* Writing: reserves the prefix, then frame_end fills it in. */
size_t frame_begin(struct buf *b);
void frame_end(struct buf *b, size_t mark); /* sets b->error ERR_TOO_LARGE when over FRAME_MAX */

#endif
