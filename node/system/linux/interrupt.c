/* Blocks the signals, and reads them from a signalfd. */
#include "node/system/interrupt.h"

#include <sys/signalfd.h>
#include <unistd.h>

#include "crypto/check.h"

/* If an ignored signal were blocked, the signalfd would report it. */
static void add(sigset_t *set, int signal) {
    struct sigaction current;
    CHECK(sigaction(signal, NULL, &current) == 0);
    if (current.sa_handler != SIG_IGN) {
        sigaddset(set, signal);
    }
}

int sys_interrupt_open(sigset_t *ret_before) {
    sigset_t set;
    CHECK(sigemptyset(&set) == 0);
    add(&set, SIGINT);
    add(&set, SIGTERM);
    add(&set, SIGHUP);
    add(&set, SIGQUIT);
    CHECK(sigprocmask(SIG_BLOCK, &set, ret_before) == 0);
    const int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0) {
        CHECK(sigprocmask(SIG_SETMASK, ret_before, NULL) == 0);
    }
    return fd;
}

int sys_interrupt_take(int fd) {
    struct signalfd_siginfo taken;
    if (read(fd, &taken, sizeof(taken)) != sizeof(taken)) {
        return 0;
    }
    return (int)taken.ssi_signo;
}

void sys_interrupt_close(int fd, const sigset_t *before) {
    close(fd);
    CHECK(sigprocmask(SIG_SETMASK, before, NULL) == 0);
}
