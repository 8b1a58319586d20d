/* A waker is a pair of sockets, because Windows cannot poll a pipe. A poller gives poll(2) a copy of its set.
 *
 * Such a set has no descriptor. For sys_poller_fd(), a relay thread therefore polls the set too. It reports the first
 * event through a waker, and then rests until sys_poller_wait() finds no more. */
#include "node/system/poller.h"

#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "crypto/check.h"
#include "node/system/system.h"
#include "node/system/threads.h"

#define CLEAR_BYTES 256

struct poller_slot {
    int fd;          /* -1 if the slot is free */
    unsigned events; /* 0 after the event of SYS_POLL_ONCE */
    void *data;
    uint64_t revision; /* of its last change */
};

/* One thread's copy of the set. The entry after those of the slots is for `changed`. */
struct poller_copy {
    struct pollfd *fds;
    size_t count;
    uint64_t revision;
    struct sys_waker changed;
    bool is_blocked;
};

struct sys_poller {
    pthread_mutex_t mutex;
    struct poller_slot *slots;
    size_t count;
    size_t first; /* the slot that is reported first; it rotates, so that none starves */
    uint64_t revision;
    struct poller_copy of_owner, of_relay;

    enum { RELAY_ABSENT, RELAY_POLLING, RELAY_RESTING, RELAY_ENDING } relay;
    pthread_t relay_thread;
    pthread_cond_t relay_resumed;
    struct sys_waker ready;
};

/* ---- wakers ---- */

bool sys_waker_open(struct sys_waker *w) {
    int ends[2];
    *w = SYS_WAKER_CLOSED;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0) {
        return false;
    }
    *w = (struct sys_waker){.fd = ends[0], .wake_fd = ends[1]};
    return true;
}

void sys_waker_close(struct sys_waker *w) {
    sys_close(w->wake_fd);
    sys_close(w->fd);
    *w = SYS_WAKER_CLOSED;
}

void sys_waker_wake(const struct sys_waker *w) {
    (void)send(w->wake_fd, "", 1, MSG_NOSIGNAL); /* a full socket is readable already */
}

void sys_waker_clear(const struct sys_waker *w) {
    char bytes[CLEAR_BYTES];
    while (recv(w->fd, bytes, sizeof(bytes), 0) == (ssize_t)sizeof(bytes)) {
    }
}

/* ---- the set ---- */

static struct poller_slot *find_slot(const struct sys_poller *p, int fd) {
    for (size_t i = 0; i < p->count; i++) {
        if (p->slots[i].fd == fd) {
            return &p->slots[i];
        }
    }
    errno = ENOENT;
    return NULL;
}

static struct poller_slot *take_slot(struct sys_poller *p, int fd) {
    struct pollfd trial = {.fd = fd, .events = POLLIN};
    if (poll(&trial, 1, 0) > 0 && (trial.revents & POLLNVAL)) {
        errno = EBADF;
        return NULL;
    }
    struct poller_slot *slot = find_slot(p, -1);
    if (slot) {
        return slot;
    }
    struct poller_slot *slots = realloc(p->slots, (p->count + 1) * sizeof(*slots));
    if (!slots) {
        return NULL;
    }
    p->slots = slots;
    return &slots[p->count++];
}

static void unblock(struct poller_copy *copy) {
    if (copy->is_blocked) {
        copy->is_blocked = false;
        sys_waker_wake(&copy->changed);
    }
}

bool sys_poller_change(struct sys_poller *p, int fd, unsigned before, unsigned events, void *data) {
    struct poller_slot *slot;
    pthread_mutex_lock(&p->mutex);
    if (before == 0) {
        slot = take_slot(p, fd);
    } else {
        slot = find_slot(p, fd);
    }
    if (slot) {
        p->revision++;
        *slot = (struct poller_slot){events != 0 ? fd : -1, events, data, p->revision};
        unblock(&p->of_owner);
        unblock(&p->of_relay);
    }
    pthread_mutex_unlock(&p->mutex);
    return slot != NULL;
}

/* ---- waiting ---- */

/* Releases the mutex while it waits. Returns the number of slots that were ready, or -1. */
static int poll_copy(struct sys_poller *p, struct poller_copy *copy, int timeout_ms) {
    struct pollfd *fds = realloc(copy->fds, (p->count + 1) * sizeof(*fds));
    if (!fds) {
        return -1;
    }
    copy->fds = fds;
    copy->count = p->count;
    copy->revision = p->revision;
    for (size_t i = 0; i < p->count; i++) {
        const unsigned events = p->slots[i].events;
        fds[i] = (struct pollfd){.fd = events != 0 ? p->slots[i].fd : -1};
        fds[i].events |= events & SYS_POLL_IN ? POLLIN : 0;
        fds[i].events |= events & SYS_POLL_OUT ? POLLOUT : 0;
    }
    fds[copy->count] = (struct pollfd){.fd = copy->changed.fd, .events = POLLIN};

    copy->is_blocked = timeout_ms != 0;
    pthread_mutex_unlock(&p->mutex);
    const int count = poll(fds, (nfds_t)copy->count + 1, timeout_ms);
    pthread_mutex_lock(&p->mutex);
    copy->is_blocked = false;
    if (count > 0 && fds[copy->count].revents != 0) {
        sys_waker_clear(&copy->changed);
        return count - 1;
    }
    return count;
}

/* A slot that has changed meanwhile may belong to another socket, so it waits for the next call. */
static int collect(struct sys_poller *p, struct sys_poll_event out[SYS_POLL_EVENTS_MAX]) {
    const struct poller_copy *copy = &p->of_owner;
    int count = 0;
    for (size_t visited = 0; visited < copy->count && count < SYS_POLL_EVENTS_MAX; visited++) {
        struct poller_slot *slot = &p->slots[p->first];
        const int found = copy->fds[p->first].revents;
        p->first = (p->first + 1) % copy->count;
        if (found == 0 || slot->revision > copy->revision) {
            continue;
        }
        struct sys_poll_event *event = &out[count++];
        *event = (struct sys_poll_event){.data = slot->data};
        event->events |= found & ~POLLOUT ? SYS_POLL_IN : 0;
        event->events |= found & ~POLLIN ? SYS_POLL_OUT : 0;
        if (slot->events & SYS_POLL_ONCE) {
            slot->events = 0;
        }
    }
    return count;
}

int sys_poller_wait(struct sys_poller *p, int timeout_ms, struct sys_poll_event out[SYS_POLL_EVENTS_MAX]) {
    pthread_mutex_lock(&p->mutex);
    int count = poll_copy(p, &p->of_owner, timeout_ms);
    if (count > 0) {
        count = collect(p, out);
    }
    if (count == 0 && p->relay != RELAY_ABSENT) {
        sys_waker_clear(&p->ready);
        p->relay = RELAY_POLLING;
        pthread_cond_signal(&p->relay_resumed);
    }
    pthread_mutex_unlock(&p->mutex);
    return count;
}

/* ---- the relay ---- */

static void *relay_main(void *poller) {
    struct sys_poller *p = poller;
    pthread_mutex_lock(&p->mutex);
    while (p->relay != RELAY_ENDING) {
        if (p->relay == RELAY_RESTING) {
            pthread_cond_wait(&p->relay_resumed, &p->mutex);
            continue;
        }
        const int count = poll_copy(p, &p->of_relay, -1);
        if (count != 0 && p->relay == RELAY_POLLING) {
            p->relay = RELAY_RESTING;
            sys_waker_wake(&p->ready);
        }
    }
    pthread_mutex_unlock(&p->mutex);
    return NULL;
}

static void start_relay(struct sys_poller *p) {
    const bool has_wakers = sys_waker_open(&p->ready) && sys_waker_open(&p->of_relay.changed);
    if (has_wakers && sys_thread_start(&p->relay_thread, relay_main, p)) {
        p->relay = RELAY_POLLING;
        return;
    }
    sys_waker_close(&p->ready);
    sys_waker_close(&p->of_relay.changed);
}

static void stop_relay(struct sys_poller *p) {
    pthread_mutex_lock(&p->mutex);
    const bool runs = p->relay != RELAY_ABSENT;
    p->relay = RELAY_ENDING;
    unblock(&p->of_relay);
    pthread_cond_signal(&p->relay_resumed);
    pthread_mutex_unlock(&p->mutex);
    if (runs) {
        CHECK(pthread_join(p->relay_thread, NULL) == 0);
    }
}

int sys_poller_fd(struct sys_poller *p) {
    pthread_mutex_lock(&p->mutex);
    if (p->relay == RELAY_ABSENT) {
        start_relay(p);
    }
    const int fd = p->ready.fd;
    pthread_mutex_unlock(&p->mutex);
    return fd;
}

/* ---- opening and closing ---- */

struct sys_poller *sys_poller_open(void) {
    struct sys_poller *p = calloc(1, sizeof(*p));
    if (!p || !sys_waker_open(&p->of_owner.changed)) {
        free(p);
        return NULL;
    }
    p->ready = p->of_relay.changed = SYS_WAKER_CLOSED;
    CHECK(pthread_mutex_init(&p->mutex, NULL) == 0);
    sys_cond_init(&p->relay_resumed);
    return p;
}

void sys_poller_close(struct sys_poller *p) {
    if (!p) {
        return;
    }
    stop_relay(p);
    sys_waker_close(&p->ready);
    sys_waker_close(&p->of_relay.changed);
    sys_waker_close(&p->of_owner.changed);
    pthread_cond_destroy(&p->relay_resumed);
    pthread_mutex_destroy(&p->mutex);
    free(p->of_relay.fds);
    free(p->of_owner.fds);
    free(p->slots);
    free(p);
}

bool sys_has_epoll(void) {
    return false;
}
