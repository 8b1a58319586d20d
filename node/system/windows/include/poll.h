/* Waits for sockets, or for the input of one pipe. Any other descriptor is always ready. */
#ifndef SHOAL_SYSTEM_WINDOWS_POLL_H
#define SHOAL_SYSTEM_WINDOWS_POLL_H

#include <sys/socket.h>

#define pollfd windows_pollfd /* Winsock's holds a handle. */

typedef unsigned nfds_t;

struct pollfd {
    int fd;
    short events, revents;
};

int poll(struct pollfd *fds, nfds_t count, int timeout_ms);

#endif
