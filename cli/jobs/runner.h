/* A runner is the child process of the agent that carries out one attempt, with its own connection to the swarm. Slow
 * disks and large files therefore never delay the agent's lease.
 *
 *     agent --- runner --- supervisor (cli/proc) --- command
 *
 * The agent writes its orders to shared memory and sends a signal. The runner sends reports through a socket. If the
 * agent dies, the runner stops the command. If the runner dies, the supervisor does. */
#ifndef SHOAL_JOB_RUNNER_H
#define SHOAL_JOB_RUNNER_H

#include <signal.h>
#include <stdatomic.h>

#include "cli/jobs/site.h"

#define RUNNER_SIGNAL_STOP SIGTERM
#define RUNNER_SIGNAL_DEADLINE SIGUSR1

struct runner_orders {
    _Atomic uint64_t deadline_at_ms; /* of the agent's lease */
    _Atomic uint64_t grace_ms;
    _Atomic int stop_reason; /* 0, or an enum shoal_stop_reason */
};

enum runner_report_kind { RUNNER_READY = 1, RUNNER_NOT_READY, RUNNER_ENDED };
struct runner_report {
    enum runner_report_kind kind;
    struct shoal_attempt_result result; /* without its message */
    char message[JOB_MESSAGE_SIZE];
    bool out_of_memory;
};

struct runner_params {
    const struct site *site;
    const struct shoal_attempt *attempt;
    const struct runner_orders *orders;
    int report_fd;
    pid_t agent;
};

/* Both turn a new child process, in which the two signals are blocked, into a runner. */
_Noreturn void runner_run(const struct runner_params *params);
/* This one ends the attempt of a runner that has died, once its processes are gone. */
_Noreturn void runner_replace(const struct runner_params *params);

#endif
