/* Turns the signals that end a command into a descriptor, so that the command can clean up first. */
#include "cli/term/interrupt.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "crypto/check.h"

/* Skips a signal that the caller ignores, as under nohup(1). If it were blocked, the signalfd would report it. */
static void add(sigset_t *set, int signal) {
    struct sigaction current;
    CHECK(sigaction(signal, NULL, &current) == 0);
    if (current.sa_handler != SIG_IGN) {
        sigaddset(set, signal);
    }
}

void interrupt_open(struct interrupt *in) {
    sigset_t set;
    CHECK(sigemptyset(&set) == 0);
    add(&set, SIGINT);
    add(&set, SIGTERM);
    add(&set, SIGHUP);
    add(&set, SIGQUIT);
    CHECK(sigprocmask(SIG_BLOCK, &set, &in->before) == 0);
    in->fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (in->fd < 0) {
        CHECK(sigprocmask(SIG_SETMASK, &in->before, NULL) == 0);
    }
}

bool interrupt_came(int fd) {
    return fd >= 0 && poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0;
}

void interrupt_take(struct interrupt *in) {
    struct signalfd_siginfo taken;
    while (in->fd >= 0 && read(in->fd, &taken, sizeof(taken)) > 0) {
    }
}

/* Unblocking delivers the signals that are still pending. */
void interrupt_close(struct interrupt *in) {
    if (in->fd < 0) {
        return;
    }
    close(in->fd);
    in->fd = -1;
    CHECK(sigprocmask(SIG_SETMASK, &in->before, NULL) == 0);
}
