/* The caller's side of a supervised command: starts the monitor, sends it requests and receives the result. */
#include "cli/proc/supervisor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/proc/monitor_internal.h"
#include "crypto/check.h"
#include "node/system/libc.h"

/* Copies a list of strings into the memory shared with the monitor, which has it at the same address. Returns the copy,
 * or NULL. If the list does not fit, *used exceeds the size of the text. */
static char **share_words(struct monitor_command *next, size_t *used, char *const *words) {
    size_t count = 0;
    size_t size = sizeof(*words);
    for (; words && words[count]; count++) {
        size += sizeof(*words) + strlen(words[count]) + 1;
    }
    const size_t start = *used;
    /* The padding aligns the pointers of the next list. */
    *used += size + (sizeof(*words) - size % sizeof(*words));
    if (!words || *used > sizeof(next->text)) {
        return NULL;
    }

    char **copy = (char **)(next->text + start);
    char *at = (char *)(copy + count + 1);
    for (size_t i = 0; i < count; i++) {
        copy[i] = at;
        at = mempcpy(at, words[i], strlen(words[i]) + 1);
    }
    copy[count] = NULL;
    return copy;
}

/* Passes the next command to the running monitor. Returns false if the caller must start a new monitor instead. */
static bool continue_series(const struct supervisor *s, const struct supervisor_params *params) {
    const struct confinement *confinement = params->confinement;
    const int fds[MONITOR_FDS] = {params->stdio[0],
                                  params->stdio[1],
                                  params->stdio[2],
                                  confinement->report_fd,
                                  confinement->namespaces.mount_fd,
                                  confinement->namespaces.user_fd};
    const size_t size = confinement->namespaces.mount_fd ? sizeof(fds) : MONITOR_MOUNT * sizeof(int);
    struct monitor_request request = {.deadline = params->deadline};
    union monitor_control control = {.bytes = {0}};
    const struct msghdr message = {.msg_iov = &(struct iovec){&request, sizeof(request)},
                                   .msg_iovlen = 1,
                                   .msg_control = &control,
                                   .msg_controllen = CMSG_SPACE(size)};
    size_t used = 0;
    s->next->argv = share_words(s->next, &used, params->argv);
    s->next->environment = share_words(s->next, &used, confinement->environment);
    s->next->wrapper = share_words(s->next, &used, confinement->wrapper);
    s->next->private_arguments = share_words(s->next, &used, confinement->private_arguments);
    control.header = (struct cmsghdr){.cmsg_len = CMSG_LEN(size), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(control.bytes + CMSG_LEN(0), fds, size);
    if (used > sizeof(s->next->text)) {
        return false;
    }
    return sendmsg(s->fd, &message, MSG_NOSIGNAL) > 0;
}

static int start_processes(struct supervisor *s, const struct supervisor_params *params, struct monitor_command *next) {
    int ends[2];
    sigset_t all, before;
    CHECK(params->argv || params->function);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return -1;
    }

    (void)fflush(NULL);
    CHECK(sigfillset(&all) == 0);
    CHECK(sigprocmask(SIG_SETMASK, &all, &before) == 0);
    pid_t backstop = fork();
    int error = errno;
    if (backstop == 0) {
        close(ends[0]);
        monitor_run(ends[1], params, next);
    }
    CHECK(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
    close(ends[1]);
    if (backstop < 0) {
        close(ends[0]);
        errno = error;
        return -1;
    }
    *s = (struct supervisor){.fd = ends[0], .backstop = backstop, .next = next};
    return 0;
}

int supervisor_start(struct supervisor *s, const struct supervisor_params *params) {
    if (!params->in_series) {
        return start_processes(s, params, NULL);
    }
    CHECK(params->argv && params->confinement && params->confinement->report_fd != 0);
    s->result = (struct supervisor_result){0};
    if (s->next && continue_series(s, params)) {
        return 0;
    }
    supervisor_end_series(s);
    struct monitor_command *next =
        mmap(NULL, sizeof(*next), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (next == MAP_FAILED) {
        return -1;
    }

    const int rc = start_processes(s, params, next);
    if (rc != 0) {
        CHECK(munmap(next, sizeof(*next)) == 0);
    }
    return rc;
}

static void release(struct supervisor *s) {
    (void)shutdown(s->fd, SHUT_WR);
    while (waitpid(s->backstop, NULL, 0) < 0 && errno == EINTR) {
    }
    close(s->fd);
    if (s->next) {
        CHECK(munmap(s->next, sizeof(*s->next)) == 0);
    }
    *s = (struct supervisor){.fd = -1, .result = s->result};
}

void supervisor_end_series(struct supervisor *s) {
    if (s->next) {
        release(s);
    }
}

/* A request fails only if the monitor has finished or is killing everything, so it no longer matters. */
static void send_request(const struct supervisor *s, const struct monitor_request *request) {
    (void)send(s->fd, request, sizeof(*request), MSG_NOSIGNAL);
}

void supervisor_set_deadline(const struct supervisor *s, struct supervisor_deadline deadline) {
    send_request(s, &(const struct monitor_request){.deadline = deadline});
}

void supervisor_signal(const struct supervisor *s, int signal, bool from_terminal) {
    CHECK(signal > 0);
    send_request(s, &(const struct monitor_request){.signal = signal, .from_terminal = from_terminal});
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
    if (!s->next || !monitor_continues(&s->result)) {
        release(s);
    }
}
