/* The descriptor of a socket is its handle plus a base. The handles of a process stay below 2^26. */
#ifndef SHOAL_SYSTEM_WINDOWS_SOCKET_INTERNAL_H
#define SHOAL_SYSTEM_WINDOWS_SOCKET_INTERNAL_H

#include <stdint.h>

#define WINDOWS_SOCKET_BASE (1 << 30)

/* Returns INVALID_SOCKET for another descriptor. */
uintptr_t windows_socket_handle(int fd);
/* Returns the result of a Winsock call, and sets errno if it is negative. */
int windows_socket_result(int result);
int windows_socket_close(int fd);
/* The copy is non-blocking. */
int windows_socket_duplicate(int fd);

#endif
