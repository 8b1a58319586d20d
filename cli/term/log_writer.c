/* A thread writes the lines. It ends when the queue is empty, so an idle process has none.
 *
 * Processes that share an output hold its lock from the first byte of a line to the last. A line that a full disk has
 * interrupted is thus finished later, and no other line comes between its parts. */
#include "cli/term/log_writer.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/system/log_output.h"
#include "node/system/system.h"
#include "node/system/threads.h"

#define GATHER_MS 10 /* after each write; a killed process loses the lines of this time */
#define RETRY_MS 1000
#define CLOSE_STALL_MS 3000 /* without any written line */
#define CLOSE_BRIEF_MS 250  /* for a reader that had paused before; 'serve' stops its processes in turn */
#define CLOSE_WAIT_MS 15000

static const unsigned waits_ms[] = {[LOG_SOON] = 0, [LOG_NOW] = 50, [LOG_FIRST] = 1000};

struct log_writer {
    struct log_writer_params params;
    char path[PATH_MAX]; /* empty unless the output is a file that has a name */
    bool is_file;
    bool is_device; /* A terminal keeps each write whole, and all users share the lock of /dev/null. */

    /* Only the thread uses these. */
    size_t partial; /* the bytes of the current line that are written */
    off_t end;      /* the size of the file after the last write, or -1 */
    bool is_failing, cannot_reopen;

    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t roused, advanced;
    pthread_t thread;
    bool has_thread; /* that has not been joined */
    bool is_writing, is_urgent, must_reopen;
    unsigned stalled_ms; /* the longest wait in vain since the queue was last empty */
    bool is_reporting, is_closing, is_abandoned;
    struct buf queue;
    uint64_t added_bytes, done_bytes;
    uint64_t advanced_ms; /* when a line was last written, or the thread started */
    uint64_t waiting_lines;
    uint64_t dropped; /* Once a line is dropped, so are all until the queue is empty. The log then has one gap. */
};

/* The thread calls it, without the mutex. */
static void report(struct log_writer *w, struct log_trouble trouble) {
    pthread_mutex_lock(&w->mutex);
    const bool is_wanted = w->is_reporting = !w->is_abandoned;
    pthread_mutex_unlock(&w->mutex);
    if (is_wanted) {
        w->params.report(w->params.ctx, &trouble);
    }
    pthread_mutex_lock(&w->mutex);
    w->is_reporting = false;
    pthread_mutex_unlock(&w->mutex);
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

/* A pipe or a console of Windows has no number. */
static bool is_same(const struct stat *a, const struct stat *b) {
    return a->st_ino != 0 && a->st_ino == b->st_ino && a->st_dev == b->st_dev;
}

bool log_is_same_output(int fd, int other_fd) {
    struct stat one, other;
    return fstat(fd, &one) == 0 && fstat(other_fd, &other) == 0 && is_same(&one, &other);
}

/* Returns -1 unless the output is a file. */
static off_t file_size(const struct log_writer *w) {
    struct stat status;
    if (!w->is_file || fstat(w->params.fd, &status) != 0) {
        return -1;
    }
    return status.st_size;
}

/* Nobody has chosen the path of an inherited file for this process, so a link must not redirect it. */
static int open_path(const struct log_writer *w, int flags, mode_t mode) {
    return open(w->path, flags | O_CLOEXEC | (w->params.path ? 0 : O_NOFOLLOW), mode);
}

static void lock_output(const struct log_writer *w) {
    if (!w->is_device) {
        sys_output_lock(w->params.fd);
    }
}

/* Also removes the start of a line that will not be finished here. */
static void release_output(struct log_writer *w) {
    if (w->partial > 0 && w->end >= 0 && file_size(w) == w->end) {
        w->end -= (off_t)w->partial;
        if (ftruncate(w->params.fd, w->end) == 0) {
            (void)lseek(w->params.fd, w->end, SEEK_SET);
        }
    }
    w->partial = 0;
    sys_output_unlock(w->params.fd);
}

/* Only a request creates a file: logrotate may be about to create it, or its directory may be being deleted. */
static void follow_path(struct log_writer *w, bool may_create) {
    struct stat current, named;
    if (w->path[0] == '\0' || fstat(w->params.fd, &current) != 0) {
        return;
    }
    const bool exists = stat(w->path, &named) == 0;
    if (exists ? is_same(&current, &named) : !may_create) {
        return;
    }

    const int fd = open_path(w, O_WRONLY | O_APPEND | O_CREAT, current.st_mode & 0666);
    if (fd < 0 && (may_create || !w->cannot_reopen)) {
        report(w, (struct log_trouble){.reopen_error = errno});
    }
    w->cannot_reopen = fd < 0;
    if (fd < 0) {
        return;
    }
    release_output(w);
    (void)dup2(fd, w->params.fd);
    if (w->params.twin_fd != 0) {
        (void)dup2(fd, w->params.twin_fd);
    }
    close(fd);
    w->end = -1;
}

/* Another program may have emptied the file, or have died within a line. Returns an errno. */
static int begin_writing(struct log_writer *w) {
    lock_output(w);
    const off_t size = file_size(w);
    if (size == w->end) {
        return 0;
    }
    w->partial = 0;
    const int fd = w->path[0] == '\0' ? -1 : open_path(w, O_RDONLY, 0);
    if (fd < 0) {
        return 0;
    }

    char last = '\n';
    int error = 0;
    const bool is_open_ended =
        log_is_same_output(fd, w->params.fd) && pread(fd, &last, 1, size - 1) == 1 && last != '\n';
    if (is_open_ended && !sys_write_all(w->params.fd, "\n", 1)) {
        error = errno;
    }
    close(fd);
    lock_output(w);
    return error;
}

/* ---- the thread -------------------------------------------------------------------------------------------------- */

/* Returns the size of the whole lines within `most` bytes, or 0. */
static size_t whole_lines(const char *text, size_t most) {
    while (most > 0 && text[most - 1] != '\n') {
        most--;
    }
    return most;
}

static uint64_t count_lines(const char *text, size_t size) {
    uint64_t lines = 0;
    for (const char *at = text; (at = memchr(at, '\n', size - (size_t)(at - text))); at++) {
        lines++;
    }
    return lines;
}

/* Returns false if the log has been abandoned. */
static bool count_written(struct log_writer *w, const char *text, size_t size) {
    const uint64_t lines = count_lines(text, size);
    pthread_mutex_lock(&w->mutex);
    CHECK(lines <= w->waiting_lines);
    w->waiting_lines -= lines;
    w->done_bytes += size;
    w->advanced_ms = sys_monotonic_ms();
    const bool continues = !w->is_abandoned;
    pthread_cond_broadcast(&w->advanced);
    pthread_mutex_unlock(&w->mutex);
    return continues;
}

/* A pipe takes PIPE_BUF bytes whole or not at all, so neither other programs nor an exit can split those lines. */
static ssize_t write_piece(const struct log_writer *w, const char *text, size_t size) {
    const size_t first_line = (size_t)((const char *)memchr(text, '\n', size) - text) + 1;
    if (w->params.deliver) {
        w->params.deliver(text, first_line);
        return (ssize_t)first_line;
    }
    const size_t piece = whole_lines(text, MIN(size, PIPE_BUF));
    return write(w->params.fd, text + w->partial, MAX(piece, first_line) - w->partial);
}

/* Advances `*done` by whole lines. Returns an errno. */
static int write_lines(struct log_writer *w, const struct buf *batch, size_t *done) {
    while (*done < batch->size) {
        const char *text = (const char *)batch->bytes + *done;
        const ssize_t count = write_piece(w, text, batch->size - *done);
        if (count < 0 && errno != EAGAIN && errno != EINTR) {
            return errno;
        }
        if (count <= 0) {
            (void)poll(&(struct pollfd){.fd = w->params.fd, .events = POLLOUT}, 1, RETRY_MS);
            continue;
        }

        w->partial += (size_t)count;
        const size_t whole = whole_lines(text, w->partial);
        w->partial -= whole;
        *done += whole;
        if (!count_written(w, text, whole)) {
            return ECANCELED;
        }
    }
    return 0;
}

/* Returns an errno. */
static int attempt(struct log_writer *w, const struct buf *batch, size_t *done, bool must_reopen) {
    follow_path(w, must_reopen);
    int error = begin_writing(w);
    if (error == 0) {
        error = write_lines(w, batch, done);
        w->end = file_size(w);
    }
    if (w->partial == 0) {
        release_output(w);
    }
    if (error == EPIPE) {
        sys_raise_broken_pipe();
    }
    if (error != 0 && !w->is_failing) {
        report(w, (struct log_trouble){.error = error});
    }
    w->is_failing = error != 0;
    return error;
}

/* The caller holds the mutex. Returns false if the lines were given up. */
static bool write_queue(struct log_writer *w) {
    struct buf batch = w->queue;
    buf_init(&w->queue, LOG_QUEUE_BYTES);
    w->is_urgent = false;
    int error;
    for (size_t done = 0;;) {
        const bool must_reopen = w->must_reopen, is_last = w->is_closing || !w->has_thread;
        w->must_reopen = false;
        pthread_mutex_unlock(&w->mutex);
        error = attempt(w, &batch, &done, must_reopen);
        pthread_mutex_lock(&w->mutex);
        if (error == 0 || is_last) {
            break;
        }
        if (!w->is_closing) {
            sys_cond_wait_ms(&w->roused, &w->mutex, RETRY_MS);
        }
    }
    buf_release(&batch);
    return error == 0;
}

static void give_up(struct log_writer *w) {
    buf_release(&w->queue);
    w->dropped += w->waiting_lines;
    w->waiting_lines = 0;
    w->done_bytes = w->added_bytes;
    pthread_mutex_unlock(&w->mutex);
    release_output(w);
    pthread_mutex_lock(&w->mutex);
}

static void *run(void *writer) {
    struct log_writer *w = writer;
    pthread_mutex_lock(&w->mutex);
    while (!w->is_abandoned && (w->queue.size > 0 || w->must_reopen || w->dropped > 0)) {
        if (!write_queue(w)) {
            give_up(w);
            break;
        }
        if (w->queue.size == 0 && w->dropped > 0) {
            const struct log_trouble gap = {.dropped = w->dropped};
            w->dropped = 0;
            pthread_mutex_unlock(&w->mutex);
            report(w, gap);
            pthread_mutex_lock(&w->mutex);
        }
        if (!w->is_urgent && !w->is_closing && w->has_thread) {
            sys_cond_wait_ms(&w->roused, &w->mutex, GATHER_MS);
        }
    }
    w->is_writing = false;
    w->stalled_ms = 0;
    pthread_cond_broadcast(&w->advanced);
    pthread_mutex_unlock(&w->mutex);
    return NULL;
}

/* ---- callers: the static functions need the mutex ---------------------------------------------------------------- */

static void join_if_ended(struct log_writer *w) {
    if (w->has_thread && !w->is_writing) {
        CHECK(pthread_join(w->thread, NULL) == 0);
        w->has_thread = false;
    }
}

static void start_writing(struct log_writer *w, enum log_urgency urgency) {
    if (urgency != LOG_SOON) {
        w->is_urgent = true;
        pthread_cond_signal(&w->roused);
    }
    if (w->is_writing) {
        return;
    }
    join_if_ended(w);
    w->is_writing = true;
    w->advanced_ms = sys_monotonic_ms();
    w->has_thread = sys_thread_start(&w->thread, run, w);
    if (!w->has_thread) { /* A process at its limit of threads must still report that. */
        pthread_mutex_unlock(&w->mutex);
        (void)run(w);
        pthread_mutex_lock(&w->mutex);
    }
}

/* Returns false if the thread is still at work, and has done fewer bytes than that. */
static bool await_bytes(struct log_writer *w, uint64_t bytes, uint64_t wait_ms) {
    const uint64_t end_ms = sys_monotonic_ms() + wait_ms;
    while (w->is_writing && w->done_bytes < bytes) {
        const uint64_t now_ms = sys_monotonic_ms();
        if (now_ms >= end_ms) {
            return false;
        }
        sys_cond_wait_ms(&w->advanced, &w->mutex, (int)(end_ms - now_ms));
    }
    return true;
}

static bool append(struct log_writer *w, const char *line, size_t size) {
    if (w->dropped > 0 || w->added_bytes - w->done_bytes + size > LOG_QUEUE_BYTES) {
        return false;
    }
    buf_append(&w->queue, line, size);
    if (w->queue.error) {
        w->queue.error = 0; /* It keeps the earlier lines. */
        return false;
    }
    w->added_bytes += size;
    w->waiting_lines += count_lines(line, size);
    return true;
}

struct log_writer *log_writer_open(const struct log_writer_params *params) {
    struct stat current = {0}, named;
    struct log_writer *w = malloc(sizeof(*w));
    CHECK(w);
    *w = (struct log_writer){.params = *params, .end = -1, .mutex = PTHREAD_MUTEX_INITIALIZER};
    buf_init(&w->queue, LOG_QUEUE_BYTES);
    sys_cond_init(&w->roused);
    sys_cond_init(&w->advanced);

    (void)fstat(params->fd, &current);
    w->is_file = S_ISREG(current.st_mode);
    w->is_device = S_ISCHR(current.st_mode);
    if (params->path) {
        (void)snprintf(w->path, sizeof(w->path), "%s", params->path);
    }
    const bool has_path = w->is_file && (params->path || sys_output_path(params->fd, w->path));
    if (!has_path || stat(w->path, &named) != 0 || !is_same(&current, &named)) {
        w->path[0] = '\0';
    }
    return w;
}

void log_writer_add(struct log_writer *w, const char *line, size_t size, enum log_urgency urgency) {
    CHECK(size > 0 && line[size - 1] == '\n');
    pthread_mutex_lock(&w->mutex);
    const bool is_queued = append(w, line, size);
    w->dropped += !is_queued;
    const bool begins_gap = !is_queued && w->dropped == 1;
    start_writing(w, urgency);
    const unsigned wait_ms = waits_ms[urgency];
    if (wait_ms > w->stalled_ms && !await_bytes(w, w->added_bytes, wait_ms)) {
        w->stalled_ms = MAX(w->stalled_ms, wait_ms);
    }
    pthread_mutex_unlock(&w->mutex);
    if (begins_gap) {
        w->params.report(w->params.ctx, &(const struct log_trouble){0});
    }
}

void log_writer_reopen(struct log_writer *w) {
    pthread_mutex_lock(&w->mutex);
    w->must_reopen = true;
    start_writing(w, LOG_NOW);
    pthread_mutex_unlock(&w->mutex);
}

uint64_t log_writer_close(struct log_writer *w) {
    const uint64_t end_ms = sys_monotonic_ms() + CLOSE_WAIT_MS;
    pthread_mutex_lock(&w->mutex);
    w->is_closing = true;
    pthread_cond_signal(&w->roused);
    bool advances = true;
    while (w->is_writing && ((advances && sys_monotonic_ms() < end_ms) || w->is_reporting)) {
        const bool is_paused = !w->is_file && sys_monotonic_ms() > w->advanced_ms + CLOSE_STALL_MS;
        advances = await_bytes(w, w->done_bytes + 1, is_paused ? CLOSE_BRIEF_MS : CLOSE_STALL_MS);
    }
    join_if_ended(w);
    const uint64_t dropped = w->dropped + w->waiting_lines;
    const bool is_blocked = w->is_abandoned = w->is_writing;
    pthread_mutex_unlock(&w->mutex);
    if (is_blocked) {
        CHECK(pthread_detach(w->thread) == 0); /* It keeps the writer until the process ends. */
        return dropped;
    }

    pthread_cond_destroy(&w->roused);
    pthread_cond_destroy(&w->advanced);
    pthread_mutex_destroy(&w->mutex);
    free(w);
    return dropped;
}
