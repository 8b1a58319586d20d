/* Waits for a lock, runs a command, and lets it run only while the lease is certain. */
#ifndef SHOAL_LOCK_RUN_H
#define SHOAL_LOCK_RUN_H

#include <signal.h>

#include "cli/proc/supervisor.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"

/* Exit statuses that replace the command's own. Few commands use them. */
enum lock_run_exit {
    LOCK_EXIT_TIMEOUT = 75, /* the wait timed out; the command did not run */
    LOCK_EXIT_LOST = 76,    /* the lease was lost before the command had finished */
    LOCK_EXIT_FAILED = 77   /* no node responded, or the request was refused; the command did not run */
};

enum lock_run_state { LOCK_IS_HELD, LOCK_IS_UNSURE, LOCK_IS_LOST };

/* Blocked signals, and other descriptors, that interrupt the waits of a handle. */
struct lock_events {
    struct shoal *shoal;
    int all, signals;
    int owner; /* readable when the process that owns the lock has exited; -1: none */
    sigset_t before;
};

/* Returns false after printing an error. Call lock_events_close in either case. */
bool lock_events_open(struct lock_events *e, struct shoal *s, int owner_fd);
/* A signal that was not forwarded has its usual effect here, so that the caller's shell sees it. */
void lock_events_close(const struct lock_events *e);
bool lock_events_has_signal(const struct lock_events *e);
bool lock_events_owner_exited(const struct lock_events *e);
/* As shoal_unlock, but signals do not interrupt it. */
int lock_events_unlock(const struct lock_events *e, struct shoal_op *lock);

struct lock_run_params {
    const struct cli_args *args;
    const struct lock_events *events;
    struct shoal_op *lock; /* a lock or a job, of a handle without a thread */
    bool is_job, is_barrier;
    const char *name; /* becomes SHOAL_LOCK in the command's environment; the token becomes SHOAL_FENCE */
    uint64_t ttl_ms;
    char **argv;
    uint64_t grace_ms; /* from SIGTERM to SIGKILL, or SUPERVISOR_NEVER */
    enum supervisor_background background;
    /* Called when the command starts, a renewal fails or succeeds again, or the lease is lost. May be NULL. */
    void (*report)(void *ctx, enum lock_run_state state, uint64_t renewed_at_ms);
    void *ctx;
};

/* Both return an exit status, and print any error. */

/* Waits until the lock is held, or the barrier has passed. An event cancels the wait. */
int lock_run_wait(const struct lock_run_params *p);
/* Runs the command under the held lock, and then releases the lock. */
int lock_run_command(const struct lock_run_params *p);

/* As cli_report, for a handle that connects lazily. */
int lock_run_report(const struct cli_args *args, const struct shoal_op *op, int status);
/* Reads --background into an enum supervisor_background. */
cli_reader lock_run_read_background;

#endif
