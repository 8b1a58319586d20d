#include "cli/proc/supervisor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/proc/monitor_internal.h"
#include "crypto/check.h"

int supervisor_start(struct supervisor *s, const struct supervisor_params *params) {
    int ends[2];
    sigset_t all, before;
    CHECK(params->argv || params->function);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return -1;
    }
    (void)fflush(NULL);
    CHECK(sigfillset(&all) == 0 && sigprocmask(SIG_SETMASK, &all, &before) == 0);
    pid_t backstop = fork();
    int error = errno;
    if (backstop == 0) {
        close(ends[0]);
        monitor_run(ends[1], params);
    }
    CHECK(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
    close(ends[1]);
    if (backstop < 0) {
        close(ends[0]);
        errno = error;
        return -1;
    }
    *s = (struct supervisor){.fd = ends[0], .backstop = backstop};
    return 0;
}

/* A request fails only if the monitor has finished or is killing everything, so it no longer matters. */
static void request(const struct supervisor *s, const struct monitor_request *r) {
    (void)send(s->fd, r, sizeof(*r), MSG_NOSIGNAL);
}

void supervisor_set_deadline(const struct supervisor *s, struct supervisor_deadline deadline) {
    request(s, &(const struct monitor_request){.deadline = deadline});
}

void supervisor_signal(const struct supervisor *s, int signal, bool from_terminal) {
    CHECK(signal > 0);
    request(s, &(const struct monitor_request){.signal = signal, .from_terminal = from_terminal});
}

/* The result comes through the socket, because wait(2) reports nothing to a caller that ignores SIGCHLD. ECONNRESET
 * only means that a request was left unread. */
void supervisor_wait(struct supervisor *s) {
    ssize_t size;
    do {
        size = recv(s->fd, &s->result, sizeof(s->result), 0);
    } while (size < 0 && (errno == EINTR || errno == ECONNRESET));
    if (size != (ssize_t)sizeof(s->result)) {
        s->result = (struct supervisor_result){.status = W_EXITCODE(0, SIGKILL), .cut_short = true};
    }
    while (waitpid(s->backstop, NULL, 0) < 0 && errno == EINTR) {
    }
    close(s->fd);
    s->fd = -1;
    s->backstop = 0;
}
