/* Defers SIGINT, SIGTERM, SIGHUP and SIGQUIT, unless the process ignores them, as under nohup(1). Uses may nest. */
#ifndef SHOAL_SYSTEM_INTERRUPT_H
#define SHOAL_SYSTEM_INTERRUPT_H

#include <signal.h>

/* Returns a descriptor that is readable while such a signal is pending. After -1, the signals act as usual. */
int sys_interrupt_open(sigset_t *ret_before);
/* Consumes a pending signal and returns its number, or 0 if there is none. */
int sys_interrupt_take(int fd);
/* A pending signal has its usual effect when the outermost use ends. */
void sys_interrupt_close(int fd, const sigset_t *before);

#endif
