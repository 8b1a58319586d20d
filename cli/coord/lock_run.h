/* Waits for a lock, runs a command, and lets it run only while the lease is certain. */
#ifndef SHOAL_LOCK_RUN_H
#define SHOAL_LOCK_RUN_H

#include "cli/lock.h"
#include "cli/proc/supervisor.h"

/* Exit statuses that replace the command's own. Few commands use them. */
enum lock_run_exit {
    LOCK_EXIT_TIMEOUT = 75, /* the wait timed out; the command did not run */
    LOCK_EXIT_LOST = 76,    /* the lease was lost before the command had finished */
    LOCK_EXIT_FAILED = 77   /* no node responded, or the request was refused; the command did not run */
};

enum lock_run_state { LOCK_IS_HELD, LOCK_IS_UNSURE, LOCK_IS_LOST };

struct lock_run_params {
    struct lock *lock;
    const char *name;     /* becomes SHOAL_LOCK in the command's environment; the token becomes SHOAL_FENCE */
    uint64_t wait_ms;     /* UINT64_MAX: no timeout */
    const char **guarded; /* stored files that are fenced before the command starts */
    uint32_t guarded_count;
    /* Replaces lock_leave(), and may be retried. `done` means that the command exited with 0 in time. May be NULL. */
    int (*leave)(struct lock *l, bool done);
    void (*failed)(struct lock *l); /* called before `leave` if the command failed while the lease held; may be NULL */
    char **argv;                    /* NULL: only wait for the lock */
    uint64_t grace_ms;              /* from SIGTERM to SIGKILL, or SUPERVISOR_NEVER */
    enum supervisor_background background;
    bool stays;   /* without a command: keep the lock, which the caller then renews */
    int owner_fd; /* ends the wait when it becomes readable; 0: none */
    /* Called when the command starts, a renewal fails or succeeds again, or the lease is lost. May be NULL. */
    void (*tell)(struct lock *l, enum lock_run_state state);
};

/* Reads the value of --background. Returns CLI_END or CLI_STOP. */
int lock_run_parse_background(struct cli_args *args, const char *text, enum supervisor_background *out);
/* Returns the exit status. A lock that has a token already counts as held. */
int lock_run(const struct lock_run_params *p);
/* Renews the lease until it is lost, or until the descriptor is readable; then it releases the lock. */
void lock_keep(struct lock *l, int until_fd);

#endif
