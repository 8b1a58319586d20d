/* Reports termination signals through a pollable descriptor, which needs no handler and no global state. */
#ifndef SHOAL_INTERRUPT_H
#define SHOAL_INTERRUPT_H

#include <signal.h>
#include <stdbool.h>

struct interrupt {
    int fd; /* readable after SIGINT, SIGTERM, SIGHUP or SIGQUIT; -1 on failure, and signals then act as usual */
    sigset_t before;
};

void interrupt_open(struct interrupt *in);
/* For a server, which also receives SIGHUP under nohup(1), and survives the reader of its log. */
void interrupt_open_for_server(struct interrupt *in);
/* Consumes one signal, and returns whether it ends the server. SIGHUP reopens the logs instead. */
bool interrupt_stops_server(int fd);
bool interrupt_came(int fd); /* `fd` is that of a struct interrupt, or -1 */
/* Consumes the pending signals, so that they have no further effect. */
void interrupt_take(struct interrupt *in);
/* Unblocks the signals. A pending one has its usual effect here, so that the caller's shell sees it. */
void interrupt_close(struct interrupt *in);

#endif
