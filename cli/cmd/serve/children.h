/* Runs a set of child processes in stages, and reaps orphans as PID 1 must.
 *
 * A stage starts when all children of the earlier stages are up. SIGTERM or SIGINT stops the stages in reverse order,
 * and SIGHUP is forwarded. A child that exits with CLI_FAILED or CLI_USAGE before it was ever up stops everything. */
#ifndef SHOAL_SERVE_CHILDREN_H
#define SHOAL_SERVE_CHILDREN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SERVE_CHILDREN_MAX 8

enum serve_role {
    SERVE_TASK,     /* is up when it has exited with status 0, and is retried until then */
    SERVE_HELPER,   /* is up when it has sent READY=1 (cli/proc/notify.h), and is restarted when it exits */
    SERVE_ESSENTIAL /* is up likewise, and its exit stops everything */
};

struct serve_child {
    const char *name;   /* the process's name, of at most 15 bytes */
    const char *title;  /* for messages; a constant */
    const char *prefix; /* of its options, for the error if it cannot start; or NULL */
    enum serve_role role;
    unsigned stage;
    int (*run)(void *ctx); /* is called in the child, and returns its exit status; NULL leaves the child out */
    void *ctx;
    bool stops_last; /* together with stage 0 */
};

/* The parent writes this, and the children read it. */
struct serve_status {
    _Atomic bool essential_up, stopping;
    const char *_Atomic awaited; /* the title of the first child that is not up, or NULL */
    struct serve_watchdog {
        const char *title;
        _Atomic uint64_t alive_ms; /* the time of a helper's last notification; 0 unless it is up */
    } watchdogs[SERVE_CHILDREN_MAX];
};

/* Returns memory that is shared with later children, and lasts as long as the process. */
struct serve_status *serve_status_new(void);
/* Returns the title of a helper that is up but has stopped calling notify_alive, or NULL. */
const char *serve_status_hung(const struct serve_status *status);
/* `children` are in the order of their stages. Returns when all have exited, with the status of the first failure. */
int serve_children_run(const struct serve_child *children, size_t count, struct serve_status *status);

#endif
