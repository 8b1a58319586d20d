/* A ring of frames in a local file, for output that the swarm has not taken yet. When full, it drops the oldest. */
#include "cli/jobs/runner/log_spool.h"

#include <fcntl.h>
#include <unistd.h>

#include "cli/jobs/log_format.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define SPOOL_NAME "spool"
#define FRAME_SIZE_MAX (LOG_FRAME_HEADER_SIZE + LOG_FRAME_MAX)

/* Returns how many of `size` bytes lie before the end of the file. */
static size_t first_part(const struct log_spool *s, uint64_t at, size_t size) {
    const uint64_t left = s->capacity - at % s->capacity;
    return (size_t)MIN(size, left);
}

static bool read_at(const struct log_spool *s, uint64_t at, uint8_t *out, size_t size) {
    const size_t first = first_part(s, at, size);
    if (pread(s->fd, out, first, (off_t)(at % s->capacity)) != (ssize_t)first) {
        return false;
    }
    if (first == size) {
        return true;
    }
    return pread(s->fd, out + first, size - first, 0) == (ssize_t)(size - first);
}

static bool write_at(const struct log_spool *s, uint64_t at, const uint8_t *bytes, size_t size) {
    const size_t first = first_part(s, at, size);
    if (pwrite(s->fd, bytes, first, (off_t)(at % s->capacity)) != (ssize_t)first) {
        return false;
    }
    if (first == size) {
        return true;
    }
    return pwrite(s->fd, bytes + first, size - first, 0) == (ssize_t)(size - first);
}

/* Returns the size of the oldest frame, or 0 if it is unreadable. */
static size_t oldest_size(const struct log_spool *s) {
    uint8_t header[LOG_FRAME_HEADER_SIZE];
    if (!read_at(s, s->head, header, sizeof(header))) {
        return 0;
    }
    const size_t size = sizeof(header) + get_u32(header + LOG_AT_SIZE);
    const bool is_valid = size <= FRAME_SIZE_MAX && size <= s->tail - s->head;
    return is_valid ? size : 0;
}

/* An empty spool starts again at offset 0, so that the file grows only as far as the waiting output does. */
static void drop_oldest(struct log_spool *s, size_t size) {
    s->head += size;
    if (size == 0 || log_spool_is_empty(s)) {
        s->head = s->tail = 0;
    }
}

bool log_spool_is_full(const struct log_spool *s) {
    return s->tail - s->head + FRAME_SIZE_MAX > s->capacity;
}

void log_spool_push(struct log_spool *s, const uint8_t *frame, size_t size) {
    CHECK(size <= FRAME_SIZE_MAX && s->capacity >= FRAME_SIZE_MAX);
    if (s->fd < 0) {
        s->fd = openat(s->directory, SPOOL_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        (void)unlinkat(s->directory, SPOOL_NAME, 0);
    }
    while (s->tail - s->head + size > s->capacity) {
        drop_oldest(s, oldest_size(s));
    }
    if (write_at(s, s->tail, frame, size)) {
        s->tail += size;
    }
}

void log_spool_pop(struct log_spool *s, struct buf *out) {
    uint8_t frame[FRAME_SIZE_MAX];
    CHECK(!log_spool_is_empty(s));
    size_t size = oldest_size(s);
    if (size > 0 && read_at(s, s->head, frame, size)) {
        buf_append(out, frame, size);
    } else {
        size = 0;
    }
    drop_oldest(s, size);
}

void log_spool_close(struct log_spool *s) {
    sys_close(s->fd);
    s->fd = -1;
}
