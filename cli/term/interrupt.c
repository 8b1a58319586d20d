/* Turns the signals that end a command into a descriptor, so that the command can clean up first. */
#include "cli/term/interrupt.h"

#include <poll.h>

#include "node/system/interrupt.h"

void interrupt_open(struct interrupt *in) {
    in->fd = sys_interrupt_open(&in->before);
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
