/* A leftover is an operation that has lost its client, or has reported a failure, and still waits for a disk or a peer.
 * No request pays for its memory any longer. A client that gives up and retries would therefore pass every limit, so
 * the node counts leftovers, and refuses further requests while it has too many (I13). */
#ifndef SHOAL_LEFTOVER_H
#define SHOAL_LEFTOVER_H

#include <stddef.h>

#include "crypto/check.h"

#define LEFTOVER_OVERHEAD_BYTES ((size_t)8 * 1024) /* covers the state of an operation and of its calls */

struct leftover { /* All zero: the operation is no leftover. */
    size_t *sum_bytes;
    size_t bytes;
};

/* Adds the operation to `*sum_bytes`, unless it is there already. Its commands keep `content_bytes`. */
static inline void leftover_begin(struct leftover *l, size_t *sum_bytes, size_t content_bytes) {
    if (!l->sum_bytes) {
        *l = (struct leftover){.sum_bytes = sum_bytes, .bytes = LEFTOVER_OVERHEAD_BYTES + content_bytes};
        *sum_bytes += l->bytes;
    }
}

/* Call it when the operation is freed, whether it is a leftover or not. */
static inline void leftover_end(const struct leftover *l) {
    if (l->sum_bytes) {
        CHECK(*l->sum_bytes >= l->bytes);
        *l->sum_bytes -= l->bytes;
    }
}

#endif
