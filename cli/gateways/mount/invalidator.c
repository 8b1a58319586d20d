/* A thread that drops the kernel's cached pages. That can wait for a request, so the mount's own thread must not. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "cli/gateways/mount/internal.h"
#include "cli/term/logs.h"

#define PIPE_BYTES (1024 * 1024) /* for a range of each file that can be open */

static void *invalidate(void *arg) {
    const struct invalidator *v = arg;
    for (struct page_range range; read(v->ranges[0], &range, sizeof(range)) == sizeof(range);) {
        /* The kernel may not have the inode. */
        (void)v->fuse->lowlevel_notify_inval_inode(v->session, range.inode, (off_t)range.offset, (off_t)range.size);
        (void)eventfd_write(v->done_fd, 1);
    }
    return NULL;
}

bool invalidator_start(struct invalidator *v, const struct libfuse *fuse, struct fuse_session *session) {
    *v = (struct invalidator){.fuse = fuse, .session = session, .done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    if (v->done_fd < 0) {
        return false;
    }
    if (pipe2(v->ranges, O_CLOEXEC) != 0) {
        return false;
    }
    if (fcntl(v->ranges[1], F_SETFL, O_NONBLOCK) != 0) {
        return false;
    }
    (void)fcntl(v->ranges[1], F_SETPIPE_SZ, PIPE_BYTES);
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = cli_thread_start(&v->thread, invalidate, v);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return error == 0;
}

bool invalidator_add(struct invalidator *v, struct page_range range) {
    const bool added = write(v->ranges[1], &range, sizeof(range)) == sizeof(range);
    if (added) {
        v->sent++;
    }
    return added;
}

void invalidator_collect(struct invalidator *v) {
    eventfd_t count = 0;
    if (eventfd_read(v->done_fd, &count) == 0) {
        v->done += count;
    }
}

void invalidator_wait(const struct invalidator *v, int timeout_ms) {
    (void)poll(&(struct pollfd){.fd = v->done_fd, .events = POLLIN}, 1, timeout_ms);
}

void invalidator_stop(struct invalidator *v) {
    close(v->ranges[1]);
    pthread_join(v->thread, NULL);
    close(v->ranges[0]);
    close(v->done_fd);
}
