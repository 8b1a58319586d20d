/* Reads an attempt's output from its ring of stored segments. */
#include "cli/jobs/log_reader.h"

#include "cli/jobs/log_format.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"

#define DELAY_MIN_MS 10
#define DELAY_MAX_MS 250

void log_reader_init(struct log_reader *r, const char *folder) {
    *r = (struct log_reader){.delay_ms = DELAY_MIN_MS, .next_at_ms = shoal_now_ms() + DELAY_MIN_MS};
    (void)snprintf(r->folder, sizeof(r->folder), "%s", folder);
}

static int read_segment(struct shoal *shoal, const char *name, struct buf *out, char error[LOG_ERROR_SIZE]) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    struct shoal_op *op = shoal_get(shoal, name, NULL);
    buf_clear(out);
    while ((rc = shoal_read(op, &bytes, &size)) == 0 && !out->error) {
        buf_append(out, bytes, size);
    }
    if (rc < 0) {
        (void)snprintf(error, LOG_ERROR_SIZE, "%s", shoal_op_error(op));
    }
    shoal_op_free(op);
    return rc < 0 ? rc : 0;
}

static int deliver(struct log_reader *r, const struct buf *file, log_sink *sink, void *ctx) {
    for (size_t at = LOG_SEGMENT_HEADER_SIZE; at < file->size;) {
        const uint8_t *frame = file->bytes + at;
        if (file->size - at < LOG_FRAME_HEADER_SIZE) {
            return SHOAL_ERR_PROTOCOL;
        }
        const size_t size = get_u32(frame + LOG_AT_SIZE);
        const uint64_t offset = get_u64(frame + LOG_AT_OFFSET);
        at += LOG_FRAME_HEADER_SIZE;
        if (size > file->size - at || offset > INT64_MAX) {
            return SHOAL_ERR_PROTOCOL;
        }
        if (frame[0] != LOG_STDOUT && frame[0] != LOG_STDERR) {
            return SHOAL_ERR_PROTOCOL;
        }

        if (offset >= r->offset) {
            const uint64_t lost = offset - r->offset;
            r->offset = offset + size;
            if (!sink(ctx, frame[0], file->bytes + at, size, lost)) {
                return SHOAL_ERR_ABORTED;
            }
        }
        at += size;
    }
    return 0;
}

int log_reader_take(struct log_reader *r, const struct buf *file, log_sink *sink, void *ctx) {
    if (file->error == SHOAL_ERR_NOMEM) {
        return SHOAL_ERR_NOMEM;
    }
    if (file->error || file->size < LOG_SEGMENT_HEADER_SIZE || file->bytes[0] != LOG_FORMAT) {
        return SHOAL_ERR_PROTOCOL;
    }

    const uint64_t segment = get_u64(file->bytes + LOG_AT_SEGMENT);
    if (segment > INT64_MAX || segment % LOG_RING_SEGMENTS != r->segment % LOG_RING_SEGMENTS) {
        return SHOAL_ERR_PROTOCOL;
    }
    if (segment < r->segment) {
        return SHOAL_DONE;
    }
    if (segment > r->segment) { /* the ring has overwritten it */
        r->segment = segment - LOG_RING_SEGMENTS + 1;
        return 0;
    }

    TRY(deliver(r, file, sink, ctx));
    if (!file->bytes[LOG_AT_CLOSED]) {
        return SHOAL_DONE;
    }
    r->segment++;
    return 0;
}

int log_reader_poll(struct log_reader *r, struct shoal *shoal, log_sink *sink, void *ctx, char error[LOG_ERROR_SIZE]) {
    const uint64_t offset_before = r->offset;
    char name[LOG_FILE_NAME_SIZE];
    struct buf file;
    int rc = 0;

    buf_init(&file, LOG_SEGMENT_MAX);
    while (rc == 0) {
        log_segment_name(r->folder, r->segment, name);
        rc = read_segment(shoal, name, &file, error);
        if (rc != 0) {
            break;
        }
        rc = log_reader_take(r, &file, sink, ctx);
        if (rc < 0) {
            (void)snprintf(error, LOG_ERROR_SIZE, "%.300s: %s", name,
                           rc == SHOAL_ERR_PROTOCOL ? "the log is corrupt, or was written by a newer release"
                                                    : shoal_status_text(rc));
        }
    }
    buf_release(&file);

    /* A quiet log is polled less and less often. */
    r->delay_ms = r->offset != offset_before ? DELAY_MIN_MS : r->delay_ms + r->delay_ms / 2;
    r->delay_ms = MIN(r->delay_ms, DELAY_MAX_MS);
    r->next_at_ms = shoal_now_ms() + r->delay_ms;
    const bool is_at_end = rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND;
    return is_at_end ? 0 : rc;
}
