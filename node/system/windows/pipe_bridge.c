/* Two threads copy between the pipe and one end of a socket pair, one in each direction. */
#include "node/system/windows/pipe_bridge_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "node/system/system.h"
#include "node/system/threads.h"
#include "node/system/windows/libc/socket_internal.h"

#define BUFFER_SIZE 65536 /* as libuv's pipes have */

enum bridge_direction { FROM_PIPE, TO_PIPE, DIRECTIONS };

struct pipe_bridge {
    HANDLE pipe;
    int fd;
    HANDLE client_left, transferred[DIRECTIONS]; /* events */
    char buffers[DIRECTIONS][BUFFER_SIZE];
};

/* Returns the number of bytes, or 0 if the pipe or the client has gone. */
static DWORD transfer(struct pipe_bridge *b, enum bridge_direction direction, DWORD size) {
    OVERLAPPED request = {.hEvent = b->transferred[direction]};
    DWORD count;
    BOOL is_done;
    if (direction == FROM_PIPE) {
        is_done = ReadFile(b->pipe, b->buffers[direction], size, NULL, &request);
    } else {
        is_done = WriteFile(b->pipe, b->buffers[direction], size, NULL, &request);
    }
    if (!is_done && GetLastError() != ERROR_IO_PENDING) {
        return 0;
    }
    const HANDLE events[] = {request.hEvent, b->client_left};
    if (!is_done && WaitForMultipleObjects(2, events, FALSE, INFINITE) != WAIT_OBJECT_0) {
        (void)CancelIoEx(b->pipe, &request);
    }
    return GetOverlappedResult(b->pipe, &request, &count, TRUE) ? count : 0;
}

static void *copy_responses(void *bridge) {
    struct pipe_bridge *b = bridge;
    DWORD size;
    do {
        size = transfer(b, FROM_PIPE, BUFFER_SIZE);
    } while (size > 0 && send(b->fd, b->buffers[FROM_PIPE], size, 0) == size);
    (void)shutdown(b->fd, SHUT_WR);
    return NULL;
}

/* After a failure it discards the input. Closing the socket instead would reset it, and lose the last response. */
static void copy_requests(struct pipe_bridge *b) {
    bool is_open = true;
    for (ssize_t size; (size = recv(b->fd, b->buffers[TO_PIPE], BUFFER_SIZE, 0)) > 0;) {
        if (is_open) {
            is_open = transfer(b, TO_PIPE, (DWORD)size) == size;
        }
    }
}

static void bridge_free(struct pipe_bridge *b) {
    CloseHandle(b->pipe);
    CloseHandle(b->client_left);
    CloseHandle(b->transferred[FROM_PIPE]);
    CloseHandle(b->transferred[TO_PIPE]);
    sys_close(b->fd);
    free(b);
}

static void *bridge_main(void *bridge) {
    struct pipe_bridge *b = bridge;
    pthread_t responses;
    if (sys_thread_start(&responses, copy_responses, b)) {
        copy_requests(b);
        (void)SetEvent(b->client_left);
        (void)pthread_join(responses, NULL);
    }
    bridge_free(b);
    return NULL;
}

static bool bridge_start(struct pipe_bridge *b) {
    pthread_t thread;
    b->client_left = CreateEventW(NULL, TRUE, FALSE, NULL);
    b->transferred[FROM_PIPE] = CreateEventW(NULL, TRUE, FALSE, NULL);
    b->transferred[TO_PIPE] = CreateEventW(NULL, TRUE, FALSE, NULL);
    const bool has_events = b->client_left && b->transferred[FROM_PIPE] && b->transferred[TO_PIPE];
    if (!has_events || !sys_thread_start(&thread, bridge_main, b)) {
        return false;
    }
    (void)pthread_detach(thread);
    return true;
}

int pipe_bridge_open(HANDLE pipe) {
    int ends[2];
    struct pipe_bridge *b = calloc(1, sizeof(*b));
    if (!b || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) {
        CloseHandle(pipe);
        free(b);
        return -1;
    }
    b->pipe = pipe;
    b->fd = ends[1];
    if (ioctlsocket(windows_socket_handle(ends[0]), FIONBIO, &(u_long){1}) != 0 || !bridge_start(b)) {
        bridge_free(b);
        sys_close(ends[0]);
        errno = ENOMEM;
        return -1;
    }
    return ends[0];
}
