/* Formats and delivers the node's final report; see report.h. */
#include "node/swarm/report.h"
#include "crypto/errors.h"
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

const char *report_next_step(int status) {
    switch (status) {
    case ERR_NOMEM:
        return "free some memory or raise its limit, and start the node again";
    case ERR_NO_FILES:
        return "raise the limit with 'ulimit -n', and start the node again";
    case ERR_NO_SPACE:
        return "free some space, but delete none of the node's files, and start the node again";
    case ERR_VERSION:
        return "install the release that last ran in this directory";
    case ERR_CORRUPT:
    case ERR_DAMAGED:
        return remedy_template(REMEDY_RETRY_OR_REPAIR);
    default:
        return "check the disk and start the node again; if the error stays, run 'shoal rescue' to inspect it";
    }
}

void report_error(struct report *r, int status, const char *what) {
    report_failed(r, status, "%s: %s; %s", what, err_text(status), report_next_step(status));
}

void report_left(struct report *r) {
    if (!r->ended) {
        r->ended = true;
        char text[PHRASE_SIZE];
        r->left(r->ctx, remedy_refusal(text, "this node is no longer a member of its swarm",
                                       (struct remedy){.kind = REMEDY_JOIN_AGAIN}));
    }
}
