/* Reports to the node's host, at most once, why the node has ended. */
#ifndef SHOAL_REPORT_H
#define SHOAL_REPORT_H

#include <stdbool.h>

struct report {
    void (*failed)(void *ctx, int status, const char *message);
    void (*left)(void *ctx, const char *message);
    void *ctx;
    bool ended; /* already reported, or the host has stopped the node; later failures are ignored */
};

void report_failed(struct report *r, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* For a failure without advice of its own. The report ends with report_next_step. */
void report_error(struct report *r, int status, const char *what);
const char *report_next_step(int status);
void report_left(struct report *r);

#endif
