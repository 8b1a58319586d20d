/* The progress line of a transfer. It appears after one second, and only if standard error is a terminal. */
#ifndef SHOAL_PROGRESS_H
#define SHOAL_PROGRESS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define PROGRESS_SIZE_UNKNOWN UINT64_MAX

/* Several threads may add to it. */
struct progress {
    pthread_mutex_t lock;
    const char *name;
    uint64_t total; /* PROGRESS_SIZE_UNKNOWN for a pipe */
    uint64_t moved;
    uint64_t before; /* the part of `moved` that an earlier command transferred */
    uint64_t files;  /* completed files, if there are several */
    uint64_t files_bytes;
    uint64_t started_ms;
    uint64_t shown_ms;
    bool enabled;
    bool visible;
};

void progress_init(struct progress *p, const char *name, uint64_t total);
void progress_add(struct progress *p, uint64_t bytes);
void progress_add_file(struct progress *p, uint64_t size_bytes);
void progress_clear(struct progress *p); /* erases the line */

#endif
