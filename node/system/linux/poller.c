/* A waker is an eventfd, and a poller is an instance of epoll. */
#include "node/system/poller.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "node/system/system.h"

struct sys_poller {
    int fd;
};

bool sys_waker_open(struct sys_waker *w) {
    w->fd = w->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return w->fd >= 0;
}

void sys_waker_close(struct sys_waker *w) {
    sys_close(w->fd);
    *w = SYS_WAKER_CLOSED;
}

void sys_waker_wake(const struct sys_waker *w) {
    (void)eventfd_write(w->wake_fd, 1);
}

void sys_waker_clear(const struct sys_waker *w) {
    eventfd_t ignored;
    (void)eventfd_read(w->fd, &ignored);
}

struct sys_poller *sys_poller_open(void) {
    const int fd = epoll_create1(EPOLL_CLOEXEC);
    if (fd < 0) {
        return NULL;
    }
    struct sys_poller *p = malloc(sizeof(*p));
    if (!p) {
        sys_close(fd);
        return NULL;
    }
    p->fd = fd;
    return p;
}

void sys_poller_close(struct sys_poller *p) {
    if (p) {
        sys_close(p->fd);
        free(p);
    }
}

bool sys_poller_change(struct sys_poller *p, int fd, unsigned before, unsigned events, void *data) {
    struct epoll_event event = {.data.ptr = data};
    event.events |= events & SYS_POLL_IN ? EPOLLIN : 0;
    event.events |= events & SYS_POLL_OUT ? EPOLLOUT : 0;
    event.events |= events & SYS_POLL_ONCE ? EPOLLONESHOT : 0;
    int action = EPOLL_CTL_MOD;
    if (events == 0) {
        action = EPOLL_CTL_DEL;
    } else if (before == 0) {
        action = EPOLL_CTL_ADD;
    }
    return epoll_ctl(p->fd, action, fd, &event) == 0;
}

int sys_poller_wait(struct sys_poller *p, int timeout_ms, struct sys_poll_event out[SYS_POLL_EVENTS_MAX]) {
    struct epoll_event found[SYS_POLL_EVENTS_MAX];
    const int count = epoll_wait(p->fd, found, SYS_POLL_EVENTS_MAX, timeout_ms);
    for (int i = 0; i < count; i++) {
        out[i] = (struct sys_poll_event){.data = found[i].data.ptr};
        out[i].events |= found[i].events & ~EPOLLOUT ? SYS_POLL_IN : 0;
        out[i].events |= found[i].events & ~EPOLLIN ? SYS_POLL_OUT : 0;
    }
    return count;
}

int sys_poller_fd(struct sys_poller *p) {
    return p->fd;
}

bool sys_has_epoll(void) {
    return true;
}
