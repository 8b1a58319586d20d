/* Turns the signals that end a command into a descriptor, so that the command can clean up first. */
#include "cli/term/interrupt.h"

#include <poll.h>

#include "cli/term/logs.h"
#include "node/system/interrupt.h"

void interrupt_open(struct interrupt *in) {
    in->fd = sys_interrupt_open(&in->before);
}

static void disregard(int number) {
    (void)number;
}

/* The descriptor omits a signal that has SIG_IGN. */
void interrupt_open_for_server(struct interrupt *in) {
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGHUP, disregard);
    interrupt_open(in);
}

bool interrupt_stops_server(int fd) {
    const int number = sys_interrupt_take(fd);
    if (number == SIGHUP) {
        cli_logs_reopen();
    }
    return number != 0 && number != SIGHUP;
}

bool interrupt_came(int fd) {
    return fd >= 0 && poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0;
}

void interrupt_take(struct interrupt *in) {
    while (sys_interrupt_take(in->fd) != 0) {
    }
}

void interrupt_close(struct interrupt *in) {
    if (in->fd >= 0) {
        sys_interrupt_close(in->fd, &in->before);
        in->fd = -1;
    }
}
