/* The two processes behind a supervisor; see supervisor.h. */
#ifndef SHOAL_MONITOR_INTERNAL_H
#define SHOAL_MONITOR_INTERNAL_H

#include "cli/proc/supervisor.h"

/* A datagram from the caller. The only reply is one struct supervisor_result. */
struct monitor_request {
    int signal; /* 0 sets the deadline */
    bool from_terminal;
    struct supervisor_deadline deadline;
};

/* Turns a new child process, with all signals blocked, into the backstop. */
_Noreturn void monitor_run(int socket_fd, const struct supervisor_params *params);

#endif
