/* The parent process of 'shoal serve': starts its children in stages, restarts helpers, and stops all in reverse order.
 */
#include "cli/cmd/serve/children.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/proc/notify.h"
#include "cli/proc/process.h"
#include "cli/term/command.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"
#include "node/system/system.h"

#define RESTART_DELAY_MIN_MS 250
#define RESTART_DELAY_MAX_MS 8000 /* a child that has run for longer gets the shortest delay again */
#define KILL_AFTER_MS 35000       /* a gateway gives its requests 30 seconds */
#define HUNG_AFTER_MS 10000
#define NEVER UINT64_MAX

struct serve_process {
    const struct serve_child *child;
    struct serve_watchdog *watchdog;
    pid_t pid; /* 0 while it does not run */
    bool up, was_up, terminated;
    bool saves_files; /* it may hold the last copy of deleted files, so it is not killed (I23) */
    uint64_t started_ms, delay_ms;
    uint64_t due_ms; /* when to start it or, once it is terminated, to kill it */
};

struct serve_parent {
    struct serve_process processes[SERVE_CHILDREN_MAX], *end;
    struct serve_status *status;
    unsigned stage; /* the latest that has started */
    bool announced;
    int exit_code;
    int signal_fd, notify_fd;
    struct sockaddr_un notify_address;
};

struct serve_status *serve_status_new(void) {
    struct serve_status *status =
        mmap(NULL, sizeof(*status), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(status != MAP_FAILED);
    return status;
}

const char *serve_status_hung(const struct serve_status *status) {
    for (size_t i = 0; i < SERVE_CHILDREN_MAX; i++) {
        const uint64_t alive_ms = status->watchdogs[i].alive_ms;
        if (alive_ms != 0 && sys_monotonic_ms() > alive_ms + HUNG_AFTER_MS) {
            return status->watchdogs[i].title;
        }
    }
    return NULL;
}

static struct serve_process *find(struct serve_parent *s, pid_t pid) {
    for (struct serve_process *process = s->processes; process < s->end; process++) {
        if (pid > 0 && process->pid == pid) {
            return process;
        }
    }
    return NULL;
}

/* ---- starting --------------------------------------------------------------------------------------------------- */

/* Its own session keeps a terminal's Ctrl-C from the child, which would stop it out of order. */
static _Noreturn void become_child(struct serve_parent *s, const struct serve_child *child, pid_t parent) {
    sigset_t none;
    char timeout_us[sizeof("2147483647")];
    (void)snprintf(timeout_us, sizeof(timeout_us), "%d", HUNG_AFTER_MS * 1000);
    CHECK(setenv("WATCHDOG_USEC", timeout_us, 1) == 0);
    s->notify_address.sun_path[0] = '@';
    CHECK(setenv("NOTIFY_SOCKET", s->notify_address.sun_path, 1) == 0);
    CHECK(setsid() > 0);
    close(s->signal_fd);
    close(s->notify_fd);
    CHECK(signal(SIGHUP, SIG_IGN) != SIG_ERR);
    CHECK(signal(SIGTERM, SIG_DFL) != SIG_ERR);
    CHECK(sigemptyset(&none) == 0);
    CHECK(sigprocmask(SIG_SETMASK, &none, NULL) == 0);
    (void)prctl(PR_SET_NAME, child->name);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent) {
        exit(CLI_FAILED);
    }
    cli_logs_open();
    const int exit_code = child->run(child->ctx);
    cli_logs_close();
    exit(exit_code);
}

static void start(struct serve_parent *s, struct serve_process *process) {
    const pid_t parent = getpid();
    (void)fflush(NULL);
    const pid_t pid = fork();
    if (pid == 0) {
        become_child(s, process->child, parent);
    }
    if (pid < 0) {
        cli_error("serve: cannot start %s, and will retry: %s", process->child->title, strerror(errno));
    }
    process->pid = MAX(pid, 0);
    process->started_ms = sys_monotonic_ms();
    process->due_ms = pid > 0 ? NEVER : process->started_ms + RESTART_DELAY_MAX_MS;
}

static void advance_start(struct serve_parent *s) {
    const struct serve_process *awaited = s->processes;
    while (awaited < s->end && awaited->up) {
        awaited++;
    }
    s->status->awaited = awaited < s->end ? awaited->child->title : NULL;
    if (awaited < s->end && awaited->child->stage > s->stage) {
        s->stage = awaited->child->stage;
    }
    for (struct serve_process *process = s->processes; process < s->end && process->child->stage <= s->stage;
         process++) {
        if (process->due_ms <= sys_monotonic_ms()) {
            start(s, process);
        }
    }

    if (awaited == s->end && !s->announced) {
        s->announced = true;
        cli_print_line(stdout, "serving: all processes are ready");
        notify("READY=1");
    }
}

/* ---- stopping --------------------------------------------------------------------------------------------------- */

static void begin_stop(struct serve_parent *s, int exit_code) {
    if (s->exit_code == CLI_DONE) {
        s->exit_code = exit_code;
    }
    s->status->stopping = true;
    notify("STOPPING=1");
}

static unsigned stop_stage(const struct serve_process *process) {
    return process->child->stops_last ? 0 : process->child->stage;
}

/* Returns false when no child is left. */
static bool advance_stop(struct serve_parent *s) {
    const struct serve_process *last = NULL;
    for (const struct serve_process *process = s->processes; process < s->end; process++) {
        if (process->pid > 0 && (!last || stop_stage(process) > stop_stage(last))) {
            last = process;
        }
    }
    if (!last) {
        return false;
    }

    for (struct serve_process *process = s->processes; process < s->end; process++) {
        if (process->pid == 0 || stop_stage(process) < stop_stage(last)) {
            process->due_ms = NEVER;
        } else if (!process->terminated) {
            process->terminated = true;
            process->due_ms = process->saves_files ? NEVER : sys_monotonic_ms() + KILL_AFTER_MS;
            (void)kill(process->pid, SIGTERM);
        } else if (process->due_ms <= sys_monotonic_ms()) {
            cli_error("serve: %s has not stopped within %d seconds; killing it", process->child->title,
                      KILL_AFTER_MS / 1000);
            process->due_ms = NEVER;
            (void)kill(process->pid, SIGKILL);
        }
    }
    return true;
}

/* ---- events ----------------------------------------------------------------------------------------------------- */

static void schedule_restart(struct serve_process *process, int exit_code) {
    const uint64_t now_ms = sys_monotonic_ms();
    if (now_ms - process->started_ms > RESTART_DELAY_MAX_MS) {
        process->delay_ms = 0;
    }
    process->delay_ms = backoff_next_ms(process->delay_ms, RESTART_DELAY_MIN_MS, RESTART_DELAY_MAX_MS);
    process->due_ms = now_ms + process->delay_ms;
    cli_error("serve: %s has exited with status %d; restarting it", process->child->title, exit_code);
}

static void child_exited(struct serve_parent *s, struct serve_process *process, int wait_status) {
    const int exit_code = process_exit_code(wait_status);
    const bool essential = process->child->role == SERVE_ESSENTIAL;
    process->pid = 0;
    process->watchdog->alive_ms = 0;
    process->up = process->child->role == SERVE_TASK && exit_code == 0;
    const bool cannot_start = !process->was_up && (exit_code == CLI_FAILED || exit_code == CLI_USAGE);
    if (s->status->stopping) {
        /* SIGTERM kills a child that has not installed its handler yet. */
        const bool by_request = WIFSIGNALED(wait_status) && WTERMSIG(wait_status) == SIGTERM;
        if (s->exit_code == CLI_DONE && essential && !by_request) {
            s->exit_code = exit_code;
        }
    } else if (essential || cannot_start) {
        cli_error("serve: %s has exited with status %d; stopping", process->child->title, exit_code);
        if (process->child->prefix) {
            cli_error("serve: the options of %s begin with --%s-, as in --%s-listen", process->child->title,
                      process->child->prefix, process->child->prefix);
        }
        begin_stop(s, exit_code);
    } else if (!process->up) {
        schedule_restart(process, exit_code);
    }
}

static void reap_children(struct serve_parent *s) {
    int wait_status;
    pid_t pid;
    while ((pid = waitpid(-1, &wait_status, WNOHANG)) > 0) {
        struct serve_process *process = find(s, pid);
        if (process) {
            child_exited(s, process, wait_status);
        }
    }
}

static void take_signal(struct serve_parent *s, int number) {
    if (number == SIGCHLD) {
        reap_children(s);
        return;
    }
    if (number == SIGHUP) {
        cli_logs_reopen();
    }
    /* A second SIGTERM makes a child that is stopping exit at once. */
    for (const struct serve_process *process = s->processes; process < s->end; process++) {
        if (process->pid > 0 && (number == SIGHUP || process->terminated)) {
            (void)kill(process->pid, number == SIGHUP ? SIGHUP : SIGTERM);
        }
    }
    if (number == SIGTERM || number == SIGINT) {
        begin_stop(s, CLI_DONE);
    }
}

/* Any process can send to the socket, so the kernel names the sender. */
static void take_notification(struct serve_parent *s) {
    static const char ready[] = "READY=1";
    char text[NOTIFY_STATE_SIZE] = "";
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct ucred))];
    struct msghdr message = {.msg_iov = &(struct iovec){text, sizeof(text) - 1},
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = sizeof(control)};
    struct ucred sender = {0};
    const struct cmsghdr *header = NULL;
    if (recvmsg(s->notify_fd, &message, 0) > 0) {
        header = CMSG_FIRSTHDR(&message);
    }
    if (header && header->cmsg_type == SCM_CREDENTIALS) {
        memcpy(&sender, CMSG_DATA(header), sizeof(sender));
    }

    struct serve_process *process = find(s, sender.pid);
    if (!process) {
        return;
    }
    text[strcspn(text, "\n")] = '\0';
    if (strncmp(text, NOTIFY_STATUS, strlen(NOTIFY_STATUS)) == 0 && process->child->role == SERVE_ESSENTIAL) {
        notify_without_waiting(text);
    }
    if (strcmp(text, ready) == 0) {
        process->up = process->was_up = true;
        if (process->child->role == SERVE_ESSENTIAL) {
            s->status->essential_up = true;
        }
    }
    /* A node that saves its deleted files must not fail the liveness probe, which would have it killed. */
    if (strcmp(text, NOTIFY_FILES_DELETED) == 0 && process->child->role == SERVE_ESSENTIAL) {
        s->status->essential_up = false;
        process->saves_files = true;
        process->due_ms = NEVER;
    }
    if (process->up && process->child->role == SERVE_HELPER) {
        process->watchdog->alive_ms = sys_monotonic_ms();
    }
}

static void wait_once(struct serve_parent *s) {
    struct pollfd fds[] = {{.fd = s->notify_fd, .events = POLLIN}, {.fd = s->signal_fd, .events = POLLIN}};
    struct signalfd_siginfo taken;
    const uint64_t now_ms = sys_monotonic_ms();
    uint64_t due_ms = NEVER;
    for (const struct serve_process *process = s->processes; process < s->end && process->child->stage <= s->stage;
         process++) {
        due_ms = MIN(due_ms, process->due_ms);
    }

    int timeout_ms = -1;
    if (due_ms != NEVER) {
        timeout_ms = due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
    }
    (void)poll(fds, 2, timeout_ms);
    if (fds[0].revents) {
        take_notification(s);
    }
    if (read(s->signal_fd, &taken, sizeof(taken)) > 0) {
        take_signal(s, (int)taken.ssi_signo);
    }
}

/* ---- the parent ------------------------------------------------------------------------------------------------- */

/* The kernel drops signals that PID 1 does not handle, but queues blocked ones. An address that is only a family gets
 * an unused abstract name (unix(7)), which needs no writable directory. */
static bool open_descriptors(struct serve_parent *s) {
    struct sockaddr *address = (struct sockaddr *)&s->notify_address;
    sigset_t set;
    CHECK(signal(SIGCHLD, SIG_DFL) != SIG_ERR);
    CHECK(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    CHECK(sigemptyset(&set) == 0);
    CHECK(sigaddset(&set, SIGTERM) == 0);
    CHECK(sigaddset(&set, SIGINT) == 0);
    CHECK(sigaddset(&set, SIGHUP) == 0);
    CHECK(sigaddset(&set, SIGCHLD) == 0);
    CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    address->sa_family = AF_UNIX;
    s->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    s->notify_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (s->signal_fd < 0 || s->notify_fd < 0) {
        return false;
    }
    if (setsockopt(s->notify_fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) != 0) {
        return false;
    }
    if (bind(s->notify_fd, address, sizeof(sa_family_t)) != 0) {
        return false;
    }
    return getsockname(s->notify_fd, address, &(socklen_t){sizeof(s->notify_address)}) == 0;
}

int serve_children_run(const struct serve_child *children, size_t count, struct serve_status *status) {
    struct serve_parent s = {.status = status, .end = s.processes};
    CHECK(count <= SERVE_CHILDREN_MAX);
    for (size_t i = 0; i < count; i++) {
        if (children[i].run) {
            status->watchdogs[i].title = children[i].title;
            *s.end++ = (struct serve_process){.child = &children[i], .watchdog = &status->watchdogs[i]};
        }
    }

    cli_logs_open();
    if (!open_descriptors(&s)) {
        cli_error("serve: cannot start: %s", strerror(errno));
        begin_stop(&s, CLI_FAILED);
    }
    while (!status->stopping) {
        advance_start(&s);
        wait_once(&s);
    }
    while (advance_stop(&s)) {
        wait_once(&s);
    }
    sys_close(s.signal_fd);
    sys_close(s.notify_fd);
    return s.exit_code;
}
