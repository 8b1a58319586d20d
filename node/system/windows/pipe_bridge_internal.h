/* Windows cannot poll a pipe, so a client reaches one through a socket. */
#ifndef SHOAL_SYSTEM_WINDOWS_PIPE_BRIDGE_INTERNAL_H
#define SHOAL_SYSTEM_WINDOWS_PIPE_BRIDGE_INTERNAL_H

#include <windows.h>

/* Takes over an overlapped pipe. Returns a non-blocking socket, whose closing closes the pipe, or -1 with errno. */
int pipe_bridge_open(HANDLE pipe);

#endif
