/* The two processes behind a supervisor; see supervisor.h. */
#ifndef SHOAL_MONITOR_INTERNAL_H
#define SHOAL_MONITOR_INTERNAL_H

#include <sys/socket.h>

#include "cli/proc/supervisor.h"

#define MONITOR_TEXT_SIZE ((size_t)8 << 20) /* more than execve(2) takes */

/* The next command of a series, in memory that the caller and the monitor share at one address. */
struct monitor_command {
    char **argv, **environment, **wrapper, **private_arguments;
    _Alignas(char *) char text[MONITOR_TEXT_SIZE]; /* the lists and their strings */
};

/* The descriptors that come with it. The last two are missing without namespaces. */
enum { MONITOR_REPORT = 3, MONITOR_MOUNT, MONITOR_USER, MONITOR_FDS };
union monitor_control {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(MONITOR_FDS * sizeof(int))];
};

/* A datagram from the caller. The only reply is one struct supervisor_result for each command. A request with
 * descriptors starts the next command. */
struct monitor_request {
    int signal; /* 0 sets the deadline */
    bool from_terminal;
    struct supervisor_deadline deadline;
};

/* Turns a new child process, with all signals blocked, into the backstop. */
_Noreturn void monitor_run(int socket_fd, const struct supervisor_params *params, const struct monitor_command *next);

static inline bool monitor_continues(const struct supervisor_result *r) {
    return !r->killed && !r->cut_short && r->start_error == 0;
}

#endif
