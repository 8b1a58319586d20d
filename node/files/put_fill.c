/* The buffer in which a put gathers its next chunk. */
#include "node/files/put_internal.h"

#define WHOLE_BUFFERS_MAX 8

/* A put stays among the oldest until it ends, so the whole buffers need no count. */
static bool is_among_oldest(const struct files_put *p) {
    const struct files_put *other = TAILQ_FIRST(&p->files->puts);
    for (unsigned i = 1; i < WHOLE_BUFFERS_MAX && other != p; i++) {
        other = TAILQ_NEXT(other, link);
    }
    return other == p;
}

/* A buffer that grows is copied several times. Only a few puts get a whole one, because a client may stall while it
 * is almost empty, and the limits on memory count only its content. */
void put_begin_fill(struct files_put *p) {
    if (buf_extend(&p->fill, p->cut && is_among_oldest(p) ? CHUNK_STORED_MAX : CHUNK_HEADER_SIZE)) {
        p->fill.size = CHUNK_HEADER_SIZE;
    }
}
