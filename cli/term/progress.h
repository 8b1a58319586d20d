/* The progress line of a transfer. It appears after one second, and only if standard error is a terminal. */
#ifndef SHOAL_PROGRESS_H
#define SHOAL_PROGRESS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define PROGRESS_SIZE_UNKNOWN UINT64_MAX

struct progress_amount {
    uint64_t files, bytes;
};

/* Several threads may add to it, each for one file at a time. */
struct progress {
    pthread_mutex_t lock;
    struct progress *whole; /* NULL, or has the line in place of this one */
    const char *name;
    struct progress_amount total; /* no files: it is one file, or their number is unknown */
    struct progress_amount done;  /* also by skipping and failing */
    uint64_t moved;               /* bytes */
    uint64_t started_ms, shown_ms;
    uint64_t measured_ms;          /* when the total became known, */
    struct progress_amount before; /* and how much was done then */
    bool enabled;
    bool visible;
};

/* `size_bytes` is that of a single file, or PROGRESS_SIZE_UNKNOWN. */
void progress_init(struct progress *p, const char *name, uint64_t size_bytes);
/* Starts a stage of the command, whose amount is known. */
void progress_begin(struct progress *p, struct progress_amount total);
/* Corrects the total, between files. */
void progress_set_rest(struct progress *p, struct progress_amount rest);
void progress_add(struct progress *p, uint64_t bytes);
/* Counts files as done, whatever their outcome. Their size replaces the bytes that this thread has added for them. */
void progress_finish(struct progress *p, struct progress_amount amount);
bool progress_is_due(const struct progress *p); /* whether the line is shown by now */
void progress_clear(struct progress *p);        /* erases the line */

#endif
