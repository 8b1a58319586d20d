/* Uses select, because WSAPoll misses a failed connect before Windows 10, version 2004. */
#include <poll.h>

#include "node/system/windows/libc/files_internal.h"
#include "node/system/windows/libc/socket_internal.h"

struct socket_sets {
    fd_set reads, writes, failures;
};

static void add_entry(struct socket_sets *sets, struct pollfd *entry) {
    const SOCKET handle = windows_socket_handle(entry->fd);
    entry->revents = 0;
    if (handle == INVALID_SOCKET) {
        entry->revents = entry->fd >= 0 ? entry->events : 0;
        return;
    }
    if (entry->events & POLLIN) {
        FD_SET(handle, &sets->reads);
    }
    if (entry->events & POLLOUT) {
        FD_SET(handle, &sets->writes);
        FD_SET(handle, &sets->failures);
    }
}

static int wait_for(struct socket_sets *sets, int timeout_ms) {
    struct timeval timeout = {.tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000};
    if (sets->reads.fd_count == 0 && sets->writes.fd_count == 0) {
        Sleep(timeout_ms < 0 ? INFINITE : (DWORD)timeout_ms); /* select refuses empty sets */
        return 0;
    }
    return windows_socket_result(
        select(0, &sets->reads, &sets->writes, &sets->failures, timeout_ms < 0 ? NULL : &timeout));
}

static short events_of(struct socket_sets *sets, SOCKET handle) {
    short events = FD_ISSET(handle, &sets->reads) ? POLLIN : 0;
    events |= FD_ISSET(handle, &sets->writes) ? POLLOUT : 0;
    events |= FD_ISSET(handle, &sets->failures) ? POLLERR : 0;
    return events;
}

static bool is_closed(int fd) {
    int type;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)}) != 0;
}

static void CALLBACK cancel_read(void *pipe, BOOLEAN is_timer) {
    (void)is_timer;
    (void)CancelIoEx(pipe, NULL);
}

/* Whether this is a pipe that stays empty so long. A read of no bytes waits for data. The timer repeats, in case it
 * fires before that read. */
static bool stays_empty(HANDLE pipe, DWORD timeout_ms) {
    HANDLE timer;
    DWORD size;
    char unused;
    if (!PeekNamedPipe(pipe, NULL, 0, NULL, &size, NULL) || size > 0) {
        return false;
    }
    if (!CreateTimerQueueTimer(&timer, NULL, cancel_read, pipe, timeout_ms, timeout_ms, 0)) {
        return false;
    }
    const bool is_cancelled = !ReadFile(pipe, &unused, 0, &size, NULL) && GetLastError() == ERROR_OPERATION_ABORTED;
    (void)DeleteTimerQueueTimer(NULL, timer, INVALID_HANDLE_VALUE);
    return is_cancelled;
}

int poll(struct pollfd *fds, nfds_t count, int timeout_ms) {
    struct socket_sets sets;
    if (count > FD_SETSIZE) {
        return windows_refuse(EINVAL);
    }
    const bool reads_one_file = count == 1 && fds->fd < WINDOWS_SOCKET_BASE && fds->events == POLLIN;
    if (reads_one_file && timeout_ms > 0 && stays_empty(windows_handle(fds->fd), (DWORD)timeout_ms)) {
        fds->revents = 0;
        return 0;
    }
    FD_ZERO(&sets.reads);
    FD_ZERO(&sets.writes);
    FD_ZERO(&sets.failures);
    for (nfds_t i = 0; i < count; i++) {
        add_entry(&sets, &fds[i]);
        timeout_ms = fds[i].revents != 0 ? 0 : timeout_ms;
    }
    const int rc = wait_for(&sets, timeout_ms);
    if (rc < 0 && errno != EBADF) {
        return -1;
    }

    int ready = 0;
    for (nfds_t i = 0; i < count; i++) {
        const SOCKET handle = windows_socket_handle(fds[i].fd);
        if (handle != INVALID_SOCKET && rc > 0) {
            fds[i].revents = events_of(&sets, handle);
        } else if (handle != INVALID_SOCKET && rc < 0 && is_closed(fds[i].fd)) {
            fds[i].revents = POLLNVAL;
        }
        ready += fds[i].revents != 0;
    }
    return ready;
}
