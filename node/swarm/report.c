/* Formats and delivers the node's final report; see report.h. */
#include "node/swarm/report.h"
#include "node/base/remedy.h"

#include <stdarg.h>
#include <stdio.h>

#define REPORT_LINE_MAX 512

void report_failed(struct report *r, int status, const char *format, ...) {
    char line[REPORT_LINE_MAX];
    va_list args;
    if (r->ended) {
        return;
    }
    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    r->ended = true;
    r->failed(r->ctx, status, line);
}

void report_left(struct report *r) {
    if (!r->ended) {
        r->ended = true;
        char text[PHRASE_SIZE];
        r->left(r->ctx, remedy_refusal(text, "this node is no longer a member of its swarm",
                                       (struct remedy){.kind = REMEDY_JOIN_AGAIN}));
    }
}
