/* Downloads the segments of a job's standard input, verifies them and writes them to the command's pipe. */
#include "cli/jobs/runner/stdin_feeder.h"

#include <errno.h>
#include <unistd.h>

#include "cli/jobs/polled.h"
#include "node/system/system.h"

#define SIGNATURE_SIZE sizeof(struct shoal_job_signature)
#define DELAY_MIN_MS 5
#define DELAY_MAX_MS 250

void stdin_feeder_init(struct stdin_feeder *f, struct shoal *shoal, const struct shoal_attempt *attempt,
                       const char *nonce, int fd) {
    *f = (struct stdin_feeder){.shoal = shoal,
                               .key = &attempt->key,
                               .stream = {.files = attempt->job_files, .nonce = nonce},
                               .fd = fd,
                               .delay_ms = DELAY_MIN_MS};
    buf_init(&f->file, SIGNATURE_SIZE + STDIN_SEGMENT_MAX);
}

void stdin_feeder_release(struct stdin_feeder *f) {
    sys_close(f->fd);
    f->fd = -1;
    shoal_op_free(f->op);
    f->op = NULL;
    buf_release(&f->file);
}

int stdin_feeder_fd(const struct stdin_feeder *f) {
    return f->written > 0 ? f->fd : -1;
}

static void poll_download(struct stdin_feeder *f) {
    const uint8_t *bytes;
    size_t size;
    int rc;

    while ((rc = shoal_read(f->op, &bytes, &size)) == 0 && !f->file.error) {
        buf_append(&f->file, bytes, size);
    }
    if (rc == SHOAL_PENDING) {
        return;
    }
    shoal_op_free(f->op);
    f->op = NULL;
    if (rc < 0 || f->file.error == SHOAL_ERR_NOMEM) {
        f->due_ms = shoal_now_ms() + f->delay_ms;
        f->delay_ms = earlier_ms(f->delay_ms + f->delay_ms / 2, DELAY_MAX_MS);
    } else if (f->file.error || !stdin_stream_accept(&f->stream, f->key, f->file.bytes, f->file.size)) {
        f->forged = true;
    } else if (f->file.size == SIGNATURE_SIZE) {
        stdin_feeder_release(f);
    } else {
        f->written = SIGNATURE_SIZE;
        f->delay_ms = DELAY_MIN_MS;
    }
}

static void write_pipe(struct stdin_feeder *f) {
    const ssize_t size = write(f->fd, f->file.bytes + f->written, f->file.size - f->written);
    if (size >= 0) {
        f->written += (size_t)size;
        if (f->written >= f->file.size) {
            f->written = 0;
        }
    } else if (errno == EPIPE) {
        stdin_feeder_release(f);
    }
}

uint64_t stdin_feeder_step(struct stdin_feeder *f) {
    if (f->op) {
        poll_download(f);
    }
    if (stdin_feeder_fd(f) >= 0) {
        write_pipe(f);
    }
    if (f->fd < 0 || f->forged) {
        return SHOAL_FOREVER;
    }
    if (f->op || f->written > 0) {
        return SHOAL_FOREVER;
    }

    if (shoal_now_ms() >= f->due_ms) {
        buf_clear(&f->file);
        f->op = polled(stdin_stream_get(&f->stream, f->shoal));
    }
    return f->op ? SHOAL_FOREVER : f->due_ms;
}
