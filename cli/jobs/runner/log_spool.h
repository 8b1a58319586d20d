/* A bounded queue of log frames in a local file. When it is full, it drops its oldest frames. */
#ifndef SHOAL_JOB_LOG_SPOOL_H
#define SHOAL_JOB_LOG_SPOOL_H

#include <stdbool.h>

#include "node/base/buf.h"

struct log_spool {
    int directory;     /* not owned; the file is created there on first use */
    int fd;            /* -1 at first */
    uint64_t capacity; /* bytes; at least one frame */
    uint64_t head, tail;
};

static inline bool log_spool_is_empty(const struct log_spool *s) {
    return s->head == s->tail;
}
/* Whether a frame of the largest size would push out another. */
bool log_spool_is_full(const struct log_spool *s);
/* A frame that cannot be written, as on a full disk, is dropped. */
void log_spool_push(struct log_spool *s, const uint8_t *frame, size_t size);
/* Moves the oldest frame to the end of `out`. After a read error it drops all frames instead. */
void log_spool_pop(struct log_spool *s, struct buf *out);
void log_spool_close(struct log_spool *s);

#endif
