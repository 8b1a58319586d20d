/* Stores an attempt's output in a ring of segments, without blocking the runner.
 *
 * A segment's file is stored again as it grows. A put that has timed out may still be applied later, and must not
 * replace a longer segment then. Every put therefore names the version that it replaces. When that version is unknown,
 * after a failure or when the ring reuses a name, a stat looks it up first. */
#include "cli/jobs/runner/log_writer.h"

#include <string.h>
#include <unistd.h>

#include "cli/jobs/log_format.h"
#include "cli/jobs/polled.h"
#include "crypto/check.h"

#define CLOSE_SIZE ((size_t)16 * 1024) /* a smaller segment is stored again with the next output */
#define RETRY_MS 500
#define STALL_MS 5000

static void begin_segment(struct job_log *w, uint64_t number) {
    uint8_t header[LOG_SEGMENT_HEADER_SIZE] = {LOG_FORMAT};
    put_u64(header + LOG_AT_SEGMENT, number);
    buf_clear(&w->segment);
    buf_append(&w->segment, header, sizeof(header));
    CHECK(!w->segment.error);
    w->number = number;
    w->stored_size = sizeof(header);
    /* In the first round of the ring the name is unused. Later, the version to replace must be looked up first. */
    w->request = number < LOG_RING_SEGMENTS ? JOB_LOG_PUT : JOB_LOG_STAT;
    w->version = (struct shoal_version){0};
}

void job_log_init(struct job_log *w, const struct job_log_params *params) {
    CHECK(params->segment_bytes >= CLOSE_SIZE);
    CHECK(params->segment_bytes + LOG_FRAME_HEADER_SIZE + LOG_FRAME_MAX <= LOG_SEGMENT_MAX);
    *w = (struct job_log){.params = *params,
                          .spool = {.directory = params->spool_directory, .fd = -1, .capacity = params->spool_bytes}};
    buf_init(&w->segment, LOG_SEGMENT_MAX);
    begin_segment(w, 0);
}

void job_log_release(struct job_log *w) {
    shoal_op_free(w->op);
    buf_release(&w->segment);
    log_spool_close(&w->spool);
}

static bool segment_has_space(const struct job_log *w) {
    return !w->segment.bytes[LOG_AT_CLOSED] && !w->segment.error && w->segment.size < w->params.segment_bytes;
}

static bool has_unstored_output(const struct job_log *w) {
    return w->segment.size > w->stored_size || !log_spool_is_empty(&w->spool);
}

/* `frame` has `size` bytes of output after the space for its header. */
static void add_frame(struct job_log *w, enum log_stream stream, uint8_t *frame, size_t size) {
    if (!has_unstored_output(w)) {
        w->progress_ms = shoal_now_ms();
        w->due_ms = w->progress_ms + w->params.delay_ms;
    }
    frame[0] = (uint8_t)stream;
    put_u32(frame + LOG_AT_SIZE, (uint32_t)size);
    put_u64(frame + LOG_AT_OFFSET, w->size_bytes);
    w->size_bytes += size;
    if (log_spool_is_empty(&w->spool) && segment_has_space(w)) {
        buf_append(&w->segment, frame, LOG_FRAME_HEADER_SIZE + size);
    } else {
        log_spool_push(&w->spool, frame, LOG_FRAME_HEADER_SIZE + size);
    }
}

ssize_t job_log_read(struct job_log *w, enum log_stream stream, int fd) {
    uint8_t frame[LOG_FRAME_HEADER_SIZE + LOG_FRAME_MAX];
    const ssize_t size = read(fd, frame + LOG_FRAME_HEADER_SIZE, LOG_FRAME_MAX);
    if (size > 0) {
        add_frame(w, stream, frame, (size_t)size);
    }
    return size;
}

bool job_log_is_busy(const struct job_log *w) {
    return log_spool_is_full(&w->spool) && shoal_now_ms() < w->progress_ms + STALL_MS;
}

static void start_request(struct job_log *w) {
    static const struct shoal_version none;
    char name[LOG_FILE_NAME_SIZE];
    log_segment_name(w->params.folder, w->number, name);
    if (w->request == JOB_LOG_STAT) {
        w->op = polled(shoal_stat(w->params.shoal, name, NULL));
        return;
    }
    w->segment.bytes[LOG_AT_CLOSED] = w->segment.size >= CLOSE_SIZE || w->segment.error;
    w->sent_size = w->segment.size;
    w->op = polled(shoal_put_bytes(w->params.shoal, name, w->segment.bytes, w->segment.size,
                                   SHOAL_OPTIONS(shoal_change_options, .if_version = w->version,
                                                 .if_absent = memcmp(&w->version, &none, sizeof(none)) == 0)));
}

static void segment_stored(struct job_log *w) {
    w->progress_ms = shoal_now_ms();
    w->due_ms = w->progress_ms + w->params.delay_ms;
    w->stored_size = w->sent_size;
    if (w->segment.bytes[LOG_AT_CLOSED]) {
        begin_segment(w, w->number + 1);
    }
}

static void poll_request(struct job_log *w) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(w->op, &file);
    if (rc == SHOAL_PENDING) {
        return;
    }

    w->version = rc == 0 ? file->version : (struct shoal_version){0};
    const bool is_unused_name = w->request == JOB_LOG_STAT && rc == SHOAL_ERR_NOT_FOUND;
    w->status = is_unused_name ? 0 : rc;
    shoal_op_free(w->op);
    w->op = NULL;

    if (w->status != 0) {
        w->request = JOB_LOG_STAT; /* a put that seemed to fail may have changed the version */
        w->due_ms = shoal_now_ms() + RETRY_MS;
    } else if (w->request == JOB_LOG_STAT) {
        w->request = JOB_LOG_PUT;
    } else {
        segment_stored(w);
    }
}

uint64_t job_log_step(struct job_log *w) {
    if (w->op) {
        poll_request(w);
    }
    while (!log_spool_is_empty(&w->spool) && segment_has_space(w)) {
        log_spool_pop(&w->spool, &w->segment);
    }
    if (!has_unstored_output(w)) {
        return SHOAL_FOREVER;
    }

    const bool is_urgent = w->status == 0 && !segment_has_space(w);
    if (!w->op && (shoal_now_ms() >= w->due_ms || is_urgent)) {
        /* A put that cannot be started is retried after a pause. The put that follows a stat is due at once. */
        w->due_ms = shoal_now_ms() + (w->request == JOB_LOG_PUT ? RETRY_MS : 0);
        start_request(w);
    }
    const uint64_t due_ms = w->op ? SHOAL_FOREVER : w->due_ms;
    if (job_log_is_busy(w)) {
        return earlier_ms(due_ms, w->progress_ms + STALL_MS);
    }
    return due_ms;
}

static bool is_refused(int status) {
    return status == SHOAL_ERR_FULL || status == SHOAL_ERR_DENIED || status == SHOAL_ERR_AUTH ||
           status == SHOAL_ERR_NO_SPACE;
}

bool job_log_flush(struct job_log *w, uint64_t timeout_ms) {
    w->params.delay_ms = w->due_ms = 0;
    w->status = 0;
    w->progress_ms = shoal_now_ms();
    for (;;) {
        const uint64_t due_ms = job_log_step(w);
        const uint64_t now_ms = shoal_now_ms();
        const uint64_t end_ms = w->progress_ms + timeout_ms;
        if (!has_unstored_output(w)) {
            return true;
        }
        if (is_refused(w->status) || now_ms >= end_ms) {
            return false;
        }
        (void)shoal_run(w->params.shoal, due_ms > now_ms ? earlier_ms(due_ms, end_ms) - now_ms : 0);
    }
}
