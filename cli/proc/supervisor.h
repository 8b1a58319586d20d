/* Runs a command and tracks all its descendants, however they were started. Nothing here prints or changes the
 * caller's signal handling, and a caller may run several supervisors at once.
 *
 *     caller --- backstop --- monitor --- command --- descendants
 *
 * The monitor is a subreaper and enforces the deadline, even if the caller is suspended. It stops all descendants if
 * the caller dies. The backstop, also a subreaper, kills them if the monitor dies.
 *
 * A confined command may be one of a series. Both processes then stay for the next one, which saves two forks.
 *
 * With a controlling terminal the command stays in the caller's process group, so terminal input and job control work.
 * Otherwise it gets a group of its own. Without a cgroup, processes of other users cannot be killed; they are awaited.
 */
#ifndef SHOAL_SUPERVISOR_H
#define SHOAL_SUPERVISOR_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/proc/confinement.h"

#define SUPERVISOR_NEVER UINT64_MAX

/* Times of sys_boot_ms(). */
struct supervisor_deadline {
    uint64_t term_ms; /* all descendants get SIGTERM */
    uint64_t kill_ms; /* all descendants get SIGKILL */
};

/* The fate of descendants that are still running when the command exits by itself. */
enum supervisor_background { SUPERVISOR_WAIT, SUPERVISOR_KILL, SUPERVISOR_KEEP };

struct supervisor_params {
    char *const *argv;          /* searched in PATH; NULL to call `function` in a child process instead */
    int (*function)(void *ctx); /* returns the exit status */
    void *ctx;
    int stdio[3]; /* replacements for descriptors 0, 1 and 2; 0 inherits the caller's */
    struct supervisor_deadline deadline;
    uint64_t grace_ms; /* from a requested SIGTERM to SIGKILL, or SUPERVISOR_NEVER */
    enum supervisor_background background;
    uint64_t linger_ms;                    /* SUPERVISOR_KILL first waits this long for the descendants */
    bool in_series;                        /* needs `argv`, `confinement` and all of `stdio`; see supervisor_start */
    int stop_signal;                       /* the descendants get it in place of SIGTERM; 0 is SIGTERM */
    const struct confinement *confinement; /* or NULL */
    int hold_fd;                           /* stays open until all descendants have exited, for a lock; 0 is none */
};

struct supervisor_result {
    int status;      /* of the command, as from wait(2) */
    int start_error; /* errno if the command could not be started; its status is then 126 or 127 */
    bool cut_short;  /* the deadline passed, or the monitor was killed, before everything had exited */
    bool killed;     /* processes were left, and had to be killed */
};

struct supervisor {
    int fd; /* becomes readable when supervisor_wait() would return promptly */
    pid_t backstop;
    struct supervisor_result result;
    struct monitor_command *next; /* not NULL while the processes of a series exist */
};

/* Returns 0, or -1 with errno. The caller must be single-threaded, and must call supervisor_wait() after a success.
 * For a series, `s` starts zeroed, and the commands may differ only in their arguments, environment, descriptors and
 * deadline. */
int supervisor_start(struct supervisor *s, const struct supervisor_params *params);
/* Moves the deadline. Once the deadline has begun to stop the command, it can only be made earlier. */
void supervisor_set_deadline(const struct supervisor *s, struct supervisor_deadline deadline);
/* Forwards a signal. SIGTERM goes to all descendants and starts the grace period. SIGINT, SIGQUIT and SIGHUP go to the
 * command's process group, unless `from_terminal` means that they are there already. Others go to the command. */
void supervisor_signal(const struct supervisor *s, int signal, bool from_terminal);
/* Waits until the command and its descendants have exited, sets `result`, and releases everything. A series
 * continues unless something had to be killed. */
void supervisor_wait(struct supervisor *s);
/* Ends a series, if there is one, between two commands. */
void supervisor_end_series(struct supervisor *s);

#endif
