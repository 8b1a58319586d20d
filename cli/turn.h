/* A command that runs when its turn in a line has come, and only as long as that is sure. */
#ifndef SHOAL_TURN_H
#define SHOAL_TURN_H

#include "cli/line.h"
#include "cli/proc/supervisor.h"

/* What the command ended with; or one of these, which few commands use. */
enum turn_exit {
    TURN_TOO_LATE = 75, /* its turn did not come in time: the command was not run */
    TURN_LOST = 76,     /* the turn was lost, and the command ended, before it was done */
    TURN_FAILED = 77    /* no node answers, or what was asked for cannot be: the command was not run */
};

enum turn_state { TURN_IS_HELD, TURN_IS_UNSURE, TURN_IS_LOST };

/* In the command's environment: SHOAL_LOCK, the name as it was given, and SHOAL_FENCE, the token. */
struct turn_params {
    struct line *line;
    const char *name;
    uint64_t wait_ms;     /* UINT64_MAX: as long as it takes */
    const char **guarded; /* names of files: writers with lower tokens are refused before the command begins */
    uint32_t guarded_count;
    /* Instead of line_leave, which it calls or not; done: the command ended with 0, in time. It may be called again. */
    int (*leave)(struct line *l, bool done);
    void (*failed)(struct line *l); /* called before `leave` if the command failed while the lease held; may be NULL */
    char **argv;                    /* NULL: the turn itself is all */
    uint64_t grace_ms;              /* from SIGTERM to SIGKILL, or SUPERVISOR_NEVER */
    enum supervisor_background background;
    bool stays;   /* without a command: the place is not left, and is the caller's to renew */
    int owner_fd; /* readable when the process has ended for which the turn is waited for; 0: there is none */
    /* Called when the command begins, when a renewal fails or succeeds again, and when the turn is lost. May be NULL.
     */
    void (*tell)(struct line *l, enum turn_state state);
};
/* Reads the value of --background. Returns CLI_END or CLI_STOP. */
int turn_parse_background(struct cli_args *args, const char *text, enum supervisor_background *out);
/* A line with a token has its turn already. */
int turn_run(const struct turn_params *p);
/* Renews the place until the descriptor is readable, and leaves then; or until the place is lost. */
void turn_keep(struct line *l, int until_fd);

#endif
