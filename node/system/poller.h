/* Waiting for several sockets, and waking a thread that waits. A function that fails sets errno. */
#ifndef SHOAL_SYSTEM_POLLER_H
#define SHOAL_SYSTEM_POLLER_H

#include <stdbool.h>

struct sys_waker {
    int fd; /* readable from a wake until it is cleared */
    int wake_fd;
};

#define SYS_WAKER_CLOSED ((struct sys_waker){-1, -1})

/* A failure leaves the waker closed. Closing it again does nothing. */
bool sys_waker_open(struct sys_waker *w);
void sys_waker_close(struct sys_waker *w);
/* Any thread, and a signal handler, may call this. */
void sys_waker_wake(const struct sys_waker *w);
void sys_waker_clear(const struct sys_waker *w);

enum {
    SYS_POLL_IN = 1,
    SYS_POLL_OUT = 2,
    SYS_POLL_ONCE = 4, /* After one event, the descriptor has none until sys_poller_change(). */
};

#define SYS_POLL_EVENTS_MAX 64

struct sys_poll_event {
    void *data;
    unsigned events; /* A hangup or an error counts as both IN and OUT. */
};

/* A level-triggered set of descriptors. One thread at a time may wait, while any thread changes the set. */
struct sys_poller;

struct sys_poller *sys_poller_open(void);
void sys_poller_close(struct sys_poller *p); /* accepts NULL */
/* Changes the events of a descriptor from `before` to `events`. With 0 it is not in the set, and may be closed. */
bool sys_poller_change(struct sys_poller *p, int fd, unsigned before, unsigned events, void *data);
/* Returns the number of events, or -1. It may return 0 early. A negative timeout never ends. */
int sys_poller_wait(struct sys_poller *p, int timeout_ms, struct sys_poll_event out[SYS_POLL_EVENTS_MAX]);
/* A descriptor for another event loop, or -1. It is readable from an event until a wait finds none, at the latest. */
int sys_poller_fd(struct sys_poller *p);

/* Whether libraries should use epoll(7) too. */
bool sys_has_epoll(void);

#endif
