/* Writes the whole lines of one log to an output that may block or fail, such as a full pipe or a full disk.
 *
 * Lines wait in a queue until the output takes them. Once the queue is full, they are dropped and counted. If another
 * file appears under the path of the output, as after logrotate, the next line goes there. Any thread may add lines. */
#ifndef SHOAL_LOG_WRITER_H
#define SHOAL_LOG_WRITER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOG_QUEUE_BYTES ((size_t)16 << 20) /* several seconds of a busy gateway's access log */

struct log_writer;

/* With neither an error nor a count, the queue has just become full. */
struct log_trouble {
    int error;        /* Writes have begun to fail with this errno, and are retried. */
    int reopen_error; /* The old file stays in use. */
    uint64_t dropped; /* The output has recovered. */
};

struct log_writer_params {
    int fd;
    int twin_fd;      /* 0, or a second descriptor of the same output, which follows `fd` to a new file */
    const char *path; /* from which `fd` was opened; NULL if it was inherited */
    void (*deliver)(const char *line, size_t size); /* NULL, or takes each line in place of `fd` */
    /* Any thread may call it. It may add lines with LOG_SOON. */
    void (*report)(void *ctx, const struct log_trouble *trouble);
    void *ctx;
};

/* How long a caller waits for its line. It does not wait again until a blocked output has recovered. */
enum log_urgency {
    LOG_SOON, /* not at all, and many lines share a write */
    LOG_NOW,  /* briefly, so that a crash does not lose the line */
    LOG_FIRST /* for a second, because a script expects the line before the caller's next step */
};

struct log_writer *log_writer_open(const struct log_writer_params *params);
/* The line ends with a line break. */
void log_writer_add(struct log_writer *w, const char *line, size_t size, enum log_urgency urgency);
/* Creates the file again if it has been renamed or removed. */
void log_writer_reopen(struct log_writer *w);
/* Waits while the output takes lines, for a limited time. Returns the number of dropped lines that it has not reported,
 * and reports nothing afterwards. The descriptor stays open, and a blocked thread may still use it. */
uint64_t log_writer_close(struct log_writer *w);

/* Whether two descriptors lead to one file, pipe or terminal, which then needs a single writer. */
bool log_is_same_output(int fd, int other_fd);

#endif
