/* Reads the output of one attempt from the swarm, while it runs or afterwards. log_format.h describes the files. */
#ifndef SHOAL_JOB_LOG_READER_H
#define SHOAL_JOB_LOG_READER_H

#include "cli/lib/shoal.h"
#include "node/base/buf.h"

enum log_stream { LOG_STDOUT = 1, LOG_STDERR = 2 };

/* Receives the next bytes of a stream. `lost` counts the bytes of both streams that were dropped just before them.
 * Returns false to stop reading. */
typedef bool log_sink(void *ctx, enum log_stream stream, const uint8_t *bytes, size_t size, uint64_t lost);

/* It owns no resources, so it needs no release. */
struct log_reader {
    char folder[SHOAL_NAME_MAX + 1];
    uint64_t segment;    /* the one to read next */
    uint64_t offset;     /* bytes of both streams that were delivered or lost */
    uint64_t next_at_ms; /* when to call log_reader_poll again while the attempt runs */
    uint64_t delay_ms;
};

/* `folder` is the attempt's log folder, with its final slash. */
void log_reader_init(struct log_reader *r, const char *folder);
/* Delivers all stored output that has not been delivered, and does not wait for more. An agent stores the last output
 * before it commits the result, so one call after the result completes the log. Returns 0, SHOAL_ERR_ABORTED if the
 * sink has returned false, or another error; shoal_error has no message for it, `error` has. A retry is safe. */
#define LOG_ERROR_SIZE 512
int log_reader_poll(struct log_reader *r, struct shoal *shoal, log_sink *sink, void *ctx, char error[LOG_ERROR_SIZE]);
/* One step of that, for a caller that must not block: delivers from the file of the segment `r->segment`. Returns 0 if
 * a further segment may follow, SHOAL_DONE, or an error. */
int log_reader_take(struct log_reader *r, const struct buf *file, log_sink *sink, void *ctx);

#endif
